# An upload reaches a table through a queue and a function. A topic has a function too. A FIFO queue has a function with
# partial failures, and its dead letters have an alarm, which tells the topic.
Transform: AWS::Serverless-2016-10-31
Parameters:
  Release: { Type: String }
Conditions:
  IsFirst: !Equals [!Ref Release, "1"]
Globals:
  Function:
    CodeUri: handlers
    Runtime: python3.14
    Timeout: 10
    Environment:
      Variables: { TABLE: !Ref Seen, RELEASE: !Ref Release }
Resources:
  Seen:
    Type: AWS::Serverless::SimpleTable
  Photos:
    Type: AWS::S3::Bucket
    Properties:
      NotificationConfiguration:
        QueueConfigurations: [{ Event: "s3:ObjectCreated:*", Queue: !GetAtt UploadQueue.Arn }]
  UploadQueue:
    Type: AWS::SQS::Queue
    Properties:
      VisibilityTimeout: !If [IsFirst, 10, 11]
  UploadFunction:
    Type: AWS::Serverless::Function
    Properties:
      Handler: functions.uploads
      Events:
        Queue: { Type: SQS, Properties: { Queue: !GetAtt UploadQueue.Arn } }
  NewsTopic:
    Type: AWS::SNS::Topic
  NewsFunction:
    Type: AWS::Serverless::Function
    Properties:
      Handler: functions.news
      Events:
        Topic: { Type: SNS, Properties: { Topic: !Ref NewsTopic } }
  Failed:
    Type: AWS::SQS::Queue
    Properties: { FifoQueue: true }
  OrderQueue:
    Type: AWS::SQS::Queue
    Properties:
      FifoQueue: true
      ContentBasedDeduplication: true
      VisibilityTimeout: 10
      RedrivePolicy: { deadLetterTargetArn: !GetAtt Failed.Arn, maxReceiveCount: 1 }
  OrderFunction:
    Type: AWS::Serverless::Function
    Properties:
      Handler: functions.orders
      Events:
        Queue:
          Type: SQS
          Properties:
            Queue: !GetAtt OrderQueue.Arn
            FunctionResponseTypes: [ReportBatchItemFailures]
  DeadLetters:
    Type: AWS::CloudWatch::Alarm
    Properties:
      Namespace: AWS/SQS
      MetricName: ApproximateNumberOfMessagesVisible
      Dimensions: [{ Name: QueueName, Value: !GetAtt Failed.QueueName }]
      Statistic: Maximum
      Period: 60
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      AlarmActions: [!Ref NewsTopic]
Outputs:
  Table: { Value: !Ref Seen }
  Bucket: { Value: !Ref Photos }
  Uploads: { Value: !Ref UploadQueue }
  News: { Value: !Ref NewsTopic }
  Orders: { Value: !Ref OrderQueue }
