"""The image under Docker: the one of `scripts/package`, and the one of the Dockerfile."""

import re

import pytest
from guest import ROOT
from sqs_client import Queue, wait_until_healthy

PORT = 9324

# The guest can fetch no base image. This one takes the place of both, and its cargo only copies the
# program. So Docker runs each instruction of the Dockerfile, but compiles nothing.
BASE = r"""
mkdir -p /tmp/base/bin /tmp/base/built
cd /tmp/base
cp /bin/busybox bin
for name in sh mkdir cp; do ln -s busybox bin/$name; done
cp --parents $(ldd /usr/bin/zonemq | grep -o '/[^ ]*') .
cp /usr/bin/zonemq built
printf '#!/bin/sh\nmkdir -p target/release && cp /built/zonemq target/release\n' >bin/cargo
printf '#!/bin/sh\n' >bin/strip
chmod +x bin/cargo bin/strip
tar -c . | docker import - base
tar -c --exclude built . | docker import --change 'USER 65532' - base:nonroot
"""


def build_from_dockerfile(guest):
    guest(BASE)
    build, run = re.findall(r"(?m)^FROM (\S+)", (ROOT / "packaging/Dockerfile").read_text())
    guest(f"docker tag base {build}; docker tag base:nonroot {run}")
    guest("cd /opt/packaging; docker build --network none --tag built .")
    return "built"


@pytest.fixture(params=["package", "Dockerfile"])
def image(guest, request):
    yield "zonemq" if request.param == "package" else build_from_dockerfile(guest)
    guest.attempt("docker logs single; docker rm --force single; docker volume rm data")


def test_a_container_is_healthy_stops_cleanly_and_keeps_messages_in_its_volume(guest, image):
    run = f"docker run --detach --name single -p 127.0.0.1:{PORT}:9324 -v data:/data {image}"
    guest(run)
    guest.until("docker inspect --format '{{.State.Health.Status}}' single | grep -x healthy")
    queue = Queue(guest, PORT)
    queue.send(PORT)
    guest("docker stop --time 120 single")
    assert guest("docker wait single") == "0"
    guest(f"docker rm single; {run} node")
    wait_until_healthy(guest, PORT)
    queue.assert_has_all_messages(PORT)
