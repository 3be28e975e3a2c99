"""Servers under the smallest memory limit of the manual, and commands that meet slow work."""

import collections
import concurrent.futures
import contextlib
import http.client
import http.server
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import threading
import time
from urllib.parse import urlsplit
from urllib.request import urlopen

import pytest
from harness import DIES_WITH_PARENT, free_port

from conftest import PROGRAM, client

SMALLEST_MIB = 128
LOAD_SECONDS = int(os.environ.get("LOAD_SECONDS", "10"))


def limited(mebibytes):
    return ["prlimit", f"--data={mebibytes << 20}"]


@contextlib.contextmanager
def unread_response(endpoint, action, body, buffer_bytes=None):
    """Sends a request without retries, and yields its response before the body is read."""
    address = urlsplit(endpoint)
    connection = http.client.HTTPConnection(address.netloc)
    with contextlib.closing(connection):
        connection.sock = socket.socket()
        connection.sock.settimeout(60)
        if buffer_bytes:
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer_bytes)
        connection.sock.connect((address.hostname, address.port))
        json_type = "application/x-amz-json-1.0"
        headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": json_type}
        connection.request("POST", "/", body, headers)
        yield connection.getresponse()


def flood(endpoint, large, flooded, small):
    """For some seconds, 20 clients read large batches slowly, 200 send large messages, and one
    small ones. Returns the statuses of the sends, by queue."""
    end = time.monotonic() + LOAD_SECONDS
    receive = json.dumps({"QueueUrl": large, "MaxNumberOfMessages": 10, "VisibilityTimeout": 0})
    sends = [(flooded, 1_000_000), (flooded, 120_000), (small, 1)]
    sends = [(it, json.dumps({"QueueUrl": it, "MessageBody": "x" * n}).encode()) for it, n in sends]

    def read_slowly():
        while time.monotonic() < end:
            # A client that stalls may lose its connection.
            with (
                contextlib.suppress(ConnectionError),
                unread_response(endpoint, "ReceiveMessage", receive, 1 << 16) as response,
            ):
                while time.monotonic() < end and response.read(30_000):
                    time.sleep(0.1)

    def send(queue, body):
        statuses = collections.Counter()
        while time.monotonic() < end:
            with unread_response(endpoint, "SendMessage", body) as response:
                statuses[queue, response.status] += 1
        return statuses

    with concurrent.futures.ThreadPoolExecutor(221) as pool:
        readers = [pool.submit(read_slowly) for _ in range(20)]
        senders = [pool.submit(send, *it) for it in [*sends[:2] * 100, sends[2]]]
        for reader in readers:
            reader.result()
        return sum((it.result() for it in senders), collections.Counter())


@contextlib.contextmanager
def limited_router(cluster, mebibytes):
    address = f"127.0.0.1:{free_port()}"
    words = [*DIES_WITH_PARENT, *limited(mebibytes), PROGRAM, "router", f"--listen={address}"]
    words += [f"--node={urlsplit(cluster.nodes[0]['endpoint']).netloc}"]
    words += [f"--cluster-key={cluster.data / 'cluster.key'}"]
    with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert any("started" in line for line in process.stderr)
            yield f"http://{address}"
        finally:
            process.kill()


@pytest.mark.parametrize("mebibytes", [SMALLEST_MIB, 2 * SMALLEST_MIB])
@pytest.mark.parametrize("server", ["node", "router"])
def test_a_small_server_outlasts_slow_readers_and_large_senders(up, server, mebibytes):
    # A memory budget above the memory limit has no effect.
    options = ["--zones=a", "--memory-budget=2GiB"]
    cluster = up(*options, prefix=limited(mebibytes) if server == "node" else ())
    node = cluster.nodes[0]["endpoint"]
    sqs = client(node)
    queues = [sqs.create_queue(QueueName=it)["QueueUrl"] for it in ("large", "flooded", "small")]
    large, flooded, small = queues
    for _ in range(10):
        sqs.send_message(QueueUrl=large, MessageBody="x" * 1_000_000)
    serving = limited_router(cluster, mebibytes) if server == "router" else None
    with serving or contextlib.nullcontext(node) as endpoint:
        statuses = flood(endpoint, *queues)
        assert len(client(endpoint).list_queues()["QueueUrls"]) == 3
    assert {status for queue, status in statuses if queue == small} == {200}
    assert {status for _, status in statuses} <= {200, 403}
    for queue in flooded, small:
        name = "ApproximateNumberOfMessages"
        stored = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=[name])["Attributes"][name]
        assert int(stored) == statuses[queue, 200] > 0


@pytest.mark.parametrize("server", ["node", "router"])
def test_a_small_server_outlasts_clients_with_messages_in_their_urls(up, server):
    cluster = up("--zones=a", prefix=limited(SMALLEST_MIB) if server == "node" else ())
    node = cluster.nodes[0]["endpoint"]
    path = urlsplit(client(node).create_queue(QueueName="q")["QueueUrl"]).path
    request = f"POST {path}?Action=SendMessage&MessageBody={'x' * 60_000} HTTP/1.1\r\n"
    request = f"{request}Host: localhost\r\n\r\n".encode()
    serving = limited_router(cluster, SMALLEST_MIB) if server == "router" else None
    with serving or contextlib.nullcontext(node) as endpoint, contextlib.ExitStack() as kept:
        address = urlsplit(endpoint)

        def send(_):
            connection = socket.create_connection((address.hostname, address.port), timeout=60)
            kept.enter_context(connection).sendall(request)
            with http.client.HTTPResponse(connection) as response:
                response.begin()
                response.read()
                return response.status

        with concurrent.futures.ThreadPoolExecutor(100) as pool:
            assert collections.Counter(pool.map(send, range(900))) == {200: 900}


def test_functions_with_large_batches_take_turns_in_a_small_server(tmp_path):
    names, delivered, calls = [f"q{it}" for it in range(20)], [], threading.Semaphore(0)
    is_open = threading.Event()

    class Function(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            records = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"]
            # No batch ends before all queues are full.
            is_open.wait()
            self.send_response(200)
            self.end_headers()
            for record in records:
                delivered.append(record["attributes"]["ApproximateReceiveCount"])
                calls.release()

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Function) as function:
        threading.Thread(target=function.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{function.server_port}/"
        tables = [
            f"[queues.{it}]\nattributes = {{ VisibilityTimeout = 300 }}\n"
            f'[functions.{it}]\nurl = "{url}"\nqueue = "{it}"\n'
            for it in names
        ]
        (tmp_path / "queues.toml").write_text("".join(tables))
        words = [*DIES_WITH_PARENT, *limited(SMALLEST_MIB), PROGRAM, "test", "--port=0", "--json"]
        words.append(f"--queues={tmp_path / 'queues.toml'}")
        with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            try:
                sqs = client(json.loads(server.stdout.readline())["endpoint"])
                for name in names:
                    queue = sqs.get_queue_url(QueueName=name)["QueueUrl"]
                    for _ in range(10):
                        sqs.send_message(QueueUrl=queue, MessageBody="x" * 250_000)
                is_open.set()
                assert all(calls.acquire(timeout=60) for _ in range(10 * len(names)))
                assert server.poll() is None
            finally:
                is_open.set()
                server.terminate()
        function.shutdown()
    assert set(delivered) == {"1"}, "no message is received before its function has memory"


def test_a_response_beyond_the_memory_of_the_router_arrives_whole(up):
    cluster = up("--zones=a")
    sqs = client(cluster.regional)
    queue = sqs.create_queue(QueueName="q")["QueueUrl"]
    bodies = [str(it) * 1_000_000 for it in range(10)]
    for body in bodies:
        sqs.send_message(QueueUrl=queue, MessageBody=body)
    with limited_router(cluster, SMALLEST_MIB) as regional:
        # The second request is too long for the link, and takes a connection of its own.
        for names in [], ["n" * 200] * 100:
            received = client(regional).receive_message(
                QueueUrl=queue,
                MaxNumberOfMessages=10,
                VisibilityTimeout=0,
                MessageAttributeNames=names,
            )
            assert sorted(it["Body"] for it in received["Messages"]) == bodies


@pytest.mark.parametrize("words", [["up", "--port=0"], ["router", "--node=127.0.0.1:1"]])
def test_a_server_refuses_to_start_below_the_smallest_limit(tmp_path, words):
    command = [*DIES_WITH_PARENT, *limited(SMALLEST_MIB - 10), PROGRAM, *words]
    ended = subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False
    )
    assert ended.returncode == 2
    assert f"at least {SMALLEST_MIB} MiB" in ended.stderr


def test_responses_with_many_values_fill_no_memory_of_a_trigger(up):
    response, calls = json.dumps([{"a": 1}] * 600_000).encode(), threading.Semaphore(0)

    class Function(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(response)
            calls.release()

    cluster = up("--zones=a")
    sqs = client(cluster.regional)
    queue = sqs.create_queue(QueueName="q")["QueueUrl"]
    for _ in range(20):
        sqs.send_message(QueueUrl=queue, MessageBody="m")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Function) as function:
        threading.Thread(target=function.serve_forever, daemon=True).start()
        words = [*DIES_WITH_PARENT, *limited(SMALLEST_MIB), PROGRAM, "trigger", "q"]
        words += [f"--url=http://127.0.0.1:{function.server_port}/", f"--data={cluster.data}"]
        with subprocess.Popen([*words, "--concurrency=20", "--batch-size=1"]) as trigger:
            try:
                assert all(calls.acquire(timeout=60) for _ in range(20))
                status = pathlib.Path(f"/proc/{trigger.pid}/status").read_text()
            finally:
                trigger.terminate()
        function.shutdown()
    assert trigger.returncode == 0
    assert int(re.search(r"VmData:\s+(\d+) kB", status)[1]) < 60_000
    counts = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["All"])["Attributes"]
    assert counts["ApproximateNumberOfMessagesNotVisible"] == "0"


def test_heal_starts_a_router_again_that_is_still_stopping(up):
    cluster = up("--zones=a")
    queue = client(cluster.regional).create_queue(QueueName="q")["QueueUrl"]
    # The router waits for this receive before it ends.
    poll = http.client.HTTPConnection(urlsplit(cluster.regional).netloc)
    headers = {"X-Amz-Target": "AmazonSQS.ReceiveMessage"}
    headers["Content-Type"] = "application/x-amz-json-1.0"
    poll.request("POST", "/", json.dumps({"QueueUrl": queue, "WaitTimeSeconds": 20}), headers)
    metrics, deadline = f"{cluster.nodes[0]['endpoint']}/metrics", time.monotonic() + 19
    while b"waiting_receivers 1\n" not in urlopen(metrics).read():
        assert time.monotonic() < deadline
    stopping = int((cluster.data / "router.pid").read_text())
    os.kill(stopping, signal.SIGTERM)
    with contextlib.suppress(ConnectionError):
        while True:
            socket.create_connection((poll.host, poll.port)).close()
            assert time.monotonic() < deadline
    cluster.run("fault", "heal")
    assert int((cluster.data / "router.pid").read_text()) != stopping
    assert client(cluster.regional).list_queues()["QueueUrls"] == [queue]
    poll.close()


def test_scale_and_spread_wait_for_slow_disks(up):
    cluster = up("--request-timeout=3s")
    sqs = client(cluster.regional)
    sqs.create_queue(QueueName="orders")
    # A commit fits into the request timeout, but no command does.
    cluster.run("fault", "slow-disk", "all", "--fsync=400ms")
    cluster.run("scale", "--yes")
    assert "has a partition in each" in cluster.run("spread", "orders")
    for node in cluster.nodes:
        assert b"pending_changes" not in urlopen(f"{node['endpoint']}/admin/status").read()
