"""What another machine can reach of a server that was started without options for that."""

import contextlib
import os
import subprocess
import time
import urllib.error
import urllib.request

import pytest
from harness import DIES_WITH_PARENT, eventually, fetch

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

            def is_healthy():
                assert process.poll() is None, process.stdout.read()
                return self.curl(f"http://{at}/health") == 200

            try:
                eventually(is_healthy, seconds=60, pause=0)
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
    try:
        return fetch(f"http://10.0.0.1:{port}{path}", None, headers, method=method, timeout=30)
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


NODE = ["node", "--cluster=c", "--id=1", "--bootstrap", "--data=data"]
NODE.append(f"--member=1=a@127.0.0.1:{API}/127.0.0.1:9424")
EVERYWHERE, KEY = f"--listen=0.0.0.0:{API}", "--cluster-key=key"


def create_queue(machine, *options):
    endpoint = f"--endpoint=http://127.0.0.1:{API}"
    code, output = machine.run(PROGRAM, "send", "orders", "shoes", "--create", endpoint, *options)
    assert code == 0, output


@pytest.mark.parametrize(
    ("words", "env"),
    [
        ([*NODE, EVERYWHERE], {}),
        (["node"], SERVICE),
        (["node", "--cluster-key=none"], SERVICE | IMAGE),
    ],
)
def test_a_new_node_without_a_key_does_not_start_on_a_network(machine, words, env):
    code, output = machine.run(PROGRAM, *words, env=env)
    assert (code, "--auth off" in output) == (2, True), output
    assert not (machine.folder / "data").exists()
    with machine.serving(*words, env=env | {"ZONEMQ_AUTH": "off"}):
        assert ask(LIST)[0] == 200


@pytest.mark.parametrize(("first", "then"), [([], []), ([], [KEY]), ([KEY], [KEY])])
def test_data_that_began_on_loopback_is_not_served_on_a_network_without_auth(machine, first, then):
    with machine.serving(*NODE, *first):
        create_queue(machine)
    with machine.start(PROGRAM, *NODE, EVERYWHERE, *then) as node:
        try:
            deadline = time.monotonic() + 60
            while node.poll() is None and time.monotonic() < deadline:
                with contextlib.suppress(ConnectionError):
                    assert ask(LIST)[0] != 200
        finally:
            node.kill()
        assert (node.wait(), "--auth off" in node.stdout.read()) == (2, True)
    with machine.serving(*NODE, EVERYWHERE, *then, "--auth=off"):
        assert "orders" in ask(LIST)[1]


@pytest.mark.parametrize("options", [[EVERYWHERE], [EVERYWHERE, "--auth=on"], []])
def test_signatures_are_required_from_the_first_request_after_a_restart(machine, options):
    with machine.serving(*NODE, EVERYWHERE, KEY):
        create_queue(machine, KEY)
    receive = f"http://127.0.0.1:{API}/000000000000/orders?Action=ReceiveMessage"
    with machine.start(PROGRAM, *NODE, KEY, *options) as node:
        try:
            # It must arrive before the node has elected itself and applied its log.
            while (status := machine.curl(receive)) == 0:
                assert node.poll() is None
            assert status == 403
        finally:
            node.kill()


@pytest.mark.parametrize("key", [[], [KEY]])
def test_a_router_does_not_open_a_node_on_loopback_to_other_machines_without_auth(machine, key):
    router = ["router", f"--node=127.0.0.1:{API}", f"--listen=0.0.0.0:{ROUTER}", *key]
    for options, expected in [([], 403), (["--auth=off"], 200)]:
        with (
            machine.serving(*NODE, *key, *options),
            machine.serving(*router, at=f"127.0.0.1:{ROUTER}"),
        ):
            status, text = ask(LIST, ROUTER)
            assert (status, "--auth off" in text) == (expected, expected == 403)
            assert ask("/metrics", ROUTER)[0] == expected
            assert machine.curl(f"http://127.0.0.1:{ROUTER}{LIST}") == 200


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (["--auth=on"], 403),
        (["--auth=on", "--metrics-from=10.0.0.0/24"], 200),
        (["--auth=on", "--admin-from=10.0.0.0/24"], 200),
        (["--auth=off"], 200),
        (["--auth=off", "--metrics-from=10.0.1.0/24"], 403),
    ],
)
def test_metrics_are_closed_to_other_machines_if_clients_must_sign(machine, options, expected):
    router = ["router", f"--node=127.0.0.1:{API}", f"--listen=0.0.0.0:{ROUTER}", KEY]
    with (
        machine.serving(*NODE, EVERYWHERE, KEY, *options),
        machine.serving(*router, at=f"127.0.0.1:{ROUTER}"),
    ):
        for port in (API, ROUTER):
            status, text = ask("/metrics", port)
            assert (status, "--metrics-from" in text) == (expected, expected == 403)


def test_metrics_are_open_to_the_operator_and_to_the_machine_but_not_to_its_proxy(machine):
    with machine.serving(*NODE, EVERYWHERE, KEY):
        for host in ("127.0.0.1", "10.0.0.1"):
            url = f"http://{host}:{API}/metrics"
            assert machine.curl(url) == 200
            assert machine.curl(url, "-H", "X-Forwarded-For: 10.0.0.7") == 403
            assert machine.curl(url, "-H", "Host: site.example", "-H", "Accept-Language: en") == 403
        root = [PROGRAM, "keys", "root", f"--cluster-key={machine.folder / 'key'}"]
        printed = subprocess.check_output(root, text=True)
        user = ":".join(line.split("=")[1] for line in printed.splitlines())
        signed = ["--aws-sigv4", "aws:amz:us-east-1:sqs", "--user", user]
        subprocess.run(["curl", "-sf", "--noproxy", "*", *signed, url], check=True)


@pytest.mark.parametrize("is_noted", [True, False], ids=["fingerprint", "earlier-release"])
def test_a_single_node_does_not_start_without_its_key_and_loses_nothing(machine, is_noted):
    noted = machine.folder / "data/key-fingerprint"
    with machine.serving(*NODE, KEY):
        create_queue(machine)
        while not noted.exists():
            assert machine.curl(f"http://127.0.0.1:{API}/health") == 200
    fingerprint = noted.read_text().strip()
    if not is_noted:
        noted.unlink()
    code, output = machine.run(PROGRAM, *NODE)
    assert (code, "--cluster-key-lost" in output, fingerprint in output) == (2, True, is_noted)
    with machine.serving(*NODE, "--cluster-key-lost"):
        assert machine.curl(f"http://127.0.0.1:{API}{LIST}") == 200
    assert not (machine.folder / "data/node.key").exists()
    with machine.serving(*NODE, KEY):
        assert (
            "shoes"
            in machine.run(PROGRAM, "peek", "orders", f"--endpoint=http://127.0.0.1:{API}")[1]
        )


def test_members_with_names_listen_on_ipv6_once_their_names_have_such_addresses(machine):
    def node(n):
        members = [f"--member={n}={'ab'[n - 1]}@n{n}.test:932{n}/n{n}.test:942{n}" for n in (1, 2)]
        own = [f"--id={n}", f"--data=n{n}", "--bootstrap-on=1", "--auth=off"]
        return ["node", "--cluster=c", KEY, *own, *members]

    for n in (1, 2):
        added = machine.run("ip", "address", "add", f"fd00::{n}/128", "dev", "lo", "nodad")
        assert added == (0, "")
    with machine.start(PROGRAM, *node(1)) as first:
        try:
            waiting = ["--retry-connrefused", "--retry", "60", "--retry-delay", "1"]
            assert machine.curl("http://127.0.0.1:9321/health/live", *waiting) == 200
            assert machine.curl("http://[fd00::1]:9321/health/live") == 0
            with (machine.folder / "hosts").open("a") as names:
                names.write("fd00::1 n1.test\nfd00::2 n2.test\n")
            with machine.serving(*node(2), "--listen=0.0.0.0:9322", at="127.0.0.1:9322"):
                assert machine.curl(f"http://n1.test:9321{LIST}", *waiting) == 200
                assert machine.curl("http://n2.test:9322/health/live") == 0
        finally:
            first.kill()


@pytest.mark.parametrize(
    "user", [[], ["setpriv", "--reuid=65532", "--regid=65532", "--clear-groups"]]
)
def test_health_in_an_image_asks_only_a_server_of_its_own_network_namespace(machine, user):
    other = [*DIES_WITH_PARENT, PROGRAM, "test", "--port=4566", "--json", "--stop-with-input"]
    with subprocess.Popen(other, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        assert b"4566" in server.stdout.readline()
        with machine.serving("test", "--port=4567", at="127.0.0.1:4567"):
            # Another user may not reach the folder of the program, but can run an open file.
            script = f'exec 3<"$0" && cd / && exec {" ".join(user)} /proc/self/fd/3 health'
            assert machine.run("sh", "-c", script, PROGRAM, env=IMAGE) == (0, "ok\n")
