"""The types that the modules of this folder share, to find the class of each whole file: an image, a sound or a log.

The class may be in a file's folder, in its name, or in a table that lists the files. Each such reading gives a
`Labelling`, and `choosing.py` picks one of them.

Imports of such files use this, through `datasets/class_layout.py`. `paths.py` reads labels from folders and names, and
`tables.py` from tables. A *split* is the training, validation or test set, if the data come divided into these.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from edgetrain.common.text.names import listed, merge_spellings, plain
from edgetrain.datasets.splits import Split
from edgetrain.errors import DataFileInvalid

#: The values of `--labels-from` that take the class from a file's folder, and from its name. Any other value is a table
#: or a pattern for the files' paths.
FOLDERS: Final = "folders"
NAMES: Final = "names"


class UnclearLabels(DataFileInvalid):
    """The files allow several readings of their labels."""


@dataclass(frozen=True)
class LabelOptions:
    """The options `--labels-from`, `--label-column`, `--client-column` and `--sources`.

    The columns are those of a table that lists the files.
    """

    labels_from: str | None = None
    label_column: str | None = None
    client_column: str | None = None
    source_column: str | None = None

    @property
    def names_columns(self) -> bool:
        """Whether the user names a column. The labels must then come from a table."""
        return self.label_column is not None or self.client_column is not None


class Found(NamedTuple):
    """A file, with what its path says.

    `split` is set if one of its folders is named after a split, such as `train`. `folders` has the names of its other
    folders below the imported one, from the outermost on.
    """

    path: Path
    split: Split | None
    folders: list[str]


class FileLabel(NamedTuple):
    """A file's class, the name of its client if it has one, and its split and its source if a table names these."""

    label: str
    client: str = ""
    split: Split | None = None
    source: str = ""


@dataclass(frozen=True)
class Labelling:
    """One way to read the labels of a folder's files.

    Attributes:
        labels_from: the value of `--labels-from` that chooses it.
        place: a phrase for messages that follows "The classes are", such as "in the names of the files".
        lack: a phrase about the files without a label that follows "Skipped images", such as "without a class".
        labels: the label of each file that has one.
        tables: the tables that it has read, each with the names in it for which no file was found.
    """

    labels_from: str
    place: str
    lack: str
    labels: Mapping[Path, FileLabel]
    tables: Mapping[Path, list[str]] = field(default_factory=dict)

    def list_classes(self) -> list[str]:
        """Return the classes, each in one spelling."""
        return [*merge_spellings(one.label for one in self.labels.values())]

    def describe(self) -> str:
        """Say where the classes are, and name some."""
        return f"{self.place} ({listed(self.list_classes())})"

    def has_same_classes(self, other: "Labelling") -> bool:
        """Return whether both divide their common files into the same classes, whatever they call them."""
        common = self.labels.keys() & other.labels.keys()
        # `plain` ignores differences of spelling, such as letter case and extra spaces.
        pairs = {(plain(self.labels[path].label), plain(other.labels[path].label)) for path in common}
        # The classes correspond one to one if no label is in two different pairs.
        return len(pairs) == len({label for label, _ in pairs}) == len({other_label for _, other_label in pairs})
