"""Subscribers get what their filters and policies allow, and no body is stored in clear."""

import itertools
import json
import re
import threading

import pytest

from nodes import eventually
from queues import (
    STRANGER,
    Queue,
    Topic,
    answer,
    bodies,
    fifo_queue,
    fifo_topic,
    final_answer,
    name_in,
)

MARKER = "only-for-subscribers"


def in_group(cluster, group, stem):
    return name_in(cluster, group, stem) if cluster.groups else stem


def subscribe(topic, queue, policy):
    attributes = {
        "RawMessageDelivery": "true",
        "FilterPolicyScope": "MessageBody",
        "FilterPolicy": json.dumps(policy),
    }
    return topic.sns.subscribe(
        TopicArn=topic.arn, Protocol="sqs", Endpoint=queue, Attributes=attributes
    )["SubscriptionArn"]


def story(cluster, message_id):
    return cluster.operate("trace", message_id)


@pytest.mark.parametrize("groups", [0, 3])
def test_bodies_stay_encrypted_while_filters_change_and_the_leader_is_killed(
    start, threads, groups
):
    cluster = start(3, groups=groups)
    topic = Topic(cluster, in_group(cluster, 1, "news"))
    topic.sns.set_topic_attributes(
        TopicArn=topic.arn, AttributeName="KmsMasterKeyId", AttributeValue="alias/news"
    )
    fixed, changing = (Queue(cluster, in_group(cluster, it, f"q{it}-")) for it in (1, 2))
    subscribe(topic, fixed.arn, {"kind": [0]})
    subscription = subscribe(topic, changing.arn, {"kind": [0]})
    leader = cluster.leader(1 if groups else 0)
    survivor = {"node": leader % 3 + 1, "retries": False}
    # Version v of the changing filter takes the kind v % 3.
    begun, confirmed, is_over, published, numbers = (
        [0],
        [0],
        threading.Event(),
        {},
        itertools.count(),
    )

    def change(sns):
        while not is_over.is_set():
            begun[0] += 1
            result = final_answer(
                sns.set_subscription_attributes,
                SubscriptionArn=subscription,
                AttributeName="FilterPolicy",
                AttributeValue=json.dumps({"kind": [begun[0] % 3]}),
            )
            assert result == "200"
            confirmed[0] = begun[0]

    def publish(topic):
        while not is_over.is_set():
            number, first = next(numbers), confirmed[0]
            body = json.dumps({"kind": number % 3, "number": number, "text": MARKER})
            result = answer(topic.send, body)
            published[number] = result, {it % 3 for it in range(first, begun[0] + 1)}

    work = [threads.submit(change, topic.through(**survivor).sns)]
    work += [threads.submit(publish, topic.through(**survivor)) for _ in range(3)]
    try:
        eventually(lambda: len(published) >= 300)
        assert {result for result, _ in list(published.values())} == {"200"}
        cluster.kill([leader])
        before = len(published)
        eventually(lambda: len(published) >= before + 300)
    finally:
        is_over.set()
    for it in work:
        it.result()
    cluster.start([leader])
    eventually(cluster.in_channels, 0)
    cluster.operate("backup", cluster.folder / "all.backup")

    of_fixed, of_changing = (
        [json.loads(it)["number"] for it in bodies(queue.drain())] for queue in (fixed, changing)
    )
    for number, (result, kinds) in published.items():
        for got, in_force in ((of_fixed, {0}), (of_changing, kinds)):
            allowed = {int(number % 3 == it) for it in in_force}
            assert got.count(number) in (allowed if result == "200" else {0, 1}), number
    cluster.stop(cluster.nodes)
    assert cluster.files_with(MARKER) == []


def test_a_long_list_against_a_thousand_filters_holds_up_no_other_queue(start, threads):
    cluster = start(3, groups=0, request_timeout="60s")
    topic, matching, other = Topic(cluster, "news"), Queue(cluster, "in"), Queue(cluster, "other")
    subscribe(topic, matching.arn, {"items": {"id": [{"suffix": "9999"}]}})
    for number in range(999):
        # A suffix is compared with each element of the list.
        rule = f"x{number}" if number % 10 else {"suffix": f"x{number}"}
        subscribe(topic, f"{matching.arn}{number}", {"items": {"id": [rule]}})
    items = [{"id": str(it)} for it in range(14_000)]
    terms = [it["term"] for it in cluster.status()["nodes"]]

    publish = threads.submit(
        topic.sns.publish, TopicArn=topic.arn, Message=json.dumps({"items": items})
    )
    while not publish.done():
        other.send("meanwhile")
    assert matching.visible() == 1
    assert [it["term"] for it in cluster.status()["nodes"]] == terms
    assert "the field items.id does not match" in story(cluster, publish.result()["MessageId"])


@pytest.mark.parametrize("place", ["one group", "another group", "spread"])
def test_the_owner_of_a_queue_stops_the_topic_of_another_account(start, place):
    cluster = start(3, groups=0 if place == "one group" else 3, auth="on")
    key = cluster.create_key("stranger", STRANGER)
    sns, sqs = (cluster.client(it, key=key) for it in ("sns", "sqs"))
    topic = sns.create_topic(Name="news")["TopicArn"]
    refused = sqs.create_queue(QueueName="refused")["QueueUrl"]
    # Two of these queues are in other groups than the topic.
    queues = [Queue(cluster, in_group(cluster, it, f"q{it}-")) for it in (1, 2, 3)]

    def set_policies(*effects):
        statement = {
            "Principal": {"Service": "sns.amazonaws.com"},
            "Action": "sqs:SendMessage",
            "Resource": "*",
            "Condition": {"ArnEquals": {"aws:SourceArn": topic}},
        }
        statements = [statement | {"Effect": it} for it in effects]
        policy = json.dumps({"Statement": statements}) if statements else ""
        for it in queues:
            it.sqs.set_queue_attributes(QueueUrl=it.url, Attributes={"Policy": policy})

    def publish(body):
        ids = [sns.publish(TopicArn=topic, Message=body)["MessageId"] for _ in range(4)]
        eventually(cluster.in_channels, 0)
        return ids[0]

    set_policies("Allow")
    redrive = {"deadLetterTargetArn": topic.replace("sns", "sqs").replace("news", "refused")}
    attributes = {"RawMessageDelivery": "true", "RedrivePolicy": json.dumps(redrive)}
    for it in queues:
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=it.arn, Attributes=attributes)
    publish("allowed")
    set_policies()
    if place == "spread":
        for it in queues:
            it.spread()
    cluster.kill(cluster.nodes)
    cluster.start(cluster.nodes)
    cluster.until_placed()
    says = story(cluster, publish("withdrawn"))
    assert says.count("has a policy that does not allow this topic") == 3, says
    set_policies("Allow", "Deny")
    publish("denied")
    set_policies("Allow")
    publish("allowed again")

    for it in queues:
        assert sorted(bodies(it.drain(8))) == ["allowed"] * 4 + ["allowed again"] * 4
    counts = sqs.get_queue_attributes(QueueUrl=refused, AttributeNames=["All"])["Attributes"]
    assert counts["ApproximateNumberOfMessages"] == "24"


@pytest.mark.parametrize("home", [1, 2])
def test_a_copy_that_a_fifo_queue_drops_is_reported_as_a_duplicate(start, home):
    cluster = start(3)
    queue = fifo_queue(cluster, home)
    topic = fifo_topic(cluster, 1, queue)
    queue.send("once", "g")
    fields = {"Message": "once", "MessageGroupId": "g", "MessageDeduplicationId": "once"}
    message_id = topic.sns.publish(TopicArn=topic.arn, **fields)["MessageId"]

    def results():
        text = cluster.http(cluster.leader(1), "/metrics")[1]
        found = re.findall(
            r'^zonemq_subscription_messages_total.*result="(\w+)".* [1-9]', text, re.M
        )
        return found

    eventually(results, ["duplicate"])
    says = story(cluster, message_id)
    assert f"not delivered to {queue.name}: the queue dropped it as a duplicate" in says
    assert queue.visible() == 1
