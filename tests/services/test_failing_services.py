"""The fault `fail-service`."""

import re
import subprocess
import sys

import boto3
import pytest
from application import PROGRAM, WITH_MINISTACK, eventually, under_with
from botocore.config import Config
from botocore.exceptions import ClientError

EXAMPLE = "../../examples/uploads"


def error_of(endpoint, service, operation, attempts=1, **parameters):
    """The status and code of a call that fails, with the number of its retries."""
    config = Config(retries={"total_max_attempts": attempts})
    keys = {"aws_access_key_id": "zonemq", "aws_secret_access_key": "zonemq"}
    client = boto3.client(service, "us-east-1", endpoint_url=endpoint, config=config, **keys)
    try:
        getattr(client, operation)(**parameters)
    except ClientError as error:
        about = error.response["ResponseMetadata"]
        return about["HTTPStatusCode"], error.response["Error"]["Code"], about["RetryAttempts"]
    return None


def test_the_router_and_each_node_apply_it_at_once_and_so_does_a_restarted_node(cluster):
    app = cluster.up(*WITH_MINISTACK)

    def errors():
        return {error_of(it, "dynamodb", "list_tables") for it in [app.endpoint, *cluster.nodes]}

    assert cluster.run("fault", "fail-service", "dynamodb")[0] == 0
    assert errors() == {(503, "ServiceUnavailable", 0)}
    assert app.s3.list_buckets()["Buckets"] == app.names() == []
    assert cluster.run("fault", "restart", "leader")[0] == 0
    assert errors() == {(503, "ServiceUnavailable", 0)}
    assert cluster.run("fault", "undo", "1", "--no-watch")[0] == 0
    assert errors() == {None}

    assert cluster.run("fault", "fail-service", "dynamodb", "--share=50%")[0] == 0
    failed = [error_of(app.endpoint, "dynamodb", "list_tables") is not None for _ in range(60)]
    assert 5 < sum(failed) < 55
    cluster.run("fault", "heal")
    assert cluster.run("fault", "fail-service", "dynamodb", "--for=1s")[0] == 0
    eventually(lambda: errors() == {None})


def test_it_is_refused_for_queues_and_without_other_services(cluster):
    cluster.up()
    for service, reason in [("sqs", "not for SQS and SNS"), ("s3", "--other-services")]:
        code, printed = cluster.run("fault", "fail-service", service)
        assert code != 0 and reason in printed, printed


@pytest.mark.parametrize(
    ("service", "operation", "parameters", "error"),
    [
        (
            "s3",
            "put_object",
            {"Bucket": "b", "Key": "k", "Body": bytes(9 << 20)},
            (503, "ServiceUnavailable"),
        ),
        ("lambda", "list_functions", {}, (500, "ServiceException")),
        ("stepfunctions", "list_state_machines", {}, (503, "ServiceUnavailable")),
        ("cloudformation", "list_stacks", {}, (503, "ServiceUnavailable")),
    ],
    ids=lambda it: it if isinstance(it, str) else "",
)
def test_sdks_read_the_error_of_each_service_and_retry(
    server, service, operation, parameters, error
):
    def fault(*words):
        subprocess.run([PROGRAM, "fault", *words, "--endpoint", server.endpoint], check=True)

    fault("fail-service", service)
    found = error_of(server.endpoint, service, operation, 2, **parameters)
    fault("heal", "--no-watch")
    assert found == (*error, 1)


def test_the_account_counts_the_calls_of_a_command_that_uses_no_queue(tmp_path):
    scenario = tmp_path / "outage.toml"
    scenario.write_text("fault = [{ kind = 'fail-service', target = 's3', at = 0.5, lasts = 1 }]")
    script = """
import os
from application import eventually
from test_failing_services import error_of
hit = []
def is_over():
    hit.append(error_of(os.environ["AWS_ENDPOINT_URL"], "s3", "list_buckets") is not None)
    return any(hit) and not hit[-1]
eventually(is_over)
print(f"expected {len(hit)}. Hit by fail-service: {sum(hit)}.")
"""
    code, printed = under_with(["--scenario", scenario], sys.executable, "-c", script)
    assert code == 0 and "Nothing was tested" not in printed, printed
    assert f"Calls of s3: {re.search('expected (.*)', printed)[1]}" in printed, printed


@pytest.mark.parametrize(("visibility", "receives"), [(5, 3), (7, 2)])
def test_an_outage_of_the_table_leaves_the_dead_letters_of_the_formula(visibility, receives):
    parameters = [f"VisibilityTimeout={visibility}", f"MaxReceiveCount={receives}"]
    command = [sys.executable, f"{EXAMPLE}/outage.py", *parameters]
    code, printed = under_with(["--scenario", f"{EXAMPLE}/outage.toml"], *command)
    assert code == 0, printed
    dead_letters = int(re.search(r"Left behind: (\d+) in failed-uploads", printed)[1])
    assert dead_letters == pytest.approx(5 * (16 - (receives - 1) * visibility), rel=0.2), printed
