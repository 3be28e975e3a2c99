"""Keeps 200 calls of one boto3 client open, with default retries, until its input ends.

Prints a line for each acknowledged send, and then JSON. `crowd.js` does the same.
"""

import itertools
import json
import os
import sys
import threading

import boto3
from botocore.config import Config

SENDERS, RECEIVERS = 100, 100

endpoint, name = sys.argv[1:]
sqs = boto3.client(
    "sqs",
    endpoint_url=endpoint,
    region_name="us-east-1",
    aws_access_key_id="test",
    aws_secret_access_key="test",
    config=Config(max_pool_connections=SENDERS + RECEIVERS, proxies={}),
)
url = sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "10"})["QueueUrl"]
# The ids under which each body was received. A body that is stored twice has two.
sent, ids, failures, numbers = set(), {}, [], itertools.count()
is_over, has_sent_all = threading.Event(), threading.Event()


def attempt(call, **parameters):
    try:
        return call(QueueUrl=url, **parameters)
    except Exception as error:
        failures.append(repr(error))
        return None


def send():
    while not is_over.is_set():
        body = str(next(numbers))
        if attempt(sqs.send_message, MessageBody=body):
            sent.add(body)
            os.write(sys.stdout.fileno(), b"sent\n")
        is_over.wait(0.5)


def receive():
    while True:
        was_last = has_sent_all.is_set()
        answer = attempt(sqs.receive_message, WaitTimeSeconds=2) or {}
        for message in answer.get("Messages", []):
            ids.setdefault(message["Body"], set()).add(message["MessageId"])
            attempt(sqs.delete_message, ReceiptHandle=message["ReceiptHandle"])
        if was_last and "Messages" not in answer:
            return


senders = [threading.Thread(target=send) for _ in range(SENDERS)]
receivers = [threading.Thread(target=receive) for _ in range(RECEIVERS)]
for thread in senders + receivers:
    thread.start()
sys.stdin.read()
is_over.set()
for thread in senders:
    thread.join()
has_sent_all.set()
for thread in receivers:
    thread.join()
doubled = [body for body, each in ids.items() if len(each) > 1]
print(json.dumps({"failures": failures, "lost": sorted(sent - ids.keys()), "doubled": doubled}))
