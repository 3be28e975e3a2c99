"""Runs the asynchronous calls that a trigger posts, with retries, destinations and dead letters.

The trigger deletes a call after a success or its last failure, so its destinations must have it by
then. A stop or a crash causes a receive too, so the bridge counts the real failures itself. If it
forgets them, a call only runs more often.
"""

import json
import re
import threading
import time
import uuid
from collections.abc import Callable
from typing import Any

from ministack.core.responses import request_scope

from call_queues import RETENTION_SECONDS, AsyncCall
from client import Json, RefusedError, Scope, UnavailableError, name_in
from functions import find, unqualified
from lines import Lines
from outbox import RESETS_AT_CAUSE, Outbox, escaped
from patches import Patches, service
from targets import Targets, as_message

# A call expires an hour before its message, so that its destination still gets it.
DEFAULTS = {"MaximumRetryAttempts": 2, "MaximumEventAgeInSeconds": RETENTION_SECONDS - 3600}
# As in Lambda, the first retry follows after this time, and the second after twice as much.
PAUSE_SECONDS = 60
LAMBDA = "services.lambda_svc"
MAX_PROGRESS_BYTES = 64 << 20
TOO_LARGE = re.compile(r"must be shorter than|too long|is over the limit|exceeds 1 MiB")
THROTTLE_PAUSE_SECONDS = 0.25
# How long one attempt waits for a throttled function. Even with the longest timeout of a function
# added, this is less than a trigger waits for a response.
THROTTLE_SECONDS = 600
MAX_ERROR_CHARACTERS = 1024


def failure(kind: str, message: str) -> Json:
    return {"error": True, "body": {"errorType": kind, "errorMessage": message}}


def message_of(error: object) -> str:
    """The text in the response of a function that has failed."""
    return str((error.get("errorMessage") if isinstance(error, dict) else error) or "unknown")


def settings_of(call: AsyncCall, latest: Json) -> Json:
    """The settings for asynchronous calls of a function, version or alias.

    Buckets and rules name the version behind an alias, so the aliases of a version count too.
    """
    qualifier = (call.function.split(":")[7:] or ["$LATEST"])[0]
    aliases = {name: it["FunctionVersion"] for name, it in latest.get("aliases", {}).items()}
    names = [qualifier, aliases.get(qualifier), *(it for it in aliases if aliases[it] == qualifier)]
    configs = dict(latest.get("event_invoke_configs") or {})
    configs["$LATEST"] = latest.get("event_invoke_config") or configs.get("$LATEST")
    given: Json = next((configs[it] for it in names if configs.get(it)), {})
    return DEFAULTS | {name: it for name, it in given.items() if it is not None}


class Progress:
    """The failures of each open call, and its result if that awaits a destination. It is saved."""

    def __init__(self, patches: Patches) -> None:
        self._texts: dict[str, str] = {}
        self._bytes, self._lock = 0, threading.Lock()
        patches.replace(LAMBDA, "get_state")(lambda get: get() | {"calls": self._texts})
        patches.replace(LAMBDA, "load_persisted_state")(self._load)

    def _load(self, load: Callable[[Json], None], state: Json) -> None:
        self._texts = state.pop("calls", {})
        self._bytes = sum(map(len, self._texts.values()))
        load(state)

    def get(self, key: str) -> Json:
        return dict(json.loads(self._texts.get(key, "{}")))

    def set(self, key: str, progress: Json | None) -> None:
        """Forgets the oldest calls beyond the limit, since those of a purged queue never end."""
        with self._lock:
            self._bytes -= len(self._texts.pop(key, ""))
            if progress:
                self._texts[key] = text = as_message(progress)
                self._bytes += len(text)
            while self._bytes > MAX_PROGRESS_BYTES:
                self._bytes -= len(self._texts.pop(next(iter(self._texts))))


class AsyncCalls:
    def __init__(self, patches: Patches, targets: Targets, outbox: Outbox, lines: Lines) -> None:
        self._targets, self._outbox, self._lines = targets, outbox, lines
        self._progress, self.pause_seconds = Progress(patches), PAUSE_SECONDS

    def run(self, latest: Json, record: Json) -> tuple[Json, Json]:
        """Returns the result of one attempt, and the remarks for the trigger."""
        function, key = unqualified(latest["config"]["FunctionArn"]), record["messageId"]
        parsed = AsyncCall.unpacked(record["body"], function)
        call = parsed or AsyncCall(function, record["body"], time.time(), key, 0, "")
        RESETS_AT_CAUSE.set(resets := self._outbox.resets)
        service("lambda_svc")._invoke_depth.set(call.depth)

        def is_deleted() -> bool:
            return resets != self._outbox.resets or not find(function)

        def again(seconds: int, **progress: Any) -> Json:
            self._progress.set(key, progress)
            return {"attempt": attempt | {"retry_seconds": seconds}}

        settings, earlier = settings_of(call, latest), self._progress.get(key)
        expiry = call.time + int(settings["MaximumEventAgeInSeconds"])
        number = (failures := earlier.get("failures", 0)) + 1
        attempt = {"id": call.published_id or key, "number": number}
        result = earlier.get("result") or failure("InvalidRequestContentException", "it is no call")
        with request_scope(*Scope.of(function)):
            if is_due := parsed and "result" not in earlier:
                result = execute(call, expiry, is_deleted)
            if result.get("error") and is_deleted():
                self._progress.set(key, None)
                return failure("Gone", "the function was deleted or reset"), {"attempt": attempt}
            if result.get("error") and is_due and time.time() < expiry:
                if result.get("throttle"):
                    return result, again(1, failures=failures)
                if number <= int(settings["MaximumRetryAttempts"]):
                    return result, again(self.pause_seconds * number, failures=number)
            config = (find(call.function) or latest)["config"]
            is_too_old = earlier.get("is_too_old", time.time() >= expiry)
            report = record_of(call, config, result, number, is_too_old=is_too_old)
            try:
                kept_in = self._pass_on(report, settings, config)
            except (RefusedError, UnavailableError) as error:
                after = f", after this error: {message_of(result.get('body'))}"
                why = f"{error}{after if result.get('error') else ''}"
                receives = int(record["attributes"]["ApproximateReceiveCount"])
                pause = min(receives**2, PAUSE_SECONDS)
                result = {"error": bool(result.get("error")), "body": result.get("body")}
                remarks = again(pause, failures=failures, result=result, is_too_old=is_too_old)
                return failure("DestinationDeliveryFailure", why), remarks
        self._progress.set(key, None)
        return (result if result.get("error") else {}), {"attempt": attempt | {"kept_in": kept_in}}

    def _pass_on(self, report: Json, settings: Json, config: Json) -> str | None:
        """Sends the outcome of a call to its destination and its dead-letter queue.

        Returns the name of a target that has taken it. Raises an error if all have refused it.
        """
        has_failed, kept_in, refusals = "functionError" in report["responseContext"], None, []
        outcomes = settings.get("DestinationConfig") or {}
        destination = outcomes.get("OnFailure" if has_failed else "OnSuccess") or {}
        dead_letters = (has_failed and config.get("DeadLetterConfig")) or {}
        for arn, send in (
            (destination.get("Destination"), self._to_destination_if_it_fits),
            (dead_letters.get("TargetArn"), self._to_dead_letters),
        ):
            try:
                if arn:
                    send(arn, report)
                    kept_in = name_in(arn)
            except RefusedError as error:
                refusals.append(f"{name_in(str(arn))} has refused it ({error})")
        if refusals and not kept_in:
            raise RefusedError("DestinationDeliveryFailure", ", and ".join(refusals))
        if refusals:
            self._lines.warn(f"a failed call is only in {kept_in}, since {refusals[0]}")
        return kept_in

    def _to_destination_if_it_fits(self, arn: str, record: Json) -> None:
        """Leaves out the larger payload of a record that is too large, and then the other."""
        try:
            self._to_destination(arn, record)
        except RefusedError as error:
            payloads = record.keys() & {"requestPayload", "responsePayload"}
            if not (payloads and TOO_LARGE.search(str(error))):
                raise
            larger = max(payloads, key=lambda it: len(as_message(record[it])))
            self._to_destination_if_it_fits(arn, {k: v for k, v in record.items() if k != larger})
            self._lines.warn(f"a record for {name_in(arn)} lacks its {larger}: {error}")

    def _to_destination(self, arn: str, record: Json) -> None:
        kind, text = [*arn.split(":"), "", ""][2], as_message(record)
        if kind in ("sqs", "sns"):
            self._targets.post_to_queue_or_topic(arn, text).confirm()
        elif kind == "events":
            outcome = "Failure" if "functionError" in record["responseContext"] else "Success"
            entry = {"DetailType": f"Lambda Function Invocation Result - {outcome}", "Detail": text}
            self._targets.post_to_bus(entry | {"Source": "lambda", "EventBusName": arn}).confirm()
        elif kind == "lambda":
            self._targets.to_function(arn, record)
        elif kind == "s3":
            function = name_in(unqualified(record["requestContext"]["functionArn"]))
            now = time.strftime("%Y/%m/%d/%Y-%m-%dT%H.%M.%S", time.gmtime())
            self._targets.to_bucket(arn, f"aws/lambda/async/{function}/{now}-{uuid.uuid4()}", text)
        else:
            raise RefusedError("InvalidParameterValueException", "Lambda has no such destination")

    def _to_dead_letters(self, arn: str, record: Json) -> None:
        attributes = {
            "RequestID": ("String", record["requestContext"]["requestId"]),
            "ErrorCode": ("Number", "200"),
            "ErrorMessage": (
                "String",
                escaped(message_of(record["responsePayload"]))[:MAX_ERROR_CHARACTERS],
            ),
        }
        named = {name: {"DataType": it[0], "StringValue": it[1]} for name, it in attributes.items()}
        event = as_message(record["requestPayload"])
        self._targets.post_to_queue_or_topic(arn, event, MessageAttributes=named).confirm()


def is_ended_by_update(call: AsyncCall, config: Json, result: Json) -> bool:
    """Whether a call has failed only because its function was updated meanwhile.

    MiniStack kills the processes of a function that changes, while Lambda lets their calls finish.
    """
    error = result.get("body") if result.get("error") else None
    if not (isinstance(error, dict) and error.get("errorType") == "Runtime.ExitError"):
        return False
    now = find(call.function)
    return now is not None and now["config"] | {"FunctionArn": call.function} != config


def execute(call: AsyncCall, expiry: float, is_deleted: Callable[[], bool]) -> Json:
    """Runs a call. Waits while it is throttled, and repeats it if an update has ended it."""
    give_up_at = time.monotonic() + THROTTLE_SECONDS
    while time.time() < expiry:
        if is_deleted() or not (function := find(call.function)):
            return failure("ResourceNotFoundException", f"there is no function {call.function}")
        function["config"] = function["config"] | {"FunctionArn": call.function}
        # With a concurrency of 0, MiniStack is not called: it would store a metric for each
        # throttled try, for days.
        result = failure("TooManyRequestsException", "its concurrency is 0") | {"throttle": True}
        if function["concurrency"] != 0:
            result = service("lambda_svc")._execute_function(function, call.event, call.request_id)
        if is_ended_by_update(call, function["config"], result):
            continue
        if not result.get("throttle") or time.monotonic() > give_up_at:
            return result
        time.sleep(THROTTLE_PAUSE_SECONDS)
    return failure("EventAgeExceeded", "the call is older than MaximumEventAgeInSeconds")


def record_of(
    call: AsyncCall, config: Json, result: Json, attempts: int, *, is_too_old: bool
) -> Json:
    """The invocation record that a destination gets, in the format of Lambda."""
    response = {"statusCode": 200, "executedVersion": config.get("Version", "$LATEST")}
    why = "EventAgeExceeded" if is_too_old else "RetriesExhausted"
    return {
        "version": "1.0",
        "timestamp": time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime()),
        "requestContext": {
            "requestId": call.request_id,
            "functionArn": call.function,
            "condition": why if result.get("error") else "Success",
            "approximateInvokeCount": attempts,
        },
        "requestPayload": call.event,
        "responseContext": response
        | ({"functionError": "Unhandled"} if result.get("error") else {}),
        "responsePayload": result.get("body"),
    }
