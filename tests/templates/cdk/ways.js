// An HTTP API in front of a FIFO queue, whose pipe feeds the queue `done`. Its events are those of ../ways.yaml.
const cdk = require("aws-cdk-lib");

const { aws_apigatewayv2: apis, aws_iam: iam, aws_sqs: sqs } = cdk;

const app = new cdk.App({ analyticsReporting: false });
const stack = new cdk.Stack(app, "shop");
const release = app.node.getContext("release");

const orders = new sqs.Queue(stack, "Orders", { fifo: true, contentBasedDeduplication: true });
const done = new sqs.Queue(stack, "Done", { queueName: "done" });

const api = new apis.HttpApi(stack, "Api");
const parameterMapping = new apis.ParameterMapping()
  .custom("QueueUrl", orders.queueUrl)
  .custom("MessageBody", "$request.body")
  .custom("MessageGroupId", `release-${release}`);
const { HttpSqsIntegration } = cdk.aws_apigatewayv2_integrations;
const integration = new HttpSqsIntegration("Send", { queue: orders, parameterMapping });
api.addRoutes({ path: "/orders", methods: [apis.HttpMethod.POST], integration });

const role = new iam.Role(stack, "Role", {
  assumedBy: new iam.ServicePrincipal("pipes.amazonaws.com"),
});
const order = '{"item": <$.body.item>, "group": <$.attributes.MessageGroupId>, "price": 50}';
new cdk.aws_pipes.CfnPipe(stack, "Pipe", {
  roleArn: role.roleArn,
  source: orders.queueArn,
  sourceParameters: {
    filterCriteria: { filters: [{ pattern: '{"body": {"item": [{"exists": true}]}}' }] },
  },
  target: done.queueArn,
  targetParameters: { inputTemplate: `{"order": ${order}, "release": ${release}}` },
});

new cdk.CfnOutput(stack, "Url", { value: `${api.url}orders` });
