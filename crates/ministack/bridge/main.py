"""Starts and ends the process of MiniStack, for `--other-services ministack`. See README.md.

zonemq writes the settings to standard input as one line of JSON. Standard output is the socket to
serve. MiniStack's own command would listen on the port that it writes into URLs, which is zonemq's.
"""

import asyncio
import contextlib
import fcntl
import functools
import importlib.util
import json
import os
import pathlib
import resource
import signal
import sys
import threading
import time
import traceback
from typing import Any, NoReturn

import pinned_version
from lines import Lines

# zonemq's exit code for a mistake of the user.
USAGE_EXIT_CODE = 2
POLL_SECONDS = 0.5
# Each optional module, with the features that need it.
OPTIONAL_MODULES = {"boto3": "most functions in Python", "samtranslator": "templates of SAM"}


def check_installation(settings: dict[str, Any], lines: Lines) -> None:
    """Exits if MiniStack has another version, and warns of missing modules."""
    if mismatch := pinned_version.mismatch(settings["version"]):
        print(f"zonemq: {mismatch}. {settings['advice']}", file=sys.stderr)
        sys.exit(USAGE_EXIT_CODE)
    for module, features in OPTIONAL_MODULES.items():
        if not importlib.util.find_spec(module):
            lines.warn(f"MiniStack lacks {module}, so {features} fail. {settings['advice']}")


def stop_when_stdin_closes() -> None:
    sys.stdin.read()
    os.kill(os.getpid(), signal.SIGTERM)


def stop_when_lock_is_removed(lock: pathlib.Path) -> None:
    while lock.exists():
        time.sleep(POLL_SECONDS)
    os.killpg(os.getpid(), signal.SIGKILL)


def hold_lock(lock: pathlib.Path) -> None:
    """Locks the file's first byte until this process ends. zonemq finds the process that way."""
    file = os.open(lock, os.O_WRONLY | os.O_CREAT, 0o600)
    fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)
    os.ftruncate(file, 0)
    os.write(file, f"{os.getpid()}\n".encode())


async def serve_and_end(settings: dict[str, Any], listener: int, lines: Lines) -> NoReturn:
    import server  # noqa: PLC0415
    from state import LoadError  # noqa: PLC0415

    try:
        await server.run(settings, listener, lines)
    except LoadError as error:
        print(f"zonemq: {error}", file=sys.stderr, flush=True)
        os._exit(USAGE_EXIT_CODE)
    except Exception:
        traceback.print_exc()
    # zonemq has made this process the leader of a group, which MiniStack's functions inherit.
    os.killpg(os.getpid(), signal.SIGKILL)
    raise AssertionError("this process is in that group")


def main() -> None:
    settings, lines = json.loads(sys.stdin.readline()), Lines()
    listener = os.dup(sys.stdout.fileno())
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    check_installation(settings, lines)
    hold_lock(lock := pathlib.Path(settings["lock"]))
    stop = (
        functools.partial(stop_when_lock_is_removed, lock)
        if settings["is_detached"]
        else stop_when_stdin_closes
    )
    threading.Thread(target=stop, daemon=True).start()
    # Raises the limit of open files, since each open call holds a connection. This can fail on
    # macOS, which refuses an unlimited number.
    with contextlib.suppress(ValueError, OSError):
        _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    asyncio.run(serve_and_end(settings, listener, lines))


if __name__ == "__main__":
    main()
