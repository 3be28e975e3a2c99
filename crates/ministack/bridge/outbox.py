"""The outbox, in which events wait until zonemq has accepted or refused them.

MiniStack emits many events in its event loop, which must not wait for zonemq. So each queue and
topic has a list of waiting events, and a thread while that list is not empty. The events of one
target keep their order, and arrive twice only if a response was lost.
"""

import collections
import contextlib
import contextvars
import itertools
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from typing import NamedTuple

from client import (
    RETRY_SECONDS,
    Call,
    Json,
    RefusedError,
    Scope,
    UnavailableError,
    Zonemq,
    url_of_queue,
)
from lines import Lines

# The limit for the waiting events of all targets together.
MAX_WAITING_BYTES = 256 << 20
STUCK_SECONDS = 30
# A flush gives up if no event has left for this long, which is longer than an election.
FLUSH_SECONDS = 10
# Events normally leave within this time.
USUAL_SECONDS = 2
SQS_BATCH = 10
# For each operation with batches: the parameter for its target, and that for a batch's entries.
BATCHES = {
    "send_message": ("QueueUrl", "Entries"),
    "publish": ("TopicArn", "PublishBatchRequestEntries"),
}
# A reset deletes the queues before it tells the bridge. So an event for a missing queue waits this
# long for the news of a reset, before it is reported as lost.
RESET_GRACE_SECONDS = 1

# The ARNs of the dead-letter queue of the target that is being served, and of its rule.
DEAD_LETTER_QUEUE = contextvars.ContextVar[str | None]("dead-letter queue", default=None)
RULE = contextvars.ContextVar[str | None]("rule", default=None)
# The number of resets before the call that causes an event, if another thread emits it later.
RESETS_AT_CAUSE = contextvars.ContextVar[int | None]("resets at the cause", default=None)

Sender = Callable[[Call], Json]
# The outcome of an event: `None` if zonemq has taken the event, and else the reason.
Receipt = Future[RefusedError | UnavailableError | None]


class Receipts(list[Receipt]):
    # A thread that has copied the context can post events later, for which nothing waits.
    is_open = True
    # Whether the caller reports a refusal itself, so that the outbox prints no warning.
    is_quiet = False

    def confirm(self) -> None:
        """Waits until zonemq has the events. Raises the reason if not, unless that was printed."""
        for error in (it.result() for it in self):
            if error and (self.is_quiet or isinstance(error, UnavailableError)):
                raise error


RECEIPTS = contextvars.ContextVar[Receipts | None]("receipts", default=None)


class Event(NamedTuple):
    call: Call
    sender: Sender
    receipt: Receipt
    # Set if a caller waits for this event. That caller keeps the event's cause until then.
    awaited_by: Receipts | None
    dead_letter_queue: str | None
    rule: str | None
    resets: int
    posted: float
    size: int


@contextlib.contextmanager
def receipts(*, is_quiet: bool = False) -> Iterator[Receipts]:
    """Collects the receipts of all events that are posted inside the `with` block."""
    token = RECEIPTS.set(collected := Receipts())
    collected.is_quiet = is_quiet
    try:
        yield collected
    finally:
        collected.is_open = False
        RECEIPTS.reset(token)


def escaped(text: str) -> str:
    """Replaces the characters that SQS does not allow by their escapes in JSON."""
    forbidden = "[\0-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]"
    return re.sub(forbidden, lambda it: f"\\u{ord(it[0]):04x}", text)


def as_batch(events: list[Event]) -> Event | None:
    """One call for several events of a target, if they are messages for a queue or topic."""
    first = events[0]
    scope, service, operation, _ = first.call
    if len(events) == 1 or not all(
        it.call.operation in BATCHES
        and not it.call.is_of_deployment()
        and (it.call.scope, it.call.operation, it.resets) == (scope, operation, first.resets)
        for it in events
    ):
        return None
    target, member = BATCHES[operation]
    entries = [it.call.parameters | {"Id": str(number)} for number, it in enumerate(events)]
    (name, *_) = [it.pop(target, None) for it in entries]
    parameters = {target: name, member: entries}
    return first._replace(call=Call(scope, service, f"{operation}_batch", parameters))


class Outbox:
    def __init__(self, zonemq: Zonemq, lines: Lines) -> None:
        self._zonemq, self._lines = zonemq, lines
        self.resets = 0
        self._waiting: dict[str, collections.deque[Event]] = {}
        self._waiting_bytes = 0
        self._last_progress = 0.0
        self._open_sends = 0
        self._announced_threads = 0
        self._changed = threading.Condition()

    def send(self, queue_arn: str, body: str, **parameters: object) -> None:
        message = {"QueueUrl": url_of_queue(queue_arn), "MessageBody": body, **parameters}
        self.post(queue_arn, Call(Scope.of(queue_arn), "sqs", "send_message", message))

    def publish(self, topic_arn: str, message: str, subject: str = "", **others: object) -> None:
        parameters = {"TopicArn": topic_arn, "Message": message, **others}
        parameters |= {"Subject": subject} if subject else {}
        self.post(topic_arn, Call(Scope.of(topic_arn), "sns", "publish", parameters))

    def post(self, target: str, call: Call, sender: Sender | None = None) -> Receipt:
        """Queues an event without waiting. All events of a target must have the same sender."""
        at_cause, size, receipt = RESETS_AT_CAUSE.get(), len(str(call)), Receipt()
        # A running future cannot be cancelled by a caller that stops waiting.
        receipt.set_running_or_notify_cancel()
        with self._changed:
            if at_cause not in (None, self.resets):
                receipt.set_result(None)
                return receipt
            if (awaited_by := RECEIPTS.get()) is not None and awaited_by.is_open:
                awaited_by.append(receipt)
            else:
                awaited_by = None
            if self._waiting_bytes + size > MAX_WAITING_BYTES:
                receipt.set_result(error := UnavailableError("too many events wait for zonemq"))
                if not awaited_by:
                    self._lines.warn(f"an event for {target} is lost: {error}")
                return receipt
            self._waiting_bytes += size
            if target not in self._waiting:
                self._waiting[target] = collections.deque()
                threading.Thread(target=self._drain, args=[target], daemon=True).start()
            origin = DEAD_LETTER_QUEUE.get(), RULE.get(), self.resets, time.monotonic(), size
            self._waiting[target].append(
                Event(call, sender or self._zonemq.attempt, receipt, awaited_by, *origin)
            )
        return receipt

    def announce(self, threads: int) -> None:
        """Counts the threads that are about to post events, so that a flush waits for them."""
        with self._changed:
            self._announced_threads += threads
            self._changed.notify_all()

    def reset(self) -> None:
        """Drops all waiting events. When this returns, none of them can reach zonemq any more."""
        with self._changed:
            self.resets += 1
            self._changed.notify_all()
            self._changed.wait_for(lambda: self._open_sends == 0)

    def flush(self) -> None:
        """Waits until the outbox is empty, or has made no progress for `FLUSH_SECONDS`."""
        with self._changed:
            self._last_progress = time.monotonic()
            while self._waiting or self._announced_threads:
                if (remaining := self._last_progress + FLUSH_SECONDS - time.monotonic()) <= 0:
                    break
                self._changed.wait(remaining)

    def catch_up(self) -> None:
        """Waits a moment until zonemq has the events so far, even while others keep coming."""
        with self._changed:
            self._changed.wait_for(lambda: not self._announced_threads, FLUSH_SECONDS)
            newest = [it[-1].receipt for it in self._waiting.values()]
        wait(newest, USUAL_SECONDS)

    @contextlib.contextmanager
    def unsent(self) -> Iterator[list[tuple[str, Event]]]:
        """The targets and events that only the outbox has. None is added inside the block."""
        with self._changed:
            waiting = ((to, it) for to, events in self._waiting.items() for it in events)
            current = ((to, it) for to, it in waiting if it.resets == self.resets)
            yield [(to, it) for to, it in current if not (it.awaited_by or it.receipt.done())]

    def _drain(self, target: str) -> None:
        with self._changed:
            events = self._waiting[target]
        while True:
            with self._changed:
                oldest = list(itertools.islice(events, SQS_BATCH))
            for event in self._send_together(oldest):
                event.receipt.set_result(self._deliver(target, event))
            with self._changed:
                self._waiting_bytes -= sum(events.popleft().size for _ in oldest)
                self._last_progress = time.monotonic()
                if not events:
                    del self._waiting[target]
                    self._changed.notify_all()
                    return

    def _send_together(self, events: list[Event]) -> list[Event]:
        """Tries one batch. Returns the events that are left, which get their errors one by one."""
        try:
            response = self._send_unless_reset(batch) if (batch := as_batch(events)) else {}
        except (UnavailableError, RefusedError):
            return events
        for sent in response.get("Successful", []):
            events[int(sent["Id"])].receipt.set_result(None)
        return [it for it in events if not it.receipt.done()]

    def _deliver(self, target: str, event: Event) -> RefusedError | None:
        stuck_at = time.monotonic() + STUCK_SECONDS
        while True:
            try:
                self._send_unless_reset(event)
                return None
            except UnavailableError as error:
                if time.monotonic() > stuck_at:
                    self._lines.warn(f"events for {target} wait, and are tried again: {error}")
                    stuck_at = float("inf")
                self._is_reset_within(event, RETRY_SECONDS)
            except RefusedError as error:
                if event.awaited_by and event.awaited_by.is_quiet:
                    return error
                grace = event.posted + RESET_GRACE_SECONDS - time.monotonic()
                if self._is_reset_within(event, grace if error.is_missing else 0):
                    return None
                self._give_up(target, event, error)
                return error

    def _send_unless_reset(self, event: Event) -> Json:
        with self._changed:
            if event.resets != self.resets:
                return {}
            self._open_sends += 1
        try:
            return event.sender(event.call)
        finally:
            with self._changed:
                self._open_sends -= 1
                self._changed.notify_all()

    def _is_reset_within(self, event: Event, seconds: float) -> bool:
        with self._changed:
            return self._changed.wait_for(lambda: event.resets != self.resets, max(seconds, 0))

    def _give_up(self, target: str, event: Event, error: RefusedError) -> None:
        if not event.dead_letter_queue:
            self._lines.warn(f"an event for {target} is lost: {error}")
            return
        self._lines.warn(f"an event for {target} goes to its dead-letter queue: {error}")
        parameters = event.call.parameters
        reasons = {"TARGET_ARN": target, "ERROR_CODE": error.code, "ERROR_MESSAGE": str(error)}
        if event.rule:
            code = "NO_PERMISSIONS" if error.status == 403 else "INVALID_PARAMETER"
            code = "NO_RESOURCE" if error.is_missing else code
            reasons |= {"RULE_ARN": event.rule, "ERROR_CODE": code}
        RESETS_AT_CAUSE.set(event.resets)
        self.send(
            event.dead_letter_queue,
            escaped(parameters.get("MessageBody") or parameters.get("Message") or str(parameters)),
            MessageAttributes={
                name: {"DataType": "String", "StringValue": escaped(it)}
                for name, it in reasons.items()
            },
        )
