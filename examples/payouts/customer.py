"""A customer of the service. Run as a program, it asks for payouts, and then audits the books."""

import os
import subprocess
import time
import urllib.request
import uuid

import ledger

URL = f"http://127.0.0.1:{os.environ.get('ZONEMQ_PORT_WEB', '5000')}/payouts"
COUNT = int(os.environ.get("PAYOUTS", "3"))
RETRY_SECONDS = 120


def ask_for(payout: str, cents: int) -> None:
    """Repeats the request until it is accepted, since the service may be restarting."""
    request = urllib.request.Request(f"{URL}/{payout}", str(cents).encode(), method="PUT")
    deadline = time.monotonic() + RETRY_SECONDS
    while True:
        try:
            urllib.request.urlopen(request, timeout=RETRY_SECONDS).close()
            return
        except OSError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def ask_and_audit() -> list[str]:
    """Returns what is wrong in the books once the service has finished its work."""
    for number in range(COUNT):
        ask_for(f"payout-{uuid.uuid4().hex[:8]}", 100 + number)
    subprocess.run(["zonemq", "wait"], check=True)
    return ledger.audit()


if __name__ == "__main__":
    faults = ask_and_audit()
    print("\n".join(faults) or "Each payout was paid once.")
    raise SystemExit(bool(faults))
