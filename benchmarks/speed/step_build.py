"""Time `edgetrain tasks build`, and compare it with Keras's first step:
for `benchmarks.speed.step` and `benchmarks.speed.applications`.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from benchmarks.networks import SIZES
from benchmarks.peers import ROOT
from edgetrain import keys

NETWORKS: Final = Path(__file__).parents[1] / "networks"
#: The columns of a table that `build_cells` fills.
BUILD_HEAD: Final = ("parameters", "program, MB", "build, s", "Keras, s", "build / Keras")


class ProcessFailed(SystemExit):
    """A measured process ended with an error. The message has its output."""


def task_file(name: str, folder: Path) -> Path:
    """Return the task file of a network. For one of LEAF's sizes, it is written into `folder`."""
    if name in SIZES:
        return file_that_calls("benchmarks.networks.leaf", f"model{SIZES[name]}", folder)
    return NETWORKS / f"{name}.py"


def file_that_calls(module: str, call: str, folder: Path) -> Path:
    """Write a task file into `folder` whose model is the result of a call in a module, and return it."""
    file = folder / "network.py"
    file.write_text(f"def model():\n    import {module}\n\n    return {module}.{call}\n")
    return file


def output_of(module: str, *arguments: object, environment: Mapping[str, str] | None = None) -> Any:
    """Run a module in a new process, and return the JSON document that it prints.

    Raises:
        ProcessFailed: it failed.
    """
    words = [module, *map(str, arguments)]
    command = [sys.executable, "-m", *words]
    done = subprocess.run(command, cwd=ROOT, env=environment, check=False, capture_output=True, text=True)
    if done.returncode:
        raise ProcessFailed(
            f"{done.stderr}{done.stdout}benchmarks: `{' '.join(words)}` ended with status {done.returncode}"
        )
    return json.loads(done.stdout)


def build(file: Path, folder: Path) -> dict[str, Any]:
    """Build a task file into `folder`, in a new process with an empty cache and no cloud.

    Return the cost and the program's size.

    Raises:
        ProcessFailed: the build failed.
    """
    with tempfile.TemporaryDirectory(prefix="edgetrain-cache-") as empty:
        environment = {name: value for name, value in os.environ.items() if name != "AWS_ENDPOINT_URL"}
        environment["XDG_CACHE_HOME"] = empty
        options = "--out", folder, "--cloud", "local", "--data-dir", Path(empty, "cloud"), "--json"
        started = time.perf_counter()
        used = _seconds_of_children()
        built = output_of("edgetrain", "tasks", "build", file, *options, environment=environment)
        cost = {"seconds": time.perf_counter() - started, "cpu_seconds": _seconds_of_children() - used}
    return {
        "parameters": built["parameters"],
        "program_bytes": (folder / keys.PROGRAM_FILE).stat().st_size,
        "build": {clock: round(seconds, 2) for clock, seconds in cost.items()},
    }


def compare_build(file: Path, folder: Path) -> dict[str, Any]:
    """Return the result of `build`, the cost of Keras's first step with the same file,
    and the ratio of their processor seconds.

    Raises:
        ProcessFailed: one of them failed.
    """
    built = build(file, folder)
    keras = output_of("benchmarks.speed.step_first", "keras", file)
    return built | {"keras": keras, "ratio_build": round(built["build"]["cpu_seconds"] / keras["cpu_seconds"], 3)}


def build_cells(row: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the result of `compare_build` as the cells below `BUILD_HEAD`."""
    seconds = (f"{row[kind]['cpu_seconds']:.1f}" for kind in ("build", "keras"))
    return f"{row['parameters']:,}", f"{row['program_bytes'] / 1e6:.1f}", *seconds, f"{row['ratio_build']:.2f}"


def _seconds_of_children() -> float:
    """Return the processor seconds of all child processes that have ended, and of their children."""
    times = os.times()
    return times.children_user + times.children_system
