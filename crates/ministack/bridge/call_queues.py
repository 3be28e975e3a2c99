"""The queues in which asynchronous calls wait, as in Lambda: `lambda-async-NAME` for each function.

The first call creates the queue, and only the deletion of its function or a reset deletes it. A
trigger serves it like the queue of a mapping. A message of a topic and a call of `Invoke` are
acknowledged once their call is in that queue.
"""

import asyncio
import base64
import contextlib
import functools
import json
import threading
import time
import uuid
import zlib
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple
from xml.etree import ElementTree

from ministack.core.responses import error_response_json

from client import (
    Call,
    Json,
    RefusedError,
    Scope,
    UnavailableError,
    Zonemq,
    name_in,
    unless_missing,
    url_of_queue,
)
from functions import find, unqualified
from gate import Response
from lines import Lines
from outbox import Outbox, Receipt, Sender, receipts
from patches import Patches, imported_service, service
from stacks import PROVISIONERS

PREFIX = "lambda-async-"
# The limits of SQS.
MAX_MESSAGE_BYTES = 1 << 20
RETENTION_SECONDS = 14 * 24 * 3600
# Escapes can make the JSON of an event six times as long.
MAX_UNPACKED_BYTES = 8 << 20
ATTRIBUTES = {"MessageRetentionPeriod": str(RETENTION_SECONDS)}
# The concurrency is low, because each running call takes a process.
MAPPING = {"Enabled": True, "BatchSize": 1, "ScalingConfig": {"MaximumConcurrency": 8}}
INVOCATION_TYPE = "x-amz-invocation-type"
NOT_STORED = "zonemq has not stored the call"


class AsyncCall(NamedTuple):
    """A message in a queue of calls. New fields need defaults, so that old messages load."""

    function: str
    event: Any
    time: float
    request_id: str
    # The number of functions that have called each other, by which MiniStack ends a loop.
    depth: int
    # The id that the publisher of a topic's message, or the caller of `Invoke`, has got.
    published_id: str | None

    def packed(self) -> str:
        """The call as a message body: JSON, or "z" and compressed JSON if that is too large."""
        text = json.dumps(self._asdict())
        if len(text) > MAX_MESSAGE_BYTES:
            plain = json.dumps(self._asdict(), ensure_ascii=False).encode(errors="surrogatepass")
            text = "z" + base64.b85encode(zlib.compress(plain)).decode()
        if len(text) > MAX_MESSAGE_BYTES:
            raise RefusedError("RequestTooLargeException", "The event exceeds 1 MiB", 413)
        return text

    @staticmethod
    def unpacked(body: str, function: str) -> "AsyncCall | None":
        """Parses a body. `None` unless it is a call of `function`: any client can send here."""
        with contextlib.suppress(AttributeError, RecursionError, TypeError, ValueError, zlib.error):
            text = body.encode()
            if body.startswith("z"):
                packed = base64.b85decode(body[1:])
                text = zlib.decompressobj().decompress(packed, MAX_UNPACKED_BYTES)
            call = AsyncCall(**json.loads(text))
            if unqualified(call.function) == function:
                return call._replace(time=float(call.time), depth=int(call.depth))
        return None


def queue_of(function: str) -> str:
    _, partition, _, region, account, _, name, *_ = function.split(":")
    return f"arn:{partition}:sqs:{region}:{account}:{PREFIX}{name}"


def function_of(queue: str) -> str:
    return queue.replace(":sqs:", ":lambda:", 1).replace(f":{PREFIX}", ":function:", 1)


def check_payload(body: bytes) -> None:
    if len(body) > MAX_MESSAGE_BYTES:
        raise RefusedError("RequestTooLargeException", "The event exceeds 1 MiB", 413)
    try:
        json.loads(body or b"{}")
    except (RecursionError, ValueError) as error:
        why = f"Could not parse request body into json: {error}"
        raise RefusedError("InvalidRequestContentException", why) from error


def topic_event(subscription: str, envelope: Json) -> Json:
    """The event of SNS, from the envelope that an HTTP endpoint gets."""
    for name in ("SigningCert", "Unsubscribe"):
        envelope[f"{name}Url"] = envelope.pop(f"{name}URL", None)
    envelope.setdefault("Subject", None)
    for attribute in envelope.setdefault("MessageAttributes", {}).values():
        if attribute["Type"] == "String.Array" or attribute["Type"].startswith("Number"):
            attribute["Type"] = "String"
    record = {"EventSource": "aws:sns", "EventVersion": "1.0", "EventSubscriptionArn": subscription}
    return {"Records": [record | {"Sns": envelope}]}


async def are_stored(calls: list[Receipt]) -> bool:
    return not any(await asyncio.gather(*map(asyncio.wrap_future, calls)))


class CallQueues:
    def __init__(self, patches: Patches, zonemq: Zonemq, outbox: Outbox, lines: Lines) -> None:
        self._zonemq, self._outbox, self._lines = zonemq, outbox, lines
        # A mapping for each queue that exists, by its ARN, which is also its id. No API shows it.
        self.mappings: dict[str, Json] = {}
        patches.replace("services.lambda_svc", "invoke_async_with_retry")(
            lambda _, it, event, request_id=None: self.post(
                it["config"]["FunctionArn"], event, request_id, published_id=request_id
            )
        )
        patches.replace("services.lambda_svc", "_execute_function_with_config_scope")(self._execute)
        patches.replace("services.lambda_svc", "handle_request")(self._handle)
        for name in ("_delete_function", "reset"):
            patches.replace("services.lambda_svc", name)(self._delete_with_queues)
        patches.replace(PROVISIONERS, "_delete_resource")(self._delete_with_queues)

    def post(
        self,
        function: str,
        event: Any,
        request_id: str | None = None,
        published_id: str | None = None,
    ) -> None:
        """Queues an asynchronous call in the outbox, without waiting for zonemq."""
        queue, depth = queue_of(function), service("lambda_svc")._invoke_depth.get()
        call = AsyncCall(
            function, event, time.time(), request_id or str(uuid.uuid4()), depth, published_id
        )
        message = {"QueueUrl": url_of_queue(queue), "MessageBody": call.packed()}
        send = Call(Scope.of(queue), "sqs", "send_message", message)
        self._outbox.post(queue, send, self.sender_for(queue))

    def sender_for(self, target: str) -> Sender | None:
        """The function that sends to a queue of calls, or `None` for any other target."""
        is_for_calls = ":sqs:" in target and f":{PREFIX}" in target
        return functools.partial(self._send, function_of(target)) if is_for_calls else None

    def _execute(
        self, execute: Callable[..., Json], function: Json, event: Any, *more: Any
    ) -> Json:
        """Runs a synchronous call, but queues one that is really asynchronous.

        Log subscriptions and IoT rules call asynchronously by starting a thread that runs nothing
        but the patched function.
        """
        patched = service("lambda_svc")._execute_function_with_config_scope
        if getattr(threading.current_thread(), "_target", None) is not patched:
            return execute(function, event, *more)
        try:
            self.post(arn := function["config"]["FunctionArn"], event)
        except RefusedError as error:
            self._lines.warn(f"an event for {arn} is lost: {error}")
        return {}

    async def notify(self, arn: str, headers: Json, body: bytes) -> Response:
        """Queues the call for a topic's message. The node keeps the message until this succeeds."""
        if headers.get("x-amz-sns-message-type") != "Notification":
            return Response.of(200, {})
        event = topic_event(headers["x-amz-sns-subscription-arn"], envelope := json.loads(body))
        if not find(arn):
            # The subscription can have a dead-letter queue, so the message may not be dropped.
            why = f"there is no function {arn}"
            await asyncio.to_thread(self._report, arn, [envelope["MessageId"]], why)
            return Response.of(404, {"message": why})
        try:
            with receipts() as calls:
                self.post(arn, event, published_id=envelope["MessageId"])
        except RefusedError as error:
            return Response.of(error.status, {"message": str(error)})
        return Response.of(202, {}) if await are_stored(calls) else Response.of(503, NOT_STORED)

    async def _handle(self, handle: Callable[..., Awaitable[Any]], *request: Any) -> Any:
        _, _, headers, body, _ = request
        if "Event" not in (it for key, it in headers.items() if key.lower() == INVOCATION_TYPE):
            return await handle(*request)
        try:
            check_payload(body)
            with receipts() as calls:
                response = await handle(*request)
        except RefusedError as error:
            return error_response_json(error.code, str(error), error.status)
        is_done = response[0] != 202 or await are_stored(calls)
        return response if is_done else error_response_json("ServiceException", NOT_STORED, 500)

    def _send(self, function: str, call: Call) -> Json:
        if (queue := queue_of(function)) in self.mappings:
            with unless_missing():
                return self._zonemq.attempt(call)
        if not find(function):
            return {}
        named = {"QueueName": name_in(queue), "Attributes": ATTRIBUTES}
        try:
            self._zonemq.attempt(Call(call.scope, "sqs", "create_queue", named))
        except RefusedError as error:
            if error.kind == "QueueDeletedRecently":
                raise UnavailableError(str(error)) from error
            if error.kind != "QueueNameExists":
                raise
        self._add(function)
        return self._zonemq.attempt(call)

    def _add(self, function: str) -> None:
        queue = queue_of(function)
        identifiers = {"UUID": queue, "EventSourceArn": queue, "FunctionArn": function}
        self.mappings.setdefault(queue, MAPPING | identifiers)

    def resume(self) -> None:
        """Finds the queues of an earlier start. zonemq knows them even after a crash."""
        lambda_svc = imported_service("lambda_svc")
        records = lambda_svc._functions.all_values() if lambda_svc else []
        names_in = functools.cache(self._names_in)
        for arn in (it["config"]["FunctionArn"] for it in records):
            if name_in(queue_of(arn)) in names_in(Scope.of(arn)):
                self._add(arn)

    def _names_in(self, scope: Scope) -> set[str]:
        parameters = {"at": scope, "QueueNamePrefix": PREFIX, "MaxResults": 1000}
        while True:
            with contextlib.suppress(UnavailableError):
                urls = self._zonemq.pages("sqs", "list_queues", "QueueUrls", **parameters)
                return set(map(name_in, urls))

    def _delete_with_queues(self, delete: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        """Runs `delete`, and deletes the queues of exactly those functions that it has deleted."""
        existing = [it for it in list(self.mappings.values()) if find(it["FunctionArn"])]
        result = delete(*arguments, **named)
        for queue in (it["UUID"] for it in existing if not find(it["FunctionArn"])):
            self._report_dropped(queue)
            self.delete([queue])
        return result

    def _report_dropped(self, queue: str) -> None:
        """Reports up to 5 MiB of waiting calls as dropped, with those that await a retry."""
        function, (account, region) = function_of(queue), Scope.of(queue)
        path = f"/_aws/sqs/messages/{region}/{account}/{name_in(queue)}?ShowInvisible=true"
        with contextlib.suppress(OSError, ElementTree.ParseError):
            listed = ElementTree.fromstring(self._zonemq.ask(path))
            bodies, ids = (
                [it.text or "" for it in listed.iterfind(f".//{{*}}{name}")]
                for name in ("Body", "MessageId")
            )
            calls = (AsyncCall.unpacked(it, function) for it in bodies)
            ids += [it.published_id for it in calls if it and it.published_id]
            self._report(function, ids, "the function was deleted", is_dropped=True)

    def _report(self, function: str, ids: list[str], why: str, *, is_dropped: bool = False) -> None:
        """Adds a failure that no trigger sees to the traces of these messages."""
        call: Json = {"function": name_in(unqualified(function)), "queue_arn": queue_of(function)}
        call |= {"message_ids": ids, "error": why, "is_dropped": is_dropped, "millis_ago": 0}
        with contextlib.suppress(OSError):
            self._zonemq.ask("/admin/functions", {"failed_calls": [call] if ids else []})

    def delete(self, queues: list[str]) -> None:
        for queue in queues:
            self.mappings.pop(queue, None)
            with contextlib.suppress(RefusedError, UnavailableError):
                self._zonemq.call(
                    "sqs", "delete_queue", Scope.of(queue), QueueUrl=url_of_queue(queue)
                )
