"""Events of MiniStack's services reach zonemq's queues and topics, once in a run without faults."""

import datetime
import json
import urllib.request

import pytest
from application import eventually, key_of, resource


def target_of(app, kind):
    return app.queue("work") if kind == "queue" else app.topic_for("work")


def rule(app, target, **parameters):
    app.events.put_rule(Name="orders", EventPattern='{"source": ["shop"]}')
    app.events.put_targets(Rule="orders", Targets=[{"Id": "1", "Arn": target, **parameters}])


def put_events(app, *orders):
    """Puts ten events in each call, so that some wait in the outbox together."""
    details = [json.dumps({"order": it}) for it in orders]
    entries = [{"Source": "shop", "DetailType": "order", "Detail": it} for it in details]
    for first in range(0, len(entries), 10):
        app.events.put_events(Entries=entries[first : first + 10])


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
    ("exists", "reason"), [(True, "is lost: One or more parameters"), (False, "does not exist")]
)
def test_an_event_that_cannot_be_delivered_gets_one_line(server, app, exists, reason):
    queue = app.queue("work", MaximumMessageSize="1024")
    if not exists:
        app.sqs.delete_queue(QueueUrl=app.url("work"))
    rule(app, queue)
    put_events(app, "x" * 2000)
    (line,) = eventually(server.new_warnings)
    assert reason in line


def test_a_refused_event_among_many_loses_and_repeats_no_other(server, app):
    rule(app, app.queue("work", MaximumMessageSize="1024"))
    put_events(app, *range(4), "x" * 2000, *range(4, 9))
    (line,) = eventually(server.new_warnings)
    assert "is lost" in line
    assert sorted(it["detail"]["order"] for it in app.events_in("work", 9)) == list(range(9))


def test_a_kept_queue_gets_events_after_each_reset_of_ministack(server, app):
    queue = app.queue("work")
    for number in range(10):
        app.bucket("photos", queue)
        app.s3.put_object(Bucket="photos", Key=str(number), Body=b"")
        assert list(map(key_of, eventually(lambda: app.take("work")))) == [str(number)]
        urllib.request.urlopen(f"{server.endpoint}/_ministack/reset", b"").close()


def test_a_refused_event_goes_to_the_dead_letter_queue_of_its_target(server, app):
    dead_letters = {"Arn": app.queue("failed")}
    rule(app, app.queue("work", MaximumMessageSize="1024"), DeadLetterConfig=dead_letters)
    put_events(app, "x" * 2000)
    (letter,) = eventually(lambda: app.peek("failed"))
    assert len(json.loads(letter["Body"])["detail"]["order"]) == 2000
    found = {name: it["StringValue"] for name, it in letter["MessageAttributes"].items()}
    assert found["RULE_ARN"] == app.events.list_rules()["Rules"][0]["Arn"]
    assert found["ERROR_CODE"] == "INVALID_PARAMETER" and found["TARGET_ARN"].endswith(":work")
    (line,) = server.new_warnings()
    assert "goes to its dead-letter queue" in line


def test_a_bucket_refuses_a_target_that_does_not_exist(app):
    with pytest.raises(app.s3.exceptions.ClientError, match="validate"):
        app.bucket("photos", "arn:aws:sqs:us-east-1:000000000000:nowhere")


def test_an_event_for_which_no_request_can_be_made_holds_up_no_other(server, app):
    topic = app.topic_for("work")
    rule(app, topic, Input='"half an emoji: \ud83d"')
    put_events(app, 1)
    (line,) = eventually(server.new_warnings)
    assert "is lost" in line
    rule(app, topic)
    put_events(app, 2)
    assert [it["detail"] for it in app.events_in("work")] == [{"order": 2}]


def test_a_schedule_calls_an_operation_of_sqs(app):
    app.queue("work")
    soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=2)
    send = {"QueueUrl": app.url("work"), "MessageBody": "17"}
    target = {"Arn": "arn:aws:scheduler:::aws-sdk:sqs:sendMessage", "Input": json.dumps(send)}
    app.scheduler.create_schedule(
        Name="once",
        ScheduleExpression=f"at({soon:%Y-%m-%dT%H:%M:%S})",
        FlexibleTimeWindow={"Mode": "OFF"},
        Target=target | {"RoleArn": app.role},
    )
    assert app.events_in("work") == [17]


def test_a_pipe_sends_the_changes_of_a_table_that_match_its_filter(app):
    table = resource(
        "DynamoDB::Table",
        TableName="orders",
        BillingMode="PAY_PER_REQUEST",
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
        KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
        StreamSpecification={"StreamViewType": "NEW_IMAGE"},
    )
    fifo = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    pipe = resource(
        "Pipes::Pipe",
        RoleArn=app.role,
        Source={"Fn::GetAtt": ["Orders", "StreamArn"]},
        SourceParameters={"FilterCriteria": {"Filters": [{"Pattern": '{"eventName":["REMOVE"]}'}]}},
        Target=app.queue("work.fifo", **fifo),
        TargetParameters={"SqsQueueParameters": {"MessageGroupId": "$.dynamodb.Keys.id.S"}},
    )
    app.deploy({"Orders": table, "Pipe": pipe})
    app.dynamodb.put_item(TableName="orders", Item={"id": {"S": "17"}})
    app.dynamodb.delete_item(TableName="orders", Key={"id": {"S": "17"}})
    assert [it["eventName"] for it in app.events_in("work.fifo")] == ["REMOVE"]


def test_a_pipe_reaches_a_queue_through_a_bus(app):
    rule(app, app.queue("work"))
    event = {"Source": "shop", "DetailType": "order"}
    app.pipes.create_pipe(
        Name="orders",
        RoleArn=app.role,
        Source=app.table("orders", has_stream=True),
        SourceParameters={"DynamoDBStreamParameters": {"StartingPosition": "TRIM_HORIZON"}},
        Target=app.events.describe_event_bus()["Arn"],
        TargetParameters={"EventBridgeEventBusParameters": event},
    )
    app.dynamodb.put_item(TableName="orders", Item={"id": {"S": "17"}})
    assert [it["detail"]["eventName"] for it in app.events_in("work")] == ["INSERT"]


@pytest.mark.parametrize("service", ["sqs", "sns"])
def test_a_rest_api_sends_its_request_to_a_queue_or_topic(app, service):
    topic = app.topic_for("work")
    path, form = {
        "sqs": (f"{app.account}/work", "Action=SendMessage&DelaySeconds=0&MessageBody"),
        "sns": ("/", f"Action=Publish&TopicArn={topic}&Message"),
    }[service]
    api = app.apigateway.create_rest_api(name="shop")
    method = {"restApiId": api["id"], "resourceId": api["rootResourceId"], "httpMethod": "POST"}
    app.apigateway.put_method(**method, authorizationType="NONE")
    app.apigateway.put_integration(
        **method,
        type="AWS",
        integrationHttpMethod="POST",
        uri=f"arn:aws:apigateway:us-east-1:{service}:path/{path}",
        requestTemplates={"application/json": f"{form}=$input.body"},
    )
    app.apigateway.put_integration_response(**method, statusCode="200")
    app.apigateway.create_deployment(restApiId=api["id"], stageName="live")
    url = f"{app.endpoint}/restapis/{api['id']}/live/_user_request_/"
    request = urllib.request.Request(url, b"17", {"Content-Type": "application/json"})
    with urllib.request.urlopen(request) as response:
        assert b"MessageId" in response.read()
    assert app.events_in("work") == [17]


def test_text_messages_stay_with_ministack(app):
    assert app.sns.publish(PhoneNumber="+15550100", Message="17")["MessageId"]
