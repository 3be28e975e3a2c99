"""Alarms see the metrics of zonemq's queues, and their actions reach its topics."""

import pytest
from application import eventually, resource
from botocore.exceptions import ClientError

DEPTH = {
    "Namespace": "AWS/SQS",
    "MetricName": "ApproximateNumberOfMessagesVisible",
    "Dimensions": [{"Name": "QueueName", "Value": "failed"}],
}
ABOVE_ZERO = {"EvaluationPeriods": 1, "Threshold": 0, "ComparisonOperator": "GreaterThanThreshold"}
QUERY = {"Id": "depth", "MetricStat": {"Metric": DEPTH, "Period": 300, "Stat": "Maximum"}}
TWICE = {"Id": "twice", "Expression": "2 * depth"}


def states(app):
    return [it["StateValue"] for it in app.cloudwatch.describe_alarms()["MetricAlarms"]]


def test_an_alarm_on_the_depth_of_a_queue_fires_and_ends(anywhere):
    app, topic = anywhere, anywhere.topic_for("work")
    app.queue("failed")
    app.cloudwatch.put_metric_alarm(
        AlarmName="failed",
        Statistic="Maximum",
        Period=10,
        AlarmActions=[topic],
        **DEPTH,
        **ABOVE_ZERO,
    )
    app.sqs.send_message(QueueUrl=app.url("failed"), MessageBody="17")
    assert [it["NewStateValue"] for it in app.events_in("work")] == ["ALARM"]
    app.sqs.purge_queue(QueueUrl=app.url("failed"))
    eventually(lambda: states(app) == ["OK"])


def test_an_alarm_of_a_stack_can_name_its_metric_in_a_query(app):
    app.queue("failed")
    app.sqs.send_message(QueueUrl=app.url("failed"), MessageBody="17")
    app.deploy({"Alarm": resource("CloudWatch::Alarm", Metrics=[QUERY], **ABOVE_ZERO)})
    eventually(lambda: states(app) == ["ALARM"])


def test_an_alarm_of_an_sdk_can_name_its_metric_in_a_query_but_has_no_math(app):
    app.queue("failed")
    app.send("failed", "17")
    alarm = {"AlarmName": "failed", "AlarmActions": [app.topic_for("work")], **ABOVE_ZERO}
    with pytest.raises(ClientError, match="metric math"):
        app.cloudwatch.put_metric_alarm(Metrics=[QUERY, TWICE], **alarm)
    app.cloudwatch.put_metric_alarm(Metrics=[QUERY], **alarm)
    (notification,) = app.events_in("work")
    assert notification["Trigger"]["Dimensions"] == [{"name": "QueueName", "value": "failed"}]


def test_missing_data_is_treated_as_each_alarm_says(app):
    for treatment in ("breaching", "missing", "notBreaching"):
        app.cloudwatch.put_metric_alarm(
            AlarmName=treatment,
            TreatMissingData=treatment,
            Statistic="Maximum",
            Period=60,
            **DEPTH,
            **ABOVE_ZERO,
        )
    eventually(lambda: states(app) == ["ALARM", "INSUFFICIENT_DATA", "OK"])


@pytest.mark.parametrize(
    ("metric", "reason"),
    [
        ({"Metrics": [QUERY, TWICE]}, "metric math"),
        (
            DEPTH | {"MetricName": "SentMessageSize", "Period": 60, "Statistic": "Sum"},
            "SentMessageSize",
        ),
    ],
)
def test_an_alarm_that_could_never_fire_fails_its_stack(server, app, metric, reason):
    alarm = resource("CloudWatch::Alarm", **metric, **ABOVE_ZERO)
    assert reason in app.fails_to_deploy({"Alarm": alarm})
    assert server.new_warnings()
