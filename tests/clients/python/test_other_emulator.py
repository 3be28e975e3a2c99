"""`--other-services` shares the address of a test server with another emulator."""

import http.client
import http.server
import json
import os
import pathlib
import socket
import subprocess
import sys
import threading

import boto3
import pytest
from moto.server import ThreadedMotoServer

ZONEMQ = os.environ["ZONEMQ_BIN"]
OWN = {name: value for name, value in os.environ.items() if not name.startswith(("AWS", "ZONEMQ"))}
SIGNED = "AWS4-HMAC-SHA256 Credential=a/20260101/us-east-1/s3/aws4_request, Signature=0"


@pytest.fixture
def moto():
    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    yield f"http://127.0.0.1:{server.get_host_and_port()[1]}"
    server.stop()


@pytest.fixture
def shared():
    """The address of `zonemq test`, and the requests that reach an emulator that only redirects."""
    seen = []

    class Emulator(http.server.BaseHTTPRequestHandler):
        def do_PUT(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            seen.append((self.path, self.headers["Authorization"], body))
            self.send_response(307)
            self.send_header("Location", "/elsewhere")
            self.end_headers()

        do_POST = do_PUT

    emulator = http.server.HTTPServer(("127.0.0.1", 0), Emulator)
    threading.Thread(target=emulator.serve_forever, daemon=True).start()
    command = [ZONEMQ, "test", "--local", "--port=0", "--json", "--stop-with-input"]
    command += [f"--other-services=http://127.0.0.1:{emulator.server_port}"]
    with subprocess.Popen(
        command, env=OWN, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as server:
        yield json.loads(server.stdout.readline())["endpoint"].removeprefix("http://"), seen
    emulator.shutdown()
    emulator.server_close()


def put(address, target, **headers):
    connection = http.client.HTTPConnection(address)
    connection.request("PUT", target, b"object", {"Authorization": SIGNED, **headers})
    with connection.getresponse() as response:
        return response.status


def test_large_messages_pass_through_s3_at_the_same_address_also_under_chaos(moto, tmp_path):
    application = pathlib.Path(__file__).with_name("large_messages.py")
    done = subprocess.run(
        [ZONEMQ, "with", "--other-services", moto, "--chaos", "--", sys.executable, application],
        check=False,
        # Were it not replaced, S3 would still be a server of this test.
        env=OWN | {"AWS_ENDPOINT_URL": moto, "TMPDIR": str(tmp_path)},
        capture_output=True,
        text=True,
    )
    verdicts = dict(line.split()[:2] for line in done.stdout.splitlines()[1:8])
    assert done.returncode == 0, done.stdout + done.stderr
    assert {verdicts[it] for it in ("server-error", "failed-entry", "redelivery")} == {"passed"}


LARGE_OBJECT = """
import boto3, os, urllib.request
address = os.environ["AWS_ENDPOINT_URL"]
assert address == os.environ["AWS_ENDPOINT_URL_SQS"]
s3, body = boto3.client("s3"), os.urandom(20_000_000)
s3.create_bucket(Bucket="films")
s3.put_object(Bucket="films", Key="a", Body=body)
assert s3.get_object(Bucket="films", Key="a")["Body"].read() == body
urllib.request.urlopen(f"{address}/moto-api/reset", b"")
assert s3.list_buckets()["Buckets"] == []
"""


@pytest.mark.parametrize("entry", ["--zones=a", "--regional"])
def test_objects_above_the_limit_of_zonemq_and_unsigned_calls_reach_the_emulator(moto, entry):
    command = [ZONEMQ, "with", entry, "--other-services", moto, "--", sys.executable]
    subprocess.run([*command, "-c", LARGE_OBJECT], env=OWN, check=True)


def test_a_request_passes_unchanged_and_its_redirect_is_not_followed(shared):
    address, seen = shared
    assert put(address, "/bucket/a%2Fb?versionId=1") == 307
    assert seen == [("/bucket/a%2Fb?versionId=1", SIGNED, b"object")]


def test_a_request_cannot_choose_the_target_or_skip_the_checks_of_host_and_origin(shared):
    address, seen = shared
    assert put(address, "/bucket/key", Host="other.example") == 403
    assert put(address, "/bucket/key", Origin="http://other.example") == 403
    assert put(address, f"http://{address}/bucket/key") == 307
    assert [path for path, *_ in seen] == ["/bucket/key"]


@pytest.mark.parametrize(
    ("service", "call"),
    [("s3", "list_buckets"), ("dynamodb", "list_tables"), ("iam", "list_users")],
)
def test_an_sdk_shows_why_the_emulator_cannot_be_reached(service, call):
    script = f"import boto3; boto3.client('{service}').{call}()"
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        emulator = f"http://127.0.0.1:{closed.getsockname()[1]}"
        command = [ZONEMQ, "with", "--other-services", emulator, "--", sys.executable, "-c", script]
        env = OWN | {"AWS_MAX_ATTEMPTS": "1"}
        done = subprocess.run(command, env=env, check=False, capture_output=True, text=True)
    assert "ClientError" in done.stderr and "cannot reach the emulator" in done.stderr, done.stderr


def test_only_what_zonemq_lacks_of_cloudwatch_is_passed_on(shared):
    address, seen = shared
    cloudwatch = boto3.client(
        "cloudwatch",
        endpoint_url=f"http://{address}",
        region_name="us-east-1",
        aws_access_key_id="a",
        aws_secret_access_key="a",
    )
    assert (cloudwatch.list_metrics(Namespace="AWS/SQS")["Metrics"], seen) == ([], [])
    with pytest.raises(cloudwatch.exceptions.ClientError, match="307"):
        cloudwatch.describe_alarms()
    assert len(seen) == 1
