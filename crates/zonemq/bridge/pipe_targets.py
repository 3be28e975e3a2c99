"""Lets pipes send to queues, and refuses those that would deliver nothing, or wrongly."""

import functools
import json
from collections.abc import Callable
from typing import Any

from ministack.core.responses import error_response_json

from client import Json
from outbox import Outbox
from patches import Patches, service
from stacks import Created, ResourceTypes

# MiniStack does not keep these.
PARAMETERS = ("SourceParameters", "TargetParameters")
ID_PARAMETERS = ("MessageGroupId", "MessageDeduplicationId")


def check(pipe: Json) -> None:
    if ":dynamodb:" not in pipe.get("Source", ""):
        raise ValueError("MiniStack's pipes read only the streams of tables, and no queues")
    if not any(f":{it}:" in pipe.get("Target", "") for it in ("sqs", "sns", "states")):
        raise ValueError("MiniStack's pipes deliver only to queues, topics and state machines")
    if pipe.get("Enrichment") or (pipe.get("TargetParameters") or {}).get("InputTemplate"):
        raise ValueError("MiniStack's pipes have no Enrichment and no InputTemplate")


def keep_parameters(name: str, given: Json) -> None:
    service("pipes")._pipes[name].update({it: given.get(it) or {} for it in PARAMETERS})


def value_in(record: Json, text_or_path: str) -> str:
    """A parameter can be a path into the record, as in `$.dynamodb.Keys.id.S`."""
    if not text_or_path.startswith("$."):
        return text_or_path
    value: Any = record
    for name in text_or_path.split(".")[1:]:
        value = value.get(name, "") if isinstance(value, dict) else ""
    return str(value)


def install(patches: Patches, types: ResourceTypes, outbox: Outbox) -> None:
    @patches.replace("services.pipes", "_deliver_batch")
    def deliver(original: Callable[..., bool], pipe: Json, batch: list[Json]) -> bool:
        # The filters of pipes and of event source mappings have the same form.
        batch = service("lambda_svc")._apply_filter_criteria(batch, pipe.get(PARAMETERS[0], {}))
        if ":sqs:" not in pipe["Target"]:
            return not batch or original(pipe, batch)
        given = pipe.get(PARAMETERS[1], {}).get("SqsQueueParameters", {})
        for record in batch:
            ids = {it: value_in(record, given[it]) for it in ID_PARAMETERS if it in given}
            outbox.send(pipe["Target"], json.dumps(record), **ids)
        return True

    def put(is_update: bool, original: Callable[..., Any], name: str, given: Json) -> Any:
        pipe = (service("pipes")._pipes.get(name, {}) if is_update else {}) | given
        try:
            if "Source" in pipe:
                check(pipe)
        except ValueError as error:
            return error_response_json("ValidationException", str(error))
        response = original(name, given)
        if response[0] == 200:
            keep_parameters(name, pipe)
        return response

    patches.replace("services.pipes", "_create_pipe")(functools.partial(put, False))
    patches.replace("services.pipes", "_update_pipe")(functools.partial(put, True))

    @types.around("AWS::Pipes::Pipe")
    def put_of_stack(properties: Json, proceed: Callable[[Json], Created]) -> Created:
        check(properties)
        created = proceed(properties)
        keep_parameters(created[0], properties)
        return created
