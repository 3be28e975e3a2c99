"""The SNS topics and subscriptions of CloudFormation stacks."""

import threading
import uuid

from client import Json, RefusedError, Scope, Zonemq, name_in, unless_missing
from stacks import (
    Created,
    ResourceTypes,
    attributes_in,
    changes,
    generated_name,
    is_true,
    tags_in,
    update_tags,
)

MAX_NAME_CHARACTERS = 256
TOPIC_DEFAULTS = {
    "ContentBasedDeduplication": "false",
    "FifoThroughputScope": "Topic",
    "SignatureVersion": "1",
    "TracingConfig": "PassThrough",
}
# The properties of a topic that are not attributes, or cannot change.
NON_ATTRIBUTE_PROPERTIES = (
    "DataProtectionPolicy",
    "DeliveryStatusLogging",
    "FifoTopic",
    "Subscription",
    "Tags",
    "TopicName",
)
SUBSCRIPTION_DEFAULTS = {"FilterPolicyScope": "MessageAttributes", "RawMessageDelivery": "false"}
IDENTITY = ("TopicArn", "Protocol", "Endpoint")
# Only the stacks of earlier releases have these protocols, and they lack the subscriptions.
LEFT_OUT = ("application", "firehose", "sms")


class Subscriptions:
    def __init__(self, zonemq: Zonemq) -> None:
        self._zonemq = zonemq

    def find(self, properties: Json) -> str | None:
        """The ARN of the subscription with this topic, protocol and endpoint."""
        topic = {"at": Scope.of(properties["TopicArn"]), "TopicArn": properties["TopicArn"]}
        listed = self._zonemq.pages("sns", "list_subscriptions_by_topic", "Subscriptions", **topic)
        matching = (it for it in listed if all(it[key] == properties.get(key) for key in IDENTITY))
        # A pending subscription has no ARN, and cannot be deleted.
        arns = (it["SubscriptionArn"] for it in matching)
        return next((it for it in arns if ":" in it), None)

    def create(self, _logical_id: str, properties: Json, _stack: str) -> Created:
        # Subscribe succeeds for an existing subscription, which this stack would later delete.
        if self.find(properties):
            # The message does not name the endpoint, whose URL may have a secret.
            raise ValueError("The subscription of this endpoint already exists")
        arn = self.subscribe(properties)
        return arn, {"Arn": arn}

    def subscribe(self, properties: Json) -> str:
        given = {name: properties.get(name, "") for name in IDENTITY}
        if given["Protocol"] in LEFT_OUT:
            return f"{given['TopicArn']}:{uuid.uuid4()}"
        given["Attributes"] = attributes_in(properties, (*IDENTITY, "Region"))
        at = Scope.of(given["TopicArn"])
        subscribed = self._zonemq.call("sns", "subscribe", at, ReturnSubscriptionArn=True, **given)
        return str(subscribed["SubscriptionArn"])

    def update(self, arn: str, old: Json, new: Json, _stack: str) -> Created:
        before, after = (attributes_in(it, (*IDENTITY, "Region")) for it in (old, new))
        differing = changes(before, after, SUBSCRIPTION_DEFAULTS)
        # A nested filter is valid only while the scope is the body. So the scope is set first if it
        # becomes the body, and otherwise last.
        is_first = differing.get("FilterPolicyScope") == "MessageBody"
        for name in sorted(differing, key=lambda it: (it == "FilterPolicyScope") != is_first):
            change = {"AttributeName": name, "AttributeValue": differing[name]}
            change["SubscriptionArn"] = arn
            try:
                self._zonemq.call("sns", "set_subscription_attributes", Scope.of(arn), **change)
            except RefusedError as error:
                # Earlier releases have also left out subscriptions by mail.
                if not (error.is_missing and old["Protocol"].startswith((*LEFT_OUT, "email"))):
                    raise
        return arn, {"Arn": arn}

    def delete(self, arn: str, _properties: Json) -> None:
        with unless_missing():
            self._zonemq.call("sns", "unsubscribe", Scope.of(arn), SubscriptionArn=arn)


class Topics:
    def __init__(self, zonemq: Zonemq, subscriptions: Subscriptions) -> None:
        self._zonemq, self._subscriptions = zonemq, subscriptions
        # Two stacks must not both find a name free.
        self._creating = threading.Lock()

    def create(self, logical_id: str, properties: Json, stack: str) -> Created:
        is_fifo = is_true(properties.get("FifoTopic"))
        name = properties.get("TopicName") or generated_name(
            stack, logical_id, MAX_NAME_CHARACTERS, is_fifo=is_fifo
        )
        attributes = attributes_in(properties, NON_ATTRIBUTE_PROPERTIES)
        attributes |= {"FifoTopic": "true"} if is_fifo else {}
        tags = [{"Key": key, "Value": value} for key, value in tags_in(properties).items()]
        with self._creating:
            # CreateTopic succeeds for an existing topic with the same attributes.
            existing = self._zonemq.pages("sns", "list_topics", "Topics")
            if any(name_in(it["TopicArn"]) == name for it in existing):
                raise ValueError(f"A topic with the name {name} already exists")
            created = self._zonemq.call(
                "sns", "create_topic", Name=name, Attributes=attributes, Tags=tags
            )
        try:
            self._update_subscriptions(created["TopicArn"], {}, properties)
        except Exception:
            self.delete(created["TopicArn"], properties)
            raise
        return self.adopt(created)

    def adopt(self, identifier: Json) -> Created:
        arn = identifier["TopicArn"]
        return arn, {"TopicArn": arn, "TopicName": name_in(arn)}

    def update(self, arn: str, old: Json, new: Json, _stack: str) -> Created:
        before, after = (attributes_in(it, NON_ATTRIBUTE_PROPERTIES) for it in (old, new))
        for name, value in changes(before, after, TOPIC_DEFAULTS).items():
            change = {"AttributeName": name, "AttributeValue": value}
            self._zonemq.call("sns", "set_topic_attributes", TopicArn=arn, **change)
        update_tags(self._zonemq, arn, old, new)
        self._update_subscriptions(arn, old, new)
        return self.adopt({"TopicArn": arn})

    def _update_subscriptions(self, arn: str, old: Json, new: Json) -> None:
        """Applies the changes of the topic's own property `Subscription`."""
        before, after = (it.get("Subscription") or [] for it in (old, new))
        for added in (it for it in after if it not in before):
            self._subscriptions.subscribe(added | {"TopicArn": arn})
        for dropped in (it for it in before if it not in after):
            if found := self._subscriptions.find(dropped | {"TopicArn": arn}):
                self._subscriptions.delete(found, dropped)

    def delete(self, arn: str, _properties: Json) -> None:
        with unless_missing():
            self._zonemq.call("sns", "delete_topic", TopicArn=arn)


def install(types: ResourceTypes, zonemq: Zonemq) -> None:
    subscriptions = Subscriptions(zonemq)
    types.replace("AWS::SNS::Topic", Topics(zonemq, subscriptions), ("TopicName", "FifoTopic"))
    types.replace("AWS::SNS::Subscription", subscriptions, IDENTITY)
