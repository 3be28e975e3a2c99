"""A cluster of three nodes, each on a host of its own, that clients of a fourth one use."""

import contextlib
import json
import os
import subprocess

import boto3
import botocore.config
import pytest
from harness import NodeProcesses, eventually, try_fetch

import hosts

API, PEERS, ROUTER = 9324, 9424, 9879
NODES = (1, 2, 3)


class Cluster(NodeProcesses):
    """Nodes on the hosts of a `hosts.Network`. Each node has the number of its host."""

    def __init__(self, network, folder, keys=("cluster.key",), auth="off", options=()):
        super().__init__(folder)
        self.network = network
        self.keys = keys
        """The keys with which a node starts, by their files' names."""
        self.auth = auth
        """The value of `--auth`."""
        self.options = options
        """Further options of each node."""
        self.access_key = ("test", "test")
        self.make_key("cluster.key")
        self.begin()

    def begin(self):
        """Starts a new cluster."""
        self.serve(NODES)

    def serve(self, nodes):
        """Starts nodes at one time, and waits until they serve."""
        for node in nodes:
            self.start(node)
        self.until(lambda: all(self.health(node) == 200 for node in nodes), 30)

    def make_key(self, name):
        """Makes a key that every machine has in its folder."""
        key = subprocess.check_output([os.environ["ZONEMQ_BIN"], "cluster-key"])
        (self.folder / name).write_bytes(key)

    def words(self, node):
        """The options that describe the cluster to a node, with the members' host names."""
        members = [
            f"--member={n}={'abc'[n - 1]}@{hosts.name(n)}:{API}/{hosts.name(n)}:{PEERS}"
            for n in NODES
        ]
        founds = ["--bootstrap"] if node == 1 else []
        return ["--cluster=test", f"--id={node}", *members, *founds]

    def start(self, node):
        """Starts a node."""
        words = self.words(node)
        keys = [key if key == "none" else str(self.folder / key) for key in self.keys]
        with self._streams(node) as streams:
            self._running[node] = self.network.start(
                node,
                os.environ["ZONEMQ_BIN"],
                "node",
                *words,
                f"--data={self.folder / f'n{node}'}",
                f"--cluster-key={','.join(keys)}",
                f"--auth={self.auth}",
                f"--host-name={self.network.address(node)}",
                *self.options,
                **streams,
            )

    def stop(self, nodes=NODES):
        super().stop(nodes)

    def ask(self, node, path, port=API):
        """The status and the text of the response to a GET, or no status if none came."""
        return try_fetch(f"http://{self.network.address(node)}:{port}{path}", timeout=2)

    def health(self, node):
        """The status of `/health`."""
        return self.ask(node, "/health")[0]

    def leader(self):
        """The node that leads, if a majority hears it."""
        for node in NODES:
            status, text = self.ask(node, "/admin/status")
            group = json.loads(text) if status == 200 else {}
            if group.get("role") == "leader" and group.get("hears_majority"):
                return node
        return None

    def client(self, node, authority=None, port=API):
        """An SDK client that talks to one node, and never repeats a request.

        With the file of a certificate authority, the client uses TLS.
        """
        config = botocore.config.Config(
            retries={"total_max_attempts": 1}, connect_timeout=3, read_timeout=15
        )
        return boto3.client(
            "sqs",
            endpoint_url=f"{'https' if authority else 'http'}://{self.network.address(node)}:{port}",
            verify=authority,
            region_name="us-east-1",
            aws_access_key_id=self.access_key[0],
            aws_secret_access_key=self.access_key[1],
            config=config,
        )

    @contextlib.contextmanager
    def router(self, host, *options):
        """Runs a router on a host, and returns a client of it."""
        words = [f"--node={hosts.name(node)}:{API}" for node in NODES]
        words.append("--cluster-key=" + ",".join(str(self.folder / key) for key in self.keys))
        words += [f"--listen=0.0.0.0:{ROUTER}", *options]
        process = self.network.start(host, os.environ["ZONEMQ_BIN"], "router", *words)
        try:
            self.until(lambda: self.ask(host, "/health", ROUTER)[0] == 200, 10)
            yield self.client(host, port=ROUTER)
        finally:
            process.terminate()
            process.wait()

    def until(self, holds, seconds):
        """Waits for a condition. Limits below a minute apply only with `ZONEMQ_TIME_LIMITS`."""
        if "ZONEMQ_TIME_LIMITS" not in os.environ:
            seconds = max(seconds, 60)
        eventually(holds, seconds=seconds, pause=0.02)


@contextlib.contextmanager
def started(folder, other_hosts=(), **options):
    """A new cluster on a network that works."""
    network = hosts.Network((*NODES, *other_hosts), folder / "hosts")
    try:
        running = Cluster(network, folder, **options)
        try:
            yield running
        finally:
            running.stop()
    finally:
        network.close()


@pytest.fixture
def cluster(tmp_path):
    """A new cluster whose nodes have one key."""
    with started(tmp_path) as running:
        yield running
