"""The function for the emulator and SAM. It does what the body of its message says."""

import os
import pathlib
import time


def handle(event, _context):
    match event["Records"][0]["body"]:
        case "raise":
            raise ValueError("no card")
        case "exit":
            os._exit(1)
        case "slow":
            end = time.monotonic() + 280
            while time.monotonic() < end and not pathlib.Path("released").exists():
                time.sleep(0.05)
        case "work":
            time.sleep(0.3)
