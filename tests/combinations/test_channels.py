"""Dead letters and published messages keep their guarantees on the way to another queue group."""

import concurrent.futures
import json

import pytest

from nodes import FAR, JOINED, eventually
from queues import (
    Queue,
    Sources,
    Topic,
    answer,
    bodies,
    fifo_queue,
    fifo_topic,
    final_answer,
    name_in,
    owned_by,
)


def large(body):
    return body.ljust(2**20 // 4, ".")


def test_a_long_poll_that_moves_a_dead_letter_returns_the_next_message(start, threads):
    cluster = start(3)
    dead = Queue(cluster, name_in(cluster, 2, "dead"))
    queue = Queue(cluster, name_in(cluster, 1, "jobs"), RedrivePolicy=dead.as_dead_letter_queue())
    queue.send("poison")
    assert bodies(queue.receive(hide=2)) == ["poison"]
    poll = threads.submit(queue.through(retries=False).receive, wait=20)
    eventually(dead.visible, 1)
    queue.send("later")
    concurrent.futures.wait([poll], timeout=12)
    assert (bodies(poll.result()) if poll.done() else "no answer") == ["later"]


@pytest.mark.parametrize("way", ["topic", "hand-over"])
def test_a_dead_letter_does_not_split_its_message_group(start, way):
    cluster = start(3)
    name = name_in(cluster, 1, "jobs")
    dead = Queue(cluster, f"{name}-dlq.fifo").spread()
    queue = Queue(cluster, f"{name}.fifo", RedrivePolicy=dead.as_dead_letter_queue())
    if way == "topic":
        # A topic would drop its own duplicate.
        sender, repeater = (fifo_topic(cluster, 1, queue, stem=it) for it in ("news", "again"))
    else:
        sender = repeater = queue
        queue.send("old", owned_by(cluster, 3))
        assert bodies(queue.receive()) == ["old"]
    queue.spread()
    # The letter is longer on its way.
    cluster.operate("fault", "slow", cluster.link(1, 2), "--latency=20ms", "--no-watch")

    for number in range(3):
        group = owned_by(cluster, 2, f"round{number}")
        for body in ("poison", "m1", "m2"):
            sender.send(f"{body}-{number}", group)
        queue.release(queue.receive(most=1, wait=20))
        in_flight = queue.receive(most=1, wait=20)
        sender.send(f"m3-{number}", group)
        repeater.send(f"m1-{number}", group)
        early = queue.receive(wait=1)
        queue.delete(in_flight + early)
        received = in_flight + early + queue.drain(at_least=2 - len(early))
        numbers = [int(it["Attributes"]["SequenceNumber"]) for it in received]
        seen = (bodies(early), bodies(received), numbers)
        assert seen == ([], [f"m{n}-{number}" for n in (1, 2, 3)], sorted(set(numbers)))
    assert sorted(bodies(dead.drain(at_least=3))) == [f"poison-{n}" for n in range(3)]


@pytest.mark.parametrize(("latency", "pairs"), [(None, 200), ("50ms", 20)])
def test_a_send_does_not_overtake_an_acknowledged_publish(start, latency, pairs):
    cluster = start(3)
    queue = fifo_queue(cluster, 2).spread().through(node=cluster.leader(3))
    topic, group = fifo_topic(cluster, 1, queue), owned_by(cluster, 3)
    if latency:
        cluster.operate("fault", "slow", cluster.link(2, 3), f"--latency={latency}", "--no-watch")
    sent = []
    for number in range(pairs):
        sent += [f"published-{number}", f"sent-{number}"]
        topic.send(sent[-2], group)
        queue.send(sent[-1], group)
    received = bodies(queue.drain(at_least=len(sent)))
    assert sorted(received) == sorted(sent)
    places = [received.index(it) for it in sent]
    reversed_pairs = sum(places[at] > places[at + 1] for at in range(0, len(sent), 2))
    assert received == sent, f"{reversed_pairs} of {pairs} pairs are reversed"


def publish_while_the_owner_is_down(cluster):
    """Returns the queue, the message group and the bodies, while the owner's nodes start."""
    queue = fifo_queue(cluster, 1).spread()
    topic, group = fifo_topic(cluster, 3, queue), owned_by(cluster, FAR)
    cluster.kill(JOINED)
    published = [f"published-{number}" for number in range(60)]
    for body in published:
        topic.send(large(body), group)
    without_pauses = queue.through(retries=False)
    cluster.start(JOINED, wait=False)
    return without_pauses, group, published


def test_a_send_does_not_overtake_publishes_that_waited_for_the_owner(start):
    queue, group, published = publish_while_the_owner_is_down(start(6))
    assert final_answer(queue.send, "sent", group) == "200"
    received = bodies(queue.drain(at_least=len(published) + 1))
    assert received == [*published, "sent"], f"it follows {received.index('sent')} publishes"


def test_a_purge_removes_publishes_that_waited_for_the_owner(start):
    cluster = start(6, aws_cooldowns="off")
    queue, group, _ = publish_while_the_owner_is_down(cluster)
    assert final_answer(queue.purge) == "200"
    eventually(cluster.in_channels, 0)
    assert final_answer(queue.send, "later", group) == "200"
    received = bodies(queue.drain(at_least=1))
    assert received == ["later"], f"{len(received) - 1} purged messages have appeared"


def test_publishes_for_an_owner_that_is_down_are_limited_and_do_not_block_a_revocation(start):
    cluster = start(6)
    queue, other = (fifo_queue(cluster, 1, stem).spread() for stem in ("jobs", "other"))
    other.permit()
    topic, group = fifo_topic(cluster, 3, queue).through(retries=False), owned_by(cluster, FAR)
    cluster.kill(JOINED)
    for accepted in range(401):
        # One failure can be a timeout on a busy machine.
        results = (answer(topic.send, large(f"m{accepted}"), group) for _ in range(2))
        if (last := next(results)) != "200" and (last := next(results)) != "200":
            break
    revocation = answer(other.through(retries=False).revoke)
    cluster.start(JOINED)
    seen = {"MiB": accepted / 4, "publish": last, "revocation": revocation}
    assert seen | {"shared": other.is_shared()} == {
        "MiB": pytest.approx(64, abs=8),
        "publish": "5xx",
        "revocation": "5xx",
        "shared": False,
    }


@pytest.mark.parametrize("way", ["topic", "dead letter"])
def test_spread_queues_all_includes_queues_without_direct_sends(start, way):
    cluster = start(3)
    cluster.operate("scale", "--spread-queues=all")
    queue = fifo_queue(cluster, 1)
    if way == "topic":
        fifo_topic(cluster, 2, queue).send("first", "group")
    else:
        Sources(queue, 2).dead_letter([("first", "group")])
    assert bodies(queue.drain(at_least=1)) == ["first"]

    def partitions():
        report = json.loads(cluster.http(1, f"/admin/queues/{queue.name}")[1])
        return len(report.get("partitions") or [])

    eventually(partitions, 3, seconds=15)


def test_a_channel_that_other_queues_have_filled_does_not_hold_up_dead_letters(start):
    cluster = start(6)
    dead = fifo_queue(cluster, 3, "dead").spread()
    source = fifo_queue(cluster, 1, RedrivePolicy=dead.as_dead_letter_queue())
    far = Queue(cluster, name_in(cluster, FAR, "far"))
    topic = Topic(cluster, name_in(cluster, 1, "bulk"), far).through(retries=False)
    cluster.kill(JOINED)
    assert any(answer(topic.send, "x" * 250_000) != "200" for _ in range(400))
    source.send("poison", owned_by(cluster, 3))
    source.release(source.receive())
    assert source.receive() == []
    assert bodies(dead.drain(at_least=1)) == ["poison"]
