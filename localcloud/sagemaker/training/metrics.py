"""Extract metrics from a program's output with the regular expressions in MetricDefinitions.

A request for a training job names its metrics, each with an expression whose first group matches the value, such as
`loss=([0-9.]+)`. `job.py` creates a `Metrics` for each job. An `Event` is a line of the job's log: (milliseconds since
1970, text). A `Metric` has its time in seconds.
"""

import math
import re
from collections.abc import Iterable, Mapping, Sequence

from localcloud.functions.logs import Event
from localcloud.sagemaker.training.record import Metric


class Metrics:
    """The last value of each metric. One thread adds lines, and any thread can read."""

    def __init__(self, expressions: Mapping[str, "re.Pattern[str]"], known: Iterable[Metric] = ()) -> None:
        """Take the expressions by their metrics' names. `known` has the job's metrics from before an interruption."""
        self._expressions = expressions
        self._latest = {metric.name: metric for metric in known}

    def read(self, events: Sequence[Event]) -> None:
        """Search log lines for metrics."""
        for name, expression in self._expressions.items():
            for milliseconds, text in events:
                value = _number(expression.search(text))
                if value is not None:
                    # A new dictionary each time, so that readers in other threads need no lock.
                    self._latest = {**self._latest, name: Metric(name, value, milliseconds / 1000)}

    def latest(self) -> tuple[Metric, ...]:
        """Return the metrics in the order of their definitions."""
        latest = self._latest
        return tuple(latest[name] for name in self._expressions if name in latest)


def _number(match: "re.Match[str] | None") -> float | None:
    """Return the first group as a number. Return None without a match, and if the group is not a finite number.

    JSON cannot represent NaN or infinity.
    """
    try:
        value = float(match[1]) if match else math.nan
    except TypeError, ValueError:
        return None
    return value if math.isfinite(value) else None
