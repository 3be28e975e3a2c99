"""A pipe reads a queue, and deletes a message only once its target has it."""

import json
import subprocess

import pytest
from application import PROGRAM, WITH_MINISTACK, arn_of, eventually, filtered, resource
from botocore.exceptions import ClientError

# A function that sends each element of its batch to the queue `seen`.
FORWARD_EACH = """
import boto3, json
sqs = boto3.client("sqs")
def handler(batch, context):
    for it in batch:
        sqs.send_message(QueueUrl="http://localhost/000000000000/seen", MessageBody=json.dumps(it))
"""
ORDER = '{"order": <$.body.id>}'
IN_ITS_GROUP = {
    "MessageGroupId": "$.attributes.MessageGroupId",
    "MessageDeduplicationId": "$.messageId",
}


def pipe(app, target, source=None, template=None, to=None, **settings):
    app.pipes.create_pipe(
        Name="orders",
        RoleArn=app.role,
        Source=source or app.queue("orders"),
        Target=target,
        TargetParameters=(to or {}) | ({"InputTemplate": template} if template else {}),
        **settings,
    )


def machine(app, kind, **state):
    send = {"QueueUrl": app.url("seen"), "MessageBody.$": "$[0]"}
    task = {"Type": "Task", "Resource": "arn:aws:states:::sqs:sendMessage", "Parameters": send}
    definition = {"StartAt": "Only", "States": {"Only": state or task | {"End": True}}}
    return app.stepfunctions.create_state_machine(
        name="machine", definition=json.dumps(definition), roleArn=app.role, type=kind
    )["stateMachineArn"]


def bus(app):
    arn = app.events.create_event_bus(Name="bus")["EventBusArn"]
    app.events.put_rule(Name="all", EventBusName="bus", EventPattern='{"source": ["Pipe orders"]}')
    target = {"Id": "1", "Arn": app.queue("seen"), "InputPath": "$.detail"}
    app.events.put_targets(Rule="all", EventBusName="bus", Targets=[target])
    return arn


LATER = {"InvocationType": "FIRE_AND_FORGET"}
TARGETS = {
    "function": lambda app: (app.function("reader", FORWARD_EACH), {}),
    "call": lambda app: (app.function("reader", FORWARD_EACH), {"LambdaFunctionParameters": LATER}),
    "express": lambda app: (machine(app, "EXPRESS"), {}),
    "standard": lambda app: (
        machine(app, "STANDARD"),
        {"StepFunctionStateMachineParameters": LATER},
    ),
    "queue": lambda app: (app.queue("seen"), {}),
    "topic": lambda app: (app.topic_for("seen"), {}),
    "bus": lambda app: (bus(app), {}),
}


@pytest.mark.parametrize("kind", TARGETS)
def test_each_target_gets_the_matching_messages_in_the_form_of_the_template(app, kind):
    app.queue("seen")
    target, parameters = TARGETS[kind](app)
    paid = filtered({"body": {"state": ["paid"]}})
    pipe(app, target, template=ORDER, to=parameters, SourceParameters=paid)
    dropped, passed = app.send("orders", '{"id": 1}', '{"id": 2, "state": "paid"}')
    assert app.events_in("seen") == [{"order": 2}]
    name = target.replace("/", ":").rpartition(":")[2]
    eventually(lambda: f"passed on to {name} by the pipe orders" in app.story(passed))
    eventually(lambda: "matches no filter of the pipe orders" in app.story(dropped))
    assert app.is_empty("orders")


def test_without_a_template_the_target_gets_the_record(anywhere):
    pipe(anywhere, anywhere.queue("seen"))
    (message,) = anywhere.send("orders", '{"id": 1}')
    (record,) = anywhere.events_in("seen")
    assert (record["messageId"], record["body"]) == (message, '{"id": 1}')


def test_an_enrichment_gets_a_batch_and_can_replace_multiply_and_drop_its_events(app):
    code = """
def handler(batch, context):
    return [{"of": len(batch), "id": it["order"]} for it in batch for _ in range(it["order"])]
"""
    source = app.queue("orders")
    app.send("orders", *(json.dumps({"id": it}) for it in range(3)))
    pipe(
        app,
        app.queue("seen"),
        source,
        template="[<$.id>, <$.of>]",
        Enrichment=app.function("details", code),
        EnrichmentParameters={"InputTemplate": ORDER},
    )
    assert sorted(app.events_in("seen", 3)) == [[1, 3], [2, 3], [2, 3]]
    (message,) = app.send("orders", '{"id": 0}')
    eventually(lambda: "details, which returned nothing" in app.story(message))
    assert app.is_empty("orders") and app.take("seen") == []


FAILING = "def handler(batch, context): raise ValueError('no card')"
FAILURES = {
    "ValueError: no card": lambda app: {"target": app.function("reader", FAILING)},
    "no card": lambda app: {
        "target": app.queue("seen"),
        "Enrichment": app.function("details", FAILING),
    },
    "NoCard": lambda app: {"target": machine(app, "EXPRESS", Type="Fail", Error="NoCard")},
    "gone has not taken it": lambda _: {"target": "arn:aws:sns:us-east-1:000000000000:gone"},
    "no event bus": lambda _: {"target": "arn:aws:events:us-east-1:000000000000:event-bus/gone"},
    "no function": lambda _: {"target": "arn:aws:lambda:us-east-1:000000000000:function:gone"},
    "Detail is malformed": lambda app: {"target": bus(app), "template": "order <$.body>"},
}


def with_dead_letters(app, name, receives, seconds, **attributes):
    failed = app.queue("failed" + name.removeprefix("orders"), **attributes)
    policy = json.dumps({"deadLetterTargetArn": failed, "maxReceiveCount": receives})
    return app.queue(name, RedrivePolicy=policy, VisibilityTimeout=str(seconds), **attributes)


@pytest.mark.parametrize("reason", FAILURES)
def test_a_message_that_does_not_reach_its_target_becomes_a_dead_letter(app, reason):
    pipe(app, source=with_dead_letters(app, "orders", 1, 1), **FAILURES[reason](app))
    (message,) = app.send("orders", "17")
    assert app.events_in("failed") == [17]
    eventually(lambda: reason in app.story(message).partition("failed in the pipe orders")[2])


def test_a_function_can_fail_single_messages(app):
    code = """
def handler(batch, context):
    failed = [it["messageId"] for it in batch if it["body"] == "2"]
    return {"batchItemFailures": [{"itemIdentifier": it} for it in failed]}
"""
    source = with_dead_letters(app, "orders", 1, 10)
    app.send("orders", "1", "2", "3")
    pipe(app, app.function("reader", code), source)
    assert app.events_in("failed") == [2] and app.is_empty("orders")


@pytest.mark.parametrize("kind", ["queue", "topic"])
def test_a_refused_message_fails_alone_in_its_batch(app, kind):
    source, target = with_dead_letters(app, "orders", 1, 10), TARGETS[kind](app)[0]
    app.sqs.set_queue_attributes(
        QueueUrl=app.url("seen"), Attributes={"MaximumMessageSize": "1024"}
    )
    bodies = [[it, "x" * 300_000 if it == 4 else ""] for it in range(10)]
    app.send("orders", *map(json.dumps, bodies))
    pipe(app, target, source, "<$.body>")
    assert sorted(app.events_in("seen", 9)) == bodies[:4] + bodies[5:]
    assert app.events_in("failed") == [bodies[4]] and app.is_empty("orders")


def send_in_groups(app, numbers, padded=()):
    for it in numbers:
        app.sqs.send_message(
            QueueUrl=app.url("orders.fifo"),
            MessageBody=json.dumps({"id": it, "pad": "x" * (2000 if it in padded else 0)}),
            MessageGroupId=str(it % 3),
            MessageDeduplicationId=str(it),
        )


def test_a_refused_message_holds_back_only_its_own_group(app):
    source = app.queue("orders.fifo", FifoQueue="true", VisibilityTimeout="2")
    send_in_groups(app, range(9), padded=[3])
    target = app.queue("seen.fifo", FifoQueue="true", MaximumMessageSize="1024")
    pipe(app, target, source, "<$.body>", {"SqsQueueParameters": IN_ITS_GROUP})
    assert sorted(it["id"] for it in app.events_in("seen.fifo", 7)) == [0, 1, 2, 4, 5, 7, 8]
    larger = {"MaximumMessageSize": "4096"}
    app.sqs.set_queue_attributes(QueueUrl=app.url("seen.fifo"), Attributes=larger)
    assert [it["id"] for it in app.events_in("seen.fifo", 2)] == [3, 6]


def test_no_message_is_lost_or_overtaken_while_the_target_and_zones_fail(cluster):
    app, sent = cluster.up(*WITH_MINISTACK), 0
    source = with_dead_letters(app, "orders.fifo", 1000, 1, FifoQueue="true")
    target = app.queue("seen.fifo", FifoQueue="true")
    pipe(app, target, source, "<$.body>", {"SqsQueueParameters": IN_ITS_GROUP})

    def send_while_refused():
        nonlocal sent
        for size in ("1024", "4096"):
            limit = {"MaximumMessageSize": size}
            app.sqs.set_queue_attributes(QueueUrl=app.url("seen.fifo"), Attributes=limit)
            send_in_groups(app, numbers := range(sent, sent := sent + 20), padded=numbers[::2])

    for zone in "abc":
        send_while_refused()
        assert cluster.run("fault", "kill", f"zone:{zone}", "--no-watch")[0] == 0
        send_while_refused()
        assert cluster.run("fault", "heal")[0] == 0
    send_while_refused()
    app = cluster.restart()
    arrived = [it["id"] for it in app.events_in("seen.fifo", sent)]
    for group in range(3):
        assert [it for it in arrived if it % 3 == group] == list(range(group, sent, 3))
    assert "seen.fifo has not taken it" in (cluster.data / "functions.log").read_text()


def test_a_batch_that_outlasts_the_visibility_timeout_is_passed_on_once(app):
    app.queue("seen")
    source = app.queue("orders.fifo", FifoQueue="true")
    code = FORWARD_EACH + "    import time; time.sleep(8)"
    pipe(app, app.function("reader", code), source, ORDER)
    send_in_groups(app, [0])
    assert app.events_in("seen") == [{"order": 0}]
    # The trigger runs by now, and has seen the default timeout.
    short = {"VisibilityTimeout": "5"}
    app.sqs.set_queue_attributes(QueueUrl=app.url("orders.fifo"), Attributes=short)
    send_in_groups(app, [3])
    eventually(lambda: app.is_empty("orders.fifo"))
    assert app.events_in("seen") == [{"order": 3}]


@pytest.mark.parametrize("kind", ["queue", "topic"])
def test_a_body_that_is_no_json_object_arrives_unchanged(app, kind):
    pipe(app, TARGETS[kind](app)[0], template="<$.body>")
    app.send("orders", *(bodies := {'two "red"\nshoes \\ ü', '"quoted"', "17"}))
    eventually(lambda: len(app.peek("seen")) == len(bodies))
    assert {it["Body"] for it in app.peek("seen")} == bodies


@pytest.mark.parametrize("kind", ["queue", "topic"])
def test_the_pipe_of_a_stream_waits_at_a_record_that_its_target_refuses(server, app, kind):
    is_queue, stream = kind == "queue", app.table("orders", has_stream=True)
    target = app.queue("seen", MaximumMessageSize="1024") if is_queue else ARN("sns", "seen")
    names = ["small", *(str(it) * 1000 for it in range(5)), "last"]
    for name in names:
        app.dynamodb.put_item(TableName="orders", Item={"id": {"S": name}})
    start = {"DynamoDBStreamParameters": {"StartingPosition": "TRIM_HORIZON"}}
    pipe(app, target, stream, SourceParameters=start)
    assert "the pipe orders waits until" in eventually(server.new_warnings)[0]
    if is_queue:
        larger = {"MaximumMessageSize": "4096"}
        app.sqs.set_queue_attributes(QueueUrl=app.url("seen"), Attributes=larger)
    else:
        app.pipes.stop_pipe(Name="orders")
        app.topic_for("seen")
        app.pipes.start_pipe(Name="orders")
    records = app.events_in("seen", len(names))
    assert sorted(it["dynamodb"]["Keys"]["id"]["S"] for it in records) == sorted(names)


def test_a_stopped_or_deleted_pipe_takes_no_message(app):
    pipe(app, app.queue("seen"), template="<$.body>")
    app.send("orders", "[1]")
    assert app.events_in("seen") == [[1]]
    app.pipes.stop_pipe(Name="orders")
    app.send("orders", "[2]")
    assert app.take("seen") == []
    app.pipes.start_pipe(Name="orders")
    assert app.events_in("seen") == [[2]]
    app.pipes.delete_pipe(Name="orders")
    app.send("orders", "3")
    assert app.take("orders") == [3]


def test_an_update_of_its_stack_can_drop_the_enrichment_and_the_filter(app):
    def stack(**more):
        ends = {"Source": arn_of("Orders"), "Target": app.queue("seen"), "RoleArn": app.role}
        given = resource("Pipes::Pipe", TargetParameters={"InputTemplate": ORDER}, **ends, **more)
        return {"Orders": resource("SQS::Queue", QueueName="orders"), "Pipe": given}

    function = app.function("details", "def handler(*_): return {'body': {'id': 'enriched'}}")
    app.deploy(stack(Enrichment=function, SourceParameters=filtered({"body": {"id": [1]}})))
    app.send("orders", '{"id": 1}')
    assert app.events_in("seen") == [{"order": "enriched"}]
    app.deploy(stack(), "update")
    app.send("orders", '{"id": 2}')
    assert app.events_in("seen") == [{"order": 2}]


ARN = "arn:aws:{}:us-east-1:000000000000:{}".format
REFUSED = {
    "log-group:shop": {"target": ARN("logs", "log-group:shop")},
    "api-destination/shop": {"target": ARN("events", "api-destination/shop/1")},
    "stateMachine:shop": {"Enrichment": ARN("states", "stateMachine:shop")},
    "stream/shop": {"source": ARN("kinesis", "stream/shop")},
    "does not exist": {"source": ARN("sqs", "gone")},
    "MessageGroupId": {"target": ARN("sqs", "seen.fifo")},
    "BatchSize": {"SourceParameters": {"SqsQueueParameters": {"BatchSize": 11}}},
}


@pytest.mark.parametrize("reason", REFUSED)
def test_a_pipe_that_cannot_work_is_refused_by_name(app, reason):
    with pytest.raises(ClientError, match=f"ValidationException.*{reason}"):
        pipe(app, **{"target": ARN("sqs", "seen")} | REFUSED[reason])
    assert app.pipes.list_pipes()["Pipes"] == []


def test_a_pipe_meets_chaos(server, app):
    def fault(*words):
        subprocess.run([PROGRAM, "fault", *words, "--endpoint", server.endpoint], check=True)

    pipe(app, app.queue("seen"), template=ORDER)
    fault("chaos", "redelivery", "orders")
    app.send("orders", '{"id": 1}')
    events = app.events_in("seen", 2)
    fault("heal", "--no-watch")
    assert events == [{"order": 1}] * 2
