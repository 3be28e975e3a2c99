"""zonemq's queues and topics in the form of MiniStack's records, for drift, imports and tags."""

import functools
from collections.abc import Callable, Iterable, Iterator, Mapping
from types import MappingProxyType
from typing import Any

from client import Json, RefusedError, Scope, Zonemq, name_in, unless_missing, url_of_queue
from patches import Patches

Record = Mapping[str, Any]


class View(Mapping[str, Record]):
    """A read-only mapping that asks zonemq at each read."""

    def __init__(self, keys: Callable[[], Iterable[str]], read: Callable[[str], Record]) -> None:
        self._keys, self._read = keys, read

    def __getitem__(self, key: str) -> Record:
        with unless_missing():
            return self._read(key)
        raise KeyError(key)

    def __iter__(self) -> Iterator[str]:
        return iter(self._keys())

    def __len__(self) -> int:
        return sum(1 for _ in self)


def frozen(record: Json) -> Record:
    return MappingProxyType(
        {name: frozen(it) if name == "attributes" else it for name, it in record.items()}
    )


def queue(zonemq: Zonemq, url: str) -> Record:
    found = zonemq.call("sqs", "get_queue_attributes", QueueUrl=url, AttributeNames=["All"])
    tags = zonemq.call("sqs", "list_queue_tags", QueueUrl=url).get("Tags", {})
    name, attributes = name_in(url), found["Attributes"]
    is_fifo = name.endswith(".fifo")
    return frozen({"name": name, "is_fifo": is_fifo, "attributes": attributes, "tags": tags})


def topic(zonemq: Zonemq, arn: str) -> Record:
    found = zonemq.call("sns", "get_topic_attributes", Scope.of(arn), TopicArn=arn)
    listed = zonemq.call("sns", "list_tags_for_resource", Scope.of(arn), ResourceArn=arn)["Tags"]
    tags = {it["Key"]: it["Value"] for it in listed}
    return frozen({"name": name_in(arn), "attributes": found["Attributes"], "tags": tags})


def of_queues(zonemq: Zonemq) -> View:
    urls = functools.partial(zonemq.pages, "sqs", "list_queues", "QueueUrls", MaxResults=1000)
    return View(urls, functools.partial(queue, zonemq))


def of_topics(zonemq: Zonemq) -> View:
    return View(
        lambda: (it["TopicArn"] for it in zonemq.pages("sns", "list_topics", "Topics")),
        functools.partial(topic, zonemq),
    )


def of_subscriptions(zonemq: Zonemq) -> View:
    listed = functools.partial(zonemq.pages, "sns", "list_subscriptions", "Subscriptions")
    return View(
        lambda: (it["SubscriptionArn"] for it in listed()),
        lambda arn: zonemq.call(
            "sns", "get_subscription_attributes", Scope.of(arn), SubscriptionArn=arn
        ),
    )


def set_tags(zonemq: Zonemq, arn: str, tags: Mapping[str, str]) -> None:
    if ":sqs:" in arn:
        zonemq.call("sqs", "tag_queue", QueueUrl=url_of_queue(arn), Tags=dict(tags))
    else:
        listed = [{"Key": key, "Value": value} for key, value in tags.items()]
        zonemq.call("sns", "tag_resource", ResourceArn=arn, Tags=listed)


def remove_tags(zonemq: Zonemq, arn: str, keys: Iterable[str]) -> None:
    if ":sqs:" in arn:
        zonemq.call("sqs", "untag_queue", QueueUrl=url_of_queue(arn), TagKeys=list(keys))
    else:
        zonemq.call("sns", "untag_resource", ResourceArn=arn, TagKeys=list(keys))


def install(patches: Patches, zonemq: Zonemq) -> None:
    """Redirects the tagging API to zonemq. No other API writes to these records."""

    @patches.after_import("services.tagging")
    def tag_in_zonemq(tagging: Any) -> None:
        def change(
            apply: Callable[[Zonemq, str, Any], None], _spec: Any, arn: str, tags: Any
        ) -> None:
            try:
                apply(zonemq, arn, tags)
            except RefusedError as error:
                raise tagging._ResourceNotFound(arn) if error.is_missing else error from None

        for service in ("sqs", "sns"):
            tagging._WRITERS[service] = functools.partial(change, set_tags)
            tagging._REMOVERS[service] = functools.partial(change, remove_tags)
