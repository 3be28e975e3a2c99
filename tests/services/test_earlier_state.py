"""The state of MiniStack that an earlier release has saved opens whole, and its stack works."""

import copy
import datetime
import json
import shutil
import tarfile

import pytest
from application import filtered, resource
from earlier_state import ARCHIVES, IGNORED, ITEM, ROLE, ignored, shop
from harness import fetch

ALL_RELEASES = pytest.mark.parametrize("release", ["0.7.0", "0.8.0"])
LENIENT_RELEASE = pytest.mark.parametrize("release", ["0.7.0"])
IGNORING_RELEASE = pytest.mark.parametrize("release", ["0.8.0-ignored"])


@pytest.fixture
def app(cluster, release):
    # The recorded ports can be in use, so the recorded cluster gets the ports of a new one.
    cluster.up("--zones=a")
    assert cluster.run("down")[0] == 0
    new = json.loads((file := cluster.data / "cluster.json").read_text())
    shutil.rmtree(cluster.data)
    with tarfile.open(ARCHIVES / f"ministack-{release}.tar.gz") as archive:
        archive.extractall(cluster.data.parent, filter="tar")
    ports = {it: new[it] for it in ("nodes", "regional")}
    file.write_text(json.dumps(json.loads(file.read_text()) | ports))
    return cluster.up()


def table_of(app):
    (name,) = app.dynamodb.list_tables()["TableNames"]
    return name


def use(app, text):
    """Sends the text along each path through the stack."""
    app.dynamodb.put_item(TableName=table_of(app), Item={"id": {"S": text}})
    app.s3.put_object(Bucket="photos", Key=text, Body=b"")
    app.sns.publish(**app.sns.list_topics()["Topics"][0], Message=text)
    app.sqs.send_message(QueueUrl=app.url("work"), MessageBody=f'{{"kind":"paid","{text}":1}}')
    events = app.events_in("seen", 4) + app.events_in("piped")
    assert [text in str(it) for it in events] == [True] * 5


@ALL_RELEASES
def test_its_stack_works_is_updated_and_is_destroyed(cluster, app, release):
    assert app.dynamodb.scan(TableName=table_of(app))["Items"] == [ITEM]
    assert app.s3.get_object(Bucket="photos", Key="shoes.jpg")["Body"].read() == b"picture"
    use(app, "first")
    tagged = {"Tags": [{"Key": "team", "Value": "shop"}]}
    changed = dict.fromkeys(("Orders", "Photos", "Reader", "Work"), lambda it: it | tagged)
    app.deploy(shop(release, Pipe=lambda it: it | {"Description": "orders"}, **changed), "update")
    app = cluster.restart()
    assert ITEM in app.dynamodb.scan(TableName=table_of(app))["Items"]
    use(app, "second")
    for key in app.keys_of("photos"):
        app.s3.delete_object(Bucket="photos", Key=key)
    app.destroy()
    assert app.names() == ["due"] and app.dynamodb.list_tables()["TableNames"] == []
    assert app.s3.list_buckets()["Buckets"] == app.functions.list_functions()["Functions"] == []


@ALL_RELEASES
def test_no_schedule_fires_again_and_its_file_is_kept(cluster, app, release):
    # If the recorded schedule fired again, it would do so before this new one.
    soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=3)
    app.scheduler.create_schedule(
        Name="later",
        ScheduleExpression=f"at({soon:%Y-%m-%dT%H:%M:%S})",
        FlexibleTimeWindow={"Mode": "OFF"},
        Target={"Arn": app.queue("due"), "RoleArn": ROLE, "Input": "18"},
    )
    assert app.events_in("due") == [18]
    # Only the file of another version of MiniStack is converted, and needs a copy.
    copies = [it.name for it in cluster.data.glob("ministack/state/state-*.json")]
    assert copies == {"0.7.0": ["state-1.5.33.json"], "0.8.0": []}[release]


@LENIENT_RELEASE
def test_a_filter_that_is_not_valid_drops_nothing_until_it_is_corrected(cluster, app, release):
    app.send("loose", '{"kind": "paid"}')
    app.dynamodb.delete_item(TableName=table_of(app), Key={"id": ITEM["id"]})
    use(app, "first")
    log = (cluster.data / "ministack.log").read_text()
    assert log.count("Invalid filter pattern") == 3 and not app.is_empty("loose")
    removals = filtered({"eventName": ["REMOVE"]})
    corrected = shop(
        release,
        LooseOfQueue=lambda it: it | filtered({"body": {"kind": ["paid"]}}),
        LooseOfStream=lambda it: it | removals,
        LoosePipe=lambda it: it | {"SourceParameters": it["SourceParameters"] | removals},
    )
    app.deploy(corrected, "update")
    events = app.events_in("seen", 2) + app.events_in("piped")
    assert sorted(it.get("eventName", "message") for it in events) == ["REMOVE"] * 2 + ["message"]


@LENIENT_RELEASE
def test_a_queue_keeps_its_messages_when_a_property_that_is_now_refused_is_removed(app, release):
    app.send("piped", "17")
    app.deploy(shop(release, Piped=lambda _: {"QueueName": "piped"}), "update")
    assert app.events_in("piped") == [17]


@LENIENT_RELEASE
def test_a_filter_that_is_not_valid_fails_no_update_while_it_stays(app, release):
    smaller = dict.fromkeys(("LooseOfQueue", "LooseOfStream"), lambda it: it | {"BatchSize": 5})
    app.deploy(shop(release, LoosePipe=lambda it: it | {"Description": "a"}, **smaller), "update")


@IGNORING_RELEASE
def test_a_route_whose_authorizer_was_ignored_is_closed_until_it_is_deployed_again(cluster, app):
    (api,) = app.apigatewayv2.get_apis()["Items"]

    def status(route, **headers):
        return fetch(f"{app.endpoint}/_aws/execute-api/{api['ApiId']}/{route}", b"1", headers)[0]

    assert [status("guarded"), status("guarded", Authorization="right")] == [403, 403]
    assert app.is_empty("work") and status("open") == 200
    app = cluster.restart()
    assert status("guarded", Authorization="right") == 403
    app.deploy(ignored(), "update")
    assert [status("guarded"), status("guarded", Authorization="right")] == [401, 200]


@IGNORING_RELEASE
def test_an_ignored_property_fails_no_update_rollback_or_delete(app):
    tagged = copy.deepcopy(ignored())
    for name in IGNORED:
        tagged[name]["Properties"]["Tags"] = [{"Key": "team", "Value": "shop"}]
    app.deploy(tagged, "update")
    targets = IGNORED["kinesis"]["Properties"]["Targets"]
    app.events.put_targets(Rule="shop", Targets=[targets[0] | {"Input": "17"}])

    mended = copy.deepcopy(tagged)
    for name, it in {"kinesis": "Targets", "sms": "Subscription", "Policy": "Policy"}.items():
        del mended[name]["Properties"][it]
    mended["Last"] = resource("SQS::Queue", DelaySeconds=901) | {"DependsOn": list(tagged)}
    assert "DelaySeconds" in app.fails_to_deploy(mended, "update")
    assert app.events.list_targets_by_rule(Rule="shop")["Targets"][0]["Arn"] == targets[0]["Arn"]
    app.destroy()
