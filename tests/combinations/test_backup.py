"""A running cluster is backed up into one file, which is restored as a new cluster."""

import http.server
import itertools
import json
import pathlib
import queue as channel
import re
import signal
import threading

import pytest

from nodes import eventually
from queues import Queue, Topic, bodies, fifo_queue, fifo_topic, name_in

BALLAST = 200_000
TOOLS = pathlib.Path(__file__).parents[2] / ".tools"


def restored(beside, original, file, size):
    copy = beside(original, size)
    copy.run("restore", file, copy.data(1), f"--cluster-key={copy.key}")
    copy.start(copy.nodes, wait=False)
    copy.until_healthy(copy.nodes)
    return copy


def in_copy(copy, queue):
    """The queue of this name in another cluster."""
    other = queue.through()
    other.cluster, other.sqs = copy, copy.client()
    return other


def add_ballast(cluster, group, megabytes):
    """Messages that make a backup take long enough for a failure in the middle."""
    queue = Queue(cluster, name_in(cluster, group, "ballast") if group else "ballast")
    for number in range(megabytes):
        queue.send_batch((f"b{number}-{it}".ljust(BALLAST, "."), None) for it in range(5))
    return queue


def partial_files(cluster):
    return list(cluster.folder.glob(".zonemq-*"))


def until_begun(cluster):
    eventually(lambda: any(it.stat().st_size > 0 for it in partial_files(cluster)))


@pytest.mark.parametrize(("victim", "size"), [("source", 3), ("coordinator", 1)])
def test_a_backup_under_load_survives_a_killed_leader(start, beside, threads, victim, size):
    cluster = start(3, auth="on", tls="auto")
    # Clients use n1, which stays up.
    last = max(group for group in (1, 2, 3) if cluster.leader(group) != 1)
    killed = cluster.leader(last)
    ballast = add_ballast(cluster, last, 60)
    spread, ordered = Queue(cluster, "spread").spread(), fifo_queue(cluster, 1).spread()
    published, dead = (
        Queue(cluster, name_in(cluster, 2, "mail")),
        Queue(cluster, name_in(cluster, 1, "dead")),
    )
    failing = Queue(
        cluster, name_in(cluster, 3, "failing"), RedrivePolicy=dead.as_dead_letter_queue()
    )
    targets = {
        "spread": spread.through(retries=False),
        "published": Topic(cluster, name_in(cluster, 3, "news"), published).through(retries=False),
        "ordered": fifo_topic(cluster, 2, ordered).through(retries=False),
        "failing": failing.through(retries=False),
    }
    acknowledged, ended = {name: [] for name in targets}, threading.Event()

    def work(name):
        for number in itertools.takewhile(lambda _: not ended.is_set(), itertools.count()):
            targets[name].send(f"{name}{number}", f"g{number % 7}" if name == "ordered" else None)
            acknowledged[name].append(f"{name}{number}")
            if name == "failing":
                targets[name].receive(hide=0)

    clients = [threads.submit(work, name) for name in targets]
    try:
        eventually(lambda: min(map(len, acknowledged.values())) >= 30)
        before = {name: set(sent) for name, sent in acknowledged.items()}
        operator = cluster.as_operator(killed if victim == "coordinator" else 1)
        with cluster.begin_command("backup", "file", *operator) as command:
            until_begun(cluster)
            cluster.kill([killed])
            output, errors = command.communicate(timeout=120)
    finally:
        ended.set()
    for client in clients:
        client.result()
    assert (command.returncode, "starting over" in errors) == (0, True), errors
    assert "not encrypted" not in output
    file = cluster.folder / "file"
    assert b"published1" not in file.read_bytes()
    assert cluster.key.read_text().split(":")[-1].strip().encode() not in file.read_bytes()

    copy = restored(beside, cluster, file, size)
    copy.until_whole()
    eventually(copy.in_channels, 0)
    # A receive from the first queue would move more dead letters.
    copy.client().set_queue_attributes(QueueUrl=failing.url, Attributes={"RedrivePolicy": ""})
    places = {
        "spread": [spread],
        "published": [published],
        "ordered": [ordered],
        "failing": [failing, dead],
    }
    for name, queues in places.items():
        found = [body for it in queues for body in bodies(in_copy(copy, it).drain())]
        assert (before[name] - set(found), len(found)) == (set(), len(set(found))), name
    assert len(in_copy(copy, ballast).drain()) == 300


def test_messages_that_are_deleted_during_a_backup_stay_in_it(start, beside):
    cluster = start(1, groups=0)
    queue = add_ballast(cluster, 0, 100)
    with cluster.begin_command("backup", "file", *cluster.as_operator()) as command:
        until_begun(cluster)
        command.send_signal(signal.SIGSTOP)
        try:
            queue.purge()
            # Enough for a snapshot, after which the log would be compacted.
            add_ballast(cluster, 0, 80)
        finally:
            command.send_signal(signal.SIGCONT)
        _, errors = command.communicate(timeout=120)
    assert (command.returncode, "starting over" in errors) == (0, False), errors
    assert in_copy(restored(beside, cluster, cluster.folder / "file", 1), queue).visible() == 500


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGKILL])
def test_an_interrupted_backup_never_looks_complete(start, how):
    cluster = start(1, groups=0)
    add_ballast(cluster, 0, 60)
    with cluster.begin_command("backup", "file", *cluster.as_operator()) as command:
        until_begun(cluster)
        command.send_signal(how)
        assert command.wait(timeout=60) != 0
    assert not (cluster.folder / "file").exists()
    codes = [cluster.outcome("check-store", it)[0] for it in partial_files(cluster)]
    assert codes == ([1] if how == signal.SIGKILL else [])


def test_a_bad_file_a_wrong_key_and_a_full_disk_change_nothing(start):
    cluster = start(1, groups=0)
    add_ballast(cluster, 0, 3)
    cluster.operate("backup", "file")
    whole = (cluster.folder / "file").read_bytes()
    middle = len(whole) // 2
    (cluster.folder / "short").write_bytes(whole[:-1])
    flipped = whole[:middle] + bytes([whole[middle] ^ 4]) + whole[middle + 1 :]
    (cluster.folder / "flipped").write_bytes(flipped)
    (cluster.folder / "other").write_text(cluster.run("cluster-key"))
    fingerprint = re.search(r'keys=\["(\w+)"', cluster.log(1))[1]
    # Larger files cannot be written, as on a full disk.
    full = ["sh", "-c", 'trap "" XFSZ; exec prlimit --fsize=1000000 "$@"', "-"]
    before = set(cluster.folder.iterdir())
    for words, prefix, expected in [
        ("restore short new --cluster-key=key", [], (1, "it is incomplete")),
        ("restore flipped new --cluster-key=key", [], (1, "it is damaged")),
        ("restore key new --cluster-key=key", [], (2, "not a backup file")),
        ("restore file new --cluster-key=other", [], (2, fingerprint)),
        ("restore file new", [], (2, fingerprint)),
        ("restore file n1 --cluster-key=key", [], (2, "is running")),
        ("restore file new --cluster-key=key", full, (1, "is as it was before")),
        (f"backup new {' '.join(cluster.as_operator())}", full, (1, "cannot be written")),
        (f"backup file {' '.join(cluster.as_operator())}", [], (2, "exists")),
    ]:
        code, _, errors = cluster.outcome(*words.split(), prefix=prefix)
        assert (code, expected[1] in errors) == (expected[0], True), f"{words}: {errors}"
        assert set(cluster.folder.iterdir()) == before, words
    assert (cluster.folder / "file").read_bytes() == whole


def test_only_the_operator_gets_a_backup(start):
    cluster = start(1, groups=0, auth="on", admin_from="127.0.0.0/8")
    assert cluster.http(1, "/admin/overview")[0] == 200
    assert cluster.http(1, "/admin/backup", {})[0] == 403
    assert cluster.http(1, "/admin/webhooks/resume", {})[0] == 403


def test_a_backup_reports_the_number_of_unencrypted_bodies(start):
    cluster = start(1, groups=0)
    Queue(cluster, "plain", SqsManagedSseEnabled="false").send("readable")
    Queue(cluster, "encrypted").send("secret")
    assert "Message bodies that are not encrypted: 1." in cluster.operate("backup", "file")


def test_a_restored_cluster_calls_webhooks_only_after_they_are_resumed(start, beside):
    calls = channel.Queue()

    class Endpoint(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(200)
            self.end_headers()
            calls.put((self.path, call))

    def subscribe(cluster, topic, path):
        url = f"http://127.0.0.1:{server.server_port}{path}"
        sns = cluster.client("sns")
        sns.subscribe(TopicArn=topic.arn, Protocol="http", Endpoint=url)
        sns.confirm_subscription(TopicArn=topic.arn, Token=calls.get(timeout=60)[1]["Token"])

    def next_call():
        path, call = calls.get(timeout=60)
        return path, call["Message"]

    with http.server.HTTPServer(("127.0.0.1", 0), Endpoint) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            cluster = start(3, sns_signatures="off")
            topic = Topic(cluster, "news")
            subscribe(cluster, topic, "/original")
            cluster.operate("backup", "file")
            copy = restored(beside, cluster, cluster.folder / "file", 1)
            subscribe(copy, topic, "/new")
            for message in ("first", "second"):
                copy.client("sns").publish(TopicArn=topic.arn, Message=message)
                assert next_call() == ("/new", message)
                copy.stop([1])
                copy.start([1])
            assert "zonemq webhooks resume" in copy.advice()
            assert calls.empty()
            copy.operate("webhooks", "resume")
            assert {next_call(), next_call()} == {("/original", "first"), ("/original", "second")}
        finally:
            server.shutdown()


def test_one_command_restores_the_backup_of_a_large_cluster_locally(start):
    cluster = start(6)
    queue = Queue(cluster, "orders").spread()
    queue.send_batch((f"m{number}", None) for number in range(10))
    cluster.operate("backup", "file")
    words = ["up", "--restore=file", "--cluster-key=key", "--zones=a", "--port=0", "--json"]
    with cluster.begin_command(*words, "--regional-port=0") as up:
        try:
            assert up.stdout.readline()
            # A node is ready once it reaches one queue group.
            eventually(lambda: "\nAvailable.\n" in cluster.run("status", check=False))
            assert "orders" in cluster.run("peek")
            assert len(json.loads(cluster.run("peek", "orders", "--json"))["messages"]) == 10
        finally:
            up.terminate()
    assert cluster.outcome(*words)[0] == 2


@pytest.mark.parametrize("groups", [0, 3])
def test_an_empty_node_does_not_connect_a_copy_with_its_original(start, beside, groups):
    original = start(3, groups=groups)
    queue = Queue(original, "orders")
    original.operate("backup", "file")
    queue.send("after the backup")
    copy = beside(original, 3)
    copy.take_addresses(original, [2, 3])
    copy.run("restore", original.folder / "file", copy.data(1), f"--cluster-key={copy.key}")
    copy.start([1], wait=False)
    eventually(lambda: "restored from a backup file (n1)" in copy.advice())
    original.kill([1])
    original.destroy([3])
    original.start([3], wait=False)
    eventually(lambda: "may be a copy of this one" in original.log(3))
    original.start([1], wait=False)
    original.until_whole()
    assert bodies(queue.through(node=3).drain()) == ["after the backup"]


def test_an_empty_node_between_two_clusters_takes_entries_from_only_one(start):
    cluster = start(3, groups=0)
    queue = Queue(cluster, "orders")
    queue.send("before the backup")
    cluster.operate("backup", "file")
    queue.send_batch((f"after{number}", None) for number in range(10))
    cluster.destroy([1])
    cluster.run("restore", "file", cluster.data(1), f"--cluster-key={cluster.key}")
    cluster.start([1], wait=False)
    eventually(lambda: "restored from a backup file (n1)" in cluster.advice(2))
    queue.through(node=2).send("the original has a leader")
    for node in (2, 3):
        cluster.destroy([node])
        cluster.start([node])
    cluster.until_whole()
    assert bodies(queue.drain()) == ["before the backup"]


def with_wall_clock_in(file):
    """Begins a command whose wall clock is set by this file. Its monotonic clock stays real."""
    roots = TOOLS / "libfaketime/root", pathlib.Path("/")
    library = next(it for root in roots for it in root.glob("usr/lib/*/faketime/libfaketime.so.1"))
    settings = f"FAKETIME_TIMESTAMP_FILE={file}", "FAKETIME_NO_CACHE=1", "DONT_FAKE_MONOTONIC=1"
    return "env", f"LD_PRELOAD={library}", *settings


def test_messages_do_not_age_by_the_lag_that_the_queue_time_had_in_a_backup(machines, beside):
    cluster = machines(1, groups=0)
    clock = cluster.folder / "clock"
    clock.write_text("-5d")
    cluster.prefix = with_wall_clock_in(clock)
    cluster.begin()
    clock.write_text("+0")
    queue = Queue(cluster, "orders")
    queue.send("shoes")
    cluster.operate("backup", "file")
    copy = restored(beside, cluster, cluster.folder / "file", 1)
    assert bodies(in_copy(copy, queue).receive()) == ["shoes"]
