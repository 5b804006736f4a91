"""Measure whether generated tasks give true probabilities and means at epsilon 3 for single examples.

The peer is scikit-learn's logistic or ridge regression on the pooled rows, without noise. FOLDER is `csv/` of
https://github.com/vincentarelbundock/Rdatasets. Each table was listed before it was measured, and chose no setting.
"""

import argparse
from contextlib import chdir
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import numpy as np
import pandas as pd
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.metrics import log_loss, r2_score

import edgetrain
from benchmarks.tables import Table, add_write_option
from edgetrain import DataOptions
from edgetrain.common.array_types import Array

EPSILON = 3
OWNERS = 3
RUNS = 3


@dataclass(frozen=True)
class Case:
    """A table with its label. `dropped` are ids, and columns that are known only after the label."""

    name: str
    label: str
    dropped: tuple[str, ...] = ()


CLASSES: Final = (
    Case("AER/SmokeBan", "smoker"),
    Case("carData/Arrests", "released"),
    Case("DAAG/nassCDS", "dead", ("weight", "injSeverity", "caseid")),
    Case("modeldata/mlc_churn", "churn"),
    Case("MLDataR/stroke_classification", "stroke", ("pat_id",)),
    Case("openintro/email", "spam", ("time",)),
    Case("survival/nwtco", "rel", ("seqno", "edrel", "in.subcohort")),
    Case("wooldridge/k401ksubs", "pira"),
    Case("AER/DoctorVisits", "freepoor"),
    Case("DAAG/headInjury", "clinically.important.brain.injury"),
    Case("Ecdat/Benefits", "ui"),
    Case("KMsurv/pneumon", "hospital", ("chldage", "agepn")),
    Case("mlmRev/egsingle", "retained", ("schoolid", "childid")),
    Case("modeldata/lending_club", "Class"),
    Case("modeldata/wa_churn", "churn"),
    Case("wooldridge/gpa2", "athlete"),
    Case("carData/WVS", "poverty"),
    Case("Ecdat/Cracker", "choice", ("id",)),
)
NUMBERS: Final = (Case("AER/CPS1988", "wage"), Case("Ecdat/Computers", "price"))


def read_rows(folder: Path, case: Case) -> tuple[pd.DataFrame, int]:
    """Return a table's shuffled rows, and how many of the first are its test set."""
    rows = pd.read_csv(folder / f"{case.name}.csv").drop(columns=["rownames", *case.dropped])
    return rows.sample(frac=1, random_state=1), len(rows) // 5


def encode(inputs: pd.DataFrame) -> Array:
    """Return the peer's inputs: standardised numbers with 0 for a gap, and a flag for each category."""
    numbers = inputs.select_dtypes("number")
    standardised = ((numbers - numbers.mean()) / numbers.std()).fillna(0)
    return np.asarray(pd.get_dummies(inputs.assign(**dict(standardised.items()))), float)


def predict_privately(rows: pd.DataFrame, tested: int, label: str, classes: list[str] | None) -> list[Array]:
    """Return each run's probabilities or numbers for the test rows. The columns' ranges count as public."""
    public: dict[str, Any] = {
        "bounds": {name: (values.min(), values.max()) for name, values in rows.select_dtypes("number").items()},
        "categories": {
            name: sorted(set(values.dropna()))
            for name, values in rows.select_dtypes(exclude="number").items()
            if name != label
        },
    }
    data = DataOptions(
        csv="train.csv", public_test="test.csv", clients=OWNERS, label_column=label, classes=classes, **public
    )
    answers = []
    with TemporaryDirectory() as folder, chdir(folder):
        rows[tested:].to_csv("train.csv", index=False)
        rows[:tested].to_csv("test.csv", index=False)
        for seed in range(RUNS):
            result = edgetrain.simulate(
                "table", data=data, example_epsilon=EPSILON, seed=seed, processes=1, progress=False, baselines=False
            )
            predicted = result.predict(rows[:tested].drop(columns=label))
            answers.append(predicted.values)
    return answers


def measure_classes(folder: Path, case: Case) -> list[str]:
    """Return a table's row. The risk is that of any class but the most frequent."""
    rows, tested = read_rows(folder, case)
    rows[case.label] = rows[case.label].astype(str)
    classes = sorted(set(rows[case.label]))
    x = encode(rows.drop(columns=case.label))
    y = rows[case.label].map(classes.index).to_numpy()
    peer = LogisticRegression(max_iter=1000).fit(x[tested:], y[tested:]).predict_proba(x[:tested])
    runs = predict_privately(rows, tested, case.label, classes)
    loss = np.mean([log_loss(y[:tested], run) for run in runs]) / log_loss(y[:tested], peer)
    usual = np.bincount(y).argmax()
    is_low = peer[:, usual] > np.median(peer[:, usual])
    risks = (
        np.mean(y[:tested][is_low] != usual),
        1 - peer[is_low, usual].mean(),
        1 - np.mean(runs, 0)[is_low, usual].mean(),
    )
    shares = (f"{100 * risk:.2f}" for risk in risks)
    return [case.name, f"{len(rows):,}", str(len(classes)), f"{loss:.3f}", *shares, f"{risks[2] / risks[1]:.2f}"]


def measure_numbers(folder: Path, case: Case) -> list[str]:
    """Return a table's row."""
    rows, tested = read_rows(folder, case)
    x = encode(rows.drop(columns=case.label))
    y = rows[case.label].to_numpy()
    peer = Ridge().fit(x[tested:], y[tested:]).predict(x[:tested])
    runs = predict_privately(rows, tested, case.label, None)
    scores = np.mean([r2_score(y[:tested], run) for run in runs]), r2_score(y[:tested], peer)
    return [case.name, f"{len(rows):,}", *(f"{one:.3f}" for one in (*scores, np.mean(runs) / peer.mean()))]


def main() -> None:
    """Print the tables."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=lambda path: Path(path).resolve(), metavar="FOLDER")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    risks = "low risk: observed, %", "the peer's, %", "ours, %", "ours / the peer's"
    classes = Table("private-classes", "table", "rows", "classes", "log loss / the peer's", *risks)
    for case in CLASSES:
        classes.add_row(*measure_classes(arguments.folder, case))
    classes.show(arguments.write)
    numbers = Table("private-numbers", "table", "rows", "R²", "the peer's R²", "mean answer / the peer's")
    for case in NUMBERS:
        numbers.add_row(*measure_numbers(arguments.folder, case))
    numbers.show(arguments.write)


if __name__ == "__main__":
    main()
