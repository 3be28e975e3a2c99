"""Requests that have got 503 during a cut have no effect when the kernel delivers them later."""

import concurrent.futures
import contextlib
import json
import time

import boto3
import pytest
from botocore.exceptions import ClientError

from conftest import NODES, PEERS, started

COUNT = "ApproximateNumberOfMessages"


@contextlib.contextmanager
def cut_off(cluster, node):
    """Drops all packets between a node and its peers."""
    cluster.network.drops = lambda packet: (
        node in {packet.source, packet.target} and PEERS in dict(packet.connection).values()
    )
    yield
    cluster.network.drops = lambda _: False


class Case:
    """Requests that are given up, and the changes that they would undo."""

    def __init__(self, name, sqs, sns):
        self.name = name
        self.work, self.hidden, self.renewed = (
            sqs.create_queue(QueueName=f"{name}-{it}")["QueueUrl"] for it in ("w", "h", "r")
        )
        sqs.send_message(QueueUrl=self.hidden, MessageBody="m")
        got = sqs.receive_message(QueueUrl=self.hidden, VisibilityTimeout=600)["Messages"]
        self.message = {"QueueUrl": self.hidden, "ReceiptHandle": got[0]["ReceiptHandle"]}
        self.subscription = sns.subscribe(
            TopicArn=sns.create_topic(Name=name)["TopicArn"],
            Protocol="sqs",
            Endpoint=attributes(sqs, self.work)["QueueArn"],
        )["SubscriptionArn"]

    def set_filter(self, sns, policy):
        sns.set_subscription_attributes(
            SubscriptionArn=self.subscription,
            AttributeName="FilterPolicy",
            AttributeValue=json.dumps(policy),
        )

    def first_calls(self, sqs, sns):
        permission = {"Label": "guest", "AWSAccountIds": ["1" * 12], "Actions": ["SendMessage"]}
        receive = {"QueueUrl": self.work, "MaxNumberOfMessages": 10, "VisibilityTimeout": 600}
        return [
            lambda: sqs.change_message_visibility(**self.message, VisibilityTimeout=5),
            lambda: sqs.add_permission(QueueUrl=self.work, **permission),
            lambda: self.set_filter(sns, {"kind": ["none"]}),
            lambda: sqs.delete_queue(QueueUrl=self.renewed),
            lambda: sqs.receive_message(**receive),
        ]

    def go_on(self, sqs, sns):
        for retry in self.first_calls(sqs, sns):
            assert status_of(retry) < 500
        sqs.change_message_visibility(**self.message, VisibilityTimeout=600)
        sqs.remove_permission(QueueUrl=self.work, Label="guest")
        self.set_filter(sns, {})
        sqs.create_queue(QueueName=f"{self.name}-r")
        for queue in (self.renewed, self.work):
            sqs.send_message(QueueUrl=queue, MessageBody="new")

    def check(self, sqs, sns):
        queues = [attributes(sqs, it) for it in (self.work, self.hidden, self.renewed)]
        assert [it[COUNT] for it in queues] == ["1", "0", "1"]
        assert "guest" not in queues[0].get("Policy", "")
        found = sns.get_subscription_attributes(SubscriptionArn=self.subscription)["Attributes"]
        assert "kind" not in found.get("FilterPolicy", "")


def attributes(sqs, queue):
    return sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["All"])["Attributes"]


def with_sns(sqs):
    session = boto3.Session("test", "test", region_name="us-east-1")
    return sqs, session.client("sns", endpoint_url=sqs.meta.endpoint_url, config=sqs.meta.config)


def status_of(call):
    try:
        call()
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
    return 200


@pytest.mark.parametrize("seconds", [5, 45])
@pytest.mark.parametrize("way", ["router", "follower"])
def test_no_message_is_taken_and_no_change_is_undone_when_a_cut_ends(tmp_path, way, seconds):
    options = ["--queue-groups=3" if way == "router" else "--request-timeout=2s"]
    with (
        started(tmp_path, options=[*options, "--aws-cooldowns=off"]) as cluster,
        cluster.router(1) as regional,
    ):
        cases = [Case(name, *with_sns(regional)) for name in "abc"]
        node = cluster.leader() if way == "router" else cluster.leader() % 3 + 1
        first = with_sns(regional if way == "router" else cluster.client(node))
        later = with_sns(cluster.client(node % 3 + 1))
        first[0].list_queues()
        calls = [call for case in cases for call in case.first_calls(*first)]
        with cut_off(cluster, node), concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
            end = time.monotonic() + seconds
            # On a busy machine, the router has moved on before the last calls begin.
            assert 503 in set(pool.map(status_of, calls))
            for case in cases:
                case.go_on(*later)
            time.sleep(max(0, end - time.monotonic()))
        cluster.until(lambda: all(cluster.health(it) == 200 for it in NODES), 10)
        # No event tells that nothing comes. TCP's next retransmissions are at 6.2 s and 51 s, and a
        # shortened visibility timeout shows 5 s later.
        time.sleep(8 if seconds == 5 else 16)
        for case in cases:
            case.check(*later)
