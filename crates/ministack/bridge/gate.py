"""The ASGI application in front of MiniStack's, which admits only zonemq.

Any web page can send requests to a port of this machine, and MiniStack runs code for its callers.
So a call needs a secret, which zonemq adds after its own checks. The bridge's own paths need the
secret in another header, which zonemq never adds to the call of a client.
"""

import hmac
import json
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, NamedTuple

from client import Json

OWN_PATHS = "/_zonemq/"
HEADER_OF_CALLS = b"x-zonemq-passed-on"
HEADER_OF_OWN_PATHS = b"x-zonemq-secret"

Receive = Callable[[], Awaitable[Json]]
Send = Callable[[Json], Awaitable[None]]


class Response(NamedTuple):
    status: int
    body: bytes
    headers: Mapping[str, str]

    @staticmethod
    def of(status: int, value: Any) -> "Response":
        return Response(status, json.dumps(value).encode(), {})

    async def send_to(self, send: Send) -> None:
        headers = {"content-type": "application/json", "content-length": str(len(self.body))}
        listed = [(name.encode(), it.encode()) for name, it in {**headers, **self.headers}.items()]
        await send({"type": "http.response.start", "status": self.status, "headers": listed})
        await send({"type": "http.response.body", "body": self.body})


# A handler of one of the bridge's paths. It gets the rest of the path, the headers and the body.
Route = Callable[[str, Json, bytes], Awaitable[Response]]
REFUSAL = Response.of(403, {"message": "Call other services at the address of zonemq."})


class Gate:
    def __init__(
        self, secret: str, routes: dict[str, Route], ministack: Callable[..., Awaitable[None]]
    ) -> None:
        self._secret, self._routes, self._ministack = secret.encode(), routes, ministack

    async def __call__(self, scope: Json, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            await self._ministack(scope, receive, send)
        elif scope["type"] == "websocket":
            await send({"type": "websocket.close"})
        elif scope["path"].startswith(OWN_PATHS):
            await (await self._answer(scope, receive)).send_to(send)
        # HTTP/2 needs no secret: zonemq does not pass it on, Kinesis needs it, and browsers use it
        # only with TLS.
        elif self._has_secret(scope, HEADER_OF_CALLS) or scope["http_version"] == "2":
            # The secret is removed, because MiniStack passes headers on to functions and callers.
            scope["headers"] = [it for it in scope["headers"] if it[0] != HEADER_OF_CALLS]
            await self._ministack(scope, receive, send)
        else:
            await REFUSAL.send_to(send)

    def _has_secret(self, scope: Json, header: bytes) -> bool:
        return hmac.compare_digest(dict(scope["headers"]).get(header, b""), self._secret)

    async def _answer(self, scope: Json, receive: Receive) -> Response:
        name, _, rest = scope["path"].removeprefix(OWN_PATHS).partition("/")
        if name not in self._routes or not self._has_secret(scope, HEADER_OF_OWN_PATHS):
            return REFUSAL
        body = bytearray()
        while True:
            part = await receive()
            body += part.get("body", b"")
            if not part.get("more_body"):
                break
        headers = {name.decode(): it.decode("latin-1") for name, it in scope["headers"]}
        return await self._routes[name](rest, headers, bytes(body))
