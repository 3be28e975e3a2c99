"""A small application that passes its own test. Usage: shop.py [MISTAKE]

MISTAKE is the name of a behaviour. The code then makes the assumption that this behaviour breaks.
"""

import http.server
import json
import sys
import threading
import urllib.request

import boto3
from botocore.config import Config

MISTAKE = sys.argv[1] if len(sys.argv) > 1 else None
config = Config(retries={"total_max_attempts": 1}) if MISTAKE == "server-error" else None
sqs, sns = (boto3.client(service, config=config) for service in ("sqs", "sns"))
ORDERS = [{"Id": str(number), "text": json.dumps({"version": number})} for number in (1, 2, 3)]


def in_batches(call, entries, ignores_failures):
    while entries:
        failed = {entry["Id"] for entry in call(entries).get("Failed", [])}
        entries = [] if ignores_failures else [it for it in entries if it["Id"] in failed]


def through_a_queue():
    queue = sqs.create_queue(QueueName="orders")["QueueUrl"]
    in_batches(
        lambda entries: sqs.send_message_batch(QueueUrl=queue, Entries=entries),
        [{"Id": order["Id"], "MessageBody": order["text"]} for order in ORDERS],
        MISTAKE == "failed-entry",
    )
    handled, latest = [], 0
    wait = {} if MISTAKE == "empty-poll" else {"WaitTimeSeconds": 1}
    while messages := sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10, **wait).get(
        "Messages"
    ):
        known = [] if MISTAKE == "redelivery" else handled
        versions = dict.fromkeys(json.loads(message["Body"])["version"] for message in messages)
        for version in [it for it in versions if it not in known]:
            handled.append(version)
            latest = version if MISTAKE == "reorder" else max(latest, version)
        entries = [
            {
                "Id": message["MessageId"] if MISTAKE == "duplicate" else str(number),
                "ReceiptHandle": message["ReceiptHandle"],
            }
            for number, message in enumerate(messages)
        ]
        try:
            sqs.delete_message_batch(QueueUrl=queue, Entries=entries)
        except sqs.exceptions.ClientError as error:
            # After an outage, the messages return, and are known by then.
            if error.response["Error"]["Code"] != "ServiceUnavailable" or MISTAKE:
                raise
    assert (sorted(handled), latest) == ([1, 2, 3], 3), (handled, latest)


def through_a_webhook():
    handled, confirmed, arrived = [], threading.Event(), threading.Semaphore(0)

    class Endpoint(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if body["Type"] == "SubscriptionConfirmation":
                urllib.request.urlopen(body["SubscribeURL"]).close()
                confirmed.set()
            elif MISTAKE == "duplicate-webhook" or body["MessageId"] not in handled:
                handled.append(body["MessageId"])
            self.send_response(200)
            self.end_headers()
            arrived.release()

    server = http.server.HTTPServer(("127.0.0.1", 0), Endpoint)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    topic = sns.create_topic(Name="news")["TopicArn"]
    sns.subscribe(
        TopicArn=topic, Protocol="http", Endpoint=f"http://127.0.0.1:{server.server_port}/"
    )
    assert confirmed.wait(30)
    in_batches(
        lambda entries: sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries),
        [{"Id": order["Id"], "Message": order["text"]} for order in ORDERS],
        MISTAKE == "failed-publish",
    )
    # Until the messages that it expects are there, and then no more calls come.
    while arrived.acquire(timeout=1 if len(handled) >= len(ORDERS) else 5):
        pass
    assert len(handled) == len(ORDERS), handled


if __name__ == "__main__":
    through_a_queue()
    through_a_webhook()
