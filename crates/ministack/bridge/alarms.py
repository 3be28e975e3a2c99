"""Evaluates MiniStack's alarms on the metrics of queues, which only zonemq has.

An alarm fires if enough of its last periods breach the threshold. An alarm on high values also
counts the current period, so that a test need not wait for the end of a minute. An alarm on low
values does not, because a sum is low at the beginning of every period.
"""

import operator
import threading
import time
from collections.abc import Callable
from typing import Any, NoReturn

from ministack.core.responses import request_scope

import refusals
from client import Json, RefusedError, UnavailableError, Zonemq
from lines import Lines
from patches import Patches, service
from stacks import Created, ResourceTypes

ALARM, NAMESPACE = "AWS::CloudWatch::Alarm", "AWS/SQS"
# zonemq records the queues this often.
INTERVAL_SECONDS = 5
COMPARISONS = {
    "GreaterThanOrEqualToThreshold": operator.ge,
    "GreaterThanThreshold": operator.gt,
    "LessThanOrEqualToThreshold": operator.le,
    "LessThanThreshold": operator.lt,
}


def state_of_window(alarm: Json, values: list[float]) -> str:
    periods, treatment = int(alarm["EvaluationPeriods"]), alarm.get("TreatMissingData")
    values, breaches = values[-periods:], COMPARISONS[alarm["ComparisonOperator"]]
    breaching = sum(breaches(it, float(alarm["Threshold"])) for it in values)
    missing = periods - len(values) if treatment == "breaching" else 0
    if breaching + missing >= int(alarm.get("DatapointsToAlarm") or periods):
        return "ALARM"
    if breaching < len(values) or treatment == "notBreaching":
        return "OK"
    return str(alarm["StateValue"]) if values or treatment == "ignore" else "INSUFFICIENT_DATA"


def state_of(alarm: Json, complete: list[float], current: list[float]) -> str:
    """An alarm's state, from the complete periods (oldest first) and the current one."""
    if not alarm["ComparisonOperator"].startswith("Greater"):
        return state_of_window(alarm, complete)
    if complete and state_of_window(alarm, complete) == "ALARM":
        return "ALARM"
    return state_of_window(alarm, complete + current)


def as_plain_alarm(properties: Json) -> Json:
    """Rewrites an alarm whose only query is a queue's metric as an alarm on that metric.

    The CDK writes a metric that has a label as a query, and MiniStack evaluates no queries.
    """
    queries = properties.get("Metrics") or []
    stats = [it["MetricStat"] for it in queries if "MetricStat" in it]
    if not any(it["Metric"].get("Namespace") == NAMESPACE for it in stats):
        return properties
    if len(queries) > 1:
        raise ValueError("zonemq has no metric math, so this alarm on a queue would never fire")
    others = {name: it for name, it in properties.items() if name != "Metrics"}
    plain: Json = stats[0]["Metric"] | {"Period": stats[0]["Period"], "Statistic": stats[0]["Stat"]}
    return others | plain


def put_if_known(
    put: Callable[..., Any], form: Json, given: Json, is_cbor: bool, is_json: bool = False
) -> Any:
    cloudwatch = service("cloudwatch")
    try:
        name = (given or {}).get("AlarmName") or cloudwatch._p(form, "AlarmName")
        stored = cloudwatch._alarms.get(name) or cloudwatch._composite_alarms.get(name)
        refusals.check(ALARM, given or form, stored)
        as_plain_alarm(given or {"Metrics": cloudwatch._query_metric_data_queries(form, "Metrics")})
    except ValueError as error:
        return cloudwatch._error("ValidationError", str(error), 400, is_json, is_cbor)
    return put(form, given, is_cbor, is_json)


def notify(original: Callable[..., None], alarm: Json, *change: str) -> None:
    """Notifies with the fields of dimensions in lower case, as AWS does."""
    alarm = as_plain_alarm(alarm) if len(alarm.get("Metrics") or []) == 1 else alarm
    listed = [{"name": it["Name"], "value": it["Value"]} for it in alarm.get("Dimensions") or []]
    original(alarm | {"Dimensions": listed}, *change)


class Alarms:
    def __init__(
        self, patches: Patches, types: ResourceTypes, zonemq: Zonemq, lines: Lines
    ) -> None:
        self._zonemq, self._lines = zonemq, lines
        patches.after_import("services.cloudwatch")(self._start)
        for name in ("_put_metric_alarm", "_put_composite_alarm"):
            patches.replace("services.cloudwatch", name)(put_if_known)
        patches.replace("services.cloudwatch", "_dispatch_alarm_actions")(notify)
        types.around(ALARM)(self._put_of_stack)

    def _put_of_stack(self, properties: Json, proceed: Callable[[Json], Created]) -> Created:
        properties = as_plain_alarm(properties)
        if properties.get("Namespace") == NAMESPACE:
            self._read(properties)
        elif properties.get("Namespace") == "AWS/SNS":
            self._lines.warn("an alarm on a topic is left without data: only queues have metrics")
        return proceed(properties)

    def _start(self, cloudwatch: Any) -> None:
        threading.Thread(target=self._run, args=[cloudwatch], daemon=True).start()

    def _run(self, cloudwatch: Any) -> NoReturn:
        reported: set[str] = set()
        while True:
            time.sleep(INTERVAL_SECONDS)
            failing = set()
            for (account, region, name), alarm in cloudwatch._alarms.all_items():
                try:
                    if (plain := as_plain_alarm(alarm)).get("Namespace") == NAMESPACE:
                        with request_scope(account, region):
                            self._evaluate(cloudwatch, plain)
                except UnavailableError:
                    failing = reported
                    break
                except Exception as error:
                    failing.add(f"the alarm {name} cannot be evaluated: {error}")
            for line in failing - reported:
                self._lines.warn(line)
            reported = failing

    def _evaluate(self, cloudwatch: Any, alarm: Json) -> None:
        complete, current = self._read(alarm)
        state = state_of(alarm, complete, current)
        if state != alarm["StateValue"]:
            reason = (
                f"The last data points were {complete + current}, and the condition is "
                f"{alarm['ComparisonOperator']} {alarm['Threshold']}"
            )
            change = {"AlarmName": alarm["AlarmName"], "StateValue": state, "StateReason": reason}
            cloudwatch._set_alarm_state({}, change, is_cbor=False, is_json=True)

    def _read(self, alarm: Json) -> tuple[list[float], list[float]]:
        """The values of the complete periods, and the value of the current period, if any."""
        period, now = int(alarm["Period"]), int(time.time())
        # A period of several minutes slides by one minute.
        step = min(period, 60)
        end = now - now % step + step
        metric = {it: alarm.get(it) or [] for it in ("Namespace", "MetricName", "Dimensions")}
        statistic = alarm.get("ExtendedStatistic") or alarm["Statistic"]
        query = {
            "Id": "alarm",
            "MetricStat": {"Metric": metric, "Period": period, "Stat": statistic},
        }
        response = self._zonemq.call(
            "cloudwatch",
            "get_metric_data",
            MetricDataQueries=[query],
            StartTime=end - (int(alarm["EvaluationPeriods"]) + 1) * period,
            EndTime=end,
        )
        (result,) = response["MetricDataResults"]
        for message in response.get("Messages", []) + result.get("Messages", []):
            if message["Code"] == "MetricNotOffered":
                raise RefusedError(message["Code"], message["Value"])
        points = sorted(zip(result["Timestamps"], result["Values"], strict=True))
        complete = [value for start, value in points if start.timestamp() + period <= now]
        return complete, [value for _, value in points[len(complete) :]]
