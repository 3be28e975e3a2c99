"""The event source mappings of queues. MiniStack keeps them, and zonemq's triggers serve them.

The process of the triggers asks for the enabled mappings in a long poll, and names those that it
serves. Each trigger posts its batches here, and gets the response of Lambda's Invoke, with remarks
that `crates/trigger/src/remarks.rs` describes.
"""

import asyncio
import json
import re
import time
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from ministack.core.concurrency import run_reentrant

import filters
import queue_pipes
from async_calls import AsyncCalls, failure
from call_queues import CallQueues
from client import Json, Scope, Zonemq, name_in, url_of_queue
from functions import IS_ERROR_REPORTED, find, is_served
from gate import Response
from lines import Lines
from patches import Patches, imported_service, service
from refusals import unless_stored
from stacks import Created, ResourceTypes, is_true
from state import State

DEFAULT_CONCURRENCY = 2
LONG_POLL_SECONDS = 20
# A check for changes reads all mappings. The pause after it is 20 times its CPU time, within these
# limits, so that many idle mappings do not keep the event loop busy.
MIN_PAUSE_SECONDS, MAX_PAUSE_SECONDS, PAUSE_FACTOR = 0.05, 0.5, 20
# How long a change waits for a trigger to stop. Its open receive can take a second.
STOP_TIMEOUT_SECONDS = 3
SQS_BATCH = 10
CHANGING_PATHS = re.compile("/event-source-mappings|/concurrency$|^/v1/pipes/")
# The values of the settings that a template leaves out.
DEFAULTS: Json = {
    "BatchSize": SQS_BATCH,
    "Enabled": True,
    "FilterCriteria": {},
    "FunctionResponseTypes": [],
    "MaximumBatchingWindowInSeconds": 0,
    "ScalingConfig": {},
}
DEFAULTS_OF_STREAMS = {"FilterCriteria": {}, "MaximumRetryAttempts": -1}


def reads_queue(mapping: Json) -> bool:
    return ":sqs:" in str(mapping.get("EventSourceArn"))


def is_for_async_calls(mapping: Json) -> bool:
    return bool(mapping["UUID"] == mapping["EventSourceArn"])


def check_settings(mapping: Json) -> None:
    """Rejects the settings that Lambda rejects but MiniStack accepts."""
    size, window = int(mapping["BatchSize"]), int(mapping["MaximumBatchingWindowInSeconds"])
    concurrency = int(mapping["ScalingConfig"].get("MaximumConcurrency", DEFAULT_CONCURRENCY))
    if not (1 <= size <= 10_000 and 0 <= window <= 300 and 2 <= concurrency <= 1000):
        raise ValueError(
            "BatchSize must be from 1 to 10000, MaximumBatchingWindowInSeconds from 0 to 300, "
            "and MaximumConcurrency from 2 to 1000"
        )
    if mapping["EventSourceArn"].endswith(".fifo") and (size > SQS_BATCH or window):
        raise ValueError("A FIFO queue allows a BatchSize of up to 10, and no batching window")
    if size > SQS_BATCH and not window:
        raise ValueError(
            "A BatchSize above 10 needs a MaximumBatchingWindowInSeconds of at least 1"
        )


def functions_behind(mapping: Json, lines: Lines) -> list[Json] | None:
    """The functions that a mapping or pipe calls, or `None` if it must take no messages.

    A pipe whose function is missing still takes messages, and fails them.
    """
    if not (pipe := mapping.get("Pipe")):
        function = is_served(mapping, lines) and find(mapping["FunctionArn"])
        return [function] if function else None
    stages = (pipe.get("Enrichment", ""), pipe["Target"])
    found = {arn: it for arn in stages if ":lambda:" in arn and (it := find(arn))}
    can_run = all(is_served(mapping | {"FunctionArn": it}, lines) for it in found)
    return list(found.values()) if mapping["Enabled"] and can_run else None


def settings_of_trigger(mapping: Json, lines: Lines) -> Json | None:
    """The settings of a mapping's trigger, or `None` if the mapping gets no trigger."""
    if not reads_queue(mapping) or (functions := functions_behind(mapping, lines)) is None:
        return None
    given, pipe = DEFAULTS | mapping, mapping.get("Pipe")
    concurrency = int(given["ScalingConfig"].get("MaximumConcurrency", DEFAULT_CONCURRENCY))
    for function in functions:
        # A throttled call would count as a failure.
        reserved = service("lambda_svc")._reserved_concurrency(function, function["config"])
        if reserved is not None:
            # Asynchronous calls are still taken one by one, so that they expire.
            concurrency = min(concurrency, max(reserved, int(is_for_async_calls(mapping))))
    if not concurrency:
        return None
    return Scope.of(mapping["EventSourceArn"])._asdict() | {
        "id": mapping["UUID"],
        "function": f"pipe {pipe['Name']}" if pipe else functions[0]["config"]["FunctionName"],
        "queue": name_in(mapping["EventSourceArn"]),
        "batch_size": int(given["BatchSize"]),
        "window": int(given["MaximumBatchingWindowInSeconds"]),
        "partial_failures": "ReportBatchItemFailures" in given["FunctionResponseTypes"],
        "concurrency": concurrency,
    }


class Readers(NamedTuple):
    """The parts of the bridge that handle batches, and save their changes."""

    queues: CallQueues
    calls: AsyncCalls
    pipes: queue_pipes.QueuePipes
    state: State | None


class Mappings:
    def __init__(
        self,
        patches: Patches,
        types: ResourceTypes,
        zonemq: Zonemq,
        readers: Readers,
        lines: Lines,
    ) -> None:
        self._zonemq, self._readers, self._lines = zonemq, readers, lines
        # The settings of the triggers that run, or that have been told to start.
        self._served: list[Json] = []
        # The mappings by id, including deleted ones that are still served: a trigger that stops can
        # still post a batch.
        self._records: dict[str, Json] = {}
        patches.replace("services.lambda_svc", "_poll_sqs")(lambda _: False)
        patches.replace("services.lambda_svc", "_create_esm")(self._create)
        patches.replace("services.lambda_svc", "_update_esm")(self._update)
        patches.replace("services.lambda_svc", "handle_request")(self._handle)
        types.around("AWS::Lambda::EventSourceMapping")(self._put_of_stack)
        patches.replace("services.pipes", "handle_request")(self._handle)
        types.around("AWS::Pipes::Pipe")(self._put_pipe_of_stack)

    def _check(self, given: Json) -> None:
        if mistake := filters.mistake_in(given):
            raise ValueError(mistake)
        if not reads_queue(given):
            return
        mapping, arn = DEFAULTS | given, given["EventSourceArn"]
        check_settings(mapping)
        if not (function := find(mapping.get("FunctionName", ""))):
            raise ValueError(f"Function not found: {mapping.get('FunctionName')}")
        if not is_true(mapping["Enabled"]):
            return
        found = self._zonemq.call(
            "sqs",
            "get_queue_attributes",
            Scope.of(arn),
            QueueUrl=url_of_queue(arn),
            AttributeNames=["VisibilityTimeout"],
        )
        visibility = int(found["Attributes"]["VisibilityTimeout"])
        if visibility < (timeout := int(function["config"].get("Timeout", 3))):
            raise ValueError(
                f"Queue visibility timeout: {visibility} seconds is less than Function timeout: "
                f"{timeout} seconds"
            )

    def _create(self, create: Callable[..., Any], given: Json) -> Any:
        unless_stored(self._check, given)
        return create(given)

    def _update(self, update: Callable[..., Any], uuid: str, given: Json) -> Any:
        unless_stored(self._check, service("lambda_svc")._esms.get(uuid, {}) | given)
        return update(uuid, given)

    async def _handle(self, handle: Callable[..., Awaitable[Any]], *request: Any) -> Any:
        """Delays the response to a change of a mapping until its old trigger has stopped."""
        response = await handle(*request)
        if request[0] != "GET" and CHANGING_PATHS.search(request[1]):
            await self.until_stopped()
        return response

    def _put_of_stack(self, properties: Json, proceed: Callable[[Json], Created]) -> Created:
        unless_stored(self._check, properties)
        mappings = service("lambda_svc")._esms
        earlier = {
            it["UUID"]: (it["EventSourceArn"], it["FunctionArn"]) for it in mappings.values()
        }
        # MiniStack would keep the value of a property that an update has dropped.
        defaults = DEFAULTS if reads_queue(properties) else DEFAULTS_OF_STREAMS
        created = proceed(defaults | properties)
        mapping = mappings[created[0]]
        source, function = mapping["EventSourceArn"], mapping["FunctionArn"]
        if created[0] not in earlier and (source, function) in earlier.values():
            service("lambda_svc")._delete_esm(created[0])
            raise ValueError(f"An event source mapping from {source} to {function} already exists")
        asyncio.run(self.until_stopped())
        return created

    def _put_pipe_of_stack(self, properties: Json, proceed: Callable[[Json], Created]) -> Created:
        """Creates or updates a pipe, and removes dropped properties, which MiniStack keeps."""
        pipe = service("pipes")._pipes[(created := proceed(properties))[0]]
        if ":sqs:" in pipe["Source"]:
            pipe["Enrichment"] = properties.get("Enrichment", "")
            for name in ("SourceParameters", "EnrichmentParameters", "TargetParameters"):
                pipe[name] = properties.get(name) or {}
            asyncio.run(self.until_stopped())
        return created

    def _enabled(self) -> list[Json]:
        lambda_svc = imported_service("lambda_svc")
        mappings = {it["UUID"]: it for it in lambda_svc._esms.all_values()} if lambda_svc else {}
        mappings |= self._readers.queues.mappings | queue_pipes.mappings()
        served = {it["id"] for it in self._served}
        self._records = {key: it for key, it in self._records.items() if key in served} | mappings
        return [
            it
            for key in sorted(mappings)
            if (it := settings_of_trigger(mappings[key], self._lines))
        ]

    async def _until(self, condition: Callable[[list[Json]], bool], seconds: float) -> list[Json]:
        deadline, began = time.monotonic() + seconds, time.thread_time()
        while not condition(enabled := self._enabled()) and time.monotonic() < deadline:
            pause = PAUSE_FACTOR * (time.thread_time() - began)
            await asyncio.sleep(min(max(pause, MIN_PAUSE_SECONDS), MAX_PAUSE_SECONDS))
            began = time.thread_time()
        return enabled

    async def until_stopped(self) -> None:
        """Waits until no trigger receives for a mapping that has changed or is gone."""
        await self._until(lambda now: all(it in now for it in self._served), STOP_TIMEOUT_SECONDS)

    async def poll(self, _path: str, _headers: Json, body: bytes) -> Response:
        """Responds when the enabled mappings differ from those in the request."""
        self._served = served = json.loads(body)
        enabled = await self._until(lambda now: now != served, LONG_POLL_SECONDS)
        self._served = served + [it for it in enabled if it not in served]
        return Response.of(200, enabled)

    async def invoke(self, uuid: str, _headers: Json, body: bytes) -> Response:
        mapping = self._records.get(uuid)
        function = mapping and (mapping.get("Pipe") or find(mapping["FunctionArn"]))
        if mapping and is_for_async_calls(mapping):
            # The call of a function that has just been deleted still gets its outcome.
            function = function or {"config": mapping}
        if not (mapping and function):
            return Response.of(404, {"message": "the function or its mapping is gone"})
        response: Response = await run_reentrant(self._run, mapping, function, json.loads(body))
        return response

    def _filter_and_call(
        self, mapping: Json, function: Json, records: list[Json]
    ) -> tuple[Json, Json]:
        matching = filters.matching(records, mapping)
        remarks = filters.remarks(records, matching)
        if not matching:
            return {}, remarks
        result = service("lambda_svc")._execute_function(function, {"Records": matching})
        mapping["LastProcessingResult"] = (
            "PROBLEM: Function call failed" if result.get("error") else "OK"
        )
        return result, remarks

    def _run(self, mapping: Json, function: Json, event: Json) -> Response:
        IS_ERROR_REPORTED.set(True)
        records, state = event["Records"], self._readers.state
        changes = state and state.changes
        if is_for_async_calls(mapping):
            result, remarks = self._readers.calls.run(function, *records)
        elif "Pipe" in mapping:
            result, remarks = self._readers.pipes.run(mapping, records)
        else:
            result, remarks = self._filter_and_call(mapping, function, records)
        # The response lets the trigger delete, so the call's changes must be saved first.
        if state and state.changes != changes and not state.commit():
            result, remarks = failure("StateNotSaved", "MiniStack cannot save its state"), {}
        payload = result.get("body")
        if isinstance(payload, str) and result.get("raw_payload"):
            payload = payload.encode()
        return Response(
            429 if result.get("throttle") else 200,
            payload if isinstance(payload, bytes) else json.dumps(payload).encode(),
            {"x-zonemq-remarks": json.dumps(remarks)}
            | ({"x-amz-function-error": "Unhandled"} if result.get("error") else {}),
        )
