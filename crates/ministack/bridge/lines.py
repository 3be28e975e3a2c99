"""Warnings for the user, on standard error."""

import contextlib
import logging
import sys
import threading

MAX_CHARACTERS = 600
# After this many lines, only every hundredth is printed, with the count.
MAX_LINES = 1000
# Warnings of MiniStack on which no user can act. zonemq keeps MiniStack away from Docker.
NOT_SHOWN = ("cryptography", "unpublished metrics", "falling back")


class Lines(logging.Handler):
    """Prints at a bounded rate. Text can come from clients, so it must not act on a terminal."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self._count = 0
        self._shown: set[str] = set()
        self._count_lock = threading.Lock()

    def emit(self, record: logging.LogRecord) -> None:
        """Shows a record of MiniStack's log."""
        text = record.getMessage()
        if record.exc_info:
            text += f": {record.exc_info[1]!r}"
        if not any(words in text for words in NOT_SHOWN):
            self.warn(f"MiniStack: {text}")

    def warn_once(self, text: str) -> None:
        if text not in self._shown and len(self._shown) < MAX_LINES:
            self._shown.add(text)
            self.warn(text)

    def warn(self, text: str) -> None:
        text = "".join(it if it.isprintable() else repr(it)[1:-1] for it in text[:MAX_CHARACTERS])
        with self._count_lock:
            self._count += 1
            if self._count > MAX_LINES:
                if self._count % 100:
                    return
                text += f" ({self._count} warnings so far, of which each hundredth is shown now)"
            # The terminal may be closed.
            with contextlib.suppress(OSError):
                sys.stderr.write(f"zonemq: warning: {text}\n")
                sys.stderr.flush()
