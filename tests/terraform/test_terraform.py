"""OpenTofu with the real AWS provider manages queues, topics and subscriptions.

`scripts/suites/terraform` installs both, and runs this file under `zonemq with`.
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
from typing import Any

import boto3

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TOOLS = ROOT / ".tools" / "opentofu"
ENDPOINT = os.environ["AWS_ENDPOINT_URL_SQS"]
REGIONS = ["us-east-1", "eu-west-1"]

REQUIRED = """
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}
"""
"""The name under which the provider is installed. It is only looked up in the local folder."""


def providers() -> str:
    """The provider block of the manual, once for each region."""
    page = (ROOT / "docs/migrate.md").read_text()
    (block,) = re.findall(r'^provider "aws" \{\n.*?^\}\n', page, re.DOTALL | re.MULTILINE)
    first, second = (re.sub(r'(region\s*= )".*"', rf'\1"{it}"', block) for it in REGIONS)
    return REQUIRED + first + second.replace("{\n", '{\n  alias = "second"\n', 1)


class Project:
    """A folder with the configuration. It uses no settings or credentials of the user."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        shutil.copy(HERE / "main.tf", folder)
        shutil.copytree(HERE / "shop", folder / "shop")
        (folder / "providers.tf").write_text(providers())
        self.tofu("init", f"-plugin-dir={TOOLS / 'plugins'}")

    def tofu(self, command: str, *options: str) -> str:
        done = subprocess.run(
            [TOOLS / "bin/tofu", command, "-no-color", *options],
            check=False,
            cwd=self.folder,
            env={
                "HOME": str(self.folder),
                "AWS_EC2_METADATA_DISABLED": "true",
                "AWS_ENDPOINT_URL": ENDPOINT,
            },
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=600,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def run(self, command: str, option: str, changed: bool) -> str:
        return self.tofu(command, option, "-parallelism=50", f"-var=changed={json.dumps(changed)}")

    def apply(self, changed: bool) -> str:
        """Applies the configuration, and checks that a further plan finds nothing to change."""
        applied = self.run("apply", "-auto-approve", changed)
        self.run("plan", "-detailed-exitcode", changed)
        return applied


def client(service: str, region: str) -> Any:
    return boto3.client(service, region_name=region, endpoint_url=ENDPOINT)


def assert_changed_and_connected(region: str, shop: dict[str, str]) -> None:
    sqs, queue = client("sqs", region), shop["orders"]
    found = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["All"])["Attributes"]
    assert found["QueueArn"] == f"arn:aws:sqs:{region}:000000000000:orders"
    assert found["VisibilityTimeout"] == "90"
    assert json.loads(found["RedrivePolicy"])["maxReceiveCount"] == 5
    assert json.loads(found["Policy"])["Statement"][0]["Sid"] == "Events"
    assert sqs.list_queue_tags(QueueUrl=queue)["Tags"] == {"team": "billing", "stage": "test"}
    for kind in ("placed", "paid"):
        client("sns", region).publish(
            TopicArn=shop["events"],
            Message=f"{kind} in {region}",
            MessageAttributes={"kind": {"DataType": "String", "StringValue": kind}},
        )
    received = sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]
    assert [message["Body"] for message in received] == [f"paid in {region}"]


def test_resources_in_two_regions_are_created_changed_in_place_and_destroyed(
    tmp_path: pathlib.Path,
) -> None:
    project = Project(tmp_path)
    assert "20 added, 0 changed, 0 destroyed" in project.apply(changed=False)
    assert "0 added, 12 changed, 0 destroyed" in project.apply(changed=True)
    shops = json.loads(project.tofu("output", "-json", "shops"))
    for region, shop in zip(REGIONS, shops, strict=True):
        assert_changed_and_connected(region, shop)

    assert "20 destroyed" in project.run("destroy", "-auto-approve", changed=True)
    for region in REGIONS:
        assert client("sqs", region).list_queues().get("QueueUrls", []) == []
        assert client("sns", region).list_topics()["Topics"] == []
        assert client("sns", region).list_subscriptions()["Subscriptions"] == []
