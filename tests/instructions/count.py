#!/usr/bin/env python3
"""Counts the instructions that three real nodes execute for a send, a receive and a delete.

The nodes run under valgrind with their default settings, so any release can be measured. 64 clients
of the leader work in lockstep, one message of 1 KiB in each request. The kernel is not counted.
"""

import argparse
import contextlib
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path
from typing import Any

import vdso
from callgrind import by_layer

CLIENTS = 64
MESSAGES = 100 * CLIENTS
TIMEOUT_SECONDS = 120
HOST = "127.0.0.1"
# Nodes read the region from it, and do not check the signature by default.
AUTHORIZATION = (
    "AWS4-HMAC-SHA256 Credential=zonemq/20260101/us-east-1/sqs/aws4_request, "
    f"SignedHeaders=content-type;host;x-amz-target, Signature={'0' * 64}"
)
VALGRIND = [
    "valgrind",
    "--tool=callgrind",
    "--compress-strings=no",
    "--compress-pos=no",
    "--fair-sched=yes",
]

Json = dict[str, Any]


@contextlib.contextmanager
def cluster(program: str, folder: Path) -> Iterator[dict[int, int]]:
    """Runs three nodes, and yields the process id for the port of each."""
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(6)]
        ports = [server.getsockname()[1] for server in servers]
    key = folder / "cluster.key"
    key.touch(mode=0o600)
    key.write_bytes(subprocess.check_output([program, "cluster-key"]))
    command = [*VALGRIND, program, "node", "--cluster=counted", f"--cluster-key={key}"]
    command += ["--bootstrap", "--raise-rules=now", "--threads=1"]
    for index, zone in enumerate("abc"):
        command.append(
            f"--member={index + 1}={zone}@{HOST}:{ports[index]}/{HOST}:{ports[index + 3]}"
        )
    with contextlib.ExitStack() as stack:
        nodes = {}
        for number, port in enumerate(ports[:3], 1):
            log = stack.enter_context((folder / f"n{number}.log").open("w"))
            own = [f"--id={number}", f"--data=n{number}"]
            node = subprocess.Popen([*command, *own], cwd=folder, stdout=log, stderr=log)
            stack.enter_context(node)
            stack.callback(node.terminate)
            nodes[port] = node.pid
        yield nodes


def leader(nodes: dict[int, int]) -> tuple[int, int]:
    """Waits for a leader, and returns its port and term."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        for port, pid in nodes.items():
            if os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                sys.exit("a node has ended: --keep saves its log")
            connection = HTTPConnection(HOST, port, TIMEOUT_SECONDS)
            with contextlib.suppress(OSError, ValueError), contextlib.closing(connection):
                connection.request("GET", "/admin/status")
                status = json.load(connection.getresponse())
                if status["role"] == "leader":
                    return port, status["term"]
        time.sleep(0.2)
    sys.exit("no node became the leader: --keep saves their logs")


def call(clients: list[socket.socket], operation: str, inputs: list[Json]) -> list[Json]:
    """Makes a request for each input, with all clients at a time, and returns the responses."""
    outputs = []
    for start in range(0, len(inputs), len(clients)):
        requests = list(zip(clients, inputs[start : start + len(clients)], strict=False))
        for client, parameters in requests:
            body = json.dumps(parameters)
            # One write, so that the number of reads does not depend on timing.
            client.sendall(
                f"POST / HTTP/1.1\r\nHost: {HOST}\r\nContent-Type: application/x-amz-json-1.0\r\n"
                f"X-Amz-Target: AmazonSQS.{operation}\r\nContent-Length: {len(body)}\r\n"
                f"Authorization: {AUTHORIZATION}\r\n\r\n{body}".encode()
            )
        for client, _ in requests:
            response = HTTPResponse(client)
            response.begin()
            text = response.read().decode()
            if response.status != 200:
                sys.exit(f"{operation} failed: {text}")
            outputs.append(json.loads(text or "{}"))
    return outputs


def tell_valgrind(nodes: dict[int, int], command: str) -> None:
    """Runs a command of callgrind in all nodes at once, since each pauses meanwhile."""
    commands = [["vgdb", f"--pid={pid}", command] for pid in nodes.values()]
    with ThreadPoolExecutor() as threads:
        list(threads.map(partial(subprocess.run, check=True, capture_output=True), commands))


def phase(nodes: dict[int, int], operation: str, inputs: list[Json], counted: bool) -> list[Json]:
    """Makes these requests at the leader. If they are counted, each node writes a profile."""
    port, term = leader(nodes)
    with contextlib.ExitStack() as stack:
        opened = (socket.create_connection((HOST, port), TIMEOUT_SECONDS) for _ in range(CLIENTS))
        clients = [stack.enter_context(client) for client in opened]
        if counted:
            tell_valgrind(nodes, "zero")
        outputs = call(clients, operation, inputs)
        if counted:
            if leader(nodes) != (port, term):
                sys.exit("the leader changed during the count: repeat it on a quieter machine")
            tell_valgrind(nodes, "dump")
        # If that pause has caused an election, this request waits for its end.
        call(clients, "ListQueues", [{}])
    return outputs


def count(program: str, folder: Path) -> dict[str, dict[str, float]]:
    """The instructions of all nodes, by operation and layer."""
    with cluster(program, folder) as nodes:
        settings = {"QueueName": "counted", "Attributes": {"VisibilityTimeout": "3600"}}
        (queue,) = phase(nodes, "CreateQueue", [settings], counted=False)
        # The first round lets the cluster finish its start.
        for messages, counted in (MESSAGES // 4, False), (MESSAGES, True):
            phase(nodes, "SendMessage", [{**queue, "MessageBody": "x" * 1024}] * messages, counted)
            received = phase(nodes, "ReceiveMessage", [queue] * messages, counted)
            handles = [output["Messages"][0]["ReceiptHandle"] for output in received]
            phase(
                nodes, "DeleteMessage", [{**queue, "ReceiptHandle": it} for it in handles], counted
            )
    counts = {}
    for number, operation in enumerate(["send", "receive", "delete"], 1):
        profiles = [file.read_text() for file in folder.glob(f"callgrind.out.*.{number}")]
        counts[operation] = by_layer("".join(profiles).splitlines())
    return counts


def main() -> None:
    """Prints the instructions for each request as a table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="zonemq, built with --profile dist")
    parser.add_argument("--keep", type=Path, help="a new folder for the profiles and logs")
    args = parser.parse_args()
    if not shutil.which("valgrind"):
        sys.exit("valgrind is missing; on Debian: apt install valgrind")
    vdso.hide_from_children()
    if args.keep:
        args.keep.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as temporary:
        counts = count(str(args.program.resolve()), Path(args.keep or temporary).resolve())
    for layers in counts.values():
        layers["all"] = sum(layers.values())
    print(" " * 10, *(f"{operation:>9}" for operation in counts))
    for layer in counts["send"]:
        print(f"{layer:10}", *(f"{layers[layer] / MESSAGES:9,.0f}" for layers in counts.values()))


if __name__ == "__main__":
    main()
