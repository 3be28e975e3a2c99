"""By what nodes know each other: strangers stay outside, and keys change while clients send."""

import concurrent.futures
import os
import socket
import subprocess

import pytest

from conftest import API, NODES, PEERS, started


@pytest.fixture
def guarded(tmp_path):
    """A cluster that asks clients to sign, and one who may call."""
    with started(tmp_path, auth="on") as running:
        program = os.environ["ZONEMQ_BIN"]
        told = subprocess.check_output(
            [
                *(program, "keys", "create", "load"),
                f"--endpoint=http://{running.network.address(1)}:{API}",
                f"--cluster-key={tmp_path / 'cluster.key'}",
            ],
            text=True,
        )
        running.access_key = [line.split("=")[1] for line in told.splitlines()]
        yield running


class Sending:
    """One message after the other, to any node but the one that is avoided."""

    def __init__(self, cluster, queue):
        self.clients = {node: cluster.client(node) for node in NODES}
        self.queue = queue
        self.count = 0
        self.avoid = self.avoided = None
        self.is_over = False

    def run(self):
        while not self.is_over:
            self.avoided = self.avoid
            node = next(node for node in NODES if node != self.avoided)
            self.clients[node].send_message(QueueUrl=self.queue, MessageBody=str(self.count))
            self.count += 1


def test_the_cluster_key_is_rotated_under_load_and_access_keys_stay_valid(guarded):
    cluster = guarded
    cluster.make_key("new.key")
    queue = cluster.client(1).create_queue(QueueName="busy")["QueueUrl"]
    sending = Sending(cluster, queue)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sent = pool.submit(sending.run)

        def until(holds):
            cluster.until(lambda: sent.done() or holds(), 20)

        try:
            for keys in (["new.key", "cluster.key"], ["new.key"]):
                cluster.keys = keys
                for node in NODES:
                    sending.avoid = node
                    until(lambda node=node: sending.avoided == node)
                    cluster.stop([node])
                    enough = sending.count + 5
                    until(lambda enough=enough: sending.count >= enough)
                    cluster.start(node)
                    until(lambda node=node: cluster.health(node) == 200)
        finally:
            sending.is_over = True
        sent.result()
    logs = "".join(map(cluster.log, NODES))
    assert "refused a connection" not in logs
    assert "ERROR" not in logs


def test_a_node_without_the_key_is_refused_and_idle_connections_block_no_peer(cluster):
    queue = cluster.client(1).create_queue(QueueName="guarded")["QueueUrl"]
    silent = [
        socket.create_connection((cluster.network.address(node), PEERS))
        for node in NODES
        for _ in range(100)
    ]
    cluster.stop([3])
    cluster.start(3)
    cluster.until(lambda: cluster.health(3) == 200, 5)
    cluster.client(3).send_message(QueueUrl=queue, MessageBody="hello")
    for connection in silent:
        connection.close()

    cluster.stop([3])
    cluster.keys = ["none"]
    cluster.options = ["--cluster-key-lost"]
    cluster.start(3)
    refusal = "a node without a cluster key tried to connect"
    cluster.until(lambda: refusal in cluster.log(1) + cluster.log(2), 15)
    cluster.until(lambda: cluster.health(3) != 200, 15)
    cluster.client(1).send_message(QueueUrl=queue, MessageBody="hello")


def test_a_node_that_missed_a_change_of_the_key_finds_it_in_the_log(cluster):
    queue = cluster.client(1).create_queue(QueueName="q")["QueueUrl"]
    cluster.client(1).send_message(QueueUrl=queue, MessageBody="hello")
    noted = [cluster.folder / f"n{node}/key-fingerprint" for node in NODES]
    cluster.until(lambda: all(it.exists() for it in noted), 5)
    cluster.make_key("new.key")
    cluster.stop()
    cluster.keys = ["new.key", "cluster.key"]
    cluster.serve([1, 2])
    cluster.until(lambda: noted[0].read_text() != noted[2].read_text(), 5)
    cluster.keys = ["new.key"]
    cluster.serve([3])
    assert cluster.client(3).receive_message(QueueUrl=queue)["Messages"][0]["Body"] == "hello"


def test_nodes_that_all_have_the_same_wrong_key_stop(cluster):
    queue = cluster.client(1).create_queue(QueueName="q")["QueueUrl"]
    cluster.client(1).send_message(QueueUrl=queue, MessageBody="hello")
    cluster.stop()
    cluster.make_key("other.key")
    cluster.keys = ["other.key"]
    for node in NODES:
        cluster.start(node)
    # The last node may not learn what is committed before its majority is gone.
    cluster.until(lambda: sum("--cluster-key-lost" in cluster.log(it) for it in NODES) >= 2, 15)
    assert 200 not in map(cluster.health, NODES)
