"""The service of Debian's package, its backups and its recovery, as the pages print the commands.

Blocks marked `bash` are typed by root on a machine with the service. Its unit file says as whom it
runs and where its data lies.
"""

import json
import os
import pathlib
import re
import shlex
from collections.abc import Iterator

import pytest
from machine import USER, Machine, can_boot

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAM = pathlib.Path(os.environ["ZONEMQ_BIN"]).resolve()
LOG = "/var/log/zonemq.log"
SETTINGS = "/etc/zonemq/node.env"
HERE = "http://127.0.0.1:9324"

pytestmark = pytest.mark.skipif(not can_boot(), reason="no machine can be made here")


def page(name: str) -> str:
    """The text of a page."""
    return (ROOT / "docs" / f"{name}.md").read_text()


def blocks(name: str, language: str = "bash") -> list[str]:
    """The fenced blocks of a page that are in this language, also those in lists."""
    return re.findall(rf"^ *```{language}\n(.*?)^ *```$", page(name), re.DOTALL | re.MULTILINE)


@pytest.fixture
def machine() -> Iterator[Machine]:
    """One on which nothing runs yet."""
    with Machine(PROGRAM) as machine:
        yield machine


def until(machine: Machine, condition: str) -> None:
    """Waits until a command of the machine succeeds."""
    machine.types(f"timeout 60 sh -c {shlex.quote(f'until {condition}; do sleep 0.1; done')}")


def until_it_serves(machine: Machine, endpoint: str = HERE) -> None:
    """Waits until a node there takes requests."""
    until(machine, f"zonemq health --endpoint {endpoint} >/dev/null 2>&1")


def call(machine: Machine, action: str, endpoint: str = HERE, **fields: object) -> dict:
    """The answer to a request of SQS."""
    fields["QueueUrl" if action != "CreateQueue" else "QueueName"] = "orders"
    answer = machine.types(
        f"curl --fail --silent -H 'content-type: application/x-amz-json-1.0' "
        f"-H 'x-amz-target: AmazonSQS.{action}' -d {shlex.quote(json.dumps(fields))} {endpoint}"
    )
    return json.loads(answer or "{}")


def send(machine: Machine, body: str, endpoint: str = HERE) -> None:
    """Sends a message, to a queue that is created if need be."""
    call(machine, "CreateQueue", endpoint)
    call(machine, "SendMessage", endpoint, MessageBody=body)


def bodies(machine: Machine, endpoint: str = HERE) -> list[str]:
    """What the queue holds. It is hidden for a moment."""
    asked = {"MaxNumberOfMessages": 10, "VisibilityTimeout": 0, "WaitTimeSeconds": 1}
    answer = call(machine, "ReceiveMessage", endpoint, **asked)
    return [message["Body"] for message in answer.get("Messages", [])]


def test_systemd_accepts_the_unit_file(machine: Machine) -> None:
    if machine.run("command -v systemd-analyze").returncode != 0:
        pytest.skip("systemd-analyze is not installed")
    unit = "/usr/lib/systemd/system/zonemq.service"
    assert machine.types(f"systemd-analyze verify --man=no {unit}") == ""


def test_a_backup_of_the_service_is_made_checked_and_restored_as_documented(
    machine: Machine,
) -> None:
    enable, *_ = blocks("systemd")
    backup, trial, stop, move, restore, start = blocks("recover")
    machine.types(enable)
    until_it_serves(machine)
    send(machine, "before the backup")
    assert "node.key" in machine.types(backup.replace("http://10.0.0.1:9324", HERE))
    machine.types("cp /var/lib/zonemq/node.key cluster.key")
    send(machine, "after the backup")
    assert "orders" in machine.types(trial)
    give_key(machine, "cluster.key")
    machine.types(stop + move)
    assert machine.run(restore.replace("monday", "missing")).returncode != 0
    machine.types(restore + start)
    until_it_serves(machine)
    assert bodies(machine) == ["before the backup"]


def test_the_data_folder_of_the_service_is_copied_and_restored_as_documented(
    machine: Machine,
) -> None:
    enable, *_ = blocks("systemd")
    backup, restore, *_ = blocks("storage")
    machine.types(enable)
    until_it_serves(machine)
    send(machine, "before the backup")
    assert "intact: " in machine.types(backup)
    until_it_serves(machine)
    send(machine, "after the backup")
    machine.types(restore)
    until_it_serves(machine)
    assert bodies(machine) == ["before the backup"]

    # A new machine has no data folder before the first start.
    machine.types("systemctl stop zonemq; rm -r /var/lib/zonemq /var/lib/private")
    machine.types("".join(restore.splitlines(keepends=True)[2:]))
    until_it_serves(machine)
    assert bodies(machine) == ["before the backup"]
    assert "-rw-------" in machine.types("ls -l /backup/zonemq"), "others may not read messages"


def test_data_files_owned_by_root_are_handed_to_the_service_as_documented(
    machine: Machine,
) -> None:
    enable, *_ = blocks("systemd")
    *_, give = blocks("storage")
    machine.types(enable)
    until_it_serves(machine)
    machine.types("systemctl stop zonemq; chown -R root /var/lib/zonemq/*; systemctl start zonemq")
    until(machine, f"grep -q 'Permission denied' {LOG}")
    machine.types(f"systemctl stop zonemq; {give} systemctl start zonemq")
    until_it_serves(machine)


def test_the_service_recovers_from_the_data_of_a_learner_as_documented(
    machine: Machine,
) -> None:
    local = "http://127.0.0.1:9500"
    machine.types("zonemq up --detach --zones a --port 9500; zonemq member add --zone b", USER)
    send(machine, "all voters are lost", local)
    wait_until_copied(machine)
    machine.types("zonemq down; mv .zonemq/n2 .zonemq/cluster.key .", USER)

    (adopt,) = (block for block in blocks("storage", "text") if "--copy" in block)
    machine.types("zonemq backup /home/reader/n2 /backup/zonemq")
    machine.types(adopt)
    found = machine.types("zonemq check-store /var/lib/zonemq")
    cluster = re.search(r"in cluster (\w+)", found)
    assert cluster
    members = ",".join(re.findall(r"\d=\w@\S+", found))
    settings = f"ZONEMQ_CLUSTER={cluster[1]}\nZONEMQ_ID=1\nZONEMQ_MEMBERS={members}\n"
    machine.types(f"printf {shlex.quote(settings)} >{SETTINGS}")
    give_key(machine, "/home/reader/cluster.key")
    machine.types("systemctl start zonemq")
    until_it_serves(machine, local)
    assert bodies(machine, local) == ["all voters are lost"]


def wait_until_copied(machine: Machine) -> None:
    """Waits until both nodes of the reader's cluster have the same."""
    for _ in range(600):
        nodes = json.loads(machine.types("zonemq status --json", USER))["nodes"]
        if len(nodes) == 2 and len({node["applied_index"] for node in nodes}) == 1:
            return
    raise AssertionError(nodes)


def give_key(machine: Machine, key: str) -> None:
    """Has systemd hand the cluster's key to the service, as the page about systemd says."""
    (install,) = re.findall(r"`(install -m .*?)`", page("systemd"))
    (drop_in,) = (block for block in blocks("systemd", "ini") if "LoadCredential" in block)
    folder = "/etc/systemd/system/zonemq.service.d"
    machine.types(f"{install.replace('cluster.key', key)}; mkdir {folder}")
    machine.types(f"printf %s {shlex.quote(drop_in)} >{folder}/override.conf")


def test_the_service_restarts_until_its_address_and_port_are_available(
    machine: Machine,
) -> None:
    member = "1=a@10.0.0.9:9324/10.0.0.9:9424"
    machine.types(f"sed -i 's|^ZONEMQ_MEMBERS=.*|ZONEMQ_MEMBERS={member}|' {SETTINGS}")
    machine.types(f"echo ZONEMQ_AUTH=off >>{SETTINGS}; systemctl start zonemq")
    # More often than systemd tries by itself.
    until(machine, f"[ $(grep -c 'cannot listen on 10.0.0.9' {LOG}) -gt 5 ]")
    machine.types("ip address add 10.0.0.9/32 dev lo")
    until_it_serves(machine, "http://10.0.0.9:9324")

    machine.types("systemctl stop zonemq; mkfifo /run/end")
    holder = "import socket; _ = socket.create_server(('10.0.0.9', 9324)); open('/run/end').read()"
    machine.types(f"python3 -c {shlex.quote(holder)} >/dev/null 2>&1 &")
    until(machine, "ss --listening --tcp --numeric | grep -q 10.0.0.9:9324")
    machine.types("systemctl start zonemq")
    until(machine, f"grep -q 'Address already in use' {LOG}")
    machine.types("echo >/run/end")
    until_it_serves(machine, "http://10.0.0.9:9324")


def test_three_machines_with_the_service_form_and_restore_a_cluster_as_documented(
    machine: Machine,
) -> None:
    (make_key, *_) = (block for block in blocks("operate", "sh") if "zonemq cluster-key" in block)
    (settings,) = (block for block in blocks("systemd", "ini") if "ZONEMQ_ID" in block)
    machine.types(make_key)
    key = machine.types("cat cluster.key")
    with Machine(PROGRAM, machine) as second, Machine(PROGRAM, machine) as third:
        machines = {1: machine, 2: second, 3: third}
        for number, each in machines.items():
            own = settings.replace("ZONEMQ_ID=1", f"ZONEMQ_ID={number}")
            if number > 1:
                own = own.replace("ZONEMQ_BOOTSTRAP=true\n", "")
            each.types(f"printf %s {shlex.quote(own)} >{SETTINGS}")
            each.types(f"printf %s {shlex.quote(key)} >cluster.key")
            give_key(each, "cluster.key")
            each.types(f"ip address add 10.0.0.{number}/32 dev lo; systemctl enable --now zonemq")
        for number, each in machines.items():
            until_it_serves(each, f"http://10.0.0.{number}:9324")
        (empty,) = re.findall(r"`(find /var/lib/zonemq/ \S+ \d -delete)`", page("recover"))
        second.types(f"systemctl stop zonemq; {empty}; ! ls -A /var/lib/zonemq/ | grep .")
        second.types("systemctl start zonemq")
        until_it_serves(second, "http://10.0.0.2:9324")

        (upgrade,) = (block for block in blocks("systemd", "text") if "apt install" in block)
        _, *restart, health = upgrade.splitlines()
        machine.types("\n".join(restart))
        until(machine, f"{health} >/dev/null 2>&1")
        # Clients of a cluster with a key must sign.
        load = machine.run("zonemq bench send --endpoint http://10.0.0.2:9324")
        assert "refused with 403" in load.stdout

        restore_twice(machines)


def restore_twice(machines: dict[int, Machine]) -> None:
    """Backs up the cluster of these machines, and restores it on them."""
    backup, _, stop, move, restore, start = blocks("recover")
    first, endpoint = machines[1], "--endpoint http://10.0.0.1:9324"
    first.types(f"zonemq send orders before-the-backup --create {endpoint}")
    first.types(backup)
    for _ in range(2):
        first.types(f"zonemq send orders after-the-backup {endpoint}")
        for each in machines.values():
            each.types(stop + move)
        first.types(restore)
        for each in machines.values():
            each.types(start)
        for number, each in machines.items():
            until_it_serves(each, f"http://10.0.0.{number}:9324")
        shown = machines[3].types("zonemq peek orders --endpoint http://10.0.0.3:9324")
        assert re.findall(r"\w+-the-backup", shown) == ["before-the-backup"]


def test_the_service_can_read_the_data_of_a_node_that_ran_as_root(
    machine: Machine,
) -> None:
    by_hand = f"set -a; . {SETTINGS}; ZONEMQ_DATA=/var/lib/zonemq; exec zonemq node >/dev/null 2>&1"
    machine.types("systemctl start zonemq")
    until_it_serves(machine)
    machine.types("systemctl stop zonemq; find /var/lib/zonemq/ -mindepth 1 -delete")
    machine.types(f"({by_hand}) & echo $! >/run/by-hand")
    until_it_serves(machine)
    send(machine, "root had it")
    machine.types("kill $(cat /run/by-hand)")
    machine.types("systemctl start zonemq")
    until_it_serves(machine)
    assert bodies(machine) == ["root had it"]
    assert machine.types("find /var/lib/zonemq/ -user root") == ""


def test_a_user_can_restart_a_cluster_that_root_created_in_their_folder(machine: Machine) -> None:
    start = "zonemq up --detach --zones a --port 9500"
    machine.types(f"cd /home/reader; {start}; zonemq down")
    machine.types(start, USER)


def test_a_user_backs_up_and_restores_their_own_node_beside_the_service(
    machine: Machine,
) -> None:
    machine.types("systemctl start zonemq")
    until_it_serves(machine)
    refused = machine.run("zonemq backup /var/lib/zonemq copy", USER)
    assert refused.returncode == 1
    assert "Permission denied" in refused.stdout
    assert machine.types("ls", USER) == ""

    machine.types("git init --quiet; zonemq up --detach --zones a --port 9500", USER)
    assert machine.types("git add --all --dry-run", USER) == ""
    local = "http://127.0.0.1:9500"
    send(machine, "mine", local)
    assert machine.run("zonemq backup .zonemq/n1 copy", USER).returncode == 2, "it runs"
    machine.types("zonemq down; zonemq backup .zonemq/n1 copy; rm -r .zonemq/n1", USER)
    machine.types("zonemq restore copy .zonemq/n1; zonemq up --detach", USER)
    assert bodies(machine, local) == ["mine"]
