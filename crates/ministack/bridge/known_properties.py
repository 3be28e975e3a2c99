"""The properties that the bridge knows, for each type of resource. `refusals.py` refuses others.

Each word is a regular expression for `PATH` or `PATH=VALUE`, and covers everything below that path.
A path has no positions in lists, and its case does not matter. A property is listed if it works, or
has no effect on who gets in and where a message goes. zonemq itself checks the attributes of
queues, topics and subscriptions.
"""

EXTENSION = "x-amazon-apigateway-"
IN_BODY = f"Body[^=]*{EXTENSION}"
OPENAPI = rf"""Name Description Tags FailOnWarnings Body(?![^=]*{EXTENSION}(?!any-method))
    {IN_BODY}(authorizer|authtype|cors|documentation|importexport-version|tag-value)"""
VARIABLE = (
    r"(?-i:request\.(body[^}]*|path|(header|path|querystring)\.[^}]+)|stageVariables\.[^}]+"
    r"|context\.(authorizer\.[^}]+|identity\.(sourceIp|userAgent)|accountId|apiId|domainName"
    r"|domainPrefix|httpMethod|path|protocol|requestId|requestTime(Epoch)?|routeKey|stage))"
)
MAPPED = rf"(\${VARIABLE}|(?!\$[^{{])([^$]|\$(?!\{{)|\$\{{{VARIABLE}\}})*)$"
INTEGRATION = rf"""ApiId \$ref Description Credentials(Arn)? PayloadFormatVersion TimeoutInMillis
    (Integration)?Type=(AWS|AWS_PROXY|HTTP_PROXY|MOCK) IntegrationSubtype=SQS-SendMessage
    (Integration)?Uri=(?!arn:[^:]+:apigateway:[^:]*:(?!lambda)).* (Integration|Http)Method
    ConnectionType=INTERNET ContentHandlingStrategy PassthroughBehavior RequestTemplates
    TemplateSelectionExpression RequestParameters\.(append|overwrite|remove):[^=]+
    RequestParameters\.(QueueUrl|Region|DelaySeconds|Message(Body|GroupId|DeduplicationId))={MAPPED}
    RequestParameters\.Message(System)?Attributes[^=]*={MAPPED}"""
TARGET = r"""Arn=arn:[^:]+:(events|lambda|logs|sns|sqs|states|scheduler:::aws-sdk:(sns|sqs)):.*
    Id RoleArn Input(Path|Transformer)? (EventBridge|Http|Sqs)Parameters DeadLetterConfig
    RetryPolicy"""
STREAM = """BatchSize MaximumBatchingWindowInSeconds OnPartialBatchItemFailure StartingPosition
    ParallelizationFactor Maximum(RecordAgeInSeconds|RetryAttempts)=-1"""
REST_URI = "Uri=arn:[^:]+:apigateway:[^:]*:(?!lambda|sns|sqs:path)"
PROTOCOL = "Protocol=(email|email-json|https?|lambda|sqs)"


def below(path: str, words: str) -> str:
    return rf"{path}\.({'|'.join(words.split())})"


KNOWN = {
    "AWS::ApiGateway::Method": rf"(?!(Integration\.)?{REST_URI})\w+",
    "AWS::ApiGateway::RestApi": rf"""{OPENAPI} ApiKeySourceType=HEADER BinaryMediaTypes Mode Version
        EndpointAccessMode EndpointConfiguration MinimumCompressionSize Parameters SecurityPolicy
        {IN_BODY}(binary-media-types|gateway-responses|minimum-compression-size|request-validators)
        {IN_BODY}(integration(?!\.{REST_URI})|api-key-source=HEADER|auth\.type=NONE)""",
    "AWS::ApiGatewayV2::Api": rf"""{OPENAPI} (ApiKey|Route)SelectionExpression BasePath=ignore
        CorsConfiguration DisableSchemaValidation IpAddressType ProtocolType Version
        {below(IN_BODY + "integration(s[.][^.]+)?", INTEGRATION)}""",
    "AWS::ApiGatewayV2::Integration": INTEGRATION,
    "AWS::CloudWatch::Alarm": r"""Action Version Alarm(Name|Description|Rule) Tags ActionsEnabled
        (Alarm|InsufficientData|OK)Actions=arn:[^:]+:sns:.* ActionsSuppressor\w* ComparisonOperator
        DatapointsToAlarm Dimensions EvaluateLowSampleCountPercentile EvaluationPeriods MetricName
        Metrics Namespace Period (Extended)?Statistic Threshold TreatMissingData Unit""",
    "AWS::Events::Rule": rf"""Name Rule Description Tags EventBusName EventPattern RoleArn State
        ScheduleExpression {below("Targets", TARGET)}""",
    "AWS::Lambda::EventSourceMapping": r"""EventSourceArn=arn:[^:]+:(dynamodb|kinesis|sqs):.* UUID
        FunctionName Tags Enabled BatchSize BisectBatchOnFunctionError FilterCriteria KmsKeyArn
        FunctionResponseTypes Maximum(BatchingWindowInSeconds|RecordAgeInSeconds|RetryAttempts)
        (Logging|Metrics|ProvisionedPoller|Scaling)Config ParallelizationFactor
        StartingPosition=(LATEST|TRIM_HORIZON) TumblingWindowInSeconds=0
        DestinationConfig\.OnFailure\.Destination=arn:[^:]+:(sns|sqs):.*""",
    "AWS::Lambda::Function": r"""FunctionName Description Tags Architectures Code Environment Role
        CodeSigningConfigArn EphemeralStorage FileSystemConfigs Handler KmsKeyArn Layers MemorySize
        PackageType Publish\w* RecursiveLoop ReservedConcurrentExecutions RevisionId Runtime Timeout
        SnapStart (Accelerator|CapacityProvider|DeadLetter|FunctionScaling|Image|Logging)Config
        (Runtime|RuntimeManagement|Tracing|Vpc)Config""",
    "AWS::Pipes::Pipe": rf"""Name Description Tags DesiredState KmsKeyIdentifier LogConfiguration
        RoleArn Source=arn:[^:]+:(dynamodb|sqs):.* (Enrichment|Target)=arn:[^:]+:lambda:.*
        Target=arn:[^:]+:(sns:|sqs:|states:.*:stateMachine:|events:.*:event-bus/).*
        (Enrichment|Target)Parameters\.InputTemplate
        SourceParameters\.(FilterCriteria|SqsQueueParameters)
        {below("SourceParameters[.]DynamoDBStreamParameters", STREAM)}
        TargetParameters\.(EventBridgeEventBus|LambdaFunction|SqsQueue)Parameters
        TargetParameters\.StepFunctionStateMachineParameters""",
    "AWS::Scheduler::Schedule": rf"""(Group)?Name Description ActionAfterCompletion ClientToken
        (Start|End)Date FlexibleTimeWindow KmsKeyArn ScheduleExpression(Timezone)? State
        {below("Target", TARGET)}""",
    "AWS::SNS::Subscription": rf"{PROTOCOL} (?!Protocol)\w+",
    "AWS::SNS::Topic": rf"""Subscription\.(Endpoint|{PROTOCOL})
        (?!DataProtectionPolicy|Subscription)\w+""",
}
