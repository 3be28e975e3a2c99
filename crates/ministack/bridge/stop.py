"""The orderly stop, which loses nothing that was acknowledged, or reports the loss.

It refuses new calls, lets the open ones finish, saves the state, and then empties the outbox. In
this order, each event of a saved change has been posted before the outbox is found empty. Events
that no majority of nodes takes are saved for the next start.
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
    """Runs the stop, and keeps the file `losses`, which `zonemq down` reads after any end."""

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
        """Stops in order. Returns a description of the lost data, or an empty string."""
        self._has_begun.set()
        if self._open_calls:
            await asyncio.wait(self._open_calls, timeout=OPEN_CALLS_SECONDS)
        self._is_saving, losses = True, []
        if state and not await state.save_for_the_last_time():
            losses.append("its state could not be saved, so its last changes are lost")
        await asyncio.to_thread(outbox.flush)
        with outbox.unsent() as stuck:
            lost = f"{len(stuck)} of its events are lost, because no majority of nodes took them"
        try:
            if state:
                state.save_events(stuck)
            elif stuck:
                losses.append(lost)
        except OSError as error:
            losses.append(f"{lost}, and they could not be saved: {error}")
        if text := "; ".join(losses):
            self._losses.write_text(text)
        else:
            self._losses.unlink(missing_ok=True)
        return text
