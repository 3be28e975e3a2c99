// Sends and publishes once with the default retries, and prints how each has failed.

const { SNS } = require("@aws-sdk/client-sns");
const { SQS } = require("@aws-sdk/client-sqs");

const [endpoint, QueueUrl, TopicArn] = process.argv.slice(2);
const credentials = { accessKeyId: "test", secretAccessKey: "test" };
const options = { endpoint, credentials, region: "us-east-1" };
const calls = [
  new SQS(options).sendMessage({ QueueUrl, MessageBody: "x" }),
  new SNS(options).publish({ TopicArn, Message: "x" }),
];
const failures = calls.map((call) => call.catch((error) => [error.name, error.$metadata.attempts]));
Promise.all(failures).then((all) => console.log(JSON.stringify(all)));
