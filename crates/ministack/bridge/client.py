"""Calls SQS, SNS and the metrics of queues in zonemq, through their public APIs.

botocore only validates and encodes the requests, and parses the responses. Its clients would also
resolve endpoints, sign and emit events, which takes most of the time of a call.
"""

import asyncio
import contextlib
import functools
import json
import time
import urllib.request
from collections.abc import Iterator
from typing import Any, NamedTuple

from ministack.core.responses import get_account_id, get_region

# The bridge's user agents. Chaos affects neither of them, and the figures of a scenario count
# only the requests of the first.
AGENT_OF_MESSAGES = "zonemq-bridge"
AGENT_OF_SETTINGS = "zonemq-bridge-settings"
# Longer than a node takes to give up by itself, so only a node that hangs causes a timeout.
TIMEOUT_SECONDS = 8
RETRY_FOR_SECONDS = 60
# Retries in MiniStack's event loop end sooner, because they block all of its other calls.
RETRY_FOR_IN_LOOP_SECONDS = 2
RETRY_SECONDS = 0.2
# A cluster with MiniStack checks no signatures. An access key of twelve digits names its account.
AUTHORIZATION = (
    "AWS4-HMAC-SHA256 Credential={}/20260101/{}/{}/aws4_request, SignedHeaders=host, Signature=0"
)
FORM = {"content-type": "application/x-www-form-urlencoded"}
THROTTLED = ("RequestThrottled", "Throttling")

Json = dict[str, Any]


class Scope(NamedTuple):
    """An account and a region. Both zonemq and MiniStack keep resources apart by these."""

    account: str
    region: str

    @staticmethod
    def current() -> "Scope":
        """The scope of the call or stack on which MiniStack is working."""
        return Scope(get_account_id(), get_region())

    @staticmethod
    def of(arn: str) -> "Scope":
        """The scope in an ARN. Other text gets the current scope, and zonemq then refuses it."""
        parts = arn.split(":")
        return Scope(parts[4], parts[3]) if len(parts) > 5 else Scope.current()


def name_in(arn_or_url: str) -> str:
    return arn_or_url.rpartition("/")[2].rpartition(":")[2]


def url_of_queue(arn: str) -> str:
    """The URL of a queue. Its host is arbitrary, because zonemq ignores it."""
    return f"http://localhost/{Scope.of(arn).account}/{name_in(arn)}"


class UnavailableError(Exception):
    """The request can succeed later, and may have had its effect."""


class NotConnectedError(UnavailableError):
    """Nothing listens at the address."""


class RefusedError(Exception):
    """The request has had no effect, and would fail again."""

    def __init__(self, code: str, message: str, status: int = 400, kind: str = "") -> None:
        super().__init__(message or code)
        # MiniStack expects these three attributes, which its own errors have.
        self.code, self.message, self.status = code, message, status
        # The name of the exception in SDKs.
        self.kind = kind or code
        self.is_missing = any(it in code for it in ("NonExistent", "DoesNotExist", "NotFound"))


@contextlib.contextmanager
def unless_missing() -> Iterator[None]:
    """Ignores the refusal of a resource that does not exist."""
    try:
        yield
    except RefusedError as error:
        if not error.is_missing:
            raise


class Call(NamedTuple):
    scope: Scope
    service: str
    operation: str
    parameters: Json

    def is_of_deployment(self) -> bool:
        has_messages = "message" in self.operation or "publish" in self.operation
        # A bucket sends a test event when it is deployed, which must not start a scenario's clock.
        body = self.parameters.get("MessageBody") or self.parameters.get("Message") or ""
        return not has_messages or '"s3:TestEvent"' in str(body)


@functools.cache
def operations_of(service: str) -> Json:
    """The models of a service's operations, by names such as `send_message`."""
    # botocore is imported on first use, so users of buckets and tables need not wait for it.
    from botocore import loaders, model, xform_name  # noqa: PLC0415

    found = model.ServiceModel(loaders.Loader().load_service_model(service, "service-2"))
    return {xform_name(it): found.operation_model(it) for it in found.operation_names}


@functools.cache
def connections_to(url: str) -> Any:
    import urllib3  # noqa: PLC0415

    return urllib3.connection_from_url(url, maxsize=256, retries=False)


def post(url: str, path: str, headers: Json, body: Any, timeout: int) -> Any:
    from urllib3 import exceptions  # noqa: PLC0415

    try:
        return connections_to(url).urlopen("POST", path, body, headers, timeout=timeout)
    except exceptions.HTTPError as error:
        is_closed = isinstance(error, exceptions.NewConnectionError)
        kind = NotConnectedError if is_closed else UnavailableError
        raise kind(f"zonemq is unavailable: {error}") from error


def headers_of(scope: Scope, service: str, agent: str) -> Json:
    return {"authorization": AUTHORIZATION.format(*scope, service), "user-agent": agent}


def send(url: str, call: Call, timeout: int) -> Json:
    from botocore import parsers, serialize, utils  # noqa: PLC0415

    if not (operation := operations_of(call.service).get(call.operation)):
        raise RefusedError("InvalidParameter", f"{call.service} has no action {call.operation}")
    service = operation.service_model
    agent = AGENT_OF_SETTINGS if call.is_of_deployment() else AGENT_OF_MESSAGES
    try:
        utils.validate_region_name(call.scope.region)
        serializer = serialize.create_serializer(service.resolved_protocol)
        request = serializer.serialize_to_request(call.parameters, operation)
        if isinstance(body := request["body"], dict):
            body = utils.percent_encode_sequence(body)
        headers = request["headers"] | headers_of(call.scope, service.signing_name, agent)
        timeout += call.parameters.get("WaitTimeSeconds", 0)
        response = post(url, request["url_path"], headers, body, timeout)
        parts = {"status_code": response.status, "headers": response.headers, "body": response.data}
        parser = parsers.create_parser(service.resolved_protocol)
        result: Json = parser.parse(parts, operation.output_shape)
    except UnavailableError:
        raise
    except Exception as error:
        # No request can be made of these values, such as half an emoji or an invalid region.
        raise RefusedError("InvalidParameter", str(error)) from error
    if response.status >= 300:
        code, message = (result["Error"].get(it, "") for it in ("Code", "Message"))
        if response.status >= 500 or code in THROTTLED:
            raise UnavailableError(f"zonemq is unavailable: {message}")
        shape = service.shape_for_error_code(result["Error"].get("QueryErrorCode", code))
        raise RefusedError(code, message, response.status, shape.name if shape else "ClientError")
    result.pop("ResponseMetadata", None)
    return result


class Zonemq:
    """Calls the regional address, and the nodes in turn if there is none or nothing listens."""

    def __init__(self, settings: Json) -> None:
        self.regional: str | None = settings["regional"]
        self.nodes: list[str] = settings["nodes"]
        self._node = 0

    def call(
        self, service: str, operation: str, at: Scope | None = None, **parameters: Any
    ) -> Json:
        """Repeats the call while zonemq is unavailable, for as long as this thread may wait."""
        try:
            asyncio.get_running_loop()
            retry_for = RETRY_FOR_IN_LOOP_SECONDS
        except RuntimeError:
            retry_for = RETRY_FOR_SECONDS
        call = Call(at or Scope.current(), service, operation, parameters)
        deadline = time.monotonic() + retry_for
        while True:
            try:
                return self.attempt(call, min(retry_for, TIMEOUT_SECONDS))
            except UnavailableError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(RETRY_SECONDS)

    def post_form(self, service: str, form: bytes) -> tuple[int, Json, bytes]:
        """Passes on a call of the Query protocol. Its signature names the scope."""
        headers = FORM | headers_of(Scope.current(), service, AGENT_OF_MESSAGES)
        url = self.regional or self.nodes[self._node]
        try:
            response = post(url, "/", headers, form, TIMEOUT_SECONDS)
        except UnavailableError:
            return 503, {}, b'{"message":"Service Unavailable"}'
        return response.status, {"Content-Type": "text/xml"}, response.data

    def ask(self, path: str, body: Json | None = None) -> bytes:
        """Requests a path such as `/admin/functions` once, with POST if there is a body."""
        headers = {"content-type": "application/json"} if body else {}
        url, data = self.regional or self.nodes[self._node], body and json.dumps(body).encode()
        request = urllib.request.Request(url + path, data or None, headers)
        with urllib.request.urlopen(request, timeout=RETRY_FOR_IN_LOOP_SECONDS) as response:
            return bytes(response.read())

    def pages(self, service: str, operation: str, member: str, **parameters: Any) -> Iterator[Any]:
        """The items of all pages of a list."""
        while True:
            page = self.call(service, operation, **parameters)
            yield from page.get(member, [])
            if not page.get("NextToken"):
                return
            parameters["NextToken"] = page["NextToken"]

    def attempt(self, call: Call, timeout: int = TIMEOUT_SECONDS) -> Json:
        if regional := self.regional:
            with contextlib.suppress(NotConnectedError):
                return send(regional, call, timeout)
        node = self._node
        try:
            return send(self.nodes[node], call, timeout)
        except UnavailableError:
            self._node = (node + 1) % len(self.nodes)
            raise
