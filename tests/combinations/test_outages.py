"""While a partition is down or out of reach, a partial result does not look like a whole one."""

import time

from nodes import FAR, JOINED, eventually
from queues import STRANGER, answer, bodies, fifo_queue, fifo_topic, final_answer, owned_by

REPORT_EXPIRY = 3
"""After so many seconds, a node knows that a group does not answer."""


def test_changes_that_miss_a_partition_end_as_5xx_and_a_purge_can_be_repeated(start, threads):
    cluster = start(6, aws_cooldowns="on")
    purged, deleted, permitted, revoked = (
        fifo_queue(cluster, 1, stem).spread()
        for stem in ("purged", "deleted", "permitted", "revoked")
    )
    purged.fill([1, FAR])
    revoked.permit()
    cluster.kill(JOINED)
    calls = {
        "PurgeQueue": purged.purge,
        "DeleteQueue": lambda: deleted.sqs.delete_queue(QueueUrl=deleted.url),
        "AddPermission": permitted.permit,
        "RemovePermission": revoked.revoke,
    }
    seen = dict(zip(calls, threads.map(answer, calls.values()), strict=True))
    cluster.start(JOINED)
    seen |= {"repeated purge": final_answer(purged.purge), "left": purged.visible()}
    assert seen == dict.fromkeys(calls, "5xx") | {"repeated purge": "200", "left": 0}


def test_an_account_receives_nothing_once_its_revocation_is_answered(start):
    cluster = start(3, auth="on")
    queue = fifo_queue(cluster, 1).spread().through(node=cluster.leader(3))
    queue.permit()
    queue.fill([2])
    key = cluster.create_key("stranger", STRANGER)
    strangers = [queue.through(node=cluster.leader(it), key=key, retries=False) for it in (2, 3)]
    assert len(strangers[0].receive(most=1, wait=20)) == 1
    cluster.operate("fault", "cut", cluster.link(1, 2), "--no-watch")
    if (revocation := answer(queue.revoke)) == "5xx":
        cluster.operate("fault", "heal")
        revocation = final_answer(queue.revoke)
    assert revocation != "5xx"
    received = []
    for stranger in strangers * 6:
        answer(lambda it=stranger: received.extend(it.receive(most=1)))
    assert bodies(received) == [], f"RemovePermission has answered {revocation}"


def followers(cluster):
    """The nodes that follow in the cluster's own group, and the queue group that each leads."""
    leaders = {cluster.leader(group): group for group in (1, 2, 3)}
    del leaders[cluster.leader(0)]
    assert len(leaders) == 2
    return leaders


def test_consumers_at_both_ends_of_a_cut_link_get_all_messages(start, threads):
    cluster = start(3)
    ends = followers(cluster)
    queues = [fifo_queue(cluster, home).spread().through(node=end) for end, home in ends.items()]
    for queue in queues:
        queue.fill([1, 2, 3])
    cluster.operate("fault", "cut", cluster.link(*ends.values()), "--no-watch")
    # A receive that fails before this can still hide messages.
    time.sleep(REPORT_EXPIRY + 1)
    received = threads.map(lambda it: set(bodies(it.drain(at_least=30, seconds=20))), queues)
    assert [len(it) for it in received] == [30, 30]


def test_a_send_stays_behind_a_publish_just_after_a_link_is_cut(start):
    cluster = start(3)
    (publisher, topics), (sender, home) = followers(cluster).items()
    queue = fifo_queue(cluster, home).through(node=sender)
    topic = fifo_topic(cluster, topics, queue).through(node=publisher)
    cluster.operate("fault", "cut", cluster.link(topics, home), "--no-watch")
    topic.send("first", "g")
    queue.send("second", "g")
    assert bodies(queue.drain(at_least=2)) == ["first", "second"]


def test_a_repeated_receive_attempt_gets_no_other_message_across_a_cut_link(start):
    cluster = start(3)
    (end, near), (_, hidden) = followers(cluster).items()
    queue = fifo_queue(cluster, near).spread().through(node=end, retries=False)
    results = []

    def attempt():
        results.append(bodies(queue.receive(most=1, ReceiveRequestAttemptId="attempt")))

    queue.send("first", owned_by(cluster, hidden))
    attempt()
    queue.send("other", owned_by(cluster, near))
    cluster.operate("fault", "cut", cluster.link(near, hidden), "--no-watch")
    deadline = time.monotonic() + 3 * REPORT_EXPIRY
    while time.monotonic() < deadline:
        assert answer(attempt) in ("200", "5xx")
        assert results[-1] == ["first"]
        time.sleep(0.1)


def test_a_fifo_batch_stores_nothing_if_one_of_its_partitions_is_known_to_be_down(start):
    cluster = start(6)
    queue = fifo_queue(cluster, 1).spread()
    healthy, down = owned_by(cluster, 3), owned_by(cluster, FAR)
    batch = [("debit", healthy), ("credit", healthy), ("note", down)]
    cluster.kill(JOINED)
    time.sleep(REPORT_EXPIRY + 2)
    answers = []
    for _ in range(3):
        answers.append(answer(queue.through(retries=False).send_batch, batch))
        # The groups that work move on. The answer is 503 because one does not.
        cluster.http(1, "/admin/clock/advance", {"millis": 330_000})
    assert (answers, bodies(queue.drain())) == (["5xx"] * 3, [])
    cluster.start(JOINED)
    assert final_answer(queue.send_batch, batch) == "200"
    assert sorted(bodies(queue.drain(at_least=3))) == ["credit", "debit", "note"]


def test_the_url_of_a_spread_queue_is_found_while_its_home_is_down(start):
    cluster = start(6)
    queue = fifo_queue(cluster, FAR).spread().through(retries=False)
    # Nobody waits for the copy to the cluster's own group.
    eventually(lambda: cluster.status()["spread"]["queues"], 1)
    cluster.kill(JOINED)
    eventually(lambda: answer(queue.sqs.get_queue_url, QueueName=queue.name), "200", seconds=15)
    assert queue.sqs.get_queue_url(QueueName=queue.name)["QueueUrl"] == queue.url
