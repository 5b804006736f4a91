"""Check the functions that run by the clock. They are found by their rules, and judged by Lambda's own metrics.

A *tick* is a Lambda function that an EventBridge rule calls at a fixed interval. `edgetrain doctor` prints the
findings. `ok`, `warn` and `fail` make one from its subject, its text and any remedy.
"""

from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Any, Final

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.findings import Finding, fail, ok, warn
from edgetrain.cloud.logs import DeployedFunction, LogReader, find_function, list_resources
from edgetrain.doctor.diagnosis import find_error

RULE: Final = "AWS::Events::Rule"
#: A rule's schedule -> the minutes that are examined. Every function that runs by itself has a rule with one of these.
RECENT_MINUTES: Final = {"rate(1 minute)": 15, "rate(1 hour)": 180}


def check_ticks(connection: Connection, now: datetime) -> Iterator[Finding]:
    """Yield a finding for each function of the deployment that a rule calls regularly."""
    events = connection.client("events")
    functions = connection.client("lambda")
    for stack, name in list_resources(connection, RULE):
        if "|" in name:  # a user's rule on another event bus, which has no schedules
            continue
        rule = events.describe_rule(Name=name)
        if rule.get("ScheduleExpression") not in RECENT_MINUTES:
            continue
        for target in events.list_targets_by_rule(Rule=name)["Targets"]:
            if ":function:" in target["Arn"] and (function := find_function(functions, stack, target["Arn"])):
                yield check_tick(connection, rule, function, now)


def check_tick(connection: Connection, rule: dict[str, Any], function: DeployedFunction, now: datetime) -> Finding:
    """Fail if a function's latest calls have errors. Warn of earlier errors, and if it is not called."""
    what = f"tick {function.name}"
    minutes = RECENT_MINUTES[rule["ScheduleExpression"]]
    since = now - timedelta(minutes=minutes)
    period = f"in the last {minutes} minutes"
    calls = _read_counts(connection, function, "Invocations", since, now)
    errors = _read_counts(connection, function, "Errors", since, now)
    if errors:
        # The keys are minutes. The log is searched for the cause from one minute before the last one with an error.
        last_failure = max(errors) - timedelta(minutes=1)
        lines = LogReader(
            connection.client("logs"), {function.name: function.log_group}, since=last_failure.timestamp()
        ).read()
        cause = find_error(line.message for line in lines) or "no error in its log, which its role may not allow"
        count = f"{sum(errors.values())} of {sum(calls.values())} calls {period} have failed"
        remedy = f"read `edgetrain logs {function.name}` (docs/runbook.md#a-function-fails)"
        # There was a call in a later minute than the last error.
        if max(calls, default=since) > max(errors):
            return warn(what, f"it works again, but {count}: {cause}", remedy)
        return fail(what, f"{count}: {cause}", remedy)
    if rule["State"] == "DISABLED":
        return warn(what, "its rule is disabled", f"aws events enable-rule --name {rule['Name']}")
    if calls:
        return ok(what, f"no error {period}")
    if datetime.fromisoformat(function.changed_at) > since:
        return ok(what, "newly deployed, and not called yet")
    return warn(what, f"it has not run {period}", "check whether it is throttled (docs/runbook.md#functions-throttled)")


def _read_counts(
    connection: Connection, function: DeployedFunction, metric: str, since: datetime, now: datetime
) -> dict[datetime, int]:
    """Return minute -> count for one of Lambda's metrics of a function, without the minutes in which it is 0."""
    reply = connection.client("cloudwatch").get_metric_statistics(
        Namespace="AWS/Lambda",
        MetricName=metric,
        Dimensions=[{"Name": "FunctionName", "Value": function.physical_name}],
        StartTime=since,
        # The end is exclusive, so the extra minute includes the current one.
        EndTime=now + timedelta(minutes=1),
        Period=60,
        Statistics=["Sum"],
    )
    return {point["Timestamp"]: int(point["Sum"]) for point in reply["Datapoints"] if point["Sum"]}
