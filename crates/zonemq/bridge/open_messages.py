"""The messages that triggers have posted, and whose calls have not ended."""

import contextlib
import threading
import time
from collections.abc import Iterator
from typing import NoReturn

from call_queues import VISIBILITY_SECONDS
from client import Call, Json, RefusedError, Scope, UnavailableError, Zonemq, url_of_queue
from outbox import SQS_BATCH


class OpenMessages:
    def __init__(self, zonemq: Zonemq, is_stopping: threading.Event) -> None:
        self._zonemq, self._is_stopping = zonemq, is_stopping
        # The records of each call, and whether they stay hidden for as long as it runs.
        self._calls: dict[int, tuple[list[Json], bool]] = {}
        threading.Thread(target=self._keep_hidden, daemon=True).start()

    @contextlib.contextmanager
    def during_call(self, records: list[Json], *, stay_hidden: bool) -> Iterator[None]:
        self._calls[id(records)] = records, stay_hidden
        try:
            yield
        finally:
            # The triggers have stopped first, so nothing deletes these messages any more.
            if not self._is_stopping.is_set():
                del self._calls[id(records)]

    def release(self) -> None:
        """Makes all open messages visible, so that they are delivered soon after the next start."""
        for records, _ in list(self._calls.values()):
            self._hide(records, 0)

    def _keep_hidden(self) -> NoReturn:
        """Renews short visibility timeouts, so that long calls are retried soon after a crash."""
        while True:
            time.sleep(VISIBILITY_SECONDS / 3)
            for records, stay_hidden in list(self._calls.values()):
                if stay_hidden and not self._is_stopping.is_set():
                    self._hide(records, VISIBILITY_SECONDS)

    def _hide(self, records: list[Json], seconds: int) -> None:
        queue = records[0]["eventSourceARN"]
        entries = [
            {"Id": str(at), "ReceiptHandle": it["receiptHandle"], "VisibilityTimeout": seconds}
            for at, it in enumerate(records)
        ]
        for at in range(0, len(entries), SQS_BATCH):
            batch = {"QueueUrl": url_of_queue(queue), "Entries": entries[at : at + SQS_BATCH]}
            with contextlib.suppress(RefusedError, UnavailableError):
                self._zonemq.attempt(
                    Call(Scope.of(queue), "sqs", "change_message_visibility_batch", batch)
                )
