Transform: AWS::Serverless-2016-10-31
Parameters:
  Handler:
    Type: String
    Default: uploads.count
  VisibilityTimeout:
    Type: Number
    Default: 5
  MaxReceiveCount:
    Type: Number
    Default: 3
Resources:
  Photos:
    Type: AWS::S3::Bucket
    DependsOn: FromPhotos
    Properties:
      BucketName: photos
      NotificationConfiguration:
        QueueConfigurations:
          - Event: s3:ObjectCreated:*
            Queue: !GetAtt Uploads.Arn
  FromPhotos:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Uploads]
      PolicyDocument:
        Statement:
          - Effect: Allow
            Principal: { Service: s3.amazonaws.com }
            Action: sqs:SendMessage
            Resource: !GetAtt Uploads.Arn
            Condition: { ArnEquals: { aws:SourceArn: arn:aws:s3:::photos } }
  Uploads:
    Type: AWS::SQS::Queue
    Properties:
      QueueName: uploads
      VisibilityTimeout: !Ref VisibilityTimeout
      RedrivePolicy:
        deadLetterTargetArn: !GetAtt Failed.Arn
        maxReceiveCount: !Ref MaxReceiveCount
  Failed:
    Type: AWS::SQS::Queue
    Properties:
      QueueName: failed-uploads
  Worker:
    Type: AWS::Serverless::Function
    Properties:
      CodeUri: .
      Handler: !Ref Handler
      Runtime: python3.14
      Timeout: 5
      Policies:
        - DynamoDBCrudPolicy: { TableName: !Ref Usage }
      Events:
        Uploads:
          Type: SQS
          Properties: { Queue: !GetAtt Uploads.Arn, BatchSize: 1 }
  Usage:
    Type: AWS::DynamoDB::Table
    Properties:
      TableName: usage
      BillingMode: PAY_PER_REQUEST
      AttributeDefinitions: [{ AttributeName: customer, AttributeType: S }]
      KeySchema: [{ AttributeName: customer, KeyType: HASH }]
