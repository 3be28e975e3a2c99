"""The router beside another cluster, a full node, and lost responses."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import signal
import socket
import subprocess
import time
from urllib.parse import urlsplit
from urllib.request import urlopen

import pytest

from conftest import PROGRAM, WITH_ME, client


def begin(endpoint, action, timeout=60, **parameters):
    """Sends a request without retries, and returns its connection."""
    connection = http.client.HTTPConnection(urlsplit(endpoint).netloc, timeout=timeout)
    headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"}
    connection.request("POST", "/", json.dumps(parameters), headers)
    return connection


def status_of(connection):
    with contextlib.closing(connection):
        return connection.getresponse().status


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


@contextlib.contextmanager
def serving(cluster, address, *words):
    """Runs a server with the key of a cluster."""
    words = [*WITH_ME, PROGRAM, *words, f"--cluster-key={cluster.data / 'cluster.key'}"]
    with subprocess.Popen(words) as process:
        try:
            deadline = time.monotonic() + 60
            while True:
                with contextlib.suppress(ConnectionError):
                    if status_of(begin(f"http://{address}", "ListQueues")) == 200:
                        break
                assert process.poll() is None
                assert time.monotonic() < deadline
                time.sleep(0.05)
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
    deadline = time.monotonic() + 20
    while b"waiting_receivers 1" not in urlopen(f"{leader['endpoint']}/metrics").read():
        assert time.monotonic() < deadline
    pid = json.load(urlopen(f"{node['endpoint']}/admin/status"))["pid"]
    cluster.run("fault", "isolate", f"n{node['id']}")
    os.kill(pid, signal.SIGTERM)
    assert status_of(receive) == 503
