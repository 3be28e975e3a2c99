"""Waiting, ports, HTTP requests and processes, for all suites in Python.

The suites run in different virtual environments, so this module uses only the standard library.
`pytest.ini` puts it on the path. A module that also runs outside of pytest extends `sys.path`.
"""

import contextlib
import socket
import subprocess
import time
import urllib.error
import urllib.request

DIES_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]
"""The prefix of a command that must not outlive the tests, even if they are killed."""


def poll(read, is_done=bool, *, seconds, pause=0.05):
    """Calls `read` until `is_done` accepts its value or the time is up. Returns the last value."""
    deadline = time.monotonic() + seconds
    while not is_done(value := read()) and time.monotonic() < deadline:
        time.sleep(pause)
    return value


def eventually(condition, describe=str, *, seconds=120, pause=0.05):
    """Waits until `condition` returns a true value, and returns that value.

    After a timeout, the test fails with the text that `describe` returns.
    """
    value = poll(condition, seconds=seconds, pause=pause)
    assert value, f"not within {seconds} s\n{describe()}"
    return value


def free_ports(count):
    """Different ports of 127.0.0.1 that are not in use."""
    with contextlib.ExitStack() as stack:
        servers = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
        return [stack.enter_context(server).getsockname()[1] for server in servers]


def free_port():
    return free_ports(1)[0]


def fetch(url, body=None, headers=None, *, method=None, timeout=None):
    """The status and the text of the response to an HTTP request, which bypasses any proxy."""
    request = urllib.request.Request(url, body, headers or {}, method=method)
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with without_proxy.open(request, timeout=timeout) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def try_fetch(*arguments, **options):
    """Like `fetch`, but the status is None if no response arrives."""
    try:
        return fetch(*arguments, **options)
    except OSError:
        return None, ""


class NodeProcesses:
    """Processes of `zonemq node` by the ids of their nodes, each with a log file in `folder`."""

    def __init__(self, folder):
        self.folder = folder
        self._running = {}

    @contextlib.contextmanager
    def _streams(self, node):
        """The options of `Popen` that append a node's output to its log file."""
        with (self.folder / f"n{node}.log").open("ab") as log:
            yield {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}

    def log(self, node):
        return (self.folder / f"n{node}.log").read_text()

    def stop(self, nodes):
        """Ends nodes with SIGTERM."""
        for node in nodes:
            self._running[node].terminate()
        for node in nodes:
            self.exit_code(node)

    def exit_code(self, node):
        """Waits until the process of a node ends."""
        return self._running[node].wait(timeout=60)
