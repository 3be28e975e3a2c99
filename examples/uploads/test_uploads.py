"""Passes with a well-behaved queue, and fails if an event is delivered again.

With `CORRECTED=1`, the function counts each upload once, and passes under chaos too.
"""

import os
import time

import boto3

from deploy import deploy

COUNTS = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]


def test_an_upload_counts_once():
    deploy("uploads.count_once" if os.environ.get("CORRECTED") else "uploads.count")
    boto3.client("s3").put_object(Bucket="photos", Key="shop/shoes.jpg", Body=bytes(500))

    sqs, table = boto3.client("sqs"), boto3.resource("dynamodb").Table("usage")
    queue = sqs.get_queue_url(QueueName="uploads")["QueueUrl"]

    def is_done():
        is_counted = table.scan()["Items"]
        counts = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=COUNTS)["Attributes"]
        return is_counted and set(counts.values()) == {"0"}

    deadline = time.monotonic() + 60
    while not is_done():
        assert time.monotonic() < deadline
        time.sleep(0.1)
    assert table.get_item(Key={"customer": "shop"})["Item"]["stored_bytes"] == 500
