"""Train public tables as they are, with the generated network and its default settings,
beside scikit-learn's linear model and boosted trees on the same rows.

    python -m benchmarks.accuracy.public_tables FOLDER [--splits 5] [--alpha 0.5] [--local-epochs] [--tables NAME ...]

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
from sklearn.ensemble import HistGradientBoostingClassifier, HistGradientBoostingRegressor
from sklearn.impute import SimpleImputer
from sklearn.linear_model import LinearRegression, LogisticRegression
from sklearn.metrics import balanced_accuracy_score
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler

import edgetrain
from edgetrain.common.options import flag
from edgetrain.datasets.from_options import choose_hold_out, open_named_tables
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.owners import client_ids, divide_rows
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.importing.tasks.proposals import open_or_generate_task

CLIENTS: Final = 10
#: A larger test set, so that it has some rows of the rare classes.
RARE: Final[dict[str, Any]] = {"clients": CLIENTS, "test_share": 0.3}


@dataclass(frozen=True)
class PublicTable:
    """A file or folder, the options of the import, and how pandas reads it.
    `dropped` are the columns that a person leaves out.

    If it `has_rare_classes`, all models weight the classes, and the score is the balanced accuracy.
    """

    path: str
    label: Any
    options: dict[str, Any]
    reading: dict[str, Any] = field(default_factory=dict)
    dropped: tuple[Any, ...] = ()
    has_rare_classes: bool = False

    def __post_init__(self) -> None:
        # All models are compared on the same single rows.
        object.__setattr__(self, "options", {**self.options, "sources": "none"})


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
    **{
        name: PublicTable(f"pmlb/{name}.tsv", "target", {"clients": CLIENTS}, {"sep": "\t"})
        for name in ("page_blocks", "optdigits", "197_cpu_act", "pendigits", "nursery", "magic")
    },
    "mammography": PublicTable("imbalanced/mammography.csv", 6, RARE, {"header": None}, has_rare_classes=True),
    "oil-spill": PublicTable(
        "imbalanced/oil-spill.csv", 49, RARE | {"ignore_column": "1"}, {"header": None}, (0,), has_rare_classes=True
    ),
    **{
        name: PublicTable(f"pmlb/{name}.tsv", "target", RARE, {"sep": "\t"}, has_rare_classes=True)
        for name in ("hypothyroid", "dis", "allrep")
    },
}


def describe_real_clients(path: str, client: str, label: str, *ignored: str) -> PublicTable:
    """Return a table whose column `client` names each row's client."""
    options = {"client_column": client, "label_column": label} | ({"ignore_column": [*ignored]} if ignored else {})
    return PublicTable(path, label, options, {"dtype": {client: str}}, ignored)


#: The first three are the test of `fedsgd`, whose settings were chosen on the others.
REAL_CLIENTS: Final = {
    "houses": describe_real_clients("houses/houses.csv", "zipcode", "price"),
    "voices": describe_real_clients("voices/voices.csv", "patient", "total_UPDRS"),
    "wisdm": describe_real_clients("activities/wisdm.csv", "user", "activity"),
    "ames": describe_real_clients("ames/ames.csv", "Neighborhood", "Sale_Price"),
    "hpc_data": describe_real_clients("hpc_data/hpc_data.csv", "protocol", "class"),
    "mlc_churn": describe_real_clients("mlc_churn/mlc_churn.csv", "state", "churn"),
    "Hsb82": describe_real_clients("Hsb82/Hsb82.csv", "school", "mAch"),
    "Contraception": describe_real_clients("Contraception/Contraception.csv", "district", "use", "woman"),
    "VerbAgg": describe_real_clients("VerbAgg/VerbAgg.csv", "id", "r2", "resp"),
    "Guns": describe_real_clients("Guns/Guns.csv", "state", "violent", "murder", "robbery"),
    "txhousing": describe_real_clients("txhousing/txhousing.csv", "city", "median", "volume", "date"),
    "gapminder": describe_real_clients("gapminder/gapminder.csv", "country", "lifeExp"),
    "Sacramento": describe_real_clients("Sacramento/Sacramento.csv", "city", "price", "zip"),
    "Weather": describe_real_clients(
        "Weather/Weather.csv", "city", "avg_wind", "date", "high_wind", "low_wind", "precip", "events"
    ),
    "storms": describe_real_clients("storms/storms.csv", "year", "status", "name", "category", "wind"),
}


def list_test_rows(table: PublicTable, path: Path, seed: int) -> dict[str, Any]:
    """Return which of each client's rows an import holds out."""
    options = edgetrain.DataOptions(csv=path, **table.options)
    with (
        tempfile.TemporaryDirectory() as folder,
        contextlib.chdir(folder),
        open_or_generate_task("public", options, seed=seed, model="network") as task,
    ):
        hold_out = choose_hold_out(options, seed)
        parts = [*TableSource(task, open_named_tables(options), replace(hold_out, share=0))]
    sides = Sides()
    hold_out = replace(hold_out, clients=len(parts))
    sides.pooled = None if options.clients is None else sum(len(part.y) for part in parts)
    return {part.client: sides.choose_rows(hold_out, part.client, part.x[:], part.y) for part in parts}


def make_encoder() -> Any:
    """Return a transformer that fills and marks gaps, scales numbers, and encodes categories."""
    numbers = (
        make_pipeline(SimpleImputer(add_indicator=True), StandardScaler()),
        make_column_selector(dtype_include="number"),
    )
    words = OneHotEncoder(handle_unknown="ignore", sparse_output=False), make_column_selector(dtype_exclude="number")
    return make_column_transformer(numbers, words)


def pooled_scores(table: PublicTable, path: Path, seed: int) -> tuple[float, float, int]:
    """Return the scores of a linear model and of trees on the rows that an import holds out, and their number.
    pandas reads the files.
    """
    files = sorted(path.iterdir()) if path.is_dir() else [path]
    ids = client_ids(file.stem for file in files)
    frames = {ids[file.stem]: pd.read_csv(file, **table.reading).drop(columns=[*table.dropped]) for file in files}
    hold_out = choose_hold_out(edgetrain.DataOptions(**table.options), seed)
    if "clients" in table.options:
        (whole,) = frames.values()
        labels = whole[table.label].to_numpy()
        labels = labels.astype(np.float32) if labels.dtype.kind == "f" else np.unique(labels, return_inverse=True)[1]
        parts = divide_rows(labels, CLIENTS, table.options.get("alpha"), hold_out)
        frames = {name: whole.iloc[rows] for name, rows in parts.items()}
    elif column := table.options.get("client_column"):
        (whole,) = frames.values()
        if whole[table.label].dtype.kind == "i":  # prices
            whole = whole.astype({table.label: float})
        ids = client_ids(whole[column].unique())
        frames = {ids[str(name)]: rows.drop(columns=column) for name, rows in whole.groupby(column)}
    chosen = list_test_rows(table, path, seed)
    tested = np.concatenate([chosen[name] for name in frames])
    x = pd.concat(frames.values())
    y = x.pop(table.label)
    linear = LinearRegression() if y.dtype.kind == "f" else LogisticRegression(max_iter=5_000)
    trees = (HistGradientBoostingRegressor if y.dtype.kind == "f" else HistGradientBoostingClassifier)(
        random_state=seed
    )
    x = x.rename(columns=str)

    def score(estimator: Any) -> float:
        if table.has_rare_classes:
            estimator.set_params(class_weight="balanced")
        model = make_pipeline(make_encoder(), estimator).fit(x[~tested], y[~tested])
        if table.has_rare_classes:
            return float(balanced_accuracy_score(y[tested], model.predict(x[tested])))
        return float(model.score(x[tested], y[tested]))

    return score(linear), score(trees), int(tested.sum())


def own_score(table: PublicTable, path: Path, seed: int, **options: Any) -> float:
    """Return the score of a federation with the network that Edgetrain generates, and these options of a run."""
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        result = edgetrain.simulate(
            "public",
            data=edgetrain.DataOptions(csv=path, **table.options),
            model="network",
            seed=seed,
            progress=False,
            baselines=False,
            **options,
        )
    metrics = result.run.model.metrics or {}
    if table.has_rare_classes:
        return metrics["balanced_accuracy"]
    return metrics["r2_score"] if "r2_score" in metrics else metrics["accuracy"]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--splits", type=int, default=5)
    parser.add_argument("--alpha", type=float, help="divide the rows among the clients by Dirichlet's alpha")
    parser.add_argument(
        "--tables",
        nargs="+",
        choices=TABLES | REAL_CLIENTS,
        default=[*TABLES, *REAL_CLIENTS],
        metavar="NAME",
    )
    parser.add_argument("--local-epochs", action="store_true", help="train without the tasks' fedsgd")
    arguments = parser.parse_args()
    of_run = {"optimizer": "adamw"} if arguments.local_epochs else {}  # the task's own, but given
    print(
        "| table | options | test rows | Edgetrain | linear | trees | difference |\n| --- | --- | ---: | ---: | ---: "
        "| ---: | ---: |"
    )
    for name in arguments.tables:
        table = (TABLES | REAL_CLIENTS)[name]
        if arguments.alpha is not None and "clients" in table.options:
            table = replace(table, options={**table.options, "alpha": arguments.alpha})
        path = (arguments.folder / table.path).absolute()
        seeds = range(arguments.splits)
        own = np.mean([own_score(table, path, seed, **of_run) for seed in seeds])
        linear, trees, rows = np.mean([pooled_scores(table, path, seed) for seed in seeds], axis=0)
        lead = 100 * (own - (max(linear, trees) if table.has_rare_classes else trees))
        options = " ".join(
            flag(key) + ("" if value is True else f" {value}")
            for key, given in table.options.items()
            for value in (given if isinstance(given, list) else [given])
        )
        print(
            f"| {name} | {options and f'`{options}`'} | {rows:,.0f} | {own:.3f} | {linear:.3f} | {trees:.3f} "
            f"| {lead:+.1f} |",
            flush=True,
        )


if __name__ == "__main__":
    main()
