"""The orderly stop, which loses nothing that was acknowledged, or reports the loss.

It refuses new calls, lets the open ones finish, saves the state, and then empties the outbox. In
this order, each event of a saved change has been posted before the outbox is found empty. Events
that no majority of nodes takes are saved for the next start.
"""

import asyncio
import json
import pathlib
import threading
from collections.abc import Awaitable, Callable

import state_file
from call_queues import CallQueues, are_stored
from client import Call, Json, Scope
from gate import Receive, Response, Send
from outbox import DEAD_LETTER_QUEUE, Event, Outbox, Receipt
from state import LoadError, State

OPEN_CALLS_SECONDS = 3
REFUSAL = Response.of(503, {"message": "MiniStack is stopping."})


class UnsentEvents:
    """The file with the events that a stop has left in the outbox. Old files must load."""

    def __init__(self, folder: str) -> None:
        self._file = pathlib.Path(folder, "events.json")
        self._removal: asyncio.Task[None] | None = None

    def post(self, outbox: Outbox, queues: CallQueues) -> None:
        """Posts the saved events. The file stays until all are sent, so a crash loses none."""
        try:
            saved = json.loads(self._file.read_bytes(), object_hook=state_file.unwrapped)
            sent = []
            for target, dead_letter_queue, (scope, *call) in saved:
                token, sender = DEAD_LETTER_QUEUE.set(dead_letter_queue), queues.sender_for(target)
                sent.append(outbox.post(target, Call(Scope(*scope), *call), sender))
                DEAD_LETTER_QUEUE.reset(token)
        except FileNotFoundError:
            return
        except (OSError, TypeError, ValueError) as error:
            why = f"{self._file} cannot be loaded: {error}. To start without its events, remove it"
            raise LoadError(why) from error
        self._removal = asyncio.create_task(self._remove_after(sent))

    async def _remove_after(self, sent: list[Receipt]) -> None:
        await are_stored(sent)
        self._file.unlink()

    def save(self, events: list[tuple[str, Event]]) -> None:
        if self._removal:
            self._removal.cancel()
        if events:
            saved = [(target, it.dead_letter_queue, it.call) for target, it in events]
            state_file.write_beside(self._file, state_file.as_json(saved)).replace(self._file)
        else:
            self._file.unlink(missing_ok=True)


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

    async def run(self, state: State | None, outbox: Outbox, unsent: UnsentEvents | None) -> str:
        """Stops in order. Returns a description of the lost data, or an empty string."""
        self._has_begun.set()
        if self._open_calls:
            await asyncio.wait(self._open_calls, timeout=OPEN_CALLS_SECONDS)
        self._is_saving, losses = True, []
        # Saving is tried twice, because the forked child can inherit a lock and fail.
        if state and not (await state.save() or await state.save()):
            losses.append("its state could not be saved, so its last changes are lost")
        stuck = await asyncio.to_thread(outbox.flush)
        lost = f"{len(stuck)} of its events are lost, because no majority of nodes took them"
        try:
            if unsent:
                unsent.save(stuck)
            elif stuck:
                losses.append(lost)
        except OSError as error:
            losses.append(f"{lost}, and they could not be saved: {error}")
        if text := "; ".join(losses):
            self._losses.write_text(text)
        else:
            self._losses.unlink(missing_ok=True)
        return text
