"""The image under Docker: the one of `scripts/package`, and the one of the Dockerfile."""

import datetime
import itertools
import json
import re

import pytest
from guest import ROOT, code_blocks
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


@pytest.fixture(params=["classic", "containerd"])
def image_store(guest, request):
    """Docker with one of its two stores. Each has its own images."""
    if request.param == "containerd":
        settings = json.dumps({"features": {"containerd-snapshotter": True}})
        guest(f"echo '{settings}' >/etc/docker/daemon.json; systemctl restart docker")
        assert "io.containerd.snapshotter" in guest("docker info")
    yield
    guest.attempt("docker logs queues; docker rm --force queues; docker volume rm data")
    if request.param == "containerd":
        guest("rm /etc/docker/daemon.json; systemctl restart docker")


def test_the_first_commands_of_the_manual_work_and_an_idle_container_is_rarely_checked(
    guest, image_store
):
    load, run, *inside = code_blocks("containers.md", "text")[0].splitlines()
    assert "zonemq:latest" in guest(re.sub(r"\S+$", "/opt/image.tar.gz", load))
    guest(run)
    health = "docker inspect --format '{{json .State.Health}}' queues"
    guest.until(health, lambda it: json.loads(it)["Status"] == "healthy")
    assert "one pair of shoes" in guest(" && ".join(inside))
    assert "<title>zonemq console" in guest("curl --silent --fail http://localhost:9324/console")

    def passed(state):
        starts = [it["Start"] for it in json.loads(state)["Log"] if it["ExitCode"] == 0]
        return [datetime.datetime.fromisoformat(it) for it in starts]

    checks = passed(guest.until(health, lambda it: len(passed(it)) >= 3))
    assert all((b - a).total_seconds() >= 10 for a, b in itertools.pairwise(checks))


def test_another_user_is_told_who_owns_the_volume(guest):
    code, output = guest.attempt("docker run --rm --user 1000 zonemq")
    assert code == 1 and "belongs to the user 65532" in output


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
