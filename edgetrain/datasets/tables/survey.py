"""Survey clients' tables for what a task must define: columns, classes, and the range of the numbers."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final, Literal

import numpy as np
import numpy.typing as npt

from edgetrain.datasets.client_files import MOST_ROWS, CsvSource, client_table
from edgetrain.datasets.tables.columns import Wanted
from edgetrain.datasets.tables.examples import NAMES, TOTALS
from edgetrain.datasets.tables.label_column import find_label_column
from edgetrain.datasets.tables.sheet_choice import Form
from edgetrain.datasets.tables.table import Table
from edgetrain.datasets.tables.targets import Targets
from edgetrain.errors import DataFileInvalid
from edgetrain.text.classes import Classes, plain
from edgetrain.text.folders import files_in
from edgetrain.text.numbers import number_in

Learned = Literal["classes", "numbers"]
#: Whole numbers are classes if there are at most this many different ones.
MOST_WHOLE: Final = 20
#: More different labels than this are names or notes.
MOST_CLASSES: Final = 1_000
#: Programs' spellings of a missing label. `none` may be a class.
MISSING: Final = ("", "nan", "na", "n/a", "null", "#n/a")
#: The variance that rounding alone can give equal numbers, relative to their square.
ROUNDING: Final = 1e-20


@dataclass
class Spread:
    """Mean and variance of numbers, computed from those of each client, without combining the numbers of different clients."""

    count: int = 0
    mean: Any = 0.0
    squares: Any = 0.0

    def add(self, client: npt.NDArray[np.float64]) -> None:
        """Add a client's numbers [rows, columns]."""
        if len(client):
            mean, total = client.mean(axis=0), self.count + len(client)
            apart = mean - self.mean
            self.squares = (
                self.squares + ((client - mean) ** 2).sum(axis=0) + apart**2 * self.count * len(client) / total
            )
            self.mean, self.count = self.mean + apart * len(client) / total, total

    @property
    def variance(self) -> tuple[float, ...]:
        """Return each column's variance; 1 if all its numbers are equal, apart from rounding."""
        variances = self.squares / self.count
        return tuple(np.where(variances > ROUNDING * np.square(self.mean), variances, 1.0).tolist())


@dataclass(frozen=True)
class TableSurvey:
    """The learned column, the input columns, and the reasons. `label` is a column of `classes`, or of numbers if there are none.

    `inputs` are the numbers of `columns`, and `numbers` those that are learned.
    """

    label: str
    why_column: str
    classes: tuple[str, ...]
    why: str
    columns: tuple[str, ...]
    inputs: Spread
    numbers: Spread


class _Words(Classes):
    """Accepts every value in a column of labels as a class, and collects them."""

    def __init__(self) -> None:
        super().__init__(())
        self.found: dict[str, None] = {}

    def number_of(self, label: object) -> int | None:
        """Return 0 for a label, and None for a missing one or the name of a total."""
        text = str(label).strip()
        is_total = TOTALS.fullmatch(plain(text).rstrip(":")) and plain(text) not in NAMES
        if is_total or plain(text) in MISSING:
            return None
        self.found[text] = None
        return 0

    def expected(self) -> str:
        """Describe a label."""
        return "a class or a number"


def survey_tables(
    folder: Path, label: str | None = None, learned: Learned | None = None, encoding: str | None = None
) -> TableSurvey:
    """Read the tables of a folder, one for each client.

    `label` names the column that is learned, and `learned` says whether it has classes or numbers. The defaults are guessed by
    `edgetrain.datasets.tables.label_column` and `_holds_classes`.

    Raises:
        DataFileInvalid: a table cannot be read, or is useless for training.
    """
    files = files_in(folder, CsvSource.endings)
    if not files:
        raise DataFileInvalid(f"{folder} has no tables: expected one per client, such as a .csv file")
    why_column = ""
    if label is None:
        label, why_column = find_label_column(files[0], encoding)
    words, inputs, numbers = _Words(), Spread(), Spread()
    wanted = Wanted(None, "")
    for table, path in _tables(files, Form(label, words, wanted, MOST_ROWS, encoding)):
        wanted = wanted if wanted.names else Wanted(None, "", table.columns, str(path))
        inputs.add(table.x)
    if not wanted.names:
        raise DataFileInvalid(f"{folder}: there is no column of numbers except {label}: expected at least one as input")
    holds_classes, why = _holds_classes(words.found, learned)
    if not holds_classes:
        for table, _ in _tables(files, Form(label, Targets((label,)), wanted, MOST_ROWS, encoding)):
            numbers.add(table.y)
    classes = _in_order(words.found) if holds_classes else ()
    if holds_classes and not 1 < len(classes) <= MOST_CLASSES:
        raise DataFileInvalid(
            f"{folder}: {label} has {len(classes):,} class{'es' * (len(classes) > 1)}: expected 2 to {MOST_CLASSES:,}, or another column "
            "with --label-column"
        )
    return TableSurvey(label, why_column, classes, why, wanted.names, inputs, numbers)


def _tables(files: Sequence[Path], form: Form) -> Iterator[tuple[Table, Path]]:
    """Yield the clients' tables that have examples, all with the columns of the first."""
    for path in files:
        table = client_table(path, form, files)
        if table is not None and len(table.x):
            if not form.wanted.names:
                form = replace(form, wanted=replace(form.wanted, names=table.columns, first=str(path)))
            yield table, path


def _holds_classes(labels: Collection[str], learned: Learned | None) -> tuple[bool, str]:
    """Return whether labels are classes, and the reason: words are, and whole numbers if there are few different ones."""
    values = [_value(label) for label in labels]
    if learned is not None:
        return learned == "classes", f"--learn {learned}"
    if None in values:
        return True, "it has words"
    if not all(value is not None and value.is_integer() for value in values):
        return False, "it has fractions"
    count = len(set(values))
    few = count <= MOST_WHOLE
    return few, f"it has {count:,} different whole numbers, {'at most' if few else 'more than'} {MOST_WHOLE}"


def _in_order(labels: Collection[str]) -> tuple[str, ...]:
    """Return each class once, in alphabetical or numerical order. `1.0` is the class `1`."""
    values = {label: _value(label) for label in labels}
    numbers = {value for value in values.values() if value is not None}
    if len(numbers) and None not in values.values():
        return tuple(f"{value:g}" if not value.is_integer() else str(int(value)) for value in sorted(numbers))
    return tuple(sorted({plain(label): label for label in reversed([*labels])}.values(), key=plain))


def _value(label: str) -> float | None:
    value = number_in(label, ".")
    return number_in(label, ",") if value is None else value
