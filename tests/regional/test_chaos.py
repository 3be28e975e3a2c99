"""Chaos in a cluster that keeps its data, and the requests that its router repeats."""

import json
from urllib.request import urlopen

from test_router import begin, status_of, until_receivers_wait

from conftest import client


def count_at(node, queue):
    sqs, name = client(node["endpoint"]), "ApproximateNumberOfMessages"
    return int(sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=[name])["Attributes"][name])


def send_whose_node_ends(cluster, name):
    """Returns the status of a send whose node ends before its response, and the stored count."""
    queue, leader = (
        client(cluster.regional).create_queue(QueueName=name)["QueueUrl"],
        cluster.leader(),
    )
    other = next(it for it in cluster.nodes if it != leader)
    cluster.run("fault", "lose-responses", "leader", "--no-watch")
    send = begin(cluster.regional, "SendMessage", QueueUrl=queue, MessageBody="m")
    assert any(count_at(other, queue) for _ in range(500))
    cluster.run("fault", "kill", f"n{leader['id']}", "--no-watch")
    return status_of(send), count_at(other, queue)


def test_a_send_is_not_repeated_while_chaos_is_on_and_is_repeated_afterwards(up):
    cluster = up()
    cluster.run("fault", "chaos", "redelivery")
    assert send_whose_node_ends(cluster, "during") == (503, 1)
    cluster.run("fault", "heal")
    assert send_whose_node_ends(cluster, "after") == (200, 1)


def test_each_time_that_chaos_is_switched_on_it_meets_the_next_request_and_none_before(up):
    cluster = up()
    queue = client(cluster.regional).create_queue(QueueName="q")["QueueUrl"]

    def send(endpoint):
        return status_of(begin(endpoint, "SendMessage", QueueUrl=queue, MessageBody="m"))

    node = cluster.leader()["endpoint"]
    assert send(node) == 200 and json.load(urlopen(f"{node}/admin/chaos"))["requests"] == 0
    for _ in range(2):
        cluster.run("fault", "chaos", "server-error")
        assert [send(cluster.regional) for _ in range(2)] == [503, 200]
        cluster.run("fault", "heal")


def test_a_receive_that_waits_already_meets_chaos_and_is_not_resumed(up):
    cluster = up()
    sqs, leader = client(cluster.regional), cluster.leader()
    queues = [sqs.create_queue(QueueName=it)["QueueUrl"] for it in ("fed", "empty")]
    asked = {"WaitTimeSeconds": 20, "MaxNumberOfMessages": 10}
    fed, empty = (begin(cluster.regional, "ReceiveMessage", QueueUrl=it, **asked) for it in queues)
    until_receivers_wait(leader, 2)
    cluster.run("fault", "chaos", "duplicate")
    sqs.send_message(QueueUrl=queues[0], MessageBody="m")
    assert [it["Body"] for it in json.load(fed.getresponse())["Messages"]] == ["m", "m"]
    cluster.run("fault", "kill", f"n{leader['id']}", "--no-watch")
    assert status_of(empty) == 503
