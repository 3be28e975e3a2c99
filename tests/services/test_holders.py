"""Under `zonemq up`, a message is deleted only once its next holder outlasts a crash."""

import json

import pytest
from application import WITH_MINISTACK, eventually

# A function that stores the body of each message in a table and in a bucket.
STORE = """
import boto3
dynamodb, s3 = boto3.client("dynamodb"), boto3.client("s3")
def handler(event, context):
    for it in event["Records"]:
        dynamodb.put_item(TableName="orders", Item={"id": {"S": it["body"]}})
        s3.put_object(Bucket="photos", Key=it["body"], Body=b"")
"""
BODIES = [str(it) for it in range(11)]


def serve(app, code, **attributes):
    function, queue = app.function("reader", code, Timeout=10), app.queue("work", **attributes)
    app.functions.create_event_source_mapping(EventSourceArn=queue, FunctionName=function)


def block_saves(cluster):
    """Lets each save fail, until the returned folder is removed."""
    folder = cluster.state.with_suffix(".new")
    eventually(lambda: not folder.exists())
    folder.mkdir()
    return folder


def test_the_items_and_events_of_deleted_messages_outlast_a_crash(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.table("orders")
    app.bucket("photos", app.queue("uploads"))
    serve(app, STORE)
    app.send("work", *BODIES)
    eventually(lambda: app.is_empty("work"), pause=0)
    cluster.kill_ministack()
    cluster.run("down")
    app = cluster.up()
    assert {it["id"]["S"] for it in app.dynamodb.scan(TableName="orders")["Items"]} == set(BODIES)
    assert set(app.keys_in("uploads", len(BODIES))) == set(BODIES)


def test_acknowledged_events_outlast_a_crash(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.events.put_rule(Name="orders", EventPattern='{"source": ["shop"]}')
    app.events.put_targets(Rule="orders", Targets=[{"Id": "1", "Arn": app.queue("work")}])
    # On slow disks, the events would still be in the outbox at the crash.
    assert cluster.run("fault", "slow-disk", "all", "--fsync", "100ms", "--no-watch")[0] == 0
    for _ in range(3):
        app.events.put_events(Entries=[{"Source": "shop", "DetailType": "a", "Detail": "{}"}] * 10)
    cluster.kill_ministack()
    assert len(app.events_in("work", 30)) == 30


def test_a_message_stays_hidden_until_the_save_succeeds_and_needs_none_without_a_change(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.table("orders")
    app.bucket("photos", app.queue("uploads"))
    serve(app, STORE, VisibilityTimeout="10")
    ends = {"Source": app.queue("orders"), "Target": app.queue("seen")}
    app.pipes.create_pipe(Name="orders", RoleArn=app.role, **ends)
    cluster.until_saved("pipe/orders")
    blocker = block_saves(cluster)
    app.send("orders", "17")
    eventually(lambda: app.is_empty("orders"))
    app.send("work", "17")
    assert app.keys_in("uploads") == ["17"]
    assert app.take("uploads", 12) == [] and app.in_flight("work") == 1
    blocker.rmdir()
    eventually(lambda: app.is_empty("work"))
    assert app.take("uploads") == []


def test_a_saved_object_has_its_event_after_a_crash_without_a_majority(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.bucket("photos", app.queue("uploads"))
    eventually(lambda: not app.is_empty("uploads"))
    for node in ("n1", "n2"):
        assert cluster.run("fault", "kill", node)[0] == 0
    type(app)(cluster.nodes[2]).s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"")
    eventually(cluster.state.with_name("events.json").exists)
    cluster.crash()
    assert cluster.up().keys_in("uploads") == ["shoes.jpg"]


@pytest.mark.parametrize("end", ["down", "crash"])
def test_an_interrupted_execution_runs_again_from_its_input(cluster, tmp_path, end):
    app = cluster.up(*WITH_MINISTACK)
    (hold := tmp_path / "hold").touch()
    code = f"""
import os, time
def handler(event, context):
    while os.path.exists("{hold}"):
        time.sleep(0.05)
    return event
"""
    app.queue("seen")
    send = {"QueueUrl": app.url("seen"), "MessageBody.$": "$[0].body"}
    states = {
        "Wait": {"Resource": app.function("wait", code, Timeout=900), "Next": "Send"},
        "Send": {"Resource": "arn:aws:states:::sqs:sendMessage", "Parameters": send, "End": True},
    }
    tasks = {name: it | {"Type": "Task"} for name, it in states.items()}
    machine = app.stepfunctions.create_state_machine(
        name="machine",
        definition=json.dumps({"StartAt": "Wait", "States": tasks}),
        roleArn=app.role,
    )["stateMachineArn"]
    app.pipes.create_pipe(
        Name="orders",
        RoleArn=app.role,
        Source=app.queue("orders"),
        Target=machine,
        SourceParameters={"SqsQueueParameters": {"BatchSize": 1}},
        TargetParameters={
            "StepFunctionStateMachineParameters": {"InvocationType": "FIRE_AND_FORGET"}
        },
    )
    app.send("orders", *BODIES[:5])
    eventually(lambda: app.is_empty("orders"), pause=0)
    if end == "crash":
        cluster.crash()
    else:
        assert cluster.run("down")[0] == 0
    hold.unlink()
    assert sorted(cluster.up().events_in("seen", 5)) == list(range(5))
    assert (cluster.data / "ministack.log").read_text().count("runs again from its input") == 5
