"""Measure a whole round: the deployed state machine in the embedded cloud,
on the reference work (`benchmarks.round.reference_work`).

    python -m benchmarks.round [--network resnet8] [--rounds 20] [--json]

A round's seconds are from SelectClients to the end of CloseRound in the execution's history:
execution engine, functions, S3, state table, checks and exact sums. Evaluation comes after and is not counted.
Prepared files (deployment, program, data) stay under build/benchmarks/round/ for the next time.
With `--json` there is one line on standard output, everything else goes to standard error.
"""

import time
from importlib import metadata
from pathlib import Path
from typing import Any, Final

from benchmarks.round.federation import init_seconds, play, reference_cloud, task_of
from benchmarks.round.reference_work import HOME, cohorts_of, digest_of, options
from benchmarks.round.reports import report, show
from edgetrain.cloud.logs import log_groups

PACKAGES: Final = ("edgetrain", "ai-edge-litert", "numpy")


def folder_of(file: Path) -> Path:
    """Return the folder for files prepared for this work."""
    return HOME / digest_of(file)[:16]


def measure(file: Path, rounds: int) -> dict[str, Any]:
    """Run the work in `file` and return the figures."""
    began = time.perf_counter()
    cohorts = cohorts_of(file, rounds)
    with reference_cloud(folder_of(file) / "cloud", file) as (connection, federation):
        ready = time.perf_counter() - began
        played = play(connection, federation, cohorts, task_of(file))
        cold = init_seconds(connection, log_groups(connection)["TrainClient"])
    versions = {name: metadata.version(name) for name in PACKAGES}
    return {
        **report("ours", played.seconds, played.metrics, cold or 0.0, versions),
        "ready_seconds": round(ready, 3),
        "whole_seconds": round(time.perf_counter() - began, 3),
    }


def main() -> None:
    """Measure and print."""
    arguments = options("A whole round of the reference work.", rounds=20).parse_args()
    show(measure(arguments.data, arguments.rounds), as_json=arguments.json)
