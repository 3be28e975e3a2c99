"""The real API server, scheduler and controllers of Kubernetes, on this machine.

There is no kubelet, so no container runs. The tests report the state of each pod in its place.
"""

import contextlib
import json
import os
import pathlib
import secrets
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

from harness import DIES_WITH_PARENT, eventually, free_ports

CONTROLLERS = "statefulset,disruption,serviceaccount,persistentvolume-binder,pvc-protection"


def until(condition: Callable[[], Any], what: str) -> Any:
    return eventually(condition, lambda: what, pause=0.2)


@contextlib.contextmanager
def running(*command: object, **options: Any) -> Iterator[subprocess.Popen[str]]:
    """A process that ends with this context, or with the tests if they are killed."""
    words = [*DIES_WITH_PARENT, *map(str, command)]
    with subprocess.Popen(words, text=True, stderr=subprocess.STDOUT, **options) as process:
        try:
            yield process
        finally:
            process.kill()


class Kubectl:
    """Runs kubectl in one namespace of the test's own cluster."""

    def __init__(self, config: pathlib.Path, namespace: str = "default") -> None:
        self.config = config
        self.namespace = namespace
        self.options = [
            f"--kubeconfig={config}",
            f"--cache-dir={config.parent / 'cache'}",
            f"--namespace={namespace}",
        ]

    def attempt(self, *words: str, text: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command that may fail."""
        command = ["kubectl", *self.options, *words]
        return subprocess.run(command, input=text, check=False, capture_output=True, text=True)

    def __call__(self, *words: str, text: str = "") -> str:
        """Runs a command that must succeed, and returns its output."""
        done = self.attempt(*words, text=text)
        assert done.returncode == 0, f"{words}\n{done.stderr}"
        return done.stdout

    def get(self, *words: str) -> Any:
        """An object, or a list of them."""
        return json.loads(self("get", *words, "--output=json"))

    def create(self, kind: str, metadata: object, **fields: object) -> None:
        """Creates an object of the core API."""
        whole = {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}
        self("create", "--filename=-", text=json.dumps(whole))


@contextlib.contextmanager
def control_plane(folder: pathlib.Path) -> Iterator[Kubectl]:
    """Starts the servers, which write their data and logs into the folder."""
    store, peers, api = (f"127.0.0.1:{port}" for port in free_ports(3))
    token, key, config = secrets.token_hex(), folder / "accounts.key", folder / "kubeconfig"
    (folder / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    subprocess.run(["openssl", "genrsa", "-out", key], check=True, capture_output=True)
    cluster = {"server": f"https://{api}", "certificate-authority": str(folder / "apiserver.crt")}
    settings = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
        "current-context": "test",
    }
    config.write_text(json.dumps(settings))
    kubectl = Kubectl(config)
    with contextlib.ExitStack() as stack:

        def start(program: str, *options: str) -> subprocess.Popen[str]:
            log = stack.enter_context((folder / f"{program}.log").open("w"))
            alone = {"PATH": os.environ["PATH"]}
            return stack.enter_context(running(program, *options, stdout=log, env=alone))

        etcd = start(
            "etcd",
            f"--data-dir={folder / 'etcd'}",
            f"--listen-client-urls=http://{store}",
            f"--advertise-client-urls=http://{store}",
            f"--listen-peer-urls=http://{peers}",
            f"--initial-advertise-peer-urls=http://{peers}",
            f"--initial-cluster=default=http://{peers}",
        )
        server = start(
            "kube-apiserver",
            f"--etcd-servers=http://{store}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            f"--secure-port={api.split(':')[1]}",
            f"--cert-dir={folder}",
            f"--token-auth-file={folder / 'tokens'}",
            "--authorization-mode=RBAC",
            f"--service-account-issuer=https://{api}",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            "--service-cluster-ip-range=10.96.0.0/24",
            # Only a kubelet would make a machine ready.
            "--disable-admission-plugins=TaintNodesByCondition",
        )

        def is_ready() -> bool:
            assert etcd.poll() is None and server.poll() is None, f"see the logs in {folder}"
            return kubectl.attempt("get", "--raw=/readyz").returncode == 0

        until(is_ready, "the API server starts")
        client = [f"--kubeconfig={config}", "--secure-port=0", "--leader-elect=false"]
        # The scheduler can miss that a pod's claim was bound (kubernetes/kubernetes#73216). By
        # default, it tries such a pod again after five minutes, which is beyond the deadline.
        start("kube-scheduler", *client, "--pod-max-in-unschedulable-pods-duration=1s")
        start(
            "kube-controller-manager",
            *client,
            f"--controllers={CONTROLLERS}",
            f"--flex-volume-plugin-dir={folder / 'plugins'}",
        )
        yield kubectl
