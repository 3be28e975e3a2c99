"""Lets buckets, rules and schedules name zonemq's queues and topics as their targets."""

import contextvars
import json
import re
from collections.abc import Callable
from typing import Any

from client import Call, Json, RefusedError, Scope, UnavailableError, Zonemq, url_of_queue
from outbox import DEAD_LETTER_QUEUE, RESETS_AT_CAUSE, RULE, Outbox
from patches import Patches, service
from tasks import method_of, with_texts

UNIVERSAL_TARGET = re.compile(r"arn:[^:]+:scheduler:::aws-sdk:(sqs|sns):(\w+)")


def install(patches: Patches, zonemq: Zonemq, outbox: Outbox) -> None:
    @patches.replace("services.s3", "_notification_destination_exists")
    def exists(is_valid: Callable[..., bool], kind: str, arn: str, region: str) -> bool:
        if not is_valid(kind, arn, region):
            return False
        try:
            if kind == "sqs":
                zonemq.call(kind, "get_queue_attributes", Scope.of(arn), QueueUrl=url_of_queue(arn))
            else:
                zonemq.call(kind, "get_topic_attributes", Scope.of(arn), TopicArn=arn)
        except RefusedError:
            return False
        except UnavailableError:
            # S3 does not depend on zonemq. If the target is missing, its test event causes a
            # warning.
            pass
        return True

    @patches.replace("services.s3", "_fire_s3_event_async")
    def fire(original: Callable[..., None], bucket: str, *event: Any, **named: Any) -> None:
        """Passes the number of resets to the thread that emits the event, which may run late."""
        if bucket in service("s3")._bucket_notifications:
            context = contextvars.copy_context()
            context.run(RESETS_AT_CAUSE.set, outbox.resets)
            outbox.announce(1)
            context.run(original, bucket, *event, **named)

    @patches.replace("services.s3", "_fire_s3_event")
    def emit(original: Callable[..., None], *event: Any, **named: Any) -> None:
        try:
            original(*event, **named)
        finally:
            if RESETS_AT_CAUSE.get() is not None:
                outbox.announce(-1)

    @patches.replace("services.eventbridge", "_invoke_target")
    def invoke(original: Callable[..., None], target: Json, *event: Any, **named: Any) -> None:
        context = contextvars.copy_context()
        context.run(DEAD_LETTER_QUEUE.set, (target.get("DeadLetterConfig") or {}).get("Arn"))
        context.run(RULE.set, event[1].get("Arn") if named.get("from_rule", True) else None)
        if universal := UNIVERSAL_TARGET.fullmatch(target.get("Arn", "")):
            given = with_texts(json.loads(target.get("Input") or "{}"))
            call = Call(Scope.current(), universal[1], method_of(universal[2]), given)
            name = given.get("QueueUrl") or given.get("TopicArn") or target["Arn"]
            context.run(outbox.post, name, call)
        else:
            context.run(original, target, *event, **named)
