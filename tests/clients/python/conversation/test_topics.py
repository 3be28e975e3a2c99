"""Topics as boto3 sees them: one publish reaches all queues that want it."""

import json

import boto3
import pytest
from dialogue import arn, bodies, receive


@pytest.fixture
def sns(settings):
    return boto3.client("sns", **settings)


@pytest.fixture
def topic(sns, name):
    """A topic, which is gone after the test."""
    topic = sns.create_topic(Name=name)["TopicArn"]
    yield topic
    sns.delete_topic(TopicArn=topic)


def test_a_publish_reaches_each_matching_subscription_once(sqs, sns, topic, new_queue, name):
    everything, some = new_queue(f"{name}-all"), new_queue(f"{name}-some")
    raw = {"RawMessageDelivery": "true"}
    wanted = {"FilterPolicy": json.dumps({"colour": ["red"]})}
    for queue, attributes in (everything, raw), (some, wanted):
        endpoint = arn(sqs, queue)
        for _ in range(2):  # As frameworks do at each start.
            sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=endpoint, Attributes=attributes)
    ids = {}
    for colour in "red", "blue":
        colours = {"colour": {"DataType": "String", "StringValue": colour}}
        published = sns.publish(TopicArn=topic, Message=colour, MessageAttributes=colours)
        ids[colour] = published["MessageId"]
    assert bodies(receive(sqs, everything, MaxNumberOfMessages=10)) == ["red", "blue"]
    (message,) = receive(sqs, some, MaxNumberOfMessages=10)
    envelope = json.loads(message["Body"])
    assert (envelope["Message"], envelope["MessageId"]) == ("red", ids["red"])
    assert envelope["MessageAttributes"] == {"colour": {"Type": "String", "Value": "red"}}


def test_a_fifo_topic_keeps_the_order_and_deduplicates(sqs, sns, fifo, name):
    attributes = {"FifoTopic": "true", "ContentBasedDeduplication": "true"}
    topic = sns.create_topic(Name=f"{name}.fifo", Attributes=attributes)["TopicArn"]
    raw = {"RawMessageDelivery": "true"}
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn(sqs, fifo), Attributes=raw)
    numbers = [
        sns.publish(TopicArn=topic, Message=text, MessageGroupId="g")["SequenceNumber"]
        for text in ("one", "two", "one", "three")
    ]
    assert numbers[2] == numbers[0] < numbers[1] < numbers[3]
    assert bodies(receive(sqs, fifo)) == ["one", "two", "three"]
    sns.delete_topic(TopicArn=topic)


def test_a_publish_to_a_missing_topic_fails_with_not_found(sns, topic):
    with pytest.raises(sns.exceptions.NotFoundException, match="Topic does not exist"):
        sns.publish(TopicArn=f"{topic}-gone", Message="to nobody")
