"""What Kubernetes does with `packaging/kubernetes.yaml`: admission, placement and rollouts."""

import json
import pathlib
import re
import secrets
import shlex
import subprocess

import pytest
import yaml
from control_plane import Kubectl, control_plane, running, until
from harness import DIES_WITH_PARENT

PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "packaging"
MANIFEST = (PACKAGING / "kubernetes.yaml").read_text()
PODS = ["zonemq-1", "zonemq-2", "zonemq-3"]
NEW_IMAGE = "zonemq:new"


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """A control plane with two machines in each of three zones."""
    with control_plane(tmp_path_factory.mktemp("kubernetes")) as kubectl:
        room = {"cpu": "64", "memory": "64Gi", "pods": "100"}
        for host in ("a1", "a2", "b1", "b2", "c1", "c2"):
            labels = {"kubernetes.io/hostname": host, "topology.kubernetes.io/zone": host[0]}
            kubectl.create("Node", {"name": host, "labels": labels}, status={"capacity": room})
        yield kubectl


class Namespace:
    """A new namespace with three volumes, in which the test plays the kubelets."""

    def __init__(self, cluster):
        name = f"test-{secrets.token_hex(4)}"
        self.kubectl = Kubectl(cluster.config, name)
        self.kubectl("create", "namespace", name)
        for pod in PODS:
            volume = {
                "capacity": {"storage": "10Gi"},
                "accessModes": ["ReadWriteOnce"],
                "hostPath": {"path": "/unused"},
                "claimRef": {"namespace": name, "name": f"data-{pod}"},
            }
            self.kubectl.create("PersistentVolume", {"name": f"{name}-{pod}"}, spec=volume)

    def apply(self, manifest, *options):
        self.kubectl("apply", "--filename=-", "--validate=strict", *options, text=manifest)

    def pods(self):
        return {pod["metadata"]["name"]: pod for pod in self.kubectl.get("pods")["items"]}

    def stopping(self):
        return [name for name, pod in self.pods().items() if "deletionTimestamp" in pod["metadata"]]

    def images(self):
        return [pod["spec"]["containers"][0]["image"] for pod in self.pods().values()]

    def report(self, pod, is_ready):
        """Reports that a pod runs, as soon as it is placed on a machine."""
        until(lambda: self.pods().get(pod, {}).get("spec", {}).get("nodeName"), f"{pod} is placed")
        ready = {"type": "Ready", "status": str(is_ready)}
        patch = json.dumps({"status": {"phase": "Running", "conditions": [ready]}})
        self.kubectl("patch", "pod", pod, "--subresource=status", "--patch", patch)

    def start(self, manifest=MANIFEST, *options, not_ready=()):
        self.apply(manifest, *options)
        for pod in PODS:
            self.report(pod, pod not in not_ready)
        self.wait("pdb/zonemq", "currentHealthy", len(PODS) - len(not_ready))

    def wait(self, name, field, value):
        self.kubectl("wait", name, f"--for=jsonpath={{.status.{field}}}={value}", "--timeout=120s")

    def wait_for_controller(self):
        """Returns when the controller has acted on the last change of the StatefulSet."""
        generation = self.kubectl.get("statefulset/zonemq")["metadata"]["generation"]
        self.wait("statefulset/zonemq", "observedGeneration", generation)

    def set_image(self, image=NEW_IMAGE):
        self.kubectl("set", "image", "statefulset/zonemq", f"zonemq={image}")
        self.wait_for_controller()

    def replace_stopping_pod(self, is_ready=True):
        """Lets the only pod that is stopping end, starts its successor, and returns its name."""
        (pod,) = until(self.stopping, "a pod is evicted")
        self.kubectl("delete", "pod", pod, "--force", "--wait=false")
        self.report(pod, is_ready)
        return pod

    def rollout(self):
        """Runs the script, for two minutes at most."""
        script = PACKAGING / "kubernetes-rollout.sh"
        limited = ["timeout", "--foreground", "120", *DIES_WITH_PARENT, script]
        return running(*limited, *self.kubectl.options, stdout=subprocess.PIPE)


@pytest.fixture
def namespace(cluster):
    return Namespace(cluster)


def printed(verb, page="kubernetes.md"):
    """The arguments of the manual's command of kubectl with this verb."""
    manual = (PACKAGING.parent / "docs" / page).read_text()
    return shlex.split(re.search(rf"kubectl ({verb} [^`\n]*)", manual)[1])


def read_until(rollout, *parts):
    """Reads the output of the script up to the first line that has all these parts."""
    lines = []
    for line in rollout.stdout:
        if all(part in line for part in parts):
            return
        lines.append(line)
    pytest.fail(f"no line has {parts}: {lines}")


def test_pods_meet_the_restricted_standard_and_are_placed_in_three_zones(namespace):
    label = "pod-security.kubernetes.io/{}=restricted".format
    name = namespace.kubectl.namespace
    namespace.kubectl("label", "namespace", name, label("enforce"), label("warn"))
    namespace.start(MANIFEST, "--warnings-as-errors")
    assert sorted(pod["spec"]["nodeName"][0] for pod in namespace.pods().values()) == list("abc")
    namespace.wait("statefulset/zonemq", "readyReplicas", 3)


def test_a_new_image_stops_no_ready_pod_while_another_is_not_ready(namespace):
    namespace.start(not_ready=["zonemq-1"])
    namespace.set_image()
    assert namespace.stopping() == []


def test_the_rollout_replaces_one_pod_at_a_time_and_first_the_one_that_is_not_ready(namespace):
    namespace.start(not_ready=["zonemq-2"])
    namespace.set_image()
    with namespace.rollout() as rollout:
        assert namespace.replace_stopping_pod(is_ready=False) == "zonemq-2"
        read_until(rollout, "zonemq-1 must keep", "zonemq-2 is not ready", "zonemq-3 must keep")
        assert namespace.stopping() == []
        namespace.report("zonemq-2", is_ready=True)
        assert {namespace.replace_stopping_pod() for _ in range(2)} == {"zonemq-1", "zonemq-3"}
        read_until(rollout, "All 3 pods are up to date and ready")
        assert rollout.wait() == 0
    assert namespace.images() == [NEW_IMAGE] * 3


def test_a_broken_image_stops_only_one_pod_and_can_be_rolled_back(namespace):
    namespace.start()
    namespace.set_image()
    with namespace.rollout() as rollout:
        broken = namespace.replace_stopping_pod(is_ready=False)
        read_until(rollout, f"{broken} is not ready")
        assert namespace.stopping() == []
        namespace.kubectl("rollout", "undo", "statefulset/zonemq")
        assert namespace.replace_stopping_pod() == broken
        assert rollout.wait() == 0
    assert namespace.images() == ["zonemq"] * 3


def test_the_rollout_stops_nothing_without_the_disruption_budget(namespace):
    namespace.start()
    namespace.set_image()
    namespace.kubectl("delete", "pdb/zonemq")
    with namespace.rollout() as rollout:
        read_until(rollout, "poddisruptionbudgets", "not found")
        assert rollout.wait() == 1
    assert namespace.stopping() == []


def earlier_manifest():
    """The manifest as existing clusters have it, with the fields that cannot be changed."""
    parts = list(yaml.safe_load_all(MANIFEST))
    (spec,) = (part["spec"] for part in parts if part["kind"] == "StatefulSet")
    spec.pop("updateStrategy", None)
    spec["template"]["spec"]["containers"][0].pop("securityContext", None)
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}}
    spec |= {
        "serviceName": "zonemq-nodes",
        "podManagementPolicy": "Parallel",
        "selector": {"matchLabels": {"app": "zonemq"}},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
    }
    return yaml.safe_dump_all(parts)


def test_an_existing_statefulset_accepts_the_manifest_and_keeps_its_pods(namespace):
    namespace.start(earlier_manifest(), not_ready=["zonemq-1"])
    for _ in range(2):
        namespace.apply(MANIFEST)
    namespace.wait_for_controller()
    assert namespace.stopping() == []


def test_server_side_apply_accepts_the_manifest_after_the_patch_of_the_manual(namespace):
    namespace.start(earlier_manifest(), "--server-side", not_ready=["zonemq-1"])
    namespace.kubectl(*printed("patch", "../CHANGELOG.md"))
    for _ in range(2):
        namespace.apply(MANIFEST, "--server-side")
    namespace.wait_for_controller()
    assert namespace.stopping() == []


def test_server_side_apply_creates_the_statefulset(namespace):
    namespace.start(MANIFEST, "--server-side")
    namespace.apply(MANIFEST, "--server-side")


def test_a_pod_whose_volume_is_lost_gets_a_new_claim(namespace):
    namespace.start()
    lost = namespace.kubectl.get("pvc/data-zonemq-2")["metadata"]["uid"]
    namespace.kubectl(*printed("delete"), "--wait=false")
    namespace.kubectl("delete", "pod/zonemq-2", "--force", "--wait=false")

    def has_new_claim():
        uids = namespace.kubectl("get", "pvc", "--output=jsonpath={.items[*].metadata.uid}").split()
        return len(uids) == 3 and lost not in uids and "zonemq-2" in namespace.pods()

    until(has_new_claim, "the claim is replaced")
