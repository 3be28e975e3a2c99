"""A record of a table's stream that fails comes again, as often as its mapping allows."""

import pytest
from application import eventually

# A function that sends each batch to `seen`, and fails at the item `bad` in the way that `WAY`
# says.
CODE = """
import boto3, json, os
sqs = boto3.client("sqs")
def handler(event, context):
    changes = [it["dynamodb"] for it in event["Records"]]
    numbers = {it["Keys"]["id"]["S"]: it["SequenceNumber"] for it in changes}
    order = {"MessageGroupId": "a", "MessageDeduplicationId": context.aws_request_id}
    sqs.send_message(QueueUrl=os.environ["SEEN"], MessageBody=json.dumps(list(numbers)), **order)
    if "bad" in numbers and os.environ["WAY"] == "raises":
        raise ValueError("no card")
    return {"batchItemFailures": [{"itemIdentifier": numbers[it]} for it in numbers if it == "bad"]}
"""


def put(app, *names):
    for name in names:
        app.dynamodb.put_item(TableName="orders", Item={"id": {"S": name}})


def read(app, way, **settings):
    stream = app.table("orders", has_stream=True)
    put(app, "first", "bad", "last")
    app.queue("seen.fifo", FifoQueue="true")
    variables = {"Variables": {"WAY": way, "SEEN": app.url("seen.fifo")}}
    return app.functions.create_event_source_mapping(
        EventSourceArn=stream,
        FunctionName=app.function("reader", CODE, Environment=variables),
        StartingPosition="TRIM_HORIZON",
        FunctionResponseTypes=["ReportBatchItemFailures"],
        DestinationConfig={"OnFailure": {"Destination": app.queue("failed")}},
        **settings,
    )["UUID"]


ALL, REST = ["first", "bad", "last"], ["bad", "last"]
BISECT = {"MaximumRetryAttempts": 0, "BisectBatchOnFunctionError": True}
# The way to fail, the settings, the batches, and the number of records that are given up.
LIMITS = [
    ("reports", {"MaximumRetryAttempts": 2}, [ALL, REST, REST], 2),
    ("raises", {"MaximumRetryAttempts": 1}, [ALL, ALL], 3),
    ("raises", BISECT, [ALL, ["first"], REST, ["bad"], ["last"]], 1),
]


@pytest.mark.parametrize("case", LIMITS)
def test_a_failed_record_comes_again_up_to_the_limit_and_then_blocks_no_other(server, app, case):
    way, settings, batches, given_up = case
    read(app, way, **settings)
    (failure,) = app.events_in("failed")
    assert failure["requestContext"]["condition"] == "RetryAttemptsExhausted"
    assert failure["DDBStreamBatchInfo"]["batchSize"] == given_up
    assert app.events_in("seen.fifo", len(batches)) == batches
    put(app, "next")
    assert app.events_in("seen.fifo") == [["next"]]
    assert "are given up" in server.new_warnings()[-1]


def test_a_failed_record_is_given_up_when_it_is_too_old(server, app):
    read(app, "reports", MaximumRecordAgeInSeconds=2)
    (failure,) = app.events_in("failed")
    assert failure["requestContext"]["condition"] == "MaxRecordAgeExceeded"
    assert len(server.new_warnings()) == 1


def test_failed_records_stay_while_their_destination_refuses_them(server, app):
    mapping = read(app, "reports")
    app.sqs.delete_queue(QueueUrl=app.url("failed"))
    app.functions.update_event_source_mapping(UUID=mapping, MaximumRetryAttempts=0)
    assert "wait for their destination" in eventually(server.new_warnings)[0]
    app.queue("failed")
    assert [it["DDBStreamBatchInfo"]["batchSize"] for it in app.events_in("failed")] == [2]
    assert "are given up" in server.new_warnings()[0]


def test_without_a_limit_a_failed_record_comes_again_and_newer_ones_wait(server, app):
    mapping = read(app, "reports")
    batches = app.take("seen.fifo", 20)
    put(app, "next")
    batches += app.events_in("seen.fifo", 4)
    assert batches == [ALL] + [REST] * (len(batches) - 1)
    app.functions.update_event_source_mapping(UUID=mapping, MaximumRetryAttempts=0)
    eventually(lambda: ["next"] in app.take("seen.fifo"))
    assert app.events_in("failed") and len(server.new_warnings()) == 1
