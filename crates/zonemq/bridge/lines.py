"""Warnings for the user, on standard error."""

import contextlib
import sys
import threading

MAX_CHARACTERS = 600
# After this many lines, only every hundredth is printed, with the count.
MAX_LINES = 1000


class Lines:
    """Prints at a bounded rate. Text can come from clients, so it must not act on a terminal."""

    def __init__(self) -> None:
        self._count = 0
        self._lock = threading.Lock()

    def warn(self, text: str) -> None:
        text = "".join(it if it.isprintable() else repr(it)[1:-1] for it in text[:MAX_CHARACTERS])
        with self._lock:
            self._count += 1
            if self._count > MAX_LINES:
                if self._count % 100:
                    return
                text += f" ({self._count} warnings so far, of which each hundredth is shown now)"
            # The terminal may be closed.
            with contextlib.suppress(OSError):
                print(f"zonemq: warning: {text}", file=sys.stderr, flush=True)
