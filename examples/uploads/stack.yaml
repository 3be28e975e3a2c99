Resources:
  Uploads:
    Type: AWS::SQS::Queue
    Properties:
      QueueName: uploads
  Photos:
    Type: AWS::S3::Bucket
    Properties:
      BucketName: photos
      NotificationConfiguration:
        QueueConfigurations:
          - Event: s3:ObjectCreated:*
            Queue: !GetAtt Uploads.Arn
  Usage:
    Type: AWS::DynamoDB::Table
    Properties:
      TableName: usage
      BillingMode: PAY_PER_REQUEST
      AttributeDefinitions: [{ AttributeName: customer, AttributeType: S }]
      KeySchema: [{ AttributeName: customer, KeyType: HASH }]
