"""Web servers that are subscribed to topics, as their owners see them."""

import json
import queue
import threading
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
import pytest
from dialogue import arn, receive_count
from signatures import is_signed

PATIENCE_SECONDS = 20


@pytest.fixture
def server():
    """A web server: `posts` tells what it was sent, and `answers` says what it answers next."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            self.send_response(server.answers.get_nowait() if server.answers.qsize() else 200)
            self.send_header("Content-Length", "0")
            self.end_headers()
            server.posts.put((self.headers, body))

        def log_message(self, *_):
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.posts, server.answers = queue.Queue(), queue.Queue()
    server.url = f"http://127.0.0.1:{server.server_port}/orders?from=zonemq"
    threading.Thread(target=server.serve_forever).start()
    yield server
    server.shutdown()
    server.server_close()


@pytest.fixture
def sns(settings):
    return boto3.client("sns", **settings)


def subscribe(sns, topic, server, **attributes):
    """Subscribes the server, and visits the link that it is sent."""
    at_once = {"healthyRetryPolicy": {"numRetries": 2, "minDelayTarget": 0, "maxDelayTarget": 0}}
    attributes = {"DeliveryPolicy": json.dumps(at_once), **attributes}
    subscribed = sns.subscribe(
        TopicArn=topic, Protocol="http", Endpoint=server.url, Attributes=attributes
    )
    assert subscribed["SubscriptionArn"] == "pending confirmation"
    headers, body = server.posts.get(timeout=PATIENCE_SECONDS)
    assert headers["x-amz-sns-message-type"] == "SubscriptionConfirmation"
    assert is_signed(sns.meta.endpoint_url, json.loads(body))
    with urllib.request.urlopen(json.loads(body)["SubscribeURL"]) as confirmed:
        assert confirmed.status == 200


def test_a_webhook_delivery_is_retried_until_the_endpoint_accepts_it(sns, server, name):
    topic = sns.create_topic(Name=name)["TopicArn"]
    subscribe(sns, topic, server)
    server.answers.put(503)
    published = sns.publish(TopicArn=topic, Message="an order")
    for _ in range(2):
        headers, body = server.posts.get(timeout=PATIENCE_SECONDS)
        envelope = json.loads(body)
        assert (envelope["Type"], envelope["Message"]) == ("Notification", "an order")
        assert headers["x-amz-sns-message-id"] == envelope["MessageId"] == published["MessageId"]
    assert is_signed(sns.meta.endpoint_url, envelope)
    with urllib.request.urlopen(envelope["UnsubscribeURL"]):
        pass
    assert sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"] == []
    headers, body = server.posts.get(timeout=PATIENCE_SECONDS)
    assert headers["x-amz-sns-message-type"] == "UnsubscribeConfirmation"
    assert headers["x-amz-sns-subscription-arn"] in json.loads(body)["Message"]
    assert is_signed(sns.meta.endpoint_url, json.loads(body))
    sns.delete_topic(TopicArn=topic)


def test_a_rejected_webhook_delivery_becomes_a_dead_letter(sns, sqs, server, new_queue, name):
    topic, letters = sns.create_topic(Name=name)["TopicArn"], new_queue(name)
    redrive = json.dumps({"deadLetterTargetArn": arn(sqs, letters)})
    subscribe(sns, topic, server, RedrivePolicy=redrive, RawMessageDelivery="true")
    server.answers.put(400)
    sns.publish(TopicArn=topic, Message="an order")
    headers, body = server.posts.get(timeout=PATIENCE_SECONDS)
    assert (headers["x-amz-sns-rawdelivery"], body) == ("true", "an order")
    (letter,) = receive_count(sqs, letters, 1)
    assert letter["Body"] == "an order"
    sns.delete_topic(TopicArn=topic)
