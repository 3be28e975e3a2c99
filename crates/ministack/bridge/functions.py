"""Finds and runs MiniStack's functions, and shows their errors."""

import asyncio
import contextvars
import json
import os
import re
import threading
import urllib.parse
from collections.abc import Callable
from typing import Any

from ministack.core.responses import request_scope

import filters
import runtimes
from client import Json, Scope, Zonemq, name_in
from gate import Response
from lines import Lines
from patches import Patches, imported_service, service
from stacks import Created, ResourceTypes

# Whether the caller shows an error itself, as a trigger does.
IS_ERROR_REPORTED = contextvars.ContextVar("the error is reported", default=False)
# The runtimes that MiniStack can run as plain processes. The others need Docker.
RUNTIMES = ("nodejs", "provided", "python")


def unqualified(arn: str) -> str:
    return ":".join(arn.split(":")[:7])


def find(arn: str) -> Json | None:
    """The record with which MiniStack runs the function, version or alias."""
    functions = service("lambda_svc")
    with request_scope(*Scope.of(arn)):
        function, config, name = functions._get_func_record_for_ref(arn)
        # All versions share the reserved concurrency.
        shared = {"concurrency": functions._functions.get(name, {}).get("concurrency")}
    return functions._execution_record_for_config(function, config) | shared if function else None


def is_served(mapping: Json, lines: Lines) -> bool:
    """Whether a mapping may take messages. It may not if it could only drop or fail them."""
    if not (mapping["Enabled"] and (function := find(mapping["FunctionArn"]))):
        return False
    config, problem = function["config"], filters.mistake_in(mapping)
    runtime = "an image" if config.get("PackageType") == "Image" else config.get("Runtime")
    if runtime and not runtime.startswith(RUNTIMES):
        problem = f"MiniStack cannot run {runtime}. Serve it yourself, and use `zonemq trigger`"
    if problem:
        mapping["LastProcessingResult"] = f"PROBLEM: {problem}"
        name, source = config["FunctionName"], mapping["EventSourceArn"].split("/stream/")[0]
        lines.warn_once(f"the function {name} takes no messages from {name_in(source)}: {problem}")
    return not problem


def with_all_settings(properties: Json, proceed: Callable[[Json], Created]) -> Created:
    """Applies a function's reserved concurrency and dead-letter queue, which MiniStack omits."""
    created, limit = proceed(properties), properties.get("ReservedConcurrentExecutions")
    function = service("lambda_svc")._functions[created[0]]
    function["concurrency"] = None if limit is None else int(limit)
    function["config"].pop("DeadLetterConfig", None)
    if given := properties.get("DeadLetterConfig"):
        function["config"]["DeadLetterConfig"] = given
    return created


class Functions:
    def __init__(
        self, patches: Patches, types: ResourceTypes, zonemq: Zonemq, lines: Lines
    ) -> None:
        self._zonemq, self._lines = zonemq, lines
        self.is_stopping = threading.Event()
        patches.replace("services.lambda_svc", "_execute_function_dispatch")(self._dispatch)
        types.around("AWS::Lambda::Function")(with_all_settings)

    def _dispatch(self, run: Callable[..., Json], function: Json, config: Json, *call: Any) -> Json:
        result = runtimes.as_in_lambda(run(function, config, *call))
        if result.get("error") and self.is_stopping.is_set():
            # The failure may be due to the stop, which refuses the function's own requests. So this
            # thread blocks until the process ends, and no attempt is used up.
            threading.Event().wait()
        if result.get("error") and not IS_ERROR_REPORTED.get():
            error = result.get("body")
            if isinstance(error, dict) and "errorMessage" in error:
                error = f"{error.get('errorType', 'Error')}: {error['errorMessage']}"
            self._lines.warn(f"the function {config['FunctionName']} has failed: {error}")
        return result

    async def use_address(self, _path: str, _headers: Json, body: bytes) -> Response:
        """Switches to the regional address, which `zonemq with` has once the cluster is ready."""
        self._zonemq.regional = url = json.loads(body)
        port = str(urllib.parse.urlsplit(url).port)
        os.environ.update(AWS_ENDPOINT_URL=url, GATEWAY_PORT=port)
        if resources := imported_service("cloudformation.custom_resource"):
            resources._PORT = port
        if functions := imported_service("lambda_svc"):
            from ministack.core import lambda_runtime  # noqa: PLC0415

            # The stacks of init scripts have given their functions the URLs of queues at one node.
            node_urls = "|".join(re.escape(it) for it in self._zonemq.nodes)
            for function in functions._functions.all_values():
                variables = (function["config"].get("Environment") or {}).get("Variables") or {}
                for name, value in variables.items():
                    variables[name] = re.sub(rf"(?:{node_urls})\b", url, str(value))
            # The functions that init scripts have called still run, with the old address.
            await asyncio.to_thread(lambda_runtime.reset)
        return Response.of(200, {})
