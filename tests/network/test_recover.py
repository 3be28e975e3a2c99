"""What docs/storage.md tells an operator to do on several machines."""

import json
import os
import pathlib
import re
import shutil
import subprocess

from conftest import API, NODES, Cluster

PAGE = pathlib.Path(__file__).parents[2] / "docs" / "storage.md"
LOST = (2, 3)


def has_all(cluster: Cluster) -> bool:
    """Whether all nodes have the same."""
    asked = [cluster.ask(node, "/admin/status") for node in NODES]
    return len({json.loads(text)["applied_index"] for _, text in asked}) == 1


def test_a_cluster_without_a_majority_recovers_from_one_node_as_documented(
    cluster: Cluster,
) -> None:
    queue = cluster.client(1).create_queue(QueueName="orders")["QueueUrl"]
    cluster.client(1).send_message(QueueUrl=queue, MessageBody="one node has it")
    cluster.until(lambda: has_all(cluster), 30)
    cluster.stop()
    for node in LOST:
        shutil.rmtree(cluster.folder / f"n{node}")
    for node in NODES:
        cluster.start(node)
    cluster.until(lambda: all(cluster.ask(node, "/admin/status")[0] == 200 for node in NODES), 30)
    assert cluster.health(1) == 503

    (command,) = set(re.findall(r"`zonemq (recover n1 --endpoint .+?)`", PAGE.read_text()))
    command = command.replace("cluster.key", str(cluster.folder / "cluster.key"))
    told = []
    for node in LOST:
        url = f"http://{cluster.network.address(node)}:{API}"
        words = [os.environ["ZONEMQ_BIN"], *command.replace("URL", url).split()]
        asked = cluster.network.start(
            node, *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        told.append((asked.communicate()[0], asked.returncode))
    assert told[0][1] == 0, told
    # The first one may have been enough.
    assert told[1][1] == 0 or "nothing is lost" in told[1][0], told
    cluster.until(lambda: all(cluster.health(node) == 200 for node in NODES), 30)
    (message,) = cluster.client(2).receive_message(QueueUrl=queue)["Messages"]
    assert message["Body"] == "one node has it"
