"""Sends and receives with boto3 and its default retries, until the standard input ends.

Prints a line for each acknowledged send, and then JSON. `application.js` does the same.
"""

import json
import os
import sys
import threading
import time

from conftest import client

endpoint, name = sys.argv[1:]
url = client(endpoint).create_queue(QueueName=name, Attributes={"VisibilityTimeout": "3"})[
    "QueueUrl"
]
sent, received, failures, pauses = set(), set(), [], [0.0]
is_over, has_sent_all = threading.Event(), threading.Event()


def attempt(call, **parameters):
    try:
        return call(QueueUrl=url, **parameters)
    except Exception as error:
        failures.append(repr(error))
        return None


def send():
    sqs, attempts = client(endpoint), []
    # The time between two attempts is the backoff of the SDK.
    sqs.meta.events.register("before-send", lambda **_: attempts.append(-time.monotonic()))
    sqs.meta.events.register("response-received", lambda **_: attempts.append(time.monotonic()))
    while not is_over.wait(0.02):
        body = str(len(pauses))
        if attempt(sqs.send_message, MessageBody=body):
            sent.add(body)
            # One write, even if Python is unbuffered: the test discards output at any moment.
            os.write(sys.stdout.fileno(), b"sent\n")
        pauses.append(sum(attempts))
        attempts.clear()
    has_sent_all.set()


def receive():
    sqs, empty = client(endpoint), 0
    # Longer than the visibility timeout.
    while empty < 10 and not (has_sent_all.is_set() and sent <= received):
        answer = attempt(sqs.receive_message, WaitTimeSeconds=1, MaxNumberOfMessages=10) or {}
        empty = empty + 1 if has_sent_all.is_set() and "Messages" not in answer else 0
        for message in answer.get("Messages", []):
            received.add(message["Body"])
            attempt(sqs.delete_message, ReceiptHandle=message["ReceiptHandle"])


threads = [threading.Thread(target=it) for it in (send, receive)]
for thread in threads:
    thread.start()
sys.stdin.read()
is_over.set()
for thread in threads:
    thread.join()
print(json.dumps({"failures": failures, "lost": sorted(sent - received), "pause": max(pauses)}))
