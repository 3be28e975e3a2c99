"""The messages that triggers have posted, and whose calls have not ended."""

import contextlib
import threading
from collections.abc import Iterator

from client import Call, Json, RefusedError, Scope, UnavailableError, Zonemq, url_of_queue
from outbox import SQS_BATCH


class OpenMessages:
    def __init__(self, zonemq: Zonemq, is_stopping: threading.Event) -> None:
        self._zonemq, self._is_stopping = zonemq, is_stopping
        self._calls: dict[int, list[Json]] = {}

    @contextlib.contextmanager
    def during_call(self, records: list[Json]) -> Iterator[None]:
        self._calls[id(records)] = records
        try:
            yield
        finally:
            # The triggers have stopped first, so nothing deletes these messages any more.
            if not self._is_stopping.is_set():
                del self._calls[id(records)]

    def release(self) -> None:
        """Makes all open messages visible, so that they are delivered soon after the next start."""
        for records in list(self._calls.values()):
            self._release(records)

    def _release(self, records: list[Json]) -> None:
        queue = records[0]["eventSourceARN"]
        entries = [
            {"Id": str(at), "ReceiptHandle": it["receiptHandle"], "VisibilityTimeout": 0}
            for at, it in enumerate(records)
        ]
        for at in range(0, len(entries), SQS_BATCH):
            batch = {"QueueUrl": url_of_queue(queue), "Entries": entries[at : at + SQS_BATCH]}
            with contextlib.suppress(RefusedError, UnavailableError):
                self._zonemq.attempt(
                    Call(Scope.of(queue), "sqs", "change_message_visibility_batch", batch)
                )
