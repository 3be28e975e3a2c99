"""Stacks keep the data of tables and buckets, as on AWS."""

import pytest
from application import resource, table

ITEM = {"id": {"S": "17"}}
REPLICA = {"Region": "us-east-1"}
KINDS = {"Table": {}, "GlobalTable": {"Replicas": [REPLICA]}}
TAGS = [{"Key": "team", "Value": "shop"}]


@pytest.fixture(params=KINDS)
def orders(request):
    """Makes a table of either kind."""
    return lambda **given: table(request.param, **KINDS[request.param], **given)


def filled(app, definition):
    """Deploys a table, writes an item, and returns the table's name."""
    name = app.deploy({"Orders": definition}, Outputs={"It": {"Value": {"Ref": "Orders"}}})["It"]
    app.dynamodb.put_item(TableName=name, Item=ITEM)
    return name


def contents(app):
    names = app.dynamodb.list_tables()["TableNames"]
    return {it: app.dynamodb.scan(TableName=it)["Items"] for it in names}


def fails_to_destroy(app):
    app.cloudformation.delete_stack(StackName="shop")
    assert app.at_rest("shop")["StackStatus"] == "DELETE_FAILED"
    return app.reasons("shop")


def test_a_retained_table_keeps_its_items_when_its_stack_is_deployed_again(app, orders):
    name = filled(app, retained := orders() | {"DeletionPolicy": "Retain"})
    app.destroy()
    app.deploy({"Orders": retained})
    assert (found := contents(app)).pop(name) == [ITEM] and list(found.values()) == [[]]


def test_the_name_of_an_existing_table_fails_the_stack(server, app, orders):
    app.table("orders")
    app.dynamodb.put_item(TableName="orders", Item=ITEM)
    assert "already exists" in app.fails_to_deploy({"Orders": orders(TableName="orders")})
    app.destroy()
    assert contents(app) == {"orders": [ITEM]} and server.new_warnings()


@pytest.mark.parametrize("policy", ["Retain", "Delete"])
def test_a_new_key_makes_a_new_table_and_the_policy_decides_on_the_old_one(app, orders, policy):
    name = filled(app, orders() | {"UpdateReplacePolicy": policy})
    app.deploy({"Orders": orders(key="sku") | {"UpdateReplacePolicy": policy}}, "update")
    found = contents(app)
    assert found.pop(name, None) == ([ITEM] if policy == "Retain" else None)
    assert list(found.values()) == [[]]


def test_a_failed_update_leaves_the_table_that_it_would_have_replaced(server, app, orders):
    name = filled(app, orders())
    refused = resource("SQS::Queue", DelaySeconds=-1) | {"DependsOn": "Orders"}
    app.fails_to_deploy({"Orders": orders(key="sku"), "Refused": refused}, "update")
    assert contents(app) == {name: [ITEM]} and server.new_warnings()


def test_an_update_keeps_a_table_with_a_generated_name(app):
    tagged = table("GlobalTable", Replicas=[REPLICA | {"Tags": TAGS}])
    name = filled(app, table("GlobalTable", Replicas=[REPLICA]))
    app.deploy({"Orders": tagged}, "update")
    assert contents(app) == {name: [ITEM]}


@pytest.mark.parametrize(
    "protected",
    [
        table(DeletionProtectionEnabled=True),
        table("GlobalTable", Replicas=[REPLICA | {"DeletionProtectionEnabled": True}]),
    ],
)
def test_a_protected_table_fails_the_deletion_of_its_stack(server, app, protected):
    name = filled(app, protected)
    assert "protected against deletion" in fails_to_destroy(app)
    assert contents(app) == {name: [ITEM]} and server.new_warnings()


@pytest.mark.parametrize("settings", [{}, {"VersioningConfiguration": {"Status": "Enabled"}}])
def test_a_full_bucket_fails_the_deletion_of_its_stack_unless_the_cdk_would_empty_it(
    server, app, settings
):
    def photos(**more):
        return {"Photos": resource("S3::Bucket", BucketName="photos", **settings, **more)}

    for tags in ([{"Key": "aws-cdk:auto-delete-objects", "Value": "true"}], TAGS):
        app.deploy(photos(Tags=tags))
        assert app.keys_of("photos") == set()
        app.s3.put_object(Bucket="photos", Key="shoes.jpg", Body=b"picture")
        if tags != TAGS:
            app.destroy()
    assert "not empty" in fails_to_destroy(app)
    assert app.keys_of("photos") == {"shoes.jpg"} and server.new_warnings()
