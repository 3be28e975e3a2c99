"""Queues, topics and message groups that lie in the queue groups which a test chooses."""

import copy
import itertools
import json
import struct

import botocore.exceptions
from harness import poll

from nodes import ACCOUNT, REGION

STRANGER = "222222222222"
HIGH_THROUGHPUT = {
    "FifoQueue": "true",
    "DeduplicationScope": "messageGroup",
    "FifoThroughputLimit": "perMessageGroupId",
}


def _group_of(cluster, *parts):
    """The hash of `queue/src/directory.rs`, which no release may change."""
    state = 0xCBF29CE484222325
    for part in map(str.encode, parts):
        whole = len(part) // 8
        for value in (*struct.unpack_from(f"<{whole}Q", part), *part[8 * whole :]):
            rotated = (state << 23 | state >> 41) % 2**64
            state = (rotated ^ value) * 0x9E3779B97F4A7C15 % 2**64
    return 1 + ((state >> 32) * cluster.groups >> 32)


def name_in(cluster, group, stem):
    """A name for a queue or topic of this queue group."""
    names = (f"{stem}{number}" for number in itertools.count())
    return next(it for it in names if _group_of(cluster, ACCOUNT, REGION, *it) == group)


def owned_by(cluster, group, stem="g"):
    """A message group that this queue group owns."""
    names = (f"{stem}-{number}" for number in itertools.count())
    return next(it for it in names if _group_of(cluster, it) == group)


def answer(call, *arguments, **named):
    """The result of a call as "200", as "5xx", or as the status and the code of another error."""
    try:
        call(*arguments, **named)
    except botocore.exceptions.ClientError as error:
        status = error.response["ResponseMetadata"]["HTTPStatusCode"]
        return "5xx" if status >= 500 else f"{status} {error.response['Error']['Code']}"
    return "200"


def final_answer(call, *arguments, **named):
    """Repeats a call for up to a minute while it fails with 5xx."""
    return poll(lambda: answer(call, *arguments, **named), lambda it: it != "5xx", seconds=60)


def bodies(messages):
    """The bodies of messages, without the padding of large ones."""
    return [it["Body"].rstrip(".") for it in messages]


def _fifo_fields(group, body):
    """The same body is a duplicate."""
    if group is None:
        return {}
    return {"MessageGroupId": group, "MessageDeduplicationId": body.rstrip(".")}


class Queue:
    """A new queue. A FIFO queue has high throughput."""

    def __init__(self, cluster, name, **attributes):
        self.cluster, self.name, self.sqs = cluster, name, cluster.client()
        self.arn = f"arn:aws:sqs:{REGION}:{ACCOUNT}:{name}"
        attributes |= HIGH_THROUGHPUT if name.endswith(".fifo") else {}
        self.url = self.sqs.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]

    def spread(self):
        self.cluster.operate("spread", self.name)
        return self

    def through(self, **client):
        """The same queue with another client."""
        other = copy.copy(self)
        other.sqs = self.cluster.client(**client)
        return other

    def as_dead_letter_queue(self, receives=1):
        """A redrive policy that names this queue."""
        return json.dumps({"deadLetterTargetArn": self.arn, "maxReceiveCount": receives})

    def attributes(self, *names):
        response = self.sqs.get_queue_attributes(QueueUrl=self.url, AttributeNames=names)
        return response.get("Attributes", {})

    def visible(self):
        return int(*self.attributes("ApproximateNumberOfMessages").values())

    def permit(self, label="shared"):
        self.sqs.add_permission(
            QueueUrl=self.url, Label=label, AWSAccountIds=[STRANGER], Actions=["ReceiveMessage"]
        )

    def revoke(self):
        self.sqs.remove_permission(QueueUrl=self.url, Label="shared")

    def is_shared(self):
        return STRANGER in self.attributes("Policy").get("Policy", "")

    def purge(self):
        self.sqs.purge_queue(QueueUrl=self.url)

    def send(self, body, group=None):
        self.sqs.send_message(QueueUrl=self.url, MessageBody=body, **_fifo_fields(group, body))

    def send_batch(self, messages):
        """Sends pairs of a body and a message group."""
        entries = [
            {"Id": str(number), "MessageBody": body, **_fifo_fields(group, body)}
            for number, (body, group) in enumerate(messages)
        ]
        assert not self.sqs.send_message_batch(QueueUrl=self.url, Entries=entries).get("Failed")

    def fill(self, owners, each=10):
        """Sends messages to these partitions of a FIFO queue, each in its own message group."""
        for owner in owners:
            names = [f"m{owner}-{number}" for number in range(each)]
            self.send_batch((it, owned_by(self.cluster, owner, it)) for it in names)

    def receive(self, most=10, wait=0, hide=600, **more):
        return self.sqs.receive_message(
            QueueUrl=self.url,
            MaxNumberOfMessages=most,
            WaitTimeSeconds=wait,
            VisibilityTimeout=hide,
            MessageSystemAttributeNames=["All"],
            **more,
        ).get("Messages", [])

    def release(self, messages):
        """Makes received messages visible again."""
        for it in messages:
            self.sqs.change_message_visibility(
                QueueUrl=self.url, ReceiptHandle=it["ReceiptHandle"], VisibilityTimeout=0
            )

    def delete(self, messages):
        entries = [
            {"Id": str(number), "ReceiptHandle": it["ReceiptHandle"]}
            for number, it in enumerate(messages)
        ]
        if entries:
            response = self.sqs.delete_message_batch(QueueUrl=self.url, Entries=entries)
            assert not response.get("Failed")

    def take(self):
        """Receives and deletes messages until a short poll is empty or fails with 5xx."""
        taken = []

        def take_all():
            while messages := self.receive():
                taken.extend(messages)
                assert final_answer(self.delete, messages) == "200"

        assert answer(take_all) in ("200", "5xx")
        return taken

    def drain(self, at_least=0, seconds=30):
        """Takes all messages, and waits for more while there are too few."""
        taken = []
        poll(
            lambda: taken.extend(self.take()) or len(taken) >= at_least, seconds=seconds, pause=0.1
        )
        return taken


class Topic:
    """A new topic with raw delivery to these queues."""

    def __init__(self, cluster, name, *queues, **subscription):
        self.cluster, self.sns = cluster, cluster.client("sns")
        attributes = {"FifoTopic": "true"} if name.endswith(".fifo") else {}
        self.arn = self.sns.create_topic(Name=name, Attributes=attributes)["TopicArn"]
        subscription["RawMessageDelivery"] = "true"
        for queue in queues:
            self.sns.subscribe(
                TopicArn=self.arn, Protocol="sqs", Endpoint=queue.arn, Attributes=subscription
            )

    def through(self, **client):
        """The same topic with another client."""
        other = copy.copy(self)
        other.sns = self.cluster.client("sns", **client)
        return other

    def send(self, body, group=None):
        self.sns.publish(TopicArn=self.arn, Message=body, **_fifo_fields(group, body))


def fifo_queue(cluster, home, stem="jobs", **attributes):
    return Queue(cluster, name_in(cluster, home, stem) + ".fifo", **attributes)


def fifo_topic(cluster, group, *queues, stem="news", **subscription):
    return Topic(cluster, name_in(cluster, group, stem) + ".fifo", *queues, **subscription)


class Sources:
    """Two queues in a queue group, from which dead letters and moved messages go to a target."""

    def __init__(self, target, group):
        cluster, self.target = target.cluster, target
        stem, dot, ending = target.name.partition(".")

        def create(role, dead_letter_queue):
            name = name_in(cluster, group, f"{stem}-{role}") + dot + ending
            return Queue(cluster, name, RedrivePolicy=dead_letter_queue.as_dead_letter_queue())

        self.failing = create("failing", target)
        self.parked = Queue(cluster, name_in(cluster, group, f"{stem}-parked") + dot + ending)
        # Only a dead-letter queue can be the source of a move task.
        create("unused", self.parked)

    def dead_letter(self, messages):
        self.failing.send_batch(messages)
        received = self.failing.receive()
        assert len(received) == len(messages)
        self.failing.release(received)
        assert self.failing.receive() == []

    def move(self, messages):
        self.parked.send_batch(messages)
        self.parked.sqs.start_message_move_task(
            SourceArn=self.parked.arn, DestinationArn=self.target.arn
        )
