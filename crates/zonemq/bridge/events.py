"""Carries the messages of one shadow queue to zonemq, in their order, and each at least once."""

import json
import threading
import time

from clients import Json, RefusedError, Scope, Server, UnavailableError
from lines import Lines

# All shadow topics of a scope feed this queue, which exists only in MiniStack.
TOPICS_QUEUE = "zonemq-bridge-topics"
LONGEST_VISIBILITY_SECONDS = 43_200
RETRY_SECONDS = 0.2
STUCK_SECONDS = 30
# A reset deletes the queues before it tells the bridge. An event that it drops is not lost.
RESET_GRACE_SECONDS = 1


def request_for(message: Json, scope: Scope, queue: str) -> tuple[str, str, Json]:
    """The service, operation and parameters that send or publish a message of a shadow queue."""
    system = message.get("Attributes", {})
    ids = {it: system[it] for it in ("MessageGroupId", "MessageDeduplicationId") if it in system}
    if queue != TOPICS_QUEUE:
        send = {"QueueUrl": scope.queue_url(queue), "MessageBody": message["Body"]}
        if attributes := message.get("MessageAttributes"):
            send["MessageAttributes"] = attributes
        return "sqs", "send_message", send | ids
    envelope = json.loads(message["Body"])
    publish = {it: envelope[it] for it in ("TopicArn", "Subject", "Message") if it in envelope}
    publish["MessageAttributes"] = {
        name: {"DataType": it["Type"], "StringValue": it["Value"]}
        for name, it in envelope.get("MessageAttributes", {}).items()
    }
    return "sns", "publish", publish | ids


class Forwarder:
    """A thread with a long poll. It ends when its shadow queue is gone."""

    def __init__(
        self, scope: Scope, queue: str, servers: tuple[Server, Server], lines: Lines
    ) -> None:
        self._scope, self._queue, self._lines = scope, queue, lines
        self._zonemq, self._ministack = servers
        self._is_retired = False
        self._is_dropped = threading.Event()
        self._sending = threading.Lock()
        threading.Thread(target=self._run, daemon=True).start()

    def retire(self) -> None:
        """Ends it after its current poll."""
        self._is_retired = True

    def drop(self) -> None:
        """Ends it at once. Nothing that it holds reaches zonemq after this has returned."""
        self._is_retired = True
        self._is_dropped.set()
        with self._sending:
            pass

    def _run(self) -> None:
        url = self._scope.queue_url(self._queue)
        while not self._is_retired:
            try:
                messages = self._ministack.call(
                    "sqs",
                    "receive_message",
                    QueueUrl=url,
                    MaxNumberOfMessages=10,
                    WaitTimeSeconds=20,
                    VisibilityTimeout=LONGEST_VISIBILITY_SECONDS,
                    AttributeNames=["All"],
                    MessageAttributeNames=["All"],
                ).get("Messages", [])
                for message in messages:
                    self._deliver(message)
                if messages and not self._is_dropped.is_set():
                    handles = enumerate(it["ReceiptHandle"] for it in messages)
                    entries = [{"Id": str(at), "ReceiptHandle": it} for at, it in handles]
                    self._ministack.call(
                        "sqs", "delete_message_batch", QueueUrl=url, Entries=entries
                    )
            except (RefusedError, UnavailableError):
                # A stack has deleted the queue, and may create it again.
                self._is_dropped.wait(RETRY_SECONDS)

    def _deliver(self, message: Json) -> None:
        service, operation, parameters = request_for(message, self._scope, self._queue)
        target = parameters.get("TopicArn") or self._scope.queue_arn(self._queue)
        stuck_at = time.monotonic() + STUCK_SECONDS
        while True:
            try:
                with self._sending:
                    if not self._is_dropped.is_set():
                        self._zonemq.call(service, operation, **parameters)
                return
            except UnavailableError as error:
                if time.monotonic() > stuck_at:
                    self._lines.warn(f"events for {target} wait, and are tried again: {error}")
                    stuck_at = float("inf")
                self._is_dropped.wait(RETRY_SECONDS)
            except RefusedError as error:
                if not (error.is_missing and self._is_dropped.wait(RESET_GRACE_SECONDS)):
                    self._lines.warn(f"an event for {target} is lost: {error}")
                return
