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


BATCH_AND_FAULT = """
import boto3, subprocess, sys
sqs = boto3.client("sqs")
url = sqs.create_queue(QueueName="q")["QueueUrl"]
sent = sqs.send_message_batch(QueueUrl=url, Entries=[{"Id": "a", "MessageBody": "a"}])
subprocess.run(sys.argv[1:], check=True)
assert not sent.get("Failed")
"""


@pytest.mark.parametrize(
    ("fault", "remark"),
    [
        ("kill n1 --no-watch", "a node was stopped, and its counts are lost"),
        ("restart n1 --no-watch", "a node was stopped, and its counts are lost"),
        ("heal", "the command has switched chaos off"),
    ],
)
def test_a_command_that_injects_faults_itself_is_still_judged(chaos, fault, remark):
    command = [sys.executable, "-c", BATCH_AND_FAULT, os.environ["ZONEMQ_BIN"], "fault"]
    code, verdicts, text = chaos("--chaos=failed-entry,reorder", *command, *fault.split())
    assert (code, verdicts["failed-entry"]) == (1, "FAILED") and remark in text


DELETE_AT_ANOTHER_NODE = """
import boto3, json, os, urllib.request
status = json.load(urllib.request.urlopen(os.environ["AWS_ENDPOINT_URL_SQS"] + "/admin/status"))
sqs = boto3.client("sqs")
other = boto3.client("sqs", endpoint_url="http://" + status["members"][1]["api"])
url = sqs.create_queue(QueueName="q")["QueueUrl"]
sqs.send_message(QueueUrl=url, MessageBody="m")
got = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10)["Messages"]
entries = [{"Id": it["MessageId"], "ReceiptHandle": it["ReceiptHandle"]} for it in got]
try:
    sqs.delete_message_batch(QueueUrl=url, Entries=entries)
except sqs.exceptions.BatchEntryIdsNotDistinct:
    other.delete_message(QueueUrl=url, ReceiptHandle=got[0]["ReceiptHandle"])
"""


def test_a_rejected_batch_that_is_made_up_for_at_another_node_is_no_mistake(chaos):
    command = [sys.executable, "-c", DELETE_AT_ANOTHER_NODE]
    code, verdicts, text = chaos("--chaos=duplicate --zones a,b,c", *command)
    assert (code, verdicts) == (0, {"duplicate": "passed"}) and "rejected for equal ids" in text


ENDPOINT_FOR_ONE_CALL = """
import boto3, http.server, json
sns = boto3.client("sns")
class Endpoint(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if "Token" in body:
            sns.confirm_subscription(TopicArn=body["TopicArn"], Token=body["Token"])
        self.send_response(200)
        self.end_headers()
with http.server.HTTPServer(("127.0.0.1", 0), Endpoint) as server:
    topic = sns.create_topic(Name="t")["TopicArn"]
    url = f"http://127.0.0.1:{server.server_port}/"
    sns.subscribe(TopicArn=topic, Protocol="http", Endpoint=url)
    server.handle_request()
    sns.publish(TopicArn=topic, Message="m")
    server.handle_request()
"""


def test_an_endpoint_that_is_gone_before_the_second_call_is_untested(chaos):
    result = chaos("--chaos=duplicate-webhook", sys.executable, "-c", ENDPOINT_FOR_ONE_CALL)
    assert result[:2] == (0, {"duplicate-webhook": "untested"})
