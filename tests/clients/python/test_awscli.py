"""The AWS command line: every step is a process of its own, as in a shell script.

It speaks as boto3 does, whose conversation shows the rest.
"""

import json
import os
import pathlib
import subprocess
import sys

import pytest

AWS = pathlib.Path(sys.executable).with_name("aws")


class CommandLine:
    """`aws sqs` against the cluster, without the files or variables of whoever runs the tests."""

    def __init__(self, environment, home):
        self.endpoint = environment["AWS_ENDPOINT_URL_SQS"]
        kept = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        told = {name: environment[name] for name in environment if name != "AWS_ENDPOINT_URL_SQS"}
        self.variables = {**kept, **told, "HOME": str(home), "AWS_MAX_ATTEMPTS": "1"}

    def run(self, operation, *arguments):
        return subprocess.run(
            [AWS, "--endpoint-url", self.endpoint, "sqs", operation, *arguments],
            env=self.variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )

    def __call__(self, operation, *arguments):
        """What the command prints, as data: nothing where it prints nothing."""
        done = self.run(operation, *arguments)
        assert done.returncode == 0, done.stderr
        assert done.stderr == ""
        return json.loads(done.stdout) if done.stdout else {}

    def error(self, operation, *arguments):
        """What the command says as it fails."""
        done = self.run(operation, *arguments)
        assert done.returncode == 255, done
        assert done.stdout == ""
        return done.stderr.strip()


@pytest.fixture(scope="session")
def aws(environment, tmp_path_factory):
    return CommandLine(environment, tmp_path_factory.mktemp("home"))


def test_a_script_sends_receives_and_deletes_and_hears_what_is_wrong(aws, name):
    # Few calls: each takes some seconds of a processor.
    queue = ("--queue-url", aws("create-queue", "--queue-name", name)["QueueUrl"])
    attribute = {"colour": {"DataType": "String", "StringValue": "bleu foncé"}}
    body = "one pair of shoes ✓"
    attributes = ("--message-attributes", json.dumps(attribute))
    sent = aws("send-message", *queue, "--message-body", body, *attributes)

    wanted = ("--attribute-names", "All", "--message-attribute-names", "All")
    (message,) = aws("receive-message", *queue, *wanted)["Messages"]
    assert (message["Body"], message["MessageId"]) == (body, sent["MessageId"])
    assert message["MD5OfBody"] == sent["MD5OfMessageBody"]
    assert message["MessageAttributes"] == attribute
    assert message["Attributes"]["ApproximateReceiveCount"] == "1"
    assert aws("delete-message", *queue, "--receipt-handle", message["ReceiptHandle"]) == {}

    assert aws.error("delete-message", *queue, "--receipt-handle", "garbage") == (
        "An error occurred (ReceiptHandleIsInvalid) when calling the DeleteMessage operation: "
        'The input receipt handle "garbage" is not a valid receipt handle.'
    )
    assert aws("delete-queue", *queue) == {}


def test_an_init_script_for_localstack_runs_unchanged_and_leaves_the_users_keys_alone(tmp_path):
    script = tmp_path / "init.sh"
    script.write_text(
        "#!/bin/bash\nset -e\n"
        "aws configure set aws_access_key_id test\n"
        "aws configure set region eu-west-2\n"
        "awslocal sns create-topic --name events\n"
        "awslocal sqs create-queue --queue-name first\n"
        "aws --endpoint-url=http://localstack:4566 sqs create-queue --queue-name second\n"
    )
    zonemq = os.environ["ZONEMQ_BIN"]
    done = subprocess.run(
        [zonemq, "with", "--init-scripts", script, "--", zonemq, "peek", "--json"],
        env={"HOME": str(tmp_path), "PATH": f"{AWS.parent}:/usr/bin:/bin"},
        capture_output=True,
        text=True,
    )
    queues = [queue["name"] for queue in json.loads(done.stdout)["queues"]]
    assert queues == ["first", "second"], done.stderr
    assert "arn:aws:sns:eu-west-2:000000000000:events" in done.stderr
    assert not (tmp_path / ".aws" / "credentials").exists()
