"""Starts the real servers of functions, and zonemq, in a folder of each test."""

import json
import os
import pathlib
import shutil
import subprocess
import sys

import boto3
import botocore.config
import processes
import pytest
from harness import eventually, free_port

HERE = pathlib.Path(__file__).parent
PROGRAM = pathlib.Path(os.environ["ZONEMQ_BIN"]).absolute()
MODULES = pathlib.Path(os.environ["NODE_PATH"])
TIMEOUT = 10
"""The seconds after which a function has timed out."""


class Zonemq:
    """A server for tests. Its queues keep a failed message in flight for the rest of the test."""

    def __init__(self, process, log):
        self.endpoint = json.loads(process.stdout.readline())["endpoint"]
        self.log = log
        self.sqs = boto3.Session("test", "test", region_name="us-east-1").client(
            "sqs", endpoint_url=self.endpoint, config=botocore.config.Config(proxies={})
        )

    def url(self, queue):
        return self.sqs.get_queue_url(QueueName=queue)["QueueUrl"]

    def attributes(self, queue):
        response = self.sqs.get_queue_attributes(QueueUrl=self.url(queue), AttributeNames=["All"])
        return response["Attributes"]

    def send(self, body, queue="orders"):
        return self.sqs.send_message(QueueUrl=self.url(queue), MessageBody=body)["MessageId"]

    def count(self, queue="orders"):
        found, name = self.attributes(queue), "ApproximateNumberOfMessages"
        return int(found[name]) + int(found[f"{name}NotVisible"])

    def line_with(self, text):
        return next((line for line in self.log.read_text().splitlines() if text in line), None)

    def until(self, condition):
        return eventually(condition, self.log.read_text)

    def failure_of(self, body):
        """Sends a message. Returns the line about its failure, or None if it is deleted."""
        before = self.count()
        message = self.send(body)
        self.until(lambda: self.line_with(message) or self.count() == before)
        line = self.line_with(message)
        assert self.count() == before + bool(line)
        return line


class Machine:
    """Each method starts a server. Those of functions return the URL of their function."""

    def __init__(self, folder):
        self.folder = folder
        self.started = []
        for name in ["handler.py", "handler.js"]:
            shutil.copy(HERE / "handlers" / name, folder)
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "TMPDIR": str(folder),
            "AWS_ACCESS_KEY_ID": "test",
            "AWS_SECRET_ACCESS_KEY": "test",
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
            "SAM_CLI_TELEMETRY": "0",
            "SLS_TELEMETRY_DISABLED": "1",
        }

    def _serve(self, words, port, function, variables=None, folder=None):
        log = self.folder / "server.log"
        with log.open("w") as output:
            environment = {**self.environment, **(variables or {})}
            server = processes.start(
                words, cwd=folder or self.folder, env=environment, stdout=output, stderr=output
            )
        self.started.append(server)
        eventually(lambda: processes.is_listening(port) or server.poll() is not None, log.read_text)
        assert server.poll() is None, log.read_text()
        return f"http://127.0.0.1:{port}/2015-03-31/functions/{function}/invocations"

    def zonemq(self, url=None, queues=("orders",), timeout=300):
        lines = []
        for queue in queues if url else []:
            lines += [
                f"queues.{queue}.attributes.VisibilityTimeout = '600'",
                f"functions.{queue} = "
                f"{{ url = '{url}', queue = '{queue}', batch_size = 1, timeout = {timeout} }}",
            ]
        file, log = self.folder / "queues.toml", self.folder / "zonemq.log"
        file.write_text("\n".join(lines))
        words = [PROGRAM, "test", "--json", "--port=0", f"--queues={file}"]
        with log.open("w") as errors:
            server = processes.start(
                words, cwd=self.folder, env=self.environment, stdout=subprocess.PIPE, stderr=errors
            )
        self.started.append(server)
        return Zonemq(server, log)

    def serverless_offline(self, **settings):
        port = free_port()
        service = {
            "service": "shop",
            # The latest runtime that osls accepts. The handler runs in the Node.js of the machine.
            "provider": {"name": "aws", "runtime": "nodejs24.x", "timeout": TIMEOUT},
            "plugins": ["serverless-offline"],
            "functions": {"charge": {"handler": "handler.handle"}},
            **settings,
        }
        (self.folder / "serverless.json").write_text(json.dumps(service))
        (self.folder / "node_modules").symlink_to(MODULES)
        words = [MODULES / ".bin/serverless", "offline", "start", "--host=127.0.0.1"]
        return self._serve([*words, f"--lambdaPort={port}"], port, "shop-dev-charge")

    def emulator(self, timeout=TIMEOUT):
        port = free_port()
        variables = {"AWS_LAMBDA_FUNCTION_TIMEOUT": str(timeout)} if timeout else {}
        words = processes.emulator_command(port, "handler.handle")
        return self._serve(words, port, "function", variables)

    def sam(self, *options):
        port = free_port()
        code = {"CodeUri": "code", "Handler": "handler.handle", "Runtime": "python3.14"}
        function = {"Type": "AWS::Serverless::Function", "Properties": {**code, "Timeout": TIMEOUT}}
        template = {"Transform": "AWS::Serverless-2016-10-31", "Resources": {"Charge": function}}
        (self.folder / "template.json").write_text(json.dumps(template))
        # SAM restarts a warm container if a file in its folder changes, such as a log.
        (self.folder / "code").mkdir()
        shutil.copy(self.folder / "handler.py", self.folder / "code")
        words = [sys.executable, HERE / "sam_without_docker.py", "local", "start-lambda"]
        words += ["--skip-pull-image", "--container-host=127.0.0.1", f"--port={port}", *options]
        return self._serve(words, port, "Charge", {"PYTHONDONTWRITEBYTECODE": "1"})

    def warm_sam(self):
        return self.sam("--warm-containers", "EAGER")

    def cargo_lambda(self):
        port = free_port()
        words = [pathlib.Path(sys.executable).with_name("cargo-lambda"), "lambda", "watch"]
        words += ["--ignore-changes", "--frozen", "-A", "127.0.0.1", "-P", port]
        # Cargo finds its toolchain and the built function through these.
        variables = {
            name: value
            for name, value in os.environ.items()
            if name == "HOME" or name.startswith(("CARGO", "RUST"))
        }
        return self._serve(words, port, "handler", variables, HERE / "handlers")


@pytest.fixture
def machine(tmp_path):
    machine = Machine(tmp_path)
    yield machine
    for process in reversed(machine.started):
        processes.kill(process)
    for log in tmp_path.glob("*.log"):
        print(log.read_text())
