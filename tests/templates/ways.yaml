# An HTTP API in front of a FIFO queue, and from there one pipe for each kind of target, in a row. A function enriches the
# first, and the last one ends in the queue Done.
Transform: AWS::Serverless-2016-10-31
Parameters:
  Release: { Type: String }
Globals:
  Function: { Runtime: python3.14, Handler: index.handler, Timeout: 10 }
Resources:
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement:
          - Effect: Allow
            Action: sts:AssumeRole
            Principal: { Service: [apigateway.amazonaws.com, pipes.amazonaws.com, states.amazonaws.com] }
  Api:
    Type: AWS::Serverless::HttpApi
    Properties:
      DefinitionBody:
        openapi: 3.0.1
        info: { title: orders }
        paths:
          /orders:
            post:
              responses: { default: { description: stored } }
              x-amazon-apigateway-integration:
                type: aws_proxy
                integrationSubtype: SQS-SendMessage
                payloadFormatVersion: "1.0"
                credentials: !GetAtt Role.Arn
                requestParameters:
                  QueueUrl: !Ref Orders
                  MessageBody: $request.body
                  MessageGroupId: !Sub release-${Release}
                  MessageDeduplicationId: $context.requestId
  Orders:
    Type: AWS::SQS::Queue
    Properties: { FifoQueue: true }
  Details:
    Type: AWS::Serverless::Function
    Properties:
      InlineCode: |
        def handler(batch, context):
            return [it | {"price": 50} for it in batch]
  ToQueue:
    Type: AWS::Pipes::Pipe
    Properties:
      RoleArn: !GetAtt Role.Arn
      Source: !GetAtt Orders.Arn
      SourceParameters:
        FilterCriteria: { Filters: [{ Pattern: '{"body": {"item": [{"exists": true}]}}' }] }
      Enrichment: !GetAtt Details.Arn
      EnrichmentParameters:
        InputTemplate: '{"item": <$.body.item>, "group": <$.attributes.MessageGroupId>}'
      Target: !GetAtt ForTopic.Arn
  ForTopic: { Type: AWS::SQS::Queue }
  ToTopic:
    Type: AWS::Pipes::Pipe
    Properties:
      RoleArn: !GetAtt Role.Arn
      Source: !GetAtt ForTopic.Arn
      Target: !Ref News
      TargetParameters:
        InputTemplate: !Sub '{"order": <$.body>, "release": ${Release}}'
  News:
    Type: AWS::SNS::Topic
  FromNews:
    Type: AWS::SNS::Subscription
    Properties: { TopicArn: !Ref News, Protocol: sqs, Endpoint: !GetAtt ForBus.Arn, RawMessageDelivery: true }
  ForBus: { Type: AWS::SQS::Queue }
  ToBus:
    Type: AWS::Pipes::Pipe
    Properties:
      RoleArn: !GetAtt Role.Arn
      Source: !GetAtt ForBus.Arn
      Target: !GetAtt Bus.Arn
      TargetParameters:
        InputTemplate: <$.body>
        EventBridgeEventBusParameters: { Source: shop, DetailType: $.body.order.item }
  Bus:
    Type: AWS::Events::EventBus
    Properties: { Name: shop }
  FromBus:
    Type: AWS::Events::Rule
    Properties:
      EventBusName: !Ref Bus
      EventPattern: { source: [shop], detail-type: [shoes, hat] }
      Targets: [{ Id: queue, Arn: !GetAtt ForMachine.Arn, InputPath: $.detail }]
  ForMachine: { Type: AWS::SQS::Queue }
  ToMachine:
    Type: AWS::Pipes::Pipe
    Properties:
      RoleArn: !GetAtt Role.Arn
      Source: !GetAtt ForMachine.Arn
      SourceParameters: { SqsQueueParameters: { BatchSize: 1 } }
      Target: !Ref Machine
      TargetParameters:
        InputTemplate: <$.body>
        StepFunctionStateMachineParameters: { InvocationType: FIRE_AND_FORGET }
  Machine:
    Type: AWS::Serverless::StateMachine
    Properties:
      Role: !GetAtt Role.Arn
      DefinitionSubstitutions: { Queue: !Ref ForFunction }
      Definition:
        StartAt: Send
        States:
          Send:
            Type: Task
            Resource: arn:aws:states:::sqs:sendMessage
            Parameters: { QueueUrl: "${Queue}", MessageBody.$: "$[0]" }
            End: true
  ForFunction: { Type: AWS::SQS::Queue }
  ToFunction:
    Type: AWS::Pipes::Pipe
    Properties:
      RoleArn: !GetAtt Role.Arn
      Source: !GetAtt ForFunction.Arn
      Target: !GetAtt Finish.Arn
  Finish:
    Type: AWS::Serverless::Function
    Properties:
      Environment: { Variables: { DONE: !Ref Done } }
      InlineCode: |
        import boto3, os
        def handler(batch, context):
            for it in batch:
                boto3.client("sqs").send_message(QueueUrl=os.environ["DONE"], MessageBody=it["body"])
  Done:
    Type: AWS::SQS::Queue
    Properties: { QueueName: done }
Outputs:
  Url: { Value: !Sub "https://${Api}.execute-api.${AWS::Region}.amazonaws.com/orders" }
