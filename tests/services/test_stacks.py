"""The queues, topics and subscriptions of stacks are those of zonemq, or their stack fails."""

import copy
import json

import pytest
from application import Application, arn_of, resource

WORK = arn_of("Work")
POLICY = {"deadLetterTargetArn": arn_of("Failed"), "maxReceiveCount": 3}
NOTIFICATION = {"TopicConfigurations": [{"Event": "s3:ObjectCreated:*", "Topic": {"Ref": "News"}}]}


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
    app.destroy()
    assert app.names() == ["own"]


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
    assert app.names() == ["news", "work"] and app.events_in("work") == [17]
    for key in ("notes.txt", "shoes.jpg"):
        app.s3.put_object(Bucket="photos", Key=key, Body=b"")
    assert app.keys_in("work") == ["shoes.jpg"]

    app.deploy(SHOP, "update")
    app.s3.put_object(Bucket="photos", Key="notes.txt", Body=b"")
    assert app.keys_in("work") == ["notes.txt"]


def test_a_dropped_property_gets_its_default(app):
    queue = {"DelaySeconds": 5, "KmsMasterKeyId": "alias/aws/sqs", "MessageRetentionPeriod": 60}
    topic = {"DisplayName": "News", "SignatureVersion": "2", "KmsMasterKeyId": "alias/aws/sns"}

    def settings(verb, queue, topic):
        work = resource("SQS::Queue", QueueName="work", **queue)
        app.deploy({"Work": work, "News": resource("SNS::Topic", TopicName="news", **topic)}, verb)
        (arn,) = app.sns.list_topics()["Topics"]
        return app.attributes("work") | app.sns.get_topic_attributes(**arn)["Attributes"]

    before, changed = settings("create", {}, {}), settings("update", queue, topic)
    assert (changed["DelaySeconds"], changed["DisplayName"]) == ("5", "News")
    after = settings("update", {}, {})
    for name in ("DelaySeconds", "MessageRetentionPeriod", "DisplayName", "SqsManagedSseEnabled"):
        assert after[name] == before[name]
    assert not after.get("KmsMasterKeyId")


def test_a_fifo_topic_has_the_properties_of_its_template(app):
    inline = [{"Protocol": "sqs", "Endpoint": WORK}]
    fifo = {"FifoTopic": True, "FifoThroughputScope": "MessageGroup"}
    work = {"FifoQueue": True, "DeduplicationScope": "messageGroup"}
    app.deploy(
        {
            "Work": resource("SQS::Queue", QueueName="work.fifo", **work),
            "News": resource("SNS::Topic", Subscription=inline, **fifo),
        }
    )
    (topic,) = app.sns.list_topics()["Topics"]
    for group in "ab":
        app.sns.publish(**topic, Message="17", MessageGroupId=group, MessageDeduplicationId="1")
    assert [it["Message"] for it in app.events_in("work.fifo", 2)] == ["17", "17"]
    with pytest.raises(app.sns.exceptions.InvalidParameterException):
        app.sns.publish(**topic, Message="17", MessageGroupId="a")


def subscription(**properties):
    given = {"TopicArn": {"Ref": "News"}, "Protocol": "sqs", "Endpoint": WORK} | properties
    return resource("SNS::Subscription", **given)


REFUSED = {
    "FilterPolicy": subscription(FilterPolicy={"size": 42}),
    "SQS endpoint ARN": resource("SNS::Topic", Subscription=[{"Protocol": "sqs", "Endpoint": "x"}]),
    "same type": resource("SQS::Queue", FifoQueue=True, RedrivePolicy=POLICY),
    "Unknown Attribute FifoQueue": resource("SQS::Queue", FifoQueue=False),
    "does not exist": resource("SQS::QueuePolicy", Queues=["/000000000000/no"], PolicyDocument={}),
    "Target=arn:aws:logs": resource("Pipes::Pipe", Source=WORK, Target="arn:aws:logs:::log-group"),
    "SQS-PurgeQueue": resource("ApiGatewayV2::Integration", IntegrationSubtype="SQS-PurgeQueue"),
}


@pytest.mark.parametrize("reason", REFUSED)
def test_a_part_that_cannot_work_fails_its_stack_with_the_reason(server, app, reason):
    others = {it: SHOP[it] for it in ("Failed", "Work", "News")}
    assert reason in app.fails_to_deploy(others | {"Refused": REFUSED[reason]})
    assert app.names() == [] and reason in server.new_warnings()[0]


def test_a_failed_update_is_taken_back_whole(server, app):
    app.deploy({"News": SHOP["News"]})
    changed = resource("SNS::Topic", TopicName="news", DisplayName="New", SignatureVersion="3")
    assert "SignatureVersion" in app.fails_to_deploy({"News": changed}, "update")
    (topic,) = app.sns.list_topics()["Topics"]
    assert app.sns.get_topic_attributes(**topic)["Attributes"]["DisplayName"] == "News"
    assert server.new_warnings()


@pytest.mark.parametrize("kind", ["Queue", "Topic", "Subscription"])
def test_a_name_that_is_taken_fails_the_stack_and_keeps_its_owner(server, app, kind):
    topic = app.topic_for("work")
    app.sqs.set_queue_attributes(
        QueueUrl=app.url("work"), Attributes={"MessageRetentionPeriod": "1209600"}
    )
    same = {
        "Queue": resource("SQS::Queue", QueueName="work"),
        "Topic": resource("SNS::Topic", TopicName="work"),
        "Subscription": subscription(TopicArn=topic, Endpoint=app.attributes("work")["QueueArn"]),
    }
    assert "already exists" in app.fails_to_deploy({"Same": same[kind]})
    app.destroy()
    app.sns.publish(TopicArn=topic, Message="17")
    assert app.events_in("work") == [17] and server.new_warnings()
    assert app.attributes("work")["MessageRetentionPeriod"] == "1209600"


def test_a_retained_queue_is_not_taken_over_by_the_next_stack(app):
    app.deploy({"Work": resource("SQS::Queue") | {"DeletionPolicy": "Retain"}})
    app.destroy()
    retained = app.names()
    app.deploy({"Work": resource("SQS::Queue")})
    app.destroy()
    assert app.names() == retained != []


def test_a_renamed_queue_replaces_the_old_one_with_its_subscription(app):
    def stack(name):
        work = resource("SQS::Queue", QueueName=name)
        return {"Work": work, "News": SHOP["News"], "Subscription": subscription()}

    app.deploy(stack("old"))
    app.deploy(stack("new"), "update")
    (only,) = app.sns.list_subscriptions()["Subscriptions"]
    assert app.names() == ["new", "news"] and only["Endpoint"].endswith(":new")


def test_a_queue_is_subscribed_to_a_topic_of_another_region(app):
    elsewhere = Application(app.endpoint, "eu-west-1")
    topic = elsewhere.sns.create_topic(Name="news")["TopicArn"]
    across = subscription(TopicArn=topic, Region="eu-west-1", RawMessageDelivery=True)
    app.deploy({"Work": resource("SQS::Queue", QueueName="work"), "Subscription": across})
    elsewhere.sns.publish(TopicArn=topic, Message="17")
    assert app.events_in("work") == [17]


def test_a_stack_whose_queues_a_reset_has_deleted_can_be_deleted(server, app):
    app.deploy({it: SHOP[it] for it in SHOP if it != "Photos"})
    server.reset()
    app.destroy()


def test_the_policies_of_a_stack_reach_a_queue_and_a_topic_outside_of_it(app):
    topic = app.topic_for("work")
    allow = {"Sid": "Mine", "Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"}
    policy = {"PolicyDocument": {"Version": "2012-10-17", "Statement": [allow]}}

    def policies():
        of_topic = app.sns.get_topic_attributes(TopicArn=topic)["Attributes"]
        return ["Mine" in it.get("Policy", "") for it in (app.attributes("work"), of_topic)]

    app.deploy(
        {
            "OfQueue": resource("SQS::QueuePolicy", Queues=[app.url("work")], **policy),
            "OfTopic": resource("SNS::TopicInlinePolicy", TopicArn=topic, **policy),
        }
    )
    assert policies() == [True, True]
    app.destroy()
    assert policies() == [False, False]


def test_drift_and_tags_are_those_of_the_real_queue(app):
    app.deploy({it: SHOP[it] for it in ("Failed", "Work")})
    app.sqs.set_queue_attributes(QueueUrl=app.url("work"), Attributes={"VisibilityTimeout": "7"})
    drift = app.cloudformation.detect_stack_resource_drift(
        StackName="shop", LogicalResourceId="Work"
    )["StackResourceDrift"]
    assert [it["ActualValue"] for it in drift["PropertyDifferences"]] == ["7"]

    tagging, arn = app.resourcegroupstaggingapi, app.attributes("work")["QueueArn"]
    tagging.tag_resources(ResourceARNList=[arn], Tags={"stage": "test"})
    tagging.untag_resources(ResourceARNList=[arn], TagKeys=["team"])
    assert app.sqs.list_queue_tags(QueueUrl=app.url("work"))["Tags"] == {"stage": "test"}
    found = tagging.get_resources(TagFilters=[{"Key": "stage"}])["ResourceTagMappingList"]
    assert [it["ResourceARN"] for it in found] == [arn]


def test_the_url_in_an_output_has_the_host_of_the_caller(server):
    app = Application(server.endpoint.replace("127.0.0.1", "localhost"))
    work = resource("SQS::Queue", QueueName="work")
    assert app.deploy({"Work": work}, Outputs={"Url": {"Value": {"Ref": "Work"}}}) == {
        "Url": app.url("work")
    }
