"""serverless-offline-sqs creates queues with every property of CloudFormation's queue."""

import json

from cfnlint.schema import PROVIDER_SCHEMA_MANAGER


def arn_of(resource):
    return {"Fn::GetAtt": [resource, "Arn"]}


PLAIN = {
    "ContentBasedDeduplication": True,
    "DeduplicationScope": "messageGroup",
    "DelaySeconds": 1,
    "FifoQueue": True,
    "FifoThroughputLimit": "perMessageGroupId",
    "KmsDataKeyReusePeriodSeconds": 600,
    "KmsMasterKeyId": "alias/aws/sqs",
    "MaximumMessageSize": 2048,
    "MessageRetentionPeriod": 600,
    "ReceiveMessageWaitTimeSeconds": 2,
    "SqsManagedSseEnabled": False,
    "VisibilityTimeout": 45,
}
QUEUES = {
    "Payments": {
        **PLAIN,
        "QueueName": "payments.fifo",
        "RedriveAllowPolicy": {"redrivePermission": "denyAll"},
        "RedrivePolicy": {"deadLetterTargetArn": arn_of("Unread"), "maxReceiveCount": 3},
        "Tags": [{"Key": "team", "Value": "shop"}, {"Key": "stage", "Value": "dev"}],
    },
    "Orders": {
        "QueueName": "orders",
        "ContentBasedDeduplication": False,
        "FifoQueue": False,
        "KmsMasterKeyId": {"Ref": "Key"},
        "RedrivePolicy": {"deadLetterTargetArn": arn_of("Failed"), "maxReceiveCount": 2},
        "Tags": [],
        "VisibilityTimeout": {"Fn::If": ["IsProduction", 60, 20]},
    },
    "Failed": {
        "QueueName": "failed",
        "MessageRetentionPeriod": 900,
        "RedriveAllowPolicy": {
            "redrivePermission": "byQueue",
            "sourceQueueArns": [arn_of("Orders")],
        },
    },
    # The plugin does not create a queue without a function.
    "Unread": {"QueueName": "unread.fifo", "FifoQueue": True},
}


def test_queues_of_the_test_have_every_property():
    schema = PROVIDER_SCHEMA_MANAGER.get_resource_schema("us-east-1", "AWS::SQS::Queue").schema
    read_only = {path.split("/")[-1] for path in schema["readOnlyProperties"]}
    assert set(QUEUES["Payments"]) == set(schema["properties"]) - read_only


def test_plugin_creates_its_queues_and_handles_a_message(machine):
    zonemq = machine.zonemq()
    events = [{"sqs": {"arn": arn_of(name)}} for name in ["Payments", "Orders", "Failed"]]
    resources = {name: {"Type": "AWS::SQS::Queue", "Properties": it} for name, it in QUEUES.items()}
    options = {"autoCreate": True, "endpoint": zonemq.endpoint, "region": "us-east-1"}
    machine.serverless_offline(
        plugins=["serverless-offline-sqs", "serverless-offline"],
        functions={"charge": {"handler": "handler.handle", "events": events}},
        resources={"Resources": resources},
        custom={"serverless-offline-sqs": options},
    )
    payments = zonemq.attributes("payments.fifo")
    assert {name: payments[name] for name in PLAIN} == {
        name: json.dumps(value).strip('"') for name, value in PLAIN.items()
    }
    assert "denyAll" in payments["RedriveAllowPolicy"]
    assert zonemq.attributes("unread.fifo")["QueueArn"] in payments["RedrivePolicy"]
    failed = zonemq.attributes("failed")
    assert failed["MessageRetentionPeriod"] == "900"
    assert failed["QueueArn"] in zonemq.attributes("orders")["RedrivePolicy"]
    zonemq.until(lambda: zonemq.line_with("has ignored Tags"))
    zonemq.send("succeed")
    zonemq.until(lambda: zonemq.count() == 0)
