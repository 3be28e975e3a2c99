"""The Kubernetes manifest and the systemd unit do what the manual says about zones and stopping."""

import pathlib
import re

import yaml

PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "packaging"
PARTS = yaml.safe_load_all((PACKAGING / "kubernetes.yaml").read_text())
(NODES,) = (part["spec"] for part in PARTS if part["kind"] == "StatefulSet")
POD = NODES["template"]["spec"]
STOP_SECONDS = 10
"""The time that a node may need after the delay, to hand over and to finish its requests."""


def test_no_two_pods_share_a_zone_or_a_host() -> None:
    (zones,) = POD["topologySpreadConstraints"]
    assert zones["minDomains"] == NODES["replicas"]
    assert (zones["maxSkew"], zones["whenUnsatisfiable"]) == (1, "DoNotSchedule")
    (hosts,) = POD["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert hosts["topologyKey"] == "kubernetes.io/hostname"
    assert hosts["labelSelector"] == zones["labelSelector"] == NODES["selector"]


def test_a_pod_has_time_for_its_shutdown_delay() -> None:
    (container,) = POD["containers"]
    (delay,) = (it["value"] for it in container["env"] if it["name"] == "ZONEMQ_SHUTDOWN_DELAY")
    assert 0 < int(delay.removesuffix("s")) < POD["terminationGracePeriodSeconds"] - STOP_SECONDS


def test_the_service_has_time_for_its_shutdown_delay() -> None:
    unit = (PACKAGING / "zonemq.service").read_text()
    (delay,) = re.findall(r"^Environment=ZONEMQ_SHUTDOWN_DELAY=(\d+)s$", unit, re.MULTILINE)
    (timeout,) = re.findall(r"^TimeoutStopSec=(\d+)$", unit, re.MULTILINE)
    assert 0 < int(delay) < int(timeout) - STOP_SECONDS
