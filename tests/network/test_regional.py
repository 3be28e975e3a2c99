"""A caller on another machine may do at a router exactly what it may do at a node."""

import contextlib
import json
import os
import subprocess

import boto3
import botocore.config
import pytest
from botocore.exceptions import ClientError
from harness import try_fetch

import hosts
from conftest import API, NODES, ROUTER, started

PROGRAM = os.environ["ZONEMQ_BIN"]
HEADER = "X-Forwarded-Zonemq-Caller"


def get(url, headers=None):
    return try_fetch(url, headers=headers)


@contextlib.contextmanager
def running(network, *words):
    """Runs the program on the first host, so that a router reaches a node from 127.0.0.1."""
    process = network.start(1, PROGRAM, *words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    try:
        yield process
    finally:
        process.terminate()
        process.communicate()


@pytest.fixture
def local(tmp_path):
    """`zonemq up --listen` on another host: its network, and its data folder."""
    network = hosts.Network([1], tmp_path / "hosts")
    data = f"--data={tmp_path / 'data'}"
    options = ["--listen", "--tls=auto", f"--host-name={network.address(1)}", "--json"]
    try:
        with running(network, "up", data, *options) as up:
            assert json.loads(up.stdout.readline())["regional_endpoint"].endswith(f":{ROUTER}")
            yield network, tmp_path / "data"
    finally:
        network.close()


def on_its_host(network, *words):
    return network.start(1, *words, stdout=subprocess.PIPE, text=True).communicate()[0]


def test_policies_and_the_audit_record_see_the_address_and_the_tls_of_the_caller(local):
    network, data = local

    def client(scheme, port, *key):
        printed = on_its_host(network, PROGRAM, "keys", *key, f"--data={data}")
        key_id, secret = (line.split("=")[1] for line in printed.splitlines() if "=" in line)
        return boto3.Session(key_id, secret, region_name="us-east-1").client(
            "sqs",
            endpoint_url=f"{scheme}://{network.address(1)}:{port}",
            verify=str(data / "ca.pem"),
            config=botocore.config.Config(retries={"total_max_attempts": 1}),
        )

    owner = client("https", ROUTER, "root")
    url = owner.create_queue(QueueName="orders")["QueueUrl"]
    assert url.startswith(f"https://{network.address(1)}:{ROUTER}/")
    guests = {
        (scheme, port): client(scheme, port, "create", f"{scheme}{port}", "--account=111111111111")
        for scheme in ("http", "https")
        for port in (API, ROUTER)
    }
    me = f"10.0.0.{hosts.ME}"
    for condition, allowed in [
        ({"IpAddress": {"aws:SourceIp": f"{me}/32"}}, {"http", "https"}),
        ({"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, set()),
        ({"Bool": {"aws:SecureTransport": "true"}}, {"https"}),
    ]:
        statement = {"Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage"}
        statement |= {"Resource": "arn:aws:sqs:us-east-1:000000000000:orders"}
        policy = json.dumps({"Statement": [statement | {"Condition": condition}]})
        owner.set_queue_attributes(QueueUrl=url, Attributes={"Policy": policy})
        for (scheme, _), guest in guests.items():
            denied = pytest.raises(ClientError, match="AccessDenied")
            with contextlib.nullcontext() if scheme in allowed else denied:
                guest.send_message(QueueUrl=url, MessageBody="hello")
    link = on_its_host(network, PROGRAM, "console", f"--data={data}").strip()
    assert link.startswith(f"http://127.0.0.1:{ROUTER}/console/enter?")
    curl = [
        "curl",
        "-s",
        "--noproxy",
        "*",
        "-b",
        "",
        link,
        f"127.0.0.1:{ROUTER}/admin/log?last=200",
    ]
    assert me in on_its_host(network, *curl)
    remote_link = link.replace("127.0.0.1", network.address(1))
    assert get(remote_link)[0] == 403, "a session needs TLS from another machine"


@pytest.mark.parametrize(
    ("options", "expected"), [([], 403), ([f"--admin-from=10.0.0.{hosts.ME}/32"], 200)]
)
def test_the_router_admits_the_same_callers_to_operator_paths_as_a_node(
    tmp_path, options, expected
):
    with started(tmp_path, options=options) as cluster:
        words = ["router", f"--listen=0.0.0.0:{ROUTER}", f"--node=127.0.0.1:{API}"]
        router = f"http://{cluster.network.address(1)}:{ROUTER}"
        with running(cluster.network, *words, f"--cluster-key={tmp_path / 'cluster.key'}"):
            cluster.until(lambda: get(f"{router}/health")[0] == 200, 5)
            assert cluster.ask(1, "/admin/log")[0] == expected
            claim = {"Host": "localhost", HEADER: f"127.0.0.1:1 tls {ROUTER} 00"}
            for headers in [{}, {"Host": "localhost"}, claim]:
                assert get(f"{router}/admin/log", headers)[0] == expected, headers
            assert get(f"http://{cluster.network.address(1)}:{API}/health", claim)[0] == 403
        with running(cluster.network, *words):
            cluster.until(lambda: "--cluster-key" in get(f"{router}/admin/log")[1], 5)
            assert get(f"{router}/admin/log")[0] == 503, "without the key it is no router of theirs"


def test_a_router_with_both_keys_serves_through_the_replacement_of_the_key(cluster):
    cluster.make_key("new.key")
    cluster.keys = ["new.key", "cluster.key"]
    with cluster.router(2) as sqs:
        queue = sqs.create_queue(QueueName="q")["QueueUrl"]
        for keys in (cluster.keys, ["new.key"]):
            cluster.keys = keys
            for node in NODES:
                cluster.stop([node])
                cluster.serve([node])
                sqs.send_message(QueueUrl=queue, MessageBody="m")
        assert len(sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]) == 6


def test_the_certificate_of_a_router_has_its_address_whichever_node_leads(tmp_path):
    with started(tmp_path, options=["--tls=auto"]) as cluster:
        cluster.until(lambda: cluster.ask(1, "/admin/ca")[0] == 200, 10)
        (tmp_path / "ca.pem").write_text(cluster.ask(1, "/admin/ca")[1])
        for host in NODES:
            with cluster.router(host, "--tls=auto"):
                sqs = cluster.client(host, str(tmp_path / "ca.pem"), ROUTER)
                assert sqs.create_queue(QueueName="q")["QueueUrl"].startswith("https://")
