"""Pays the payouts in the queue."""

import json
import os
import time

import boto3
from botocore.exceptions import BotoCoreError, ClientError

from ledger import BUG, connect

WORK_SECONDS = float(os.environ.get("WORK_SECONDS", "0.3"))
"""The time in which a real service would check the account and the limits."""

sqs = boto3.client("sqs")
queue = sqs.create_queue(QueueName="payouts")["QueueUrl"]
database = connect()


def pay(key: str, payout: str, cents: int) -> None:
    if BUG == "seen-first" and not mark_as_seen(key):
        return
    if BUG == "check-then-act" and is_paid(payout):
        return
    time.sleep(WORK_SECONDS)
    # One transaction has all effects, and the unique key rejects a second one.
    with database:
        unique_key = None if BUG == "check-then-act" else key
        is_new = database.execute(
            "INSERT OR IGNORE INTO payments VALUES (?, ?, ?)", [unique_key, payout, cents]
        ).rowcount
        if is_new or BUG == "counts-twice":
            (total,) = database.execute("SELECT cents FROM total").fetchone()
            database.execute("UPDATE total SET cents = ?", [total + cents])
    print(f"paid {payout}" if is_new else f"{payout} was paid before")


def mark_as_seen(key: str) -> bool:
    with database:
        return database.execute("INSERT OR IGNORE INTO seen VALUES (?)", [key]).rowcount == 1


def is_paid(payout: str) -> bool:
    return bool(database.execute("SELECT 1 FROM payments WHERE payout = ?", [payout]).fetchall())


def handle(message: dict[str, str]) -> None:
    if BUG == "deletes-first":
        sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
        pay(**json.loads(message["Body"]))
    else:
        pay(**json.loads(message["Body"]))
        sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])


while True:
    try:
        for message in sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20).get("Messages", []):
            handle(message)
    except (BotoCoreError, ClientError) as error:
        print(f"a request has failed: {error}")
