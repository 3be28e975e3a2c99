"""Passes with a well-behaved queue, and fails if an event is delivered again.

With `CORRECTED=1`, the worker counts each upload once, and passes under chaos too.
"""

import os
import pathlib

import boto3

import uploads


def test_an_upload_counts_once():
    stacks, sqs = boto3.client("cloudformation"), boto3.client("sqs")
    template = pathlib.Path(__file__).with_name("stack.yaml").read_text()
    stacks.create_stack(StackName="photos", TemplateBody=template)
    stacks.get_waiter("stack_create_complete").wait(StackName="photos", WaiterConfig={"Delay": 1})

    boto3.client("s3").put_object(Bucket="photos", Key="shop/shoes.jpg", Body=bytes(500))
    queue = sqs.get_queue_url(QueueName="uploads")["QueueUrl"]
    table = boto3.resource("dynamodb").Table("usage")
    count = uploads.count_once if os.environ.get("CORRECTED") else uploads.count
    uploads.work(sqs, queue, table, count)
    assert table.get_item(Key={"customer": "shop"})["Item"]["stored_bytes"] == 500
