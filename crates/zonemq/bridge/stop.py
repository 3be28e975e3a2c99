"""The orderly stop, which loses nothing that was acknowledged, or says what it has lost.

It refuses new calls, lets the open ones finish, saves the state, and then empties the outbox. In
this order, each event of a saved change has been posted before the outbox is found empty.
"""

import asyncio
import pathlib
import threading
from collections.abc import Awaitable, Callable

from client import Json
from gate import Receive, Response, Send
from outbox import Outbox
from state import State

OPEN_CALLS_SECONDS = 3
REFUSAL = Response.of(503, {"message": "MiniStack is stopping."})


class Stop:
    """`zonemq down` reads the file `losses` when this process has ended, however it has."""

    def __init__(self, losses: str, has_begun: threading.Event) -> None:
        self._losses, self._has_begun = pathlib.Path(losses), has_begun
        self._open_calls: set[asyncio.Future[None]] = set()
        self._is_saving = False
        self._losses.write_text("it was ended early, so its last changes and events may be lost")

    async def admit(
        self, serve: Callable[..., Awaitable[None]], scope: Json, receive: Receive, send: Send
    ) -> None:
        async def send_unless_saving(part: Json) -> None:
            await (asyncio.Future() if self._is_saving else send(part))

        if self._has_begun.is_set():
            await REFUSAL.send_to(send)
            return
        self._open_calls.add(call := asyncio.get_running_loop().create_future())
        try:
            await serve(scope, receive, send_unless_saving)
        finally:
            self._open_calls.remove(call)
            call.set_result(None)

    async def run(self, state: State | None, outbox: Outbox) -> str:
        """Returns what is lost."""
        self._has_begun.set()
        if self._open_calls:
            await asyncio.wait(self._open_calls, timeout=OPEN_CALLS_SECONDS)
        self._is_saving, losses = True, []
        # The child of the first try can have inherited a lock.
        if state and not (await state.save() or await state.save()):
            losses.append("its state could not be saved, so its last changes are lost")
        if count := await asyncio.to_thread(outbox.flush):
            losses.append(f"{count} of its events are lost, because no majority of nodes took them")
        if text := "; ".join(losses):
            self._losses.write_text(text)
        else:
            self._losses.unlink(missing_ok=True)
        return text
