"""Gives each queue and topic of zonemq a namesake in MiniStack, to which its services deliver."""

import contextlib

from clients import Clients, RefusedError, Scope
from events import TOPICS_QUEUE, Forwarder
from lines import Lines

# Queues and topics in MiniStack without this tag are those of stacks.
SHADOW_TAG = "zonemq-shadow"
# Each takes a thread here, and some processor time in MiniStack.
MAX_QUEUES = 1000
COUNTS = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesDelayed"]


class Shadows:
    """The shadows of one account and region. Only the thread of the mirror uses this."""

    def __init__(self, scope: Scope, clients: Clients, lines: Lines) -> None:
        self.scope, self.lines = scope, lines
        self.zonemq, self.ministack = clients.zonemq(scope), clients.ministack(scope)
        self.queues: dict[str, Forwarder] = {}
        self.topics: set[str] = set()
        self._of_topics: Forwarder | None = None
        # Forwarders that may still hold messages, which a reset must drop as well.
        self._retired: dict[str, Forwarder] = {}
        self._has_too_many = False

    def update(self) -> None:
        """Creates the shadows of new queues and topics, and removes those of deleted ones."""
        queues, topics = self.zonemq.queue_names() - {TOPICS_QUEUE}, self.zonemq.topic_arns()
        for name in self.queues.keys() - queues:
            self._remove_queue(name)
        for arn in self.topics - topics:
            self.ministack.call("sns", "delete_topic", TopicArn=arn)
            self.topics.remove(arn)
        new, room = sorted(queues - self.queues.keys()), max(0, MAX_QUEUES - len(self.queues))
        if len(new) > room and not self._has_too_many:
            self._has_too_many = True
            self.lines.warn(f"only {MAX_QUEUES} queues of {self.scope.region} can get events")
        for name in new[:room]:
            self._create_queue(name)
            self.forward_queue(name)
        for arn in topics - self.topics:
            tags = [{"Key": SHADOW_TAG, "Value": ""}]
            self.ministack.call("sns", "create_topic", Name=arn.rsplit(":", 1)[1], Tags=tags)
            self.forward_topic(arn)

    def disable_readers(self) -> None:
        """A function would take events out of a shadow, and get no other message of its queue."""
        listed = self.ministack.pages("lambda", "list_event_source_mappings", "EventSourceMappings")
        for mapping in list(listed):
            queue = mapping.get("EventSourceArn", "")
            if ":sqs:" in queue and mapping["State"] == "Enabled":
                change = {"UUID": mapping["UUID"], "Enabled": False}
                self.ministack.call("lambda", "update_event_source_mapping", **change)
                self.lines.warn(
                    f"the event source mapping of {queue} is disabled, because MiniStack cannot "
                    "read zonemq's queues. Let zonemq call the function: see docs/functions.md"
                )

    def forward_queue(self, name: str) -> None:
        """A running long poll does not notice that a stack has replaced its queue."""
        self.forget_queue(name)
        self.queues[name] = self._forwarder(name)

    def forward_topic(self, arn: str) -> None:
        if not self._of_topics:
            self._create_queue(TOPICS_QUEUE)
            self._of_topics = self._forwarder(TOPICS_QUEUE)
        queue = self.scope.queue_arn(TOPICS_QUEUE)
        self.ministack.call("sns", "subscribe", TopicArn=arn, Protocol="sqs", Endpoint=queue)
        self.topics.add(arn)

    def forget_queue(self, name: str) -> None:
        if forwarder := self.queues.pop(name, None):
            forwarder.retire()
            self._retired[name] = forwarder

    def drop_events(self) -> None:
        """Stops all forwarders. What they hold never reaches zonemq."""
        for forwarder in (*self.queues.values(), *self._retired.values(), self._of_topics):
            if forwarder:
                forwarder.drop()

    def remove_all(self) -> None:
        """Deletes all queues and topics in MiniStack, with the events in them."""
        for arn in self.ministack.topic_arns():
            self.ministack.call("sns", "delete_topic", TopicArn=arn)
        for name in self.ministack.queue_names():
            self._delete_queue(name)

    def _forwarder(self, name: str) -> Forwarder:
        return Forwarder(self.scope, name, (self.zonemq, self.ministack), self.lines)

    def _create_queue(self, name: str) -> None:
        fifo = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
        attributes = fifo if name.endswith(".fifo") else {}
        # A stack may have created it meanwhile, with other attributes.
        with contextlib.suppress(RefusedError):
            self.ministack.call(
                "sqs", "create_queue", QueueName=name, Attributes=attributes, tags={SHADOW_TAG: ""}
            )

    def _remove_queue(self, name: str) -> None:
        url, arn = self.scope.queue_url(name), self.scope.queue_arn(name)
        with contextlib.suppress(RefusedError):
            found = self.ministack.call(
                "sqs", "get_queue_attributes", QueueUrl=url, AttributeNames=COUNTS
            )
            if lost := sum(map(int, found["Attributes"].values())):
                self.lines.warn(f"{lost} events for {arn} are lost: the queue was deleted")
        self._delete_queue(name)
        self.forget_queue(name)

    def _delete_queue(self, name: str) -> None:
        with contextlib.suppress(RefusedError):
            self.ministack.call("sqs", "delete_queue", QueueUrl=self.scope.queue_url(name))
