"""Checks that MiniStack has the exact version, whose private names the adapters replace.

zonemq also runs this file alone, with that version as its argument, before it changes a cluster.
"""

import importlib.metadata
import sys


def mismatch(pinned: str) -> str | None:
    """Names the installed version, unless it is the pinned one."""
    try:
        found = importlib.metadata.version("ministack")
    except importlib.metadata.PackageNotFoundError:
        found = "none"
    return None if found == pinned else f"MiniStack has the version {found}"


if __name__ == "__main__":
    sys.exit(mismatch(sys.argv[1]))
