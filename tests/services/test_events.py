"""Events of MiniStack's services reach zonemq's queues and topics, once in a run without faults."""

import contextlib
import datetime
import json
import urllib.error
import urllib.request

import pytest
from application import eventually, key_of


def target_of(app, kind):
    return app.queue("work") if kind == "queue" else app.topic_for("work")


def rule(app, target, **parameters):
    app.events.put_rule(Name="orders", EventPattern='{"source": ["shop"]}')
    app.events.put_targets(Rule="orders", Targets=[{"Id": "1", "Arn": target, **parameters}])


def put_events(app, *orders):
    for order in orders:
        entry = {"Source": "shop", "DetailType": "order", "Detail": json.dumps({"order": order})}
        app.events.put_events(Entries=[entry])


def run_task(app, resource, parameters):
    task = {"Type": "Task", "Resource": f"arn:aws:states:::{resource}", "End": True}
    definition = {"StartAt": "Tell", "States": {"Tell": task | {"Parameters": parameters}}}
    machine = app.stepfunctions.create_state_machine(
        name="tell", definition=json.dumps(definition), roleArn=app.role
    )
    app.stepfunctions.start_execution(stateMachineArn=machine["stateMachineArn"])


@pytest.mark.parametrize("kind", ["queue", "topic"])
def test_a_bucket_tells_of_an_upload(anywhere, kind):
    anywhere.bucket("photos", target_of(anywhere, kind))
    anywhere.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"picture")
    assert anywhere.keys_in("work") == ["shoes.jpg"]


@pytest.mark.parametrize("kind", ["queue", "topic"])
def test_a_rule_delivers_its_event(anywhere, kind):
    rule(anywhere, target_of(anywhere, kind))
    put_events(anywhere, 17)
    assert [it["detail"] for it in anywhere.events_in("work")] == [{"order": 17}]


def test_a_schedule_reaches_a_queue_that_was_created_after_it(anywhere):
    app = anywhere
    soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=8)
    queue = f"arn:aws:sqs:{app.region}:{app.account}:work"
    app.scheduler.create_schedule(
        Name="once",
        ScheduleExpression=f"at({soon:%Y-%m-%dT%H:%M:%S})",
        FlexibleTimeWindow={"Mode": "OFF"},
        Target={"Arn": queue, "RoleArn": app.role, "Input": '{"report": "due"}'},
    )
    app.queue("work")
    assert app.events_in("work") == [{"report": "due"}]


def test_a_task_sends_its_message_with_its_attributes(anywhere):
    anywhere.queue("work")
    attributes = {"size": {"DataType": "Number", "StringValue": "42"}}
    message = {"MessageBody": "shoes", "MessageAttributes": attributes}
    run_task(anywhere, "sqs:sendMessage", {"QueueUrl": anywhere.url("work"), **message})
    (received,) = anywhere.sqs.receive_message(
        QueueUrl=anywhere.url("work"), WaitTimeSeconds=20, MessageAttributeNames=["All"]
    )["Messages"]
    assert (received["Body"], received["MessageAttributes"]) == ("shoes", attributes)
    assert anywhere.take("work") == []


def test_a_task_publishes_its_message(anywhere):
    run_task(anywhere, "sns:publish", {"TopicArn": anywhere.topic_for("work"), "Message": "17"})
    assert anywhere.events_in("work") == [17]


def test_an_alarm_tells_its_topic(app):
    app.cloudwatch.put_metric_alarm(
        AlarmName="errors",
        Namespace="shop",
        MetricName="errors",
        Statistic="Sum",
        Period=60,
        EvaluationPeriods=1,
        Threshold=1,
        ComparisonOperator="GreaterThanThreshold",
        AlarmActions=[app.topic_for("work")],
    )
    app.cloudwatch.set_alarm_state(AlarmName="errors", StateValue="ALARM", StateReason="a test")
    assert [it["AlarmName"] for it in app.events_in("work")] == ["errors"]


def test_events_keep_their_order_in_a_fifo_queue(app):
    rule(app, app.queue("work.fifo", FifoQueue="true"), SqsParameters={"MessageGroupId": "g"})
    put_events(app, *range(25))
    assert [it["detail"]["order"] for it in app.events_in("work.fifo", 25)] == list(range(25))


def test_a_presigned_upload_reaches_a_queue_that_was_replaced(anywhere):
    app = anywhere
    app.bucket("photos", app.queue("work"))
    eventually(lambda: app.attributes("work")["ApproximateNumberOfMessages"] == "1")
    app.sqs.delete_queue(QueueUrl=app.url("work"))
    app.dynamodb.list_tables()
    app.queue("work")
    url = app.s3.generate_presigned_url("put_object", {"Bucket": "photos", "Key": "hat.jpg"})
    urllib.request.urlopen(urllib.request.Request(url, b"picture", method="PUT")).close()
    assert app.keys_in("work") == ["hat.jpg"]


@pytest.mark.parametrize(
    ("exists", "reason"), [(True, "is lost: One or more parameters"), (False, "work not found")]
)
def test_an_event_that_cannot_be_delivered_gets_one_line(server, app, exists, reason):
    queue = app.queue("work", MaximumMessageSize="1024")
    if not exists:
        app.sqs.delete_queue(QueueUrl=app.url("work"))
    rule(app, queue)
    put_events(app, "x" * 2000)
    (line,) = eventually(server.new_warnings)
    assert reason in line


def test_a_kept_queue_gets_events_after_each_reset_of_ministack(server, app):
    queue = app.queue("work")
    for number in range(10):
        app.bucket("photos", queue)
        app.s3.put_object(Bucket="photos", Key=str(number), Body=b"")
        assert list(map(key_of, eventually(lambda: app.take("work")))) == [str(number)]
        urllib.request.urlopen(f"{server.endpoint}/_ministack/reset", b"").close()


def test_a_region_that_no_client_accepts_gets_one_line_and_holds_up_no_other(server, app):
    signature = {"Authorization": "AWS4-HMAC-SHA256 Credential=a/20270101/123/s3/aws4_request"}
    for _ in range(2):
        request = urllib.request.Request(f"{server.endpoint}/b12", None, signature, method="PUT")
        with contextlib.suppress(urllib.error.HTTPError):
            urllib.request.urlopen(request).close()
    (line,) = server.new_warnings()
    assert "gets no events in 123" in line
    app.bucket("photos", app.queue("work"))
