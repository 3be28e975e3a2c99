# An HTTP API in front of the queue `work`, with one route for each kind of authorizer.
Transform: AWS::Serverless-2016-10-31
Parameters:
  Release: { Type: String }
Resources:
  Work:
    Type: AWS::SQS::Queue
    Properties: { QueueName: work }
  Guard:
    Type: AWS::Serverless::Function
    Properties:
      Runtime: python3.14
      Handler: index.handler
      Timeout: 30
      InlineCode: |
        def handler(event, context):
            return {"isAuthorized": event["identitySource"] == ["right"], "context": {"tenant": "north"}}
  Api:
    Type: AWS::Serverless::HttpApi
    Properties:
      Auth:
        EnableIamAuthorizer: true
        DefaultAuthorizer: Function
        Authorizers:
          Function:
            FunctionArn: !GetAtt Guard.Arn
            AuthorizerPayloadFormatVersion: 2.0
            EnableSimpleResponses: true
            Identity: { Headers: [Authorization] }
          Jwt:
            IdentitySource: $request.header.Authorization
            JwtConfiguration: { issuer: "https://issuer.invalid", audience: [shop] }
      DefinitionBody:
        openapi: 3.0.1
        info: { title: orders }
        components:
          x-amazon-apigateway-integrations:
            send:
              type: aws_proxy
              integrationSubtype: SQS-SendMessage
              payloadFormatVersion: "1.0"
              requestParameters:
                QueueUrl: !Ref Work
                MessageBody: '["${context.authorizer.tenant}", "${context.identity.sourceIp}"]'
        paths:
          /function:
            post:
              x-amazon-apigateway-integration: { $ref: "#/components/x-amazon-apigateway-integrations/send" }
          /jwt:
            post:
              security: [{ Jwt: [] }]
              x-amazon-apigateway-integration: { $ref: "#/components/x-amazon-apigateway-integrations/send" }
          /iam:
            post:
              security: [{ AWS_IAM: [] }]
              x-amazon-apigateway-integration: { $ref: "#/components/x-amazon-apigateway-integrations/send" }
Outputs:
  Url: { Value: !Sub "https://${Api}.execute-api.${AWS::Region}.amazonaws.com" }
