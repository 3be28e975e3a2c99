"""The proxy in front of MiniStack. zonemq opens a connection for each request.

It reads the head of a request, lets the mirror catch up, and then copies bytes in both directions,
so a body of any size streams through.
"""

import contextlib
import http.client
import io
import os
import re
import socket
import threading
import urllib.parse
from typing import NamedTuple, NoReturn

from clients import Scope
from mirror import Mirror

# zonemq calls this path during `POST /admin/reset`.
RESET_OF_ZONEMQ = "/_zonemq/reset"
RESET_OF_MINISTACK = "/_ministack/reset"
CHUNK_BYTES = 256 << 10
MAX_HEAD_BYTES = 1 << 20
SIGNATURE = re.compile(r"Credential=([^/\s]+)/\d{8}/([a-z0-9-]{1,40})/([\w-]+)/")
OLD_SIGNATURE = re.compile(r"(?:AWSAccessKeyId=|(?i:authorization): AWS )(\d{12})\b")


class Head(NamedTuple):
    """What the bridge needs to know of a request. Without a signature, it has no service."""

    method: str
    path: str
    host: str
    scope: Scope
    service: str | None

    def resets_ministack(self) -> bool:
        return (self.method, self.path) == ("POST", RESET_OF_MINISTACK)

    def changes_the_mirror(self) -> bool:
        is_mapping = self.service == "lambda" and "/event-source-mappings" in self.path
        return self.service == "cloudformation" or is_mapping or self.resets_ministack()


def parse(head: bytes, default: Scope) -> Head:
    text = head.decode("latin-1")
    method, _, rest = text.partition(" ")
    host = re.search(r"(?im)^host: *([\w.:\[\]-]+)", text)
    named = (method, re.split(r"[ ?]", rest)[0], host[1] if host else "localhost")
    if found := SIGNATURE.search(urllib.parse.unquote(text)):
        key, region, service = found.groups()
        account = key if re.fullmatch(r"\d{12}", key) else default.account
        return Head(*named, Scope(account, region), service)
    found = OLD_SIGNATURE.search(text)
    return Head(*named, default._replace(account=found[1]) if found else default, None)


def copy(source: socket.socket, target: socket.socket) -> None:
    """Until the source ends, or either side fails."""
    with contextlib.suppress(OSError):
        while chunk := source.recv(CHUNK_BYTES):
            target.sendall(chunk)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def response(status: int, headers: list[tuple[str, str]], body: bytes) -> bytes:
    framing = ("content-length", "transfer-encoding", "connection")
    text = io.StringIO()
    text.write(f"HTTP/1.1 {status} {http.client.responses.get(status, '')}\r\n")
    text.writelines(f"{name}: {it}\r\n" for name, it in headers if name.lower() not in framing)
    text.write(f"content-length: {len(body)}\r\nconnection: close\r\n\r\n")
    return text.getvalue().encode("latin-1") + body


UNAVAILABLE = response(
    503,
    [("content-type", "text/xml")],
    b"<ErrorResponse><Error><Type>Receiver</Type><Code>ServiceUnavailable</Code><Message>"
    b"MiniStack has executed this call, but zonemq is unavailable, and lags behind"
    b"</Message></Error></ErrorResponse>",
)


class Proxy:
    def __init__(self, ministack: tuple[str, int], mirror: Mirror, default: Scope) -> None:
        self._ministack, self._mirror, self._default = ministack, mirror, default

    def serve(self, listener: socket.socket) -> NoReturn:
        """zonemq limits the connections, and so the threads."""
        while True:
            with contextlib.suppress(ConnectionError):
                client, _ = listener.accept()
                threading.Thread(target=self._handle, args=[client], daemon=True).start()

    def _handle(self, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError, http.client.HTTPException):
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            start = b""
            while b"\r\n\r\n" not in start:
                chunk = client.recv(CHUNK_BYTES)
                if not chunk or len(start) > MAX_HEAD_BYTES:
                    return
                start += chunk
            head = parse(start.partition(b"\r\n\r\n")[0], self._default)
            if head.method == "POST" and head.path in (RESET_OF_ZONEMQ, RESET_OF_MINISTACK):
                is_done = self._mirror.reset()
                if head.path == RESET_OF_ZONEMQ or not is_done:
                    client.sendall(response(200, [], b"{}") if is_done else UNAVAILABLE)
                    return
            elif head.method not in ("GET", "HEAD") or head.service not in ("s3", None):
                # Without a signature, the region of a bucket is not known.
                self._mirror.update(head.scope, of_all=head.service is None)
            self._exchange(client, start, head)

    def _exchange(self, client: socket.socket, start: bytes, head: Head) -> None:
        with socket.create_connection(self._ministack) as ministack:
            ministack.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            ministack.sendall(start)
            request = threading.Thread(target=copy, args=[client, ministack], daemon=True)
            request.start()
            try:
                if head.changes_the_mirror():
                    client.sendall(self._after_the_mirror(ministack, head))
                else:
                    copy(ministack, client)
            finally:
                with contextlib.suppress(OSError):
                    client.shutdown(socket.SHUT_RDWR)
                request.join()

    def _after_the_mirror(self, ministack: socket.socket, head: Head) -> bytes:
        """A client that is told of a complete stack must find its queues."""
        with http.client.HTTPResponse(ministack, method=head.method) as answer:
            answer.begin()
            body = answer.read()
        # A round during MiniStack's reset has made shadows that are gone now.
        mirror = self._mirror
        if not (mirror.reset() if head.resets_ministack() else mirror.copy_stacks(head.scope)):
            return UNAVAILABLE
        # As in zonemq's own responses, a queue URL begins with the address that was called.
        of_queue = rf"http://localhost:{os.environ['GATEWAY_PORT']}(?=/\d{{12}}/)"
        body = re.sub(of_queue.encode(), f"http://{head.host}".encode(), body)
        return response(answer.status, answer.getheaders(), body)
