"""A server with MiniStack, and the clients of an application."""

import functools
import json
import os
import pathlib
import subprocess
import time
import urllib.request

import boto3

PROGRAM = os.environ["ZONEMQ_BIN"]
DEADLINE_SECONDS = 120
WITH_MINISTACK = ["--other-services", "ministack"]


def eventually(condition):
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return result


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
        self.endpoint = json.loads(line)["endpoint"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate()

    def reset(self, query=""):
        urllib.request.urlopen(f"{self.endpoint}/admin/reset?{query}", b"").close()

    def new_warnings(self):
        lines = [it for it in self._errors.read_text().splitlines() if "warning" in it]
        new, self._seen = lines[self._seen :], len(lines)
        return new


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
        """Creates a bucket that tells a queue or topic of new objects."""
        place = {"CreateBucketConfiguration": {"LocationConstraint": self.region}}
        self.s3.create_bucket(Bucket=name, **({} if self.region == "us-east-1" else place))
        kind = "Queue" if ":sqs:" in target else "Topic"
        rule = {f"{kind}Arn": target, "Events": ["s3:ObjectCreated:*"]}
        self.s3.put_bucket_notification_configuration(
            Bucket=name, NotificationConfiguration={f"{kind}Configurations": [rule]}
        )

    def deploy(self, resources, verb="create", **others):
        template = json.dumps({"Resources": resources, **others})
        getattr(self.cloudformation, f"{verb}_stack")(StackName="shop", TemplateBody=template)
        self.wait_for_stack(verb)

    def wait_for_stack(self, verb):
        waiter = self.cloudformation.get_waiter(f"stack_{verb}_complete")
        waiter.wait(StackName="shop", WaiterConfig={"Delay": 0.05, "MaxAttempts": 2000})

    def attributes(self, queue):
        found = self.sqs.get_queue_attributes(QueueUrl=self.url(queue), AttributeNames=["All"])
        return found["Attributes"]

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
        """Waits for so many events, and a second longer for duplicates."""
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
