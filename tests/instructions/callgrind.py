"""Reads a profile of callgrind, and attributes its instructions to the layers of a node."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable

LAYERS = {
    "links": r"zonemq_raft::(transport|peer_server|server|replication::(network|append_entries))",
    "apply": r"zonemq_raft::state_machine|openraft::core::sm",
    "log": r"zonemq_wal|zonemq_raft::(storage::(?!entry)|snapshot)",
    "Raft": r"openraft|zonemq_raft::(?!codec|storage::entry)",
    "encryption": r"zonemq_node::(encryption|leader::proposals)",
    "SQS": r"zonemq_(sqs|sns)|zonemq_node::api::service_call",
    "routing": r"zonemq_requests|zonemq_node::(routing|leader|statistics|queue_readings)",
    "HTTP": r"hyper|zonemq_edge|zonemq_node::(endpoints|startup|api|access|policies|metrics)",
}
"""The first pattern that matches the name of a function is its layer."""

OTHER = "other"
"""The scheduler, and everything in a program without symbols."""

MAX_DEPTH = 50


def by_layer(profile: Iterable[str]) -> dict[str, float]:
    """The instructions of each layer. Shared functions, such as `memcpy`, count for callers."""
    pending, callers = parse(profile)
    layers = dict.fromkeys([*reversed(LAYERS), OTHER], 0.0)
    for _ in range(MAX_DEPTH):
        passed_up: dict[str, float] = defaultdict(float)
        for function, count in pending.items():
            layer = next((name for name, it in LAYERS.items() if re.search(it, function)), None)
            total = callers[function].total()
            if layer or not total:
                layers[layer or OTHER] += count
                continue
            for caller, share in callers[function].items():
                passed_up[caller] += count * share / total
        pending = passed_up
    layers[OTHER] += sum(pending.values())
    return layers


def parse(profile: Iterable[str]) -> tuple[dict[str, float], dict[str, Counter[str]]]:
    """The instructions of each function, and what it cost each of its callers.

    The profile must be written without compression of names and positions.
    """
    own: dict[str, float] = defaultdict(float)
    callers: dict[str, Counter[str]] = defaultdict(Counter)
    function, called = "", None
    for line in profile:
        key, _, name = line.rstrip().partition("=")
        if key == "fn":
            function = name
        elif key == "cfn":
            called = name
        elif line[:1].isdigit():
            count = sum(map(int, line.split()[1:]))
            if called is None:
                own[function] += count
            else:
                callers[called][function] += count
            called = None
    return own, callers
