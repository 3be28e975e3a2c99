"""MiniStack's functions are called behind zonemq's queues and topics."""

import json
import pathlib
import urllib.request

import pytest
from application import FORWARD, Application, Server, arn_of, eventually, resource

NODE_MODULES = pathlib.Path(__file__).resolve().parents[2] / ".tools/node/node_modules"
RAISES = "def handler(event, context): raise ValueError('no card')"


def map_queue(app, function, name="work", attributes=None, **settings):
    """Creates the queue and its mapping, and returns the mapping's id."""
    return app.functions.create_event_source_mapping(
        EventSourceArn=app.queue(name, **attributes or {}), FunctionName=function, **settings
    )["UUID"]


def stack(app, **mapping):
    settings = {"Runtime": "python3.14", "Handler": "index.handler", "Role": app.role}
    inline = [{"Protocol": "lambda", "Endpoint": arn_of("Reader")}]
    return {
        "Seen": resource("SQS::Queue", QueueName="seen"),
        "Work": resource("SQS::Queue", QueueName="work"),
        "News": resource("SNS::Topic", Subscription=inline),
        "Reader": resource("Lambda::Function", Code={"ZipFile": FORWARD}, Timeout=30, **settings),
        "Mapping": resource(
            "Lambda::EventSourceMapping",
            FunctionName={"Ref": "Reader"},
            EventSourceArn=arn_of("Work"),
            **mapping,
        ),
    }


def test_the_functions_of_a_stack_are_called_behind_its_queue_and_its_topic(anywhere):
    app = anywhere
    app.deploy(stack(app))
    app.send("work", "17")
    (record,) = app.events_in("seen")
    assert (record["body"], record["awsRegion"]) == ("17", app.region)
    eventually(lambda: app.is_empty("work"))
    app.sns.publish(**app.sns.list_topics()["Topics"][0], Message="18")
    assert [it["Sns"]["Message"] for it in app.events_in("seen")] == ["18"]
    app.destroy()
    assert app.names() == []


def test_an_update_of_a_stack_drops_the_filter_of_a_mapping_and_disables_it(app):
    only_paid = {"Filters": [{"Pattern": '{"body": {"kind": ["paid"]}}'}]}
    app.deploy(stack(app, FilterCriteria=only_paid, MaximumBatchingWindowInSeconds=1))
    app.send("work", '{"kind": "new"}', '{"kind": "paid"}')
    assert [it["body"] for it in app.events_in("seen")] == ['{"kind": "paid"}']
    eventually(lambda: app.is_empty("work"))
    app.deploy(stack(app), "update")
    app.send("work", "17")
    assert [it["body"] for it in app.events_in("seen")] == ["17"]
    app.deploy(stack(app, Enabled="false"), "update")
    app.send("work", "18")
    assert app.take("seen") == [] and app.events_in("work") == [18]


def test_a_mapping_takes_no_message_once_it_is_reported_as_disabled(app):
    app.queue("seen")
    mapping = map_queue(app, app.function("reader"))
    app.send("work", "17")
    app.events_in("seen")
    app.functions.update_event_source_mapping(UUID=mapping, Enabled=False)
    app.send("work", "18")
    assert app.take("seen") == [] and app.attributes("work")["ApproximateNumberOfMessages"] == "1"
    app.functions.update_event_source_mapping(UUID=mapping, Enabled=True)
    assert [it["body"] for it in app.events_in("seen")] == ["18"]


@pytest.mark.parametrize(
    ("queue", "settings", "reason"),
    [
        ("nowhere", {}, "does not exist"),
        ("work", {"BatchSize": 11}, "above 10"),
        ("work", {"BatchSize": 10_001, "MaximumBatchingWindowInSeconds": 1}, "from 1 to 10000"),
        ("work", {"FilterCriteria": {"Filters": [{"Pattern": "{"}]}}, "filter pattern"),
        ("work.fifo", {"MaximumBatchingWindowInSeconds": 1}, "FIFO"),
        ("short", {}, "less than Function timeout"),
    ],
)
def test_a_mapping_that_lambda_refuses_is_refused(app, queue, settings, reason):
    arn = app.queue("work").replace("work", queue)
    app.queue("short", VisibilityTimeout="29")
    with pytest.raises(app.functions.exceptions.InvalidParameterValueException, match=reason):
        app.functions.create_event_source_mapping(
            EventSourceArn=arn, FunctionName=app.function("reader"), **settings
        )


def test_a_mapping_that_lambda_refuses_fails_its_stack(server, app):
    assert "above 10" in app.fails_to_deploy(stack(app, BatchSize=11))
    assert server.new_warnings()


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ({"code": RAISES}, "ValueError: no card"),
        ({"code": "import missing_module"}, "missing_module"),
    ],
)
def test_the_error_of_a_function_keeps_its_message_and_is_in_its_story(
    server, app, settings, error
):
    map_queue(app, app.function("reader", **settings))
    (message,) = app.send("work", "17")
    eventually(lambda: error in app.story(message))
    (line,) = (it for it in server.printed().splitlines() if message in it)
    assert error in line and not app.is_empty("work")
    server.new_warnings()


@pytest.mark.parametrize("kind", ["java21", "an image"])
def test_a_function_that_needs_docker_takes_no_message_and_gets_one_line(server, app, kind):
    if kind == "an image":
        image = {"PackageType": "Image", "Code": {"ImageUri": "shop:1"}}
        app.functions.create_function(FunctionName="reader", Role=app.role, **image)
    else:
        app.function("reader", Runtime=kind)
    map_queue(app, "reader")
    (message,) = app.send("work", "17")
    (line,) = eventually(server.new_warnings)
    assert f"cannot run {kind}" in line and "`zonemq trigger`" in line
    app.queue("idle")
    assert app.take("idle") == [] and "received 0 times" in app.story(message)


def test_a_stack_that_repeats_a_mapping_fails(server, app):
    resources = stack(app)
    assert "already exists" in app.fails_to_deploy(resources | {"Again": resources["Mapping"]})
    assert app.functions.list_event_source_mappings()["EventSourceMappings"] == []
    assert server.new_warnings()


def test_a_function_that_an_sdk_subscribes_gets_the_very_next_publish_with_its_own_text(app):
    app.queue("seen")
    function, topic = app.function("reader"), app.topic_for("work")
    subscription = app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=function)
    app.sns.publish(
        TopicArn=topic,
        MessageStructure="json",
        Message=json.dumps({"default": "1", "lambda": "2", "http": "3"}),
        MessageAttributes={"size": {"DataType": "Number", "StringValue": "42"}},
    )
    (record,) = app.events_in("seen")
    assert record["EventSubscriptionArn"] == subscription["SubscriptionArn"]
    assert record["Sns"]["Message"] == "2" and app.events_in("work") == [1]
    assert record["Sns"]["MessageAttributes"] == {"size": {"Type": "String", "Value": "42"}}
    listed = app.sns.list_subscriptions()["Subscriptions"]
    assert ("lambda", function) in [(it["Protocol"], it["Endpoint"]) for it in listed]


def test_the_process_of_a_function_outlasts_an_exception(server, app):
    code = "import os\ndef handler(event, context): raise KeyError(os.getpid())"
    function = app.function("reader", code)
    first, second = (
        json.load(app.functions.invoke(FunctionName=function)["Payload"]) for _ in "12"
    )
    assert first["errorMessage"] == second["errorMessage"] and first["errorType"] == "KeyError"
    assert "has failed: KeyError" in server.new_warnings()[0]


@pytest.mark.parametrize("file", ["index.js", "index.mjs"])
def test_a_function_for_node_finds_the_sdk_of_the_project_or_is_told_how(
    file, tmp_path, monkeypatch
):
    (tmp_path / "node_modules").symlink_to(NODE_MODULES)
    (tmp_path / "package.json").write_text('{"type": "module"}')
    monkeypatch.chdir(tmp_path)
    code = {
        "index.js": "exports.handler = async (name) => require(name).SQSClient.name;",
        "index.mjs": "export const handler = async (name) => (await import(name)).SQSClient.name;",
    }
    with Server(tmp_path) as server:
        app = Application(server.endpoint)
        function = app.function("reader", code[file], file, Runtime="nodejs26.x")

        def load(package):
            called = app.functions.invoke(FunctionName=function, Payload=json.dumps(package))
            return json.load(called["Payload"])

        assert load("@aws-sdk/client-sqs") == "SQSClient"
        advice = "npm install --global @aws-sdk/client-none"
        assert advice in load("@aws-sdk/client-none")["errorMessage"]


def test_a_custom_resource_whose_function_fails_fails_its_stack_at_once(server, app):
    custom = {"Type": "Custom::Seed", "Properties": {"ServiceToken": app.function("seed", RAISES)}}
    assert "no card" in app.fails_to_deploy({"Seed": custom})
    assert "the function seed has failed" in server.new_warnings()[0]


def test_a_failing_function_behind_a_topic_shows_its_error_and_reaches_its_destination(server, app):
    function, topic = app.function("reader", RAISES), app.sns.create_topic(Name="news")["TopicArn"]
    app.functions.put_function_event_invoke_config(
        FunctionName=function,
        MaximumRetryAttempts=0,
        DestinationConfig={"OnFailure": {"Destination": app.queue("failed")}},
    )
    app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=function)
    app.sns.publish(TopicArn=topic, Message="17")
    (failure,) = app.events_in("failed")
    assert failure["requestPayload"]["Records"][0]["Sns"]["Message"] == "17"
    line = "failed in attempt 1, and has gone to failed: ValueError: no card"
    eventually(lambda: line in server.printed())


def test_the_function_of_a_stack_delivers_its_results_and_its_dead_letters(server, app):
    settings = {"Runtime": "python3.14", "Handler": "index.handler", "Role": app.role}
    code = {"ZipFile": "def handler(event, context): return 6 // event"}
    letters = {"TargetArn": app.queue("failed")}
    function = resource(
        "Lambda::Function", FunctionName="f", Code=code, DeadLetterConfig=letters, **settings
    )
    calls = resource(
        "Lambda::EventInvokeConfig",
        FunctionName={"Ref": "F"},
        Qualifier="$LATEST",
        MaximumRetryAttempts=1,
        DestinationConfig={"OnSuccess": {"Destination": app.queue("results")}},
    )
    app.deploy({"F": function, "Calls": calls})
    for number in "20":
        app.functions.invoke(FunctionName="f", InvocationType="Event", Payload=number)
    assert [it["responsePayload"] for it in app.events_in("results")] == [3]
    failed = {"QueueUrl": app.url("failed"), "MessageAttributeNames": ["All"]}
    (letter,) = eventually(lambda: app.sqs.receive_message(**failed).get("Messages"))
    assert letter["Body"] == "0"
    assert "zero" in letter["MessageAttributes"]["ErrorMessage"]["StringValue"]
    eventually(lambda: "failed in attempt 2, and has gone to failed: Zero" in server.printed())


def test_apis_in_openapi_reach_a_queue_and_a_function(server, app):
    def api(kind, integration, **others):
        paths = {"/orders": {"post": {"x-amazon-apigateway-integration": integration}}}
        return resource(
            kind, Body={"openapi": "3.0.1", "info": {"title": "shop"}, "paths": paths}, **others
        )

    account = app.queue("work").split(":")[4]
    form = {"integration.request.header.Content-Type": "'application/x-www-form-urlencoded'"}
    to_queue = {
        "type": "aws",
        "httpMethod": "POST",
        "uri": f"arn:aws:apigateway:us-east-1:sqs:path/{account}/work",
        "requestParameters": form,
        "requestTemplates": {"application/json": "Action=SendMessage&MessageBody=$input.body"},
        "responses": {"default": {"statusCode": "200"}},
    }
    function = app.function("echo", "def handler(event, context): return event['routeKey']")
    uri = f"arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{function}/invocations"
    resources = {
        "Rest": api("ApiGateway::RestApi", to_queue),
        "Ready": resource("ApiGateway::Deployment", RestApiId={"Ref": "Rest"}, StageName="p"),
        "Http": api("ApiGatewayV2::Api", {"type": "aws_proxy", "uri": uri}),
        "Stage": resource("ApiGatewayV2::Stage", ApiId={"Ref": "Http"}, StageName="p"),
    }
    ids = app.deploy(resources, Outputs={it: {"Value": {"Ref": it}} for it in ("Rest", "Http")})

    def post(name):
        url = f"{app.endpoint}/_aws/execute-api/{ids[name]}/p/orders"
        request = urllib.request.Request(url, b"17", {"Content-Type": "application/json"})
        with urllib.request.urlopen(request) as response:
            return response.read().decode()

    post("Rest")
    assert app.events_in("work") == [17]
    assert "POST /orders" in post("Http")
    purges = api("ApiGatewayV2::Api", {"type": "aws_proxy", "integrationSubtype": "SQS-PurgeQueue"})
    assert "SQS-PurgeQueue" in app.fails_to_deploy({"Http": purges}, stack="other")
    assert len(server.new_warnings()) == 1


def test_each_message_of_a_burst_reaches_the_function_behind_its_topic(app):
    app.queue("seen")
    topic = app.sns.create_topic(Name="news")["TopicArn"]
    app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=app.function("reader"))
    for number in range(100):
        app.sns.publish(TopicArn=topic, Message=str(number))
    assert {int(it["Sns"]["Message"]) for it in app.events_in("seen", 100)} == set(range(100))
