"""Nothing that passes between a router and the nodes of other hosts can be read or reused."""

import contextlib
import os
import re
import socket
import ssl
import subprocess
import sys
import urllib.error
import urllib.request

import pytest
from harness import eventually, try_fetch

import hosts
from conftest import API, NODES, PEERS, ROUTER, Cluster

ROUTER_HOST = 4
HEADER = "x-forwarded-zonemq-caller"
FORWARDED_PORT = """
import asyncio, sys

async def copy(reader, writer):
    while data := await reader.read(65536):
        writer.write(data)
    writer.close()

async def forward(*client):
    node = await asyncio.open_connection(sys.argv[1], sys.argv[2])
    await asyncio.gather(copy(client[0], node[1]), copy(node[0], client[1]), return_exceptions=True)

async def serve():
    await (await asyncio.start_server(forward, "127.0.0.1", sys.argv[2])).serve_forever()

asyncio.run(serve())
"""


@pytest.fixture
def start(tmp_path):
    """Starts a cluster, on a network that has a further host for its router."""
    with contextlib.ExitStack() as stack:

        def start_cluster(**options):
            network = hosts.Network((*NODES, ROUTER_HOST), tmp_path / "hosts")
            stack.callback(network.close)
            cluster = Cluster(network, tmp_path, **options)
            stack.callback(cluster.stop)
            return cluster

        yield start_cluster


@contextlib.contextmanager
def on_router_host(network, *command):
    with network.start(ROUTER_HOST, *command) as process:
        try:
            yield
        finally:
            process.terminate()


def router_for(cluster, node, keys):
    words = ["router", f"--listen=0.0.0.0:{ROUTER}", f"--node={node}", f"--cluster-key={keys}"]
    return on_router_host(cluster.network, os.environ["ZONEMQ_BIN"], *words)


def test_a_capture_between_a_router_and_its_nodes_shows_no_body_and_no_header(start):
    cluster = start()
    packets = []
    # `append` returns `None`, so no packet is dropped.
    cluster.network.drops = packets.append
    # The short body travels on the link, and the long one on a connection of its own.
    bodies = ["short secret " * 5, "long secret " * 5_000]
    with cluster.router(ROUTER_HOST) as sqs:
        queue = sqs.create_queue(QueueName="q")["QueueUrl"]
        for body in bodies:
            sqs.send_message(QueueUrl=queue, MessageBody=body)
        received = sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]
    assert sorted(it["Body"] for it in received) == sorted(bodies)

    def between(others):
        ends = [{ROUTER_HOST, it} for it in others]
        return b"".join(it.data for it in list(packets) if {it.source, it.target} in ends)

    with_client, with_nodes = between([hosts.ME]), between(NODES)
    assert len(with_nodes) > 2 * len(bodies[1])
    for text in (b"short secret", b"long secret", b"AmazonSQS"):
        assert text in with_client
        assert text not in with_nodes
    assert HEADER.encode() not in with_nodes.lower()
    assert b"/admin/router" not in with_nodes


def first_bytes(cluster, keys, connections):
    """What a router sends on its first connections to a server that knows only plain HTTP."""
    with socket.create_server((f"10.0.0.{hosts.ME}", 0)) as server:
        server.settimeout(60)
        with router_for(cluster, "{}:{}".format(*server.getsockname()), keys):
            for _ in range(connections):
                with server.accept()[0] as connection:
                    connection.settimeout(60)
                    yield connection.recv(4096)
                    connection.sendall(b"HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n")


def test_a_router_does_not_fall_back_to_plain_http_if_encryption_is_refused(start):
    cluster = start()
    sent = list(first_bytes(cluster, cluster.folder / "cluster.key", 5))
    assert [it[:1] for it in sent] == [b"\x01"] * 5


def test_a_valid_header_from_another_machine_is_refused_with_and_without_tls(start):
    cluster = start(options=["--tls=auto"])
    probes = b"".join(first_bytes(cluster, f"{cluster.folder / 'cluster.key'},none", 2))
    header = re.search(f"{HEADER}: (.*)\r".encode(), probes)[1].decode()
    cluster.until(lambda: cluster.ask(1, "/admin/ca")[0] == 200, 10)
    trust = ssl.create_default_context(cadata=cluster.ask(1, "/admin/ca")[1])
    handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust)

    def is_refused(scheme):
        url = f"{scheme}://{cluster.network.address(1)}:{API}/admin/router"
        request = urllib.request.Request(url, headers={HEADER: header})
        try:
            urllib.request.build_opener(*handlers).open(request).close()
        except urllib.error.HTTPError as error:
            with error:
                return error.code == 403 and b"must encrypt" in error.read()
        return False

    # A new cluster passes through the rules of the last release.
    cluster.until(lambda: is_refused("http"), 10)
    assert is_refused("https")
    curl = ["curl", "-sf", "--noproxy", "*", "-H", f"{HEADER}: {header}"]
    local = cluster.network.start(1, *curl, f"127.0.0.1:{API}/admin/router", stdout=subprocess.PIPE)
    assert b"reaches_majority" in local.communicate()[0]


def test_a_router_reaches_a_node_through_a_forwarded_port_on_its_loopback_address(start):
    cluster = start()
    forwarder = [sys.executable, "-c", FORWARDED_PORT, cluster.network.address(1), str(API)]
    with (
        on_router_host(cluster.network, *forwarder),
        router_for(cluster, f"127.0.0.1:{API}", cluster.folder / "cluster.key"),
    ):
        cluster.until(lambda: cluster.ask(ROUTER_HOST, "/health", ROUTER)[0] == 200, 10)


def test_a_router_serves_while_a_cluster_gets_its_first_key(start):
    cluster = start(keys=["none"])
    sqs = cluster.client(ROUTER_HOST, port=ROUTER)
    with router_for(cluster, f"{hosts.name(1)}:{API}", f"{cluster.folder / 'cluster.key'},none"):
        cluster.until(lambda: cluster.ask(ROUTER_HOST, "/health", ROUTER)[0] == 200, 10)
        queue = sqs.create_queue(QueueName="q")["QueueUrl"]
        for keys in (["cluster.key", "none"], ["cluster.key"]):
            cluster.keys = keys
            for node in NODES:
                cluster.stop([node])
                cluster.serve([node])
                sqs.send_message(QueueUrl=queue, MessageBody="m")
        assert len(sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]) == 6


def test_a_router_without_a_key_lets_no_other_machine_past_require_tls(tmp_path):
    program = os.environ["ZONEMQ_BIN"]
    node = [program, "node", "--cluster=test", "--id=1", "--bootstrap", f"--data={tmp_path / 'n1'}"]
    node += [f"--member=1=a@127.0.0.1:{API}/127.0.0.1:{PEERS}"]
    node += ["--auth=off", "--tls=auto", "--require-tls"]
    router = [program, "router", f"--listen=0.0.0.0:{ROUTER}", f"--node=127.0.0.1:{API}"]
    path = f"{ROUTER}/?Action=ListQueues"
    with (
        contextlib.closing(hosts.Network([ROUTER_HOST], tmp_path / "hosts")) as network,
        on_router_host(network, *node),
        on_router_host(network, *router),
    ):
        curl = ["curl", "-sf", "--noproxy", "*", f"127.0.0.1:{path}"]
        eventually(lambda: network.start(ROUTER_HOST, *curl).wait() == 0)
        status, text = try_fetch(f"http://{network.address(ROUTER_HOST)}:{path}")
    assert status == 403
    assert "requires TLS" in text
