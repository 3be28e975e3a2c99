"""The commands of docs/operate.md and docs/recover.md, typed on three machines as printed."""

import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

import pytest
from botocore.exceptions import ClientError

import hosts
from conftest import API, NODES, Cluster

DOCS = pathlib.Path(__file__).parents[2] / "docs"

NEW = 4
"""A machine that is not there from the start."""


def printed_commands(word, page="operate"):
    """The blocks of a page that begin with `zonemq WORD`."""
    text = (DOCS / f"{page}.md").read_text()
    return re.findall(rf"```(?:sh|text)\n(zonemq {word} .*?)```", text, re.DOTALL)


def printed_code(words, page):
    """The first block or inline code of a page that contains these words."""
    found = re.findall(r"```\w+\n(.*?)```|`(.*?)`", (DOCS / f"{page}.md").read_text(), re.DOTALL)
    return next(block + inline for block, inline in found if words in block + inline)


class Printed(Cluster):
    """A cluster whose nodes are started as the page says."""

    def start(self, node):
        """Types the command with the id of this machine; only the first founds the cluster."""
        command, _ = printed_commands("node")
        command = command.replace("--id 1", f"--id {node}").replace("/var/lib/zonemq", f"n{node}")
        if node != NODES[0]:
            command = command.replace("--bootstrap", "")
        self.type(node, command)

    def join(self):
        """Types the command for a new machine there, and waits until it serves."""
        _, join = printed_commands("node")
        self.type(NEW, join.replace("/var/lib/zonemq", f"n{NEW}"))
        self.until(lambda: self.health(NEW) == 200, 30)

    def type(self, node, command):
        """Starts a node on a machine by a command of a page."""
        self._running[node] = self.typed(node, command)

    def typed(self, node, command):
        """The process of a command that is typed on a machine."""
        command = command.replace("zonemq ", f"exec {os.environ['ZONEMQ_BIN']} ", 1)
        script = f"cd {self.folder} && {command}"
        return self.network.start(node, "sh", "-c", script, stdin=subprocess.DEVNULL)

    def output(self, node, script):
        """What a script prints on a machine. It must succeed."""
        script = script.replace("/var/lib/zonemq", f"n{node}").replace("/backup", "backup")
        script = script.replace("zonemq ", f"{os.environ['ZONEMQ_BIN']} ")
        script = f"cd {self.folder}\n{script}"
        shell = self.network.start(node, "sh", "-ec", script, stdout=subprocess.PIPE, text=True)
        output, _ = shell.communicate(timeout=120)
        assert shell.returncode == 0, f"{script}\n{output}"
        return output


@pytest.fixture
def printed(tmp_path):
    """Three machines with the addresses of the page."""
    network = hosts.Network((*NODES, NEW), tmp_path / "hosts")
    try:
        cluster = Printed(network, tmp_path)
        try:
            yield cluster
        finally:
            cluster.stop()
    finally:
        network.close()


def test_a_cluster_starts_as_documented_and_any_node_reports_all_nodes(printed):
    asked = [os.environ["ZONEMQ_BIN"], "status", "--endpoint", f"http://10.0.0.1:{API}"]
    told = subprocess.run(asked, check=True, capture_output=True, text=True).stdout
    assert [f"10.0.0.{node}:{API}" in told for node in NODES] == [True] * 3, told


def test_a_client_gets_its_message_back_after_a_backup_and_restore_as_documented(printed):
    connect = printed_code("keys create", "operate")
    settings = printed.output(NEW, f"{connect}export -p | grep ' AWS_'")

    def client(call):
        code = f"import boto3; print(boto3.resource('sqs').{call})"
        return printed.output(NEW, settings + shlex.join([sys.executable, "-c", code]))

    assert all(name in settings for name in ("AWS_ENDPOINT_URL_SQS", "AWS_ACCESS_KEY_ID"))
    client("create_queue(QueueName='orders').send_message(MessageBody='shoes')")
    printed.output(1, printed_code("zonemq backup", "recover"))
    printed.stop()
    for node in NODES:
        shutil.rmtree(printed.folder / f"n{node}")
    printed.output(1, printed_code("zonemq restore", "recover"))
    printed.serve(NODES)
    printed.output(1, printed_code("webhooks resume --endpoint", "recover"))
    assert client("get_queue_by_name(QueueName='orders').receive_messages()[0].body") == "shoes\n"


def test_a_new_machine_replaces_an_old_one_as_documented(printed):
    printed.join()
    (replace,) = printed_commands("member")
    command = replace.replace("zonemq ", f"{os.environ['ZONEMQ_BIN']} ", 1).split()
    told = subprocess.run(command, cwd=printed.folder, check=True, capture_output=True, text=True)
    assert "Voters will be n1, n3, n4." in told.stdout
    # It stops by itself, and its peers refuse it when it is started again.
    assert printed.exit_code(2) == 2
    printed.start(2)
    assert printed.exit_code(2) == 2
    _, status = printed.ask(NEW, "/admin/status")
    assert [member["id"] for member in json.loads(status)["members"]] == [1, 3, 4]
    printed.stop([NEW])


def test_a_joined_node_rejoins_with_an_empty_disk_and_can_change_its_address(printed):
    printed.join()
    (back,) = printed_commands("node", "recover")
    back = back.replace("/var/lib/zonemq", "new-disk")
    # Nobody takes the place of a node that runs.
    assert printed.typed(NEW, back).wait(timeout=60) == 2
    printed.stop([NEW])
    printed.type(NEW, back)
    printed.until(lambda: printed.health(NEW) == 200, 30)
    printed.stop([NEW])
    printed.type(NEW, f"{back.strip()} --listen 0.0.0.0:9000")

    def address():
        _, status = printed.ask(2, "/admin/status")
        members = {member["id"]: member["api"] for member in json.loads(status)["members"]}
        assert set(members) == {*NODES, NEW}
        return members[NEW]

    printed.until(lambda: address() == f"10.0.0.{NEW}:9000", 30)
    printed.stop([NEW])


def test_clients_of_a_cluster_over_a_network_must_sign(printed):
    def create():
        return printed.client(2).create_queue(QueueName="orders")

    with pytest.raises(ClientError, match="security token"):
        create()
    key = ["keys", "root", f"--cluster-key={printed.folder / 'cluster.key'}"]
    told = subprocess.check_output([os.environ["ZONEMQ_BIN"], *key], text=True)
    printed.access_key = [line.split("=")[1] for line in told.splitlines()]
    create()
    # It is remembered, though nobody says it.
    printed.access_key = ("test", "test")
    with pytest.raises(ClientError, match="security token"):
        create()
