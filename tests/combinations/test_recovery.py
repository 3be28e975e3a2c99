"""A recovery loses only what the destroyed nodes had."""

import json
import shutil
import threading

import pytest

from nodes import FAR, JOINED, eventually
from queues import (
    HIGH_THROUGHPUT,
    Sources,
    answer,
    bodies,
    fifo_queue,
    fifo_topic,
    name_in,
    owned_by,
)

DAY = 24 * 3600
ABANDON = ("recover", "--destroyed=n4,n5,n6", "--abandon-group=2,4", "--yes")


def test_messages_that_wait_for_an_abandoned_owner_are_not_lost(start):
    cluster = start(6)
    queue, undelivered = fifo_queue(cluster, 1).spread(), fifo_queue(cluster, 3, "undelivered")
    policy = json.dumps({"deadLetterTargetArn": undelivered.arn})
    topic, sources = fifo_topic(cluster, 3, queue, RedrivePolicy=policy), Sources(queue, 3)
    published, moved, dead = (
        [(f"{way}{number}", owned_by(cluster, FAR, f"{way}{number}")) for number in range(10)]
        for way in ("published", "moved", "dead")
    )
    cluster.destroy(JOINED)
    for message in published:
        topic.send(*message)
    sources.move(moved)
    sources.dead_letter(dead)
    eventually(lambda: cluster.in_channels() >= 30)
    cluster.operate(*ABANDON)

    found = []

    def search():
        for it in (queue, undelivered, sources.parked, sources.failing):
            found.extend(bodies(it.take()))
        return len(found)

    eventually(search, 30, seconds=30)
    assert sorted(found) == sorted(body for body, _ in published + moved + dead)


def test_an_abandoned_home_is_repaired_while_another_group_is_still_down(start):
    cluster = start(6)
    queue = fifo_queue(cluster, FAR, VisibilityTimeout="77").spread().through(retries=False)
    topic = fifo_topic(cluster, 1, queue)
    cluster.destroy(JOINED)
    topic.send("waiting", owned_by(cluster, FAR))
    only_the_home = ("recover", "--destroyed=n4,n5,n6", f"--abandon-group={FAR}", "--yes")
    key = f"--cluster-key={cluster.folder / 'key'}"
    # It ends with an error, since not all groups serve.
    cluster.run(*only_the_home, f"--endpoint=http://{cluster.address(1)}", key, check=False)
    eventually(lambda: answer(queue.attributes, "VisibilityTimeout"), "200", seconds=30)
    assert queue.attributes("VisibilityTimeout") == {"VisibilityTimeout": "77"}
    assert bodies(queue.drain(at_least=1)) == ["waiting"]


@pytest.mark.parametrize("home", ["restored", "abandoned"])
def test_a_recovered_home_keeps_the_settings_and_messages_of_other_partitions(start, threads, home):
    cluster = start(6)
    queue, dead = fifo_queue(cluster, FAR).spread(), fifo_queue(cluster, 1, "dead")
    queue.permit()
    backup = cluster.folder / "backup"
    if home == "restored":
        eventually(lambda: cluster.status()["queue_groups"][FAR - 1]["behind"], [])
        cluster.stop([4])
        cluster.run("backup", cluster.data(4), backup)
        cluster.start([4])
    settings = {
        "MessageRetentionPeriod": str(14 * DAY),
        "RedrivePolicy": dead.as_dead_letter_queue(5),
    }
    queue.sqs.set_queue_attributes(QueueUrl=queue.url, Attributes=settings)
    queue.revoke()
    settings = queue.attributes(*settings)
    queue.fill([1, 3])
    cluster.advance_clock(5 * DAY)
    cluster.destroy(JOINED)

    answers, has_ended, hasty = set(), threading.Event(), queue.through(retries=False)

    def watch():
        while not has_ended.wait(0.05):
            answers.add(answer(hasty.attributes, "MessageRetentionPeriod"))

    def state():
        seen = {}

        def read():
            seen.update(hasty.attributes(*settings), shared=hasty.is_shared())
            seen.update(messages=hasty.visible())

        return seen if (result := answer(read)) == "200" else result

    watcher = threads.submit(watch)
    try:
        if home == "restored":
            cluster.run("restore", backup, cluster.data(4))
            cluster.start([4], wait=False)
            eventually(lambda: cluster.http(4, "/admin/status")[0], 200)
            cluster.operate("recover", "--destroyed=n5,n6", "--yes")
        else:
            cluster.operate(*ABANDON)
            # As an application does when it starts.
            answer(queue.sqs.create_queue, QueueName=queue.name, Attributes=HIGH_THROUGHPUT)
        eventually(state, settings | {"shared": False, "messages": 20}, seconds=30)
    finally:
        has_ended.set()
        watcher.result()
        print("answers during the recovery:", answers)
    assert answers <= {"200", "5xx"}
    assert len(queue.drain(at_least=20)) == 20


def test_a_recovery_keeps_the_folders_of_nodes_that_it_has_not_removed(machines):
    cluster, data = machines(6), "--data=local"
    folder, queue = cluster.folder / "local", name_in(cluster, FAR, "orders")
    words = ["up", "--nodes-per-zone=2", "--queue-groups=4", "--port=0", "--regional-port=0"]

    def printed(*words):
        return cluster.run(*words, data, check=False)

    with cluster.begin_command(*words, "--json", data) as up:
        try:
            assert up.stdout.readline()
            eventually(lambda: printed("status").count("available: as placed"), 4)
            cluster.run("send", queue, "last copy", "--create", data)
            cluster.run("fault", "kill", "n4,n5", data)
            eventually(lambda: "zonemq recover" in printed("status"))
            recover = ["recover", "--destroyed=n4,n5", data]
            with cluster.begin_command(*recover, prefix=["timeout", "120"]) as command:
                assert any("for good: n4, n5" in line for line in command.stdout)
                cluster.run("fault", "kill", "n6", data)
                shutil.rmtree(folder / "n6")
                cluster.run("fault", "restart", "n6", data)
                # It asks again, since the cluster's own group has now lost its majority too.
                _, errors = command.communicate("yes\nyes\n")
            assert "not all groups serve requests" in errors
            assert [(folder / it).exists() for it in ("n4", "n5")] == [True, True]
            cluster.run("fault", "restart", "n4,n5", data)
            eventually(lambda: "last copy" in printed("peek", queue))
        finally:
            up.terminate()
