"""Check the verdicts on ten public sets with repeated people, videos or augmented copies.

    python -m benchmarks.accuracy.repeated_sets [--sets NAME ...] [--seed 0] [--write]

A third of each set's sources is put aside. `simulate` gets the rest as it was published, and only the options that it
cannot do without. The true score is that of its model on what was put aside. The sets are in the folder `repeated` of
`EDGETRAIN_DATASETS`, and benchmarks/README.md names them.
"""

import argparse
import contextlib
import re
import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np
import numpy.typing as npt
import pandas as pd
from sklearn import metrics

import edgetrain
from benchmarks.papers.trials import data_folder
from benchmarks.tables import Table, add_write_option, say
from edgetrain.models.evaluation.assessments import name_main_score

#: One in this many sources is put aside.
ONE_IN: Final = 3
#: One table has to be divided among clients.
CLIENTS: Final = 5
SCORERS: Final = {"accuracy": metrics.accuracy_score, "balanced_accuracy": metrics.balanced_accuracy_score}


class Rows(NamedTuple):
    """A table, whose source is the pattern's group in a column. Without a column, the latest rows are put aside."""

    label: str
    column: str | None = None
    pattern: str = "(.*)"
    #: The columns that tell the label.
    ignored: tuple[str, ...] = ()


class Files(NamedTuple):
    """A folder for each class. The source is the pattern's group in a file's name."""

    pattern: str


SETS: Final[dict[str, Rows | Files]] = {
    "parkinsons": Rows("status", "name", r"(.*)_\d+"),
    "oasis": Rows("Group", "Subject ID"),
    "mice": Rows("class", "MouseID", r"(.*)_\d+", ignored=("Genotype", "Treatment", "Behavior")),
    "framingham": Rows("CVD", "RANDID", ignored=("DEATH", "ANGINA", "HOSPMI", "MI_FCHD", "ANYCHD", "STROKE", "CHD")),
    "musk": Rows("class", "molecule_name"),
    "eyes": Rows("eyeDetection"),
    "emotions": Files(r"(\d\d)"),
    "gestures": Files(r"(.*)\.rf\."),
    "faces": Files(r"(S\d+)"),
    "objects": Files(r"([a-z]+\d+)"),
}


class Divided(NamedTuple):
    """The options that give the data to `simulate`, and what was put aside, with its classes by line or by file."""

    options: dict[str, Any]
    aside: Path
    truth: pd.Series


def choose_aside(sources: Sequence[str], classes: Sequence[str], seed: int) -> npt.NDArray[np.bool_]:
    """Return which examples are put aside: every third source, at random among those with the same first class."""
    firsts = pd.Series(classes, index=sources).groupby(level=0).first()
    ordered = firsts.sample(frac=1, random_state=seed).sort_values(kind="stable")
    return np.isin(sources, ordered.index[1::ONE_IN])


def divide_rows(file: Path, about: Rows, seed: int) -> Divided:
    """Write the two tables into the working directory. Cells keep their text."""
    rows = pd.read_csv(file, dtype=str, keep_default_na=False)
    is_aside = np.arange(len(rows)) >= len(rows) - len(rows) // ONE_IN
    if about.column is not None:
        sources = rows[about.column].str.extract(about.pattern)[0]
        is_aside = choose_aside(sources.tolist(), rows[about.label].tolist(), seed)
    rows[~is_aside].to_csv(file.name, index=False)
    rows[is_aside].drop(columns=about.label).to_csv("aside.csv", index=False)
    options = {"data": file.name, "label_column": about.label, "ignore_column": [*about.ignored] or None}
    return Divided(options | {"clients": CLIENTS, "model": "network"}, Path("aside.csv"), rows[about.label][is_aside])


def divide_files(folder: Path, about: Files, seed: int) -> Divided:
    """Copy the files into two folders of the working directory."""
    files = sorted(file.relative_to(folder) for file in folder.rglob("*.*"))
    sources = [re.findall(about.pattern, file.name)[0] for file in files]
    truth = {}
    for file, is_aside in zip(files, choose_aside(sources, [file.parts[0] for file in files], seed), strict=True):
        target = Path("aside", file.name) if is_aside else Path(folder.name, file)
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(folder / file, target)
        if is_aside:
            truth[file.name] = file.parts[0]
    return Divided({"data": folder.name}, Path("aside"), pd.Series(truth))


def measure(name: str, seed: int) -> tuple[str, ...]:
    """Return a set's row of the table, and print the notes on its sources."""
    about = SETS[name]
    place = data_folder("repeated") / name
    notes: list[str] = []
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        if isinstance(about, Rows):
            options, aside, truth = divide_rows(place.with_suffix(".csv"), about, seed)
        else:
            options, aside, truth = divide_files(place, about, seed)
        result = edgetrain.simulate(name, **options, seed=seed, baselines=False, processes=1, say=notes.append)
        answers = result.predict(aside)
    if isinstance(about, Files):
        truth = truth[[Path(file).name for file in answers.files or ()]]
    verdict = result.verdict
    if verdict is None or verdict.assessment is None:
        return name, "", "no figure"
    found = verdict.new_clients or verdict.assessment
    metric = name_main_score(found)
    true = SCORERS[metric](truth, answers.classes)
    low, high = found.intervals[metric]
    say("\n".join(note for note in notes if note.endswith("turns this off)")) or "No sources were found.")
    stated = f"{100 * found.scores[metric]:.1f} ({100 * low:.1f} to {100 * high:.1f})"
    return name, metric.replace("_", " "), stated, f"{100 * true:.1f}", "yes" if low <= true <= high else "**no**"


def main() -> None:
    """Print the stated and the true score of each set."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sets", nargs="+", choices=SETS, default=[*SETS], metavar="NAME")
    parser.add_argument("--seed", type=int, default=0)
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    table = Table("repeated", "set", "score", "stated, %", "true, %", "in the interval", order=[*SETS])
    for name in arguments.sets:
        say(f"measuring {name}")
        row = measure(name, arguments.seed)
        say(" | ".join(row))
        table.add_row(*row)
    table.show(arguments.write)


if __name__ == "__main__":
    main()
