"""Spread queues of the release with rules version 12 stay whole through an upgrade."""

import json
import os

import pytest

from nodes import FAR, FIRST, JOINED, eventually
from queues import Sources, bodies, fifo_queue, fifo_topic, owned_by


def in_order(messages):
    """The bodies of each message group."""
    groups = {}
    for it, body in zip(messages, bodies(messages), strict=True):
        groups.setdefault(it["Attributes"]["MessageGroupId"], []).append(body)
    return groups


def in_hand_over(start):
    """A cluster of the earlier release, whose spread queue still has a message group at home."""
    cluster = start(6, program=os.environ["ZONEMQ_RULES_12"])
    queue, kept = fifo_queue(cluster, 1), owned_by(cluster, FAR, "kept")
    queue.send("before", kept)
    queue.spread()
    cluster.program = os.environ["ZONEMQ_BIN"]
    cluster.options["raise-rules"] = "never"
    return cluster, queue, {kept: ["before"]}


def until_raised(cluster):
    def has_new_rules(node):
        return json.loads(cluster.http(node, "/admin/status")[1])["rules"] > 12

    eventually(lambda: all(map(has_new_rules, cluster.nodes)))


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_an_upgrade_keeps_a_hand_over_and_the_messages_in_channels(start, end):
    cluster, queue, sent = in_hand_over(start)
    topic, sources = fifo_topic(cluster, 3, queue), Sources(queue, 3)
    cluster.kill(JOINED)
    for way in ("published", "moved", "dead"):
        sent[owned_by(cluster, FAR, way)] = [f"{way}{number}" for number in range(10)]
    published, moved, dead = ([(it, group) for it in sent[group]] for group in list(sent)[1:])
    for message in published:
        topic.send(*message)
    sources.move(moved)
    sources.dead_letter(dead)
    eventually(lambda: cluster.in_channels() >= 30)
    getattr(cluster, end)(FIRST)

    cluster.start(cluster.nodes)
    until_raised(cluster)
    for group, earlier in sent.items():
        earlier.append(f"after-{group}")
        topic.send(earlier[-1], group)
    assert in_order(queue.drain(at_least=35)) == sent
