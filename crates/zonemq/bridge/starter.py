"""Runs MiniStack on an inherited socket, until standard input ends.

MiniStack's own command would listen on the port that it writes into URLs, which is zonemq's.
"""

import asyncio
import os
import signal
import sys
import threading

from hypercorn.asyncio import serve
from hypercorn.config import Config
from ministack import app


def end_with_input() -> None:
    sys.stdin.read()
    os.killpg(os.getpgrp(), signal.SIGKILL)


def main() -> None:
    threading.Thread(target=end_with_input, daemon=True).start()
    # The only patch. zonemq runs the init scripts, and MiniStack has no setting to leave them out.
    if not callable(getattr(app, "_collect_scripts", None)):
        sys.exit("this version would run the init scripts a second time: install the tested one")
    app._collect_scripts = lambda *_: []
    config = Config()
    config.bind = [f"fd://{sys.argv[1]}"]
    config.backlog = 1024
    config.loglevel = "WARNING"
    asyncio.run(serve(app.app, config))


if __name__ == "__main__":
    main()
