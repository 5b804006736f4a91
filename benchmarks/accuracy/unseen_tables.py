"""Measure generated trees and networks on twenty tables, most of which chose no setting,
beside the better of scikit-learn's two models.

    python -m benchmarks.accuracy.unseen_tables FOLDER [--splits 3] [--tables NAME ...] [--write]

All models get the same 70 % of the rows, and scikit-learn's metrics score their answers for the others.
benchmarks/README.md names FOLDER's files.
"""

import argparse
import contextlib
import tempfile
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
import pandas as pd
from sklearn import metrics
from sklearn.ensemble import HistGradientBoostingClassifier, HistGradientBoostingRegressor
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.model_selection import train_test_split
from sklearn.pipeline import make_pipeline
from threadpoolctl import threadpool_limits

import edgetrain
from benchmarks.accuracy.public_tables import CLIENTS, make_encoder
from benchmarks.tables import Table, add_write_option, say
from edgetrain.common.array_types import Array

TEST_SHARE: Final = 0.3
PEERS: Final = ("linear", "boosted")


class Source(NamedTuple):
    """A table's label column, and the columns that a person leaves out because they show the label or
    repeat another.
    """

    label: str
    has_classes: bool = True
    has_rare_class: bool = False
    dropped: tuple[str, ...] = ()


TABLES: Final = {
    "Caravan": Source("Purchase", has_rare_class=True),
    "lending_club": Source("Class", has_rare_class=True),
    "headInjury": Source("clinically.important.brain.injury", has_rare_class=True),
    "nassCDS": Source("dead", has_rare_class=True, dropped=("injSeverity", "caseid")),
    "attrition": Source("Attrition"),
    "credit_data": Source("Status"),
    "OJ": Source("Purchase"),
    "HMDA": Source("deny"),
    "concrete": Source("compressive_strength", has_classes=False),
    "SaratogaHouses": Source("price", has_classes=False),
    "deliveries": Source("time_to_delivery", has_classes=False),
    "hotel_rates": Source("avg_price_per_room", has_classes=False, dropped=("arrival_date",)),
    "HI": Source("whi", dropped=("wght",)),
    "wa_churn": Source("churn"),
    "monica": Source("outcome", dropped=("hosp",)),
    "hpc_data": Source("class"),
    "diamonds": Source("price", has_classes=False),
    "gpa2": Source("colgpa", has_classes=False),
    "Wage": Source("wage", has_classes=False, dropped=("logwage",)),
    "CollegeDistance": Source("education", has_classes=False),
}


class Scores(NamedTuple):
    """A model's AUC or R², and for classes its log loss and balanced accuracy."""

    score: float
    log_loss: float = np.nan
    balanced_accuracy: float = np.nan


def score_classifier(truth: Array, probabilities: Array, classes: Array) -> Scores:
    """Score the probabilities of the sorted classes, and the predicted classes. The AUC is the classes' mean."""
    names = np.unique(truth)
    return Scores(
        metrics.roc_auc_score(truth[:, None] == names, probabilities),
        metrics.log_loss(truth, probabilities),
        metrics.balanced_accuracy_score(truth, classes),
    )


def score_edgetrain(table: Source, train: pd.DataFrame, test: pd.DataFrame, seed: int, model: str) -> Scores:
    """Score a federation with the task that Edgetrain generates.

    Only its last round is used, so the test rows choose nothing.
    """
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        result = edgetrain.simulate(
            "unseen",
            data=train,
            test=test,
            label_column=table.label,
            learn="classes" if table.has_classes else "numbers",
            clients=CLIENTS,
            seed=seed,
            processes=1,
            progress=False,
            baselines=False,
            model=model,
        )
        answers = result.predict(test.drop(columns=table.label))
    truth = test[table.label].to_numpy()
    if not table.has_classes:
        return Scores(metrics.r2_score(truth, answers.values[:, 0]))
    probabilities = answers.values[:, [answers.labels.index(name) for name in np.unique(truth)]]
    return score_classifier(truth, probabilities, np.array(answers.classes))


def score_peer(table: Source, train: pd.DataFrame, test: pd.DataFrame, seed: int, model: str) -> Scores:
    """Score one of scikit-learn's `PEERS` with its defaults. It predicts a rare class from that class's share on."""
    estimators = {
        ("linear", True): LogisticRegression(max_iter=5_000),
        ("linear", False): Ridge(),
        ("boosted", True): HistGradientBoostingClassifier(random_state=seed),
        ("boosted", False): HistGradientBoostingRegressor(random_state=seed),
    }
    pipeline = make_pipeline(make_encoder(), estimators[model, table.has_classes])
    pipeline.fit(train.drop(columns=table.label), train[table.label])
    truth = test[table.label].to_numpy()
    if not table.has_classes:
        return Scores(metrics.r2_score(truth, pipeline.predict(test)))
    probabilities = pipeline.predict_proba(test)
    shares = train[table.label].value_counts(normalize=True)[pipeline.classes_].to_numpy()
    chosen = (probabilities / shares if table.has_rare_class else probabilities).argmax(1)
    return score_classifier(truth, probabilities, pipeline.classes_[chosen])


def measure_table(folder: Path, name: str, splits: int) -> dict[str, Scores]:
    """Return each model's mean scores. The network is trained only for a rare class."""
    table = TABLES[name]
    frame = pd.read_csv(folder / name / f"{name}.csv").drop(columns=[*table.dropped])
    frame[table.label] = frame[table.label].astype(str if table.has_classes else float)
    scorers = dict.fromkeys(PEERS, score_peer) | {"trees": score_edgetrain}
    if table.has_rare_class:
        scorers["network"] = score_edgetrain
    found: dict[str, list[Scores]] = {model: [] for model in scorers}
    for seed in range(splits):
        strata = frame[table.label] if table.has_classes else None
        train, test = train_test_split(frame, test_size=TEST_SHARE, random_state=seed, stratify=strata)
        for model, score in scorers.items():
            found[model].append(score(table, train, test, seed, model))
    return {model: Scores(*np.mean(scores, axis=0)) for model, scores in found.items()}


def main() -> None:
    """Print the table of all scores, and that of the rare classes."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--splits", type=int, default=3)
    parser.add_argument("--tables", nargs="+", choices=TABLES, default=[*TABLES], metavar="NAME")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    scores = Table("unseen-trees", "table", "score", "Edgetrain's trees", "linear", "boosted", "lead")
    rare = Table("unseen-rare", "table and model", "log loss", "relative", "balanced accuracy", "scikit-learn's")
    leads = []
    for name in arguments.tables:
        say(f"measuring {name}")
        with threadpool_limits(1):
            found = measure_table(arguments.folder, name, arguments.splits)
        leads.append(found["trees"].score - max(found[peer].score for peer in PEERS))
        cells = [f"{found[model].score:.3f}" for model in ("trees", *PEERS)]
        scores.add_row(name, "AUC" if TABLES[name].has_classes else "R²", *cells, f"{leads[-1]:+.3f}")
        if TABLES[name].has_rare_class:
            best_loss = min(found[peer].log_loss for peer in PEERS)
            best_accuracy = max(found[peer].balanced_accuracy for peer in PEERS)
            for model in ("trees", "network"):
                _, loss, accuracy = found[model]
                cells = [f"{loss:.3f}", f"{loss / best_loss:.2f}", f"{accuracy:.3f}", f"{best_accuracy:.3f}"]
                rare.add_row(f"{name}, {model}", *cells)
    scores.add_row("mean", "", "", "", "", f"{np.mean(leads):+.3f}")
    scores.show(arguments.write)
    rare.show(arguments.write)


if __name__ == "__main__":
    main()
