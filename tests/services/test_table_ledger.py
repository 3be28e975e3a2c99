"""Each acknowledged message reaches a table, or stays in zonemq, whatever fails meanwhile.

The ledger of acknowledged messages is in the memory of this test. `pytest -s` shows the figures.
"""

import concurrent.futures
import contextlib
import itertools
import json
import re
import threading
import time
import urllib.request

from application import WITH_MINISTACK, eventually
from botocore.exceptions import BotoCoreError, ClientError
from test_ledger import without_retries

COUNT = 1000
WAYS = ("mapping", "pipe", "topic", "workflow")
NAME = re.compile(rf"(?:{'|'.join(WAYS)})-\d+-end")
CODE = f"""
import boto3, botocore.config, re
once = botocore.config.Config(retries={{"total_max_attempts": 1}})
dynamodb = boto3.client("dynamodb", config=once)
def handler(event, context):
    for name in set(re.findall({NAME.pattern!r}, str(event))):
        dynamodb.put_item(TableName="orders", Item={{"id": {{"S": name}}}})
"""
QUEUES = ("mapping", "pipe", "workflow", "lambda-async-topic")


def deploy(app):
    """Creates the four ways to the table, and returns the topic."""
    app.table("orders")
    failed = app.queue("failed")
    policy = json.dumps({"deadLetterTargetArn": failed, "maxReceiveCount": 3})
    letters = {"TargetArn": failed}
    functions = {it: app.function(it, CODE, Timeout=15, DeadLetterConfig=letters) for it in WAYS}
    queues = {it: app.queue(it, RedrivePolicy=policy, VisibilityTimeout="15") for it in QUEUES[:3]}
    app.functions.create_event_source_mapping(
        EventSourceArn=queues["mapping"], FunctionName=functions["mapping"]
    )
    retry = {"ErrorEquals": ["States.ALL"], "IntervalSeconds": 2, "BackoffRate": 1}
    task = {"Type": "Task", "Resource": functions["workflow"], "End": True}
    states = {"Store": task | {"Retry": [retry | {"MaxAttempts": 1000}]}}
    machine = app.stepfunctions.create_state_machine(
        name="store",
        definition=json.dumps({"StartAt": "Store", "States": states}),
        roleArn=app.role,
    )["stateMachineArn"]
    later = {"StepFunctionStateMachineParameters": {"InvocationType": "FIRE_AND_FORGET"}}
    # A window keeps the number of executions, and so that of their processes, low.
    window = {"SqsQueueParameters": {"MaximumBatchingWindowInSeconds": 2}}
    for way, settings in {
        "pipe": {"Target": functions["pipe"]},
        "workflow": {"Target": machine, "TargetParameters": later, "SourceParameters": window},
    }.items():
        app.pipes.create_pipe(Name=way, RoleArn=app.role, Source=queues[way], **settings)
    topic = app.sns.create_topic(Name="topic")["TopicArn"]
    app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=functions["topic"])
    return topic


def names_in(app, queue):
    path = f"/_aws/sqs/messages?ShowInvisible=true&QueueUrl={app.url(queue)}"
    with urllib.request.urlopen(app.endpoint + path) as response:
        return set(NAME.findall(response.read().decode()))


def names_in_table(app):
    pages = app.dynamodb.get_paginator("scan").paginate(TableName="orders")
    return {it["id"]["S"] for page in pages for it in page["Items"]}


def test_each_of_1000_messages_is_in_the_table_or_a_dead_letter(cluster):
    app, ledger, done = cluster.up(*WITH_MINISTACK), [], threading.Event()
    topic = deploy(app)
    cluster.until_saved("pipe/workflow")

    def work():
        for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
            name = f"{(way := WAYS[number % len(WAYS)])}-{number}-end"
            with contextlib.suppress(BotoCoreError, ClientError):
                if way == "topic":
                    without_retries("sns", app.endpoint).publish(TopicArn=topic, Message=name)
                else:
                    sqs = without_retries("sqs", app.endpoint)
                    sqs.send_message(QueueUrl=app.url(way), MessageBody=name)
                ledger.append(name)
            time.sleep(0.02)

    def go_on():
        enough = len(ledger) + COUNT // 8
        eventually(lambda: len(ledger) >= enough)

    def fault(*words):
        assert cluster.run("fault", *words)[0] == 0
        go_on()

    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        working = pool.submit(work)
        stack.callback(done.set)
        go_on()
        fault("fail-service", "dynamodb")
        # Now executions wait for their retry, and hold the only copies of their messages.
        app = cluster.restart()
        fault("heal", "--no-watch")
        cluster.kill_ministack()
        go_on()
        cluster.run("down")
        app = cluster.up()
        go_on()
        fault("kill", "zone:a", "--no-watch")
        fault("fail-service", "dynamodb")
        fault("heal")
        cluster.kill_ministack()
    working.result()
    cluster.run("down")
    app = cluster.up()

    def missing():
        return set(ledger) - names_in_table(app) - names_in(app, "failed")

    # Retries wait for minutes, and so do the deliveries of the topic while MiniStack was away.
    eventually(lambda: app.advance_clock(10) or not missing(), lambda: str(missing()), pause=1)
    stored, dead = names_in_table(app) & set(ledger), names_in(app, "failed")
    assert len(ledger) >= COUNT and {it.split("-")[0] for it in stored} == set(WAYS)
    print(f"{len(ledger)} acknowledged, {len(stored)} in the table, {len(dead)} dead letters")
