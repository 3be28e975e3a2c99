"""The image for LocalStack's compose files, built from its Dockerfile and started in a chroot."""

import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import sys
import time

import dockerfile
import pytest

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root may change the root")

READY = "/etc/localstack/init/ready.d"
DEADLINE_SECONDS = 180

# Does the work of a container engine, in new namespaces. The entry point becomes process 1.
ENGINE = r"""
root=$1 volumes=$2
shift 2
ip link set lo up
ip address add 172.17.0.2/16 dev lo
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
printf '%s\n' '127.0.0.1 localhost' '::1 localhost' \
    '172.17.0.2 localstack' '172.18.0.3 app' >"$root/etc/hosts"
: >"$root/etc/resolv.conf"
for folder in tmp root etc/localstack docker-entrypoint-initaws.d; do
    mkdir -p "$root/$folder"
    mount -t tmpfs tmpfs "$root/$folder"
done
mkdir -p "$root/var/lib/localstack" "$volumes.kept"
mount --bind "$volumes.kept" "$root/var/lib/localstack"
cd "$volumes"
for file in $(find . -type f); do
    install -D /dev/null "$root/$file"
    mount --bind -o ro "$file" "$root/$file"
done
echo started
exec chroot "$root" "$@"
"""


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    root = tmp_path_factory.mktemp("localstack") / "root"
    context = dockerfile.ROOT / "packaging/localstack"
    yield dockerfile.build(context, os.environ["ZONEMQ_BIN"], root)
    dockerfile.run("rm", "-rf", "--one-file-system", root)


class Container:
    """A running container, in a network that leads nowhere else."""

    def __init__(self, image, folder, files, command, variables):
        volumes, self.log_file = folder / "volumes", folder / "log"
        volumes.mkdir(exist_ok=True)
        for name, text in files.items():
            file = pathlib.Path(f"{volumes}{name}")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            # Not executable, and private to the user who has checked it out.
            file.chmod(0o600)
            os.chown(file, 1000, 1000)
        settings = [f"{name}={it}" for name, it in (image.env | variables).items()]
        self.inside = ["/usr/bin/env", "-i", "-C", image.workdir, *settings]
        namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child"]
        engine = ["bash", "-ec", ENGINE, "bash", image.root, volumes]
        with self.log_file.open("w") as log:
            words = [*namespaces, *engine, *self.inside, *image.entrypoint, *command]
            self.process = subprocess.Popen(words, stdout=log, stderr=log)

    def log(self):
        return self.log_file.read_text()

    def pid(self):
        """The id of the container's process 1, as this machine sees it."""
        parent = self.process.pid
        return int(pathlib.Path(f"/proc/{parent}/task/{parent}/children").read_text())

    def attempt(self, line):
        """Runs a line as `docker exec` and health checks do."""
        enter = ["nsenter", f"--target={self.pid()}", "--net", "--mount", "--pid", "--root"]
        words = [*enter, *self.inside, "/bin/sh", "-c", line]
        return subprocess.run(words, check=False, capture_output=True, text=True)

    def __call__(self, line):
        done = self.attempt(line)
        assert done.returncode == 0, done.stdout + done.stderr + self.log()
        return done.stdout

    def until(self, is_done):
        deadline = time.monotonic() + DEADLINE_SECONDS
        while not is_done():
            assert self.process.poll() is None and time.monotonic() < deadline, self.log()
            time.sleep(0.2)

    def until_passes(self, check):
        self.until(lambda: self.attempt(check).returncode == 0)

    def queues(self, cli="awslocal"):
        listed = json.loads(self(f"{cli} sqs list-queues") or "{}")
        return sorted(url.rsplit("/", 1)[1] for url in listed.get("QueueUrls", []))


@pytest.fixture
def start(image, tmp_path):
    """Starts a container with mounted files. Waits for a health check, by default the image's."""
    started = []

    def start(files=None, command=(), check=image.health_check, image=image, **variables):
        container = Container(image, tmp_path, files or {}, command, variables)
        started.append(container)
        container.until(lambda: "started" in container.log())
        container.until_passes(check)
        return container

    yield start
    for container in started:
        container.process.kill()
        container.process.wait()


SCRIPTS = {
    f"{READY}/1.sh": """#!/bin/bash
set -euo pipefail
url=$(awslocal sqs create-queue --queue-name orders | jq -r .QueueUrl)
arn=$(awslocal sqs get-queue-attributes --queue-url "$url" --attribute-names QueueArn \
    --query Attributes.QueueArn --output text)
topic=$(aws --endpoint-url=http://localstack:4566 sns create-topic --name shop --output text)
aws sns subscribe --topic-arn "$topic" --protocol sqs --notification-endpoint "$arn"
awslocal sns publish --topic-arn "$topic" --message shoes
""",
    f"{READY}/2.sh": "curl -sf 'localhost:4566/?Action=CreateQueue&QueueName=by-curl'\n",
    f"{READY}/3.py": "import boto3\nboto3.client('sqs').create_queue(QueueName='by-boto3')\n",
}


def test_a_compose_file_of_localstack_gets_its_queues_and_passes_its_health_checks(image, start):
    usual = {"SERVICES": "sqs,sns", "DEBUG": "1", "DOCKER_HOST": "unix:///var/run/docker.sock"}
    container = start(SCRIPTS, DEFAULT_REGION="eu-west-1", **usual)
    assert container.queues() == ["by-boto3", "by-curl", "orders"]
    server = f"localstack:{image.port}"
    container(f"""curl -sf {server}/_localstack/health | grep '"sqs": "running"'""")
    container(f"""curl -sf {server}/_localstack/init/ready | grep '"completed": true,'""")
    received = container(f"awslocal sqs receive-message --queue-url {server}/000000000000/orders")
    assert "shoes" in received and "arn:aws:sns:eu-west-1:000000000000:shop" in received
    container(f"""curl -sf {server}/health | grep '"sqs": "running"'""")
    container(f"wget -qO- {server}/_ministack/ready {server}/_floci/health")
    container("python -c 'import requests' && zip -q /tmp/a /etc/hosts && unzip -t /tmp/a")
    assert "shoes" in container("zonemq health && zonemq peek orders --json")
    container.until(lambda: "\nReady.\n" in container.log())
    assert "the region is eu-west-1, from DEFAULT_REGION" in container.log()
    assert "warning" not in container.log() and "failed" not in container.log()

    os.kill(container.pid(), signal.SIGTERM)
    assert container.process.wait() == 0 and "Stopping." in container.log()


def test_the_image_is_not_healthy_until_its_scripts_have_ended(image, start):
    script = "touch /tmp/runs; until [ -e /tmp/go ]; do sleep 0.1; done\n"
    container = start({"/etc/localstack/init/start.d/wait.sh": script}, check="test -e /tmp/runs")
    assert container.attempt(image.health_check).returncode != 0
    container("touch /tmp/go")
    container.until_passes(image.health_check)


def test_a_health_check_by_awslocal_shares_the_settings_of_an_older_script(start):
    script = """#!/bin/sh
aws configure set region ap-northeast-2
aws configure set region eu-west-1 --profile local
aws --profile local sqs create-queue --queue-name of-profile
aws sqs create-queue --queue-name orders
"""
    container = start(
        {"/docker-entrypoint-initaws.d/init.sh": script},
        check="awslocal sqs get-queue-url --queue-name orders",
        AWS_ACCESS_KEY_ID="123456789012",
        AWS_SECRET_ACCESS_KEY="test",
    )
    assert "/123456789012/orders" in container("aws --region ap-northeast-2 sqs list-queues")
    assert container.queues("aws --profile local") == ["of-profile"]


def test_the_cli_calls_the_container_for_each_service_unless_it_is_given_an_endpoint(start):
    config = "[default]\nignore_configured_endpoint_urls = true\n"
    container = start({"/root/.aws/config": config}, AWS_ENDPOINT_URL="", SERVICES="sqs,sns")
    for call in ("aws s3 ls", "awslocal dynamodb list-tables"):
        refused = container.attempt(call)
        assert refused.returncode != 0 and "SERVICES" in refused.stderr, refused
    assert "//localhost:4566/" in container("aws sqs create-queue --queue-name orders")
    assert "//localstack:4566/" in container(
        "aws sqs list-queues --endpoint-url http://localstack:4566"
    )


def test_a_command_that_localstack_ignores_gets_a_warning(start):
    assert "the command 'sh -c true' is ignored" in start(command=["sh", "-c", "true"]).log()


def test_port_and_options_can_be_changed(start):
    container = start(
        {"/tmp/queues.toml": "[queues.orders]\n"},
        ["--queues", "/tmp/queues.toml"],
        GATEWAY_LISTEN="0.0.0.0:4567",
        AWS_DEFAULT_REGION="eu-west-1",
    )
    assert container.queues() == ["orders"]
    container("curl -sf localhost:4567/health")


def test_ipv6_and_pages_of_other_origins_are_served_on_request(start):
    page = "http://shop.test:3000"
    container = start(GATEWAY_LISTEN="[::]:4566", EXTRA_CORS_ALLOWED_ORIGINS=f"{page},*")
    assert "`*` in EXTRA_CORS_ALLOWED_ORIGINS is ignored" in container.log()
    for host in "127.0.0.1", "[::1]":
        call = f"curl -sfg --noproxy '*' -d Action=ListQueues 'http://{host}:4566/'"
        assert f"allow-origin: {page}" in container(f"{call} -i -H 'Origin: {page}'")
        assert container.attempt(f"{call} -H 'Origin: http://other.test'").returncode != 0
        container(f"curl -sfg --noproxy '*' -X POST 'http://{host}:4566/admin/reset'")


def test_a_second_folder_of_scripts_and_a_region_of_another_emulator_get_one_warning_each(start):
    files = {f"{READY}/1.sh": "true", "/docker-entrypoint-initaws.d/2.sh": "true"}
    log = start(files, MINISTACK_REGION="eu-west-1", GATEWAY_PORT="4566").log()
    assert log.count("warning") == 2, log
    assert "initaws.d are not run" in log and "MINISTACK_REGION is ignored" in log


def test_scripts_get_their_region_under_a_user_without_a_home(image, start):
    user = ["setpriv", "--reuid=1000", "--regid=1000", "--clear-groups"]
    as_user = dataclasses.replace(image, entrypoint=[*user, *image.entrypoint])
    files = {f"{READY}/3.py": SCRIPTS[f"{READY}/3.py"]}
    container = start(files, image=as_user, HOME="/", DEFAULT_REGION="eu-west-1")
    assert container.queues() == ["by-boto3"]


# A second container: a network namespace with a link to the server's namespace.
NEIGHBOUR = r"""
ip link add eth0 type veth peer name eth1 netns "$1"
ip address add 172.18.0.3/24 dev eth0
ip link set eth0 up
ip link set lo up
nsenter --target="$1" --net sh -ec 'ip address add 172.18.0.2/24 dev eth1; ip link set eth1 up'
exec "$2" "$3"
"""
SUBSCRIBE = """
touch /tmp/runs; until [ -e /tmp/go ]; do sleep 0.1; done
topic=$(awslocal sns create-topic --name shop --output text)
awslocal sns subscribe --topic-arn "$topic" --protocol http \\
    --notification-endpoint http://app:8080/script
"""


@pytest.mark.parametrize("allowed", ["", "10.0.0.0/8"])
def test_a_topic_reaches_the_next_container_unless_other_networks_are_named(start, allowed):
    variables = {"ZONEMQ_WEBHOOKS_TO": allowed} if allowed else {}
    container = start({f"{READY}/1.sh": SUBSCRIBE}, check="test -e /tmp/runs", **variables)
    hook = [sys.executable, pathlib.Path(__file__).with_name("hook.py")]
    words = ["unshare", "--net", "bash", "-ec", NEIGHBOUR, "bash", str(container.pid()), *hook]
    with subprocess.Popen(["timeout", "120", *words], stdout=subprocess.PIPE, text=True) as app:
        try:
            assert app.stdout.readline() == "listening\n"
            container("touch /tmp/go")
            if allowed:
                container.until(lambda: "is not called: app is on another" in container.log())
                assert "--webhooks-to" in container.log()
            else:
                assert app.stdout.readline() == "confirmed /script\n"
                container("zonemq publish shop shoes")
                assert app.stdout.readline() == "delivered /script shoes\n"
        finally:
            app.terminate()


APPLICATION = """#!/bin/bash
set -e
echo run >>/tmp/runs
awslocal sqs create-queue --queue-name uploads
awslocal s3 mb s3://photos
awslocal s3api put-bucket-notification-configuration --bucket photos --notification-configuration \\
    '{"QueueConfigurations": [{"Events": ["s3:ObjectCreated:*"],
    "QueueArn": "arn:aws:sqs:us-east-1:000000000000:uploads"}]}'
awslocal dynamodb create-table --table-name usage --billing-mode PAY_PER_REQUEST \\
    --key-schema AttributeName=id,KeyType=HASH \\
    --attribute-definitions AttributeName=id,AttributeType=S
awslocal sqs create-queue --queue-name last
"""


def test_the_variable_services_adds_those_of_ministack_that_run_no_code(start):
    container = start({f"{READY}/1.sh": APPLICATION}, SERVICES="s3,sqs,dynamodb,lambda")
    assert container.queues() == ["last", "uploads"] and container("cat /tmp/runs") == "run\n"
    container("""curl -sf localhost:4566/_localstack/health | grep '"s3": "running"'""")
    container("aws --endpoint-url http://localstack:4566 s3 cp /etc/hosts s3://photos/shoes.jpg")
    container.until(lambda: "shoes.jpg" in container("zonemq peek uploads --json"))
    for call in ("lambda list-functions", "cloudformation list-stacks", "kinesis list-streams"):
        assert "add it to the variable SERVICES" in container.attempt(f"awslocal {call}").stderr
    container("awslocal s3 ls && awslocal dynamodbstreams list-streams")
    assert container.log().count("warning") == 1
    assert "lambda of SERVICES" in container.log()


def test_services_that_run_code_are_offered_on_request(start):
    container = start(command=["--other-services-from-anywhere"], SERVICES="sqs,lambda")
    container("awslocal lambda list-functions")


def test_without_services_ministack_starts_at_the_first_call_and_runs_no_code(start):
    container = start({f"{READY}/1.sh": "awslocal sqs create-queue --queue-name orders"})
    container("""curl -sf localhost:4566/_localstack/health | grep '"s3": "available"'""")
    container("curl -sf -X POST 'localhost:4566/admin/reset?other-services'")
    has_started = "grep -qs 'bridge/main[.]py' /proc/*/cmdline"
    assert container.attempt(has_started).returncode != 0
    container(f"awslocal s3 mb s3://photos && {has_started}")
    assert "from-anywhere" in container.attempt("awslocal lambda list-functions").stderr
    assert "warning" not in container.log()


@pytest.mark.parametrize("stop", [signal.SIGTERM, signal.SIGKILL])
def test_with_persistence_the_next_container_has_the_messages_and_objects(start, stop):
    script = {f"{READY}/1.sh": "awslocal sqs create-queue --queue-name orders && touch /tmp/ran"}
    first = start(script, PERSISTENCE="1")
    first("zonemq send orders shoes && awslocal s3 mb s3://photos")
    first("awslocal s3 cp /etc/hosts s3://photos/hosts")
    os.kill(first.pid(), stop)
    first.process.wait()
    second = start(script, PERSISTENCE="1")
    assert "shoes" in second("test -e /tmp/ran && zonemq peek orders")
    assert "localhost" in second("awslocal s3 cp s3://photos/hosts -")
    assert "from-anywhere" in second.attempt("awslocal lambda list-functions").stderr
    assert "warning" not in second.log()
