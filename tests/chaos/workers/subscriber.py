"""A subscriber of a topic, which ends at an error. With UNSAFE, it deletes before it works."""

import os
import pathlib
import time

import boto3

sqs, sns = boto3.client("sqs"), boto3.client("sns")
url = sqs.create_queue(QueueName="inbox")["QueueUrl"]
arn = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
topic = sns.create_topic(Name="news")["TopicArn"]
sns.subscribe(
    TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes={"RawMessageDelivery": "true"}
)
while True:
    received = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20, MaxNumberOfMessages=10)
    for message in received.get("Messages", []):
        if "UNSAFE" in os.environ:
            sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        time.sleep(0.3)
        (pathlib.Path(os.environ["ZONEMQ_RUN_DIR"]) / message["Body"]).touch()
        if "UNSAFE" not in os.environ:
            sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
