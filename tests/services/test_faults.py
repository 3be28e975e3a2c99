"""Events, stacks and functions under faults, resets and chaos."""

import os
import pathlib
import re
import subprocess
import sys

import pytest
from application import WITH_MINISTACK, Application, Server, eventually, key_of, under_with

THREE_ZONES = ["--zones", "a,b,c", "--regional"]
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


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_each_of_200_events_arrives_while_the_leader_fails(fault):
    code, printed = under_with(THREE_ZONES, sys.executable, "-c", UPLOADS, fault)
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
    code, printed = under_with(THREE_ZONES, sys.executable, "-c", script)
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


def test_events_and_stacks_wait_for_a_majority_and_hold_up_no_other_call():
    script = """
import concurrent.futures, os, subprocess, time
from application import Application, eventually, key_of, resource
app = Application(os.environ["AWS_ENDPOINT_URL"])
app.bucket("photos", app.queue("work"))
def fault(*words):
    subprocess.run([os.environ["ZONEMQ_BIN"], "fault", *words], check=True)
fault("kill", "n1")
fault("kill", "n2")
stack = concurrent.futures.ThreadPoolExecutor().submit(app.deploy, {"Q": resource("SQS::Queue")})
for number in range(200):
    app.s3.put_object(Bucket="photos", Key=str(number), Body=b"")
    time.sleep(0.1)
assert not stack.done()
fault("heal")
stack.result()
keys = set()
eventually(lambda: keys.update(map(key_of, app.take("work"))) or len(keys) == 200)
"""
    code, printed = under_with(THREE_ZONES, sys.executable, "-c", script)
    assert code == 0 and "an event for" not in printed, printed


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_functions_and_tables_outlast_the_first_zone(fault):
    script = """
import os, subprocess, sys
from application import Application
app = Application(os.environ["AWS_ENDPOINT_URL"])
app.queue("seen")
function, topic = app.function("reader"), app.sns.create_topic(Name="news")["TopicArn"]
app.functions.create_event_source_mapping(EventSourceArn=app.queue("work"), FunctionName=function)
app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=function)
subprocess.run([os.environ["ZONEMQ_BIN"], "fault", sys.argv[1], "n1"], check=True)
assert app.dynamodb.list_tables()["TableNames"] == []
app.sqs.send_message(QueueUrl=app.url("work"), MessageBody="17")
app.sns.publish(TopicArn=topic, Message="17")
assert {"body" in it for it in app.events_in("seen", 2)} == {True, False}
"""
    code, printed = under_with(THREE_ZONES, sys.executable, "-c", script, fault)
    assert code == 0 and "failed" not in printed, printed


def test_the_account_of_a_scenario_counts_the_messages_of_zonemq_trigger():
    script = """
import http.server, os, subprocess, threading
from application import Application, eventually
class Function(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Function)
threading.Thread(target=server.serve_forever, daemon=True).start()
app = Application(os.environ["AWS_ENDPOINT_URL"])
app.queue("work")
app.sqs.send_message(QueueUrl=app.url("work"), MessageBody="17")
url = f"http://127.0.0.1:{server.server_port}/"
with subprocess.Popen([os.environ["ZONEMQ_BIN"], "trigger", "work", "--url", url]) as trigger:
    eventually(lambda: app.is_empty("work"))
    trigger.terminate()
"""
    code, printed = under_with(["--scenario", "zone-loss"], sys.executable, "-c", script)
    assert code == 0 and "Messages delivered: 1." in printed, printed


def test_requests_of_the_bridge_do_not_count_as_those_of_the_command():
    script = """
import os
from application import Application, resource
Application(os.environ["AWS_ENDPOINT_URL"]).deploy({"Work": resource("SQS::Queue")})
"""
    code, printed = under_with(["--chaos"], sys.executable, "-c", script)
    assert code == 1 and "no request" in printed.lower(), printed


@pytest.mark.parametrize(("corrected", "verdict"), [("", "FAILED"), ("1", "passed")])
def test_chaos_finds_the_bug_of_the_example_and_passes_its_correction(corrected, verdict):
    test = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "../../examples/uploads"]
    code, printed = under_with(["--chaos=redelivery,server-error"], *test, CORRECTED=corrected)
    assert re.search(rf"(?m)^redelivery +{verdict}", printed), printed
    assert re.search(r"(?m)^server-error +passed", printed) and code == (0 if corrected else 1)


def test_a_function_of_an_init_script_gets_its_queue_at_the_regional_address(tmp_path):
    common = f"""
import os, sys
sys.path.insert(0, {str(pathlib.Path(__file__).parent)!r})
from application import Application
app = Application(os.environ["AWS_ENDPOINT_URL"])
"""
    (script := tmp_path / "init.py").write_text(
        f"""{common}
app.queue("work")
code = "import os\\ndef handler(*_): return os.environ['QUEUE']"
app.function("f", code, Environment={{"Variables": {{"QUEUE": app.url("work")}}}})
"""
    )
    command = f"""{common}
assert app.endpoint in app.functions.invoke(FunctionName="f")["Payload"].read().decode()
"""
    options = [*THREE_ZONES, "--init-scripts", script]
    python = f"{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}"
    code, printed = under_with(options, sys.executable, "-c", command, PATH=python)
    assert code == 0, printed


def test_an_upload_counts_twice_while_chaos_is_on_under_up(cluster):
    app = cluster.up(*WITH_MINISTACK)
    variables = {"AWS_ENDPOINT_URL": app.endpoint, "AWS_DEFAULT_REGION": app.region}
    variables |= {"AWS_ACCESS_KEY_ID": "zonemq", "AWS_SECRET_ACCESS_KEY": "zonemq"}
    script = [sys.executable, "-Bc", "from deploy import *; deploy(); wait_until_started()"]
    example = pathlib.Path(__file__).parents[2] / "examples/uploads"
    subprocess.run(script, check=True, cwd=example, env=os.environ | variables)

    def counted(customer):
        app.s3.put_object(Bucket="photos", Key=f"{customer}/shoes.jpg", Body=bytes(500))
        row = {"TableName": "usage", "Key": {"customer": {"S": customer}}}
        eventually(lambda: "Item" in app.dynamodb.get_item(**row) and app.is_empty("uploads"))
        return int(app.dynamodb.get_item(**row)["Item"]["stored_bytes"]["N"])

    assert counted("before") == 500
    assert cluster.run("fault", "chaos", "redelivery")[0] == 0
    assert counted("during") == 1000
    assert cluster.run("fault", "heal")[0] == 0
    assert counted("after") == 500
