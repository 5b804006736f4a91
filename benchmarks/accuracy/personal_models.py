"""Measure personal models on each client's own new examples, beside the shared model and training alone.

FOLDER has the paths of `benchmarks.accuracy.personal_sets.SETS`. The helps of the benchmarks motion,
sounds and series name the sources of hapt, digits and homes, and benchmarks/README.md those of the tables.
Chem97 and TV16 are mlmRev's and stevedata's, from Rdatasets.
"""

import argparse
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import mean
from tempfile import TemporaryDirectory
from typing import Final

import numpy as np

from benchmarks.accuracy.personal_sets import SETS, Client, Federation, Source, join, load_federation
from benchmarks.tables import add_write_option, markdown, say, show
from edgetrain.common.options import flag
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.scoring.decisions import decide_classes

#: The examples of a new device, for each set whose clients have so many.
NEW_DEVICES: Final = {"wisdm": (20, 100), "HAPT": (20, 100), "houses": (20, 100, 500), "homes": (20, 100, 500)}
#: So many clients are new in turn, in this many groups. Each needs these further examples for its test.
MAX_NEW: Final = 12
GROUPS: Final = 3
MIN_TESTED: Final = 30
#: Each command's time is the least of so many.
TIMINGS: Final = 2


def sum_errors(program: TrainingProgram, weights: Tensors, examples: Examples) -> float:
    """Return the sum of the absolute errors, or 100 for each wrong class."""
    spec = program.spec
    answers = program.infer(weights, examples.x)
    labels = examples.y[spec.y[0].name]
    if spec.kind == "regression":
        return float(np.abs(answers - labels).sum())
    return 100.0 * np.count_nonzero(decide_classes(answers, spec.thresholds, are_logits=True) != labels)


def format_error(error: float) -> str:
    """Return three significant digits."""
    return f"{round(error, -2):,.0f}" if error >= 10_000 else f"{error:#.3g}"


def name_row(name: str, federation: Federation) -> str:
    """Return a set's name with its measure."""
    return f"{name}, {'mean absolute error' if federation.program.spec.kind == 'regression' else 'errors in %'}"


def measure_clients(federation: Federation) -> tuple[list[str], float]:
    """Return a row's cells, and the personal models' error relative to the better of shared and alone."""
    program = federation.program
    shared = federation.network or federation.train_shared()
    totals = np.zeros(3)
    keeping = 0
    for name, client in federation.clients.items():
        alone = federation.train(client.training, stops_early=True)
        made = make_personal_model(
            program, shared, client.training, client.held_out, first=federation.first, alone=alone, client=name
        )
        keeping += made.choice == "shared"
        if client.new.size:
            totals += [sum_errors(program, one, client.new) for one in (shared, alone, made.weights)]
    examples = sum(client.new.size for client in federation.clients.values())
    ratio = 1.0 if totals[2] == totals[:2].min() else totals[2] / totals[:2].min()
    counts = [f"{count:,}" for count in (len(federation.clients), keeping, examples)]
    return [*counts, *map(format_error, totals / examples), f"{ratio:.2f}"], ratio


def divide_new_device(
    program: TrainingProgram, client: Client, sizes: Sequence[int]
) -> tuple[list[Examples], Examples]:
    """Return a new device's examples for each size, and its test set:
    random rows, or in a log the latest of each class and later ones.
    """
    spec = program.spec
    if find_kind(spec) is not LOGS:
        whole = join(*client)
        order = np.random.default_rng(0).permutation(whole.size)
        return [whole.select(np.sort(order[:size])) for size in sizes], whole.select(order[max(sizes) :])
    own = client.training
    classes = own.y[spec.y[0].name] if spec.kind == "classification" else np.zeros(own.size)
    later = [np.count_nonzero(classes[row:] == label) for row, label in enumerate(classes)]
    order = np.argsort(later, kind="stable")
    return [own.select(np.sort(order[:size])) for size in sizes], join(client.held_out, client.new)


def measure_new_devices(federation: Federation, sizes: Sequence[int]) -> Iterator[list[str]]:
    """Yield the cells for each size. The shared model is trained without the devices that are new."""
    program = federation.program
    divided = {name: divide_new_device(program, client, sizes) for name, client in federation.clients.items()}
    names = [name for name, (own, test) in divided.items() if own[-1].size == max(sizes) and test.size >= MIN_TESTED]
    names = np.random.default_rng(0).permutation(names)[:MAX_NEW].tolist()
    totals = np.zeros((len(sizes), 3))
    for group in (names[first::GROUPS] for first in range(GROUPS)):
        shared = federation.train_shared(without=tuple(group))
        for name in group:
            parts, test = divided[name]
            for total, own in zip(totals, parts, strict=True):
                alone = federation.train(own, stops_early=True)
                made = make_personal_model(program, shared, own, has_taken_part=False, alone=alone, client=name)
                total += [sum_errors(program, one, test) for one in (shared, alone, made.weights)]
    examples = sum(divided[name][1].size for name in names)
    for size, total in zip(sizes, totals, strict=True):
        yield [f"{size}", f"{len(names)}", f"{examples:,}", *map(format_error, total / examples)]


def time_simulations(source: Source, folder: Path) -> list[str]:
    """Return the processor seconds of `edgetrain simulate` with baselines, without and with `--personal`,
    and the increase.
    """
    command = [sys.executable, "-m", "edgetrain.cli", "simulate", "--task", "timed", "--baselines"]
    for name, value in {source.form: folder / source.path, "model": source.model, **source.options}.items():
        for one in value if isinstance(value, list) else filter(None, [value]):
            command += [flag(name), str(one)]

    def measure_seconds(*options: str) -> float:
        with TemporaryDirectory() as scratch:
            before = os.times()
            subprocess.run([*command, *options], cwd=scratch, capture_output=True, check=True)
            after = os.times()
        return after.children_user + after.children_system - before.children_user - before.children_system

    plain, personal = np.min([(measure_seconds(), measure_seconds("--personal")) for _ in range(TIMINGS)], 0)
    return [f"{plain:.1f}", f"{personal:.1f}", f"{100 * (personal / plain - 1):.0f} %"]


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.personal_models", description=__doc__)
    parser.add_argument("folder", type=lambda text: Path(text).resolve(), metavar="FOLDER")
    parser.add_argument("--sets", nargs="+", choices=[*SETS], default=[*SETS], metavar="NAME", help="default: all")
    parser.add_argument("--seed", type=int, default=0, help="of the test sets; the settings were chosen with 1")
    parser.add_argument("--time", action="store_true", help="measure the processor time of simulations instead")
    add_write_option(parser, "benchmarks/README.md")
    options = parser.parse_args()
    if options.time:
        rows = [[name, *time_simulations(SETS[name], options.folder)] for name in options.sets]
        head = ["data", "processor seconds", "with `--personal`", "increase"]
        show(markdown(head, rows), "personal time", options.write)
        return
    rows = []
    devices = []
    ratios = defaultdict[str, list[float]](list)
    for name in options.sets:
        federation = load_federation(SETS[name], options.folder, options.seed)
        cells, ratio = measure_clients(federation)
        rows.append([name_row(name, federation), *cells])
        ratios["networks" if SETS[name].is_network else "trees and solved layers"].append(ratio)
        say(" ".join(rows[-1]))
        if name in NEW_DEVICES:
            devices += [
                [name_row(name, federation), *one] for one in measure_new_devices(federation, NEW_DEVICES[name])
            ]
    models = ["shared", "alone", "personal"]
    head = ["data", "clients", "keep the shared model", "new examples", *models, "relative to the better one"]
    rows += [[f"mean of {kind}", *[""] * (len(head) - 2), f"{mean(found):.2f}"] for kind, found in ratios.items()]
    show(markdown(head, rows), "personal models", options.write)
    head = ["data", "its examples", "devices", "test examples", *models]
    show(markdown(head, devices), "new devices", options.write)


if __name__ == "__main__":
    main()
