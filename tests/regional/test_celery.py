"""Celery workers lose no job when the leader fails, or when their queue is full."""

import contextlib
import os
import pathlib
import re
import subprocess
import sys
import urllib.request

import boto3
import botocore.config
import botocore.exceptions
import pytest
from celery import Celery
from harness import DIES_WITH_PARENT

QUEUE = "celery-orders"
pytestmark = pytest.mark.parametrize("options", [[], ["--queue-groups=3", "--spread-queues=all"]])


def caller(cluster, folder):
    (folder / "results").mkdir()
    broker = cluster.regional.replace("http://", "sqs://test:test@")
    app = Celery(broker=broker, backend=f"file://{folder / 'results'}")
    app.conf.broker_transport_options = {"is_secure": False, "region": "us-east-1"}
    app.conf.task_default_queue = QUEUE
    return app


@contextlib.contextmanager
def running_worker(cluster, app):
    environment = {
        "AWS_ENDPOINT_URL_SQS": cluster.regional,
        "AWS_ACCESS_KEY_ID": "test",
        "AWS_SECRET_ACCESS_KEY": "test",
        "AWS_REGION": "us-east-1",
        "CELERY_RESULTS": app.conf.result_backend,
    }
    celery = [sys.executable, "-m", "celery", "--app", "celery_tasks"]
    words = [*DIES_WITH_PARENT, *celery, "worker", "-c2"]
    folder = pathlib.Path(__file__).parents[1] / "clients/python"
    with subprocess.Popen(words, cwd=folder, env=os.environ | environment) as worker:
        try:
            yield worker
        finally:
            worker.terminate()


def test_an_idle_and_a_busy_worker_outlast_the_leader_and_run_every_task(up, tmp_path, options):
    """A worker exits at the first receive that fails. At the regional address, none does."""
    cluster = up(*options)
    app = caller(cluster, tmp_path)

    def order(count):
        return [app.send_task("celery_tasks.total", [[1, 2]]) for _ in range(count)]

    def finish(orders):
        assert {it.get(timeout=60) for it in orders} == {3}

    with running_worker(cluster, app) as worker:
        finish(order(1))
        for fault in ("kill", "pause", "isolate"):
            for backlog in (0, 40):
                earlier = order(backlog)
                cluster.run("fault", fault, "leader")
                finish(earlier + order(5))
                cluster.run("fault", "heal")
                assert worker.poll() is None


def fill(cluster):
    """Sends until the first refusal. The messages are delayed, so the queue stays full."""
    config = botocore.config.Config(retries={"total_max_attempts": 1}, proxies={})
    session = boto3.Session("test", "test", region_name="us-east-1")
    sqs = session.client("sqs", endpoint_url=cluster.regional, config=config)
    queue = sqs.get_queue_url(QueueName=QUEUE)["QueueUrl"]
    entries = [{"Id": str(it), "MessageBody": "x", "DelaySeconds": 900} for it in range(10)]
    for _ in range(10_000):
        sqs.send_message_batch(QueueUrl=queue, Entries=entries)


def slowed_sends(node):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{node['endpoint']}/metrics") as response:
        return int(re.search(rb"zonemq_memory_slowed_sends_total (\d+)", response.read())[1])


def test_jobs_that_retry_or_chain_are_not_lost_in_a_full_queue(up, tmp_path, options):
    cluster = up("--memory-budget=2MiB", *options)
    app = caller(cluster, tmp_path)
    total = app.signature("celery_tasks.total", [[1, 2]])
    jobs = [app.send_task("celery_tasks.succeeds_at_last") for _ in range(10)]
    jobs += [(total | app.signature("celery_tasks.with_shipping")).delay() for _ in range(10)]
    with pytest.raises(botocore.exceptions.ClientError, match="memory budget"):
        fill(cluster)
    assert sum(map(slowed_sends, cluster.nodes)) == 0

    with running_worker(cluster, app):
        assert [it.get(timeout=60) for it in jobs] == [1] * 10 + [8] * 10
    assert sum(map(slowed_sends, cluster.nodes)) > 0
