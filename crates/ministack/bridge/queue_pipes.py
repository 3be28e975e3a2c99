"""Pipes that read a queue. Each is one more mapping, whose trigger posts its batches here.

A batch is filtered, enriched, and handed over to the target. The response has the form of a
function's, and lists the messages that the target does not have. The trigger deletes the others.
"""

import contextlib
import json
import re
from collections.abc import Iterator
from typing import Any

from ministack.core.responses import request_scope

import filters
from async_calls import failure
from client import Json, RefusedError, Scope, UnavailableError, name_in
from functions import find, unqualified
from outbox import RESETS_AT_CAUSE, Outbox, Receipts
from patches import imported_service, service
from targets import Targets, as_message, result_of

ID_PARAMETERS = ("MessageGroupId", "MessageDeduplicationId")
MAX_REASON_CHARACTERS = 300
DELIVERY_ERRORS = (RefusedError, UnavailableError, ValueError)


def as_mapping(pipe: Json) -> Json:
    given = pipe.get("SourceParameters") or {}
    return (given.get("SqsQueueParameters") or {}) | {
        "Pipe": pipe,
        "EventSourceArn": pipe["Source"],
        "Enabled": pipe.get("CurrentState") == "RUNNING",
        "FilterCriteria": given.get("FilterCriteria"),
        "FunctionResponseTypes": ["ReportBatchItemFailures"],
    }


def mappings() -> Json:
    """The mappings of all pipes, by the pipe's ARN, which is also the mapping's id."""
    all_pipes = pipes._pipes.all_values() if (pipes := imported_service("pipes")) else []
    return {it["Arn"]: as_mapping(it) | {"UUID": it["Arn"]} for it in all_pipes}


def ids_for_queue(pipe: Json, document: Any) -> Json:
    """The group id and deduplication id for a target queue. Each can be a path: `$.messageId`."""
    given = (pipe.get("TargetParameters") or {}).get("SqsQueueParameters") or {}
    value_of = service("pipes")._event_bus_value
    return {it: value_of(given[it], document) for it in ID_PARAMETERS if it in given}


def as_document(event: Any) -> Any:
    """The event as paths see it, with its body parsed if that is JSON."""
    has_body = isinstance(event, dict) and isinstance(event.get("body"), str)
    return event | filters.as_document({"body": event["body"]}) if has_body else event


def text_of(event: Any, pipe: Json, stage: str) -> str:
    if template := (pipe.get(f"{stage}Parameters") or {}).get("InputTemplate"):
        return str(service("pipes").render_input_template(template, pipe, as_document(event)))
    return event if isinstance(event, str) else as_message(event)


def parsed(text: str | bytes) -> Any:
    with contextlib.suppress(RecursionError, ValueError):
        return json.loads(text)
    return text if isinstance(text, str) else text.decode(errors="replace")


def batch_of(events: list[Any], pipe: Json, stage: str) -> list[Any]:
    return [parsed(text_of(it, pipe, stage)) for it in events]


def call_function(arn: str, batch: list[Any]) -> Json:
    if not (function := find(arn)):
        return failure("ResourceNotFoundException", f"there is no function {arn}")
    result: Json = service("lambda_svc")._execute_function(function, batch)
    is_raw = result.pop("raw_payload", False) or isinstance(result.get("body"), bytes)
    return result | {"body": parsed(result["body"])} if is_raw else result


def start_execution(arn: str, batch: list[Any], invocation: str | None) -> Json:
    """Starts a state machine with a batch. By default, waits only for an express workflow."""
    machines, given = service("stepfunctions"), {"stateMachineArn": arn, "input": as_message(batch)}
    is_express = machines._state_machines.get(arn, {}).get("type") == "EXPRESS"
    if invocation == "FIRE_AND_FORGET" or not (invocation or is_express):
        result_of(machines._start_execution(given))
        return {}
    ended = result_of(machines._start_sync_execution(given))
    if ended["status"] != "SUCCEEDED":
        return failure(ended.get("error") or ended["status"], ended.get("cause", ""))
    return {"body": parsed(ended["output"])}


class QueuePipes:
    def __init__(self, targets: Targets, outbox: Outbox) -> None:
        self._targets, self._outbox = targets, outbox

    def run(self, mapping: Json, records: list[Json]) -> tuple[Json, Json]:
        """Returns the result, and the remarks for the trigger."""
        pipe, kept = mapping["Pipe"], filters.matching(records, mapping)
        target = name_in(unqualified(pipe["Target"]))
        remarks = filters.remarks(records, kept) | {"target": target}
        # Each event with the messages that stay in the queue if the target does not take it.
        events = [(it, [it]) for it in kept]
        RESETS_AT_CAUSE.set(self._outbox.resets)
        with request_scope(*Scope.of(pipe["Arn"])):
            if kept and pipe.get("Enrichment"):
                result = call_function(pipe["Enrichment"], batch_of(kept, pipe, "Enrichment"))
                if result.get("error"):
                    return result, remarks
                returned = result.get("body") or []
                # The enriched events cannot be traced back to single messages, so each stands for
                # the whole batch.
                enricher = name_in(unqualified(pipe["Enrichment"]))
                rest = f"and its result to {target}," if returned else "which returned nothing,"
                remarks["target"] = f"{enricher}, {rest}"
                events = [
                    (it, kept) for it in (returned if isinstance(returned, list) else [returned])
                ]
            if not events:
                return {}, remarks
            if pipe["Target"].split(":")[2] in ("lambda", "states"):
                return self._deliver_batch(pipe, [it for it, _ in events]), remarks
            failed, reason = self._deliver_in_order(pipe, events)
        listed = [{"itemIdentifier": it} for it in failed]
        reason = f"{target} has not taken it: {reason}"[:MAX_REASON_CHARACTERS]
        return {"body": {"batchItemFailures": listed}}, remarks | {"reason": reason}

    def _deliver_batch(self, pipe: Json, events: list[Any]) -> Json:
        arn, given = pipe["Target"], pipe.get("TargetParameters") or {}
        is_function, batch = ":lambda:" in arn, batch_of(events, pipe, "Target")
        kind = "LambdaFunction" if is_function else "StepFunctionStateMachine"
        invocation = (given.get(f"{kind}Parameters") or {}).get("InvocationType")
        try:
            if is_function and invocation == "FIRE_AND_FORGET":
                self._targets.to_function(arn, batch)
                return {}
            result = (
                call_function(arn, batch)
                if is_function
                else start_execution(arn, batch, invocation)
            )
        except DELIVERY_ERRORS as error:
            return failure("TargetFailed", str(error))
        body = result.get("body")
        is_partial = isinstance(body, dict) and "batchItemFailures" in body
        return result if result.get("error") or is_partial else {}

    def _deliver_in_order(
        self, pipe: Json, events: list[tuple[Any, list[Json]]]
    ) -> tuple[set[str], str]:
        """Passes events on. Returns the ids of the failed messages, and a reason.

        Each round posts the next event of each group, so that these can share a request. A group is
        a FIFO message group, a standard message, or the result of an enrichment. After a failure,
        the rest of its group fails too, to keep the order.
        """
        groups: dict[str, list[tuple[Any, list[Json]]]] = {}
        is_fifo = pipe["Source"].endswith(".fifo")
        for event, messages in events:
            first = messages[0]
            key = first["attributes"]["MessageGroupId"] if is_fifo else first["messageId"]
            groups.setdefault(key, []).append((event, messages))
        reasons: dict[str, str] = {}

        @contextlib.contextmanager
        def noting_failure(key: str) -> Iterator[None]:
            try:
                yield
            except DELIVERY_ERRORS as error:
                reasons[key] = str(error)

        while keys := [key for key, rest in groups.items() if rest and key not in reasons]:
            posted = {}
            for key in keys:
                with noting_failure(key):
                    posted[key] = self._post(pipe, groups[key][0][0])
            for key, receipts in posted.items():
                with noting_failure(key):
                    receipts.confirm()
                    del groups[key][0]
        left = (it for rest in groups.values() for _, messages in rest for it in messages)
        return {it["messageId"] for it in left}, next(iter(reasons.values()), "")

    def _post(self, pipe: Json, event: Any) -> Receipts:
        arn, text, document = pipe["Target"], text_of(event, pipe, "Target"), as_document(event)
        if ":events:" not in arn:
            ids = ids_for_queue(pipe, document) if ":sqs:" in arn else {}
            template = (pipe.get("TargetParameters") or {}).get("InputTemplate") or ""
            # MiniStack takes a single placeholder for a JSON template, and quotes its text.
            if re.fullmatch(r"\s*<[^<>]+>\s*", template) and isinstance(value := parsed(text), str):
                text = value or text
            return self._targets.post_to_queue_or_topic(arn, text, **ids)
        pipes = service("pipes")
        given = (pipe.get("TargetParameters") or {}).get("EventBridgeEventBusParameters") or {}
        record = {"eventSource": "aws:sqs"} | (document if isinstance(document, dict) else {})
        entry = pipes._event_bus_entry(arn, pipe, given, record) | {"Detail": text}
        if mistake := pipes._event_bus_entry_error(entry):
            raise ValueError(mistake)
        return self._targets.post_to_bus(entry)
