"""The bridge between zonemq and MiniStack, for `--other-services ministack`. See README.md.

zonemq writes the settings to standard input as one line of JSON, and reads two lines: the port of
the bridge, and `ready`. When the input ends, so do the bridge and all processes that it started.
"""

import collections
import contextlib
import json
import os
import pathlib
import re
import resource
import signal
import socket
import subprocess
import sys
import threading
import urllib.request
from typing import NoReturn

from lines import Lines

START_TIMEOUT_SECONDS = 120
LAST_LINES_SHOWN = 10
# MiniStack reports an event that it cannot deliver, and an unknown service, only in its log.
WORTH_SHOWING = re.compile(r" (?:WARNING|ERROR) \[\S+\] (.*(?:SQS|SNS|:sqs:|:sns:|SERVICES:).*)")


def end_all() -> NoReturn:
    """zonemq has made this process the leader of a group, which MiniStack's functions inherit."""
    os.killpg(os.getpid(), signal.SIGKILL)
    raise AssertionError("this process is in that group")


def end_with_input() -> NoReturn:
    sys.stdin.read()
    end_all()


def end_after_error(error: threading.ExceptHookArgs) -> NoReturn:
    """Without one of its threads, the bridge would drop events in silence."""
    threading.__excepthook__(error)
    end_all()


def watch(ministack: subprocess.Popen[str], lines: Lines) -> NoReturn:
    """Shows MiniStack's warnings about queues and topics, and its last lines if it ends."""
    last: collections.deque[str] = collections.deque(maxlen=LAST_LINES_SHOWN)
    for line in ministack.stdout or ():
        last.append(line.rstrip())
        if found := WORTH_SHOWING.search(line):
            lines.warn(f"MiniStack: {found[1]}")
    for line in last:
        lines.warn(f"MiniStack: {line}")
    lines.warn(f"MiniStack has ended with exit code {ministack.wait()}")
    end_all()


def main() -> None:
    settings, lines = json.loads(sys.stdin.readline()), Lines()
    threading.Thread(target=end_with_input, daemon=True).start()
    threading.excepthook = end_after_error
    # Each shadow queue holds a connection. macOS refuses an unlimited number.
    with contextlib.suppress(ValueError, OSError):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    own, other = (socket.create_server(("127.0.0.1", 0), backlog=1024) for _ in range(2))
    print(own.getsockname()[1], flush=True)

    starter = pathlib.Path(__file__).with_name("starter.py")
    ministack = subprocess.Popen(
        [sys.executable, starter, str(other.fileno())],
        pass_fds=[other.fileno()],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )
    threading.Thread(target=watch, args=[ministack, lines], daemon=True).start()

    # These imports take a while, in which zonemq and MiniStack can start.
    from importlib.metadata import version  # noqa: PLC0415

    from clients import Clients  # noqa: PLC0415
    from mirror import Mirror  # noqa: PLC0415
    from proxy import Proxy  # noqa: PLC0415

    if (found := version("ministack")) != settings["version"]:
        lines.warn(
            f"MiniStack has version {found}, but zonemq is tested with {settings['version']}: "
            "events and attributes of stacks may be lost"
        )
    address = other.getsockname()
    url = f"http://127.0.0.1:{address[1]}"
    clients = Clients(settings, url)
    urllib.request.urlopen(f"{url}/_ministack/health", timeout=START_TIMEOUT_SECONDS).close()
    other.close()
    proxy = Proxy(address, Mirror(clients, lines), clients.default_scope)
    print("ready", flush=True)
    proxy.serve(own)


if __name__ == "__main__":
    main()
