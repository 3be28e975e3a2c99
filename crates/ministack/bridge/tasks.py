"""State machines: their tasks that call SQS and SNS, and their interrupted executions."""

import base64
import contextvars
import functools
import json
import re
import threading
from collections.abc import Callable
from typing import Any

from ministack.core.responses import now_iso, request_scope

from client import Json, RefusedError, Scope, UnavailableError, Zonemq
from lines import Lines
from patches import Patches, imported_service

# The beginning of each kind of resource, with its service and the prefix of its errors.
TASKS = {
    "arn:aws:states:::sqs:sendMessage": ("sqs", "SQS"),
    "arn:aws:states:::sns:publish": ("sns", "SNS"),
    "arn:aws:states:::aws-sdk:sqs:": ("sqs", "Sqs"),
    "arn:aws:states:::aws-sdk:sns:": ("sns", "Sns"),
}


def method_of(action: str) -> str:
    """`send_message` for `sendMessage` and for `SendMessage`."""
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", action).lower()


def with_texts(parameters: Json) -> Json:
    """The parameters with each message that was given as a JSON value encoded as text."""
    encoded = dict(parameters)
    for name in encoded.keys() & {"MessageBody", "Message"}:
        if not isinstance(encoded[name], str):
            encoded[name] = json.dumps(encoded[name], separators=(",", ":"), ensure_ascii=False)
    for name in encoded.keys() & {"Entries", "PublishBatchRequestEntries"}:
        encoded[name] = [with_texts(it) for it in encoded[name]]
    return encoded


def call_by_name(zonemq: Zonemq, service: str, action: str, parameters: Json) -> Json:
    """Calls an action by its AWS name. The result is JSON, with binary values in Base64."""
    response = zonemq.call(service, method_of(action), **with_texts(parameters))
    result: Json = json.loads(
        json.dumps(response, default=lambda it: base64.b64encode(it).decode())
    )
    return result


def with_java_names(value: Any) -> Any:
    """Renames fields as the SDK for Java does, whose names the tasks `aws-sdk` return."""
    if isinstance(value, dict):
        return {key.replace("MD5Of", "Md5Of"): with_java_names(it) for key, it in value.items()}
    return [with_java_names(it) for it in value] if isinstance(value, list) else value


class InterruptedExecutions:
    """Runs executions again from their input, since they can hold the only copy of a message."""

    def __init__(self, patches: Patches, lines: Lines) -> None:
        self._lines = lines
        self._waiting: list[Json] = []
        patches.replace("services.stepfunctions", "load_persisted_state")(self._load)

    def _load(self, load: Callable[[Json], None], state: Json) -> None:
        # The caller of a synchronous execution has got no response, and still has the input.
        saved = state["executions"].all_values()
        self._waiting = [it for it in saved if it["status"] == "RUNNING" and not it.get("sync")]
        # MiniStack fails each running execution that it loads.
        for execution in self._waiting:
            execution["status"] = "INTERRUPTED"
        load(state)
        for execution in self._waiting:
            # The execution's timeout counts from `startDate`.
            execution.update(status="RUNNING", startDate=now_iso(), events=execution["events"][:1])

    def run_again(self) -> None:
        while self._waiting:
            arn = self._waiting.pop(0)["executionArn"]
            self._lines.warn(f"the execution {arn} was interrupted, and runs again from its input")
            with request_scope(*Scope.of(arn)):
                context, run = (
                    contextvars.copy_context(),
                    imported_service("stepfunctions")._run_execution,
                )
            threading.Thread(target=context.run, args=[run, arn], daemon=True).start()


def install(patches: Patches, zonemq: Zonemq) -> None:
    @patches.after_import("services.stepfunctions")
    def run_in_zonemq(stepfunctions: Any) -> None:
        def run(service: str, prefix: str, resource: str, parameters: Json) -> Any:
            action = resource.rpartition(":")[2].partition(".")[0]
            try:
                result = call_by_name(zonemq, service, action, parameters)
            except RefusedError as error:
                name = f"{prefix}.{error.kind.removesuffix('Exception')}Exception"
                raise stepfunctions._ExecutionError(name, str(error)) from error
            except UnavailableError as error:
                name = f"{prefix}.SdkClientException"
                raise stepfunctions._ExecutionError(name, str(error)) from error
            return with_java_names(result) if "aws-sdk" in resource else result

        for resource_prefix, (service, prefix) in TASKS.items():
            stepfunctions._SERVICE_DISPATCH[resource_prefix] = functools.partial(
                run, service, prefix
            )
