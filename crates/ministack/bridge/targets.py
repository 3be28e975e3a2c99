"""Hands a message over to a target, for a caller that deletes its own copy afterwards.

A method `to_…` returns once the target has the message. A method `post_…` returns receipts at once,
so that several messages can share a request, and the caller must confirm them. The caller also
reports a `RefusedError` or `UnavailableError` of either step.
"""

import json
import re
from typing import Any

from call_queues import CallQueues
from client import Json, RefusedError, name_in
from functions import find
from outbox import Outbox, Receipts, escaped, receipts
from patches import service


def as_message(value: Any) -> str:
    """JSON that escapes only what SQS does not allow, so that a large event still fits."""
    return escaped(json.dumps(value, default=str, ensure_ascii=False))


def result_of(response: tuple[int, Json, Any]) -> Json:
    """The JSON in the response of one of MiniStack's handlers."""
    status, _, body = response
    result: Json = json.loads(body)
    if status >= 400:
        raise RefusedError(result.get("__type", "Error"), result.get("message", ""), status)
    return result


class Targets:
    def __init__(self, outbox: Outbox, queues: CallQueues) -> None:
        self._outbox, self._queues = outbox, queues

    def post_to_queue_or_topic(self, arn: str, text: str, **parameters: Any) -> Receipts:
        with receipts(is_quiet=True) as events:
            (self._outbox.send if ":sqs:" in arn else self._outbox.publish)(arn, text, **parameters)
        return events

    def to_function(self, arn: str, event: Any) -> None:
        if not find(arn):
            raise RefusedError("ResourceNotFoundException", f"there is no function {arn}")
        with receipts(is_quiet=True) as calls:
            self._queues.post(arn, event)
        calls.confirm()

    def post_to_bus(self, entry: Json) -> Receipts:
        """Returns the receipts of the rules' targets, since a bus stores nothing."""
        buses, name = service("eventbridge"), name_in(entry["EventBusName"])
        if not buses._event_bus_exists(name):
            raise RefusedError("ResourceNotFoundException", f"there is no event bus {name}")
        with receipts() as events:
            (result,) = result_of(buses._put_events({"Entries": [entry]}))["Entries"]
        if "ErrorCode" in result:
            raise RefusedError(result["ErrorCode"], result["ErrorMessage"])
        return events

    def to_bucket(self, arn: str, key: str, text: str) -> None:
        headers = {"content-type": "application/json"}
        status, _, body = service("s3")._put_object(name_in(arn), key, text.encode(), headers)
        if status >= 400:
            code = re.search(rb"<Code>(\w+)<", body)
            raise RefusedError(code[1].decode() if code else "Error", "", status)
