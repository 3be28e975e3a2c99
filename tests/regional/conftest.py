"""Each test has a local cluster of its own, in a folder that is removed afterwards."""

import json
import os
import pathlib
import subprocess
import sys

import boto3
import botocore.config
import pytest

sys.path.append(str(pathlib.Path(__file__).parents[1] / "shared"))
from harness import DIES_WITH_PARENT

PROGRAM = pathlib.Path(os.environ["ZONEMQ_BIN"]).absolute()


class Cluster:
    """What `zonemq up` starts."""

    def __init__(self, folder, options, prefix):
        self.data = folder / "data"
        words = [
            *DIES_WITH_PARENT,
            *prefix,
            PROGRAM,
            "up",
            "--port=0",
            "--json",
            f"--data={self.data}",
            *options,
        ]
        self._up = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        printed = json.loads(self._up.stdout.readline())
        self.regional = printed["regional_endpoint"]
        self.nodes = printed["nodes"]

    def close(self):
        self._up.terminate()
        self._up.communicate()

    def run(self, *words):
        """Runs a command on this cluster, and returns its output."""
        return subprocess.check_output([PROGRAM, *words, f"--data={self.data}"], text=True)

    def leader(self):
        """The node that leads the cluster's own group."""
        leader = json.loads(self.run("status", "--json"))["diagnosis"]["groups"][0]["leader"]
        return next(node for node in self.nodes if node["id"] == leader)


def client(endpoint):
    """A client with the default retries of boto3."""
    return boto3.Session("test", "test", region_name="us-east-1").client(
        "sqs", endpoint_url=endpoint, config=botocore.config.Config(proxies={})
    )


@pytest.fixture
def up(tmp_path):
    """Starts a cluster with these options."""
    clusters = []

    def start(*options, prefix=()):
        clusters.append(Cluster(tmp_path, options, prefix))
        return clusters[-1]

    yield start
    for cluster in clusters:
        cluster.close()
