"""Accepts payouts at `PUT /payouts/ID`, and sends each to the queue of the workers."""

import json
import os
import threading
import uuid
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
from botocore.exceptions import BotoCoreError, ClientError

from ledger import BUG, connect

sqs = boto3.client("sqs")
queue = sqs.create_queue(QueueName="payouts")["QueueUrl"]


def send(payout: str, cents: int) -> None:
    # A send may be repeated, so the worker needs a key that is the same in each attempt.
    key = str(uuid.uuid4()) if BUG == "new-key" else payout
    body = json.dumps({"key": key, "payout": payout, "cents": cents})
    sqs.send_message(QueueUrl=queue, MessageBody=body)


def relay() -> None:
    """Sends the payouts that are committed, until that succeeds: a transactional outbox."""
    database = connect()
    while True:
        unsent = database.execute("SELECT id, cents FROM payouts WHERE NOT is_sent").fetchall()
        for payout, cents in unsent:
            try:
                send(payout, cents)
            except (BotoCoreError, ClientError) as error:
                print(f"{payout} will be sent again: {error}")
                continue
            with database:
                database.execute("UPDATE payouts SET is_sent = 1 WHERE id = ?", [payout])
        has_news.wait(timeout=0.2)
        has_news.clear()


class Payouts(BaseHTTPRequestHandler):
    def do_PUT(self) -> None:
        payout = self.path.removeprefix("/payouts/")
        cents = int(self.rfile.read(int(self.headers["Content-Length"])))
        with closing(connect()) as database, database:
            is_new = database.execute(
                "INSERT OR IGNORE INTO payouts (id, cents) VALUES (?, ?)", [payout, cents]
            ).rowcount
        if BUG == "no-outbox" and is_new:
            send(payout, cents)
        has_news.set()
        self.send_response(204)
        self.end_headers()


has_news = threading.Event()
if BUG != "no-outbox":
    threading.Thread(target=relay, daemon=True).start()
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Payouts).serve_forever()
