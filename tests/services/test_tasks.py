"""The tasks of state machines call the real queues and topics."""

import json
import uuid

from application import eventually


def run_task(app, resource, parameters):
    """Returns the description of the execution that has ended."""
    task = {"Type": "Task", "Resource": f"arn:aws:states:::{resource}", "End": True}
    definition = {"StartAt": "Tell", "States": {"Tell": task | {"Parameters": parameters}}}
    machine = app.stepfunctions.create_state_machine(
        name=str(uuid.uuid4()), definition=json.dumps(definition), roleArn=app.role
    )
    arn = app.stepfunctions.start_execution(stateMachineArn=machine["stateMachineArn"])

    def ended():
        execution = app.stepfunctions.describe_execution(executionArn=arn["executionArn"])
        return execution["status"] != "RUNNING" and execution

    return eventually(ended)


def test_a_task_receives_what_another_has_sent_with_its_attributes_and_id(anywhere):
    anywhere.queue("work", DelaySeconds="900")
    queue = {"QueueUrl": anywhere.url("work")}
    attributes = {"size": {"DataType": "Number", "StringValue": "42"}}
    message = {"MessageBody": {"item": "shoes"}, "MessageAttributes": attributes, "DelaySeconds": 0}
    sent = json.loads(run_task(anywhere, "sqs:sendMessage", queue | message)["output"])
    receive = queue | {"MessageAttributeNames": ["All"]}
    output = run_task(anywhere, "aws-sdk:sqs:receiveMessage", receive)["output"]
    (received,) = json.loads(output)["Messages"]
    assert (received["Body"], received["MessageAttributes"]) == ('{"item":"shoes"}', attributes)
    assert received["MessageId"] == sent["MessageId"]


def test_a_task_publishes_to_a_subscriber_that_filters_by_an_attribute(anywhere):
    topic = anywhere.topic_for("work")
    (subscription,) = anywhere.sns.list_subscriptions()["Subscriptions"]
    anywhere.sns.set_subscription_attributes(
        SubscriptionArn=subscription["SubscriptionArn"],
        AttributeName="FilterPolicy",
        AttributeValue='{"kind": ["paid"]}',
    )
    paid = {"kind": {"DataType": "String", "StringValue": "paid"}}
    run_task(anywhere, "sns:publish", {"TopicArn": topic, "Message": 17, "MessageAttributes": paid})
    assert anywhere.events_in("work") == [17]


def test_a_task_that_is_refused_fails_with_the_error_and_the_next_one_works(app):
    missing = run_task(app, "sqs:sendMessage", {"QueueUrl": app.url("no"), "MessageBody": "17"})
    assert (missing["status"], missing["error"]) == ("FAILED", "SQS.QueueDoesNotExistException")
    publish = {"TopicArn": app.topic_for("work"), "Message": "17"}
    assert run_task(app, "sns:publish", publish | {"Subject": "\ud83d"})["status"] == "FAILED"
    run_task(app, "sns:publish", publish)
    assert app.events_in("work") == [17]
