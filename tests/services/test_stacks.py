"""The queues, topics and subscriptions of stacks exist in zonemq, with their settings."""

import copy
import json

import pytest
from application import eventually

WORK = {"Fn::GetAtt": ["Work", "Arn"]}
POLICY = {"deadLetterTargetArn": {"Fn::GetAtt": ["Failed", "Arn"]}, "maxReceiveCount": 3}
NOTIFICATION = {"TopicConfigurations": [{"Event": "s3:ObjectCreated:*", "Topic": {"Ref": "News"}}]}


def resource(kind, **properties):
    return {"Type": f"AWS::{kind}", "Properties": properties}


SHOP = {
    "Failed": resource("SQS::Queue", QueueName="failed"),
    "Work": resource(
        "SQS::Queue",
        QueueName="work",
        VisibilityTimeout=45,
        RedrivePolicy=POLICY,
        Tags=[{"Key": "team", "Value": "shop"}],
    ),
    "News": resource("SNS::Topic", TopicName="news", DisplayName="News"),
    "Subscription": resource(
        "SNS::Subscription",
        TopicArn={"Ref": "News"},
        Protocol="sqs",
        Endpoint=WORK,
        RawMessageDelivery=True,
    ),
    "Photos": resource("S3::Bucket", BucketName="photos", NotificationConfiguration=NOTIFICATION),
}


def names(app):
    queues, topics = app.sqs.list_queues().get("QueueUrls", []), app.sns.list_topics()["Topics"]
    return sorted(
        it.split("/")[-1].split(":")[-1] for it in queues + [t["TopicArn"] for t in topics]
    )


def test_a_complete_stack_has_its_resources_and_its_events_until_it_is_deleted(anywhere):
    app = anywhere
    app.deploy(SHOP, Outputs={"Url": {"Value": {"Ref": "Work"}}})
    work, (stack,) = app.attributes("work"), app.cloudformation.describe_stacks()["Stacks"]
    assert stack["Outputs"][0]["OutputValue"] == app.url("work")
    assert work["VisibilityTimeout"] == "45"
    assert json.loads(work["RedrivePolicy"])["deadLetterTargetArn"].endswith(":failed")
    assert app.sqs.list_queue_tags(QueueUrl=app.url("work"))["Tags"] == {"team": "shop"}

    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"picture")
    assert app.keys_in("work") == ["shoes.jpg"]
    app.sns.publish(TopicArn=app.sns.list_topics()["Topics"][0]["TopicArn"], Message="17")
    assert app.events_in("work") == [17]

    app.s3.delete_object(Bucket="photos", Key="shoes.jpg")
    app.queue("own")
    app.cloudformation.delete_stack(StackName="shop")
    app.wait_for_stack("delete")
    assert names(app) == ["own"]


def test_an_update_changes_and_removes_settings_and_keeps_the_messages(app):
    app.deploy(SHOP)
    app.sqs.send_message(QueueUrl=app.url("work"), MessageBody="17")
    changed = copy.deepcopy(SHOP)
    changed["Work"] = resource("SQS::Queue", QueueName="work", VisibilityTimeout=5)
    changed["Subscription"]["Properties"] |= {
        "FilterPolicyScope": "MessageBody",
        "FilterPolicy": {"Records": {"s3": {"object": {"key": [{"suffix": ".jpg"}]}}}},
    }
    del changed["Failed"]
    app.deploy(changed, "update")
    work = app.attributes("work")
    assert work["VisibilityTimeout"] == "5" and "RedrivePolicy" not in work
    assert not app.sqs.list_queue_tags(QueueUrl=app.url("work")).get("Tags")
    assert names(app) == ["news", "work"] and app.events_in("work") == [17]
    for key in ("notes.txt", "shoes.jpg"):
        app.s3.put_object(Bucket="photos", Key=key, Body=b"")
    assert app.keys_in("work") == ["shoes.jpg"]

    app.deploy(SHOP, "update")
    app.s3.put_object(Bucket="photos", Key="notes.txt", Body=b"")
    assert app.keys_in("work") == ["notes.txt"]


def test_a_stack_that_nobody_waits_for_takes_over_an_existing_queue_and_delays_once(app):
    app.bucket("photos", app.queue("work"))
    eventually(lambda: app.attributes("work")["ApproximateNumberOfMessages"] == "1")
    resources = {"Work": resource("SQS::Queue", QueueName="work", DelaySeconds=900)}
    template = json.dumps({"Resources": resources})
    app.cloudformation.create_stack(StackName="shop", TemplateBody=template)
    eventually(lambda: app.attributes("work")["DelaySeconds"] == "900")
    app.wait_for_stack("create")
    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"")
    eventually(lambda: app.attributes("work")["ApproximateNumberOfMessagesDelayed"] == "1")
    assert app.attributes("work")["DelaySeconds"] == "900"


def test_a_fifo_topic_of_a_stack_feeds_its_fifo_queue(app):
    inline = [{"Protocol": "sqs", "Endpoint": WORK}]
    app.deploy(
        {
            "Work": resource("SQS::Queue", QueueName="work.fifo", FifoQueue=True),
            "News": resource("SNS::Topic", TopicName="n.fifo", FifoTopic=True, Subscription=inline),
        }
    )
    (topic,) = app.sns.list_topics()["Topics"]
    app.sns.publish(**topic, Message="17", MessageGroupId="g", MessageDeduplicationId="1")
    assert [it["Message"] for it in app.events_in("work.fifo")] == ["17"]


@pytest.mark.parametrize(
    ("properties", "named"),
    [
        (resource("SNS::Subscription", Protocol="sms", Endpoint="+15550100"), "+15550100"),
        (resource("SNS::Subscription", Protocol="sqs", Endpoint="no-arn"), "no-arn"),
    ],
)
def test_what_zonemq_refuses_of_a_stack_gets_one_line(server, app, properties, named):
    properties["Properties"]["TopicArn"] = {"Ref": "News"}
    app.deploy({"News": SHOP["News"], "Other": properties})
    app.cloudformation.describe_stacks()
    (line,) = server.new_warnings()
    assert named in line and "not applied" in line and names(app) == ["news"]


def test_a_reset_does_not_bring_back_the_queues_of_a_stack(server, app):
    app.deploy(SHOP)
    server.reset()
    app.queue("work", VisibilityTimeout="7")
    app.cloudformation.describe_stacks()
    assert names(app) == ["work"] and app.attributes("work")["VisibilityTimeout"] == "7"


def test_a_queue_and_a_topic_from_before_a_stack_outlast_it(app):
    app.topic_for("work")
    app.sqs.send_message(QueueUrl=app.url("work"), MessageBody="17")
    same = {
        "Work": resource("SQS::Queue", QueueName="work"),
        "News": resource("SNS::Topic", TopicName="work"),
    }
    app.deploy(same)
    app.cloudformation.delete_stack(StackName="shop")
    app.wait_for_stack("delete")
    assert names(app) == ["work", "work"] and app.events_in("work") == [17]


def test_the_policies_of_a_stack_reach_a_queue_and_a_topic_outside_of_it(app):
    topic = app.topic_for("work")
    url = app.url("work").replace("127.0.0.1", "localhost")
    allow = {"Sid": "Own", "Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"}
    policy = {"PolicyDocument": {"Version": "2012-10-17", "Statement": [allow]}}
    app.deploy(
        {
            "OfQueue": resource("SQS::QueuePolicy", Queues=[url], **policy),
            "OfTopic": resource("SNS::TopicPolicy", Topics=[topic], **policy),
        }
    )
    assert "Own" in app.attributes("work")["Policy"]
    assert "Own" in app.sns.get_topic_attributes(TopicArn=topic)["Attributes"]["Policy"]


def test_a_topic_keeps_its_events_when_a_second_stack_names_it(app):
    app.deploy({"News": SHOP["News"]})
    template = json.dumps({"Resources": {"News": SHOP["News"]}})
    app.cloudformation.create_stack(StackName="second", TemplateBody=template)
    waiter = app.cloudformation.get_waiter("stack_create_complete")
    waiter.wait(StackName="second", WaiterConfig={"Delay": 0.05, "MaxAttempts": 2000})
    app.bucket("photos", app.topic_for("news"))
    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"")
    assert app.keys_in("news") == ["shoes.jpg"]


def test_an_event_source_mapping_takes_no_events_and_gets_one_line(server, app):
    code = {"ZipFile": "def handler(event, context): pass"}
    settings = {"Runtime": "python3.11", "Handler": "index.handler", "Role": app.role}
    mapping = {"FunctionName": {"Ref": "Reader"}, "EventSourceArn": WORK}
    app.deploy(
        SHOP
        | {
            "Reader": resource("Lambda::Function", Code=code, **settings),
            "Mapping": resource("Lambda::EventSourceMapping", **mapping),
        }
    )
    (mapping,) = getattr(app, "lambda").list_event_source_mappings()["EventSourceMappings"]
    (line,) = server.new_warnings()
    assert mapping["State"] == "Disabled" and ":work is disabled" in line
    keys = [str(it) for it in range(20)]
    for key in keys:
        app.s3.put_object(Bucket="photos", Key=key, Body=b"")
    assert sorted(app.keys_in("work", len(keys))) == sorted(keys)
