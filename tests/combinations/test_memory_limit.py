"""The system ends a node that takes more than 300 MiB, whatever the node has estimated."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import time
import uuid

import pytest
from harness import poll

from nodes import eventually
from queues import Queue, answer


class Caller:
    """A connection to one node. boto3 would be too slow for this load."""

    def __init__(self, queue, node):
        self.queue, self.cluster = queue, queue.cluster
        self.connection = http.client.HTTPConnection(self.cluster.address(node), timeout=60)

    def close(self):
        self.connection.close()

    def attempt(self, action, **fields):
        """The status of the response, if there is one, and its JSON."""
        headers = {
            "X-Amz-Target": f"AmazonSQS.{action}",
            "Content-Type": "application/x-amz-json-1.0",
        }
        body = json.dumps({"QueueUrl": self.queue.url, **fields})
        try:
            self.connection.request("POST", "/", body, headers)
            response = self.connection.getresponse()
            return response.status, json.load(response)
        except (OSError, http.client.HTTPException):
            self.close()
            assert self.cluster.ended() == []
            return None, {}

    def call(self, action, **fields):
        """Repeats a request until it succeeds, with a pause like that of an SDK."""
        result = poll(
            lambda: self.attempt(action, **fields), lambda it: it[0] == 200, seconds=300, pause=0.2
        )
        assert result[0] == 200, result
        return result[1]


def together(queue, clients, work):
    """Runs clients at all nodes, and unites the sets that they return."""

    def client(node):
        with contextlib.closing(Caller(queue, node)) as caller:
            return work(caller)

    nodes = itertools.islice(itertools.cycle(queue.cluster.nodes), clients)
    with concurrent.futures.ThreadPoolExecutor(clients) as pool:
        return set().union(*pool.map(client, nodes))


def fill(caller):
    """Sends small messages until memory is refused. Returns those that were acknowledged."""
    acknowledged = set()
    for _ in range(10_000):
        # Long ids fill the memory sooner.
        names = [uuid.uuid4().hex * 4 for _ in range(10)]
        entries = [
            {"Id": str(at), "MessageBody": it, "MessageGroupId": it, "MessageDeduplicationId": it}
            for at, it in enumerate(names)
        ]
        status, response = caller.attempt("SendMessageBatch", Entries=entries)
        acknowledged.update(names[int(it["Id"])] for it in response.get("Successful", []))
        if status == 403 and "memory" in response["message"]:
            return acknowledged
    pytest.fail("nothing is refused")


def send_large(caller):
    name = uuid.uuid4().hex
    caller.call("SendMessage", MessageBody=name.ljust(1_000_000, "."))
    return {name}


def take_all(caller):
    """Receives and deletes until a poll is empty. Returns the bodies without their padding."""
    taken, options = set(), {"MaxNumberOfMessages": 10, "WaitTimeSeconds": 2}
    while messages := caller.call("ReceiveMessage", **options).get("Messages"):
        taken.update(it["Body"].rstrip(".") for it in messages)
        entries = [
            {"Id": str(at), "ReceiptHandle": it["ReceiptHandle"]} for at, it in enumerate(messages)
        ]
        caller.call("DeleteMessageBatch", Entries=entries)
    return taken


def drain(queue, clients):
    """Also waits for the messages of receives that have failed."""
    taken, deadline = set(), time.monotonic() + 600
    counts = "ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"
    while set(queue.attributes(*counts).values()) != {"0"}:
        assert time.monotonic() < deadline
        taken |= together(queue, clients, take_all)
    return taken


def test_no_node_dies_of_a_backlog_large_bodies_a_backup_a_copy_or_a_restart(machines):
    cluster = machines(3, request_timeout="10s")
    cluster.prefix = ("prlimit", "--core=0", f"--data={300 << 20}")
    cluster.begin()
    backlog, large = Queue(cluster, "orders.fifo").spread(), Queue(cluster, "large").spread()
    acknowledged = together(backlog, 24, fill)
    assert len(acknowledged) > 50_000
    cluster.operate("backup", "backup-file")

    sent = together(large, 400, send_large)
    assert cluster.ended() == []
    cluster.kill(cluster.nodes)
    cluster.start(cluster.nodes)
    assert sent - drain(large, 200) == set()
    assert cluster.ended() == []

    cluster.destroy([3])
    cluster.start([3])
    cluster.until_whole()
    assert cluster.ended() == []

    cluster.kill(cluster.nodes)
    cluster.start(cluster.nodes)
    assert acknowledged - drain(backlog, 24) == set()
    # The deduplication ids are still there.
    backlog.purge()
    eventually(lambda: answer(backlog.send, "new", "group"), "200")
    assert cluster.ended() == []


@pytest.fixture
def small_node(machines):
    cluster = machines(1, groups=0, request_timeout="30s")
    cluster.prefix = ("prlimit", "--core=0", f"--data={170 << 20}")
    cluster.begin()
    return cluster


def at_once(cluster, count, path, body=None, headers=None):
    """The statuses and bodies of the responses to several equal requests.

    A view is requested again if its turn has not come in time, as happens on a busy machine.
    """

    def ask(_):
        for _ in range(count):
            status, text = ask_once()
            if not text.startswith(b"other large views hold the memory"):
                break
        return status, text

    def ask_once():
        connection = http.client.HTTPConnection(cluster.address(1), timeout=300)
        with contextlib.closing(connection):
            connection.request("POST" if body else "GET", path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read()

    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(ask, range(count)))


def test_no_node_dies_of_views_of_many_messages_queues_and_subscriptions(small_node):
    queue = Queue(small_node, "orders")
    entries = [{"Id": str(at), "MessageBody": '"' * 400} for at in range(10)]
    with contextlib.closing(Caller(queue, 1)) as caller:
        for _ in range(1_000):
            caller.call("SendMessageBatch", Entries=entries)
    for accept in "text/xml", "application/json":
        path = f"/_aws/sqs/messages?QueueUrl={queue.url}"
        for _, body in at_once(small_node, 8, path, headers={"Accept": accept}):
            assert body.count(b"SQS/BACKDOOR/ACCESS") == 10_000

    sns = small_node.client(service="sns")

    def subscribe(number):
        topic = sns.create_topic(Name=f"topic{number}")["TopicArn"]
        for other in range(500):
            sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=f"{queue.arn}{other}")

    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        list(pool.map(subscribe, range(20)))
    for path in "/admin/events", "/admin/topics":
        for _, body in at_once(small_node, 8, path):
            assert body.count(queue.arn.encode()) >= 10_000


def test_no_node_dies_of_requests_with_many_small_values(small_node):
    queue, objects = Queue(small_node, "orders"), "[" + '{"":0},' * 400_000 + "0]"
    sns = small_node.client(service="sns")
    contract = json.dumps({"mode": "enforce", "schema": {"type": "array"}})
    topic = sns.create_topic(Name="news", Attributes={"Contract": contract})["TopicArn"]
    entries = json.dumps({"QueueUrl": queue.url, "Entries": [{}] * 1_500_000})
    branches = "&".join(f"Tag.{it}" + ".a" * 14 for it in range(9_000))
    for target, body in [
        ("AmazonSQS.SendMessageBatch", entries),
        ("GraniteServiceVersion20100801.ListMetrics", objects),
        (None, f"Action=TagQueue&QueueUrl={queue.url}&{branches}"),
    ]:
        in_json = {"X-Amz-Target": target, "Content-Type": "application/x-amz-json-1.0"}
        headers = in_json if target else {"Content-Type": "application/x-www-form-urlencoded"}
        assert at_once(small_node, 1, "/", body, headers)[0][0] == 400
    redrive = {"RedrivePolicy": f'{{"maxReceiveCount":{objects}}}'}
    subscription = {"TopicArn": topic, "Protocol": "sqs", "Endpoint": queue.arn}
    for call, fields in [
        (queue.sqs.set_queue_attributes, {"QueueUrl": queue.url, "Attributes": redrive}),
        (sns.subscribe, subscription | {"Attributes": redrive}),
        (sns.subscribe, subscription | {"Attributes": {"DeliveryPolicy": objects}}),
        (
            sns.publish,
            {"TopicArn": topic, "Message": f'{{"a":{objects}}}', "MessageStructure": "json"},
        ),
        (sns.publish, {"TopicArn": topic, "Message": objects[:999_993] + "0]"}),
    ]:
        assert answer(call, **fields).startswith("400")
    assert small_node.ended() == []
