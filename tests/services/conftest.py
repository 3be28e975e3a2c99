"""Servers with `--other-services ministack`, which must be in `PATH`."""

import pytest
from application import Application, Cluster, Server


@pytest.fixture(scope="session")
def shared_server(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("server")) as server:
        yield server


@pytest.fixture
def server(shared_server):
    """An empty server. The test must take the warnings that it expects."""
    yield shared_server
    shared_server.reset("other-services")
    assert shared_server.new_warnings() == []


@pytest.fixture
def cluster(tmp_path):
    """A cluster that keeps its data, and has not been started."""
    with Cluster(tmp_path) as cluster:
        yield cluster


@pytest.fixture
def app(server):
    return Application(server.endpoint)


@pytest.fixture(params=["us-east-1", "eu-west-1", "eu-west-1 123456789012"])
def anywhere(server, request):
    """In the server's region, in a second one, and in a second account."""
    return Application(server.endpoint, *request.param.split())
