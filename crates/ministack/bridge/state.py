"""Saves MiniStack's state in the folder of a cluster that keeps its data, and loads it.

MiniStack itself saves only at an orderly end, into a file for each service, and starts empty if one
is damaged. Here, all services share one file, which is replaced atomically a few seconds after a
change. As in the background save of Redis, a forked child writes it, so that the state is that of
one moment, and calls need not wait. Objects and the code of functions have files of their own.

A save also holds the events that wait in the outbox at that moment. So a saved position of a
stream, or a saved end of an execution, is never ahead of the events that it has caused.
"""

import asyncio
import gc
import os
import pathlib
import signal
import time
import warnings
from collections.abc import Awaitable, Callable
from types import SimpleNamespace
from typing import Any, NoReturn

import state_file
from call_queues import CallQueues
from client import Json
from lines import Lines
from outbox import Event, Outbox
from patches import Patches, imported_service
from stacks import STACKS

PAUSE_SECONDS = 3
COMMIT_TIMEOUT_SECONDS = 240
# A child can inherit a lock that another thread has held, and would wait for it for ever. So it
# ends if it has done no work for this long.
CHILD_IDLE_SECONDS = 60
# Exit codes of the child.
WRITTEN, FAILED, UNCHANGED = 0, 1, 3
# The functions that change the state without a call.
CHANGES = {
    STACKS: "_add_event",
    "services.cloudwatch": "_record_history",
    "services.eventbridge": "_invoke_target",
    "services.s3": "_put_object",
    "services.stepfunctions": "_add_event",
}
# These services grow with each item or call of a function, and copy all of that for a save. The
# child needs no copy: they don't change what they return, and no other thread runs there.
LARGE_SERVICES = ("cloudwatch", "cloudwatch_logs", "dynamodb")


class LoadError(Exception):
    pass


class State:
    def __init__(self, settings: Json, patches: Patches, outbox: Outbox, lines: Lines) -> None:
        self._file = pathlib.Path(settings["state"], "state.json")
        self._events = self._file.with_name("events.json")
        self._version, self._outbox, self._lines = settings["version"], outbox, lines
        # The number of possible changes so far, apart from the logs and metrics of functions.
        self.changes = 0
        self._may_have_changed = False
        self._loop, self._saving = asyncio.get_running_loop(), asyncio.Lock()
        # Saves are numbered. These are the last that has begun, and the last that has succeeded.
        self._begun = self._succeeded = 0
        self._app: Any = None
        # Callbacks that the child runs once the new file is in place.
        self._after_saving: list[Callable[[], None]] = []
        for module, name in CHANGES.items():
            patches.replace(module, name)(self._call_and_note_change)
        patches.replace("services.stepfunctions", "_start_execution")(self._call_and_note_change)
        patches.replace("services.lambda_svc", "_execute_function_dispatch")(self._call_function)
        patches.replace("services.eventbridge", "handle_request")(self._hold_response)
        patches.replace("app", "_handle_admin_reset")(self._reset)
        patches.replace("services.lambda_svc", "_prune_orphan_code_blobs")(self._prune_later)
        patches.after_import("services.dynamodb")(keep_streams)

    def note_change(self) -> None:
        self.changes += 1
        self._may_have_changed = True

    def _call_and_note_change(
        self, original: Callable[..., Any], *arguments: Any, **named: Any
    ) -> Any:
        try:
            return original(*arguments, **named)
        finally:
            self.note_change()

    def _call_function(self, original: Callable[..., Any], *arguments: Any) -> Any:
        try:
            return original(*arguments)
        finally:
            self._may_have_changed = True

    async def _hold_response(self, original: Callable[..., Awaitable[Any]], *request: Any) -> Any:
        """Acknowledges events once zonemq has them, since nothing else holds them."""
        response = await original(*request)
        if request[2].get("x-amz-target", "").endswith(".PutEvents"):
            await asyncio.to_thread(self._outbox.catch_up)
        return response

    async def _reset(self, original: Callable[..., Awaitable[Any]], *request: Any) -> Any:
        """Saves the state after a reset, so that a crash cannot bring deleted data back."""
        response = await original(*request)
        if response and not await self.save():
            return 503, {}, b"the empty state was not saved"
        return response

    def _prune_later(self, prune: Callable[[set[str]], None], referenced: set[str]) -> None:
        """Deletes unused code only after the next save, since the old file still refers to it."""
        self._after_saving.append(lambda: prune(referenced))

    def load(self, app: Any) -> None:
        self._app = app
        # The state holds no garbage, and the collector would search it again and again as it grows.
        gc.disable()
        try:
            for key, state in state_file.read(self._file, self._version).items():
                app._get_module(app._state_map[key]).load_persisted_state(state)
        except Exception as error:
            if isinstance(error, FileNotFoundError) and not self._file.exists():
                return
            why = f"{self._file} cannot be loaded, and is left as it is: {error}"
            raise LoadError(f"{why}. To start without it, remove {self._file.parent}") from error
        finally:
            gc.freeze()
            gc.enable()
        if cloudformation := imported_service("cloudformation"):
            for stack in cloudformation._stacks.all_values():
                end_operation(stack)

    def post_saved_events(self, queues: CallQueues) -> None:
        """Their file stays until the next save, so a crash loses none."""
        try:
            state_file.post_events(self._events, self._outbox, queues)
            self._may_have_changed = True
        except FileNotFoundError:
            return
        except (OSError, TypeError, ValueError) as error:
            why = f"{self._events} cannot be loaded: {error}. To start without its events"
            raise LoadError(f"{why}, remove it") from error

    def save_events(self, events: list[tuple[str, Event]]) -> None:
        state_file.write_events(self._events, events)

    def commit(self) -> bool:
        """Blocks this thread until all changes so far, and their events, outlast a crash."""
        self._outbox.catch_up()
        deadline = time.monotonic() + COMMIT_TIMEOUT_SECONDS
        while not asyncio.run_coroutine_threadsafe(self.save(), self._loop).result():
            if time.monotonic() > deadline:
                return False
            time.sleep(PAUSE_SECONDS)
        return True

    async def keep_saved(self) -> NoReturn:
        while True:
            await asyncio.sleep(PAUSE_SECONDS)
            if self._may_have_changed:
                await self.save()

    async def save(self) -> bool:
        """Waits for a save that begins after this call. Callers share it, as in a group commit."""
        needed = self._begun + 1
        async with self._saving:
            return self._succeeded >= needed or await self._save()

    async def save_for_the_last_time(self) -> bool:
        """Leaves the file of events to the caller. Tries twice, as a child can inherit a lock."""
        await self._saving.acquire()
        return await self._save(with_events=False) or await self._save(with_events=False)

    async def _save(self, *, with_events: bool = True) -> bool:
        """Saves in a child process, forked in the event loop, where no call is half done."""
        self._may_have_changed, parent, code = False, os.getpid(), FAILED
        self._begun += 1
        try:
            with warnings.catch_warnings(), self._outbox.unsent() as events:
                # Python warns of a fork beside threads, against which the child has its timeout.
                warnings.simplefilter("ignore", DeprecationWarning)
                if (child := os.fork()) == 0:
                    self._write_and_exit(parent, events if with_events else None)
            code = os.waitstatus_to_exitcode((await asyncio.to_thread(os.waitpid, child, 0))[1])
        except OSError as error:
            self._lines.warn(f"the state of MiniStack is not saved: {error}")
        # A change can have consequences in other threads, so saving goes on until it finds none.
        self._may_have_changed |= code != UNCHANGED or bool(events)
        if code in (WRITTEN, UNCHANGED):
            self._succeeded = self._begun
        return self._succeeded == self._begun

    def _write_and_exit(self, parent: int, events: list[tuple[str, Event]] | None) -> NoReturn:
        code = FAILED
        try:
            end_when_idle()
            code = self._write(parent, events)
        except Exception as error:
            Lines().warn(f"the state of MiniStack is not saved: {error!r}")
        finally:
            os._exit(code)

    def _write(self, parent: int, events: list[tuple[str, Event]] | None) -> int:
        gc.disable()
        for module in filter(None, map(imported_service, LARGE_SERVICES)):
            module.copy = SimpleNamespace(deepcopy=lambda it: it)
        states = {key: get() for key, get in self._app._build_persistence_save_dict().items()}
        services = {key: it for key, it in states.items() if it is not None}
        text = state_file.encode(services, self._version)
        is_unchanged = self._file.exists() and self._file.read_bytes() == text
        new = None if is_unchanged else state_file.write_beside(self._file, text)
        # If the parent was killed, the next process may already have loaded the old files.
        if os.getppid() != parent:
            return FAILED
        if events is not None:
            self.save_events(events)
        if not new:
            return UNCHANGED
        new.replace(self._file)
        os.fsync(os.open(self._file.parent, os.O_RDONLY))
        for step in self._after_saving:
            step()
        return WRITTEN


def end_when_idle(worked: float = -1) -> None:
    """Ends this process once it stops using the CPU. `worked` is its CPU time at the last check."""
    if time.process_time() - worked < 0.01:
        os._exit(FAILED)
    worked = time.process_time()
    signal.signal(signal.SIGALRM, lambda *_: end_when_idle(worked))
    signal.alarm(CHILD_IDLE_SECONDS)


def keep_streams(dynamodb: Any) -> None:
    """Adds the records of streams to the saved state.

    MiniStack saves only the positions of their readers, which would then skip new changes.
    """
    stores = {"stream_records": dynamodb._stream_records, "trimmed": dynamodb._stream_trimmed}
    get, load = dynamodb.get_state, dynamodb.load_persisted_state

    def load_with_streams(state: Json) -> None:
        for name, store in stores.items():
            store.update(state[name])
        load(state)

    dynamodb.get_state = lambda: get() | stores
    dynamodb.load_persisted_state = load_with_streams


def end_operation(stack: Json) -> None:
    """Ends the interrupted operation of a stack, which could otherwise never be deleted."""
    status = stack["StackStatus"]
    if status.endswith("_CLEANUP_IN_PROGRESS"):
        stack["StackStatus"] = status.removesuffix("_CLEANUP_IN_PROGRESS")
    elif status.endswith("_IN_PROGRESS") and status != "REVIEW_IN_PROGRESS":
        stack["StackStatus"] = status.replace("_IN_PROGRESS", "_FAILED")
        stack["StackStatusReason"] = "MiniStack has ended during this operation"
