"""Each asynchronous call waits in a queue of zonemq until it has an outcome."""

import base64
import concurrent.futures
import contextlib
import gzip
import json
import os
import re
import socket
import sys
import time

import pytest
from application import WITH_MINISTACK, eventually, resource, under_with
from botocore.exceptions import ClientError

QUEUE = "lambda-async-reader"
FAILING = "def handler(event, context): raise ValueError('no card')"
# A function that sends its event to `started`, waits while a file exists, and then sends to `seen`.
HELD = """
import boto3, json, os, time
sqs = boto3.client("sqs")
def handler(event, context):
    text = event["Records"][0]["Sns"]["Message"] if isinstance(event, dict) else json.dumps(event)
    sqs.send_message(QueueUrl="http://localhost/000000000000/started", MessageBody=text)
    while os.path.exists(os.environ["HOLD"]):
        time.sleep(0.05)
    sqs.send_message(QueueUrl="http://localhost/000000000000/seen", MessageBody=text)
"""


@pytest.fixture
def hold(tmp_path):
    (file := tmp_path / "hold").touch()
    return file


def held_function(app, hold, **settings):
    app.queue("started")
    app.queue("seen")
    return app.function("reader", HELD, Environment={"Variables": {"HOLD": str(hold)}}, **settings)


def topic_of(app, function):
    topic = app.sns.create_topic(Name="news")["TopicArn"]
    app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=function)
    return topic


def call(app, event, function="reader"):
    payload = json.dumps(event, ensure_ascii=False).encode()
    response = app.functions.invoke(FunctionName=function, InvocationType="Event", Payload=payload)
    return response["ResponseMetadata"]["RequestId"]


def configure(app, qualifier="$LATEST", outcome="OnFailure", to=None, **settings):
    destination = {outcome: {"Destination": to or app.queue("results")}}
    app.functions.put_function_event_invoke_config(
        FunctionName="reader", Qualifier=qualifier, DestinationConfig=destination, **settings
    )


@pytest.mark.parametrize("end", ["down", "crash"])
def test_open_and_waiting_calls_outlast_the_end_of_all_processes_without_a_retry(
    cluster, hold, end
):
    app = cluster.up(*WITH_MINISTACK)
    topic = topic_of(app, held_function(app, hold, Timeout=900))
    configure(app, MaximumRetryAttempts=0)
    cluster.until_saved("MaximumRetryAttempts")
    for number in range(6):
        app.sns.publish(TopicArn=topic, Message=str(number))
        call(app, 6 + number)
    assert len(app.events_in("started", 8)) == 8
    if end == "crash":
        cluster.crash()
    else:
        assert cluster.run("down")[0] == 0
    hold.unlink()
    app = cluster.up()
    assert set(app.events_in("seen", 12)) == set(range(12)) and app.take("results") == []


def test_a_call_that_an_update_of_its_function_ends_runs_again_without_a_retry(cluster, hold):
    app = cluster.up(*WITH_MINISTACK)
    held_function(app, hold, Timeout=900)
    configure(app, MaximumRetryAttempts=0)
    call(app, 1)
    assert app.events_in("started", 1) == [1]
    variables = {"HOLD": f"{hold}-released"}
    app.functions.update_function_configuration(
        FunctionName="reader", Environment={"Variables": variables}
    )
    assert app.events_in("seen", 1) == [1] and app.take("results") == []


def test_a_message_waits_for_its_function_while_ministack_is_away_for_hours(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.queue("seen")
    topic = topic_of(app, app.function("reader"))
    app = cluster.restart()
    cluster.kill_ministack()
    host, port = json.loads((cluster.data / "cluster.json").read_text())["other_services"].split(
        ":"
    )
    attempts = []

    def take_port():
        with contextlib.suppress(OSError):
            return socket.create_server((host, int(port)))

    def fail_for_a_minute():
        with contextlib.ExitStack() as stack, contextlib.suppress(TimeoutError):
            attempts.append(b"/function/" in stack.enter_context(away.accept()[0]).recv(1 << 16))
            app.advance_clock(60)
        app.advance_clock(20)
        return sum(attempts)

    # This server takes MiniStack's port, and counts the attempts. An HTTP endpoint would get a
    # hundred at most.
    with eventually(take_port) as away:
        away.settimeout(0.05)
        app.sns.publish(TopicArn=topic, Message="17")
        for count in range(200):
            eventually(lambda count=count: fail_for_a_minute() > count)
    assert [it["Sns"]["Message"] for it in cluster.restart().events_in("seen")] == ["17"]


def test_a_call_that_outlasts_the_visibility_timeout_of_its_queue_runs_once(app, hold):
    held_function(app, hold, Timeout=900)
    call(app, 17)
    assert app.events_in("started") == [17]
    assert app.take("started", 20) == app.take("started", 15) == []
    hold.unlink()
    assert app.events_in("seen") == [17]
    eventually(lambda: app.is_empty(QUEUE))


def test_calls_wait_for_a_throttled_function_and_use_no_attempt(app, hold):
    topic = topic_of(app, held_function(app, hold))
    configure(app, MaximumRetryAttempts=0)
    app.functions.put_function_concurrency(FunctionName="reader", ReservedConcurrentExecutions=1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(app.functions.invoke, FunctionName="reader", Payload="12")
        assert app.events_in("started") == [12]
        for number in range(12):
            app.sns.publish(TopicArn=topic, Message=str(number))
        eventually(lambda: QUEUE in app.names() and app.in_flight(QUEUE))
        assert app.take("started") == []
        hold.unlink()
    assert sorted(app.events_in("seen", 13)) == list(range(13)) and app.take("results") == []


def test_the_reserved_concurrency_of_a_template_applies_until_it_is_removed(app):
    def reader(**more):
        settings = {"Runtime": "python3.14", "Handler": "index.handler", "Role": app.role}
        code = {"ZipFile": "def handler(event, context): return event"}
        return {
            "F": resource("Lambda::Function", FunctionName="reader", Code=code, **settings, **more)
        }

    app.deploy(reader(ReservedConcurrentExecutions=0))
    configure(app, outcome="OnSuccess")
    call(app, 17)
    assert app.take("results") == [] and not app.is_empty(QUEUE)
    app.deploy(reader(), "update")
    assert [it["responsePayload"] for it in app.events_in("results")] == [17]
    app.destroy()
    assert app.names() == ["results"]


def test_a_call_expires_while_the_reserved_concurrency_is_zero(app, hold):
    held_function(app, hold)
    configure(app, MaximumEventAgeInSeconds=60)
    app.functions.put_function_concurrency(FunctionName="reader", ReservedConcurrentExecutions=0)
    call(app, 17)
    eventually(lambda: app.in_flight(QUEUE))
    assert app.take("results") == []
    (failure,) = app.events_in("results")
    assert failure["requestContext"]["condition"] == "EventAgeExceeded"
    assert app.take("started") == []


def test_the_story_of_a_published_message_has_its_function_and_each_call(app):
    code = """
calls = []
def handler(event, context):
    calls.append(text := event["Records"][0]["Sns"]["Message"])
    if text == "never" or calls.count(text) == 1:
        raise ValueError(f"no card {calls.count(text)}")
"""
    topic = topic_of(app, app.function("reader", code))
    app.functions.put_function_concurrency(FunctionName="reader", ReservedConcurrentExecutions=1)
    configure(app, MaximumRetryAttempts=1)
    later, never = (
        app.sns.publish(TopicArn=topic, Message=it)["MessageId"] for it in ("later", "never")
    )
    for message in (later, never):
        eventually(lambda message=message: "no card 1" in app.story(message))
    app.advance_clock(60)
    ends = {
        later: "handled by the function reader",
        never: "reader for the last time, and sent to results: ValueError: no card 2",
    }
    for message, end in ends.items():
        eventually(lambda message=message, end=end: end in app.story(message))
        story = app.story(message)
        first = story.index("failed in the function reader: ValueError: no card 1")
        assert story.index("queued for the function reader") < first < story.index(end)
        assert "HTTP" not in story


def test_an_alias_runs_its_version_with_its_own_settings(app):
    app.function("reader", "def handler(event, context): raise KeyError(context.function_version)")
    version = app.functions.publish_version(FunctionName="reader")["Version"]
    alias = app.functions.create_alias(FunctionName="reader", Name="live", FunctionVersion=version)
    configure(app, "live", MaximumRetryAttempts=0)
    call(app, 17, "reader:live")
    app.sns.publish(TopicArn=topic_of(app, alias["AliasArn"]), Message="17")
    app.events.put_rule(Name="orders", EventPattern='{"source": ["shop"]}')
    app.events.put_targets(Rule="orders", Targets=[{"Id": "1", "Arn": alias["AliasArn"]}])
    app.events.put_events(Entries=[{"Source": "shop", "DetailType": "order", "Detail": "{}"}])
    errors = [it["responsePayload"]["errorMessage"] for it in app.events_in("results", 3)]
    assert errors == [repr(version)] * 3


def test_a_large_event_arrives_whole_or_is_refused(app):
    app.function("reader", "def handler(event, context): return len(event)")
    configure(app, outcome="OnSuccess")
    call(app, event := "\U0001f45f" * 150_000)
    (result,) = app.events_in("results")
    assert (result["requestPayload"], result["responsePayload"]) == (event, 150_000)
    with pytest.raises(ClientError, match="RequestTooLarge"):
        call(app, base64.b85encode(os.urandom(838_800)).decode())
    with pytest.raises(ClientError, match="RequestTooLarge"):
        call(app, "x" * 1_100_000)


def test_an_event_that_is_no_json_is_refused(app):
    app.function("reader")
    with pytest.raises(ClientError, match="InvalidRequestContent"):
        app.functions.invoke(FunctionName="reader", InvocationType="Event", Payload=b"{x")
    assert app.names() == []


def test_the_queue_comes_back_after_its_deletion_or_a_reset_and_goes_with_its_function(server, app):
    app.function("reader", "def handler(event, context): pass")
    for remove in (object, lambda: app.sqs.delete_queue(QueueUrl=app.url(QUEUE)), server.reset):
        remove()
        configure(app, outcome="OnSuccess")
        call(app, 17)
        assert [it["requestPayload"] for it in app.events_in("results")] == [17]
    app.functions.delete_function(FunctionName="reader")
    assert app.names() == ["results"]


def test_a_message_that_is_no_call_goes_to_the_destination_at_once(app):
    function = app.function("reader", "def handler(event, context): pass")
    configure(app)
    call(app, 17)
    eventually(lambda: app.is_empty(QUEUE))
    fields = {"function": function, "event": 1, "request_id": "", "depth": 0, "published_id": None}
    bodies = ["zebra", "17", json.dumps(fields | {"time": "noon"})]
    app.send(QUEUE, *bodies)
    failures = app.events_in("results", 3)
    assert {it["requestPayload"] for it in failures} == set(bodies)
    assert {it["requestContext"]["approximateInvokeCount"] for it in failures} == {1}
    assert app.is_empty(QUEUE)


def test_a_failed_call_goes_to_a_bucket(app):
    app.function("reader", FAILING)
    app.s3.create_bucket(Bucket="failures")
    configure(app, to="arn:aws:s3:::failures", MaximumRetryAttempts=0)
    request = call(app, 17)
    eventually(lambda: "for the last time, and sent to failures" in app.story(request))
    (key,) = app.keys_of("failures")
    stored = json.load(app.s3.get_object(Bucket="failures", Key=key)["Body"])
    assert key.startswith("aws/lambda/async/reader/") and stored["requestPayload"] == 17


def test_a_call_waits_for_a_destination_that_is_unavailable(cluster, hold):
    app = cluster.up(*WITH_MINISTACK)
    code = f"""
import os, time
def handler(event, context):
    open("{hold}-started", "w").close()
    while os.path.exists("{hold}"):
        time.sleep(0.05)
    raise ValueError("no card")
"""
    app.function("reader", code)
    configure(app, MaximumRetryAttempts=0)
    call(app, 17)
    eventually(hold.with_name("hold-started").exists)
    for node in ("n1", "n2"):
        assert cluster.run("fault", "kill", node)[0] == 0
    hold.unlink()
    eventually(lambda: "results wait" in (cluster.data / "ministack.log").read_text())
    assert cluster.run("fault", "heal")[0] == 0
    assert {it["requestPayload"] for it in app.events_in("results")} == {17}


def test_the_story_of_a_call_ends_with_the_deletion_of_its_function(app):
    topic = topic_of(app, app.function("reader"))
    app.functions.put_function_concurrency(FunctionName="reader", ReservedConcurrentExecutions=0)
    ids = [call(app, 1), call(app, 2), app.sns.publish(TopicArn=topic, Message="3")["MessageId"]]
    eventually(lambda: app.in_flight(QUEUE))
    eventually(lambda: app.attributes(QUEUE)["ApproximateNumberOfMessages"] == "2")
    app.functions.delete_function(FunctionName="reader")
    for it in ids:
        eventually(lambda it=it: re.search("dropped: .*the function was deleted", app.story(it)))
    later = app.sns.publish(TopicArn=topic, Message="4")["MessageId"]
    eventually(lambda: "there is no function" in app.story(later))


def test_the_call_of_a_log_subscription_waits_in_the_queue(app):
    function = app.function("reader", "def handler(event, context): pass")
    configure(app, outcome="OnSuccess")
    group = {"logGroupName": "shop"}
    app.logs.create_log_group(**group)
    app.logs.create_log_stream(**group, logStreamName="s")
    app.logs.put_subscription_filter(
        **group, filterName="all", filterPattern="", destinationArn=function
    )
    line = {"timestamp": int(time.time() * 1000), "message": "paid"}
    app.logs.put_log_events(**group, logStreamName="s", logEvents=[line])
    (result,) = app.events_in("results")
    assert b"paid" in gzip.decompress(base64.b64decode(result["requestPayload"]["awslogs"]["data"]))
    assert QUEUE in app.names()


def test_the_account_of_a_scenario_counts_a_call_once():
    script = """
import os
from application import Application, eventually
app = Application(os.environ["AWS_ENDPOINT_URL"])
topic = app.sns.create_topic(Name="news")["TopicArn"]
function = app.function("reader", "def handler(event, context): pass")
app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=function)
message = app.sns.publish(TopicArn=topic, Message="17")["MessageId"]
eventually(lambda: "handled" in app.story(message))
"""
    code, printed = under_with(["--scenario", "zone-loss"], sys.executable, "-c", script)
    assert code == 0 and "Messages delivered: 1. Delivered twice or more: 0." in printed, printed
