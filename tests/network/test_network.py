"""What networks do to a cluster: its nodes are far apart, packets vanish, and a host moves."""

import concurrent.futures
import threading
import time

from botocore.exceptions import BotoCoreError, ClientError

from conftest import PEERS

MEGABYTE = "x" * (1 << 20)


def sends(client, queue, body):
    """Whether a message is acknowledged."""
    try:
        client.send_message(QueueUrl=queue, MessageBody=body)
    except (BotoCoreError, ClientError):
        return False
    return True


def test_a_follower_with_half_open_connections_serves_again_within_seconds(cluster):
    leader = cluster.leader()
    follower = next(node for node in (1, 2, 3) if node != leader)
    client = cluster.client(follower)
    queue = client.create_queue(QueueName="large")["QueueUrl"]
    served = []
    is_over = threading.Event()

    def keep_sending(_):
        client = cluster.client(follower)
        while not is_over.is_set():
            if sends(client, queue, MEGABYTE):
                served.append(time.monotonic())

    with concurrent.futures.ThreadPoolExecutor(8) as senders:
        sending = senders.map(keep_sending, range(8))
        try:
            cluster.until(lambda: len(served) > 8, 60)
            dead = {
                connection
                for connection in cluster.network.connections
                if (leader, PEERS) in connection and follower in {host for host, _ in connection}
            }
            cluster.network.drops = lambda packet: packet.connection in dead
            broken_at = time.monotonic()
            cluster.until(lambda: served[-1] > broken_at + 0.5, 5)
        finally:
            is_over.set()
        list(sending)


def test_nodes_that_are_200_ms_apart_accept_sends_after_idle_periods(cluster):
    client = cluster.client(1)
    queue = client.create_queue(QueueName="far")["QueueUrl"]
    cluster.network.delay_seconds = 0.2
    for rest_seconds in (5, 1, 3):
        time.sleep(rest_seconds)  # The case is that nobody asks for a while.
        for node in (1, 2, 3):
            assert sends(cluster.client(node), queue, "hello"), f"n{node} after {rest_seconds} s"


def test_a_leader_whose_large_packets_are_dropped_is_replaced(cluster):
    leader = cluster.leader()
    others = [node for node in (1, 2, 3) if node != leader]
    client = cluster.client(others[0])
    queue = client.create_queue(QueueName="mtu")["QueueUrl"]
    body = "x" * 1000
    # One follower after the other: the first one lacks then what the second one has helped to
    # commit.
    unreached = [others[1]]
    cluster.network.drops = lambda packet: (
        packet.source == leader and packet.target in unreached and packet.length > 600
    )
    assert all(sends(client, queue, body) for _ in range(5))
    unreached.append(others[0])
    cluster.until(lambda: sends(client, queue, body) and cluster.leader() in others, 10)
    assert "ERROR" not in cluster.log(leader), "it follows"


def test_a_node_that_comes_back_with_another_address_is_found_by_its_name(cluster):
    queue = cluster.client(1).create_queue(QueueName="moving")["QueueUrl"]
    acknowledged = []

    def keeps_sending(node, count):
        client = cluster.client(node)
        while count:
            body = str(len(acknowledged))
            if sends(client, queue, body):
                acknowledged.append(body)
                count -= 1

    cluster.network.drops = lambda packet: 2 in (packet.source, packet.target)
    keeps_sending(1, 20)
    cluster.network.drops = lambda packet: False
    cluster.until(lambda: cluster.health(2) == 200, 15)

    cluster.stop([3])
    keeps_sending(1, 20)
    cluster.network.move(3, 33)
    cluster.start(3)
    cluster.until(lambda: cluster.health(3) == 200, 15)

    # The majority needs the one that has moved.
    cluster.network.drops = lambda packet: 2 in (packet.source, packet.target)
    keeps_sending(1, 20)
    keeps_sending(3, 20)
    received = set()
    client = cluster.client(3)
    while messages := client.receive_message(QueueUrl=queue, MaxNumberOfMessages=10).get(
        "Messages"
    ):
        received.update(message["Body"] for message in messages)
    assert received == set(acknowledged)
