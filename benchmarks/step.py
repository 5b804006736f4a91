"""Compare a client's work on 200 examples in Edgetrain's training program and in TensorFlow's cached step.

    python -m benchmarks.step [--sizes 118k 1.7M 6.6M lstm] [--rounds 15] [--fresh 5] [--json]

Both do the same: load the global weights, do 10 steps of plain SGD with 20 examples, return the weights; on one thread, in one process,
alternately. The ratio is the median of the rounds' ratios, by elapsed time and by CPU time, which hardly depends on the machine's other
load. `first step` is the cost for a short-lived client: from the start of a new process to the end of its first step, with the peak of its
resident memory, as the median of several processes. Linux only.

With `EDGETRAIN_ENGINE=litert` the program runs in LiteRT.
"""

import argparse
import json
import os
import platform
import statistics
import subprocess
import sys
import tempfile
from importlib import metadata
from pathlib import Path
from typing import Any, Final

from benchmarks.peers import ROOT
from benchmarks.step_methods import LSTM, SIZES
from benchmarks.tables import Table, add_write_option

#: Targets (the ratio to TensorFlow's time).
AIMS: Final[dict[str, float | None]] = {"118k": 0.45, "1.7M": 0.45, "6.6M": 0.45, LSTM: None}
KINDS: Final = ("program", "tensorflow")


def child(*arguments: str) -> dict[str, Any]:
    """Run one measurement in a new process."""
    command = [sys.executable, "-m", "benchmarks.step_methods", *arguments]
    # On some processors TensorFlow does not enable oneDNN by default, and is then twice as slow.
    best = {"TF_CPP_MIN_LOG_LEVEL": "3", "TF_ENABLE_ONEDNN_OPTS": "1"}
    environment = {**os.environ, **best, "OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1"}
    done = subprocess.run(command, cwd=ROOT, env=environment, check=True, capture_output=True, text=True)
    measured: dict[str, Any] = json.loads(done.stdout)
    return measured


def measure(size: str, rounds: int, fresh: int) -> dict[str, Any]:
    """Return all figures for one size."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-step-") as folder:
        built = child("build", size, folder)
        compared = child("compare", size, folder, str(rounds))
        first: dict[str, list[dict[str, Any]]] = {kind: [] for kind in KINDS}
        for _ in range(fresh):
            for kind in KINDS:
                first[kind].append(child("first-step", size, folder, kind))
    seconds, cpu = compared["seconds"], compared["cpu_seconds"]
    return {
        "size": size,
        **built,
        "ratio": ratio(seconds),
        "ratio_cpu": ratio(cpu),
        "ratio_quartiles": [round(value, 3) for value in statistics.quantiles(paired(seconds), n=4)[::2]],
        "aim": AIMS[size],
        "milliseconds": {kind: round(1000 * statistics.median(seconds[kind]), 1) for kind in KINDS},
        "weights_apart": compared["weights_apart"],
        "first_step": {kind: summary(runs) for kind, runs in first.items()},
    }


def paired(seconds: dict[str, list[float]]) -> list[float]:
    """Return the ratio of the program's time to TensorFlow's in each round."""
    return [ours / theirs for ours, theirs in zip(seconds["program"], seconds["tensorflow"], strict=True)]


def ratio(seconds: dict[str, list[float]]) -> float:
    """Return the median of the rounds' ratios."""
    return round(statistics.median(paired(seconds)), 3)


def summary(runs: list[dict[str, Any]]) -> dict[str, float]:
    """Return medians over several new processes."""
    return {
        "seconds": round(statistics.median(run["seconds"] for run in runs), 2),
        "peak_mb": round(statistics.median(run["peak_mb"] for run in runs), 0),
    }


def show(document: dict[str, Any], page: Path | None) -> None:
    """Print the figures as a table."""
    table = Table(
        "step", "parameters", "program / TensorFlow", "quartiles", "by CPU time", "aim", "ms", "first step s", "peak MB"
    )
    for row in document["results"]:
        first, ms = row["first_step"], row["milliseconds"]
        pairs = (f"{first['program'][key]:g} / {first['tensorflow'][key]:g}" for key in ("seconds", "peak_mb"))
        table.add_row(
            f"{row['parameters']:,}",
            f"{row['ratio']:.2f}",
            " - ".join(f"{value:.2f}" for value in row["ratio_quartiles"]),
            f"{row['ratio_cpu']:.2f}",
            "" if row["aim"] is None else f"<= {row['aim']}",
            f"{ms['program']:g} / {ms['tensorflow']:g}",
            *pairs,
        )
    table.show(page)


def main() -> None:
    """Read the arguments, measure, and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sizes", nargs="+", default=list(SIZES), choices=(*SIZES, LSTM))
    parser.add_argument("--rounds", type=int, default=15, help="of 200 examples each (at least 2)")
    parser.add_argument("--fresh", type=int, default=5, help="processes whose first step is measured, for each kind")
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    if arguments.rounds < 2 or arguments.fresh < 1:
        parser.error("--rounds: expected at least 2; --fresh: expected at least 1")
    core = min(os.sched_getaffinity(0))
    os.sched_setaffinity(0, {core})  # children inherit it
    results = []
    for size in arguments.sizes:
        sys.stderr.write(f"benchmarks: {size} parameters\n")
        results.append(measure(size, arguments.rounds, arguments.fresh))
    versions = {name: metadata.version(name) for name in ("ai-edge-litert", "keras", "numpy")}
    machine = {"machine": platform.machine(), "python": platform.python_version(), "load": round(os.getloadavg()[0], 2)}
    document = {"benchmark": "step", **machine, "cores": 1, "versions": versions, "results": results}
    if arguments.json:
        print(json.dumps(document, indent=2))
    else:
        show(document, arguments.write)


if __name__ == "__main__":
    main()
