"""The database of a service that pays money out, and the switch for its bugs: see docs/chaos.md."""

import os
import sqlite3
from pathlib import Path

BUGS = ["deletes-first", "check-then-act", "no-outbox", "new-key", "counts-twice", "seen-first"]
BUG = os.environ.get("BUG", "")
"""The bug that the service has. Without one, it pays each payout exactly once."""
if BUG and BUG not in BUGS:
    raise SystemExit(f"BUG must be one of {', '.join(BUGS)}")

SCHEMA = """
BEGIN IMMEDIATE;
CREATE TABLE IF NOT EXISTS payouts (id TEXT PRIMARY KEY, cents INTEGER, is_sent INTEGER DEFAULT 0);
CREATE TABLE IF NOT EXISTS payments (key TEXT UNIQUE, payout TEXT, cents INTEGER);
CREATE TABLE IF NOT EXISTS seen (key TEXT PRIMARY KEY);
CREATE TABLE IF NOT EXISTS total AS SELECT 0 AS cents;
COMMIT;
"""


def connect() -> sqlite3.Connection:
    """Opens the database in the folder that zonemq creates for each run."""
    database = sqlite3.connect(Path(os.environ["ZONEMQ_RUN_DIR"]) / "ledger.db", timeout=60)
    database.executescript(SCHEMA)
    return database


def audit() -> list[str]:
    """Lists what is wrong in the books."""
    database = connect()
    counts = database.execute(
        "SELECT id, (SELECT count(*) FROM payments WHERE payout = id) FROM payouts"
    )
    faults = [f"{payout} was paid {times} times" for payout, times in counts if times != 1]
    counted, paid = database.execute(
        "SELECT cents, (SELECT coalesce(sum(cents), 0) FROM payments) FROM total"
    ).fetchone()
    if counted != paid:
        faults.append(f"the total is {counted} cents, but {paid} were paid")
    return faults
