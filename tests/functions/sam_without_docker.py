"""The command `sam`, with a stand-in for the client of Docker.

A container is a process of the runtime interface emulator with the Python runtime, which is what
SAM's image runs. The HTTP server, the timeouts and the responses are SAM's own code.
"""

import os
import subprocess
import types
import uuid

import docker.errors
import processes
from samcli.cli.main import cli
from samcli.lib.utils import version_checker
from samcli.local.docker.container_client_factory import ContainerClientFactory


class Container:
    def __init__(self, options):
        self.id = uuid.uuid4().hex
        self._options = options
        self._process = None

    @property
    def status(self):
        return "running" if self._process and self._process.poll() is None else "exited"

    def start(self):
        _, port = self._options["ports"]["8080"]
        (code,) = self._options["volumes"]
        variables = {name: str(value) for name, value in self._options["environment"].items()}
        self._process = processes.start(
            processes.emulator_command(port, variables["AWS_LAMBDA_FUNCTION_HANDLER"]),
            cwd=code,
            env={**os.environ, **variables},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )

    def attach(self, **_):
        return ((None, line) for line in self._process.stdout)

    def stop(self, **_):
        if self._process:
            processes.kill(self._process)

    remove = stop


class Containers:
    def __init__(self):
        self._by_id = {}

    def create(self, _image, **options):
        container = Container(options)
        self._by_id[container.id] = container
        return container

    def get(self, container_id):
        if container_id not in self._by_id:
            raise docker.errors.NotFound(container_id)
        return self._by_id[container_id]


if __name__ == "__main__":
    client = types.SimpleNamespace(
        containers=Containers(),
        images=types.SimpleNamespace(get=lambda _: types.SimpleNamespace(attrs={"Config": {}})),
        api=types.SimpleNamespace(inspect_container=lambda _: {}),
        events=lambda **_: (event for event in ()),
    )
    ContainerClientFactory.create_client = lambda: client
    # SAM has no setting that keeps it from asking PyPI for its latest version.
    version_checker.fetch_and_compare_versions = lambda: None
    cli(prog_name="sam")
