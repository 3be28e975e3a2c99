"""Passes with a well-behaved queue, and fails if an event is delivered again.

With `CORRECTED=1`, the function counts each upload once, and passes under chaos too.
"""

import os

import boto3

from deploy import deploy, wait_until_counted, wait_until_started


def test_an_upload_counts_once():
    deploy(Handler="uploads.count_once" if os.environ.get("CORRECTED") else "uploads.count")
    # On a busy machine, a cold start can outlast the visibility timeout, even without chaos.
    wait_until_started()
    boto3.client("s3").put_object(Bucket="photos", Key="shop/shoes.jpg", Body=bytes(500))
    wait_until_counted()
    table = boto3.resource("dynamodb").Table("usage")
    assert table.get_item(Key={"customer": "shop"})["Item"]["stored_bytes"] == 500
