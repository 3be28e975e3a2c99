"""A cluster with queue groups on this machine, whose nodes a test starts and stops one by one."""

import json
import os
import random
import re
import shutil
import socket
import subprocess

import boto3
import botocore.config
from harness import DIES_WITH_PARENT, NodeProcesses, poll, try_fetch

ACCOUNT, REGION = "000000000000", "us-east-1"

FIRST, JOINED = (1, 2, 3), (4, 5, 6)
"""Of six nodes, the first three hold the cluster's own group and the queue groups 1 and 3."""
FAR = 2
"""A queue group that is only on the nodes that have joined, like group 4."""


def eventually(read, expected=True, seconds=60):
    """Waits until a function returns the expected value, and otherwise fails with its last one."""
    value = poll(read, lambda it: it == expected, seconds=seconds)
    assert value == expected, f"after {seconds} s: {value}, not {expected}"


def low_ports(count):
    """Free ports below the ephemeral range, so no connection takes the port of a stopped node."""
    ports = []
    while len(ports) < count:
        port = random.randrange(20_000, 32_000)
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        if port not in ports:
            ports.append(port)
    return ports


class Cluster(NodeProcesses):
    """Three nodes with three queue groups, or six nodes with four. `groups` can be 0 instead."""

    def __init__(self, folder, size, program, options, groups=None):
        super().__init__(folder)
        self.program, self.options = program, options
        self.nodes = tuple(range(1, size + 1))
        self.groups = (3 if size == 3 else 4) if groups is None else groups
        self.announced = {}
        """API addresses in the member list at which the nodes do not listen."""
        self.listed = self.nodes[:3]
        """The nodes that have `--member` options for each other. The others use `--join`."""
        self.access_key = ("test", "test")
        self.prefix = ()
        """Begins the command of each node."""
        self._ports = low_ports(2 * size)
        self._session = boto3.Session(region_name=REGION)
        self._environment = {k: v for k, v in os.environ.items() if not k.startswith("ZONEMQ_")}

    def begin(self):
        """Creates the cluster. Nodes that join get no vote in the cluster's own group."""
        self.key.write_text(self.run("cluster-key"))
        for node in self.nodes:
            self.start([node], wait=False)
            if node >= min(3, len(self.nodes)):
                self.until_healthy(self.nodes[:node])
        if self.options.get("tls"):
            self.ca.write_text(self.run("ca", f"--endpoint=http://{self.address(1)}"))
        if self.groups:
            eventually(self._scale)
        self.until_placed()
        if len(self.nodes) == 6:
            voters = [tuple(it["voters"]) for it in self.status()["queue_groups"]]
            assert voters == [FIRST, JOINED, FIRST, JOINED]
        if self.options.get("auth") == "on":
            self.access_key = self.create_key("owner", ACCOUNT)

    def _scale(self):
        """Turns queue groups on. False if that takes longer than a request may wait."""
        words = f"--queue-groups={self.groups}", "--spread-queues=on-request", "--yes"
        code, _, errors = self.outcome("scale", *words, *self.as_operator())
        assert code == 0 or "still being created" in errors, errors
        return code == 0

    def address(self, node):
        return f"127.0.0.1:{self._ports[2 * node - 2]}"

    def take_addresses(self, other, nodes):
        """Gives these nodes the addresses that they have in another cluster."""
        for node in nodes:
            self._ports[2 * node - 2 : 2 * node] = other._ports[2 * node - 2 : 2 * node]

    def peer_port(self, node):
        return self._ports[2 * node - 1]

    def endpoint(self, node):
        return f"{'https' if self.options.get('tls') else 'http'}://{self.address(node)}"

    @property
    def ca(self):
        return self.folder / "ca.pem"

    @property
    def key(self):
        return self.folder / "key"

    def data(self, node):
        return self.folder / f"n{node}"

    def _identity(self, node):
        def addresses(n):
            return f"{self.announced.get(n, self.address(n))}/127.0.0.1:{self.peer_port(n)}"

        if node in self.listed:
            members = [f"--member={n}={'abcabc'[n - 1]}@{addresses(n)}" for n in self.listed]
            own = [f"--id={node}", f"--listen={self.address(node)}"]
            return ["--cluster=test", "--bootstrap-on=1", *own, *members]
        api, peer = addresses(node).split("/")
        listen = [f"--listen={api}", f"--listen-peers={peer}", f"--advertise={api}/{peer}"]
        return [f"--join={self.address(1)}", f"--zone={'abc'[node - 4]}", *listen]

    def start(self, nodes, wait=True):
        """Starts nodes with the current `program` and `options`."""
        options = {"auth": "off", "request-timeout": "5s", "cluster-key": self.key}
        command = [*DIES_WITH_PARENT, *self.prefix, self.program, "node", "--enable-faults"]
        for node in nodes:
            words = options | self.options | {"data": self.data(node)}
            words = [*self._identity(node), *(f"--{name}={it}" for name, it in words.items())]
            with self._streams(node) as streams:
                self._running[node] = subprocess.Popen(
                    [*command, *words], env=self._environment, **streams
                )
        if wait:
            self.until_healthy(nodes)

    def kill(self, nodes):
        for node in nodes:
            self._running[node].kill()
        for node in nodes:
            self._running[node].wait()

    def destroy(self, nodes):
        self.kill(nodes)
        for node in nodes:
            shutil.rmtree(self.data(node))

    def close(self):
        """Kills all nodes, and prints the ends of their logs, which pytest shows on failure."""
        self.kill(list(self._running))
        for log in sorted(self.folder.glob("*.log")):
            print(log.name, *log.read_text().splitlines()[-15:], sep="\n")

    def ended(self):
        """The nodes whose process has ended."""
        return [node for node, it in self._running.items() if it.poll() is not None]

    def files_with(self, text):
        """The files of stopped nodes, and all others in the cluster's folder, that hold a text."""
        files = (it for it in self.folder.rglob("*") if it.is_file())
        return [it for it in files if text.encode() in it.read_bytes()]

    def begin_command(self, *words, prefix=()):
        """Starts a command of the program, with pipes for its input and its output."""
        return subprocess.Popen(
            [*DIES_WITH_PARENT, *prefix, self.program, *words],
            cwd=self.folder,
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def outcome(self, *words, prefix=()):
        """Runs a command of the program. Returns its exit code, its output and its errors."""
        with self.begin_command(*words, prefix=prefix) as command:
            try:
                output = command.communicate(timeout=120)
            finally:
                command.kill()
        return command.returncode, *output

    def run(self, *words, check=True):
        """Runs a command of the program, and returns its output."""
        code, output, errors = self.outcome(*words)
        assert code == 0 or not check, f"{words}: {output}{errors}"
        return output

    def as_operator(self, node=1):
        """The options of a command for this cluster."""
        ca = [f"--ca={self.ca}"] if self.options.get("tls") else []
        return [f"--endpoint={self.endpoint(node)}", f"--cluster-key={self.key}", *ca]

    def operate(self, *words):
        """Runs a command as the operator of this cluster."""
        return self.run(*words, *self.as_operator())

    def advice(self, node=1):
        """What `zonemq status` prints."""
        return self.run("status", f"--endpoint=http://{self.address(node)}", check=False)

    def status(self):
        """The JSON of `zonemq status`, as soon as the first node responds."""
        words, printed = ["status", "--json", f"--endpoint=http://{self.address(1)}"], []
        eventually(lambda: printed.append(self.run(*words, check=False)) or bool(printed[-1]))
        return json.loads(printed[-1])

    def leader(self, group):
        return self.status()["diagnosis"]["groups"][group]["leader"]

    def link(self, one, other):
        """The link between the leaders of two groups, for `zonemq fault`."""
        return f"n{self.leader(one)}-n{self.leader(other)}"

    def create_key(self, user, account):
        printed = self.operate("keys", "create", user, f"--account={account}")
        values = dict(re.findall(r"(AWS_\w+)=(\S+)", printed))
        return values["AWS_ACCESS_KEY_ID"], values["AWS_SECRET_ACCESS_KEY"]

    def http(self, node, path, body=None):
        """The status and the text of a response, or no status if none came."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Content-Type": "application/json"}
        return try_fetch(f"http://{self.address(node)}{path}", data, headers, timeout=30)

    def advance_clock(self, seconds):
        status, text = self.http(1, "/admin/clock/advance", {"millis": seconds * 1000})
        assert status == 200, text

    def in_channels(self):
        """The number of messages that wait for another group."""
        waiting = {}
        for node in self.nodes:
            text = self.http(node, "/metrics")[1]
            for group, count in re.findall(r"^zonemq_channel_messages(\S*) (\d+)", text, re.M):
                waiting[group] = max(waiting.get(group, 0), int(count))
        return sum(waiting.values())

    def until_healthy(self, nodes):
        for node in nodes:
            eventually(lambda node=node: self.http(node, "/health")[0], 200)

    def until_placed(self):
        """Waits until each queue group has the leader that it keeps."""

        def placed():
            return sum(it["leader"] == it["wanted"][0] for it in self.status()["queue_groups"])

        eventually(placed, self.groups)

    def until_whole(self):
        """Waits until all nodes vote in all groups, and nothing is left to do."""

        def voters():
            diagnosis = self.status()["diagnosis"]
            groups = [(it["state"], it["members"]["voters"]) for it in diagnosis["groups"]]
            return groups, diagnosis["next_steps"]

        eventually(voters, ([("available", [list(self.nodes)])] * (1 + self.groups), []))

    def client(self, service="sqs", node=1, retries=True, key=None):
        """A client of one node, with the default retries of boto3 or with none."""
        key_id, secret = key or self.access_key
        attempts = None if retries else {"total_max_attempts": 1}
        return self._session.client(
            service,
            endpoint_url=self.endpoint(node),
            verify=str(self.ca) if self.options.get("tls") else None,
            aws_access_key_id=key_id,
            aws_secret_access_key=secret,
            config=botocore.config.Config(retries=attempts, proxies={}),
        )
