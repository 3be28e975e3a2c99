#!/usr/bin/env python3
"""Counts the instructions of a router and three nodes for a send, a receive and a delete.

The processes run under valgrind with their default settings, so any release since 0.7.0 can be
measured. 64 clients of the router work in lockstep, one message of 1 KiB in each request. The
kernel is not counted.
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
from collections import deque
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path
from typing import Any, NamedTuple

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


class Cluster(NamedTuple):
    """The running processes."""

    nodes: dict[int, int]
    """The process id for the port of each node."""
    router_port: int
    router_pid: int


@contextlib.contextmanager
def start(program: str, folder: Path) -> Iterator[Cluster]:
    """Runs three nodes and a router."""
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(7)]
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
    router = [*VALGRIND, program, "router", f"--cluster-key={key}", "--threads=1"]
    router += [f"--listen={HOST}:{ports[6]}", *(f"--node={HOST}:{port}" for port in ports[:3])]
    with contextlib.ExitStack() as stack:

        def spawn(name: str, words: list[str]) -> int:
            log = stack.enter_context((folder / f"{name}.log").open("w"))
            process = subprocess.Popen(words, cwd=folder, stdout=log, stderr=log)
            stack.enter_context(process)
            stack.callback(process.terminate)
            return process.pid

        router_pid = spawn("router", router)
        nodes = {
            port: spawn(f"n{number}", [*command, f"--id={number}", f"--data=n{number}"])
            for number, port in enumerate(ports[:3], 1)
        }
        yield Cluster(nodes, ports[6], router_pid)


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
    waiting = deque(inputs)
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while waiting:
        requests = [(client, waiting.popleft()) for client in clients[: len(waiting)]]
        for client, parameters in requests:
            body = json.dumps(parameters)
            # One write, so that the number of reads does not depend on timing.
            client.sendall(
                f"POST / HTTP/1.1\r\nHost: {HOST}\r\nContent-Type: application/x-amz-json-1.0\r\n"
                f"X-Amz-Target: AmazonSQS.{operation}\r\nContent-Length: {len(body)}\r\n"
                f"Authorization: {AUTHORIZATION}\r\n\r\n{body}".encode()
            )
        for client, parameters in requests:
            response = HTTPResponse(client)
            response.begin()
            text = response.read().decode()
            if response.status == 200:
                outputs.append(json.loads(text or "{}"))
                deadline = time.monotonic() + TIMEOUT_SECONDS
            elif response.status == 503 and time.monotonic() < deadline:
                # While valgrind translates new code, a node is too slow for the router's probes.
                waiting.append(parameters)
            else:
                sys.exit(f"{operation} failed: {text}")
    return outputs


def tell_valgrind(cluster: Cluster, command: str) -> None:
    """Runs a command of callgrind in all processes at once, since each pauses meanwhile."""
    pids = [*cluster.nodes.values(), cluster.router_pid]
    commands = [["vgdb", f"--pid={pid}", command] for pid in pids]
    with ThreadPoolExecutor() as threads:
        list(threads.map(partial(subprocess.run, check=True, capture_output=True), commands))


def phase(cluster: Cluster, operation: str, inputs: list[Json], counted: bool) -> list[Json]:
    """Makes these requests at the router. If they are counted, each process writes a profile."""
    with contextlib.ExitStack() as stack:
        address = (HOST, cluster.router_port)
        opened = (socket.create_connection(address, TIMEOUT_SECONDS) for _ in range(CLIENTS))
        clients = [stack.enter_context(client) for client in opened]
        # The last dump has paused the nodes, so this waits until the router has chosen one again.
        call(clients, "ListQueues", [{}] * CLIENTS)
        if counted:
            tell_valgrind(cluster, "zero")
        outputs = call(clients, operation, inputs)
        if counted:
            tell_valgrind(cluster, "dump")
    return outputs


def count(program: str, folder: Path) -> dict[str, dict[str, float]]:
    """The instructions by operation: for each layer of the leader, and for each kind of process."""
    with start(program, folder) as cluster:
        leader(cluster.nodes)
        settings = {"QueueName": "counted", "Attributes": {"VisibilityTimeout": "3600"}}
        (queue,) = phase(cluster, "CreateQueue", [settings], counted=False)
        # The first round lets the cluster finish its start.
        for messages, counted in (MESSAGES // 4, False), (MESSAGES, True):
            port, term = leader(cluster.nodes)
            sends = [{**queue, "MessageBody": "x" * 1024}] * messages
            phase(cluster, "SendMessage", sends, counted)
            received = phase(cluster, "ReceiveMessage", [queue] * messages, counted)
            found = [it for output in received for it in output.get("Messages", [])]
            deletes = [{**queue, "ReceiptHandle": it["ReceiptHandle"]} for it in found]
            phase(cluster, "DeleteMessage", deletes, counted)
        if leader(cluster.nodes) != (port, term):
            sys.exit("the leader changed during the count: repeat it on a quieter machine")

    def layers(pid: int, dump: int) -> dict[str, float]:
        return by_layer((folder / f"callgrind.out.{pid}.{dump}").read_text().splitlines())

    counts = {}
    leader_pid = cluster.nodes[port]
    followers = [pid for pid in cluster.nodes.values() if pid != leader_pid]
    for dump, operation in enumerate(["send", "receive", "delete"], 1):
        of_leader = layers(leader_pid, dump)
        counts[operation] = {
            **of_leader,
            "leader": sum(of_leader.values()),
            "router": sum(layers(cluster.router_pid, dump).values()),
            "followers": sum(sum(layers(pid, dump).values()) for pid in followers),
        }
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
    print(" " * 10, *(f"{operation:>9}" for operation in counts))
    for layer in counts["send"]:
        print(f"{layer:10}", *(f"{layers[layer] / MESSAGES:9,.0f}" for layers in counts.values()))


if __name__ == "__main__":
    main()
