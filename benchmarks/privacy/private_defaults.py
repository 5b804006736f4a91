"""Measure generated tasks at epsilon 3 for single examples, with five owners and no other option,
next to a run without privacy.

That run has the task that Edgetrain generates from the data themselves, without public values.

`--tables` has houses/houses.csv and activities/wisdm.csv (benchmarks/README.md#public-tables),
of which a fifth is the test set.
`--hapt` is the folder of `benchmarks.accuracy.motion`, and `--digits` has the spoken digits as SPEAKER/WORD/*.wav.
"""

import argparse
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import chdir
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean, stdev
from tempfile import TemporaryDirectory
from typing import Any, Final

import pandas as pd

import edgetrain
from benchmarks.accuracy.motion import PUBLISHED
from benchmarks.tables import Table as Results
from benchmarks.tables import add_write_option
from edgetrain import DataOptions
from edgetrain.datasets.tables.propose import propose_from_bounds

EPSILON = 3
OWNERS = 5
RUNS = 3
Bounds = Mapping[str, tuple[float, float]]
#: Round bounds, as somebody would give them who knows the subject and has not seen the rows.
HOUSES: Final[Bounds] = {
    "price": (0, 4e6),
    "bedrooms": (0, 10),
    "bathrooms": (0, 8),
    **dict.fromkeys(("sqft_living", "sqft_above", "sqft_living15"), (0, 1e4)),
    **dict.fromkeys(("sqft_lot", "sqft_lot15"), (0, 2e5)),
    "sqft_basement": (0, 4e3),
    "floors": (1, 4),
    "waterfront": (0, 1),
    "view": (0, 4),
    "condition": (1, 5),
    "grade": (1, 13),
    "yr_built": (1900, 2015),
    "yr_renovated": (0, 2015),
    "lat": (47, 48),
    "long": (-123, -121),
}
WISDM: Final[Bounds] = {
    **{f"f{number}": (0, 1) for number in range(2, 32)},
    **{f"f{number}": (-20, 20) for number in range(32, 35)},
    **{f"f{number}": (0, 1e4) for number in range(35, 38)},
    **{f"f{number}": (0, 20) for number in range(38, 45)},
}
CHANNELS: Final[Bounds] = dict.fromkeys(("ax", "ay", "az", "gx", "gy", "gz"), (-2, 2))


@dataclass(frozen=True)
class Case:
    """A row of the table. `prepare` writes files into the current folder, and returns the data of each fold."""

    name: str
    task: str
    prepare: Callable[[], Sequence[DataOptions]]
    metric: str = "accuracy"


def write_table(path: Path, label: str, bounds: Bounds, *, task_file: str | None = None) -> list[DataOptions]:
    """Write a table's training and test rows.

    With `task_file`, also write the task that `edgetrain tasks new` gives.
    """
    rows = pd.read_csv(path).sample(frac=1, random_state=1)
    rows[len(rows) // 5 :].to_csv("train.csv", index=False)
    rows[: len(rows) // 5].to_csv("test.csv", index=False)
    public: dict[str, Any] = {"label_column": label, "bounds": bounds}
    if label not in bounds:
        public["classes"] = sorted(set(rows[label]))
    if task_file is not None:
        Path(task_file).write_text(propose_from_bounds(DataOptions(**public)).source)
        public = {"label_column": label}
    return [DataOptions(csv="train.csv", public_test="test.csv", clients=OWNERS, **public)]


def link_hapt(folder: Path) -> list[DataOptions]:
    """Divide the 21 training people among the owners.

    The nine published test people are one more client, which does not train.
    """
    files = sorted(folder.glob("*.csv"))
    owners = {file: f"owner{at % OWNERS}" for at, file in enumerate(one for one in files if one.stem not in PUBLISHED)}
    for file in files:
        link = Path("logs", owners.get(file, "new"), file.name)
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(file)
    classes = sorted(set(pd.read_csv(files[0])["activity"]))
    public: dict[str, Any] = {"label_column": "activity", "classes": classes, "bounds": CHANNELS, "rate": 50}
    return [DataOptions(csv="logs", window="2.56s", test_clients="new", **public)]


def list_speakers(folder: Path) -> list[DataOptions]:
    """Return a fold for each speaker, in which the five others train."""
    speakers = sorted(path for path in folder.iterdir() if path.is_dir())
    classes = sorted(path.name for path in speakers[0].iterdir())
    return [DataOptions(audio=folder, classes=classes, test_clients=speaker.name) for speaker in speakers]


def list_cases(tables: Path | None, hapt: Path | None, digits: Path | None) -> Iterator[Case]:
    """Yield the cases for which there are data."""
    if tables is not None:
        houses = tables / "houses" / "houses.csv"
        wisdm = tables / "activities" / "wisdm.csv"
        yield Case("house prices, R²", "houses", lambda: write_table(houses, "price", HOUSES), "r2_score")
        yield Case(
            "the same by `tasks new`",
            "houses.py",
            lambda: write_table(houses, "price", HOUSES, task_file="houses.py"),
            "r2_score",
        )
        yield Case("WISDM's table of activities", "wisdm", lambda: write_table(wisdm, "activity", WISDM))
    if hapt is not None:
        yield Case("HAPT's logs of motion, new people", "hapt", lambda: link_hapt(hapt))
    if digits is not None:
        yield Case("spoken digits, each speaker left out", "spoken", lambda: list_speakers(digits))


def measure(case: Case) -> list[str]:
    """Return a case's row: the private runs' mean and deviation, the score without privacy, and their ratio."""
    with TemporaryDirectory() as folder, chdir(folder):
        folds = case.prepare()

        def score(task: str, folds: Sequence[DataOptions], **privacy: Any) -> float:
            results = (
                edgetrain.simulate(task, data=data, progress=False, baselines=False, **privacy) for data in folds
            )
            return fmean(result.history[case.metric][-1] for result in results)

        private = [score(case.task, folds, example_epsilon=EPSILON) for _ in range(RUNS)]
        plain = score("plain", [replace(data, bounds=None, classes=None) for data in folds])
    return [
        case.name,
        *(f"{one:.3f}" for one in (fmean(private), stdev(private), plain)),
        f"{fmean(private) / plain:.2f}",
    ]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("--tables", "--hapt", "--digits"):
        parser.add_argument(name, type=lambda path: Path(path).resolve(), metavar="FOLDER")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    cases = list(list_cases(arguments.tables, arguments.hapt, arguments.digits))
    if not cases:
        parser.error("expected at least one folder")
    order = [case.name for case in list_cases(Path(), Path(), Path())]
    table = Results("private", "data", f"epsilon {EPSILON}", "SD", "without privacy", "ratio", order=order)
    for case in cases:
        table.add_row(*measure(case))
    table.show(arguments.write)


if __name__ == "__main__":
    main()
