"""A failed asynchronous call gets Lambda's retries, and stays until a destination has taken it."""

import json
import re
import sys

import pytest
from application import WITH_MINISTACK, eventually, under_with
from test_async_calls import QUEUE, call, configure

# A function that sends its event to `started`, waits while a file exists, and fails unless the
# event is "fine".
COUNTED = """
import boto3, json, os, time
sqs = boto3.client("sqs")
def handler(event, context):
    sqs.send_message(QueueUrl="http://localhost/000000000000/started", MessageBody="1")
    while os.path.exists(os.environ["HOLD"]):
        time.sleep(0.05)
    if event != "fine":
        raise ValueError(event if event == "\\x1b[31mred\\0" else "no card")
"""


def counted_function(app, hold="/none", **settings):
    app.queue("started")
    app.function("reader", COUNTED, Environment={"Variables": {"HOLD": str(hold)}}, **settings)


def test_retries_wait_one_and_two_minutes_and_a_stop_uses_up_no_attempt(cluster, tmp_path):
    app, hold = cluster.up(*WITH_MINISTACK), tmp_path / "hold"
    counted_function(app, hold, Timeout=900)
    configure(app)

    def has_printed(text):
        return eventually(lambda: text in (cluster.data / "functions.log").read_text())

    hold.touch()
    call(app, 17)
    for _ in range(2):
        assert app.events_in("started") == [1]
        app = cluster.restart()
    hold.unlink()
    for attempt, pause in ((1, 60), (2, 120)):
        has_printed(f"failed in attempt {attempt}, and is tried again in {pause} s")
        assert app.events_in("started") == [1] and app.take("results") == []
        app = cluster.restart()
        app.advance_clock(pause)
    (failure,) = app.events_in("results")
    assert failure["requestContext"]["approximateInvokeCount"] == 3
    assert app.events_in("started") == [1]


def test_under_chaos_a_retry_follows_after_a_second():
    script = """
import os
from application import Application, eventually
from test_async_calls import FAILING, call, configure
app = Application(os.environ["AWS_ENDPOINT_URL"])
app.function("reader", FAILING)
configure(app)
call(app, 17)
assert app.events_in("results")
"""
    code, printed = under_with(["--chaos=reorder"], sys.executable, "-c", script)
    assert re.findall(r"is tried again in (\d+) s", printed) == ["1", "2"], (code, printed)


def test_a_dead_letter_has_the_control_characters_of_its_error_escaped(app):
    counted_function(app, DeadLetterConfig={"TargetArn": app.queue("failed")})
    app.functions.put_function_event_invoke_config(FunctionName="reader", MaximumRetryAttempts=0)
    call(app, event := "\x1b[31mred\0")
    (letter,) = eventually(lambda: app.peek("failed"))
    assert json.loads(letter["Body"]) == event
    assert letter["MessageAttributes"]["ErrorMessage"]["StringValue"] == r"\u001b[31mred\u0000"


def test_a_record_lacks_only_the_payload_that_does_not_fit(server, app):
    counted_function(app)
    configure(app, to=app.topic_for("results"), MaximumRetryAttempts=0)
    call(app, "x" * 300_000)
    (failure,) = app.events_in("results")
    assert "requestPayload" not in failure and "no card" in str(failure["responsePayload"])
    assert "lacks its requestPayload" in server.new_warnings()[0]


@pytest.mark.parametrize(
    "missing",
    [
        "sqs:us-east-1:000000000000:gone",
        "s3:::gone",
        "events:us-east-1:000000000000:event-bus/gone",
        "lambda:us-east-1:000000000000:function:gone",
    ],
)
def test_a_call_stays_while_its_destination_refuses_it_and_runs_once(server, app, missing):
    counted_function(app)
    configure(app, to=f"arn:aws:{missing}", MaximumRetryAttempts=0)
    request = call(app, 17)
    line = rf"{request} failed in attempt 1, and is tried again .*gone has refused it .*no card"
    eventually(lambda: re.search(line, server.printed()))
    configure(app, MaximumRetryAttempts=0)
    assert [it["requestPayload"] for it in app.events_in("results")] == [17]
    assert app.events_in("started") == [1]
    eventually(lambda: app.is_empty(QUEUE))


def test_a_result_that_awaits_its_destination_outlasts_a_stop(cluster):
    app = cluster.up(*WITH_MINISTACK)
    counted_function(app)
    configure(app, outcome="OnSuccess", to="arn:aws:sqs:us-east-1:000000000000:results")
    call(app, "fine")
    eventually(lambda: "has refused it" in (cluster.data / "functions.log").read_text())
    app = cluster.restart()
    app.queue("results")
    assert [it["requestContext"]["condition"] for it in app.events_in("results")] == ["Success"]
    assert app.events_in("started") == [1]
