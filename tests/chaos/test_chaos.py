"""`zonemq with --chaos` explains each faulty application, and passes the corrected one."""

import os
import pathlib
import re
import subprocess
import sys

import pytest

HERE = pathlib.Path(__file__).parent
SHOPS = {"python": [sys.executable, HERE / "shop.py"], "node": ["node", HERE / "shop.js"]}
NO_CAUSE = "One run does not show whether this behaviour is the reason"
EXPLANATIONS = {
    "server-error": ("FAILED", 'the first a SendMessageBatch of "orders"'),
    "duplicate": ("MISTAKE", "Number the entries instead"),
    "failed-entry": ("FAILED", "warning: 1 failed entry was not sent again"),
    "redelivery": ("FAILED", NO_CAUSE),
    "reorder": ("FAILED", NO_CAUSE),
    "failed-publish": ("FAILED", 'the first in a PublishBatch to "news"'),
    "duplicate-webhook": ("FAILED", NO_CAUSE),
    "empty-poll": ("FAILED", NO_CAUSE),
}


@pytest.fixture
def chaos(tmp_path):
    """Runs a command with options. Returns the exit code, the verdicts and the output."""

    def run(options, *command):
        env = {name: value for name, value in os.environ.items() if name != "ZONEMQ_AUTH"}
        done = subprocess.run(
            [os.environ["ZONEMQ_BIN"], "with", *options.split(), "--", *command],
            check=False,
            cwd=tmp_path,
            env=env | {"TMPDIR": str(tmp_path)},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        print(done.stdout)
        verdicts = re.findall(rf"^({'|'.join(EXPLANATIONS)}) +(\w+)", done.stdout, re.MULTILINE)
        return done.returncode, dict(verdicts), " ".join(done.stdout.split())

    return run


@pytest.mark.parametrize("language", SHOPS)
def test_a_correct_application_passes_each_behaviour(chaos, language, tmp_path):
    code, verdicts, _ = chaos("--chaos", *SHOPS[language])
    assert (code, verdicts) == (0, {it: "passed" for it in EXPLANATIONS if it != "empty-poll"})
    assert list(tmp_path.iterdir()) == []
    assert chaos("--chaos=empty-poll", *SHOPS[language])[:2] == (0, {"empty-poll": "untested"})


@pytest.mark.parametrize("behaviour", EXPLANATIONS)
@pytest.mark.parametrize("language", SHOPS)
def test_a_faulty_application_fails_and_is_explained(chaos, language, behaviour):
    verdict, explanation = EXPLANATIONS[behaviour]
    code, verdicts, text = chaos(f"--chaos={behaviour}", *SHOPS[language], behaviour)
    assert (code, verdicts) == (1, {behaviour: verdict})
    assert explanation in text and "assumes" not in text


SEND_AND_END_AS_LISTED = """
call() { curl -s --retry 1 "$AWS_ENDPOINT_URL_SQS/$1" --data "Action=$2"; }
call "" "CreateQueue&QueueName=q"
call 000000000000/q "SendMessage&MessageBody=m"
echo run | tee -a runs
exit "$(echo "$0" | cut -c "$(wc -l <runs)")"
"""
"""Only `server-error` has a chance here, so plain runs and runs with it alternate."""


@pytest.mark.parametrize(
    ("codes", "verdict"),
    [
        ("0101010", "FAILED"),
        ("0100", "UNSTABLE"),
        ("011", "UNSTABLE"),
        ("010100", "UNSTABLE"),
        ("0101011", "UNSTABLE"),
    ],
)
def test_chaos_is_blamed_only_after_three_failures_between_passes_without_it(
    chaos, tmp_path, codes, verdict
):
    code, verdicts, text = chaos("--chaos", "sh", "-c", SEND_AND_END_AS_LISTED, codes)
    assert (code, verdicts["server-error"], verdicts["reorder"]) == (1, verdict, "skipped")
    assert ("assume" in text) == (verdict == "FAILED")
    assert "The end of its output: |" in text
    assert "Repeat: zonemq with --chaos=server-error -- sh -c ' call()" in text
    (outputs,) = tmp_path.glob("zonemq-chaos-*")
    assert len(list(outputs.iterdir())) == len(codes)


def test_a_command_that_fails_without_chaos_keeps_its_output_and_exit_code(chaos):
    code, verdicts, text = chaos("--chaos", "sh", "-c", "echo no luck; exit 7")
    assert (code, verdicts) == (7, {}) and "no luck" in text


def test_a_command_that_never_reaches_the_cluster_does_not_pass(chaos):
    code, verdicts, text = chaos("--chaos", "true")
    assert (code, verdicts) == (1, {}) and "no request of the command reached the cluster" in text


def test_only_the_chosen_behaviours_run_and_an_untested_one_fails_on_request(chaos):
    shop = [*SHOPS["python"], "redelivery"]
    listed = chaos("--chaos=reorder,redelivery,failed-entry --except redelivery", *shop)
    assert listed[:2] == (0, {"reorder": "passed", "failed-entry": "passed"})
    untested = chaos("--chaos=empty-poll --fail-untested", *SHOPS["python"])
    assert untested[:2] == (1, {"empty-poll": "untested"})


def test_a_worker_that_a_run_leaves_behind_is_named_and_stopped(chaos, tmp_path):
    script = 'tail -f /dev/null & echo $! >>workers; "$0" send q m --create'
    code, verdicts, text = chaos("--chaos", "sh", "-c", script, os.environ["ZONEMQ_BIN"])
    assert (code, verdicts["server-error"]) == (0, "passed")
    for worker in (tmp_path / "workers").read_text().split():
        assert f"has left tail (process {worker}) running: it is stopped" in text
        command_line = pathlib.Path(f"/proc/{worker}/cmdline")
        assert not command_line.exists() or not command_line.read_text()


LAST_ATTEMPT = """
import boto3, json
sqs = boto3.client("sqs")
sqs.create_queue(QueueName="dead")
policy = {"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:dead", "maxReceiveCount": 3}
url = sqs.create_queue(QueueName="q", Attributes={"RedrivePolicy": json.dumps(policy)})["QueueUrl"]
for body in "ab":
    sqs.send_message(QueueUrl=url, MessageBody=body)
last = set()
while got := sqs.receive_message(QueueUrl=url, AttributeNames=["All"]).get("Messages"):
    if got[0]["Attributes"]["ApproximateReceiveCount"] == "3":
        last.add(got[0]["Body"])
    handle = got[0]["ReceiptHandle"]
    sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=handle, VisibilityTimeout=0)
assert last == set("ab")
"""


def test_a_consumer_sees_the_last_attempt_that_a_redrive_policy_gives_it(chaos):
    code, verdicts, _ = chaos("--chaos=reorder", sys.executable, "-c", LAST_ATTEMPT)
    assert (code, verdicts) == (0, {"reorder": "passed"})
