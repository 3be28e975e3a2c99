"""A Celery worker exits at the first receive that fails. At the regional address, none does."""

import os
import pathlib
import subprocess
import sys

import pytest
from celery import Celery

from conftest import WITH_ME


@pytest.mark.parametrize("options", [[], ["--queue-groups=3", "--spread-queues=all"]])
def test_an_idle_and_a_busy_worker_outlast_the_leader_and_run_every_task(up, tmp_path, options):
    cluster = up(*options)
    (tmp_path / "results").mkdir()
    results = f"file://{tmp_path / 'results'}"
    environment = {
        "AWS_ENDPOINT_URL_SQS": cluster.regional,
        "AWS_ACCESS_KEY_ID": "test",
        "AWS_SECRET_ACCESS_KEY": "test",
        "AWS_REGION": "us-east-1",
        "CELERY_RESULTS": results,
    }
    app = Celery(broker=cluster.regional.replace("http://", "sqs://test:test@"), backend=results)
    app.conf.broker_transport_options = {"is_secure": False, "region": "us-east-1"}

    def order(count):
        return [
            app.send_task("celery_tasks.total", [[1, 2]], queue="celery-orders")
            for _ in range(count)
        ]

    def finish(orders):
        assert {it.get(timeout=60) for it in orders} == {3}

    words = [*WITH_ME, sys.executable, "-m", "celery", "--app", "celery_tasks", "worker", "-c2"]
    folder = pathlib.Path(__file__).parents[1] / "clients/python"
    with subprocess.Popen(words, cwd=folder, env=os.environ | environment) as worker:
        try:
            finish(order(1))
            for fault in ("kill", "pause", "isolate"):
                for backlog in (0, 40):
                    earlier = order(backlog)
                    cluster.run("fault", fault, "leader")
                    finish(earlier + order(5))
                    cluster.run("fault", "heal")
                    assert worker.poll() is None
        finally:
            worker.terminate()
