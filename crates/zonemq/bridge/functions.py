"""Runs MiniStack's functions: shows their errors, and serves those behind topics."""

import asyncio
import contextvars
import json
import os
import re
import urllib.parse
from collections.abc import Callable
from typing import Any

import runtimes
from async_calls import AsyncCalls, find
from client import Json, Zonemq
from gate import Response
from lines import Lines
from patches import Patches, imported_service

# Each call is a process. Further messages wait in zonemq.
CALLS_OF_TOPICS_AT_ONCE = 8
# Shorter than a node waits for an HTTP endpoint.
SLOT_TIMEOUT_SECONDS = 10

# Whether the caller shows an error itself, as a trigger does.
IS_ERROR_REPORTED = contextvars.ContextVar("the error is reported", default=False)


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


class Functions:
    def __init__(self, patches: Patches, zonemq: Zonemq, calls: AsyncCalls, lines: Lines) -> None:
        self._zonemq, self._calls, self._lines = zonemq, calls, lines
        self._slots = asyncio.Semaphore(CALLS_OF_TOPICS_AT_ONCE)
        patches.replace("services.lambda_svc", "_execute_function_dispatch")(self._dispatch)
        patches.replace("core.lambda_runtime", "execution_credentials")(self._credentials)

    def _dispatch(self, run: Callable[..., Json], function: Json, config: Json, *call: Any) -> Json:
        result = runtimes.as_in_lambda(run(function, config, *call))
        if result.get("error") and not IS_ERROR_REPORTED.get():
            error = result.get("body")
            if isinstance(error, dict) and "errorMessage" in error:
                error = f"{error.get('errorType', 'Error')}: {error['errorMessage']}"
            self._lines.warn(f"the function {config['FunctionName']} has failed: {error}")
        return result

    def _credentials(self, original: Callable[[Json], Json], config: Json) -> Json:
        """A cluster that requires signatures knows no roles, so its functions get its key."""
        variables = original(config)
        key, secret = self._zonemq.key_of(variables["AWS_ACCESS_KEY_ID"])
        return variables | {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret}

    async def use_address(self, _path: str, _headers: Json, body: bytes) -> Response:
        """`zonemq with` names its regional address, which exists only once the cluster is ready."""
        self._zonemq.regional = url = json.loads(body)
        port = str(urllib.parse.urlsplit(url).port)
        os.environ.update(AWS_ENDPOINT_URL=url, GATEWAY_PORT=port)
        if resources := imported_service("cloudformation.custom_resource"):
            resources._PORT = port
        if functions := imported_service("lambda_svc"):
            from ministack.core import lambda_runtime  # noqa: PLC0415

            # The stacks of init scripts have given their functions the URLs of queues at one node.
            of_node = "|".join(re.escape(it) for it in self._zonemq.nodes)
            for function in functions._functions.all_values():
                variables = (function["config"].get("Environment") or {}).get("Variables") or {}
                for name, value in variables.items():
                    variables[name] = re.sub(rf"(?:{of_node})\b", url, str(value))
            # The functions that init scripts have called still run, with the old address.
            await asyncio.to_thread(lambda_runtime.reset)
        return Response.of(200, {})

    async def notify(self, arn: str, headers: Json, body: bytes) -> Response:
        """A node posts a message of a topic. As on AWS, Lambda then retries a failed call."""
        if headers.get("x-amz-sns-message-type") != "Notification":
            return Response.of(200, {})
        event = topic_event(headers["x-amz-sns-subscription-arn"], json.loads(body))
        if not (function := find(arn)):
            return Response.of(404, {"message": f"there is no function {arn}"})
        try:
            await asyncio.wait_for(self._slots.acquire(), SLOT_TIMEOUT_SECONDS)
        # In Python 3.10, this is not the built-in error.
        except asyncio.TimeoutError:  # noqa: UP041
            return Response.of(429, {"message": "all functions are busy"})
        loop = asyncio.get_running_loop()
        self._calls.start(function, event, lambda: loop.call_soon_threadsafe(self._slots.release))
        return Response.of(202, {})
