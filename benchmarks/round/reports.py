"""The output of programs that run the reference work: one JSON line."""

import json
import statistics
import sys
from collections.abc import Mapping, Sequence
from typing import Any

#: The first rounds start processes, trace functions and fill caches.
DROPPED = 2


def report(
    peer: str,
    seconds: Sequence[float],
    metrics: Sequence[Mapping[str, float]],
    import_seconds: float,
    versions: Mapping[str, str],
) -> dict[str, Any]:
    """Return the line. `seconds` has the duration of each round, `metrics` (accuracy,
    loss) are those of the model after each.
    """
    return {
        "peer": peer,
        "rounds": len(seconds),
        "seconds_per_round": round(statistics.median(seconds[DROPPED:] or seconds[-1:]), 4),
        "accuracy": round(metrics[-1]["accuracy"], 4),
        "import_seconds": round(import_seconds, 3),
        "loss_round_1": round(metrics[0]["loss"], 5),
        "seconds": [round(value, 4) for value in seconds],
        "versions": dict(versions),
    }


def print_report(*args: Any) -> None:
    """Print the report, as the only output on standard output."""
    sys.stdout.write(json.dumps(report(*args)) + "\n")


def show(measured: Mapping[str, Any], *, as_json: bool) -> None:
    """Print one figure per line, or all as one JSON line."""
    lines = [json.dumps(measured)] if as_json else [f"{name:20} {value}" for name, value in measured.items()]
    sys.stdout.write("\n".join(lines) + "\n")
