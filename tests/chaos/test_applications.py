"""`zonemq with --procfile --chaos` blames each faulty application, and no correct one."""

import os
import re
import shlex

import pytest

from conftest import blamed, verdicts

PAYOUTS = "with --procfile payouts/Procfile --scale worker=2"
CUSTOMER = ["python3", "payouts/customer.py"]
NEW = "failed-send,failed-delete,lost-response,overlap,crash"
BUGS = {
    "deletes-first": ("crash", r"worker\.\d was killed after its first DeleteMessage"),
    "check-then-act": ("overlap", "1 message went to two receivers at once"),
    "no-outbox": ("crash", r"web\.1 was killed before its first SendMessage"),
    "new-key": ("crash", r"web\.1 was killed after its first SendMessage"),
    "counts-twice": ("crash", r"worker\.\d was killed before its first DeleteMessage"),
    "seen-first": ("crash", r"worker\.\d was killed during its work"),
}
WORKERS = {
    "queue": ("python3", "node consumer.js", "overlap"),
    "topic": ("python3", "python3 subscriber.py", "crash"),
    "celery": (
        os.environ["CELERY_PYTHON"],
        "$CELERY_PYTHON -m celery -A tasks worker -c 1",
        "crash",
    ),
}
# A worker that forgets to await its work, and deletes the messages of a batch at once.
HASTY = """
const { CreateQueueCommand, SQSClient } = require("@aws-sdk/client-sqs");
const sqs = new SQSClient();
const work = (it) => require("fs").writeFileSync(`${process.env.ZONEMQ_RUN_DIR}/${it.Body}`, "");
const handleMessage = async (it) => (setTimeout(work, 300, it), it);
sqs.send(new CreateQueueCommand({ QueueName: "orders" })).then(({ QueueUrl: queueUrl }) =>
  require("sqs-consumer").Consumer.create({ sqs, queueUrl, batchSize: 5, handleMessage }).start());
"""


def test_the_correct_service_passes_all_behaviours(zonemq):
    found = verdicts(zonemq.ok(f"{PAYOUTS} --chaos", *CUSTOMER))
    assert {found[name][0] for name in NEW.split(",")} == {"passed"}
    assert found["crash"][1].startswith("a process was killed in 7 runs")


@pytest.mark.parametrize("bug", BUGS)
def test_each_bug_is_blamed_at_its_place_and_the_run_can_be_repeated(zonemq, bug):
    behaviour, place = BUGS[bug]
    other = "failed-entry"
    code, output = zonemq.run(f"{PAYOUTS} --chaos={behaviour},{other}", *CUSTOMER, BUG=bug)
    assert (code, blamed(output)) == (1, {behaviour})
    assert re.match(place, verdicts(output)[behaviour][1])
    _, *words = shlex.split(re.search(r"Repeat: (.*)", output)[1])
    code, output = zonemq.run(" ".join(words), BUG=bug)
    assert code == 1 and re.match(place, verdicts(output)[behaviour][1])


@pytest.mark.parametrize(
    ("bug", "options"),
    [
        ("no-outbox", "failed-send"),
        ("counts-twice", "failed-delete"),
        ("deletes-first", "lost-response --at deletes"),
        ("new-key", "lost-response --at sends"),
    ],
)
def test_a_call_that_fails_in_all_attempts_finds_its_bug(zonemq, bug, options):
    line = f"{PAYOUTS} --report out.html --chaos={options}"
    code, output = zonemq.run(line, *CUSTOMER, BUG=bug, AWS_MAX_ATTEMPTS="2")
    assert (code, blamed(output)) == (1, {options.split()[0]})
    assert "The command FAILED with exit code 1." in (zonemq.folder / "out.html").read_text()


@pytest.mark.parametrize("way", WORKERS)
@pytest.mark.parametrize("variables", [{}, {"UNSAFE": "1"}], ids=["safe", "unsafe"])
def test_only_the_unsafe_worker_of_each_library_is_blamed(zonemq, way, variables):
    python, worker, behaviour = WORKERS[way]
    zonemq.write("workers/Procfile", f"worker: {worker}")
    behaviours = f"{behaviour},failed-entry" if variables else NEW
    line = f"with --procfile workers/Procfile --scale worker=2 --chaos={behaviours}"
    code, output = zonemq.run(line, python, "workers/orders.py", way, **variables)
    assert (code, blamed(output)) == ((1, {behaviour}) if variables else (0, set()))
    # The command's own sends meet no fault.
    assert verdicts(output).get("failed-send", ["skipped"])[0] == "skipped"


def test_concurrent_deletes_before_the_work_are_blamed_after_the_first(zonemq):
    zonemq.write("workers/Procfile", "worker: node hasty.js")
    zonemq.write("workers/hasty.js", HASTY)
    line = "with --procfile workers/Procfile --chaos=crash"
    code, output = zonemq.run(line, "python3", "workers/orders.py", "queue")
    assert code == 1 and "killed after its first DeleteMessage" in verdicts(output)["crash"][1]


def test_a_fifo_message_is_not_hidden_for_longer_than_a_test_waits(zonemq):
    script = """
import boto3
sqs = boto3.client("sqs")
settings = {"FifoQueue": "true", "VisibilityTimeout": "300", "ContentBasedDeduplication": "true"}
url = sqs.create_queue(QueueName="orders.fifo", Attributes=settings)["QueueUrl"]
sqs.send_message(QueueUrl=url, MessageBody="a", MessageGroupId="a")
(message,) = sqs.receive_message(QueueUrl=url)["Messages"]
sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
"""
    found = verdicts(zonemq.ok("with --chaos=failed-delete", "python3", "-c", script))
    assert found["failed-delete"][0] == "untested"


def test_a_key_in_the_code_makes_crash_untested(zonemq):
    zonemq.write("workers/Procfile", "worker: AWS_ACCESS_KEY_ID=mine node consumer.js")
    line = "with --procfile workers/Procfile --chaos=crash,overlap"
    found = verdicts(zonemq.ok(line, "python3", "workers/orders.py", "queue"))
    assert found["crash"][0] == "untested" and "access key of worker" in found["crash"][1]
    assert found["overlap"] == ("untested", "no second receiver asked for a message in time")


def test_no_fault_makes_a_dead_letter_of_a_message_that_is_delivered_only_once(zonemq):
    zonemq.write("workers/Procfile", "worker: node consumer.js")
    policy = '{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead","maxReceiveCount":1}'
    script = f"""
import boto3, runpy, sys
sqs = boto3.client("sqs")
sqs.create_queue(QueueName="dead")
url = sqs.get_queue_url(QueueName="orders")["QueueUrl"]
sqs.set_queue_attributes(QueueUrl=url, Attributes={{"RedrivePolicy": {policy!r}}})
runpy.run_path("workers/orders.py")
"""
    line = "with --procfile workers/Procfile --chaos=crash,failed-delete"
    found = verdicts(zonemq.ok(line, "python3", "-c", script, "queue"))
    assert "killed in 1 run" in found["crash"][1] and "maxReceiveCount is 1" in found["crash"][1]
    assert found["failed-delete"][0] == "untested"
