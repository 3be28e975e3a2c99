"""Lets the pipes of streams send to queues, and refuses pipes that the bridge cannot serve."""

import copy
import functools
import re
from collections.abc import Callable
from typing import Any

import filters
from client import Json, RefusedError, Scope, UnavailableError, Zonemq, url_of_queue
from lines import Lines
from mappings import DEFAULTS, SQS_BATCH, check_settings
from patches import Patches, service
from queue_pipes import as_mapping, ids_for_queue
from refusals import unless_stored
from targets import Targets, as_message


def check(pipe: Json, zonemq: Zonemq) -> None:
    """Refuses the combinations of known properties that cannot work."""
    target, given = pipe.get("Target", ""), pipe.get("TargetParameters") or {}
    if ":sqs:" in pipe["Source"]:
        check_queue_pipe(pipe, zonemq)
    elif ":lambda:" in target:
        raise ValueError(f"The pipe of a stream cannot deliver to {target}")
    elif pipe.get("Enrichment") or (given.get("InputTemplate") and ":events:" not in target):
        raise ValueError("The pipe of a stream has no Enrichment and no InputTemplate")


def check_queue_pipe(pipe: Json, zonemq: Zonemq) -> None:
    source, target = pipe["Source"], pipe.get("Target", "")
    check_settings(mapping := DEFAULTS | as_mapping(pipe))
    if int(mapping["BatchSize"]) > SQS_BATCH and not re.search(":(lambda|states):", target):
        raise ValueError(f"A pipe to {target} allows a BatchSize of up to {SQS_BATCH}")
    is_fifo = ":sqs:" in target and target.endswith(".fifo")
    if is_fifo and "MessageGroupId" not in ids_for_queue(pipe, {}):
        raise ValueError("A pipe to a FIFO queue needs SqsQueueParameters.MessageGroupId")
    zonemq.call("sqs", "get_queue_attributes", Scope.of(source), QueueUrl=url_of_queue(source))


def install(patches: Patches, zonemq: Zonemq, targets: Targets, lines: Lines) -> None:
    @patches.replace("services.pipes", "_poll_pipe")
    def poll_if_valid(poll: Callable[..., None], dynamodb: Any, pipe: Json, account: str) -> None:
        if mistake := filters.mistake_in(pipe.get("SourceParameters") or {}):
            lines.warn_once(f"the pipe {pipe['Name']} takes no records: {mistake}")
        else:
            poll(dynamodb, pipe, account)

    @patches.replace("services.pipes", "_deliver_batch")
    def deliver(original: Callable[..., int], pipe: Json, batch: list[Json]) -> int:
        """Returns how many records the target has. The position advances only behind these."""
        if (kind := (arn := pipe["Target"]).split(":")[2]) not in ("sqs", "sns"):
            return original(pipe, batch)
        subject = {"subject": f"Pipes {pipe['Name']}"}
        # Records go one by one: those behind a refused one would overtake it, and arrive again.
        for count, record in enumerate(batch):
            given = ids_for_queue(pipe, record) if kind == "sqs" else subject
            try:
                targets.post_to_queue_or_topic(arn, as_message(record), **given).confirm()
            except (RefusedError, UnavailableError) as error:
                lines.warn_once(
                    f"the pipe {pipe['Name']} waits until {arn} takes a record: {error}"
                )
                return count
        return len(batch)

    def put(is_update: bool, original: Callable[..., Any], name: str, given: Json) -> Any:
        """Checks a pipe before it is created or updated, by the API or by a stack."""
        pipes = service("pipes")
        pipe = copy.deepcopy(pipes._pipes.get(name, {}) if is_update else given)
        pipes._apply_optional_fields(pipe, given)
        if "Source" in pipe:
            pipe["Target"] = given.get("Target") or pipe.get("Target", "")
            unless_stored(lambda it: check(it, zonemq), pipe)
        return original(name, given)

    patches.replace("services.pipes", "_create_pipe")(functools.partial(put, False))
    patches.replace("services.pipes", "_update_pipe")(functools.partial(put, True))
