"""`zonemq down` saves all that MiniStack has acknowledged, or fails and says what is lost."""

import concurrent.futures
import itertools
import json
import subprocess

import boto3
from application import PROGRAM, WITH_MINISTACK, Application, eventually, processes_in
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

# A disk on which each sync of Python takes longer than the processes of zonemq get to stop.
SLOW_DISK = """
import os, time
sync = os.fsync
os.fsync = lambda file: (time.sleep(12), sync(file))
"""


def test_each_item_and_the_event_of_each_upload_during_the_stop_is_kept(cluster):
    app, numbers, items, uploads = cluster.up(*WITH_MINISTACK), itertools.count(), set(), set()
    app.table("usage")
    app.bucket("photos", app.queue("work"))

    def work():
        once = {"endpoint_url": app.endpoint, "config": Config(retries={"total_max_attempts": 1})}
        session = boto3.Session("zonemq", "zonemq", region_name="us-east-1")
        s3, dynamodb = session.client("s3", **once), session.client("dynamodb", **once)
        for name in map(str, numbers):
            dynamodb.put_item(TableName="usage", Item={"id": {"S": name}})
            items.add(name)
            s3.put_object(Bucket="photos", Key=name, Body=b"")
            uploads.add(name)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work) for _ in range(4)]
        eventually(lambda: len(uploads) > 50)
        assert cluster.run("down")[0] == 0
    assert all(isinstance(it.exception(), BotoCoreError | ClientError) for it in workers)
    app = cluster.up()
    assert items <= {it["id"]["S"] for it in app.dynamodb.scan(TableName="usage")["Items"]}
    assert uploads <= app.keys_of("photos")
    count = int(app.attributes("work")["ApproximateNumberOfMessages"]) - 1
    assert uploads <= set(app.keys_in("work", count))


def test_down_waits_for_a_slow_save_and_shows_that(cluster, tmp_path, monkeypatch):
    (tmp_path / "sitecustomize.py").write_text(SLOW_DISK)
    with monkeypatch.context() as patched:
        patched.setenv("PYTHONPATH", str(tmp_path))
        cluster.up(*WITH_MINISTACK).table("usage")
    code, printed = cluster.run("down")
    assert code == 0 and "waiting for MiniStack to save its state" in printed, printed
    assert cluster.up().dynamodb.list_tables()["TableNames"] == ["usage"]


def test_down_and_up_in_the_foreground_fail_if_the_state_cannot_be_saved(cluster):
    words = [PROGRAM, "up", "--port=0", "--json", "--data", cluster.data, *WITH_MINISTACK]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as up:
        app = Application(json.loads(up.stdout.readline())["regional_endpoint"])
        (cluster.data / "ministack/state/state.new").mkdir(parents=True)
        app.table("usage")
        code, printed = cluster.run("down")
    assert (code, up.returncode) == (1, 1) and "its state could not be saved" in printed, printed
    assert not processes_in(cluster.data)


def test_down_fails_if_events_find_no_majority(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.bucket("photos", app.queue("work"))
    eventually(lambda: not app.is_empty("work"))
    for node in ("n1", "n2"):
        assert cluster.run("fault", "kill", node)[0] == 0
    Application(cluster.nodes[2]).s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"")
    code, printed = cluster.run("down")
    assert code == 1 and "of its events are lost" in printed, printed
    assert cluster.up().keys_of("photos") == {"shoes.jpg"}
