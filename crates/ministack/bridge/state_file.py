"""The formats of the files with MiniStack's state and its unsent events. Old files must load.

JSON has no bytes and no tuples, so MiniStack writes such values as objects with a marker. An item
of a table can look the same, so each of these objects is wrapped into one with the key `ENCODED`.
"""

import contextvars
import json
import os
import pathlib
import shutil
from typing import Any

from ministack.core import persistence

from call_queues import CallQueues
from client import Call, Json, Scope
from outbox import DEAD_LETTER_QUEUE, RULE, Event, Outbox

ENCODED = "\0zonemq:encoded"
# The version of MiniStack in release 0.7.0, whose files have no wrappers.
FIRST_VERSION = "1.5.33"
MARKERS = ("__account_region_scoped__", "__bytes__", "__scoped__")


def encode(services: Json, version: str) -> bytes:
    return as_json({"ministack": version, "services": services})


def as_json(value: Any) -> bytes:
    return json.dumps(value, default=lambda it: {ENCODED: persistence._json_default(it)}).encode()


def write_beside(file: pathlib.Path, text: bytes) -> pathlib.Path:
    """Returns a synced file that can replace the given one."""
    file.parent.mkdir(mode=0o700, exist_ok=True)
    with (new := file.with_suffix(".new")).open("wb") as opened:
        opened.write(text)
        opened.flush()
        os.fsync(opened.fileno())
    return new


def write_events(file: pathlib.Path, events: list[tuple[str, Event]]) -> None:
    if saved := [(target, it.dead_letter_queue, it.call, it.rule) for target, it in events]:
        write_beside(file, as_json(saved)).replace(file)
    else:
        file.unlink(missing_ok=True)


def post_events(file: pathlib.Path, outbox: Outbox, queues: CallQueues) -> None:
    context = contextvars.copy_context()
    saved = json.loads(file.read_bytes(), object_hook=unwrapped)
    # The events of release 0.8.0 have no rule.
    for target, dead_letter_queue, (scope, *call), *rule in saved:
        context.run(DEAD_LETTER_QUEUE.set, dead_letter_queue)
        context.run(RULE.set, rule[0] if rule else None)
        context.run(outbox.post, target, Call(Scope(*scope), *call), queues.sender_for(target))


def read(file: pathlib.Path, version: str) -> Json:
    """The state of each service. The file of an earlier version is also kept as a copy."""
    saved = json.loads(text := file.read_bytes(), object_hook=unwrapped)
    found, services = saved["ministack"], dict(saved["services"])
    if [int(it) for it in found.split(".")] > [int(it) for it in version.split(".")]:
        raise ValueError(f"it is from MiniStack {found}, which is newer")
    if found != version:
        shutil.copy(file, file.with_name(f"state-{found}.json"))
    if found == FIRST_VERSION:
        services = json.loads(text, object_hook=decode_unless_item)["services"]
        if scheduler := services.get("scheduler"):
            move_times_of_schedules(scheduler)
    return services


def unwrapped(value: Json) -> Any:
    return persistence._json_object_hook(value[ENCODED]) if ENCODED in value else value


def decode_unless_item(value: Json) -> Any:
    """Decodes a marked value in a file of `FIRST_VERSION`, but leaves a table's item alone.

    An item can have an attribute that is named like a marker. The value of an attribute is an
    object, and a marker's value never is.
    """
    is_item = any(isinstance(value.get(it), dict) for it in MARKERS)
    return value if is_item else persistence._json_object_hook(value)


def move_times_of_schedules(scheduler: Json) -> None:
    """Moves the time of each schedule's last run out of the schedule, where it used to be.

    Without that time, a schedule of `FIRST_VERSION` would fire again.
    """
    schedules = scheduler["schedules"]._data
    scheduler["last_fired"] = times = type(scheduler["schedules"])()
    times._data = {key: it.pop("_fired") for key, it in schedules.items() if "_fired" in it}
