"""Train public tables privately, from public bounds and categories, beside scikit-learn's linear model without privacy.

    python -m benchmarks.privacy.private_tables FOLDER [--seeds 3]

benchmarks/README.md names the files that FOLDER has to contain.
pandas sets a fifth of the rows aside, and scores all models on them.
"""

import argparse
import contextlib
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import numpy as np
import pandas as pd
from sklearn.linear_model import LinearRegression, LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

import edgetrain

CLIENTS = 1000
DRAWN = 100
EPSILONS: Final = (None, 8, 2)


@dataclass(frozen=True)
class Table:
    """A file, how pandas reads it, and round bounds and the categories of its columns. `max_error` is for numbers."""

    path: str
    reading: dict[str, Any]
    label: str
    bounds: dict[str, tuple[float, float]]
    categories: dict[str, tuple[str, ...]]
    max_error: float | None = None


ADULT: Final = "age work weight school years married job family race sex gain loss hours country income"
TABLES: Final = {
    "Adult, accuracy": Table(
        "adult/adult-train.csv",
        {"names": ADULT.split(), "skipinitialspace": True},
        "income",
        {"age": (17, 90), "years": (1, 16), "gain": (0, 100_000), "loss": (0, 5000), "hours": (1, 99)},
        {
            "family": ("Wife", "Own-child", "Husband", "Not-in-family", "Other-relative", "Unmarried"),
            "sex": ("Female", "Male"),
            "income": ("<=50K", ">50K"),
        },
    ),
    "California housing, mean error in dollars": Table(
        "housing/housing.csv",
        {},
        "median_house_value",
        {
            "longitude": (-125, -114),
            "latitude": (32, 42),
            "housing_median_age": (0, 60),
            "total_rooms": (0, 10_000),
            "population": (0, 6000),
            "households": (0, 2000),
            "median_income": (0, 15),
            "median_house_value": (0, 500_000),
        },
        {"ocean_proximity": ("<1H OCEAN", "INLAND", "ISLAND", "NEAR BAY", "NEAR OCEAN")},
        max_error=200_000,
    ),
}


def divided(table: Table, folder: Path, seed: int) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the described columns of the clients' rows, and of those that are set aside."""
    rows = pd.read_csv(folder / table.path, **table.reading)[[*table.bounds, *table.categories]]
    aside = rows.sample(frac=0.2, random_state=seed)
    return rows.drop(aside.index), aside


def score_of(table: Table, predicted: Any, aside: pd.DataFrame) -> float:
    """Return the accuracy, or the mean absolute error."""
    true = aside[table.label].to_numpy()
    return float(
        np.mean(true == np.ravel(predicted) if table.max_error is None else np.abs(true - np.ravel(predicted)))
    )


def linear_score(table: Table, rows: pd.DataFrame, aside: pd.DataFrame) -> float:
    """Return the score of scikit-learn's linear model."""
    x = pd.get_dummies(pd.concat([rows, aside]).drop(columns=table.label))
    linear = make_pipeline(StandardScaler(), LogisticRegression() if table.max_error is None else LinearRegression())
    return score_of(table, linear.fit(x.loc[rows.index], rows[table.label]).predict(x.loc[aside.index]), aside)


def own_scores(
    table: Table, rows: pd.DataFrame, aside: pd.DataFrame, epsilon: float | None, seed: int
) -> tuple[float, float]:
    """Return the score of a federation's model on the rows that were set aside,
    and the metric that its run has published.
    """
    private: Any = {} if epsilon is None else {"epsilon": epsilon, "privacy_clip_norm": 1, "max_error": table.max_error}
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        rows.to_csv("rows.csv", index=False)
        data = edgetrain.DataOptions(
            csv="rows.csv", clients=CLIENTS, label_column=table.label, bounds=table.bounds, categories=table.categories
        )
        result = edgetrain.simulate(
            "private", data=data, seed=seed, clients_per_round=DRAWN, progress=False, baselines=False, **private
        )
        predicted = result.predict(aside.drop(columns=table.label))
    published = result.run.rounds[-1].metrics["accuracy" if table.max_error is None else "mean_absolute_error"]
    return score_of(table, predicted.classes or predicted.values, aside), published


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--seeds", type=int, default=3)
    arguments = parser.parse_args()
    print(
        "| table | scikit-learn | no privacy | epsilon 8 (published) | epsilon 2 (published) |\n"
        "| --- | ---: | ---: | ---: | ---: |"
    )
    for name, table in TABLES.items():
        shown = "{:.3f}".format if table.max_error is None else "{:,.0f}".format
        splits = [divided(table, arguments.folder, seed) for seed in range(arguments.seeds)]
        cells = [shown(np.mean([linear_score(table, *split) for split in splits]))]
        for epsilon in EPSILONS:
            own, published = np.mean(
                [own_scores(table, *split, epsilon, seed) for seed, split in enumerate(splits)], axis=0
            )
            cells.append(shown(own) + ("" if epsilon is None else f" ({shown(published)})"))
        print(f"| {name} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
