"""A cluster for the tests: started by `zonemq up --detach`, stopped by `zonemq down`."""

import os
import re
import subprocess

import pytest


@pytest.fixture(scope="session")
def environment(tmp_path_factory):
    """The environment variables that `zonemq up` tells people to export."""
    zonemq = os.environ["ZONEMQ_BIN"]
    data = tmp_path_factory.mktemp("cluster") / "data"

    def run(*arguments):
        command = [zonemq, *arguments, "--data", str(data)]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    told = run("up", "--port", "0", "--detach")
    try:
        yield dict(re.findall(r"(AWS_\w+)=(\S+)", told))
    finally:
        run("down")


@pytest.fixture
def name(request):
    """A name for a queue, which no other test has."""
    return re.sub(r"\W", "-", request.node.name)[:60]
