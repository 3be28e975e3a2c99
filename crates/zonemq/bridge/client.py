"""Calls SQS, SNS and the metrics of queues in zonemq, through their public APIs."""

import asyncio
import contextlib
import json
import threading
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
SECRET = "zonemq"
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


class Zonemq:
    """Calls the regional address, and the nodes in turn if there is none or nothing listens."""

    def __init__(self, settings: Json) -> None:
        self.regional: str | None = settings["regional"]
        self.nodes: list[str] = settings["nodes"]
        self._node = 0
        self._session: Any = None
        self._clients: dict[tuple[object, ...], Any] = {}
        self._clients_lock = threading.Lock()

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
        from botocore import auth, awsrequest, credentials, exceptions, httpsession  # noqa: PLC0415

        url, (account, region) = self.regional or self.nodes[self._node], Scope.current()
        request = awsrequest.AWSRequest("POST", url, FORM | {"user-agent": AGENT_OF_MESSAGES}, form)
        auth.SigV4Auth(credentials.Credentials(account, SECRET), service, region).add_auth(request)
        try:
            response = httpsession.URLLib3Session(timeout=TIMEOUT_SECONDS).send(request.prepare())
        except exceptions.BotoCoreError:
            return 503, {}, b'{"message":"Service Unavailable"}'
        return response.status_code, {"Content-Type": "text/xml"}, response.content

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
                return self._send(regional, call, timeout)
        node = self._node
        try:
            return self._send(self.nodes[node], call, timeout)
        except UnavailableError:
            self._node = (node + 1) % len(self.nodes)
            raise

    def _send(self, url: str, call: Call, timeout: int) -> Json:
        # This import takes a third of a second, which users of buckets and tables need not pay.
        from botocore import exceptions  # noqa: PLC0415

        try:
            client = self._client(url, call, timeout + call.parameters.get("WaitTimeSeconds", 0))
            response: Json = getattr(client, call.operation)(**call.parameters)
        except exceptions.ClientError as error:
            code, message = (error.response["Error"].get(it, "") for it in ("Code", "Message"))
            status = error.response["ResponseMetadata"]["HTTPStatusCode"]
            if status >= 500 or code in THROTTLED:
                raise UnavailableError(f"zonemq is unavailable: {message}") from error
            raise RefusedError(code, message, status, type(error).__name__) from error
        except exceptions.EndpointConnectionError as error:
            raise NotConnectedError(f"zonemq is unavailable: {error}") from error
        except (exceptions.ConnectionError, exceptions.HTTPClientError) as error:
            raise UnavailableError(f"zonemq is unavailable: {error}") from error
        except Exception as error:
            # No request can be made of these values, such as half an emoji or an invalid region.
            raise RefusedError("InvalidParameter", str(error)) from error
        del response["ResponseMetadata"]
        return response

    def _client(self, url: str, call: Call, timeout: int) -> Any:
        from botocore.config import Config  # noqa: PLC0415
        from botocore.session import Session  # noqa: PLC0415

        agent = AGENT_OF_SETTINGS if call.is_of_deployment() else AGENT_OF_MESSAGES
        identity = (url, call.scope, call.service, agent, timeout)
        with self._clients_lock:
            if identity not in self._clients:
                self._session = self._session or Session()
                self._clients[identity] = self._session.create_client(
                    call.service,
                    call.scope.region,
                    endpoint_url=url,
                    aws_access_key_id=call.scope.account,
                    aws_secret_access_key=SECRET,
                    config=Config(
                        user_agent=agent,
                        retries={"total_max_attempts": 1},
                        connect_timeout=timeout,
                        read_timeout=timeout,
                        max_pool_connections=256,
                    ),
                )
            return self._clients[identity]
