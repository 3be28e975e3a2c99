"""`zonemq down` saves all that MiniStack has acknowledged, or fails and says what is lost."""

import concurrent.futures
import itertools
import json
import subprocess
import urllib.request

import boto3
import pytest
from application import FORWARD, PROGRAM, WITH_MINISTACK, Application, eventually, processes_in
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


def upload_without_majority(cluster):
    """Uploads two objects while the cluster has no majority, so that their events must wait."""
    app = cluster.up(*WITH_MINISTACK)
    app.queue("seen")
    app.bucket("photos", app.queue("work"))
    app.bucket("scans", app.function("reader"))
    eventually(lambda: not app.is_empty("work"))
    for node in ("n1", "n2"):
        assert cluster.run("fault", "kill", node)[0] == 0
    for bucket in ("photos", "scans"):
        Application(cluster.nodes[2]).s3.put_object(Bucket=bucket, Key=f"{bucket}.jpg", Body=b"")
    path = "/2015-03-31/functions/reader/invocations"
    invoke = urllib.request.Request(app.endpoint + path, b"{}", {"X-Amz-Invocation-Type": "Event"})
    with pytest.raises(TimeoutError):
        urllib.request.urlopen(invoke, timeout=1)


def test_events_that_find_no_majority_at_the_stop_arrive_once_after_the_next_start(cluster):
    upload_without_majority(cluster)
    app = cluster.restart()
    assert app.keys_in("work") == ["photos.jpg"]
    assert [it["s3"]["object"]["key"] for it in app.events_in("seen")] == ["scans.jpg"]
    app = cluster.restart()
    assert app.take("work") == app.take("seen") == []


def test_down_fails_and_counts_the_events_that_can_be_neither_sent_nor_saved(cluster):
    upload_without_majority(cluster)
    (cluster.data / "ministack/state/events.new").mkdir(parents=True)
    code, printed = cluster.run("down")
    assert code == 1 and ": 2 of its events are lost" in printed, printed
    assert cluster.up().keys_of("photos") == {"photos.jpg"}


def test_down_releases_the_messages_of_an_open_call(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.queue("seen")
    code = FORWARD + "        time.sleep(900)\nimport time"
    app.functions.create_event_source_mapping(
        FunctionName=app.function("reader", code, Timeout=900),
        EventSourceArn=app.queue("work", VisibilityTimeout="900"),
    )
    app.send("work", "17")
    assert [it["body"] for it in app.events_in("seen")] == ["17"]
    assert [it["body"] for it in cluster.restart().events_in("seen")] == ["17"]
