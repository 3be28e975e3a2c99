"""The processes of a Procfile start, restart and end with zonemq, and share the faults of zones."""

import json
import pathlib
import re
import signal
import subprocess
import sys

import pytest
from harness import eventually

PAYOUTS = "--procfile payouts/Procfile --scale worker=2"
ORDERS = "--procfile workers/Procfile --scale worker=2"
MESSAGE_ID = r"[0-9a-f-]{36}"
# A child that ignores SIGTERM, and a server that makes the copy ready.
STUBBORN = """worker: trap '' TERM; sleep 600 & echo $! $$ >pids; \
exec python3 -m http.server --bind 127.0.0.1 $PORT"""
SLOW_WORKER = """
import boto3, os, time
sqs = boto3.client("sqs")
url = sqs.create_queue(QueueName="orders", Attributes={"VisibilityTimeout": "3"})["QueueUrl"]
while True:
    for it in sqs.receive_message(QueueUrl=url, WaitTimeSeconds=1).get("Messages", []):
        time.sleep(2)
        sqs.delete_message(QueueUrl=url, ReceiptHandle=it["ReceiptHandle"])
"""
SEND_AND_WAIT = """
import boto3, subprocess, sys
sqs = boto3.client("sqs")
url = sqs.get_queue_url(QueueName="orders")["QueueUrl"]
for body in "ab":
    sqs.send_message(QueueUrl=url, MessageBody=body)
subprocess.run(["zonemq", "wait"], check=True)
"""


def runs(pid):
    try:
        return bool(pathlib.Path(f"/proc/{pid}/cmdline").read_bytes())
    except OSError:
        return False


@pytest.mark.parametrize(
    ("line", "end"),
    [
        ("up --port 0 --regional-port 0", signal.SIGINT),
        ("up --port 0 --regional-port 0", signal.SIGKILL),
        ("up --port 0 --regional-port 0", "down"),
        ("up --port 0 --regional-port 0 --detach", "down"),
        ("with", signal.SIGTERM),
        ("with", signal.SIGKILL),
        ("with --chaos", signal.SIGINT),
        ("with --chaos", signal.SIGKILL),
    ],
    ids=str,
)
def test_no_process_outlives_zonemq(zonemq, line, end):
    zonemq.write("Procfile", STUBBORN)
    has_command = line.startswith("with")
    command = ["--", "sh", "-c", "echo $$ >command; exec sleep 600"] if has_command else []
    files = [zonemq.folder / name for name in ["pids", "command"][: 1 + has_command]]
    with zonemq.start(*line.split(), "--procfile", "Procfile", *command) as process:
        eventually(lambda: all(it.exists() and it.read_text().endswith("\n") for it in files))
        pids = [pid for it in files for pid in it.read_text().split()]
        assert all(map(runs, pids))
        if "--detach" in line:
            process.wait()
        if end == "down":
            zonemq.ok("down")
        else:
            process.send_signal(end)
        process.communicate()
    eventually(lambda: not any(map(runs, pids)))


def test_a_process_that_ends_at_once_is_reported_and_restarted_after_longer_pauses(zonemq):
    zonemq.write("Procfile", "worker: date +%s.%N >>starts; echo no luck; exit 3")
    output = zonemq.up("--procfile Procfile")
    assert "worker.1 keeps ending at its start" in output and "| no luck" in output
    later = eventually(lambda: (zonemq.folder / "starts").read_text().split()[5:])
    fifth = (zonemq.folder / "starts").read_text().split()[4]
    assert float(later[0]) - float(fifth) >= 1.6
    assert zonemq.copies()["worker.1"]["state"] == "failing"
    assert "worker.1 | zonemq: worker.1 ended with exit code 3" in zonemq.ok("logs worker")


def test_the_endpoints_and_keys_of_zonemq_win_over_the_env_file(zonemq):
    zonemq.write(
        "Procfile", "a: env >$ZONEMQ_RUN_DIR/env; exec python3 -m http.server -b 127.0.0.1 $PORT"
    )
    aws = "AWS_ENDPOINT_URL_SQS=http://sqs.invalid\nAWS_ACCESS_KEY_ID=real\nAWS_PROFILE=production"
    zonemq.write(".env", f"\ufeffGREETING=hello world\r\n{aws}")
    script = 'cat $ZONEMQ_RUN_DIR/env; echo "of command $GREETING $ZONEMQ_PORT_A"'
    output = zonemq.ok("with --procfile Procfile", "sh", "-c", script)
    variables = dict(re.findall(r"^(\w+)=(.*)", output, re.MULTILINE))
    assert variables["AWS_ENDPOINT_URL_SQS"].startswith("http://127.0.0.1:")
    assert variables["AWS_ACCESS_KEY_ID"] == "a.1" and "AWS_PROFILE" not in variables
    assert f"of command {variables['GREETING']} {variables['PORT']}" in output
    assert variables["GREETING"] == "hello world"


@pytest.mark.parametrize("auth", ["off", "on"])
def test_a_copy_dies_with_its_zone_and_its_lost_message_is_named(zonemq, auth):
    line = f"--procfile payouts/Procfile --auth {auth}"
    zonemq.up(line, BUG="deletes-first", WORK_SECONDS="600")
    before = zonemq.copies()
    variables = {
        "ZONEMQ_RUN_DIR": str(zonemq.folder / ".zonemq/run"),
        "ZONEMQ_PORT_WEB": str(before["web.1"]["port"]),
        "PYTHONPATH": str(zonemq.folder / "payouts"),
    }

    def customer(code):
        command = [sys.executable, "-c", f"import customer, ledger; {code}"]
        return subprocess.check_output(command, env=zonemq.variables | variables, text=True)

    customer("customer.ask_for('rent', 900)")
    journal = zonemq.folder / ".zonemq/application/journal.jsonl"
    eventually(lambda: "deleted" in journal.read_text())
    assert "with web.1, worker.1" not in zonemq.ok("fault kill n1 --dry-run")
    output = " ".join(zonemq.ok("fault kill zone:a").split())
    assert "kill zone:a (n1) with web.1, worker.1" in output
    lost = re.search(rf"worker\.1 had just deleted message ({MESSAGE_ID})", output)[1]
    assert not runs(before["worker.1"]["pid"])
    assert re.search(r"worker\.1 +a +killed", zonemq.ok("top --once"))
    zonemq.ok("fault heal")
    zonemq.ok("wait")
    assert zonemq.copies()["worker.1"]["state"] == "running"
    assert "rent was paid 0 times" in customer("print(ledger.audit())")
    story = r"worker\.1 received it from payouts, deleted it after \S+ s, and was killed after"
    assert re.search(story, zonemq.ok(f"trace {lost}"))


def test_a_fault_of_a_process_leaves_the_nodes_and_the_other_copies_alone(zonemq):
    zonemq.up(PAYOUTS)
    before = zonemq.copies()
    dry_runs = [f"fault {it} zone:a --dry-run --json" for it in ("kill", "stop-workers")]
    of_kill, of_workers = (json.loads(zonemq.ok(it)) for it in dry_runs)
    assert of_workers.keys() == of_kill.keys()
    for fault, states in [
        ("kill worker.2", ["running", "running", "killed"]),
        ("pause web", ["paused", "running", "killed"]),
        ("resume web.1", ["running", "running", "killed"]),
        ("stop-workers zone:a", ["killed", "killed", "killed"]),
    ]:
        zonemq.ok(f"fault {fault}")
        assert [it["state"] for it in zonemq.copies().values()] == states
    assert all(node["role"] for node in json.loads(zonemq.ok("status --json"))["nodes"])
    zonemq.ok("fault undo 1")
    assert zonemq.copies()["worker.2"]["pid"] not in (None, before["worker.2"]["pid"])
    code, output = zonemq.run("fault kill wroker")
    assert code == 2 and "web.1, worker.1, worker.2" in output


@pytest.mark.parametrize(
    ("kind", "target", "span"),
    [
        ("isolate", "zone:a", "cut_off"),
        ("pause", "zone:a", "paused"),
        ("pause", "worker.1", "paused"),
        ("kill", "worker.1", "down"),
        ("stop-workers", "zone:a", "down"),
    ],
)
def test_another_copy_gets_the_message_of_one_that_a_scenario_hits(zonemq, kind, target, span):
    zonemq.write("workers/slow.py", SLOW_WORKER)
    zonemq.write("workers/Procfile", "worker: python3 slow.py")
    fault = f'kind = "{kind}"\ntarget = "{target}"\nat = 0.7\nlasts = 12'
    zonemq.write("faults.toml", f"run.seconds = 90\n[[fault]]\n{fault}")
    line = f"with {ORDERS} --scenario faults.toml --json out.json --report out.html"
    output = zonemq.ok(line, "python3", "-c", SEND_AND_WAIT)
    assert output.lstrip().startswith("The command passed.")
    command = json.loads((zonemq.folder / "out.json").read_text())["command"]
    receivers = [[it["copy"] for it in message["deliveries"]] for message in command["messages"]]
    assert ["worker.1", "worker.2"] in receivers
    assert "Nothing was tested" not in output
    if kind == "pause":
        # The command has waited until the first copy has finished its work too.
        ends = {it["end"] for message in command["messages"] for it in message["deliveries"]}
        assert ends == {"deleted"}
    assert span in [it["kind"] for it in command["lanes"][0]["spans"]]
    assert "worker.2 received it at" in (zonemq.folder / "out.html").read_text()


@pytest.mark.parametrize(("second", "passed"), [("0", True), ("5", False)])
def test_a_report_begins_with_the_failure_and_a_run_without_faults(zonemq, second, passed):
    script = f"test -e ran && exit {second}; touch ran; echo 'lost <one>'; exit 7"
    line = "with --scenario zone-loss --json out.json --report out.html"
    code, output = zonemq.run(line, "sh", "-c", script)
    assert code == 7 and "The command FAILED with exit code 7." in output
    assert ("the faults are not blamed" in output) != passed
    name, command = next(iter(json.loads((zonemq.folder / "out.json").read_text()).items()))
    assert (name, command["passed"], command["passed_without_faults"]) == ("command", False, passed)
    assert command["last_output"] == ["lost <one>"]
    assert "lost &lt;one&gt;</pre>" in (zonemq.folder / "out.html").read_text()
