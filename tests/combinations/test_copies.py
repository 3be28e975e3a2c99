"""Two histories of a cluster never meet, and the advice after a failure can be followed."""

import contextlib
import http.server
import json
import re
import select
import socket
import threading

import pytest

from nodes import FIRST, eventually, low_ports
from queues import Queue, bodies


def names(stem, count):
    return [f"{stem}{number}" for number in range(count)]


def filled(cluster, count=5):
    queue = Queue(cluster, "orders")
    for body in names("old", count):
        queue.send(body)
    return queue


def catch_up(cluster):
    """Waits until each replica has all messages, which only a majority has acknowledged."""

    def is_level():
        texts = [cluster.http(it["id"], "/metrics")[1] for it in cluster.status()["nodes"]]
        applied = set(re.findall(r"^zonemq_raft_applied_index(\S*) (\d+)", "".join(texts), re.M))
        return 0 < len(applied) == len(dict(applied))

    eventually(is_level)


def back_up_folder(cluster, node=1):
    catch_up(cluster)
    cluster.stop([node])
    cluster.run("backup", cluster.data(node), cluster.folder / "backup")
    cluster.start([node])
    return cluster.folder / "backup"


def drained(cluster, node=1):
    return sorted(bodies(Queue(cluster, "orders").through(node=node).drain()))


@pytest.mark.parametrize("groups", [0, 3])
@pytest.mark.parametrize("size", [1, 3])
def test_a_restored_folder_never_calls_the_addresses_of_its_original(start, beside, groups, size):
    original = start(3, groups=groups)
    filled(original)
    copy = beside(original, size)
    copy.run("restore", back_up_folder(original), copy.data(1))
    original.stop(FIRST)
    with contextlib.ExitStack() as stack:
        ports = [original.peer_port(node) for node in FIRST]
        ports += [int(original.address(node).split(":")[1]) for node in FIRST]
        watched = [stack.enter_context(socket.create_server(("127.0.0.1", it))) for it in ports]
        copy.start(copy.nodes, wait=False)
        eventually(lambda: "zonemq recover" in copy.advice())
        copy.operate("recover", "--yes", *(["--destroyed=n2,n3"] if size == 1 else []))
        # A node that restarts reads the addresses in its data again.
        copy.kill(copy.nodes[-1:])
        copy.start(copy.nodes[-1:])
        if size == 3:
            copy.until_whole()
        assert drained(copy) == names("old", 5)
        assert select.select(watched, [], [], 0)[0] == []


def test_a_restored_folder_rejoins_its_own_cluster_and_finds_nodes_that_have_joined(start):
    cluster = start(6)
    filled(cluster)
    backup = back_up_folder(cluster)
    cluster.destroy([1])
    cluster.run("restore", backup, cluster.data(1))
    cluster.start([1])
    every_address = [cluster.address(node) for node in cluster.nodes]
    eventually(lambda: [it["api"] for it in cluster.status()["nodes"]], every_address)
    eventually(lambda: cluster.status()["diagnosis"]["next_steps"], [])
    eventually((cluster.data(1) / "store" / "copied").exists, False)
    assert drained(cluster) == names("old", 5)


@pytest.mark.parametrize("groups", [0, 3])
def test_removed_nodes_do_not_start_again(start, groups):
    cluster = start(3, groups=groups)
    filled(cluster)
    catch_up(cluster)
    cluster.kill([2, 3])
    cluster.operate("recover", "--destroyed=n2,n3", "--yes")
    eventually(lambda: cluster.status()["diagnosis"]["silent"], [])
    for _ in range(2):
        cluster.start([2, 3], wait=False)
        assert [cluster.exit_code(node) for node in (2, 3)] == [2, 2]
        # From now on, no node can tell them.
        cluster.kill([1])
    cluster.start([1])
    assert drained(cluster) == names("old", 5)


def test_a_cluster_recovered_to_one_of_three_nodes_is_degraded(start):
    cluster = start(3, groups=0)
    cluster.destroy([2, 3])
    cluster.operate("recover", "--destroyed=n2,n3", "--yes")
    degraded = 'zonemq_group_state{group="0",state="degraded"} 1'
    eventually(lambda: "Add 2 more nodes" in cluster.advice())
    eventually(lambda: degraded in cluster.http(1, "/metrics")[1])


def test_status_behind_a_port_forward_sees_all_nodes(machines):
    cluster = machines(3, groups=0)
    cluster.announced = {
        node: f"127.0.0.1:{it}" for node, it in zip(FIRST, low_ports(3), strict=True)
    }
    cluster.begin()
    eventually(lambda: "\nAvailable.\n" in cluster.advice(), seconds=10)
    cluster.kill([3])
    eventually(lambda: cluster.status()["diagnosis"]["silent"], [3])


@pytest.mark.parametrize("groups", [0, 3])
def test_the_first_advice_of_status_recovers_a_cluster_with_fixed_ids(start, groups):
    cluster = start(3, groups=groups)
    filled(cluster)
    catch_up(cluster)
    cluster.destroy([2, 3])
    eventually(lambda: "zonemq recover" in cluster.advice())
    advice = cluster.advice()
    assert "start each with an empty data folder, its old id" in advice
    cluster.start([2, 3], wait=False)
    eventually(lambda: cluster.status()["diagnosis"]["silent"], [])
    cluster.run(*re.search("`zonemq (recover.*?)`", advice)[1].split(), "--yes")
    cluster.until_whole()
    assert drained(cluster) == names("old", 5)


def test_a_node_with_the_wrong_cluster_key_stops_and_names_the_missing_key(start):
    cluster = start(1, groups=0)
    filled(cluster)
    fingerprint = re.search(r'keys=\["(\w+)"', cluster.log(1))[1]
    eventually((cluster.data(1) / "key-fingerprint").exists, seconds=10)
    backup = back_up_folder(cluster)
    cluster.destroy([1])
    cluster.run("restore", backup, cluster.data(1))
    right = cluster.key.read_text()
    cluster.key.write_text(cluster.run("cluster-key"))
    cluster.start([1], wait=False)
    assert cluster.exit_code(1) == 2
    assert f"with the fingerprint {fingerprint}: name its file" in cluster.log(1)
    cluster.prefix = ("env", "ZONEMQ_CLUSTER_KEY_LOST=true")
    cluster.start([1])
    cluster.prefix = ()
    for read in (cluster.advice, lambda: cluster.log(1), lambda: cluster.http(1, "/health")[1]):
        eventually(lambda read=read: f"with the fingerprint {fingerprint}" in read())
    assert cluster.outcome("recover", "--yes", *cluster.as_operator())[0] == 1
    cluster.stop([1])
    cluster.key.write_text(right)
    cluster.start([1])
    cluster.until_whole()
    assert drained(cluster) == names("old", 5)


def test_recover_asks_again_if_its_plan_has_grown(start):
    cluster = start(3, groups=0)
    filled(cluster)
    cluster.destroy([3])
    eventually(lambda: "member replace" in cluster.advice())
    with cluster.begin_command("recover", "--destroyed=n3", *cluster.as_operator()) as command:
        assert command.stdout.readline().startswith("Removed from the cluster for good: n3")
        cluster.destroy([2])
        cluster.start([2], wait=False)
        eventually(lambda: "n2 lacks data" in cluster.advice())
        output, _ = command.communicate("yes\nno\n", timeout=60)
    assert "What only other nodes had is lost" in output
    assert (command.returncode, "n2 lacks data" in cluster.advice()) == (2, True)


def recover_while_n3_is_killed(cluster, restart):
    """Kills n3 after the first step. With `restart`, it returns once it has been missed."""
    cluster.destroy([2, 3])
    cluster.start([2, 3], wait=False)
    eventually(lambda: "To continue with the data that is left" in cluster.advice())

    seen = set()

    class KillsAfterTheFirstStep(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers["Content-Length"] or 0))
            status, text = cluster.http(1, self.path, json.loads(body) if body else None)
            if b'"execute":true' in body and "step" not in seen:
                seen.add("step")
                cluster.kill([3])
            elif status == 409 and restart and "refusal" not in seen:
                seen.add("refusal")
                cluster.start([3], wait=False)
            self.send_response(status)
            self.end_headers()
            self.wfile.write(text.encode())

        do_POST = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), KillsAfterTheFirstStep) as proxy:
        threading.Thread(target=proxy.serve_forever).start()
        try:
            endpoint = f"--endpoint=http://127.0.0.1:{proxy.server_port}"
            code, _, errors = cluster.outcome("recover", "--yes", endpoint)
        finally:
            proxy.shutdown()
    return code, errors, seen


def test_an_interrupted_recovery_does_not_say_that_nothing_was_changed(start):
    code, errors, _ = recover_while_n3_is_killed(start(3), restart=False)
    assert (code, "every node must respond" in errors) == (1, True), errors


def test_a_recovery_outlasts_a_node_that_is_silent_for_a_moment(start):
    code, errors, seen = recover_while_n3_is_killed(start(3), restart=True)
    assert (code, seen) == (0, {"step", "refusal"}), errors


def test_a_survivor_without_a_leader_does_not_advise_an_upgrade(start):
    cluster = start(3, groups=0)
    cluster.kill(FIRST)
    cluster.start([1], wait=False)
    eventually(lambda: "zonemq recover" in cluster.advice())
    assert "upgrade" not in cluster.advice()
