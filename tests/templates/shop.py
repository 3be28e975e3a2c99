"""Deploys the application with the CDK or with SAM, and uses it.

As a program, it runs under `zonemq with`: `shop.py TOOL UPLOADS` deploys, uploads UPLOADS objects
a tenth of a second apart, and checks the table. With `--twice`, an upload may count twice.
"""

import os
import pathlib
import subprocess
import sys
import tempfile
import time

from application import Application, eventually

HERE = pathlib.Path(__file__).resolve().parent


class Shop:
    def __init__(self, tool, endpoint, folder, source=None):
        self.app, self._tool, self._folder = Application(endpoint), tool, folder
        self._source = HERE / (source or {"cdk": "cdk/app.js", "sam": "template.yaml"}[tool])
        self.outputs = {}

    def _run(self, *words):
        variables = {name: os.environ[name] for name in ("PATH", "NODE_PATH")} | {
            "HOME": str(self._folder),
            "TMPDIR": str(self._folder),
            "AWS_ENDPOINT_URL": self.app.endpoint,
            "AWS_ACCESS_KEY_ID": "zonemq",
            "AWS_SECRET_ACCESS_KEY": "zonemq",
            "AWS_REGION": "us-east-1",
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
            "CDK_DISABLE_CLI_TELEMETRY": "true",
            "CDK_DISABLE_VERSION_CHECK": "true",
            "SAM_CLI_TELEMETRY": "0",
            "SAM_CLI_POLL_DELAY": "0.5",
        }
        subprocess.run(words, check=True, cwd=self._folder, env=variables)

    def _cdk(self, release, *words):
        app = ["--app", f"node {self._source}", "--context", f"release={release}"]
        self._run("cdk", *words, *app, "--no-notices")

    def deploy(self, release=1):
        if self._tool == "sam":
            self._run(
                *(os.environ["SAM"], "deploy", "--template", self._source),
                *("--stack-name=shop", "--resolve-s3", "--capabilities=CAPABILITY_IAM"),
                *("--parameter-overrides", f"Release={release}"),
            )
        else:
            if not self.outputs:
                self._run("cdk", "bootstrap", "aws://000000000000/us-east-1", "--no-notices")
            self._cdk(release, "deploy", "--require-approval=never")
        self.outputs = {
            it["OutputKey"]: it["OutputValue"] for it in self.stacks()["shop"]["Outputs"]
        }

    def destroy(self):
        if self._tool == "sam":
            # Only the CDK has a function that empties the bucket.
            if bucket := self.outputs.get("Bucket"):
                for key in self.app.keys_of(bucket):
                    self.app.s3.delete_object(Bucket=bucket, Key=key)
            self._run(
                os.environ["SAM"],
                "delete",
                "--stack-name=shop",
                "--no-prompts",
                "--region=us-east-1",
            )
        else:
            self._cdk(1, "destroy", "--force")

    def stacks(self):
        return {it["StackName"]: it for it in self.app.cloudformation.describe_stacks()["Stacks"]}

    def upload(self, key):
        self.app.s3.put_object(Bucket=self.outputs["Bucket"], Key=key, Body=b"picture")

    def seen(self, key, count=0):
        """Waits until a function has written `count` different values, and returns all values."""

        def values():
            found = self.app.dynamodb.get_item(
                TableName=self.outputs["Table"], Key={"id": {"S": key}}
            )
            return [it["S"] for it in found.get("Item", {}).get("seen", {}).get("L", [])]

        eventually(lambda: len(set(values())) >= count)
        return values()

    def is_idle(self):
        return self.app.is_empty(self.outputs["Uploads"].rpartition("/")[2])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        shop, count = Shop(sys.argv[1], os.environ["AWS_ENDPOINT_URL"], folder), int(sys.argv[2])
        shop.deploy()
    # The test event of the bucket is handled before any request of SQS starts a scenario.
    mappings = shop.app.functions.list_event_source_mappings
    eventually(
        lambda: "OK" in [it.get("LastProcessingResult") for it in mappings()["EventSourceMappings"]]
    )
    for number in range(count):
        shop.upload(str(number))
        time.sleep(0.1)
    shop.seen("uploads", count)
    eventually(shop.is_idle)
    assert "--twice" in sys.argv or len(shop.seen("uploads")) == count
