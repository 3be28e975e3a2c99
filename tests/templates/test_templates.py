"""The real CDK and SAM deploy an application unchanged, and it works."""

import json
import pathlib
import re
import sys
import urllib.request

import pytest
from application import WITH_MINISTACK, Cluster, Server, eventually, under_with
from harness import fetch
from shop import Shop

SHOP = pathlib.Path(__file__).resolve().with_name("shop.py")


@pytest.mark.parametrize("tool", ["cdk", "sam"])
def test_the_application_is_deployed_works_and_is_updated_and_destroyed(tool, tmp_path):
    with Server(tmp_path) as server:
        shop = Shop(tool, server.endpoint, tmp_path)
        shop.deploy()
        app, outputs = shop.app, shop.outputs
        shop.upload("shoes.jpg")
        assert shop.seen("uploads", 1) == ["1:shoes.jpg"]
        app.sns.publish(TopicArn=outputs["News"], Message="sale")
        assert shop.seen("news", 1) == ["1:sale"]

        orders = enumerate(["first", "second", "broken"])
        entries = [{"Id": str(at), "MessageBody": it, "MessageGroupId": "g"} for at, it in orders]
        app.sqs.send_message_batch(QueueUrl=outputs["Orders"], Entries=entries)
        assert shop.seen("news", 2) == ["1:sale", "1:ALARM"]
        assert shop.seen("orders") == ["1:first", "1:second"]
        (failed,) = (it for it in app.names() if "Failed" in it)
        assert app.attributes(failed)["ApproximateNumberOfMessages"] == "1"

        shop.deploy(release=2)
        assert shop.outputs == outputs
        assert app.attributes(outputs["Uploads"].rpartition("/")[2])["VisibilityTimeout"] == "11"
        shop.upload("hat.jpg")
        assert shop.seen("uploads", 2) == ["1:shoes.jpg", "2:hat.jpg"]

        shop.destroy()
        assert app.names() == [] and "shop" not in shop.stacks()
        assert server.new_warnings() == []


@pytest.mark.parametrize(("tool", "source"), [("sam", "ways.yaml"), ("cdk", "cdk/ways.js")])
def test_an_http_api_and_pipes_are_deployed_work_and_are_updated_and_destroyed(
    tool, source, tmp_path
):
    with Server(tmp_path) as server:
        shop = Shop(tool, server.endpoint, tmp_path, source)
        for release, item in enumerate(["shoes", "hat"], 1):
            shop.deploy(release)
            assert shop.outputs["Url"].startswith(server.endpoint)
            for order in ({"is": "filtered"}, {"item": item}):
                with urllib.request.urlopen(shop.outputs["Url"], json.dumps(order).encode()) as it:
                    assert b"<SequenceNumber>" in it.read()
            order = {"item": item, "group": f"release-{release}", "price": 50}
            assert shop.app.events_in("done") == [{"order": order, "release": release}]
        shop.destroy()
        assert shop.app.names() == shop.app.pipes.list_pipes()["Pipes"] == []
        assert server.new_warnings() == []


def test_each_authorizer_of_sam_guards_the_queue(tmp_path):
    with Server(tmp_path) as server:
        shop = Shop("sam", server.endpoint, tmp_path, "guarded.yaml")
        shop.deploy()
        url = shop.outputs["Url"]
        statuses = {it: fetch(f"{url}/{it}", b"1")[0] for it in ("function", "jwt", "iam")}
        assert statuses == {"function": 401, "jwt": 401, "iam": 403} and shop.app.is_empty("work")
        assert fetch(f"{url}/function", b"1", {"Authorization": "right"})[0] == 200
        assert shop.app.events_in("work") == [["north", "127.0.0.1"]]


def test_the_application_of_the_cdk_is_still_there_after_a_restart(tmp_path):
    with Cluster(tmp_path) as cluster:
        shop = Shop("cdk", cluster.up(*WITH_MINISTACK).endpoint, tmp_path)
        shop.deploy()
        shop.upload("shoes.jpg")
        shop.seen("uploads", 1)
        eventually(shop.is_idle)
        app = cluster.restart()
        shop.upload("hat.jpg")
        assert shop.seen("uploads", 2) == ["1:shoes.jpg", "1:hat.jpg"]
        shop.deploy(release=2)
        shop.upload("coat.jpg")
        assert shop.seen("uploads", 3)[-1] == "2:coat.jpg"
        assert app.keys_of(shop.outputs["Bucket"]) == {"shoes.jpg", "hat.jpg", "coat.jpg"}
        shop.destroy()
        assert app.names() == [] and "shop" not in shop.stacks()


def test_chaos_finds_that_the_handler_is_not_idempotent():
    code, printed = under_with(
        ["--chaos=redelivery,server-error"], sys.executable, SHOP, "sam", "3"
    )
    assert code == 1 and re.search(r"(?m)^redelivery +FAILED", printed), printed
    assert re.search(r"(?m)^server-error +passed", printed), printed


@pytest.mark.parametrize(("zone", "tool"), [("a", "cdk"), ("b", "sam"), ("c", "sam")])
def test_no_upload_is_lost_with_a_zone_and_the_account_counts_each(zone, tool, tmp_path):
    scenario = tmp_path / "zone.toml"
    scenario.write_text(f"fault = [{{ kind = 'kill', target = 'zone:{zone}', at = 2, lasts = 8 }}]")
    command = [sys.executable, SHOP, tool, "120", "--twice"]
    code, printed = under_with(["--scenario", scenario], *command)
    assert code == 0 and "Left behind: no message" in printed and "Nothing was" not in printed, (
        printed
    )
    counts = re.search(r"Messages delivered: (\d+)\..* repeated send: (\d+)\.", printed)
    assert int(counts[1]) - int(counts[2]) == 120, printed
