"""Clients for the public APIs of zonemq and of MiniStack."""

import contextlib
import os
import threading
from collections.abc import Iterator
from typing import Any, NamedTuple

import botocore.session
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, InvalidRegionError, ParamValidationError
from botocore.parsers import ResponseParserError

# zonemq spares the requests with this header from chaos, and does not count them.
USER_AGENT = "zonemq-bridge"
# Longer than a node takes to give up by itself. Only a node that hangs runs into it.
ZONEMQ_TIMEOUT_SECONDS = 8
MINISTACK_TIMEOUT_SECONDS = 120
THROTTLED = ("RequestThrottled", "Throttling")

Json = dict[str, Any]


def is_offered(service: str) -> bool:
    """MiniStack has all services, unless the variable names some."""
    named = os.environ.get("SERVICES", "")
    return not named or service in named.split(",")


class Scope(NamedTuple):
    """Both servers keep the queues and topics of each account and region apart."""

    account: str
    region: str

    def queue_arn(self, name: str) -> str:
        partitions = {"cn-": "aws-cn", "us-gov-": "aws-us-gov"}
        named = (it for start, it in partitions.items() if self.region.startswith(start))
        return f"arn:{next(named, 'aws')}:sqs:{self.region}:{self.account}:{name}"

    def queue_url(self, name: str) -> str:
        """Both servers ignore the host."""
        return f"http://localhost/{self.account}/{name}"


class UnavailableError(Exception):
    """The request can succeed later, and may have had its effect."""


class RefusedError(Exception):
    """The request has had no effect, and would fail again."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message or code)
        self.is_missing = any(it in code for it in ("NonExistent", "DoesNotExist", "NotFound"))
        self.is_conflict = any(it in code for it in ("AlreadyExists", "NameExists"))


class Nodes:
    """The URLs of one server, with the position of the one that has answered last."""

    def __init__(self, urls: list[str], timeout: int) -> None:
        self.urls, self.timeout, self.current = urls, timeout, 0


class Server:
    """One of the two servers, as seen in one scope."""

    def __init__(self, clients: "Clients", scope: Scope, nodes: Nodes) -> None:
        self._clients, self._scope, self._nodes = clients, scope, nodes

    def call(self, service: str, operation: str, **parameters: Any) -> Json:
        """The server is unavailable only if each of its nodes is."""
        for _ in self._nodes.urls[1:]:
            with contextlib.suppress(UnavailableError):
                return self._call_once(service, operation, parameters)
        return self._call_once(service, operation, parameters)

    def _call_once(self, service: str, operation: str, parameters: Json) -> Json:
        nodes, node = self._nodes, self._nodes.current
        try:
            client = self._clients.client(service, self._scope, nodes.urls[node], nodes.timeout)
            response: Json = getattr(client, operation)(**parameters)
        except (ParamValidationError, InvalidRegionError, ResponseParserError) as error:
            raise RefusedError("InvalidParameter", str(error)) from error
        except (ClientError, BotoCoreError) as error:
            if isinstance(error, ClientError):
                code, message = (error.response["Error"].get(it, "") for it in ("Code", "Message"))
                status = error.response["ResponseMetadata"]["HTTPStatusCode"]
                if status < 500 and code not in THROTTLED:
                    raise RefusedError(code, message) from error
            nodes.current = (node + 1) % len(nodes.urls)
            raise UnavailableError(str(error)) from error
        return response

    def pages(self, service: str, operation: str, member: str, **parameters: Any) -> Iterator[Any]:
        """The items of all pages of a list."""
        while True:
            page = self.call(service, operation, **parameters)
            yield from page.get(member, [])
            if token := page.get("NextToken"):
                parameters["NextToken"] = token
            elif marker := page.get("NextMarker"):
                parameters["Marker"] = marker
            else:
                return

    def queue_names(self) -> set[str]:
        urls = self.pages("sqs", "list_queues", "QueueUrls", MaxResults=1000)
        return {url.rsplit("/", 1)[1] for url in urls}

    def topic_arns(self) -> set[str]:
        return {it["TopicArn"] for it in self.pages("sns", "list_topics", "Topics")}


class Clients:
    """Creates each client of botocore once."""

    def __init__(self, settings: Json, ministack_url: str) -> None:
        self.default_scope = Scope(settings["account"], settings["region"])
        self._zonemq = Nodes(settings["nodes"], ZONEMQ_TIMEOUT_SECONDS)
        self._key: tuple[str, str] = (settings["key"], settings["secret"])
        self._ministack = Nodes([ministack_url], MINISTACK_TIMEOUT_SECONDS)
        self._session = botocore.session.Session()
        self._clients: dict[tuple[str, Scope, str], Any] = {}
        self._lock = threading.Lock()

    def zonemq(self, scope: Scope) -> Server:
        return Server(self, scope, self._zonemq)

    def ministack(self, scope: Scope) -> Server:
        return Server(self, scope, self._ministack)

    def client(self, service: str, scope: Scope, url: str, timeout: int) -> Any:
        # For both servers, an access key of twelve digits names its account.
        is_default = scope.account == self.default_scope.account
        key, secret = self._key if is_default else (scope.account, "zonemq")
        with self._lock:
            if (service, scope, url) not in self._clients:
                config = Config(
                    user_agent=USER_AGENT,
                    retries={"total_max_attempts": 1},
                    connect_timeout=timeout,
                    read_timeout=timeout,
                    max_pool_connections=1024,
                )
                self._clients[service, scope, url] = self._session.create_client(
                    service,
                    scope.region,
                    endpoint_url=url,
                    aws_access_key_id=key,
                    aws_secret_access_key=secret,
                    config=config,
                )
            return self._clients[service, scope, url]
