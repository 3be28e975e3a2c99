"""A property that the bridge does not know fails its stack or call by name."""

import pytest
from application import resource
from botocore.exceptions import ClientError
from earlier_state import ARN, IGNORED, ROLE
from guarded_api import guarded_api

QUEUE, STREAM = ARN("sqs", "work"), ARN("kinesis", "stream/shop")
ACTION = "arn:aws:apigateway:us-east-1:{}".format
POST = {"post": {"x-amazon-apigateway-integration": {"uri": ACTION("sqs:action/SendMessage")}}}
REFUSED = IGNORED | {
    "sqs:action": resource("ApiGateway::RestApi", Body={"paths": {"/orders": POST}}),
    "PutItem": resource(
        "ApiGateway::Method", Integration={"Uri": ACTION("dynamodb:action/PutItem")}
    ),
    "DefinitionUri": resource("ApiGatewayV2::Api", BodyS3Location={"Bucket": "a", "Key": "b"}),
    "DisableExecuteApiEndpoint": resource("ApiGatewayV2::Api", DisableExecuteApiEndpoint=True),
    "responseParameters": guarded_api("iam", {"responseParameters": {"200": {"a": "b"}}})["Api"],
    "Kinesis-PutRecord": guarded_api("iam", {"integrationSubtype": "Kinesis-PutRecord"})["Api"],
    "context.identity.user}": guarded_api("iam", MessageBody="a ${context.identity.user}")["Api"],
    "$request.cookie": guarded_api("iam", MessageBody="$request.cookie")["Api"],
    "undefined": guarded_api("undefined")["Api"],
    "x-amazon-apigateway-policy": resource(
        "ApiGateway::RestApi", Body={"x-amazon-apigateway-policy": {"Version": "2012-10-17"}}
    ),
    "Invented": resource("Lambda::EventSourceMapping", EventSourceArn=QUEUE, Invented=0),
}


@pytest.mark.parametrize("name", REFUSED)
def test_it_fails_a_stack(server, app, name):
    news = resource("SNS::Topic", TopicName="news")
    assert name in app.fails_to_deploy({"News": news, "Refused": REFUSED[name]})
    assert app.names() == [] and server.new_warnings()


def test_it_fails_an_update_which_leaves_the_resource_as_it_was(server, app):
    rule = resource("Events::Rule", Name="shop", EventPattern={"source": ["shop"]})
    rule["Properties"]["Targets"] = [target := {"Id": "first", "Arn": QUEUE}]
    app.deploy({"Rule": rule})
    target["Arn"] = STREAM
    assert f"Targets.Arn={STREAM}" in app.fails_to_deploy({"Rule": rule}, "update")
    assert app.events.list_targets_by_rule(Rule="shop")["Targets"][0]["Arn"] == QUEUE
    assert server.new_warnings()


def alarm(app):
    settings = IGNORED["AlarmActions"]["Properties"]
    app.cloudwatch.put_metric_alarm(**settings)


def function(app):
    app.function("reader", DurableConfig={"ExecutionTimeout": 60})


def integration(app):
    api = app.apigatewayv2.create_api(Name="shop", ProtocolType="HTTP")["ApiId"]
    made = app.apigatewayv2.create_integration(ApiId=api, IntegrationType="AWS_PROXY")
    ids = {"ApiId": api, "IntegrationId": made["IntegrationId"]}
    app.apigatewayv2.update_integration(**ids, ResponseParameters={"200": {"a": "b"}})


def method(app):
    api = app.apigateway.create_rest_api(name="shop")
    at = {"restApiId": api["id"], "resourceId": api["rootResourceId"], "httpMethod": "POST"}
    app.apigateway.put_method(**at, authorizationType="NONE")
    app.apigateway.put_integration(**at, type="AWS", uri=ACTION("events:action/PutEvents"))


def mapping(app):
    stream = app.table("orders", has_stream=True)
    ends = {"FunctionName": app.function("reader"), "EventSourceArn": stream}
    app.functions.create_event_source_mapping(**ends, StartingPosition="AT_TIMESTAMP")


def pipe(app):
    ends = {"Source": app.table("orders", has_stream=True), "Target": app.queue("work")}
    stream = {"StartingPosition": "LATEST", "DeadLetterConfig": {"Arn": app.queue("failed")}}
    given = {"DynamoDBStreamParameters": stream}
    app.pipes.create_pipe(Name="shop", RoleArn=ROLE, SourceParameters=given, **ends)


def rule(app):
    app.events.put_rule(Name="shop", EventPattern='{"source": ["shop"]}')
    app.events.put_targets(Rule="shop", Targets=[{"Id": "first", "Arn": STREAM}])


def schedule(app):
    when = {"ScheduleExpression": "rate(1 day)", "FlexibleTimeWindow": {"Mode": "OFF"}}
    app.scheduler.create_schedule(Name="shop", Target={"Arn": STREAM, "RoleArn": ROLE}, **when)


CALLS = {
    "AlarmActions": alarm,
    "DurableConfig": function,
    "responseParameters": integration,
    "PutEvents": method,
    "StartingPosition=AT_TIMESTAMP": mapping,
    "DeadLetterConfig": pipe,
    "Targets.Arn": rule,
    "Target.Arn": schedule,
}


@pytest.mark.parametrize("name", CALLS)
def test_it_fails_a_call(app, name):
    with pytest.raises(ClientError, match=f"does not support.*{name}"):
        CALLS[name](app)


def test_tags_descriptions_and_defaults_are_accepted(app):
    described = {"Description": "costs $5", "Tags": {"team": "shop"}}
    api = guarded_api("iam", {"responseParameters": {}}, MessageBody="{a} costs $5")
    api["Api"]["Properties"] |= described | {"DisableExecuteApiEndpoint": "false"}
    app.deploy(api)
