"""CloudWatch's embedded metric format: log events that contain metrics.

An event counts if it is a JSON object whose `_aws.CloudWatchMetrics` declares some of its members as metrics.
Any other event remains a plain log event.

`function_services.py` passes the log events of functions to `metric_data`, and stores the result as metrics. Each entry
of `CloudWatchMetrics` is a *directive*: a namespace, metrics, and sets of dimensions. It has only their names, and the
values are the event's members with these names:

- `{"_aws": {"Timestamp": 0, "CloudWatchMetrics": [DIRECTIVE]}, "task": "digits", "Seconds": 3}`
- DIRECTIVE: `{"Namespace": "App", "Dimensions": [["task"]], "Metrics": [{"Name": "Seconds"}]}`
"""

import json
import logging
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime
from typing import Any, Final

LOGGER: Final = logging.getLogger(__name__)
#: CloudWatch's limits: values of one metric in an event, and dimensions in a set.
MAX_VALUES: Final = 100
MAX_DIMENSIONS: Final = 30
#: Searched for before a line is parsed as JSON, because that is cheaper.
MARK: Final = '"CloudWatchMetrics"'


def metric_data(events: Iterable[tuple[int, str]]) -> dict[str, list[dict[str, Any]]]:
    """Convert log events (milliseconds since the epoch, text) to the data of PutMetricData by namespace.

    A metric has the `Timestamp` in its event's text, and not the time of the log event. It is in UTC without a time
    zone, as moto, which imitates CloudWatch, expects it.
    """
    data: dict[str, list[dict[str, Any]]] = defaultdict(list)
    for _, text in events:
        if MARK in text:
            for namespace, datum in _of_event(text):
                data[namespace].append(datum)
    return dict(data)


def _of_event(text: str) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the namespace and the datum of each metric in an event. A malformed event gives a warning, and none."""
    try:
        event = json.loads(text)
        metadata = event["_aws"]
        timestamp = datetime.fromtimestamp(metadata["Timestamp"] / 1000, UTC).replace(tzinfo=None)
        metrics = [
            (directive["Namespace"], datum)
            for directive in metadata["CloudWatchMetrics"]
            for datum in _of_directive(event, directive, timestamp)
        ]
    except (ValueError, KeyError, TypeError, AttributeError, OverflowError, OSError) as error:
        LOGGER.warning("a log event in the embedded metric format has no readable metrics: %r", error)
        return
    yield from metrics


def _of_directive(
    event: Mapping[str, Any], directive: Mapping[str, Any], timestamp: datetime
) -> Iterator[dict[str, Any]]:
    """Yield a datum for each set of dimensions and each metric that has a number in the event."""
    # Each set of dimensions gives its own metric. A directive without any gives one metric without dimensions.
    for names in directive.get("Dimensions") or [[]]:
        dimensions = [{"Name": name, "Value": str(event[name])} for name in names[:MAX_DIMENSIONS]]
        for metric in directive["Metrics"]:
            measured = event.get(metric["Name"])
            values: list[Any] = measured if isinstance(measured, list) else [measured]
            numbers = [float(value) for value in values[:MAX_VALUES] if _is_number(value)]
            if numbers:
                yield {
                    "MetricName": metric["Name"],
                    "Dimensions": dimensions,
                    "Timestamp": timestamp,
                    "Unit": metric.get("Unit", "None"),
                    "Values": numbers,
                }


def _is_number(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)
