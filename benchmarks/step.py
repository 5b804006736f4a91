"""Compare a client's work on 200 examples in Edgetrain's training program, in TensorFlow's cached step and in PyTorch.

    python -m benchmarks.step [--sizes 118k 1.7M 6.6M lstm] [--networks resnet8 ...] [--settings] [--rounds 15] [--fresh 5] [--json]

All do the same: load the global weights, do 10 steps of plain SGD with 20 examples, return the weights; on one thread of one core,
alternately. A ratio is the median of the rounds' ratios. Processor time hardly depends on the machine's other load. `first step` is the
cost for a short-lived client: from the start of a new process to the end of its first step, with the peak of its resident memory, as the
median of several processes. Linux only.

`--sizes`, `--networks` and `--settings` select what is measured. Without them it is everything except `lstm`. The first run installs
PyTorch into a separate environment. With `EDGETRAIN_ENGINE=litert` the program runs in LiteRT.
"""

import argparse
import json
import os
import platform
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from importlib import metadata
from pathlib import Path
from typing import Any, Final

from benchmarks.networks import DENSE, OTHERS, TUNED
from benchmarks.peers import PEERS, ROOT, python_of
from benchmarks.step_figures import first_step_summary, network_row, settings_rows, shares_of_peak
from benchmarks.step_methods import LSTM, SIZES
from benchmarks.step_peak import Peak
from benchmarks.step_report import show
from benchmarks.tables import add_write_option

KINDS: Final = ("program", "tensorflow")
GROUPS: Final = {"tuned": tuple(TUNED), "others": tuple(OTHERS)}


def child(*arguments: str) -> dict[str, Any]:
    """Run one measurement in a new process.

    Raises:
        SystemExit: it failed.
    """
    command = [sys.executable, "-m", "benchmarks.step_methods", *arguments]
    # On some processors TensorFlow does not enable oneDNN by default, and is then twice as slow.
    best = {"TF_CPP_MIN_LOG_LEVEL": "3", "TF_ENABLE_ONEDNN_OPTS": "1"}
    environment = {**os.environ, **best, "OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1"}
    done = subprocess.run(command, cwd=ROOT, env=environment, check=False, capture_output=True, text=True)
    if done.returncode:
        raise SystemExit(f"{done.stderr}benchmarks: `{' '.join(arguments[:2])}` ended with status {done.returncode}")
    measured: dict[str, Any] = json.loads(done.stdout)
    return measured


def measure(name: str, rounds: int, fresh: int, torch: Path) -> dict[str, Any]:
    """Return the figures for one network. `torch` is the peer's interpreter."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-step-") as folder:
        built = child("build", name, folder)
        row = network_row(name, built, child("compare", name, folder, str(rounds), str(torch)))
        if fresh and "refused" not in built:
            first = [{kind: child("first-step", name, folder, kind) for kind in KINDS} for _ in range(fresh)]
            row["first_step"] = {kind: first_step_summary([runs[kind] for runs in first]) for kind in KINDS}
    return row


def measure_settings(rounds: int) -> list[dict[str, Any]]:
    """Return the figures for the client settings.

    Raises:
        SystemExit: the build refuses their network.
    """
    with tempfile.TemporaryDirectory(prefix="edgetrain-step-") as folder:
        built = child("build", DENSE, folder)
        if "refused" in built:
            raise SystemExit(f"{DENSE} is refused: {built['refused']}")
        cpu = child("settings", DENSE, folder, str(rounds))["cpu_seconds"]
    return [row | {"engine": built["engine"]} for row in settings_rows(cpu)]


def read_arguments(given: Sequence[str] | None = None) -> argparse.Namespace:
    """Return the arguments, with the names of networks in place of groups."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sizes", nargs="+", default=[], choices=(*SIZES, LSTM), help="measure these LEAF networks")
    parser.add_argument(
        "--networks",
        nargs="+",
        default=[],
        choices=(*GROUPS, *TUNED, *OTHERS),
        metavar="NAME",
        help="measure these groups or files of benchmarks/networks: %(choices)s",
    )
    parser.add_argument("--settings", action="store_true", help="compare optimizers and other settings with plain SGD")
    parser.add_argument("--rounds", type=int, default=15, help="of 200 examples each (at least 2)")
    parser.add_argument(
        "--fresh", type=int, default=5, help="processes whose first step is measured, for each kind and each of --sizes"
    )
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args(given)
    if arguments.rounds < 2 or arguments.fresh < 0:
        parser.error("--rounds: expected at least 2; --fresh: expected at least 0")
    if not (arguments.sizes or arguments.networks or arguments.settings):
        arguments.sizes, arguments.networks, arguments.settings = list(SIZES), list(GROUPS), True
    chosen = {name for entry in arguments.networks for name in GROUPS.get(entry, (entry,))}
    arguments.networks = [name for name in (*TUNED, *OTHERS) if name in chosen]
    return arguments


def main() -> None:
    """Read the arguments, measure, and print."""
    arguments = read_arguments()
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})  # children inherit it
    peak, results, settings = Peak(), [], []
    peak.measure()
    for name in (*arguments.sizes, *arguments.networks):
        sys.stderr.write(f"benchmarks: {name}\n")
        fresh = arguments.fresh if name in arguments.sizes else 0
        results.append(measure(name, arguments.rounds, fresh, python_of("torch")))
        peak.measure()
    if arguments.settings:
        sys.stderr.write("benchmarks: client settings\n")
        settings = measure_settings(arguments.rounds)
    versions = {name: metadata.version(name) for name in ("ai-edge-litert", "keras", "numpy")}
    machine = {"machine": platform.machine(), "python": platform.python_version(), "load": round(os.getloadavg()[0], 2)}
    document = {
        "benchmark": "step",
        **machine,
        "cores": 1,
        "versions": versions | {"torch": dict(pin.split("==") for pin in PEERS["torch"])["torch"]},
        "peak_multiply_adds": round(peak.best),
        "results": [row | {"of_peak": shares_of_peak(row, peak.best)} for row in results],
        "settings": settings,
    }
    if arguments.json:
        print(json.dumps(document, indent=2))
    else:
        show(document, arguments.write)


if __name__ == "__main__":
    main()
