"""A worker that counts the bytes that each customer has uploaded: see docs/emulators.md.

`count` has a bug, which `zonemq with --chaos` finds. `count_once` is its correction.
"""

import contextlib
import json
from collections.abc import Callable
from typing import Any

Count = Callable[[Any, str, int], None]


def work(sqs: Any, queue: str, table: Any, count: Count) -> None:
    """Handles the events of the bucket until none has come for two seconds."""
    while messages := sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=2).get("Messages"):
        # The test event of a new notification has no records.
        for record in json.loads(messages[0]["Body"]).get("Records", []):
            count(table, record["s3"]["object"]["key"], record["s3"]["object"]["size"])
        sqs.delete_message(QueueUrl=queue, ReceiptHandle=messages[0]["ReceiptHandle"])


def count(table: Any, key: str, size: int) -> None:
    """Adds an upload to its customer, again for each delivery of its event."""
    table.update_item(
        Key={"customer": key.split("/", maxsplit=1)[0]},
        UpdateExpression="ADD stored_bytes :size",
        ExpressionAttributeValues={":size": size},
    )


def count_once(table: Any, key: str, size: int) -> None:
    """Remembers the upload in the same write, and skips it if it is known."""
    with contextlib.suppress(table.meta.client.exceptions.ConditionalCheckFailedException):
        table.update_item(
            Key={"customer": key.split("/", maxsplit=1)[0]},
            UpdateExpression="ADD stored_bytes :size, counted :keys",
            ConditionExpression="NOT contains(counted, :key)",
            ExpressionAttributeValues={":size": size, ":key": key, ":keys": {key}},
        )
