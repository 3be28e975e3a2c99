"""What another machine can reach of a server that was started without options for that."""

import contextlib
import os
import subprocess
import time
import urllib.error
import urllib.request

import pytest

import hosts
from conftest import API, ROUTER

PROGRAM = os.environ["ZONEMQ_BIN"]
IMAGE = {"ZONEMQ_IMAGE": "zonemq"}
LIST = "/?Action=ListQueues"


class Machine:
    """The host 10.0.0.1, whose programs run in one folder."""

    def __init__(self, network, folder):
        self.network, self.folder = network, folder

    def start(self, *command, env=None):
        script = ["sh", "-c", 'cd "$0" && exec "$@"', self.folder, *command]
        streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        return self.network.start(1, *script, env=os.environ | (env or {}), **streams)

    def run(self, *command, env=None):
        """The exit code and the output of a command that ends by itself."""
        with self.start(*command, env=env) as process:
            try:
                output = process.communicate(timeout=60)[0]
            finally:
                process.kill()
        return process.returncode, output

    def curl(self, url, *options):
        """The status of a request that the machine makes itself."""
        quiet = ["-gs", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}"]
        return int(self.run("curl", *quiet, *options, url)[1])

    @contextlib.contextmanager
    def serving(self, *words, env=None, at=f"127.0.0.1:{API}"):
        """Runs a command of zonemq, which is healthy at this address."""
        with self.start(PROGRAM, *words, env=env) as process:
            try:
                deadline = time.monotonic() + 60
                while self.curl(f"http://{at}/health") != 200:
                    assert process.poll() is None, process.stdout.read()
                    assert time.monotonic() < deadline
                yield
            finally:
                process.terminate()
                process.communicate()


@pytest.fixture
def machine(tmp_path):
    network = hosts.Network([1], tmp_path / "hosts")
    try:
        (tmp_path / "key").write_bytes(subprocess.check_output([PROGRAM, "cluster-key"]))
        yield Machine(network, tmp_path)
    finally:
        network.close()


def ask(path, port=API, headers=None, method="GET"):
    """The status and the text that another machine gets; no status if it cannot connect."""
    request = urllib.request.Request(f"http://10.0.0.1:{port}{path}", None, headers or {})
    request.method = method
    try:
        with urllib.request.urlopen(request, timeout=30) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except urllib.error.URLError:
        return None, ""


# With these, a service has all other variables of the image.
SERVICE = {
    "ZONEMQ_CLUSTER": "zonemq",
    "ZONEMQ_ID": "1",
    "ZONEMQ_BOOTSTRAP": "true",
    "ZONEMQ_DATA": "data",
    "ZONEMQ_MEMBERS": f"1=a@localhost:{API}/localhost:9424",
    "ZONEMQ_LISTEN": f"0.0.0.0:{API}",
}


@pytest.mark.parametrize(
    ("options", "env", "expected"),
    [
        ([], {}, None),
        ([], SERVICE, None),
        (["--listen"], {}, 200),
        ([], IMAGE, 200),
        (["--local"], IMAGE, None),
    ],
)
def test_a_test_server_admits_other_machines_only_in_an_image_or_on_request(
    machine, options, env, expected
):
    with machine.serving("test", *options, env=env):
        assert ask(LIST)[0] == expected
        assert ask("/admin/reset", method="POST")[0] == expected


@pytest.mark.parametrize("port", [API, ROUTER])
def test_a_browser_needs_a_trusted_host_name_if_signatures_are_off(machine, port):
    options = ["--listen", "--auth=off", "--zones=a", "--host-name=queues.example"]
    with machine.serving("up", "--data=data", *options, at=f"127.0.0.1:{ROUTER}"):
        for name, expected in [("site.example", 403), ("queues.example", 200)]:
            host = {"Host": f"{name}:{port}"}
            page = host | {"User-Agent": "Mozilla/5.0", "Accept-Language": "en"}
            for path, method, headers in [
                (LIST, "GET", page),
                ("/metrics", "GET", page),
                (LIST, "POST", page | {"Origin": f"http://{name}:{port}"}),
            ]:
                status, text = ask(path, port, headers, method)
                assert (status, "--host-name" in text) == (expected, expected == 403), text
            assert ask(LIST, port, host)[0] == 200
