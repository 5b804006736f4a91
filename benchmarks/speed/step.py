"""Compare Edgetrain with TensorFlow and PyTorch: a training step on one core and on all cores,
and the build before the first step.

    python -m benchmarks.speed.step [--sizes 118k 1.7M 6.6M] [--networks resnet8 ...] [--settings] [--rounds 5] [--fresh
    3] [--json] [--write]

All clients do the same, in turns: load the global weights, do up to 10 steps of plain SGD with 20 examples,
return the weights. A ratio is the median of the rounds' ratios: of processor time on one core,
and of elapsed time on all cores, which needs an idle machine. The build's ratio compares the processor time of
`edgetrain tasks build` with that of Keras to the end of its first step, both in new processes.

`--sizes`, `--networks` and `--settings` select what is measured. Without them it is everything.
The first run installs PyTorch into a separate environment. With `EDGETRAIN_ENGINE=litert` the program runs in LiteRT.
`taskset` limits the cores. Linux only.
"""

import argparse
import json
import os
import platform
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from importlib import metadata
from pathlib import Path
from typing import Any

from benchmarks.networks import DENSE, FILES, GROUPS, NAMES, SIZES, STEPS
from benchmarks.peers import PEERS, python_of
from benchmarks.speed import step_settings
from benchmarks.speed.step_build import ProcessFailed, build, compare_build, output_of, task_file
from benchmarks.speed.step_figures import ALL, ONE, medians, step_figures
from benchmarks.speed.step_peak import Peak
from benchmarks.speed.step_report import tables
from benchmarks.speed.step_turns import Turn, Work, Worker, alternately, on_cores, worker
from benchmarks.tables import add_write_option


@contextmanager
def started_workers(cores: set[int]) -> Iterator[dict[str, Worker]]:
    """Yield the workers by name, in the order in which they load a network: the first writes the examples."""
    pythons = {"tensorflow": Path(sys.executable), "torch": python_of("torch"), "program": Path(sys.executable)}
    with ExitStack() as stack:
        started = [
            stack.enter_context(worker(f"{kind} {name}", [python, "-m", f"benchmarks.speed.step_{kind}"], chosen))
            for kind, python in pythons.items()
            for name, chosen in ((ONE, {min(cores)}), (ALL, cores))
        ]
        yield {one.name: one for one in started}


def compare_steps(workers: Mapping[str, Worker], work: Work, rounds: int) -> dict[str, Any]:
    """Let the clients of all workers take turns with a built network, and return its figures.

    Raises:
        SystemExit: PyTorch's twin is another network, or Edgetrain's results differ between turns.
    """
    turns: dict[str, Turn] = {}
    facts = {}
    for name, one in workers.items():
        clients, facts[name] = one.load(work)
        turns |= clients
    keras, twin, program = (facts[f"{kind} {ONE}"] for kind in ("tensorflow", "torch", "program"))
    if twin["trainable"] != keras["trainable"]:
        raise SystemExit(
            f"the PyTorch twin of {work.name} has {twin['trainable']:,} trainable parameters: "
            f"expected {keras['trainable']:,}, as in Keras"
        )
    times = alternately(turns, rounds)
    if len(workers[f"program {ONE}"].digests | workers[f"program {ALL}"].digests) != 1:
        raise SystemExit(f"the weights of {work.name} differ between turns: expected the same bytes on any cores")
    return {**program, "multiply_adds": keras["multiply_adds"], **step_figures(times, work.steps)}


def measure(name: str, workers: Mapping[str, Worker], rounds: int, fresh: int) -> dict[str, Any]:
    """Build a network, and return its figures. `fresh` is the number of new processes whose first step is measured."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-step-") as folder:
        file = task_file(name, Path(folder))
        row = {"network": name, **compare_build(file, Path(folder))}
        row |= compare_steps(workers, Work(name, str(file), folder, STEPS[name]), rounds)
        if fresh:
            row["first_step"] = medians(
                [output_of("benchmarks.speed.step_first", "program", folder) for _ in range(fresh)]
            )
    return row | {"load": round(os.getloadavg()[0], 2)}


def measure_settings(core: int) -> list[dict[str, Any]]:
    """Return the figures for the client settings."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-step-") as folder:
        build(task_file(DENSE, Path(folder)), Path(folder))
        with on_cores({core}):
            return step_settings.compare_settings(Path(folder))


def read_arguments(given: Sequence[str] | None = None) -> argparse.Namespace:
    """Return the arguments. `names` has the selected networks, in the order of the tables."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sizes", nargs="+", default=[], choices=(*SIZES, "lstm"), help="measure these LEAF networks")
    parser.add_argument(
        "--networks",
        nargs="+",
        default=[],
        choices=(*GROUPS, *FILES),
        metavar="NAME",
        help="measure these groups or files of benchmarks/networks: %(choices)s",
    )
    parser.add_argument("--settings", action="store_true", help="compare optimizers and other settings with plain SGD")
    parser.add_argument("--rounds", type=int, default=5, help="turns of each client with each network")
    parser.add_argument("--fresh", type=int, default=3, help="processes whose first step is measured, for each size")
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args(given)
    if arguments.rounds < 1 or arguments.fresh < 0:
        parser.error("--rounds: expected at least 1; --fresh: expected at least 0")
    if not (arguments.sizes or arguments.networks or arguments.settings):
        arguments.sizes = list(SIZES)
        arguments.networks = list(GROUPS)
        arguments.settings = True
    chosen = {name for entry in (*arguments.sizes, *arguments.networks) for name in GROUPS.get(entry, (entry,))}
    arguments.names = [name for name in NAMES if name in chosen]
    return arguments


def main() -> None:
    """Measure and print. With `--write`, the page gets each network's rows as soon as they are measured."""
    arguments = read_arguments()
    cores = os.sched_getaffinity(0)
    peak = Peak()
    failed = []
    versions = {name: metadata.version(name) for name in ("ai-edge-litert", "keras", "numpy")}
    document: dict[str, Any] = {
        "benchmark": "step",
        "machine": platform.machine(),
        "python": platform.python_version(),
        "cores": len(cores),
        "load_before": round(os.getloadavg()[0], 2),
        "versions": versions | {"torch": dict(pin.split("==") for pin in PEERS["torch"])["torch"]},
        "results": [],
        "settings": [],
    }

    def record(part: str, rows: list[dict[str, Any]]) -> None:
        peak.measure()
        document["peak_multiply_adds"] = round(peak.best)
        document[part] += rows
        for table in tables(document) if arguments.write else ():
            table.write(arguments.write)

    if arguments.settings:
        sys.stderr.write("benchmarks: client settings\n")
        record("settings", measure_settings(min(cores)))
    with ExitStack() as stack:
        workers = stack.enter_context(started_workers(cores)) if arguments.names else {}
        for name in arguments.names:
            sys.stderr.write(f"benchmarks: {name}\n")
            try:
                record("results", [measure(name, workers, arguments.rounds, arguments.fresh if name in SIZES else 0)])
            except ProcessFailed as error:
                sys.stderr.write(f"{error}\n")
                failed.append(name)
    print(json.dumps(document, indent=2) if arguments.json else "\n\n".join(map(str, tables(document))))
    if failed:
        raise SystemExit(f"benchmarks: not measured because of the errors above: {', '.join(failed)}")


if __name__ == "__main__":
    main()
