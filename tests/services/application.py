"""A server with MiniStack, and the clients of an application."""

import contextlib
import functools
import io
import json
import os
import pathlib
import signal
import subprocess
import sys
import urllib.request
import zipfile

import boto3

sys.path.append(str(pathlib.Path(__file__).parents[1] / "shared"))
from harness import eventually

PROGRAM = os.environ["ZONEMQ_BIN"]
WITH_MINISTACK = ["--other-services", "ministack"]
# A function that sends each record of its event to the queue `seen`.
FORWARD = """
import boto3, json
sqs = boto3.client("sqs")
def handler(event, context):
    url = sqs.get_queue_url(QueueName="seen")["QueueUrl"]
    for record in event["Records"]:
        sqs.send_message(QueueUrl=url, MessageBody=json.dumps(record))
"""


def resource(kind, **properties):
    return {"Type": f"AWS::{kind}", "Properties": properties}


def table(kind="Table", key="id", **properties):
    return resource(
        f"DynamoDB::{kind}",
        BillingMode="PAY_PER_REQUEST",
        AttributeDefinitions=[{"AttributeName": key, "AttributeType": "S"}],
        KeySchema=[{"AttributeName": key, "KeyType": "HASH"}],
        **properties,
    )


def filtered(*patterns):
    return {"FilterCriteria": {"Filters": [{"Pattern": json.dumps(it)} for it in patterns]}}


def arn_of(logical_id):
    return {"Fn::GetAtt": [logical_id, "Arn"]}


def under_with(options, *command, **variables):
    """Returns the exit code of `zonemq with`, and all that it has printed."""
    done = subprocess.run(
        [PROGRAM, "with", *WITH_MINISTACK, *options, "--", *command],
        check=False,
        cwd=pathlib.Path(__file__).parent,
        env=os.environ | variables,
        capture_output=True,
        text=True,
    )
    return done.returncode, done.stdout + done.stderr


def processes_in(folder):
    """The ids and command lines of the processes that name a file in this folder."""
    found = {}
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            line = (process / "cmdline").read_text()
        except OSError:
            continue
        if str(folder) in line:
            found[int(process.name)] = line
    return found


class Server:
    """`zonemq test`, whose temporary folder is in the given one."""

    def __init__(self, folder, *options):
        self.folder, self._errors, self._seen = folder, folder / "errors", 0
        words = ["test", "--local", "--port=0", "--json", "--stop-with-input", *WITH_MINISTACK]
        with self._errors.open("w") as errors:
            self.process = subprocess.Popen(
                [PROGRAM, *words, *options],
                env=os.environ | {"TMPDIR": str(folder)},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
            )
        line = self.process.stdout.readline()
        assert line, self._errors.read_text()
        self.endpoint, self.data = (json.loads(line)[it] for it in ("endpoint", "data"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate()

    def reset(self, query=""):
        urllib.request.urlopen(f"{self.endpoint}/admin/reset?{query}", b"").close()

    def printed(self):
        return self._errors.read_text()

    def new_warnings(self):
        lines = [it for it in self.printed().splitlines() if "warning" in it]
        new, self._seen = lines[self._seen :], len(lines)
        return new


class Cluster:
    """`zonemq up --detach` in a folder. The cluster stops at the end of the `with` block."""

    def __init__(self, folder):
        self.data = folder / "data"
        self.state = self.data / "ministack/state/state.json"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.run("down")

    def run(self, *words, **variables):
        """Returns the exit code of a command for this cluster, and all that it has printed."""
        done = subprocess.run(
            [PROGRAM, *words, "--data", self.data],
            check=False,
            env=os.environ | variables,
            capture_output=True,
            text=True,
        )
        return done.returncode, done.stdout + done.stderr

    def up(self, *options):
        """Starts the cluster, and returns an application at its regional address."""
        code, printed = self.run("up", "--detach", "--port=0", "--json", *options)
        assert code == 0, printed
        started = json.loads(printed.splitlines()[0])
        self.nodes = [it["endpoint"] for it in started["nodes"]]
        return Application(started["regional_endpoint"])

    def restart(self, *options):
        assert self.run("down")[0] == 0 and not processes_in(self.data)
        return self.up(*options)

    def until_saved(self, text):
        eventually(lambda: self.state.exists() and text in self.state.read_text())

    def kill_ministack(self):
        os.kill(int((self.data / "ministack.pid").read_text()), signal.SIGKILL)

    def crash(self):
        """Kills all processes."""
        for process in processes_in(self.data):
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        eventually(lambda: not processes_in(self.data))


class Application:
    """Has a client for each service as an attribute, such as `s3`."""

    def __init__(self, endpoint, region="us-east-1", account="000000000000"):
        self.endpoint, self.region, self.account = endpoint, region, account
        self.role = f"arn:aws:iam::{account}:role/any"

    def __getattr__(self, service):
        return client(service, self.endpoint, self.region, self.account)

    def url(self, queue):
        return f"{self.endpoint}/{self.account}/{queue}"

    def queue(self, name, **attributes):
        """Creates a queue, and returns its ARN."""
        self.sqs.create_queue(QueueName=name, Attributes=attributes)
        return f"arn:aws:sqs:{self.region}:{self.account}:{name}"

    def topic_for(self, queue):
        """Creates a queue, and a topic that feeds it raw messages. Returns the topic's ARN."""
        topic = self.sns.create_topic(Name=queue)["TopicArn"]
        raw = {"RawMessageDelivery": "true"}
        self.sns.subscribe(
            TopicArn=topic, Protocol="sqs", Endpoint=self.queue(queue), Attributes=raw
        )
        return topic

    def bucket(self, name, target):
        """Creates a bucket that notifies a queue, topic or function of new objects."""
        place = {"CreateBucketConfiguration": {"LocationConstraint": self.region}}
        self.s3.create_bucket(Bucket=name, **({} if self.region == "us-east-1" else place))
        kind = {"sqs": "Queue", "sns": "Topic", "lambda": "LambdaFunction"}[target.split(":")[2]]
        rule = {f"{kind}Arn": target, "Events": ["s3:ObjectCreated:*"]}
        self.s3.put_bucket_notification_configuration(
            Bucket=name, NotificationConfiguration={f"{kind}Configurations": [rule]}
        )

    @property
    def functions(self):
        return getattr(self, "lambda")

    def function(self, name, code=FORWARD, file="index.py", **settings):
        """Creates a function, and returns its ARN."""
        with zipfile.ZipFile(packed := io.BytesIO(), "w") as archive:
            archive.writestr(file, code)
        settings = {"Runtime": "python3.14", "Handler": "index.handler", "Timeout": 30} | settings
        return self.functions.create_function(
            FunctionName=name, Role=self.role, Code={"ZipFile": packed.getvalue()}, **settings
        )["FunctionArn"]

    def table(self, name, *, has_stream=False):
        """Creates a table, and returns the ARN of its stream."""
        stream = {"StreamSpecification": {"StreamEnabled": True, "StreamViewType": "NEW_IMAGE"}}
        return self.dynamodb.create_table(
            TableName=name,
            BillingMode="PAY_PER_REQUEST",
            KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
            **(stream if has_stream else {}),
        )["TableDescription"].get("LatestStreamArn")

    def keys_of(self, bucket):
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
        return {it["Key"] for page in pages for it in page.get("Contents", [])}

    def deploy(self, resources, verb="create", stack="shop", **others):
        """Creates or updates a stack, and returns its outputs."""
        self._change(resources, verb, stack, others)
        described = self.at_rest(stack)
        assert described["StackStatus"] == f"{verb.upper()}_COMPLETE", self.reasons(stack)
        return {it["OutputKey"]: it["OutputValue"] for it in described.get("Outputs", [])}

    def fails_to_deploy(self, resources, verb="create", stack="shop"):
        """Returns the reasons in the events of a stack that was rolled back."""
        self._change(resources, verb, stack, {})
        assert self.at_rest(stack)["StackStatus"].endswith("ROLLBACK_COMPLETE")
        return self.reasons(stack)

    def destroy(self, stack="shop"):
        self.cloudformation.delete_stack(StackName=stack)
        waiter = self.cloudformation.get_waiter("stack_delete_complete")
        waiter.wait(StackName=stack, WaiterConfig={"Delay": 0.05, "MaxAttempts": 2000})

    def at_rest(self, stack):
        def described():
            (found,) = self.cloudformation.describe_stacks(StackName=stack)["Stacks"]
            return not found["StackStatus"].endswith("IN_PROGRESS") and found

        return eventually(described)

    def _change(self, resources, verb, stack, others):
        template = json.dumps({"Resources": resources, **others})
        change = getattr(self.cloudformation, f"{verb}_stack")
        change(StackName=stack, TemplateBody=template)

    def reasons(self, stack):
        events = self.cloudformation.describe_stack_events(StackName=stack)["StackEvents"]
        failed = (it for it in events if it["ResourceStatus"].endswith("FAILED"))
        return " ".join(it["ResourceStatusReason"] for it in failed)

    def names(self):
        """The names of all queues and topics."""
        queues = self.sqs.list_queues().get("QueueUrls", [])
        topics = [it["TopicArn"] for it in self.sns.list_topics()["Topics"]]
        return sorted(it.split("/")[-1].split(":")[-1] for it in queues + topics)

    def is_empty(self, queue):
        counts = self.attributes(queue)
        return {counts[f"ApproximateNumberOfMessages{it}"] for it in ("", "NotVisible")} == {"0"}

    def in_flight(self, queue):
        return int(self.attributes(queue)["ApproximateNumberOfMessagesNotVisible"])

    def send(self, queue, *bodies):
        """Sends messages, and returns their ids."""
        url = self.url(queue)
        return [self.sqs.send_message(QueueUrl=url, MessageBody=it)["MessageId"] for it in bodies]

    def advance_clock(self, seconds):
        body, kind = json.dumps({"millis": seconds * 1000}), {"Content-Type": "application/json"}
        url = f"{self.endpoint}/admin/clock/advance"
        urllib.request.urlopen(urllib.request.Request(url, body.encode(), kind)).close()

    def story(self, message):
        """What `zonemq trace` prints."""
        words = [PROGRAM, "trace", message, "--endpoint", self.endpoint]
        return subprocess.run(words, check=False, capture_output=True, text=True).stdout

    def attributes(self, queue):
        found = self.sqs.get_queue_attributes(QueueUrl=self.url(queue), AttributeNames=["All"])
        return found["Attributes"]

    def peek(self, queue):
        """Receives some messages with their attributes, and leaves them in the queue."""
        options = {"MaxNumberOfMessages": 10, "MessageAttributeNames": ["All"]}
        found = self.sqs.receive_message(QueueUrl=self.url(queue), VisibilityTimeout=0, **options)
        return found.get("Messages", [])

    def take(self, queue, seconds=1):
        """Receives and deletes some events. Leaves out the test event of a bucket."""
        url = self.url(queue)
        messages = self.sqs.receive_message(
            QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=seconds
        ).get("Messages", [])
        for message in messages:
            self.sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        return [json.loads(it["Body"]) for it in messages if "s3:TestEvent" not in it["Body"]]

    def events_in(self, queue, count=1):
        """Waits for `count` events, and a second longer for duplicates."""
        events = []
        eventually(lambda: events.extend(self.take(queue)) or len(events) >= count)
        return events + self.take(queue)

    def keys_in(self, queue, count=1):
        return [key_of(it) for it in self.events_in(queue, count)]


def key_of(event):
    return event["Records"][0]["s3"]["object"]["key"]


@functools.cache
def client(service, endpoint, region, account):
    keys = {"aws_access_key_id": account, "aws_secret_access_key": "secret"}
    return boto3.client(service, region, endpoint_url=endpoint, **keys)
