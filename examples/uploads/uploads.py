"""A function that counts the bytes that each customer has uploaded: see docs/emulators.md.

The handler `count` has a bug, which `zonemq with --chaos` finds. `count_once` is its correction.
"""

import contextlib
import json
from collections.abc import Iterator
from typing import Any

import boto3
from botocore.config import Config

# The SDK need not retry, because the queue delivers the message again after a failure.
table = boto3.resource("dynamodb", config=Config(retries={"total_max_attempts": 1})).Table("usage")


def uploads_in(event: dict[str, Any]) -> Iterator[tuple[str, int]]:
    """The key and the size of each upload."""
    for message in event["Records"]:
        # The test event of a new notification has no records.
        for record in json.loads(message["body"]).get("Records", []):
            yield record["s3"]["object"]["key"], record["s3"]["object"]["size"]


def count(event: dict[str, Any], _context: object) -> None:
    """Adds an upload to its customer, again for each delivery of its event."""
    for key, size in uploads_in(event):
        table.update_item(
            Key={"customer": key.partition("/")[0]},
            UpdateExpression="ADD stored_bytes :size",
            ExpressionAttributeValues={":size": size},
        )


def count_once(event: dict[str, Any], _context: object) -> None:
    """Remembers the upload in the same write, and skips it if it is known."""
    for key, size in uploads_in(event):
        with contextlib.suppress(table.meta.client.exceptions.ConditionalCheckFailedException):
            table.update_item(
                Key={"customer": key.partition("/")[0]},
                UpdateExpression="ADD stored_bytes :size, counted :keys",
                ConditionExpression="NOT contains(counted, :key)",
                ExpressionAttributeValues={":size": size, ":key": key, ":keys": {key}},
            )
