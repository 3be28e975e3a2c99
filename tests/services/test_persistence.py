"""Under `zonemq up`, MiniStack keeps its state, and the queues never depend on it."""

import concurrent.futures
import itertools
import json
import os
import signal
import subprocess
import time
import urllib.request

import boto3
import pytest
from application import PROGRAM, WITH_MINISTACK, Application, eventually, processes_in, resource
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

# The most that a crash may lose.
LOST_SECONDS = 10


def buckets(app):
    return [it["Name"] for it in app.s3.list_buckets()["Buckets"]]


def test_objects_rows_and_functions_work_again_after_a_restart_without_the_option(cluster):
    app = cluster.up(*WITH_MINISTACK)
    function, topic = app.function("reader"), app.sns.create_topic(Name="news")["TopicArn"]
    app.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=function)
    app.queue("seen")
    app.functions.create_event_source_mapping(
        EventSourceArn=app.queue("work"), FunctionName=function
    )
    app.bucket("photos", app.queue("work"))
    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"picture")
    assert "shoes.jpg" in app.events_in("seen")[0]["body"]
    app.table("usage")
    app.dynamodb.put_item(TableName="usage", Item={"id": {"S": "last"}})

    app = cluster.restart()
    assert app.s3.get_object(Bucket="photos", Key="shoes.jpg")["Body"].read() == b"picture"
    assert app.dynamodb.scan(TableName="usage")["Items"] == [{"id": {"S": "last"}}]
    app.s3.put_object(Bucket="photos", Key="hat.jpg", Body=b"")
    assert "hat.jpg" in app.events_in("seen")[0]["body"]
    app.sns.publish(TopicArn=topic, Message="17")
    assert app.events_in("seen")[0]["Sns"]["Message"] == "17"

    app = cluster.restart("--fresh")
    assert buckets(app) == app.functions.list_functions()["Functions"] == app.names() == []


def test_who_may_call_is_not_remembered(cluster):
    cluster.up(*WITH_MINISTACK, "--other-services-from-anywhere")
    assert any("from-anywhere" in it for it in processes_in(cluster.data).values())
    cluster.restart()
    assert not any("from-anywhere" in it for it in processes_in(cluster.data).values())


@pytest.mark.parametrize("stop", [signal.SIGINT, signal.SIGKILL])
def test_the_state_is_saved_however_up_in_the_foreground_ends(cluster, stop):
    words = [PROGRAM, "up", "--port=0", "--json", "--data", cluster.data, *WITH_MINISTACK]
    with subprocess.Popen(words, stdout=subprocess.PIPE) as up:
        Application(json.loads(up.stdout.readline())["regional_endpoint"]).table("usage")
        up.send_signal(stop)
    assert cluster.up().dynamodb.list_tables()["TableNames"] == ["usage"]


def test_ten_crashes_during_uploads_lose_no_message_and_no_older_object(cluster):
    app, numbers, stored, sent = cluster.up(*WITH_MINISTACK), itertools.count(), {}, set()
    app.queue("sent")
    app.bucket("photos", app.queue("work"))
    cluster.until_saved("photos")

    def work():
        once = {"endpoint_url": app.endpoint, "config": Config(retries={"total_max_attempts": 1})}
        session = boto3.Session("zonemq", "zonemq", region_name="us-east-1")
        s3, sqs = session.client("s3", **once), session.client("sqs", **once)
        for number in numbers:
            s3.put_object(Bucket="photos", Key=str(number), Body=str(number) * 1000)
            stored[str(number)] = time.monotonic()
            sqs.send_message(QueueUrl=app.url("sent"), MessageBody=str(number))
            sent.add(number)

    for crash in range(10):
        working, enough = (
            concurrent.futures.ThreadPoolExecutor().submit(work),
            len(sent) + 9 * crash,
        )
        eventually(lambda enough=enough, working=working: len(sent) > enough or working.done())
        crashed = time.monotonic()
        cluster.crash()
        assert isinstance(working.exception(), BotoCoreError | ClientError)
        app = cluster.up()
        assert {it for it, at in stored.items() if at < crashed - LOST_SECONDS} <= app.keys_of(
            "photos"
        )
    for key in app.keys_of("photos"):
        assert app.s3.get_object(Bucket="photos", Key=key)["Body"].read().decode() == key * 1000
    assert sent <= set(
        app.events_in("sent", int(app.attributes("sent")["ApproximateNumberOfMessages"]))
    )


def test_an_idle_table_of_20000_items_is_not_written_again(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.table("usage")
    for first in range(0, 20_000, 25):
        items = [{"PutRequest": {"Item": {"id": {"S": f"row {first + it}"}}}} for it in range(25)]
        app.dynamodb.batch_write_item(RequestItems={"usage": items})
    cluster.until_saved("row 19999")

    def files():
        return {it: it.stat().st_mtime_ns for it in cluster.state.parent.rglob("*")}

    before = files()
    # Nothing can be awaited here: the test is that nothing happens.
    time.sleep(LOST_SECONDS)
    assert files() == before
    cluster.crash()
    assert cluster.up().dynamodb.describe_table(TableName="usage")["Table"]["ItemCount"] == 20_000


def test_a_crash_right_after_a_reset_brings_nothing_back(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.table("usage")
    app.bucket("photos", app.queue("work"))
    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"picture")
    cluster.until_saved("photos")
    urllib.request.urlopen(f"{app.endpoint}/admin/reset?other-services", b"").close()
    cluster.crash()
    app = cluster.up()
    assert buckets(app) == app.dynamodb.list_tables()["TableNames"] == app.names() == []


def test_a_stack_whose_creation_a_crash_has_interrupted_can_be_deleted(cluster):
    app = cluster.up(*WITH_MINISTACK)
    never = resource("CloudFormation::WaitCondition", Handle={"Ref": "Handle"}, Timeout="600")
    resources = {"Handle": resource("CloudFormation::WaitConditionHandle"), "Never": never}
    template = json.dumps({"Resources": resources})
    app.cloudformation.create_stack(StackName="shop", TemplateBody=template)
    cluster.until_saved("CREATE_IN_PROGRESS")
    cluster.crash()
    app = cluster.up()
    assert app.at_rest("shop")["StackStatus"] == "CREATE_FAILED"
    app.destroy()


def test_the_queues_start_alone_if_the_state_is_damaged_or_ministack_is_missing(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.queue("work")
    app.table("usage")
    cluster.run("down")
    whole = cluster.state.read_bytes()
    cluster.state.write_bytes(whole[:-9])
    for variables, why in (({}, "state.json cannot be loaded"), ({"PATH": "/no"}, "pipx install")):
        code, printed = cluster.run("up", "--detach", **variables)
        assert code == 2 and why in printed and "--other-services none" in printed, printed
        assert cluster.state.read_bytes() == whole[:-9] and not processes_in(cluster.data)
    assert cluster.up("--other-services=none").names() == ["work"]
    cluster.state.write_bytes(whole)
    assert cluster.restart(*WITH_MINISTACK).dynamodb.list_tables()["TableNames"] == ["usage"]


def test_the_nodes_go_on_when_ministack_ends_and_status_says_so(cluster):
    app = cluster.up(*WITH_MINISTACK)
    assert json.loads(cluster.run("status", "--json")[1])["ministack"] == "running"
    os.kill(int((cluster.data / "ministack.pid").read_text()), signal.SIGKILL)
    eventually(lambda: "MiniStack has ended" in cluster.run("status")[1])
    app.queue("work")
    assert cluster.restart().names() == ["work"]


def test_no_process_is_left_when_the_folder_is_removed(cluster):
    cluster.up(*WITH_MINISTACK)
    cluster.data.rename(cluster.data.with_name("removed"))
    subprocess.run(["rm", "-r", cluster.data.with_name("removed")], check=True)
    eventually(lambda: not processes_in(cluster.data))


def test_a_bucket_that_its_stack_has_deleted_stays_away(cluster):
    app = cluster.up(*WITH_MINISTACK)
    emptied = [{"Key": "aws-cdk:auto-delete-objects", "Value": "true"}]
    app.deploy({"Photos": resource("S3::Bucket", BucketName="photos", Tags=emptied)})
    app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"17")
    app.cloudformation.delete_stack(StackName="shop")
    eventually(lambda: app.s3.list_buckets()["Buckets"] == [])
    assert cluster.restart().s3.list_buckets()["Buckets"] == []


def test_a_function_behind_a_stream_gets_each_change_after_a_restart(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.queue("seen")
    app.table("usage")
    stream = {"StreamEnabled": True, "StreamViewType": "KEYS_ONLY"}
    table = app.dynamodb.update_table(TableName="usage", StreamSpecification=stream)
    app.functions.create_event_source_mapping(
        EventSourceArn=table["TableDescription"]["LatestStreamArn"],
        FunctionName=app.function("reader"),
        StartingPosition="TRIM_HORIZON",
    )
    app.dynamodb.put_item(TableName="usage", Item={"id": {"S": "before"}})
    assert "before" in str(app.events_in("seen"))
    app = cluster.restart()
    app.dynamodb.put_item(TableName="usage", Item={"id": {"S": "after"}})
    assert [it["dynamodb"]["Keys"]["id"]["S"] for it in app.events_in("seen")] == ["after"]


def test_data_that_looks_like_a_marker_of_the_saved_state_stays_data(cluster):
    app = cluster.up(*WITH_MINISTACK)
    app.table("usage")
    item = {"id": {"S": "17"}, "__bytes__": {"B": b"\xff"}, "__scoped__": {"BOOL": True}}
    app.dynamodb.put_item(TableName="usage", Item=item)
    variables = {"Variables": {"__bytes__": "dGV4dA=="}}
    app.function("reader", Environment=variables)
    app = cluster.restart()
    assert app.dynamodb.scan(TableName="usage")["Items"] == [item]
    assert app.functions.list_functions()["Functions"][0]["Environment"] == variables


def test_a_backup_says_that_it_has_no_tables_and_objects(cluster, tmp_path):
    cluster.up(*WITH_MINISTACK).table("usage")
    cluster.until_saved("usage")
    code, printed = cluster.run("backup", tmp_path / "shop.backup")
    printed = " ".join(printed.split())
    assert code == 0 and "no tables, objects" in printed and str(cluster.state.parent) in printed
