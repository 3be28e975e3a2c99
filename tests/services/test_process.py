"""How the process of MiniStack starts and ends, and who reaches its port."""

import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import urllib.error
import urllib.request

import pytest
from application import (
    PROGRAM,
    WITH_MINISTACK,
    Application,
    Server,
    eventually,
    processes_in,
    under_with,
)
from harness import fetch

HERE = pathlib.Path(__file__).resolve().parent
PYTHON_OF_MINISTACK = pathlib.Path(shutil.which("ministack")).with_name("python")
INSTALL = "pipx install --force 'ministack[full]=="


def ministack_in(folder):
    (process,) = (it for it, line in processes_in(folder).items() if "main.py" in line)
    return process


def status_of(url, **headers):
    return fetch(url, b"{}", headers)[0]


def test_no_use_of_the_replaced_modules_is_missed():
    """After an upgrade of MiniStack, review the difference, and write the new list."""
    found = subprocess.run(
        [PYTHON_OF_MINISTACK, HERE / "seams.py"], check=True, capture_output=True, text=True
    ).stdout
    assert "MISSED" not in found
    assert found == (HERE / "seams.txt").read_text()


def test_only_zonemq_reaches_the_port_of_ministack(server):
    cluster = json.loads((pathlib.Path(server.data) / "cluster.json").read_text())
    direct = f"http://{cluster['other_services']}"
    for path in ("/2015-03-31/functions", "/_ministack/reset", "/_zonemq/reset"):
        assert status_of(direct + path) == 403
    # This signature makes zonemq pass a call on.
    signed = {"Authorization": "AWS4-HMAC-SHA256 Credential=a/20270101/us-east-1/s3/aws4_request"}
    for path in ("/_zonemq/reset", "/%5Fzonemq/reset"):
        assert status_of(server.endpoint + path, **signed) == 403


def test_a_function_does_not_see_the_secret(app):
    echo = "import os\ndef handler(event, context): return str([event, os.environ])"
    app.function("echo", echo)
    url = app.functions.create_function_url_config(FunctionName="echo", AuthType="NONE")
    host = url["FunctionUrl"].split("/")[2].replace(".on.aws", ".localhost")
    request = urllib.request.Request(f"{app.endpoint}/echo", headers={"Host": host})
    seen = urllib.request.urlopen(request).read().decode()
    assert "user-agent" in seen and "x-zonemq" not in seen


def test_a_function_finds_neither_the_files_of_the_user_nor_the_metadata_service(server, app):
    app.function("echo", "import os\ndef handler(event, context): return dict(os.environ)")
    seen = json.load(app.functions.invoke(FunctionName="echo")["Payload"])
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        assert seen[name].startswith(server.data)
    assert (seen["AWS_ENDPOINT_URL"], seen["AWS_EC2_METADATA_DISABLED"]) == (app.endpoint, "true")


def test_an_upload_of_200_mb_is_passed_on(app):
    app.bucket("photos", app.queue("work"))
    app.s3.put_object(Bucket="photos", Key="film", Body=bytes(200_000_000))
    assert len(app.s3.get_object(Bucket="photos", Key="film")["Body"].read()) == 200_000_000
    assert app.keys_in("work") == ["film"]


@pytest.mark.parametrize("stop", [signal.SIGKILL, signal.SIGTERM])
def test_no_process_is_left_however_zonemq_ends(tmp_path, stop):
    with Server(tmp_path) as server:
        app = Application(server.endpoint)
        app.function("idle", "def handler(event, context): pass")
        app.functions.invoke(FunctionName="idle")
        assert ministack_in(tmp_path)
        server.process.send_signal(stop)
        eventually(lambda: not processes_in(tmp_path))


def test_a_server_for_tests_stops_when_ministack_ends(tmp_path):
    with Server(tmp_path) as server:
        os.kill(ministack_in(tmp_path), signal.SIGKILL)
        assert server.process.wait() == 1 and "MiniStack has ended" in server.printed()
        assert not processes_in(tmp_path)


def test_with_stops_its_command_when_ministack_ends():
    script = """
import os, signal
from application import processes_in
(ministack,) = processes_in(os.environ["ZONEMQ_DATA"] + "/ministack")
os.kill(ministack, signal.SIGKILL)
signal.pause()
"""
    code, printed = under_with([], sys.executable, "-c", script)
    assert code == 1 and "the command was stopped, because MiniStack has ended" in printed, printed


def test_without_ministack_the_start_says_how_to_install_it():
    code, printed = under_with([], "true", PATH="/nowhere")
    assert code == 2 and INSTALL in printed


@pytest.fixture
def old_ministack(tmp_path):
    """The variables with which Python finds another version."""
    (tmp_path / "ministack-1.5.1.dist-info").mkdir()
    (tmp_path / "ministack-1.5.1.dist-info/METADATA").write_text("Name: ministack\nVersion: 1.5.1")
    return {"PYTHONPATH": str(tmp_path)}


def test_another_version_of_ministack_is_refused(old_ministack, tmp_path):
    code, printed = under_with([], "echo", "has run", TMPDIR=str(tmp_path), **old_ministack)
    assert code != 0 and "has run" not in printed
    assert "has the version 1.5.1" in printed and INSTALL in printed


@pytest.mark.parametrize("options", [[], ["--fresh"]])
def test_a_start_with_another_version_of_ministack_changes_no_file(cluster, old_ministack, options):
    def files():
        # Each `up` writes its process id into its lock.
        stored = (it for it in cluster.data.rglob("*") if it.is_file() and it.name != "up.pid")
        return {it: it.stat().st_mtime_ns for it in stored}

    cluster.up(*WITH_MINISTACK).queue("orders")
    cluster.run("down")
    before = files()
    code, printed = cluster.run("up", "--detach", *options, **old_ministack)
    assert code == 2 and "has the version 1.5.1" in printed and INSTALL in printed, printed
    assert files() == before


def test_the_printed_exports_lead_all_services_to_the_server():
    words = [PROGRAM, "test", "--port=0", "--stop-with-input", *WITH_MINISTACK]
    with subprocess.Popen(
        words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as server:
        printed = "".join(iter(server.stdout.readline, "Ready.\n"))
    assert "export AWS_ENDPOINT_URL=http://127.0.0.1:" in printed


def test_ministack_is_refused_where_clients_must_sign_and_keeps_its_state(cluster):
    cluster.up(*WITH_MINISTACK).table("usage")
    cluster.run("down")
    code, printed = cluster.run("up", "--detach", "--auth=on")
    assert code == 2 and "it checks no signatures" in printed, printed
    assert not processes_in(cluster.data)
    assert cluster.up().dynamodb.list_tables()["TableNames"] == ["usage"]


def test_init_scripts_wait_for_an_emulator_that_starts_late(tmp_path):
    with socket.socket() as late:
        late.bind(("127.0.0.1", 0))
        (tmp_path / "init.py").write_text(
            f"import socket; socket.create_connection({late.getsockname()}); print('connected')"
        )
        options = [f"--other-services=http://127.0.0.1:{late.getsockname()[1]}", "--init-scripts"]
        words = [PROGRAM, "with", *options, tmp_path / "init.py", "--", "true"]
        with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as zonemq:
            assert "the init scripts wait for the emulator" in zonemq.stderr.readline()
            late.listen()
            with late.accept()[0] as connection:
                connection.recv(1 << 16)
                connection.sendall(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n")
            assert zonemq.stderr.read() == "connected\n"
