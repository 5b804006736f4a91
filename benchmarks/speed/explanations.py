"""Measure the Shapley values of `predict --explain` beside shap's TreeExplainer, on equal trees and rows.

A task is simulated on each table with its defaults. Both sides get its trees without the linear part, the encoded rows
and the same reference row. Their processor time includes preparing the trees. The tables need only numbers as inputs,
because shap's format for trees has no sets of categories.
"""

import argparse
import subprocess
import tempfile
import time
from contextlib import chdir
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np
import pandas as pd

import edgetrain
from benchmarks.peers import python_of
from benchmarks.tables import Table, add_write_option
from edgetrain import keys
from edgetrain.contracts import TaskSpec
from edgetrain.federated.learners.trees.features import encode_features, list_features
from edgetrain.federated.learners.trees.forest import Forest
from edgetrain.federated.learners.trees.objective import Objective
from edgetrain.federated.learners.trees.shapley import ShapleyValues
from edgetrain.federated.weights import decode

PEER: Final = Path(__file__).with_name("explanations_peer.py")
ROWS: Final = (100, 100_000)
REPEATS: Final = 3
HEAD: Final = ("table", "nodes", "rows", "seconds", "shap's", "ratio", "largest difference / largest value")


def compare(file: Path, label: str, python: Path, table: Table) -> None:
    """Add a table's results. This writes files into the current folder."""
    rows = pd.read_csv(file)
    edgetrain.simulate("mine", data=rows, label_column=label, clients=3, baselines=False, progress=False, save="model")
    spec = TaskSpec.model_validate_json(Path("model", keys.SPEC_FILE).read_bytes())
    features = list_features(spec)
    if any(feature.categories for feature in features):
        raise SystemExit(f"{file} has a column of categories: expected only numbers as inputs")
    weights = decode(Path("model", keys.WEIGHTS_FILE).read_bytes())
    forest = replace(Forest.read(weights, features, Objective(spec).outputs), linear=None)
    known = encode_features(features, np.asarray(edgetrain.encode("model", rows)))
    reference = np.nanmean(known, 0, keepdims=True)
    for count in ROWS:
        values = known[np.arange(count) % len(known)]
        seconds = []
        for _ in range(REPEATS):
            began = time.process_time()
            found = ShapleyValues(forest, np.arange(len(features)), len(features), reference).compute(values)
            seconds.append(time.process_time() - began)
        np.savez("job.npz", allow_pickle=False, rows=values, reference=reference, **forest.to_tensors())
        subprocess.run([python, "-P", PEER, "job.npz", "peer.npz", str(REPEATS)], check=True)
        with np.load("peer.npz") as peer:
            theirs = float(peer["seconds"])
            difference = np.abs(found - peer["values"].reshape(found.shape)).max() / np.abs(found).max()
        times = f"{min(seconds):.3f}", f"{theirs:.3f}", f"{min(seconds) / theirs:.1f}"
        table.add_row(file.name.partition(".")[0], f"{len(forest.left):,}", f"{count:,}", *times, f"{difference:.0e}")


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tables", nargs="+", metavar="CSV=LABEL")
    parser.add_argument("--python", type=Path, help="an interpreter that has shap; by default one is installed")
    add_write_option(parser, "benchmarks/README.md")
    given = parser.parse_args()
    python = (given.python or python_of("shap")).absolute()
    table = Table("explanations", *HEAD)
    for entry in given.tables:
        name, _, label = entry.rpartition("=")
        file = Path(name).absolute()
        with tempfile.TemporaryDirectory(prefix="edgetrain-") as scratch, chdir(scratch):
            compare(file, label, python, table)
    table.show(given.write)


if __name__ == "__main__":
    main()
