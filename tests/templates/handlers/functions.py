"""The functions of the application that the CDK and SAM deploy. All write to one table."""

import json
import os

import boto3

table = boto3.resource("dynamodb").Table(os.environ["TABLE"])


def append(key, value):
    """Not idempotent, so that a second delivery shows."""
    table.update_item(
        Key={"id": key},
        UpdateExpression="SET seen = list_append(if_not_exists(seen, :none), :new)",
        ExpressionAttributeValues={":none": [], ":new": [f"{os.environ['RELEASE']}:{value}"]},
    )


def uploads(event, _context):
    for message in event["Records"]:
        for record in json.loads(message["body"]).get("Records", []):
            append("uploads", record["s3"]["object"]["key"])


def news(event, _context):
    for record in event["Records"]:
        text = record["Sns"]["Message"]
        append("news", json.loads(text)["NewStateValue"] if record["Sns"]["Subject"] else text)


def orders(event, _context):
    """Stops at the first failure, as the order of a FIFO queue demands."""
    for at, message in enumerate(event["Records"]):
        if message["body"] == "broken":
            rest = event["Records"][at:]
            return {"batchItemFailures": [{"itemIdentifier": it["messageId"]} for it in rest]}
        append("orders", message["body"])
    return {"batchItemFailures": []}
