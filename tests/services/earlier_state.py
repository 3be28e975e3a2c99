"""Lets a release deploy a stack, and packs its data folder for test_earlier_state.py.

    ZONEMQ_BIN=PROGRAM python tests/services/earlier_state.py 0.8.0

The MiniStack of that release must be in `PATH`. `0.8.0-ignored` packs a stack whose properties that
release has ignored.
"""

import datetime
import pathlib
import sys
import tarfile
import tempfile

from application import FORWARD, WITH_MINISTACK, Cluster, arn_of, filtered, resource, table
from guarded_api import AUTHORIZER, guarded_api

ARCHIVES = pathlib.Path(__file__).resolve().parents[1] / "earlier-data"
ROLE = "arn:aws:iam::000000000000:role/any"
# The state file marks binary values with `__bytes__`, so an attribute of that name is a hard case.
ITEM = {"id": {"S": "old"}, "__bytes__": {"S": "text"}}
# These files are written anew at each start, or contain paths of the machine.
LOGS = ("/functions.log", "/ministack.log", "/node.log", "/router.log")
LEFT_OUT = (*LOGS, ".lock", ".pid", "/bridge", "/tmp")
ARN = "arn:aws:{}:us-east-1:000000000000:{}".format
# Resources that are now refused, each by a word of its refusal.
IGNORED = {
    "AlarmActions": resource(
        "CloudWatch::Alarm",
        AlarmName="deep",
        AlarmActions=[ARN("lambda", "function:guard")],
        Namespace="AWS/SQS",
        MetricName="ApproximateNumberOfMessagesVisible",
        Dimensions=[{"Name": "QueueName", "Value": "other"}],
        Statistic="Maximum",
        Period=60,
        EvaluationPeriods=1,
        Threshold=0,
        ComparisonOperator="GreaterThanThreshold",
    ),
    "DataProtectionPolicy": resource("SNS::Topic", DataProtectionPolicy={"Name": "cards"}),
    "DurableConfig": resource(
        "Lambda::Function",
        Code={"ZipFile": FORWARD},
        Role=ROLE,
        DurableConfig={"ExecutionTimeout": 60},
    ),
    "kinesis": resource(
        "Events::Rule",
        Name="shop",
        EventPattern={"source": ["shop"]},
        Targets=[{"Id": "first", "Arn": ARN("kinesis", "stream/shop")}],
    ),
    "Policy": resource("ApiGateway::RestApi", Name="private", Policy={"Version": "2012-10-17"}),
    "sms": resource("SNS::Topic", Subscription=[{"Protocol": "sms", "Endpoint": "+15550100"}]),
}


def ignored():
    return IGNORED | guarded_api("function", {"responseParameters": {"200": {"a": "b"}}})


def shop(release, **changed):
    """The stack of a release. That of 0.7.0 has parts that it accepted, and AWS refuses."""
    stream, start = {"Fn::GetAtt": ["Orders", "StreamArn"]}, {"StartingPosition": "TRIM_HORIZON"}
    runtime = {"Runtime": "python3.13", "Handler": "index.handler", "Role": ROLE, "Timeout": 30}
    uploads = [{"Event": "s3:ObjectCreated:*", "Function": arn_of("Reader")}]

    def mapping(function, source, pattern, **others):
        ends = {"FunctionName": {"Ref": function}, "EventSourceArn": source}
        return resource("Lambda::EventSourceMapping", **ends, **filtered(pattern), **others)

    def pipe(pattern):
        given = filtered(pattern) | {"DynamoDBStreamParameters": start}
        ends = {"Source": stream, "Target": arn_of("Piped")}
        return resource("Pipes::Pipe", RoleArn=ROLE, SourceParameters=given, **ends)

    resources = {
        "Seen": resource("SQS::Queue", QueueName="seen"),
        "Work": resource("SQS::Queue", QueueName="work"),
        "Loose": resource("SQS::Queue", QueueName="loose"),
        "Piped": resource("SQS::Queue", QueueName="piped"),
        "Orders": table(StreamSpecification={"StreamViewType": "NEW_IMAGE"}),
        "Reader": resource("Lambda::Function", Code={"ZipFile": FORWARD}, **runtime),
        "Other": resource("Lambda::Function", Code={"ZipFile": FORWARD}, **runtime),
        "Photos": resource(
            "S3::Bucket",
            BucketName="photos",
            NotificationConfiguration={"LambdaConfigurations": uploads},
        ),
        "News": resource(
            "SNS::Topic", Subscription=[{"Protocol": "lambda", "Endpoint": arn_of("Reader")}]
        ),
        "OfQueue": mapping("Reader", arn_of("Work"), {"body": {"kind": ["paid"]}}),
        "OfStream": mapping("Reader", stream, {"eventName": ["INSERT"]}, **start),
        "Pipe": pipe({"eventName": ["INSERT"]}),
    }
    if release == "0.7.0":
        resources |= {
            "Piped": resource("SQS::Queue", QueueName="piped", FifoQueue=False),
            "LooseOfQueue": mapping("Other", arn_of("Loose"), {"body": {"kind": "paid"}}),
            "LooseOfStream": mapping("Other", stream, {"eventName": "REMOVE"}, **start),
            "LoosePipe": pipe({"eventName": "REMOVE"}),
        }
    for name, properties in changed.items():
        resources[name]["Properties"] = properties(resources[name]["Properties"])
    return resources


def use(app, release):
    if release.endswith("ignored"):
        app.queue("work")
        app.function("guard", AUTHORIZER)
        app.deploy(ignored())
        return
    app.deploy(shop(release))
    soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=3)
    app.scheduler.create_schedule(
        Name="once",
        ScheduleExpression=f"at({soon:%Y-%m-%dT%H:%M:%S})",
        FlexibleTimeWindow={"Mode": "OFF"},
        Target={"Arn": app.queue("due"), "RoleArn": ROLE, "Input": "17"},
    )
    (orders,) = app.dynamodb.list_tables()["TableNames"]
    app.dynamodb.put_item(TableName=orders, Item=ITEM)
    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"picture")
    for queue, count in {"due": 1, "piped": 1, "seen": 2}.items():
        assert len(app.events_in(queue, count)) == count


def anonymous(member):
    if not member.name.endswith(LEFT_OUT):
        return member.replace(uid=0, gid=0, uname="", gname="", mtime=0, deep=False)
    return None


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        with Cluster(pathlib.Path(folder)) as cluster:
            use(cluster.up(*WITH_MINISTACK, "--zones=a"), sys.argv[1])
        with tarfile.open(ARCHIVES / f"ministack-{sys.argv[1]}.tar.gz", "w:gz") as archive:
            archive.add(cluster.data, "data", filter=anonymous)
