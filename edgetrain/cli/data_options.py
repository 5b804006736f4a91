"""Turns the options of `edgetrain data import` into a data source."""

from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from edgetrain.client.data import Split
from edgetrain.client.own_data import own_data
from edgetrain.datasets.sources import ClientSource
from edgetrain.errors import UsageError
from edgetrain.tasks.base import Task

if TYPE_CHECKING:
    from edgetrain.datasets.client_files import HoldOut

TEST_SHARE: Final = 0.1
#: Smallest test set over all clients, as far as a fifth of their examples is enough for it.
TESTED: Final = 100

#: Option for a data source -> the options that can be combined with it.
BELONGING: Final = {
    "leaf": set[str](),
    "npz": {"test_share"},
    "csv": {"test_share", "label_column", "encoding"},
    "generate_writers": {"test_share"},
    "coco": {"images", "test_share", "clients"},
    "generate": set[str](),
    "images": {"test_share"},
}
OF_THE_TASKS_OWN: Final = {"clients", "alpha"}


@dataclass(frozen=True)
class DataOptions:
    """The options of a command line; None: not given."""

    clients: int | None = None
    alpha: float | None = None
    leaf: Path | None = None
    npz: Path | None = None
    csv: Path | None = None
    label_column: str | None = None
    encoding: str | None = None
    test_share: float | None = None
    generate_writers: int | None = None
    coco: Path | None = None
    images: Path | None = None
    generate: int | None = None

    def data(self, task: Task, seed: int) -> Split | ClientSource:
        """Return a split of the task's own data, or a source of client data.

        Raises:
            UsageError: the options cannot be combined, or a folder does not exist.
            DataFileInvalid: a folder does not have the expected layout.
        """
        given = [field.name for field in fields(self) if getattr(self, field.name) is not None]
        kinds = [name for name in given if name in BELONGING and (name != "images" or self.coco is None)]
        if len(kinds) > 1:
            raise UsageError(f"{' and '.join(map(_option, kinds))} cannot be combined: expected only one of them")
        kind = kinds[0] if kinds else None
        for name in given:
            if name != kind and name not in (OF_THE_TASKS_OWN if kind is None else BELONGING[kind]):
                raise UsageError(
                    f"{_option(name)} cannot be combined with {_option(kind) if kind else 'the data that comes with the task'}"
                )
        if kind is None:
            return own_data(task, self.clients, self.alpha, seed)
        return self._source(task, seed)

    def _source(self, task: Task, seed: int) -> ClientSource:
        from edgetrain.datasets.client_files import CsvSource, HoldOut, NpzSource

        hold_out = HoldOut(self.test_share, seed) if self.test_share is not None else HoldOut(TEST_SHARE, seed, TESTED)
        if self.npz is not None:
            return NpzSource(task, _folder("npz", self.npz), hold_out)
        if self.csv is not None:
            return CsvSource(task, _folder("csv", self.csv), hold_out, self.label_column, self.encoding)
        if self.coco is not None or self.generate is not None:
            return self._pictures(task, seed, hold_out)
        if self.images is not None:
            from edgetrain.datasets.class_folders import ClassFolders

            return ClassFolders(task, _folder("images", self.images), hold_out)
        if self.leaf is not None:
            from edgetrain.datasets.leaf import LeafSource

            return LeafSource(task, _folder("leaf", self.leaf))
        hold_out = replace(hold_out, together=0)
        if task.characters:
            from edgetrain.datasets.generated_roles import GeneratedRoles

            return GeneratedRoles(task, self.generate_writers or 0, seed, hold_out)
        from edgetrain.datasets.generated import GeneratedWriters

        return GeneratedWriters(task, self.generate_writers or 0, seed, hold_out)

    def _pictures(self, task: Task, seed: int, hold_out: "HoldOut") -> ClientSource:
        from edgetrain.datasets.coco import CocoFolder
        from edgetrain.datasets.pictures import PictureSource
        from edgetrain.datasets.scenes import GeneratedScenes

        if self.coco is None:
            return PictureSource(task, GeneratedScenes(self.generate or 0, seed), replace(hold_out, together=0))
        if self.images is None and not self.coco.is_dir():
            raise UsageError("--coco also requires --images with the folder of the images")
        if not self.coco.exists():
            raise UsageError(f"--coco {self.coco}: expected an annotation file, such as instances_train2017.json")
        classes = () if task.takes_labels() else task.labels
        collection = CocoFolder(self.coco, self.images and _folder("images", self.images), self.clients, classes)
        if collection.has_test and self.test_share is not None:
            raise UsageError("--test-share cannot be used with data that have their own test set: leave it out")
        return PictureSource(task, collection, hold_out)


def _folder(name: str, folder: Path) -> Path:
    if not folder.is_dir():
        raise UsageError(f"{_option(name)} {folder}: expected a folder")
    return folder


def _option(name: str) -> str:
    return f"--{name.replace('_', '-')}"
