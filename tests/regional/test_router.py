"""The router beside another cluster, a full node, lost responses, and difficult clients."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import re
import resource
import select
import signal
import subprocess
from urllib.parse import urlsplit
from urllib.request import urlopen

import pytest
from harness import DIES_WITH_PARENT, eventually, free_port

from conftest import PROGRAM, client


def begin(endpoint, action, timeout=60, **parameters):
    """Sends a request without retries, and returns its connection."""
    connection = http.client.HTTPConnection(urlsplit(endpoint).netloc, timeout=timeout)
    headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"}
    connection.request("POST", "/", json.dumps(parameters), headers)
    return connection


def status_of(connection):
    with contextlib.closing(connection):
        return connection.getresponse().status


def until_receivers_wait(node, count):
    metrics, line = f"{node['endpoint']}/metrics", b"waiting_receivers %d\n" % count
    eventually(lambda: line in urlopen(metrics).read(), seconds=19, pause=0.1)


def free_address():
    return f"127.0.0.1:{free_port()}"


@contextlib.contextmanager
def serving(cluster, address, *words):
    """Runs a server with the key of a cluster."""
    words = [*DIES_WITH_PARENT, PROGRAM, *words, f"--cluster-key={cluster.data / 'cluster.key'}"]
    with subprocess.Popen(words) as process:

        def serves():
            assert process.poll() is None
            with contextlib.suppress(ConnectionError):
                return status_of(begin(f"http://{address}", "ListQueues")) == 200

        try:
            eventually(serves, seconds=60)
            yield f"http://{address}"
        finally:
            process.terminate()


def router(cluster, *more):
    address, nodes = free_address(), [urlsplit(it["endpoint"]).netloc for it in cluster.nodes]
    listed = ",".join([*more, *nodes])
    return serving(cluster, address, "router", f"--listen={address}", f"--node={listed}")


def test_a_restored_copy_gets_no_message_and_repeats_no_sequence_number(up, tmp_path):
    cluster = up()
    sqs, fifo = client(cluster.regional), {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    queue = sqs.create_queue(QueueName="q.fifo", Attributes=fifo)["QueueUrl"]

    def send(endpoint, body):
        sent = client(endpoint).send_message(QueueUrl=queue, MessageBody=body, MessageGroupId="g")
        return int(sent["SequenceNumber"])

    cluster.run("backup", tmp_path / "backup")
    key = f"--cluster-key={cluster.data / 'cluster.key'}"
    subprocess.check_call([PROGRAM, "restore", tmp_path / "backup", tmp_path / "copy", key])
    address = free_address()
    node = ["node", "--cluster=trial", "--id=1", f"--data={tmp_path / 'copy'}", "--auth=off", key]
    with (
        serving(cluster, address, *node, f"--member=1=a@{address}/{free_address()}") as copy,
        router(cluster, address) as regional,
    ):
        numbers = [send(regional, str(it)) for it in range(10)]
        assert len(sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]) == 10
        assert send(copy, "next") > max(numbers)


def test_no_receive_fails_if_more_of_them_wait_than_one_node_takes(up):
    cluster = up(prefix=["prlimit", "--nofile=1024:1024"])
    queue = client(cluster.regional).create_queue(QueueName="q")["QueueUrl"]
    with router(cluster) as regional, concurrent.futures.ThreadPoolExecutor(700) as pool:

        def receive(_):
            return status_of(begin(regional, "ReceiveMessage", QueueUrl=queue, WaitTimeSeconds=8))

        assert set(pool.map(receive, range(2_100))) == {200}


def test_lost_responses_of_the_leader_reach_the_clients_of_the_router(up):
    cluster = up()
    sqs = client(cluster.regional)
    queue = sqs.create_queue(QueueName="q")["QueueUrl"]
    cluster.run("fault", "lose-responses", "leader")
    for _ in range(2):
        with pytest.raises(TimeoutError):
            status_of(begin(cluster.regional, "SendMessage", 2, QueueUrl=queue, MessageBody="m"))
    cluster.run("fault", "heal")
    assert len(sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]) == 2


def test_a_node_that_stops_without_a_reply_of_the_leader_does_not_call_a_receive_empty(up):
    cluster = up()
    queue = client(cluster.regional).create_queue(QueueName="q")["QueueUrl"]
    leader = cluster.leader()
    node = next(it for it in cluster.nodes if it != leader)
    receive = begin(node["endpoint"], "ReceiveMessage", QueueUrl=queue, WaitTimeSeconds=20)
    until_receivers_wait(leader, 1)
    pid = json.load(urlopen(f"{node['endpoint']}/admin/status"))["pid"]
    cluster.run("fault", "isolate", f"n{node['id']}")
    os.kill(pid, signal.SIGTERM)
    assert status_of(receive) == 503


def test_5000_receivers_that_hang_up_at_once_take_no_message_and_cause_no_election(up):
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    cluster = up()
    sqs, leader = client(cluster.regional), cluster.leader()
    queue = sqs.create_queue(QueueName="q")["QueueUrl"]
    polls = [
        begin(cluster.regional, "ReceiveMessage", QueueUrl=queue, WaitTimeSeconds=20)
        for _ in range(5_000)
    ]
    until_receivers_wait(leader, len(polls))
    for poll in polls:
        poll.close()
    assert status_of(begin(cluster.regional, "ListQueues")) == 200
    until_receivers_wait(leader, 0)
    sqs.send_message(QueueUrl=queue, MessageBody="m")
    assert len(sqs.receive_message(QueueUrl=queue)["Messages"]) == 1
    assert cluster.leader() == leader


def test_large_responses_that_nobody_reads_fill_no_memory_and_stop_no_small_call(up):
    cluster = up()
    sqs = client(cluster.regional)
    large, small = (sqs.create_queue(QueueName=it)["QueueUrl"] for it in ("large", "small"))
    for _ in range(10):
        sqs.send_message(QueueUrl=large, MessageBody="x" * 1_000_000)
    receive = {"QueueUrl": large, "MaxNumberOfMessages": 10, "VisibilityTimeout": 0}
    unread = [begin(cluster.regional, "ReceiveMessage", **receive) for _ in range(50)]
    # The router disconnects stalled clients when others need their memory, so all get their turn.
    waiting = [it.sock for it in unread]
    while waiting:
        assert (
            status_of(begin(cluster.regional, "SendMessage", QueueUrl=small, MessageBody="m"))
            == 200
        )
        answered, _, _ = select.select(waiting, [], [], 0.05)
        waiting = [it for it in waiting if it not in answered]
    pid = (cluster.data / "router.pid").read_text().strip()
    peak = re.search(r"VmHWM:\s+(\d+) kB", pathlib.Path(f"/proc/{pid}/status").read_text())
    # Half of what the responses have together.
    assert int(peak[1]) < 250_000
