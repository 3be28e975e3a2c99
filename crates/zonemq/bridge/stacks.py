"""Creates, changes and deletes in zonemq the queues, topics and subscriptions of stacks.

A stack creates them in MiniStack, where they then serve as shadows. Each copy compares them with
what was applied before, so it can be repeated after any failure.
"""

import contextlib
from collections.abc import Iterator
from typing import NamedTuple

from clients import Json, RefusedError
from events import TOPICS_QUEUE
from shadows import SHADOW_TAG, Shadows

# The attributes that are copied, each with the value that takes it back.
QUEUE_ATTRIBUTES = {
    "ContentBasedDeduplication": "false",
    "DeduplicationScope": "queue",
    "DelaySeconds": "0",
    "FifoQueue": "true",
    "FifoThroughputLimit": "perQueue",
    "KmsDataKeyReusePeriodSeconds": "300",
    "KmsMasterKeyId": "",
    "MaximumMessageSize": "1048576",
    "MessageRetentionPeriod": "345600",
    "Policy": "",
    "ReceiveMessageWaitTimeSeconds": "0",
    "RedriveAllowPolicy": "",
    "RedrivePolicy": "",
    "SqsManagedSseEnabled": "true",
    "VisibilityTimeout": "30",
}
TOPIC_ATTRIBUTES = {"DisplayName": "", "Policy": ""}
SUBSCRIPTION_ATTRIBUTES = {
    "FilterPolicy": "",
    "FilterPolicyScope": "MessageAttributes",
    "RawMessageDelivery": "false",
    "RedrivePolicy": "",
    "DeliveryPolicy": "",
}
# zonemq delays and fans out, so MiniStack must not. No template has these values, so they also
# tell that the stack has not set the attribute again.
NO_DELAY = "00"
NO_MATCH = '{"zonemq-bridge": ["delivers instead"]}'


class Resource(NamedTuple):
    attributes: dict[str, str]
    tags: dict[str, str]


def changes(old: Json, new: Json, defaults: Json) -> Json:
    """The attributes to set, in the order of `defaults`."""
    differing = (name for name in defaults if old.get(name) != new.get(name))
    return {name: new.get(name, defaults[name]) for name in differing}


def resource(attributes: Json, wanted: Json, tags: Json) -> Resource:
    """Tags that begin with `aws:` are reserved."""
    return Resource(
        {name: it for name, it in attributes.items() if name in wanted and it},
        {name: it for name, it in tags.items() if not name.startswith("aws:")},
    )


NOTHING = Resource({}, {})


class Stacks:
    """The stacks of one account and region. Only the thread of the mirror uses this."""

    def __init__(self, shadows: Shadows) -> None:
        self._shadows, self._scope = shadows, shadows.scope
        self._zonemq, self._ministack = shadows.zonemq.call, shadows.ministack.call
        self._queues: dict[str, Resource] = {}
        self._topics: dict[str, Resource] = {}
        # Names of queues and ARNs of topics that existed before their stack, and so outlast it.
        self._adopted: set[str] = set()
        # The policies that stacks have given to shadows, by the same keys.
        self._policies: dict[str, str] = {}
        # By their ARNs in MiniStack, each with its ARN in zonemq unless that has refused it.
        self._subscriptions: dict[str, tuple[Resource, str | None]] = {}

    def copy(self) -> bool:
        """Returns whether all stacks were at rest, so that nothing will change by itself."""
        stacks = self._shadows.ministack.pages("cloudformation", "list_stacks", "StackSummaries")
        # A stack with a change set that was never executed stays in review.
        busy = (it["StackStatus"] for it in stacks if it["StackStatus"] != "REVIEW_IN_PROGRESS")
        is_at_rest = not any(status.endswith("IN_PROGRESS") for status in busy)
        self._copy_queues()
        self._copy_topics()
        self._copy_subscriptions()
        return is_at_rest

    def forget_deleted(self) -> None:
        """A queue or topic that a client has deleted belongs to its stack no more."""
        self._queues = {it: self._queues[it] for it in self._queues.keys() & self._shadows.queues}
        self._topics = {it: self._topics[it] for it in self._topics.keys() & self._shadows.topics}
        existing = self._shadows.queues.keys() | self._shadows.topics
        self._adopted &= existing
        self._policies = {it: self._policies[it] for it in self._policies.keys() & existing}

    @contextlib.contextmanager
    def _reporting(self, what: str) -> Iterator[None]:
        try:
            yield
        except RefusedError as error:
            self._shadows.lines.warn(f"{what} of a stack is not applied in zonemq: {error}")

    def _copy_queues(self) -> None:
        present = self._shadows.ministack.queue_names() - {TOPICS_QUEUE}
        wanted = {name: it for name in present if (it := self._read_queue(name))}
        changed = {name: it for name, it in wanted.items() if it != self._queues.get(name)}
        # All exist first, because a redrive policy names another queue.
        for name in changed.keys() - self._queues.keys():
            fifo = {"FifoQueue": "true"} if name.endswith(".fifo") else {}
            with self._reporting(f"the queue {name}"):
                self._create_queue(name, fifo)
        for name, queue in changed.items():
            self._change_queue(name, self._queues.get(name, NOTHING), queue)
            if name not in self._queues:
                self._adopted |= self._shadows.queues.keys() & {name}
                self._shadows.forward_queue(name)
            self._queues[name] = queue
        for name, queue in wanted.items():
            if queue.attributes["DelaySeconds"] != "0":
                url, attributes = self._scope.queue_url(name), {"DelaySeconds": NO_DELAY}
                self._ministack("sqs", "set_queue_attributes", QueueUrl=url, Attributes=attributes)
        for name in self._shadows.queues.keys() - present:
            if name in self._queues and name not in self._adopted:
                with contextlib.suppress(RefusedError):
                    self._zonemq("sqs", "delete_queue", QueueUrl=self._scope.queue_url(name))
            self._queues.pop(name, None)
            self._shadows.forget_queue(name)

    def _read_queue(self, name: str) -> Resource | None:
        """`None` for a shadow."""
        url = self._scope.queue_url(name)
        tags = self._ministack("sqs", "list_queue_tags", QueueUrl=url).get("Tags", {})
        found = self._ministack("sqs", "get_queue_attributes", QueueUrl=url, AttributeNames=["All"])
        attributes = found["Attributes"]
        if SHADOW_TAG in tags:
            if (policy := attributes.get("Policy", "")) != self._policies.get(name, ""):
                with self._reporting(f"the policy of the queue {name}"):
                    change = {"Policy": policy}
                    self._zonemq("sqs", "set_queue_attributes", QueueUrl=url, Attributes=change)
                self._policies[name] = policy
            return None
        if attributes["DelaySeconds"] == NO_DELAY:
            before = self._queues.get(name, NOTHING).attributes
            attributes["DelaySeconds"] = before.get("DelaySeconds", "0")
        return resource(attributes, QUEUE_ATTRIBUTES, tags)

    def _create_queue(self, name: str, attributes: Json) -> None:
        try:
            self._zonemq("sqs", "create_queue", QueueName=name, Attributes=attributes)
        except RefusedError as error:
            if not error.is_conflict:
                raise

    def _change_queue(self, name: str, old: Resource, new: Resource) -> None:
        url = self._scope.queue_url(name)
        attributes = changes(old.attributes, new.attributes, QUEUE_ATTRIBUTES)
        attributes.pop("FifoQueue", None)
        if attributes.get("KmsMasterKeyId"):
            attributes.pop("SqsManagedSseEnabled", None)
        try:
            if attributes:
                self._zonemq("sqs", "set_queue_attributes", QueueUrl=url, Attributes=attributes)
        except RefusedError as error:
            if error.is_missing:
                return
            # One at a time, so that only the refused ones are left out.
            for key, value in attributes.items():
                with self._reporting(f"{key} of the queue {name}"):
                    self._zonemq(
                        "sqs", "set_queue_attributes", QueueUrl=url, Attributes={key: value}
                    )
        with self._reporting(f"a tag of the queue {name}"):
            if removed := sorted(old.tags.keys() - new.tags):
                self._zonemq("sqs", "untag_queue", QueueUrl=url, TagKeys=removed)
            if new.tags:
                self._zonemq("sqs", "tag_queue", QueueUrl=url, Tags=new.tags)

    def _copy_topics(self) -> None:
        present = self._shadows.ministack.topic_arns()
        for arn in present:
            listed = self._ministack("sns", "list_tags_for_resource", ResourceArn=arn)["Tags"]
            tags = {it["Key"]: it.get("Value", "") for it in listed}
            attributes = self._ministack("sns", "get_topic_attributes", TopicArn=arn)["Attributes"]
            # MiniStack's own defaults.
            if "__default_policy_ID" in attributes.get("Policy", ""):
                del attributes["Policy"]
            if SHADOW_TAG in tags:
                self._copy_policy_of_topic(arn, attributes.get("Policy", ""))
                continue
            if attributes.get("DisplayName") == arn.rsplit(":", 1)[1]:
                del attributes["DisplayName"]
            topic = resource(attributes, TOPIC_ATTRIBUTES, tags)
            if topic != self._topics.get(arn):
                with self._reporting(f"the topic {arn}"):
                    self._apply_topic(arn, self._topics.get(arn), topic)
                if arn not in self._topics:
                    self._adopted |= self._shadows.topics & {arn}
                self._shadows.forward_topic(arn)
                self._topics[arn] = topic
        for arn in self._shadows.topics - present:
            if arn in self._topics and arn not in self._adopted:
                self._zonemq("sns", "delete_topic", TopicArn=arn)
            self._topics.pop(arn, None)
            self._shadows.topics.remove(arn)

    def _copy_policy_of_topic(self, arn: str, policy: str) -> None:
        if policy != self._policies.get(arn, ""):
            with self._reporting(f"the policy of the topic {arn}"):
                change = {"AttributeName": "Policy", "AttributeValue": policy}
                self._zonemq("sns", "set_topic_attributes", TopicArn=arn, **change)
            self._policies[arn] = policy

    def _apply_topic(self, arn: str, old: Resource | None, new: Resource) -> None:
        if old is None and arn not in self._shadows.zonemq.topic_arns():
            # MiniStack does not keep this property. With it, publishes work with and without ids.
            fifo = {"FifoTopic": "true", "ContentBasedDeduplication": "true"}
            attributes = fifo if arn.endswith(".fifo") else {}
            self._zonemq("sns", "create_topic", Name=arn.rsplit(":", 1)[1], Attributes=attributes)
        old = old or NOTHING
        for key, value in changes(old.attributes, new.attributes, TOPIC_ATTRIBUTES).items():
            with self._reporting(f"{key} of the topic {arn}"):
                change = {"AttributeName": key, "AttributeValue": value}
                self._zonemq("sns", "set_topic_attributes", TopicArn=arn, **change)
        if removed := sorted(old.tags.keys() - new.tags):
            self._zonemq("sns", "untag_resource", ResourceArn=arn, TagKeys=removed)
        if tags := [{"Key": key, "Value": value} for key, value in new.tags.items()]:
            self._zonemq("sns", "tag_resource", ResourceArn=arn, Tags=tags)

    def _copy_subscriptions(self) -> None:
        """Clients subscribe in zonemq, so those in MiniStack are the bridge's or of stacks."""
        listed = list(self._shadows.ministack.pages("sns", "list_subscriptions", "Subscriptions"))
        own = self._scope.queue_arn(TOPICS_QUEUE)
        # A second stack that names a topic replaces it, without the subscription of the bridge.
        for arn in self._shadows.topics - {
            it["TopicArn"] for it in listed if it["Endpoint"] == own
        }:
            self._shadows.forward_topic(arn)
        present = {it["SubscriptionArn"]: it for it in listed if it["Endpoint"] != own}
        # First, because a replacement can have the same topic and endpoint.
        for arn in self._subscriptions.keys() - present:
            if copy := self._subscriptions[arn][1]:
                with contextlib.suppress(RefusedError):
                    self._zonemq("sns", "unsubscribe", SubscriptionArn=copy)
            del self._subscriptions[arn]
        for arn, subscription in present.items():
            self._copy_subscription(arn, subscription)

    def _copy_subscription(self, arn: str, subscription: Json) -> None:
        old, copy = self._subscriptions.get(arn, (NOTHING, None))
        found = self._ministack("sns", "get_subscription_attributes", SubscriptionArn=arn)
        attributes = found.get("Attributes", {})
        is_silent = attributes.get("FilterPolicy") == NO_MATCH
        if is_silent:
            attributes["FilterPolicy"] = old.attributes.get("FilterPolicy")
        if not attributes.get("FilterPolicy"):
            attributes.pop("FilterPolicyScope", None)
        if attributes.get("RawMessageDelivery") == "false":
            del attributes["RawMessageDelivery"]
        new = resource(attributes, SUBSCRIPTION_ATTRIBUTES, {})
        named = {it: subscription[it] for it in ("TopicArn", "Protocol", "Endpoint")}
        if arn not in self._subscriptions or new != old:
            with self._reporting(f"the subscription of {named['Endpoint']}"):
                copy = copy or self._subscribe(named, new)
                differing = changes(old.attributes, new.attributes, SUBSCRIPTION_ATTRIBUTES)
                # A nested filter needs the scope of the body before it is set.
                if differing.get("FilterPolicyScope") == "MessageBody":
                    differing = {"FilterPolicyScope": "MessageBody"} | differing
                for key, value in differing.items() if arn in self._subscriptions else ():
                    change = {"AttributeName": key, "AttributeValue": value}
                    self._zonemq(
                        "sns", "set_subscription_attributes", SubscriptionArn=copy, **change
                    )
            self._subscriptions[arn] = (new, copy)
        if not is_silent and (copy or named["Protocol"] == "sqs"):
            change = {"AttributeName": "FilterPolicy", "AttributeValue": NO_MATCH}
            self._ministack("sns", "set_subscription_attributes", SubscriptionArn=arn, **change)

    def _subscribe(self, named: Json, new: Resource) -> str:
        subscribed = self._zonemq(
            "sns", "subscribe", **named, Attributes=new.attributes, ReturnSubscriptionArn=True
        )
        return str(subscribed["SubscriptionArn"])
