"""An HTTP API as SAM writes it, with a guarded and an open route to the queue `work`."""

from application import resource

GUARD = "arn:aws:lambda:us-east-1:000000000000:function:guard"
AUTHORIZER = """
def handler(event, context):
    return {"isAuthorized": event["identitySource"] == ["right"], "context": {"tenant": "north"}}
"""
SCHEMES = {
    "function": {
        "x-amazon-apigateway-authorizer": {
            "type": "request",
            "authorizerUri": f"arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{GUARD}/invocations",  # noqa: E501
            "identitySource": ["$request.header.Authorization"],
            "authorizerPayloadFormatVersion": 2.0,
            "enableSimpleResponses": True,
        }
    },
    "jwt": {
        "x-amazon-apigateway-authorizer": {
            "type": "jwt",
            "identitySource": "$request.header.Authorization",
            "jwtConfiguration": {"issuer": "https://issuer.invalid", "audience": ["shop"]},
        }
    },
    "iam": {"x-amazon-apigateway-authtype": "awsSigv4"},
}


def guarded_api(scheme, integration=(), **parameters):
    queue = {"QueueUrl": "http://localhost/000000000000/work", "MessageBody": "$request.body"}
    send = {"type": "aws_proxy", "integrationSubtype": "SQS-SendMessage", **dict(integration)}
    route = {"x-amazon-apigateway-integration": send | {"requestParameters": queue | parameters}}
    body = {
        "openapi": "3.0.1",
        "paths": {
            "/guarded": {"post": route | {"security": [{scheme: []}]}},
            "/open": {"post": route | {"security": [{"NONE": []}]}},
        },
        "components": {"securitySchemes": SCHEMES},
    }
    return {
        "Api": resource("ApiGatewayV2::Api", Body=body),
        "Stage": resource("ApiGatewayV2::Stage", StageName="$default", ApiId={"Ref": "Api"}),
    }


def url_of(app, resources):
    """Deploys the resources, and returns the address of their API."""
    outputs = {"Url": {"Value": {"Fn::GetAtt": ["Api", "ApiEndpoint"]}}}
    return app.deploy(resources, Outputs=outputs)["Url"]
