"""Train public tables as they are, with default settings, beside scikit-learn's linear model on the same rows.

    python -m benchmarks.public_tables FOLDER [--splits 5]

benchmarks/README.md names the files that FOLDER has to contain.
"""

import argparse
import contextlib
import tempfile
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final

import numpy as np
import pandas as pd
from sklearn.compose import make_column_selector, make_column_transformer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import LinearRegression, LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler

import edgetrain
from edgetrain.datasets.owners import client_ids, divided
from edgetrain.sdk.data_sources import hold_out_of
from edgetrain.support.options import flag

CLIENTS: Final = 10


@dataclass(frozen=True)
class PublicTable:
    """A file or folder, the options of the import, and how pandas reads it. `dropped` are the columns that a person leaves out."""

    path: str
    label: Any
    options: dict[str, Any]
    reading: dict[str, Any] = field(default_factory=dict)
    dropped: tuple[str, ...] = ()


TABLES: Final = {
    "Titanic": PublicTable(
        "titanic/train.csv",
        "Survived",
        {"clients": CLIENTS, "label_column": "Survived"},
        dropped=("PassengerId", "Name", "Ticket", "Cabin"),
    ),
    "California housing (R²)": PublicTable(
        "housing/housing.csv", "median_house_value", {"clients": CLIENTS, "label_column": "median_house_value"}
    ),
    "Pima": PublicTable("pima/diabetes.csv", "Outcome", {"clients": CLIENTS}),
    "Adult": PublicTable(
        "adult/adult-train.csv", 14, {"clients": CLIENTS}, {"header": None, "skipinitialspace": True, "na_values": "?"}
    ),
    "occupancy": PublicTable("occupancy", "Occupancy", {"test_last": True}, dropped=("date",)),
    "penguins": PublicTable("penguins/penguins.csv", "species", {"clients": CLIENTS, "label_column": "species"}),
    "heart, four hospitals": PublicTable("heart", 13, {}, {"header": None, "na_values": "?"}),
}


def linear_score(table: PublicTable, path: Path, seed: int) -> tuple[float, int]:
    """Return scikit-learn's score on the rows that an import holds out, and their number. pandas reads the files."""
    files = sorted(path.iterdir()) if path.is_dir() else [path]
    ids = client_ids(file.stem for file in files)
    frames = {ids[file.stem]: pd.read_csv(file, **table.reading).drop(columns=[*table.dropped]) for file in files}
    hold_out = hold_out_of(edgetrain.DataOptions(**table.options), seed)
    if "clients" in table.options:
        (whole,) = frames.values()
        frames = {
            name: whole.iloc[rows] for name, rows in divided(np.zeros(len(whole)), CLIENTS, None, hold_out).items()
        }
    tested = np.concatenate(
        [replace(hold_out, clients=len(frames)).rows(name, len(rows)) for name, rows in frames.items()]
    )
    x = pd.concat(frames.values())
    y = x.pop(table.label)
    numbers = (
        make_pipeline(SimpleImputer(add_indicator=True), StandardScaler()),
        make_column_selector(dtype_include="number"),
    )
    words = OneHotEncoder(handle_unknown="ignore"), make_column_selector(dtype_exclude="number")
    linear = LinearRegression() if y.dtype.kind == "f" else LogisticRegression(max_iter=5_000)
    x = x.rename(columns=str)
    model = make_pipeline(make_column_transformer(numbers, words), linear).fit(x[~tested], y[~tested])
    return float(model.score(x[tested], y[tested])), int(tested.sum())


def own_score(table: PublicTable, path: Path, seed: int) -> float:
    """Return the score of a federation with the task that Edgetrain generates."""
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        result = edgetrain.simulate(
            "public", data=edgetrain.DataOptions(csv=path, **table.options), seed=seed, progress=False
        )
    metrics = result.run.rounds[-1].metrics
    return metrics["r2_score"] if "r2_score" in metrics else metrics["accuracy"]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--splits", type=int, default=5)
    arguments = parser.parse_args()
    print(
        "| table | options | test rows | Edgetrain | scikit-learn | difference in points |\n| --- | --- | ---: | ---: | ---: | ---: |"
    )
    for name, table in TABLES.items():
        path, seeds = (arguments.folder / table.path).absolute(), range(arguments.splits)
        own = np.mean([own_score(table, path, seed) for seed in seeds])
        linear, rows = np.mean([linear_score(table, path, seed) for seed in seeds], axis=0)
        options = " ".join(flag(key) + ("" if value is True else f" {value}") for key, value in table.options.items())
        print(
            f"| {name} | {options and f'`{options}`'} | {rows:,.0f} | {own:.3f} | {linear:.3f} | {100 * (own - linear):+.1f} |",
            flush=True,
        )


if __name__ == "__main__":
    main()
