"""SDKs recognize the errors with which zonemq pushes back."""

import json
import pathlib
import subprocess

import boto3
import botocore.config
import botocore.exceptions
import pytest


def clients(endpoint, **retries):
    session = boto3.Session("test", "test", region_name="us-east-1")
    config = botocore.config.Config(retries=retries, proxies={})
    return [session.client(it, endpoint_url=endpoint, config=config) for it in ("sqs", "sns")]


def failure(call, **arguments):
    """The error code and the number of attempts."""
    with pytest.raises(botocore.exceptions.ClientError, match="memory budget") as raised:
        call(**arguments)
    response = raised.value.response
    return [response["Error"]["Code"], response["ResponseMetadata"]["RetryAttempts"] + 1]


def test_boto3_and_node_retry_throttled_sends_and_publishes(up):
    endpoint = up("--memory-budget=1MiB").regional
    sqs, sns = clients(endpoint, total_max_attempts=3)
    queue = sqs.create_queue(QueueName="full")["QueueUrl"]
    topic = sns.create_topic(Name="news")["TopicArn"]
    sns.subscribe(
        TopicArn=topic, Protocol="sqs", Endpoint="arn:aws:sqs:us-east-1:000000000000:full"
    )

    def fill():
        entries = [{"Id": str(it), "MessageBody": "x"} for it in range(10)]
        for _ in range(1000):
            sqs.send_message_batch(QueueUrl=queue, Entries=entries)

    failure(fill)
    expected = [["RequestThrottled", 3], ["Throttling", 3]]
    for mode in ("legacy", "standard"):
        sqs, sns = clients(endpoint, mode=mode, total_max_attempts=3)
        sent = failure(sqs.send_message, QueueUrl=queue, MessageBody="x")
        assert [sent, failure(sns.publish, TopicArn=topic, Message="x")] == expected, mode
    script = pathlib.Path(__file__).with_name("throttled.js")
    assert json.loads(subprocess.check_output(["node", script, endpoint, queue, topic])) == expected
