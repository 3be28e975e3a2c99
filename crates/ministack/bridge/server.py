"""Puts the adapters into MiniStack, and serves it."""

import asyncio
import functools
import logging
import signal
import threading
from collections.abc import Awaitable, Callable
from typing import Any

from hypercorn.asyncio import serve
from hypercorn.config import Config

import api_queues
import apis
import custom_resources
import events
import kept_data
import pipe_targets
import refusals
import runtimes
import stack_queues
import stack_topics
import stacks
import stand_ins
import tasks
import views
from alarms import Alarms
from async_calls import AsyncCalls
from call_queues import CallQueues
from client import Json, Zonemq
from functions import Functions
from gate import Gate, Response, Route
from lines import Lines
from mappings import Mappings, Readers
from outbox import Outbox
from patches import Patches
from queue_pipes import QueuePipes
from state import State
from stop import REFUSAL, Stop
from streams import Streams
from targets import Targets


async def mark_unless_offered(dispatch: Callable[..., Awaitable[Any]], *request: object) -> Any:
    """Marks MiniStack's refusal of a service, which no SDK shows, so that zonemq replaces it."""
    status, headers, body = await dispatch(*request)
    if (
        status == 400
        and isinstance(body, bytes)
        and body.startswith(b'{"error": "Unsupported service')
    ):
        headers["x-zonemq-not-offered"] = "true"
    return status, headers, body


async def call_ministack(
    app: Callable[..., Awaitable[None]], stop: Stop, state: State | None, scope: Json, *ends: Any
) -> None:
    note = state.note_change if state and scope.get("method") not in ("GET", "HEAD") else object
    # The first note precedes the response, for a commit. The second follows the change.
    note()
    try:
        await (stop.admit(app, scope, *ends) if scope["type"] == "http" else app(scope, *ends))
    finally:
        note()


def install_adapters(
    patches: Patches, types: stacks.ResourceTypes, zonemq: Zonemq, outbox: Outbox, lines: Lines
) -> None:
    """Installs the adapters that need no route of the bridge."""
    stand_ins.install(patches, zonemq, outbox, lines)
    views.install(patches, zonemq)
    events.install(patches, zonemq, outbox)
    tasks.install(patches, zonemq)
    stacks.install(patches, zonemq)
    apis.install(patches, types)
    api_queues.install(patches, zonemq)
    stack_queues.install(patches, types, zonemq)
    stack_topics.install(types, zonemq)
    custom_resources.install(patches)
    runtimes.install(patches)
    Alarms(patches, types, zonemq, lines)
    Streams(patches, lines)
    kept_data.install(patches)
    # zonemq runs the init scripts, and MiniStack has no setting to leave them out.
    patches.replace("app", "_collect_scripts")(lambda *_: [])
    patches.replace("app", "_dispatch_service_request")(mark_unless_offered)


async def run(settings: Json, listener: int, lines: Lines) -> None:
    """Serves MiniStack until SIGTERM, and then stops it in order."""
    logging.basicConfig(level=logging.WARNING, handlers=[lines])
    patches, zonemq = Patches(), Zonemq(settings)
    outbox, types = Outbox(zonemq, lines), stacks.ResourceTypes(patches)
    install_adapters(patches, types, zonemq, outbox, lines)
    functions = Functions(patches, types, zonemq, lines)
    queues = CallQueues(patches, zonemq, outbox, lines)
    targets = Targets(outbox, queues)
    pipe_targets.install(patches, zonemq, targets, lines)
    calls, pipes = AsyncCalls(patches, targets, outbox, lines), QueuePipes(targets, outbox)
    state = State(settings, patches, outbox, lines) if settings["state"] else None
    mappings = Mappings(patches, types, zonemq, Readers(queues, calls, pipes, state), lines)
    executions = tasks.InterruptedExecutions(patches, lines)
    refusals.install(patches)
    from ministack import app  # noqa: PLC0415

    for name in [it for it in app.SERVICE_HANDLERS if it.startswith(tuple(settings["withheld"]))]:
        del app.SERVICE_HANDLERS[name]
    if state:
        state.load(app)
        apis.close_unguarded_routes()
        state.post_saved_events(queues)
        threading.Thread(target=queues.resume, daemon=True).start()
    signal_to_stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, signal_to_stop.set)
    stop = Stop(settings["losses"], functions.is_stopping)

    async def ready(*_request: object) -> Response:
        return Response.of(200, {})

    async def reset(*_request: object) -> Response:
        await asyncio.to_thread(outbox.reset)
        # An event can have created its queue again since the node deleted it.
        await asyncio.to_thread(queues.delete, list(queues.mappings))
        await mappings.until_stopped()
        # A crash must not bring the saved events back.
        return Response.of(200 if not state or await state.save() else 503, {})

    async def shorten_pauses(*_request: object) -> Response:
        calls.pause_seconds = 1
        return Response.of(200, {})

    async def poll(*request: Any) -> Response:
        # The triggers start last, so by now the functions of an execution can reach zonemq.
        executions.run_again()
        return await mappings.poll(*request)

    async def notify(*request: Any) -> Response:
        return REFUSAL if functions.is_stopping.is_set() else await queues.notify(*request)

    routes: dict[str, Route] = {
        "ready": ready,
        "reset": reset,
        "address": functions.use_address,
        "function": notify,
        "chaos": shorten_pauses,
        "mappings": poll,
        "mapping": mappings.invoke,
    }
    config = Config()
    config.bind, config.backlog = [f"fd://{listener}"], 1024
    config.errorlog = logging.getLogger("hypercorn")
    gate = Gate(settings["secret"], routes, functools.partial(call_ministack, app.app, stop, state))
    # The server runs on while events are flushed, and ends with the process.
    work = [serve(gate, config, shutdown_trigger=asyncio.Event().wait), signal_to_stop.wait()]
    running = [asyncio.create_task(it) for it in work + ([state.keep_saved()] if state else [])]
    done, _ = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
    done.pop().result()
    if losses := await stop.run(state, outbox):
        lines.warn(f"MiniStack has not stopped in order: {losses}")
