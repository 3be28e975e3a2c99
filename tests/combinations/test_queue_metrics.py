"""Each data point of CloudWatch's API agrees with what the clients did."""

import time

import pytest

from nodes import eventually
from queues import fifo_queue

DEPTH = ("ApproximateNumberOfMessagesVisible", "ApproximateNumberOfMessagesNotVisible")


def points(cloudwatch, queue, metric, period=5):
    """The sums of the last minutes, by their time."""
    response = cloudwatch.get_metric_statistics(
        Namespace="AWS/SQS",
        MetricName=metric,
        Dimensions=[{"Name": "QueueName", "Value": queue.name}],
        StartTime=time.time() // period * period - 600,
        EndTime=time.time() + 60,
        Period=period,
        Statistics=["Sum"],
    )
    return dict(sorted((it["Timestamp"].timestamp(), it["Sum"]) for it in response["Datapoints"]))


def depth(cloudwatch, queue):
    return [[*points(cloudwatch, queue, metric).values()][-1:] for metric in DEPTH]


@pytest.mark.parametrize("is_spread", [False, True])
def test_counts_that_die_with_a_leader_have_no_data_point_and_later_ones_are_right(
    start, is_spread
):
    cluster = start(3, auth="on")
    queue = fifo_queue(cluster, 1)
    if is_spread:
        queue.spread()
    leader = cluster.leader(1)
    survivor = leader % 3 + 1
    queue, cloudwatch = queue.through(node=survivor), cluster.client("cloudwatch", node=survivor)

    def sent():
        return points(cloudwatch, queue, "NumberOfMessagesSent")

    eventually(lambda: bool(sent()))
    queue.fill([1, 2, 3], each=4)
    in_flight = len(queue.receive(most=3, wait=20))
    eventually(lambda: depth(cloudwatch, queue), [[12 - in_flight], [in_flight]])
    eventually(lambda: sum(sent().values()), 12)
    before = sent()

    cluster.kill([leader])
    eventually(lambda: bool(sent()) and sent().keys().isdisjoint(before))
    queue.send("later", "group")
    eventually(lambda: sum(sent().values()), 1)
    eventually(lambda: depth(cloudwatch, queue), [[13 - in_flight], [in_flight]])


def test_a_stranger_reads_no_metrics_of_another_account(start):
    cluster = start(3, auth="on")
    queue = fifo_queue(cluster, 1)
    stranger = cluster.client("cloudwatch", key=cluster.create_key("stranger", "222222222222"))
    eventually(lambda: depth(cluster.client("cloudwatch"), queue), [[0], [0]])
    assert (stranger.list_metrics()["Metrics"], depth(stranger, queue)) == ([], [[], []])
