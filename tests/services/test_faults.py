"""The bridge under faults, resets and large uploads, and how its processes start and end."""

import os
import pathlib
import re
import signal
import subprocess
import sys

import pytest
from application import (
    PROGRAM,
    WITH_MINISTACK,
    Application,
    Server,
    eventually,
    key_of,
    processes_in,
)

HERE = pathlib.Path(__file__).resolve().parent
UPLOADS = """
import os, subprocess, sys
from application import Application, eventually, key_of
app = Application(os.environ["AWS_ENDPOINT_URL"])
app.bucket("photos", app.queue("work"))
for number in range(200):
    if number == 60:
        fault = subprocess.Popen([os.environ["ZONEMQ_BIN"], "fault", sys.argv[1], "leader"])
    if number == 70:
        assert fault.wait() == 0
    app.s3.put_object(Bucket="photos", Key=str(number), Body=b"")
keys = set()
eventually(lambda: keys.update(map(key_of, app.take("work"))) or len(keys) == 200)
"""


def under_with(options, *command, **variables):
    words = [PROGRAM, "with", *WITH_MINISTACK, *options, "--", *command]
    environment = os.environ | variables
    done = subprocess.run(
        words, check=False, cwd=HERE, env=environment, capture_output=True, text=True
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_each_of_200_events_arrives_while_the_leader_fails(fault):
    options = ["--zones", "a,b,c", "--regional"]
    code, printed = under_with(options, sys.executable, "-c", UPLOADS, fault)
    assert code == 0 and "warning" not in printed, printed


def test_a_new_queue_gets_events_while_the_first_node_is_paused():
    script = """
import os, subprocess
from application import Application
app = Application(os.environ["AWS_ENDPOINT_URL"])
subprocess.run([os.environ["ZONEMQ_BIN"], "fault", "pause", "n1"], check=True)
app.bucket("photos", app.queue("work"))
app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"")
assert app.keys_in("work")[0] == "shoes.jpg"
"""
    code, printed = under_with(["--zones", "a,b,c", "--regional"], sys.executable, "-c", script)
    assert code == 0, printed


def test_no_event_from_before_a_reset_arrives_after_it(tmp_path):
    (tmp_path / "queues.toml").write_text("[queues.work]")
    with Server(tmp_path, "--queues", tmp_path / "queues.toml") as server:
        app = Application(server.endpoint)
        app.bucket("photos", app.queue("work"))
        for number in range(20):
            for _ in range(10):
                app.s3.put_object(Bucket="photos", Key="old", Body=b"")
            server.reset("recreate")
            app.s3.put_object(Bucket="photos", Key=f"new-{number}", Body=b"")
            events = eventually(lambda: app.take("work"))
            assert [key_of(it) for it in events] == [f"new-{number}"]
        assert app.take("work") == []


def test_an_upload_of_200_mb_streams_through_the_bridge(tmp_path):
    with Server(tmp_path) as server:
        app = Application(server.endpoint)
        app.bucket("photos", app.queue("work"))
        (bridge,) = (it for it, line in processes_in(tmp_path).items() if "main.py" in line)

        def peak_kilobytes():
            status = pathlib.Path(f"/proc/{bridge}/status").read_text()
            return int(re.search(r"VmHWM:\s*(\d+)", status)[1])

        before = peak_kilobytes()
        app.s3.put_object(Bucket="photos", Key="film", Body=bytes(200_000_000))
        assert len(app.s3.get_object(Bucket="photos", Key="film")["Body"].read()) == 200_000_000
        assert app.keys_in("work") == ["film"]
        assert peak_kilobytes() < before + 10_000


@pytest.mark.parametrize("stop", [signal.SIGKILL, signal.SIGTERM])
def test_no_process_is_left_however_zonemq_ends(tmp_path, stop):
    with Server(tmp_path) as server:
        assert any("starter.py" in it for it in processes_in(tmp_path).values())
        server.process.send_signal(stop)
        eventually(lambda: not processes_in(tmp_path))


def test_without_ministack_the_start_says_how_to_install_it():
    code, printed = under_with([], "true", PATH="/nowhere")
    assert code == 2 and "pipx install ministack==" in printed


def test_requests_of_the_bridge_do_not_count_as_those_of_the_command():
    script = "import boto3; boto3.client('s3').create_bucket(Bucket='photos')"
    code, printed = under_with(["--chaos"], sys.executable, "-c", script)
    assert code == 1 and "no request" in printed.lower(), printed


@pytest.mark.parametrize(("corrected", "verdict"), [("", "FAILED"), ("1", "passed")])
def test_chaos_finds_the_bug_of_the_example_and_passes_its_correction(corrected, verdict):
    test = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "../../examples/uploads"]
    code, printed = under_with(["--chaos=redelivery,server-error"], *test, CORRECTED=corrected)
    assert re.search(rf"(?m)^redelivery +{verdict}", printed), printed
    assert re.search(r"(?m)^server-error +passed", printed) and code == (0 if corrected else 1)
