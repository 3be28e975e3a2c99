// The application of ../template.yaml, in the CDK.
const path = require("node:path");
const cdk = require("aws-cdk-lib");

const { aws_dynamodb: dynamodb, aws_lambda: lambda, aws_s3: s3, aws_sns: sns, aws_sqs: sqs } = cdk;
const { SqsEventSource, SnsEventSource } = cdk.aws_lambda_event_sources;
const removalPolicy = cdk.RemovalPolicy.DESTROY;

const app = new cdk.App({ analyticsReporting: false });
const stack = new cdk.Stack(app, "shop");
const release = app.node.getContext("release");

const table = new dynamodb.Table(stack, "Seen", {
  partitionKey: { name: "id", type: dynamodb.AttributeType.STRING },
  removalPolicy,
});

function functionBehind(name, source) {
  const handler = new lambda.Function(stack, name, {
    runtime: lambda.Runtime.PYTHON_3_14,
    code: lambda.Code.fromAsset(path.join(__dirname, "../handlers")),
    handler: `functions.${name}`,
    timeout: cdk.Duration.seconds(10),
    environment: { TABLE: table.tableName, RELEASE: release },
    events: [source],
  });
  table.grantWriteData(handler);
}

const visibilityTimeout = cdk.Duration.seconds(9 + Number(release));
const bucket = new s3.Bucket(stack, "Photos", { removalPolicy, autoDeleteObjects: true });
const uploads = new sqs.Queue(stack, "UploadQueue", { visibilityTimeout, enforceSSL: true });
bucket.addObjectCreatedNotification(new cdk.aws_s3_notifications.SqsDestination(uploads));
functionBehind("uploads", new SqsEventSource(uploads));

const news = new sns.Topic(stack, "NewsTopic");
functionBehind("news", new SnsEventSource(news));

const failed = new sqs.Queue(stack, "Failed", { fifo: true });
const orders = new sqs.Queue(stack, "OrderQueue", {
  fifo: true,
  contentBasedDeduplication: true,
  visibilityTimeout,
  deadLetterQueue: { queue: failed, maxReceiveCount: 1 },
});
functionBehind("orders", new SqsEventSource(orders, { reportBatchItemFailures: true }));

failed
  .metricApproximateNumberOfMessagesVisible()
  .createAlarm(stack, "DeadLetters", { threshold: 1, evaluationPeriods: 1 })
  .addAlarmAction(new cdk.aws_cloudwatch_actions.SnsAction(news));

const outputs = {
  Table: table.tableName,
  Bucket: bucket.bucketName,
  Uploads: uploads.queueUrl,
  News: news.topicArn,
  Orders: orders.queueUrl,
};
for (const [name, value] of Object.entries(outputs)) {
  new cdk.CfnOutput(stack, name, { value });
}
