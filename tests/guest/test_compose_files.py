"""The compose files of migrate.md as printed, and a topic that feeds the next container."""

import json
import shlex

import pytest
import yaml
from guest import code_blocks

FILES = {
    "init.sh": "awslocal sqs create-queue --queue-name orders",
    "queues.toml": "[queues.orders]",
    "elasticmq.conf": "queues { orders {} }",
}
# The image has Python. Its own health check would ask for a server.
APP = {
    "image": "zonemq-localstack",
    "entrypoint": ["python", "/hook.py"],
    "volumes": ["/opt/hook.py:/hook.py"],
    "healthcheck": {"test": "curl -s localhost:8080", "start_period": "5m"},
    "stop_signal": "SIGKILL",
}
SUBSCRIBE = """
import boto3
sns = boto3.client("sns", "us-east-1", endpoint_url="{endpoint}")
topic = sns.create_topic(Name="shop")["TopicArn"]
sns.subscribe(TopicArn=topic, Protocol="http", Endpoint="http://app:8080/{path}")
"""
QUEUE_FILE = '[topics.shop]\nsubscribers."http://app:8080/file" = {}'


@pytest.fixture(scope="module", autouse=True)
def localstack_image(guest):
    guest("docker import - debian:trixie-slim </dev/vdc")
    guest("cd /opt; docker build --network none --tag zonemq-localstack packaging/localstack")


@pytest.fixture
def compose(guest):
    """Starts a project with these files, and waits until it is healthy."""

    def compose(command):
        return guest(f"cd /tmp/project; docker compose {command}")

    def start(files):
        guest("rm -rf /tmp/project; mkdir /tmp/project")
        for name, text in files.items():
            guest(f"printf '%s\\n' {shlex.quote(text)} >/tmp/project/{name}")
        compose("up --wait")
        return compose

    yield start
    compose("logs; docker compose down --volumes --timeout 0")


@pytest.mark.parametrize("printed", code_blocks("migrate.md", "yaml"), ids=range(3))
def test_a_compose_file_of_the_manual_has_its_queue_and_its_console(guest, compose, printed):
    ((name, service),) = yaml.safe_load(printed)["services"].items()
    project = compose({"compose.yaml": printed, **FILES})
    assert "orders" in project(f"exec -T {name} zonemq peek")
    assert "warning" not in project("logs")
    port = service["ports"][0].split(":")[1]
    assert "<title>zonemq console" in guest(f"curl --silent --fail http://localhost:{port}/console")


@pytest.mark.parametrize("image", ["zonemq", "zonemq-localstack"])
def test_a_topic_reaches_the_next_container_however_it_was_subscribed(guest, compose, image):
    port, paths = (
        (9324, ["file", "sdk"]) if image == "zonemq" else (4566, ["file", "sdk", "script"])
    )
    server = {
        "image": image,
        "command": f"{'test ' if image == 'zonemq' else ''}--queues /queues.toml",
        "volumes": ["./queues.toml:/queues.toml"],
        "depends_on": {"app": {"condition": "service_healthy"}},
    }
    if "script" in paths:
        server["volumes"].append("./init.py:/etc/localstack/init/ready.d/init.py")
    project = compose(
        {
            "compose.yaml": json.dumps({"services": {"queues": server, "app": APP}}),
            "queues.toml": QUEUE_FILE,
            "init.py": SUBSCRIBE.format(endpoint="http://localhost:4566", path="script"),
        }
    )
    by_sdk = SUBSCRIBE.format(endpoint=f"http://queues:{port}", path="sdk")
    project(f"exec -T app python -c {shlex.quote(by_sdk)}")
    log = "docker logs project-app-1"
    guest.until(log, lambda it: it.count("confirmed") == len(paths) - 1)
    project("exec -T queues zonemq publish shop shoes")
    guest.until(log, lambda it: all(f"delivered /{path} shoes" in it for path in paths))
