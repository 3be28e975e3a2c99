"""The queues of stacks, and the policies of queues and topics."""

import threading
from collections.abc import Callable

from client import Json, Scope, Zonemq, name_in, unless_missing
from patches import Patches
from stacks import (
    PROVISIONERS,
    Created,
    ResourceTypes,
    as_text,
    attributes_in,
    changes,
    generated_name,
    is_true,
    tags_in,
    update_tags,
)

MAX_NAME_CHARACTERS = 80
DEFAULTS = {
    "ContentBasedDeduplication": "false",
    "DeduplicationScope": "queue",
    "DelaySeconds": "0",
    "FifoThroughputLimit": "perQueue",
    "KmsDataKeyReusePeriodSeconds": "300",
    "MaximumMessageSize": "1048576",
    "MessageRetentionPeriod": "345600",
    "ReceiveMessageWaitTimeSeconds": "0",
    "SqsManagedSseEnabled": "true",
    "VisibilityTimeout": "30",
}
# All other properties are attributes that an update can change. zonemq refuses unknown ones.
FIXED = ("QueueName", "FifoQueue", "Tags")


def queue_resource(url: str, arn: str) -> Created:
    return url, {"Arn": arn, "QueueName": name_in(url), "QueueUrl": url}


class Queues:
    def __init__(self, zonemq: Zonemq) -> None:
        self._zonemq = zonemq
        # Two stacks must not both find a name free.
        self._create_lock = threading.Lock()
        # The ARNs of a scope differ only in the name, and a call for each would slow a stack down.
        self._arn_prefixes: dict[Scope, str] = {}

    def create(self, logical_id: str, properties: Json, stack: str) -> Created:
        is_fifo = is_true(properties.get("FifoQueue"))
        if "FifoQueue" in properties and not is_fifo:
            raise ValueError("Unknown Attribute FifoQueue: leave it out for a standard queue")
        name = properties.get("QueueName") or generated_name(
            stack, logical_id, MAX_NAME_CHARACTERS, is_fifo=is_fifo
        )
        attributes = attributes_in(properties, FIXED) | ({"FifoQueue": "true"} if is_fifo else {})
        with self._create_lock:
            # CreateQueue succeeds for an existing queue with the same attributes. A generated name
            # is random, so no queue has it.
            if properties.get("QueueName"):
                with unless_missing():
                    self._zonemq.call("sqs", "get_queue_url", QueueName=name)
                    raise ValueError(f"A queue with the name {name} already exists")
            given: Json = {"Attributes": attributes, "tags": tags_in(properties)}
            created = self._zonemq.call("sqs", "create_queue", QueueName=name, **given)
        if prefix := self._arn_prefixes.get(Scope.current()):
            return queue_resource(created["QueueUrl"], prefix + name)
        adopted = self.adopt(created)
        self._arn_prefixes[Scope.current()] = adopted[1]["Arn"].removesuffix(name)
        return adopted

    def adopt(self, identifier: Json) -> Created:
        url = identifier["QueueUrl"]
        found = self._zonemq.call(
            "sqs", "get_queue_attributes", QueueUrl=url, AttributeNames=["QueueArn"]
        )
        return queue_resource(url, found["Attributes"]["QueueArn"])

    def update(self, url: str, old: Json, new: Json, _stack: str) -> Created:
        attributes = changes(attributes_in(old, FIXED), attributes_in(new, FIXED), DEFAULTS)
        if "KmsMasterKeyId" in attributes and "SqsManagedSseEnabled" not in new:
            # By default, a queue has exactly one of the two kinds of encryption.
            attributes["SqsManagedSseEnabled"] = as_text(not attributes["KmsMasterKeyId"])
        if attributes:
            self._zonemq.call("sqs", "set_queue_attributes", QueueUrl=url, Attributes=attributes)
        updated = self.adopt({"QueueUrl": url})
        update_tags(self._zonemq, updated[1]["Arn"], old, new)
        return updated

    def delete(self, url: str, _properties: Json) -> None:
        with unless_missing():
            self._zonemq.call("sqs", "delete_queue", QueueUrl=url)


class Policies:
    """A policy for the queues or topics that the property `member` names."""

    def __init__(self, member: str, set_policy: Callable[[str, str], object]) -> None:
        self._member, self._set_policy = member, set_policy

    def _targets(self, properties: Json) -> list[str]:
        named = properties[self._member]
        return [named] if isinstance(named, str) else list(named)

    def create(self, logical_id: str, properties: Json, stack: str) -> Created:
        physical_id = generated_name(stack, logical_id, MAX_NAME_CHARACTERS)
        return self.update(physical_id, {self._member: []}, properties, stack)

    def update(self, physical_id: str, old: Json, new: Json, _stack: str) -> Created:
        for target in self._targets(new):
            self._set_policy(target, as_text(new["PolicyDocument"]))
        # The URLs of one queue can differ in their hosts.
        kept = {name_in(it) for it in self._targets(new)}
        dropped = [it for it in self._targets(old) if name_in(it) not in kept]
        self.delete(physical_id, {self._member: dropped})
        return physical_id, {"Id": physical_id}

    def delete(self, _physical_id: str, properties: Json) -> None:
        for target in self._targets(properties):
            with unless_missing():
                self._set_policy(target, "")


def install(patches: Patches, types: ResourceTypes, zonemq: Zonemq) -> None:
    @patches.replace(PROVISIONERS, "_replacing_change")
    def is_replaced(original: Callable[..., bool], kind: str, old: Json, new: Json) -> bool:
        """Treats `FifoQueue: false` in a saved stack as absent, so its removal keeps the queue."""
        is_standard = not any(is_true(it.get("FifoQueue")) for it in (old, new))
        same = {"FifoQueue": None} if is_standard else {}
        return original(kind, old | same, new | same)

    def set_queue_policy(url: str, policy: str) -> None:
        zonemq.call("sqs", "set_queue_attributes", QueueUrl=url, Attributes={"Policy": policy})

    def set_topic_policy(arn: str, policy: str) -> None:
        change = {"AttributeName": "Policy", "AttributeValue": policy}
        zonemq.call("sns", "set_topic_attributes", Scope.of(arn), TopicArn=arn, **change)

    types.replace("AWS::SQS::Queue", Queues(zonemq), ("QueueName", "FifoQueue"))
    types.replace("AWS::SQS::QueuePolicy", Policies("Queues", set_queue_policy))
    types.replace("AWS::SQS::QueueInlinePolicy", Policies("Queue", set_queue_policy))
    types.replace("AWS::SNS::TopicPolicy", Policies("Topics", set_topic_policy))
    types.replace("AWS::SNS::TopicInlinePolicy", Policies("TopicArn", set_topic_policy))
