"""Unchanged SDKs at one address outlast the loss of any zone."""

import json
import os
import pathlib
import re
import socket
import subprocess
import sys

import pytest
from harness import DIES_WITH_PARENT, fetch

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]


class Applications:
    """The same application in Python and in Node.js."""

    def __init__(self, endpoint, kind="application"):
        self._running = {
            name: subprocess.Popen(
                [*DIES_WITH_PARENT, program, HERE / f"{kind}.{name}", endpoint, name],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
            )
            for name, program in [("py", sys.executable), ("js", "node")]
        }

    def until_they_work(self):
        """Waits until each has had some sends acknowledged from now on."""
        for running in self._running.values():
            output = running.stdout.fileno()
            os.set_blocking(output, False)
            running.stdout.buffer.raw.readall()
            os.set_blocking(output, True)
            for _ in range(20):
                assert running.stdout.buffer.raw.readline() == b"sent\n"

    def results(self):
        """Ends the applications, and returns the result of each."""
        return {
            name: json.loads(running.communicate()[0].splitlines()[-1])
            for name, running in self._running.items()
        }

    def assert_that_nothing_failed(self, longest_pause):
        for name, result in self.results().items():
            print(f"{name}: longest pause {result['pause']:.2f} s")
            assert (result["failures"], result["lost"]) == ([], []), name
            if "ZONEMQ_TIME_LIMITS" in os.environ:
                assert result["pause"] <= longest_pause, name


def lose_each_zone(cluster, fault, applications):
    """The zone of the leader comes first, as long as it has not had its turn."""
    zones = {node["zone"] for node in cluster.nodes}
    while zones:
        applications.until_they_work()
        zone = zone if (zone := cluster.leader()["zone"]) in zones else min(zones)
        zones.remove(zone)
        cluster.run("fault", fault, f"zone:{zone}", "--no-watch")
        applications.until_they_work()
        cluster.run("fault", "heal")


@pytest.mark.parametrize("fault", ["kill", "pause", "isolate", "clients-only"])
@pytest.mark.parametrize("options", [[], ["--queue-groups=3"]], ids=["one-group", "queue-groups"])
def test_no_call_fails_at_the_regional_address_and_no_message_is_lost(up, options, fault):
    cluster = up(*options)
    applications = Applications(cluster.regional)
    lose_each_zone(cluster, fault, applications)
    applications.assert_that_nothing_failed(longest_pause=1.5)


@pytest.mark.parametrize("fault", ["kill", "pause", "isolate"])
def test_no_call_of_a_busy_client_fails_and_no_message_is_stored_twice(up, fault):
    cluster = up()
    applications = Applications(cluster.regional, "crowd")
    for _ in range(10):
        applications.until_they_work()
    cluster.run("fault", fault, "leader", "--no-watch")
    for _ in range(20):
        applications.until_they_work()
    cluster.run("fault", "heal")
    clean = {"failures": [], "lost": [], "doubled": []}
    assert applications.results() == {"py": clean, "js": clean}


@pytest.fixture
def haproxy(up, tmp_path):
    """A cluster, and the address of Debian's HAProxy with the configuration of the manual."""
    cluster = up()
    page = (ROOT / "docs/regional.md").read_text()
    (configuration,) = re.findall(r"^```haproxy\n(.*?)^```$", page, re.DOTALL | re.MULTILINE)
    for node in cluster.nodes:
        address = node["endpoint"].removeprefix("http://")
        configuration = configuration.replace(f"10.0.0.{node['id']}:9324", address)
    assert "10.0.0." not in configuration
    packages = ROOT / ".tools/haproxy/root"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        configuration, count = re.subn(r"bind \S+", f"bind fd@{listener.fileno()}", configuration)
        assert count == 1
        (tmp_path / "haproxy.cfg").write_text(configuration)
        libraries = os.pathsep.join(map(str, packages.glob("usr/lib/*-gnu*")))
        running = subprocess.Popen(
            [*DIES_WITH_PARENT, "haproxy", "-db", "-f", tmp_path / "haproxy.cfg"],
            env={"PATH": f"{packages}/usr/sbin:/usr/sbin:/usr/bin", "LD_LIBRARY_PATH": libraries},
            pass_fds=[listener.fileno()],
        )
        endpoint = f"http://127.0.0.1:{listener.getsockname()[1]}"
    yield cluster, endpoint
    running.kill()
    running.wait()


@pytest.mark.parametrize("fault", ["kill", "pause", "isolate"])
def test_no_call_fails_behind_haproxy_and_no_message_is_lost(haproxy, fault):
    cluster, endpoint = haproxy
    applications = Applications(endpoint)
    lose_each_zone(cluster, fault, applications)
    applications.assert_that_nothing_failed(longest_pause=4)


def test_haproxy_blocks_the_paths_of_the_operator(haproxy):
    cluster, endpoint = haproxy

    def status(url):
        return fetch(url)[0]

    assert status(f"{endpoint}/health") == 200
    for path in ["/admin/status", "/admin/log", "/console", "/metrics", "/_aws/sqs/messages"]:
        assert status(cluster.nodes[0]["endpoint"] + path) != 403, path
        assert status(endpoint + path) == 403, path
