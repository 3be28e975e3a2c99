"""Spread queues of the release with rules version 12 stay whole through an upgrade."""

import json
import subprocess

import pytest

from earlier_spread import ENDINGS, archive, recorded_bodies
from nodes import eventually
from queues import bodies, fifo_queue, fifo_topic


def in_order(messages):
    """The bodies of each message group."""
    groups = {}
    for it, body in zip(messages, bodies(messages), strict=True):
        groups.setdefault(it["Attributes"]["MessageGroupId"], []).append(body)
    return groups


def until_raised(cluster):
    def has_new_rules(node):
        return json.loads(cluster.http(node, "/admin/status")[1])["rules"] > 12

    eventually(lambda: all(map(has_new_rules, cluster.nodes)))


@pytest.mark.parametrize("ending", ENDINGS)
def test_an_upgrade_keeps_a_hand_over_and_the_messages_in_channels(machines, ending):
    cluster = machines(6, raise_rules="never")
    subprocess.run(["tar", "-xzf", archive(ending)], check=True, cwd=cluster.folder)
    # All nodes have other addresses than in the recording.
    cluster.listed = cluster.nodes
    cluster.start(cluster.nodes)
    until_raised(cluster)

    # Both exist already, so these requests only return their addresses.
    queue, topic = fifo_queue(cluster, 1), fifo_topic(cluster, 3)
    sent = recorded_bodies(cluster)
    for group, earlier in sent.items():
        earlier.append(f"after-{group}")
        topic.send(earlier[-1], group)
    assert in_order(queue.drain(at_least=35)) == sent
