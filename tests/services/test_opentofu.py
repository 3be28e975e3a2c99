"""OpenTofu with the real AWS provider manages resources of both servers at one address."""

import pathlib
import shutil
import subprocess

HERE = pathlib.Path(__file__).resolve().parent
TOOLS = HERE.parents[1] / ".tools" / "opentofu"


def test_a_project_is_applied_gets_its_events_has_an_empty_plan_and_is_destroyed(app, tmp_path):
    def tofu(*words):
        variables = {
            "HOME": str(tmp_path),
            "AWS_EC2_METADATA_DISABLED": "true",
            # For any service that main.tf does not name.
            "AWS_ENDPOINT_URL": app.endpoint,
            "TF_VAR_endpoint": app.endpoint,
        }
        subprocess.run([TOOLS / "bin/tofu", *words], check=True, cwd=tmp_path, env=variables)

    shutil.copy(HERE / "main.tf", tmp_path)
    tofu("init", f"-plugin-dir={TOOLS / 'plugins'}")
    tofu("apply", "-auto-approve")
    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"picture")
    assert app.keys_in("work") == ["shoes.jpg"]
    app.events.put_events(Entries=[{"Source": "shop", "DetailType": "order", "Detail": "{}"}])
    assert [it["source"] for it in app.events_in("work")] == ["shop"]
    tofu("plan", "-detailed-exitcode")
    tofu("destroy", "-auto-approve")
    assert "QueueUrls" not in app.sqs.list_queues() and app.s3.list_buckets()["Buckets"] == []
