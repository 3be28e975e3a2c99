"""Deploys template.yaml with boto3 alone, as `sam deploy` would."""

import io
import pathlib
import zipfile

import boto3

HERE = pathlib.Path(__file__).parent


def deploy(handler: str = "uploads.count") -> None:
    with zipfile.ZipFile(code := io.BytesIO(), "w") as archive:
        archive.write(HERE / "uploads.py", "uploads.py")
    s3, stacks = boto3.client("s3"), boto3.client("cloudformation")
    s3.create_bucket(Bucket="code")
    s3.put_object(Bucket="code", Key="uploads.zip", Body=code.getvalue())
    template = (HERE / "template.yaml").read_text()
    stacks.create_stack(
        StackName="photos",
        TemplateBody=template.replace("CodeUri: .", "CodeUri: s3://code/uploads.zip"),
        Parameters=[{"ParameterKey": "Handler", "ParameterValue": handler}],
        Capabilities=["CAPABILITY_IAM", "CAPABILITY_AUTO_EXPAND"],
    )
    stacks.get_waiter("stack_create_complete").wait(StackName="photos", WaiterConfig={"Delay": 1})
