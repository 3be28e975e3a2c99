"""An HTTP API sends to a queue, at the address that its stack prints."""

import hashlib
import json
import urllib.error
import urllib.request

import pytest
from application import resource
from guarded_api import AUTHORIZER, SCHEMES, guarded_api, url_of
from harness import fetch


def post(url, body, **headers):
    return fetch(url, body.encode(), headers)


def deploy(app, stage="$default", route="POST /orders/{customer}", **parameters):
    """Deploys an HTTP API. Returns the stack's outputs, each with the address of the API."""
    api = {"ApiId": {"Ref": "Api"}}
    resources = {
        "Api": resource("ApiGatewayV2::Api", Name="shop", ProtocolType="HTTP"),
        "Stage": resource("ApiGatewayV2::Stage", StageName=stage, AutoDeploy=True, **api),
        "Send": resource(
            "ApiGatewayV2::Integration",
            IntegrationType="AWS_PROXY",
            IntegrationSubtype="SQS-SendMessage",
            PayloadFormatVersion="1.0",
            RequestParameters=parameters,
            **api,
        ),
        "Route": resource(
            "ApiGatewayV2::Route",
            RouteKey=route,
            Target={"Fn::Sub": "integrations/${Send}"},
            **api,
        ),
    }
    outputs = {
        "Attribute": {"Fn::GetAtt": ["Api", "ApiEndpoint"]},
        "Built": {"Fn::Sub": "https://${Api}.execute-api.${AWS::Region}.${AWS::URLSuffix}"},
    }
    return app.deploy(resources, Outputs={key: {"Value": it} for key, it in outputs.items()})


@pytest.mark.parametrize(("stage", "path"), [("$default", ""), ("live", "/live")])
def test_the_caller_gets_the_response_of_the_queue_at_each_printed_address(anywhere, stage, path):
    anywhere.queue("work")
    outputs = deploy(anywhere, stage, QueueUrl=anywhere.url("work"), MessageBody="$request.body")
    for url in outputs.values():
        assert url.startswith(anywhere.endpoint)
        status, response = post(f"{url}{path}/orders/ann", body := '{"shoes": "a&b=ü"}')
        (message,) = anywhere.sqs.receive_message(QueueUrl=anywhere.url("work"))["Messages"]
        assert (status, message["Body"]) == (200, body)
        assert f"<MessageId>{message['MessageId']}<" in response
        assert hashlib.md5(body.encode()).hexdigest() in response


def test_the_default_route_is_at_the_printed_address_itself(app):
    app.queue("work")
    url = deploy(app, route="$default", QueueUrl=app.url("work"), MessageBody="$request.body")
    assert post(url["Attribute"], "17")[0] == 200 and app.events_in("work") == [17]


def test_each_part_of_a_request_can_be_mapped(app):
    app.queue("work.fifo", FifoQueue="true")
    shop = {"DataType": "String", "StringValue": "${request.header.shop}-${context.httpMethod}"}
    url = deploy(
        app,
        QueueUrl=app.url("work.fifo"),
        MessageBody="$request.body.order",
        MessageGroupId="$request.path.customer",
        MessageDeduplicationId="$request.querystring.id",
        MessageAttributes=json.dumps({"shop": shop}),
    )["Built"]
    assert post(f"{url}/orders/ann?id=7", '{"order": {"size": 42}}', shop="north")[0] == 200
    (message,) = app.sqs.receive_message(
        QueueUrl=app.url("work.fifo"), AttributeNames=["All"], MessageAttributeNames=["All"]
    )["Messages"]
    ids = [message["Attributes"][f"Message{it}Id"] for it in ("Group", "Deduplication")]
    assert (json.loads(message["Body"]), ids) == ({"size": 42}, ["ann", "7"])
    assert message["MessageAttributes"]["shop"]["StringValue"] == "north-POST"


def test_a_request_that_is_not_stored_gets_an_error(app):
    url = deploy(app, QueueUrl=app.url("work"), MessageBody="$request.body.order")["Built"]
    url += "/orders/ann"
    status, response = post(url, '{"order": "shoes"}')
    assert status == 400 and "NonExistentQueue" in response
    app.queue("work")
    assert [post(url, it)[0] for it in ("{}", "{x", "")] == [400] * 3 and app.is_empty("work")


def test_an_openapi_body_can_share_its_integration_and_allow_other_origins(app):
    app.queue("work")
    send = {"type": "aws_proxy", "integrationSubtype": "SQS-SendMessage"}
    send["requestParameters"] = {"QueueUrl": app.url("work"), "MessageBody": "$request.body"}
    shared = {"$ref": "#/components/x-amazon-apigateway-integrations/send"}
    body = {
        "openapi": "3.0.1",
        "paths": {"/orders": {"post": {"x-amazon-apigateway-integration": shared}}},
        "components": {"x-amazon-apigateway-integrations": {"send": send}},
        "x-amazon-apigateway-cors": {"allowOrigins": ["*"], "allowMethods": ["POST"]},
    }
    resources = {
        "Api": resource("ApiGatewayV2::Api", Body=body),
        "Stage": resource("ApiGatewayV2::Stage", StageName="$default", ApiId={"Ref": "Api"}),
    }
    outputs = {"Url": {"Value": {"Fn::GetAtt": ["Api", "ApiEndpoint"]}}}
    url = app.deploy(resources, Outputs=outputs)["Url"]
    asking = {"Origin": "http://localhost:3000", "Access-Control-Request-Method": "POST"}
    preflight = urllib.request.Request(f"{url}/orders", headers=asking, method="OPTIONS")
    with urllib.request.urlopen(preflight) as response:
        assert response.headers["Access-Control-Allow-Origin"]
    assert post(f"{url}/orders", "17")[0] == 200 and app.events_in("work") == [17]


@pytest.mark.parametrize(("scheme", "status"), [("function", 401), ("jwt", 401), ("iam", 403)])
def test_only_an_open_route_stores_a_message_without_credentials(app, scheme, status):
    app.queue("work")
    url = url_of(app, guarded_api(scheme))
    assert post(f"{url}/guarded", "1")[0] == status and app.is_empty("work")
    assert post(f"{url}/open", "2")[0] == 200 and app.events_in("work") == [2]


def test_a_function_decides_who_gets_in_and_its_context_can_be_mapped(app):
    app.queue("work")
    app.function("guard", AUTHORIZER)
    body = '["${context.authorizer.tenant}", "${context.identity.sourceIp}"]'
    url = url_of(app, guarded_api("function", MessageBody=body)) + "/guarded"
    assert post(url, "", Authorization="wrong")[0] == 403 and app.is_empty("work")
    assert post(url, "", Authorization="right", **{"X-Forwarded-For": "192.0.2.1"})[0] == 200
    assert app.events_in("work") == [["north", "127.0.0.1"]]


def test_an_update_adds_and_removes_an_authorizer(app):
    app.queue("work")
    url = url_of(app, guarded_api("NONE"))
    for scheme in SCHEMES:
        app.deploy(guarded_api(scheme), "update")
        assert post(f"{url}/guarded", "1")[0] in (401, 403)
    app.deploy(guarded_api("NONE"), "update")
    assert post(f"{url}/guarded", "2")[0] == 200 and app.events_in("work") == [2]
