"""The manual's recipe for Terraform, as printed, with OpenTofu and the real AWS provider.

As a program, this file runs in a network that has only loopback, so the port of the manual is free.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import zipfile

from application import WITH_MINISTACK, Application, Cluster, eventually

HERE = pathlib.Path(__file__).resolve().parent
TOOLS = HERE.parents[1] / ".tools" / "opentofu"
READER = """
import boto3, os
def handler(event, context):
    table = boto3.resource("dynamodb").Table(os.environ["TABLE"])
    for record in event["Records"]:
        table.put_item(Item={"id": record["messageId"], "body": record["body"]})
"""


def test_the_recipe_is_applied_works_has_an_empty_plan_and_is_destroyed(tmp_path):
    alone = ["unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child"]
    subprocess.run([*alone, sys.executable, __file__, tmp_path], check=True)


def follow_recipe(folder):
    section = (HERE.parents[1] / "docs/migrate.md").read_text().partition("## Terraform")[2]
    provider, command = re.findall(r"^```\w+\n(.*?)^```$", section, re.DOTALL | re.MULTILINE)
    (folder / "provider.tf").write_text(provider)
    shutil.copy(HERE / "main.tf", folder)
    with zipfile.ZipFile(folder / "reader.zip", "w") as archive:
        archive.writestr("index.py", READER)

    def tofu(words):
        variables = {"HOME": str(folder), "PATH": f"{TOOLS}/bin:{os.defpath}"}
        variables["AWS_EC2_METADATA_DISABLED"] = "true"
        line = command.replace("tofu apply", f"tofu {words} -no-color")
        subprocess.run(["sh", "-c", line], check=True, cwd=folder, env=variables)

    app = Application(re.search(r"http://\S+", command)[0])
    tofu(f"init -plugin-dir={TOOLS}/plugins")
    tofu("apply -auto-approve")
    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"picture")
    app.events.put_events(Entries=[{"Source": "shop", "DetailType": "paid", "Detail": "{}"}])
    app.send("orders", "piped")
    for word in ("shoes.jpg", "paid", "piped"):
        eventually(lambda word=word: word in str(app.dynamodb.scan(TableName="seen")["Items"]))
    tofu("plan -detailed-exitcode")
    tofu("destroy -auto-approve")
    assert app.names() == app.s3.list_buckets()["Buckets"] == []
    assert (
        app.dynamodb.list_tables()["TableNames"]
        == app.functions.list_functions()["Functions"]
        == []
    )


if __name__ == "__main__":
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Cluster(folder := pathlib.Path(sys.argv[1])) as cluster:
        code, printed = cluster.run("up", "--detach", *WITH_MINISTACK)
        assert code == 0, printed
        follow_recipe(folder)
