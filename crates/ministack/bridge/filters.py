"""The filters of event source mappings and pipes, which follow the rules of EventBridge.

A record that matches no filter is gone for good. So a pattern that is not valid, and would match
nothing, is refused. If an earlier release has saved one, its mapping or pipe is paused.
"""

import contextlib
import json

from client import Json
from patches import service


def patterns_in(settings: Json) -> list[str]:
    filters = (settings.get("FilterCriteria") or {}).get("Filters") or []
    return [it.get("Pattern") or "" for it in filters]


def mistake_in(settings: Json) -> str | None:
    for pattern in patterns_in(settings):
        why = service("eventbridge")._event_pattern_error(pattern) if pattern else "it is empty"
        if why:
            return f"Invalid filter pattern definition: {why}"
    return None


def matching(records: list[Json], mapping: Json) -> list[Json]:
    if not (patterns := patterns_in(mapping)):
        return records
    matches = service("eventbridge").matches_document
    decoded = ((record, as_document(record)) for record in records)
    return [record for record, it in decoded if any(matches(pattern, it) for pattern in patterns)]


def remarks(records: list[Json], kept: list[Json]) -> Json:
    """The remarks for a trigger: the positions of the records that were not kept."""
    handles = {it["receiptHandle"] for it in kept}
    return {"filtered": [at for at, it in enumerate(records) if it["receiptHandle"] not in handles]}


def as_document(record: Json) -> Json:
    """The record as patterns see it, with a JSON object or list as its body parsed."""
    if "kinesis" in record:
        return dict(service("lambda_svc")._kinesis_record_for_match(record))
    with contextlib.suppress(KeyError, ValueError, RecursionError):
        if isinstance(body := json.loads(record["body"]), dict | list):
            return record | {"body": body}
    return record
