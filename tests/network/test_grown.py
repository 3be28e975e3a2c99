"""A cluster that one machine has founded alone, and that others have joined at one time."""

import json
import os
import shutil
import subprocess

import pytest

import hosts
from conftest import API, PEERS, Cluster

FOUNDER = 1
JOINED = (2, 3, 4)


class Grown(Cluster):
    """Each node is always started as it was the first time."""

    nodes = (FOUNDER, *JOINED)

    def begin(self):
        self.serve([FOUNDER])
        self.serve(JOINED)
        self.until(lambda: self.voters() == 3, 30)

    def words(self, node):
        address = self.network.address(FOUNDER)
        if node in JOINED:
            return [f"--join={address}:{API}", f"--zone={'abcd'[node - 1]}"]
        member = f"--member={FOUNDER}=a@{address}:{API}/{address}:{PEERS}"
        return ["--cluster=test", f"--id={FOUNDER}", member, "--bootstrap"]

    def voters(self):
        """How many the founder knows."""
        _, told = self.ask(FOUNDER, "/admin/status")
        members = json.loads(told or "{}").get("members", [])
        return [member["standing"] for member in members].count("voter")


@pytest.fixture
def grown(tmp_path):
    network = hosts.Network(Grown.nodes, tmp_path / "hosts")
    try:
        running = Grown(network, tmp_path)
        try:
            yield running
        finally:
            running.stop(running.nodes)
    finally:
        network.close()


def test_a_bootstrap_node_with_an_empty_disk_creates_no_second_cluster(grown):
    grown.client(2).create_queue(QueueName="orders")
    grown.stop([FOUNDER])
    shutil.rmtree(grown.folder / f"n{FOUNDER}")
    grown.serve([FOUNDER])
    assert "QueueUrl" in grown.client(FOUNDER).get_queue_url(QueueName="orders")
    assert grown.log(FOUNDER).count("bootstrapped the cluster") == 1


def test_a_node_that_bootstrapped_again_exits_when_its_cluster_contacts_it(grown):
    grown.client(2).create_queue(QueueName="orders")
    grown.stop(grown.nodes)
    shutil.rmtree(grown.folder / f"n{FOUNDER}")
    # It is alone, and cannot know better.
    grown.serve([FOUNDER])
    grown.client(FOUNDER).create_queue(QueueName="others")
    grown.serve(JOINED)
    assert grown.exit_code(FOUNDER) == 2
    assert "created a cluster that already existed" in grown.log(FOUNDER)
    shutil.rmtree(grown.folder / f"n{FOUNDER}")
    grown.serve([FOUNDER])
    assert "QueueUrl" in grown.client(FOUNDER).get_queue_url(QueueName="orders")


def test_joined_nodes_reconnect_after_the_bootstrap_node_is_removed(grown):
    grown.client(2).create_queue(QueueName="orders")
    remove = ["member", "remove", f"n{FOUNDER}", f"--cluster-key={grown.folder / 'cluster.key'}"]
    asked = f"--endpoint=http://{grown.network.address(2)}:{API}"
    subprocess.run([os.environ["ZONEMQ_BIN"], *remove, asked], check=True, capture_output=True)
    grown.stop(JOINED)
    grown.serve(JOINED)
    assert "QueueUrl" in grown.client(3).get_queue_url(QueueName="orders")
