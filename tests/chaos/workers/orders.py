"""Sends orders to a worker in the way that its argument names, and audits the worker's ledger."""

import os
import pathlib
import subprocess
import sys

import boto3

orders = ["a", "b", "c"]
for order in orders:
    match sys.argv[1]:
        case "queue":
            sqs = boto3.client("sqs")
            url = sqs.create_queue(QueueName="orders")["QueueUrl"]
            sqs.send_message(QueueUrl=url, MessageBody=order)
        case "topic":
            sns = boto3.client("sns")
            sns.publish(TopicArn=sns.create_topic(Name="news")["TopicArn"], Message=order)
        case "celery":
            from tasks import ship

            ship.delay(order)
subprocess.run(["zonemq", "wait"], check=True)
# Each file is a row of the ledger, and its name is its unique key.
rows = pathlib.Path(os.environ["ZONEMQ_RUN_DIR"]).iterdir()
assert sorted(row.name.split("-")[0] for row in rows) == orders
