"""Three nodes under Docker: those of `compose.yaml`, and those of the manifest for Kubernetes."""

import json
import re
import shlex

import pytest
import yaml
from guest import ROOT, code_blocks
from sqs_client import Queue, wait_until_healthy

NODES = (1, 2, 3)
PORTS = {1: 9324, 2: 9325, 3: 9326}
REGIONAL_PORT = 9879


class Cluster:
    """Containers whose names end with the ids of their nodes."""

    def __init__(self, guest):
        self.guest = guest

    def containers(self, *nodes):
        raise NotImplementedError

    def inside(self, node, command):
        return f"docker exec {self.containers(node)} {command}"

    def status_inside(self, node):
        return self.inside(node, "zonemq status")

    def status_outside(self, node):
        return f"zonemq status --endpoint http://127.0.0.1:{PORTS[node]}"

    def status_of(self, node):
        return json.loads(self.guest(f"curl --silent http://127.0.0.1:{PORTS[node]}/admin/status"))

    def wait_for_replication(self):
        """Waits until each node has all that was acknowledged, and could be the only survivor."""
        committed = max(self.status_of(node)["committed_index"] for node in NODES)
        for port in PORTS.values():
            status = f"curl --silent http://127.0.0.1:{port}/admin/status"
            self.guest.until(status, lambda it: json.loads(it)["applied_index"] >= committed)

    def wait_for_report(self, status, text):
        """Repeats a command of status until it prints the text, whatever its exit code is."""
        return self.guest.until(status, lambda output: text in output)

    def wait_until_whole(self, status=None):
        """Waits until a command of status shows three voters with all data."""

        def is_whole(output):
            if not output.startswith("{"):
                return False
            report, _ = json.JSONDecoder().raw_decode(output)
            nodes = [(it["id"], it["alive"], it["standing"], it["copy"]) for it in report["nodes"]]
            states = [group["state"] for group in report["diagnosis"]["groups"]]
            return nodes == [(it, True, "voter", "whole") for it in NODES] and states == [
                "available"
            ]

        wait_until_healthy(self.guest, *PORTS.values())
        self.guest.until(f"{status or self.status_inside(1)} --json", is_whole)

    def recover_as_advised(self, survivor, lost):
        """Waits until the lost nodes run again, and types the command that status then prints."""
        names = ", ".join(f"n{node}" for node in lost)
        advice = self.wait_for_report(self.status_inside(survivor), f"{names} lack data")
        command = re.search(r"`(zonemq recover.*?)`", advice)[1]
        self.guest(self.inside(survivor, f"{command} --yes"))
        self.wait_until_whole()


class Compose(Cluster):
    def containers(self, *nodes):
        return " ".join(f"packaging-zonemq-{node}-1" for node in nodes)

    def __call__(self, command):
        return self.guest(f"docker compose --file /opt/packaging/compose.yaml {command}")

    def remove_volumes(self, *nodes):
        volumes = " ".join(f"packaging_zone-{'abc'[node - 1]}" for node in nodes)
        self.guest(f"docker rm --force {self.containers(*nodes)}; docker volume rm {volumes}")


class TestCompose:
    """The tests share a cluster, because it takes a minute to start. The last one destroys it."""

    @pytest.fixture(scope="class")
    @staticmethod
    def compose(guest):
        compose = Compose(guest)
        compose("--profile regional up --wait")
        yield compose
        guest("docker stop --time 0 $(docker ps --quiet)")
        guest(f"for node in {compose.containers(*NODES)}; do docker logs --tail 30 $node; done")

    @pytest.fixture
    def queue(self, compose):
        compose.wait_until_whole()
        queue = Queue(compose.guest, PORTS[1])
        queue.send(PORTS[2])
        compose.wait_for_replication()
        return queue

    def test_the_step_of_the_manual_opens_the_console(self, compose):
        guest, console = compose.guest, "curl --silent http://localhost:9324/console"
        assert "ZONEMQ_ADMIN_FROM" in guest(console)
        (step,) = (it for it in code_blocks("containers.md", "text") if "ADMIN_FROM" in it)
        guest(f"cd /opt; {step}")
        assert "<title>zonemq console" in guest.until(f"{console} --fail")
        guest.until("curl --silent --fail http://localhost:9324/admin/queues")
        compose("up --wait")

    def test_the_cluster_serves_while_the_zone_of_the_leader_is_down(self, compose, queue):
        leader = compose.status_of(1)["leader"]
        compose.guest(f"docker kill {compose.containers(leader)}")
        for port in (*(PORTS[node] for node in NODES if node != leader), REGIONAL_PORT):
            queue.send(port, 1)
            queue.assert_has_all_messages(port)
        compose.guest(f"docker start {compose.containers(leader)}")
        compose.wait_until_whole()
        queue.assert_has_all_messages(PORTS[leader])

    def test_the_cluster_keeps_its_messages_after_a_restart_of_docker(self, compose, queue):
        compose.guest("systemctl restart docker")
        compose.wait_until_whole()
        queue.assert_has_all_messages(REGIONAL_PORT)

    def test_status_at_a_published_port_finds_all_nodes(self, compose):
        for node in NODES:
            compose.wait_until_whole(compose.status_outside(node))
        assert "restore a backup" not in compose.wait_for_report(
            compose.status_outside(1), "Available."
        )

    @pytest.mark.parametrize(("survivor", "lost"), [(1, (2, 3)), (3, (1, 2))], ids=["n1", "n3"])
    def test_the_advice_of_status_heals_the_loss_of_two_volumes(
        self, compose, queue, survivor, lost
    ):
        compose.remove_volumes(*lost)
        for status in (compose.status_outside(survivor), compose.status_inside(survivor)):
            compose.wait_for_report(status, "empty data folder")
        compose("up --detach")
        compose.wait_for_report(compose.status_outside(survivor), "lack data")
        # For the nodes, the host is another machine, and there is no key to sign with.
        outside = f"zonemq recover --yes --endpoint http://127.0.0.1:{PORTS[survivor]}"
        code, refusal = compose.guest.attempt(outside)
        assert code == 2 and "for the operator" in refusal
        compose.recover_as_advised(survivor, lost)
        compose.wait_until_whole(compose.status_outside(survivor))
        queue.send(PORTS[lost[0]])
        queue.assert_has_all_messages(PORTS[lost[1]])

    def test_removed_nodes_exit_each_time_docker_restarts_them(self, compose, queue):
        guest, removed = compose.guest, compose.containers(2, 3)

        def start_and_wait_for_exits():
            since = guest("date +%s.%N").strip()
            guest(f"docker start {removed}")
            for container in removed.split():
                # `docker wait` can report 0 for a container that Docker has just started again.
                events = (
                    f"docker events --since {since} --until $(date +%s)"
                    f" --filter container={container} --filter event=start --filter event=die"
                    """ --format '{{.Action}}{{index .Actor.Attributes "exitCode"}}'"""
                )
                seen = guest.until(events, lambda it: it.partition("start")[2].count("die") >= 2)
                assert seen[seen.index("start") :].split()[:4] == ["start", "die2", "start", "die2"]
                assert "was removed" in guest(f"docker logs --tail 20 {container}")

        guest(f"docker kill {removed}")
        compose.wait_for_report(compose.status_inside(1), "without a majority")
        recover = "zonemq recover --yes --destroyed n2,n3"
        guest(compose.inside(1, recover))
        start_and_wait_for_exits()
        queue.assert_has_all_messages(PORTS[1])
        # They have a majority of the old members, and no node is left to stop them.
        guest(f"docker stop {removed} {compose.containers(1)}")
        start_and_wait_for_exits()


class Pods(Cluster):
    """Containers with the settings, names, user and restrictions that a kubelet would give them."""

    def containers(self, *nodes):
        return " ".join(f"zonemq-{node}" for node in nodes)

    def start_empty(self, *nodes):
        parts = yaml.safe_load_all((ROOT / "packaging/kubernetes.yaml").read_text())
        (spec,) = (part["spec"] for part in parts if part["kind"] == "StatefulSet")
        pod = spec["template"]["spec"]
        (container,) = pod["containers"]
        user, limits = pod["securityContext"], container["securityContext"]
        for node in nodes:
            name, data = self.containers(node), f"/tmp/pods/{node}"
            self.guest(f"rm -rf {data}; install -d -m 2775 -g {user['fsGroup']} {data}")
            options = [
                *(f"--env={it['name']}={it.get('value', node)}" for it in container["env"]),
                *(f"--cap-drop={it}" for it in limits["capabilities"]["drop"]),
                f"--security-opt=no-new-privileges={not limits['allowPrivilegeEscalation']}",
                f"--user={user['runAsUser']}:{user['runAsGroup']}",
                f"--network-alias={name}.{spec['serviceName']}",
                *(f"--name={name}", "--network=pods", f"--publish=127.0.0.1:{PORTS[node]}:9324"),
                *(f"--volume={data}:/data", "--volume=/tmp/pods/key:/key:ro", "--no-healthcheck"),
            ]
            run = ["docker", "run", "--detach", *options, container["image"], *container["args"]]
            self.guest(shlex.join(run))


@pytest.fixture
def pods(guest):
    pods = Pods(guest)
    guest("docker network create pods; mkdir -p /tmp/pods/key")
    guest("zonemq cluster-key | install -m 440 -g 65532 /dev/stdin /tmp/pods/key/cluster.key")
    pods.start_empty(*NODES)
    yield pods
    guest(f"for pod in {pods.containers(*NODES)}; do docker logs --tail 30 $pod; done")
    guest(f"docker rm --force {pods.containers(*NODES)}; docker network rm pods")


def test_nodes_with_the_settings_of_the_manifest_heal_the_loss_of_two_volumes(guest, pods):
    pods.wait_until_whole()
    created = guest(pods.inside(1, "zonemq keys create shop --endpoint http://localhost:9324"))
    key = re.findall(r"AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY)=(\S+)", created)
    queue = Queue(guest, PORTS[1], ":".join(key))
    queue.send(PORTS[2])
    pods.wait_for_replication()
    guest(f"docker rm --force {pods.containers(1, 2)}")
    pods.start_empty(1, 2)
    pods.recover_as_advised(3, lost=(1, 2))
    queue.assert_has_all_messages(PORTS[1])
