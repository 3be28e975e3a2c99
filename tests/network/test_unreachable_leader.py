"""Faults that let heartbeats pass while requests fail: a firewall, and a link with a small MTU."""

import contextlib
import json
import os
import time

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from conftest import API, NODES, PEERS, started
from hosts import ME

LARGE = "x" * 5_000
MAX_PACKET_BYTES = 1_400
WATCH_SECONDS = 15
"""Twice the time after which an unreachable leader has given way."""
FAULTS = ["reject", "drop", "drop large packets"]
ROUTER_HOST = 4


def inject(network, fault, hosts):
    def is_inbound(packet):
        # The test itself can still ask each node for its status.
        return packet.target in hosts and packet.target_port in (API, PEERS) and packet.source != ME

    def is_large(packet):
        return (
            packet.length > MAX_PACKET_BYTES
            and {packet.source, packet.target} & set(hosts)
            and ME not in (packet.source, packet.target)
        )

    if fault == "reject":
        network.rejects = is_inbound
    else:
        network.drops = is_inbound if fault == "drop" else is_large


def heal(network):
    network.drops = network.rejects = lambda packet: False


def terms(cluster):
    return [json.loads(cluster.ask(node, "/admin/status")[1])["term"] for node in NODES]


def sends(client, queue, body=LARGE):
    try:
        return bool(client.send_message(QueueUrl=queue, MessageBody=body))
    except (BotoCoreError, ClientError):
        return False


@contextlib.contextmanager
def serving(folder, *options):
    """A cluster, and a client of its router on another host."""
    with (
        started(folder, other_hosts=[ROUTER_HOST], options=options) as cluster,
        cluster.router(ROUTER_HOST) as client,
    ):
        yield cluster, client


@pytest.fixture
def served(tmp_path):
    with serving(tmp_path) as (cluster, client):
        queue = client.create_queue(QueueName="orders")["QueueUrl"]
        assert sends(client, queue)
        yield cluster, client, queue


@pytest.mark.parametrize("fault", FAULTS)
def test_sends_at_the_regional_address_resume_after_a_fault_at_the_leader(served, fault):
    cluster, client, queue = served
    leader, term = cluster.leader(), max(terms(cluster))
    inject(cluster.network, fault, [leader])
    began = time.monotonic()
    cluster.until(lambda: sends(client, queue), 10)
    took = time.monotonic() - began
    print(f"{fault}: sends resumed after {took:.1f} s")
    assert took < 10 or "ZONEMQ_TIME_LIMITS" not in os.environ
    assert all(sends(client, queue) for _ in range(20))
    assert ("MTU" if "large" in fault else "firewall") in cluster.log(leader)

    heal(cluster.network)
    cluster.until(lambda: all(cluster.health(node) == 200 for node in NODES), 10)
    cluster.until(lambda: cluster.leader() not in (None, leader), 10)
    assert max(terms(cluster)) <= term + 2


def keep_sending(client, queue):
    """Sends for `WATCH_SECONDS`, and returns whether each send has succeeded."""
    end = time.monotonic() + WATCH_SECONDS
    failures = 0
    while time.monotonic() < end:
        failures += not sends(client, queue)
    return failures == 0


@pytest.mark.parametrize("fault", FAULTS)
def test_queue_groups_leave_an_unreachable_node_and_stay_away(tmp_path, fault):
    with serving(tmp_path, "--queue-groups=3") as (cluster, client):
        queues = [client.create_queue(QueueName=f"q{it}")["QueueUrl"] for it in range(12)]
        leader = cluster.leader()
        inject(cluster.network, fault, [leader])
        cluster.until(lambda: all(sends(client, it) for it in queues), 15)
        departures = cluster.log(leader).count("gives way")
        # Small entries reach the node, so it looks fit to lead again.
        end = time.monotonic() + WATCH_SECONDS
        while time.monotonic() < end:
            assert all(sends(client, it, "small") for it in queues)
        assert cluster.log(leader).count("gives way") == departures


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_at_a_follower_causes_no_election_and_fails_no_send(served, fault):
    cluster, client, queue = served
    before = terms(cluster)
    inject(cluster.network, fault, [min(set(NODES) - {cluster.leader()})])
    assert keep_sending(client, queue)
    assert terms(cluster) == before


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_at_all_nodes_causes_no_election(served, fault):
    cluster, client, queue = served
    before = terms(cluster)
    inject(cluster.network, fault, NODES)
    assert not keep_sending(client, queue)
    assert terms(cluster) == before
    heal(cluster.network)
    cluster.until(lambda: sends(client, queue), 10)


def test_a_small_mtu_between_all_nodes_causes_no_election_even_when_it_ends(served):
    cluster, client, queue = served
    before, leader = terms(cluster), cluster.leader()
    # The router still reaches the leader, so large entries stall as well.
    cluster.network.drops = lambda packet: (
        packet.length > MAX_PACKET_BYTES and {packet.source, packet.target} <= set(NODES)
    )
    assert not keep_sending(client, queue)
    assert "no other voter could take over" in cluster.log(leader)
    heal(cluster.network)
    cluster.until(lambda: sends(client, queue), 10)
    assert keep_sending(client, queue)
    assert terms(cluster) == before
