"""Deploys template.yaml with boto3 alone, as `sam deploy` would, and waits for its function."""

import io
import pathlib
import time
import zipfile

import boto3

HERE = pathlib.Path(__file__).parent
COUNTS = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]


def deploy(**parameters: str) -> None:
    with zipfile.ZipFile(code := io.BytesIO(), "w") as archive:
        archive.write(HERE / "uploads.py", "uploads.py")
    s3, stacks = boto3.client("s3"), boto3.client("cloudformation")
    s3.create_bucket(Bucket="code")
    s3.put_object(Bucket="code", Key="uploads.zip", Body=code.getvalue())
    template = (HERE / "template.yaml").read_text()
    stacks.create_stack(
        StackName="photos",
        TemplateBody=template.replace("CodeUri: .", "CodeUri: s3://code/uploads.zip"),
        Parameters=[{"ParameterKey": key, "ParameterValue": it} for key, it in parameters.items()],
        Capabilities=["CAPABILITY_IAM", "CAPABILITY_AUTO_EXPAND"],
    )
    stacks.get_waiter("stack_create_complete").wait(StackName="photos", WaiterConfig={"Delay": 1})


def wait_until_started() -> None:
    """Returns when the function has handled the test event of the bucket."""
    functions, deadline = boto3.client("lambda"), time.monotonic() + 120
    while time.monotonic() < deadline:
        mappings = functions.list_event_source_mappings()["EventSourceMappings"]
        if any(it.get("LastProcessingResult") == "OK" for it in mappings):
            return
        time.sleep(0.1)
    raise TimeoutError("the function has not started")


def wait_until_counted() -> None:
    """Returns when the table has a row, and the queue is empty."""
    sqs, table = boto3.client("sqs"), boto3.resource("dynamodb").Table("usage")
    queue = sqs.get_queue_url(QueueName="uploads")["QueueUrl"]
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        has_row = table.scan()["Items"]
        counts = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=COUNTS)["Attributes"]
        if has_row and set(counts.values()) == {"0"}:
            return
        time.sleep(0.1)
    raise TimeoutError("the function has not counted all uploads")
