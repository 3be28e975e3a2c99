"""A task of Celery. With UNSAFE, it has Celery's default, and is deleted before it runs."""

import os
import pathlib
import time
from urllib.parse import urlsplit

from celery import Celery

address = urlsplit(os.environ["AWS_ENDPOINT_URL_SQS"]).netloc
key = f"{os.environ['AWS_ACCESS_KEY_ID']}:{os.environ['AWS_SECRET_ACCESS_KEY']}"
app = Celery("tasks", broker=f"sqs://{key}@{address}")
app.conf.broker_transport_options = {"is_secure": False, "region": os.environ["AWS_REGION"]}
# SQS has no fan-out.
app.conf.worker_enable_remote_control = False
app.conf.task_acks_late = "UNSAFE" not in os.environ


@app.task(name="ship")
def ship(order):
    time.sleep(0.3)
    (pathlib.Path(os.environ["ZONEMQ_RUN_DIR"]) / order).touch()
