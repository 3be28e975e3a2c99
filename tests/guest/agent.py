#!/usr/bin/python3
"""Runs in the guest: reads shell scripts from a serial port, and writes back their results.

Each request and each response is one line of JSON. A first line announces that the guest is up.
"""

import json
import pathlib
import subprocess
import sys
import tempfile


def main() -> None:
    """Serves until the guest stops."""
    with pathlib.Path(sys.argv[1]).open("r+b", buffering=0) as port:

        def respond(response: object) -> None:
            rest = json.dumps(response).encode() + b"\n"
            while rest:
                rest = rest[port.write(rest) :]

        respond("ready")
        for request in port:
            # Not a pipe, which a process in the background would keep open.
            with tempfile.TemporaryFile() as output:
                code = subprocess.call(
                    ["bash", "-e", "-o", "pipefail", "-c", json.loads(request)],
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=output,
                )
                output.seek(0)
                respond([code, output.read().decode(errors="replace")])


if __name__ == "__main__":
    main()
