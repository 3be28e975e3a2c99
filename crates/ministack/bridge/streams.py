"""Calls functions with the records of streams.

MiniStack's own reader of tables skips the records that a function reports as failed, and knows no
limit of retries. As in Lambda, a retry begins at the first failed record, and has no newer ones.
"""

import time
from collections.abc import Callable
from typing import Any, NamedTuple

from ministack.core.responses import request_scope

import filters
from client import Json, RefusedError, UnavailableError
from functions import find, is_served
from lines import Lines
from mappings import reads_queue
from outbox import receipts
from patches import Patches, service
from stacks import is_true

PAUSE_SECONDS = 1


class Batch(NamedTuple):
    size: int
    failures: int = 0
    not_before: float = 0


def as_in_lambda(record: Json) -> Json:
    """The record as Lambda passes it, with the names in `userIdentity` in lower camel case."""
    identity = {key[0].lower() + key[1:]: it for key, it in record.get("userIdentity", {}).items()}
    return record | ({"userIdentity": identity} if identity else {})


def why_given_up(mapping: Json, oldest: Json, failures: int) -> str | None:
    age = time.time() - float(oldest["dynamodb"]["ApproximateCreationDateTime"])
    if 0 <= int(mapping.get("MaximumRetryAttempts", -1)) < failures:
        return "RetryAttemptsExhausted"
    is_too_old = 0 <= int(mapping.get("MaximumRecordAgeInSeconds", -1)) < age
    return "MaxRecordAgeExceeded" if is_too_old else None


class Streams:
    def __init__(self, patches: Patches, lines: Lines) -> None:
        self._lines = lines
        # The batches that wait for a retry, by the id of their mapping.
        self._retries: dict[str, Batch] = {}
        patches.replace("services.lambda_svc", "_iter_all_esms")(self._served)
        patches.replace("services.lambda_svc", "_poll_dynamodb_streams")(self._poll)
        patches.replace("services.lambda_svc", "_apply_filter_criteria")(
            lambda _, records, mapping: filters.matching(records, mapping)
        )

    def _served(self, mappings: Callable[[], Any]) -> list[Any]:
        of_streams = (it for it in mappings() if not reads_queue(it[2]))
        return [it for it in of_streams if is_served(it[2], self._lines)]

    def _poll(self, _original: object) -> bool:
        """Returns whether a mapping has advanced."""
        has_advanced = False
        for account, region, mapping in service("lambda_svc")._iter_all_esms():
            if ":dynamodb:" in mapping["EventSourceArn"]:
                with request_scope(account, region):
                    has_advanced |= self._advance(mapping)
        return has_advanced

    def _advance(self, mapping: Json) -> bool:
        lambda_svc, dynamodb = service("lambda_svc"), service("dynamodb")
        key, arn = mapping["UUID"], mapping["EventSourceArn"]
        function, table = find(mapping["FunctionArn"]), arn.partition("/")[2].partition("/")[0]
        positions = lambda_svc._dynamodb_stream_positions
        batch = self._retries.get(key) or Batch(int(mapping.get("BatchSize", 100)))
        is_open = dynamodb._tables.get(table, {}).get("LatestStreamArn") == arn
        if not (function and is_open and batch.not_before <= time.monotonic()):
            return False
        lambda_svc._init_stream_position(key, arn, mapping.get("StartingPosition"))
        start = max(positions[key], dynamodb.stream_start_position(table))
        records = [
            as_in_lambda(it) for it in dynamodb.stream_records_since(table, start, batch.size)
        ]
        self._retries.pop(key, None)
        done = self._call(mapping, function, records, batch.failures)
        positions[key] = start + done
        return done > 0

    def _call(self, mapping: Json, function: Json, records: list[Json], failures: int) -> int:
        """Returns how many of the first records have an outcome. The others get a retry."""
        lambda_svc, key, arn = service("lambda_svc"), mapping["UUID"], mapping["EventSourceArn"]
        if not (matching := filters.matching(records, mapping)):
            return len(records)
        result = lambda_svc._execute_function(function, {"Records": matching})
        mapping["LastProcessingResult"] = (
            "PROBLEM: Function call failed" if result.get("error") else "OK"
        )
        # An entry that names no record fails them all, as an error does.
        failed = [None] if result.get("error") else lambda_svc._batch_item_failures(mapping, result)
        if not failed:
            return len(records)
        numbers = [it["dynamodb"]["SequenceNumber"] for it in records]
        done = min(numbers.index(it) if it in numbers else 0 for it in failed)
        rest, failures = records[done:], 1 if done else failures + 1
        retry = Batch(len(rest), failures, time.monotonic() + PAUSE_SECONDS)
        if result.get("throttle"):
            self._retries[key] = retry._replace(failures=failures - 1)
        elif len(rest) > 1 and is_true(mapping.get("BisectBatchOnFunctionError")):
            self._retries[key] = retry._replace(size=len(rest) // 2, failures=0)
        elif why := why_given_up(mapping, rest[0], failures):
            with receipts(is_quiet=True) as sent:
                lambda_svc._send_ddb_stream_failure_record(
                    mapping, function, rest, arn, result, why
                )
            try:
                sent.confirm()
            except (RefusedError, UnavailableError) as error:
                self._lines.warn_once(f"records of {arn} wait for their destination: {error}")
                self._retries[key] = retry
                return done
            self._lines.warn(f"{len(rest)} records of {arn} are given up: {why}")
            return len(records)
        else:
            self._retries[key] = retry
        return done
