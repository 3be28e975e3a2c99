"""Starts and ends the processes of the servers."""

import contextlib
import os
import pathlib
import platform
import signal
import socket
import subprocess
import sys

import samcli

sys.path.append(str(pathlib.Path(__file__).parents[1] / "shared"))
from harness import free_port

ARCHITECTURE = {"aarch64": "arm64"}.get(platform.machine(), "x86_64")
EMULATOR = pathlib.Path(samcli.__file__).parent / f"local/rapid/aws-lambda-rie-{ARCHITECTURE}"


def start(words, **options):
    """Starts a command that ends by itself if the tests are killed."""
    words = ["timeout", "--signal=KILL", "600", *map(str, words)]
    return subprocess.Popen(words, stdin=subprocess.DEVNULL, **options)


def kill(process):
    """Kills a process and its descendants, some of which have process groups of their own."""
    family = [process.pid] if process.poll() is None else []
    for pid in family:
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGSTOP)
        for other in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if f"\nPPid:\t{pid}\n" in (other / "status").read_text():
                    family.append(int(other.name))
    for pid in family:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    process.wait()


def is_listening(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def emulator_command(port, handler):
    """What AWS's image for Python runs."""
    return [
        EMULATOR,
        f"--runtime-interface-emulator-address=127.0.0.1:{port}",
        f"--runtime-api-address=127.0.0.1:{free_port()}",
        sys.executable,
        "-m",
        "awslambdaric",
        handler,
    ]
