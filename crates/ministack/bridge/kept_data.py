"""Keeps CloudFormation stacks from destroying data, as AWS does.

A stack cannot overwrite an existing table, delete a protected table, or delete a non-empty bucket.
"""

import functools
from collections.abc import Callable
from typing import Any

from client import Json
from patches import Patches, service
from stacks import PROVISIONERS, Created, generated_name, is_true

MAX_NAME_CHARACTERS = 255
KEYS = ("KeySchema", "LocalSecondaryIndexes")
# The CDK gives this tag to the buckets that its custom resource would empty.
AUTO_DELETE_TAG = "aws-cdk:auto-delete-objects"


def create_table(create: Callable[..., Created], logical_id: str, new: Json, stack: str) -> Created:
    name = new.get("TableName") or generated_name(stack, logical_id, MAX_NAME_CHARACTERS)
    if name in service("dynamodb")._tables:
        raise ValueError(f"A table with the name {name} already exists")
    return create(logical_id, new | {"TableName": name}, stack)


def update_table(update: Callable[..., Created], name: str, old: Json, new: Json, *at: str) -> Any:
    """Keeps a table's generated name. MiniStack would generate another, and replace the table."""
    if "TableName" in old | new:
        return update(name, old, new, *at)
    if any(old.get(it) != new.get(it) for it in KEYS):
        stack, logical_id, *_ = *at, "Table"
        return service("cloudformation.provisioners")._ddb_create(logical_id, new, stack)
    return update(name, old | {"TableName": name}, new | {"TableName": name}, *at)


def delete_table(delete: Callable[..., None], name: str, properties: Json) -> None:
    """Refuses to delete a protected table. A global table has this setting in each replica."""
    settings = [service("dynamodb")._tables.get(name, {}), *properties.get("Replicas", [])]
    if settings[0] and any(is_true(it.get("DeletionProtectionEnabled")) for it in settings):
        raise ValueError(f"The table {name} is protected against deletion")
    delete(name, properties)


def delete_bucket(delete: Callable[..., None], name: str, properties: Json) -> None:
    s3 = service("s3")
    if name in s3._buckets and AUTO_DELETE_TAG in [
        it["Key"] for it in properties.get("Tags") or []
    ]:
        s3._buckets[name]["objects"].clear()
        for key in [it for it in s3._object_versions if it[0] == name]:
            del s3._object_versions[key]
    # This also removes its files, from which the next start would restore it.
    if s3._delete_bucket(name)[0] not in (204, 404):
        raise ValueError(f"The bucket {name} is not empty, or has access points")
    delete(name, properties)


def install(patches: Patches) -> None:
    guards: Json = {"create": create_table, "update": update_table, "delete": delete_table}
    for step, guard in guards.items():
        patches.replace(PROVISIONERS, f"_ddb_{step}")(guard)

    @patches.after_import(PROVISIONERS)
    def register(provisioners: Any) -> None:
        """Puts the patched functions into MiniStack's table of handlers.

        That table was filled before the patches. The handlers of global tables look the functions
        up by name, and need no change.
        """
        handlers = provisioners._RESOURCE_HANDLERS
        handlers["AWS::DynamoDB::Table"] |= {
            it: getattr(provisioners, f"_ddb_{it}") for it in guards
        }
        bucket = handlers["AWS::S3::Bucket"]
        bucket["delete"] = functools.partial(delete_bucket, bucket["delete"])
