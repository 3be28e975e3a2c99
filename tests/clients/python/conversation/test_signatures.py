"""Messages of topics are signed, so that their receivers know from whom they are."""

import json

import boto3
import pytest
from dialogue import arn, receive_count
from signatures import is_signed


@pytest.fixture
def sns(settings):
    return boto3.client("sns", **settings)


@pytest.fixture
def queues(new_queue, name):
    return [new_queue(f"{name}-{number}") for number in range(2)]


@pytest.mark.parametrize("version", ["1", "2"])
def test_a_notification_is_signed_with_the_signature_version_of_its_topic(
    sns, sqs, queues, version
):
    endpoint = sns.meta.endpoint_url
    attributes = {"SignatureVersion": version}
    topic = sns.create_topic(Name=f"signed-{version}", Attributes=attributes)["TopicArn"]
    for queue in queues:
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn(sqs, queue))
    sns.publish(TopicArn=topic, Subject="an order", Message="naïve ✓\n<&>\n")
    sns.publish(TopicArn=topic, Message="without a subject")
    told = [[json.loads(it["Body"]) for it in receive_count(sqs, queue, 2)] for queue in queues]
    for envelope in told[0]:
        assert envelope["SignatureVersion"] == version
        assert is_signed(endpoint, envelope)
        assert not is_signed(endpoint, {**envelope, "Message": envelope["Message"] + "!"})
    signatures = [{envelope["Signature"] for envelope in each} for each in told]
    assert signatures[0] == signatures[1], "all subscribers get the same"
    sns.delete_topic(TopicArn=topic)
