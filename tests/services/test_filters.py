"""Filters follow the rules of EventBridge, behind a queue, a stream and a pipe."""

import base64
import json

import pytest
from application import eventually, filtered, resource
from botocore.exceptions import ClientError

LATEST = {"StartingPosition": "LATEST"}

# Each case has a pattern, a value that matches it, and one that does not. `...` is a missing field.
OF_TEXTS = [
    (["paid"], "paid", "Paid"),
    (["paid", "sent"], "sent", "new"),
    ([""], "", "a"),
    (["größe"], "größe", "grosse"),
    (["a*"], "a*", "ab"),
    (["gift"], ["sale", "gift"], ["sale", "new"]),
    ([{"prefix": "eu-"}], "eu-west-1", "us-eu-1"),
    ([{"prefix": "eu-"}], ["us-east-1", "eu-west-1"], ["us-east-1"]),
    ([{"prefix": {"equals-ignore-case": "eu-"}}], "EU-west-1", "US-east-1"),
    ([{"suffix": ".png"}], "hat.png", "hat.png.txt"),
    ([{"suffix": {"equals-ignore-case": ".png"}}], "hat.PNG", "hat.JPG"),
    ([{"equals-ignore-case": "alice"}], "ALICE", "alicia"),
    ([{"wildcard": "photos/*.png"}], "photos/2027/hat.png", "films/hat.png"),
    ([{"wildcard": "a\\*b"}], "a*b", "axb"),
    ([{"anything-but": "new"}], "paid", "new"),
    ([{"anything-but": ["new", "lost"]}], "paid", "lost"),
    ([{"anything-but": "new"}], "paid", ...),
    ([{"anything-but": {"prefix": "test-"}}], "live-1", "test-1"),
    ([{"anything-but": {"suffix": ".tmp"}}], "a.txt", "a.tmp"),
    ([{"anything-but": {"equals-ignore-case": "new"}}], "paid", "NEW"),
    ([{"anything-but": {"wildcard": "*/tmp/*"}}], "a/lib/b", "a/tmp/b"),
    ([{"cidr": "192.0.2.0/24"}], "192.0.2.255", "192.0.3.0"),
    ([{"cidr": "2001:db8::/32"}], "2001:db8::17", "2001:db9::17"),
    ([{"exists": True}], "a", ...),
    ([{"exists": False}], ..., "a"),
    (["new", {"prefix": "pa"}], "paid", "sent"),
    ([True], True, False),
]
# A table stores numbers as strings, so these cases are only for queues and Kinesis.
OF_NUMBERS = [
    ([17], 17.0, "17"),
    ([None], None, ""),
    ([{"numeric": [">", 10, "<=", 20]}], 20, 10),
    ([{"numeric": ["=", 1.5]}], [1, 1.5], "1.5"),
    ([{"anything-but": [1, 2]}], 3, 2),
]
PAID, NEW = {"kind": {"S": "paid"}}, {"kind": {"S": "new"}}
IS_PAID, LARGE = {"kind": {"S": ["paid"]}}, {"size": {"S": "large"}}
OF_ITEMS = [
    (IS_PAID | {"size": {"S": ["large"]}}, PAID | LARGE, NEW | LARGE),
    ({"$or": [IS_PAID, {"size": {"S": ["large"]}}]}, NEW | LARGE, NEW),
    ({"order": {"M": IS_PAID}}, {"order": {"M": PAID}}, PAID),
    ({"order": {"M": {"kind": {"S": [{"exists": False}]}}}}, LARGE, {"order": {"M": PAID}}),
    (
        {"Records": {"L": {"M": IS_PAID}}},
        {"Records": {"L": [{"M": NEW}, {"M": PAID}]}},
        {"Records": {"L": [{"M": NEW}]}},
    ),
]


def as_items(pattern, matching, other):
    """Converts a case to items of a table. Queues and Kinesis get the same JSON."""
    value = other if matching is ... else matching
    kind = {bool: "BOOL", list: "SS"}.get(type(value), "S")
    items = ({} if it is ... else {"field": {kind: it}} for it in (matching, other))
    return {"field": {kind: pattern}}, *items


CASES = [as_items(*it) for it in OF_TEXTS] + OF_ITEMS
ALL_CASES = CASES + [as_items(*it) for it in OF_NUMBERS]


def filters_for(cases, within):
    """Filters in groups of five, the limit of a mapping or pipe. Each sees only its own case."""
    patterns = [within(it[0] | {"case": {"S": [str(at)]}}) for at, it in enumerate(cases)]
    return [filtered(*patterns[at : at + 5]) for at in range(0, len(cases), 5)]


def documents(cases):
    """Both documents of each case, with the number of their mapping. The mismatch comes first."""
    for at, (_, matching, other) in enumerate(cases):
        for name, it in (("other", other), ("matching", matching)):
            yield at // 5, it | {"case": {"S": str(at)}, "id": {"S": f"{name} {at}"}}


def check(app, cases, document_in):
    seen = [document_in(it)["id"]["S"] for it in app.events_in("seen", len(cases))]
    assert sorted(seen) == sorted(f"matching {at}" for at in range(len(cases)))


def test_a_function_behind_a_queue_gets_exactly_the_messages_that_match(app):
    app.queue("seen")
    function = app.function("reader")
    for at, it in enumerate(filters_for(ALL_CASES, lambda it: {"body": it})):
        source = {"EventSourceArn": app.queue(f"work-{at}"), "FunctionName": function}
        app.functions.create_event_source_mapping(**source, **it)
    for at, it in documents(ALL_CASES):
        app.sqs.send_message(QueueUrl=app.url(f"work-{at}"), MessageBody=json.dumps(it))
    check(app, ALL_CASES, lambda it: json.loads(it["body"]))
    eventually(lambda: all(map(app.is_empty, app.names())))


def test_a_function_behind_kinesis_gets_exactly_the_records_that_match(app):
    app.queue("seen")
    app.kinesis.create_stream(StreamName="orders", ShardCount=1)
    app.kinesis.get_waiter("stream_exists").wait(StreamName="orders", WaiterConfig={"Delay": 0.1})
    stream = app.kinesis.describe_stream(StreamName="orders")["StreamDescription"]["StreamARN"]
    for at, it in enumerate(filters_for(ALL_CASES, lambda it: {"data": it})):
        source = {"EventSourceArn": stream, "FunctionName": app.function(f"reader-{at}")}
        app.functions.create_event_source_mapping(**source, StartingPosition="TRIM_HORIZON", **it)
    for _, it in documents(ALL_CASES):
        app.kinesis.put_record(StreamName="orders", PartitionKey="a", Data=json.dumps(it))
    check(app, ALL_CASES, lambda it: json.loads(base64.b64decode(it["kinesis"]["data"])))


@pytest.mark.parametrize("reader", ["function", "pipe"])
def test_the_reader_of_a_table_gets_exactly_the_changes_that_match(app, reader):
    seen, start = app.queue("seen"), {"StartingPosition": "TRIM_HORIZON"}
    stream = app.table("orders", has_stream=True)
    for at, it in enumerate(filters_for(CASES, lambda it: {"dynamodb": {"NewImage": it}})):
        if reader == "function":
            source = {"EventSourceArn": stream, "FunctionName": app.function(f"reader-{at}")}
            app.functions.create_event_source_mapping(**source, **start, **it)
        else:
            ends = {"Source": stream, "Target": seen, "RoleArn": app.role}
            given = it | {"DynamoDBStreamParameters": start}
            app.pipes.create_pipe(Name=f"reader-{at}", SourceParameters=given, **ends)
    for _, it in documents(CASES):
        app.dynamodb.put_item(TableName="orders", Item=it)
    check(app, CASES, lambda it: it["dynamodb"]["NewImage"])


def test_a_body_that_is_no_object_is_matched_as_text_and_a_dropped_one_has_that_in_its_story(app):
    app.queue("seen")
    source = {"EventSourceArn": app.queue("work"), "FunctionName": app.function("reader")}
    app.functions.create_event_source_mapping(**source, **filtered({"body": ["17", "paid"]}))
    dropped, *_ = app.send("work", "18", "17", "paid")
    assert {it["body"] for it in app.events_in("seen", 2)} == {"17", "paid"}
    eventually(lambda: "matches no filter of the function reader" in app.story(dropped))


def test_a_message_that_matches_no_filter_is_deleted_although_its_batch_fails(server, app):
    function = app.function("reader", "def handler(event, context): raise ValueError('no card')")
    source = {"EventSourceArn": app.queue("work"), "FunctionName": function}
    dropped, failed = app.send("work", "new", "paid")
    batch = {"BatchSize": 2, "MaximumBatchingWindowInSeconds": 20}
    app.functions.create_event_source_mapping(**source, **batch, **filtered({"body": ["paid"]}))
    eventually(lambda: "no card" in app.story(failed))
    assert "deleted" not in app.story(failed)
    assert "deleted" in app.story(dropped) and "no card" not in app.story(dropped)
    server.new_warnings()


@pytest.mark.parametrize("pattern", [{"a": "x"}, {"a": []}, {"a": [{"begins": "x"}]}, ["a"]])
def test_a_pattern_that_is_not_valid_is_refused(server, app, pattern):
    function, stream = app.function("reader"), app.table("orders", has_stream=True)
    for source in ({"EventSourceArn": app.queue("work")}, {"EventSourceArn": stream, **LATEST}):
        given = source | {"FunctionName": function} | filtered(pattern)
        with pytest.raises(ClientError, match="Invalid filter pattern"):
            app.functions.create_event_source_mapping(**given)
        mapping = {"Mapping": resource("Lambda::EventSourceMapping", **given)}
        assert "Invalid filter pattern" in app.fails_to_deploy(mapping)
        app.destroy()
    ends = {"Source": stream, "Target": app.queue("work"), "RoleArn": app.role}
    with pytest.raises(ClientError, match="Invalid Event Pattern"):
        app.pipes.create_pipe(Name="reader", SourceParameters=filtered(pattern), **ends)
    assert len(server.new_warnings()) == 2
