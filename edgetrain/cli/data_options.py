"""The options that choose the data, for `edgetrain data import`, `simulate` and `train --local`."""

import inspect
from collections.abc import Callable
from dataclasses import dataclass, fields
from enum import StrEnum
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from edgetrain.cli.numbers import share
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.datasets.sources import ClientSource
    from edgetrain.sdk.data import Split
    from edgetrain.tasks.base import Task

#: Option for a data source -> the options that can be combined with it.
BELONGING: Final = {
    "leaf": set[str](),
    "npz": {"test_share"},
    "csv": {"test_share", "label_column", "learn", "encoding"},
    "generate_writers": {"test_share"},
    "coco": {"images", "test_share", "clients"},
    "voc": {"test_share", "clients", "encoding"},
    "yolo": {"test_share", "clients", "encoding"},
    "dataset": {"test_share", "clients"},
    "generate": set[str](),
    "images": {"test_share"},
}
OF_THE_TASKS_OWN: Final = {"clients", "alpha"}

SPLIT: Final = "Clients and test set"
FOLDERS: Final = "Your own data, one part per client"
PICTURES: Final = "Images"


class Learned(StrEnum):
    """Meaning of a label column."""

    CLASSES = "classes"
    NUMBERS = "numbers"


def _option(panel: str, about: str, *names: str, **settings: Any) -> Any:
    return typer.Option(*names, help=about, show_default=False, rich_help_panel=panel, **settings)


@dataclass(frozen=True, kw_only=True)
class DataOptions:
    """The data options of a command line; None: not given."""

    clients: Annotated[
        int | None,
        _option(
            SPLIT, "Number of clients to split the task's own data (default: 20) or images with boxes over.", min=1
        ),
    ] = None
    alpha: Annotated[
        float | None,
        _option(
            SPLIT,
            "Dirichlet alpha of the split: small values give each client few labels, large values make clients alike (default: 0.3).",
        ),
    ] = None
    test_share: Annotated[
        float | None,
        _option(
            SPLIT,
            "Share for the test set, of your own data without one and of generated writers (default: 0.1, up to 0.2 for few clients).",
            parser=share,
            metavar="SHARE",
        ),
    ] = None
    leaf: Annotated[
        Path | None, _option(FOLDERS, "Folder in LEAF's layout: `train/*.json` and `test/*.json`.", metavar="DIR")
    ] = None
    npz: Annotated[
        Path | None, _option(FOLDERS, "Folder with one .npz file per client, with arrays x and y.", metavar="DIR")
    ] = None
    csv: Annotated[
        Path | None,
        _option(
            FOLDERS,
            "Folder with one table per client: .csv or other text, .xlsx or another workbook, or .parquet.",
            "--csv",
            "--tables",
            metavar="DIR",
        ),
    ] = None
    label_column: Annotated[
        str | None, _option(FOLDERS, "--csv: the label column (default: label, or the name of the number to predict).")
    ] = None
    learn: Annotated[
        Learned | None,
        _option(
            FOLDERS,
            "--csv for a new task: content of the label column (default: classes for words and a few whole numbers).",
        ),
    ] = None
    encoding: Annotated[
        str | None,
        _option(
            FOLDERS,
            "--csv, --voc, --yolo: the encoding of text that is not Unicode, such as windows-1252 (default: detected from the labels).",
            metavar="NAME",
        ),
    ] = None
    generate_writers: Annotated[
        int | None,
        _option(
            FOLDERS,
            "For femnist and shakespeare without LEAF's files: generate data of N writers, or of N roles in plays.",
            min=1,
            metavar="N",
        ),
    ] = None
    coco: Annotated[
        Path | None,
        _option(
            PICTURES,
            "For detectors: a folder with COCO files and their images, or one COCO file (`instances_*.json`) with --images.",
            metavar="DIR|FILE",
        ),
    ] = None
    voc: Annotated[
        Path | None,
        _option(PICTURES, "For detectors: a folder with Pascal VOC's XML files and their images.", metavar="DIR"),
    ] = None
    yolo: Annotated[
        Path | None,
        _option(
            PICTURES,
            "For detectors: a folder with YOLO's label files and their images, or its data.yaml or obj.data.",
            metavar="DIR|FILE",
        ),
    ] = None
    dataset: Annotated[
        str | None,
        _option(
            PICTURES,
            "For detectors: a public data set, `bccd` (blood cells). It is downloaded once, or read from the folder in EDGETRAIN_DATASETS.",
            metavar="NAME",
        ),
    ] = None
    images: Annotated[
        Path | None,
        _option(
            PICTURES,
            "With --coco: the folder of its images. Without: a folder with one subfolder per client, and one per class in each.",
            metavar="DIR",
        ),
    ] = None
    generate: Annotated[
        int | None,
        _option(
            PICTURES,
            "For detectors: generate N scenes with digits on photographs, from ten cameras.",
            min=1,
            metavar="N",
        ),
    ] = None

    def given(self) -> list[str]:
        """Return the names of the options that are set."""
        return [field.name for field in fields(self) if getattr(self, field.name) is not None]

    def source(self) -> str | None:
        """Return the option that names the source of the data; None for the task's own.

        Raises:
            UsageError: the options cannot be combined.
        """
        given = self.given()
        kinds = [name for name in given if name in BELONGING and (name != "images" or self.coco is None)]
        if len(kinds) > 1:
            raise UsageError(f"{' and '.join(map(flag, kinds))} cannot be combined: expected only one of them")
        kind = kinds[0] if kinds else None
        for name in given:
            if name != kind and name not in (OF_THE_TASKS_OWN if kind is None else BELONGING[kind]):
                raise UsageError(
                    f"{flag(name)} cannot be combined with {flag(kind) if kind else 'the data that comes with the task'}"
                )
        return kind

    def data(self, task: "Task", seed: int) -> "Split | ClientSource":
        """Return a split of the task's own data, or a source of client data.

        Raises:
            UsageError: the options cannot be combined, or a folder does not exist.
            DataFileInvalid: a folder does not have the expected layout.
            DatasetUnavailable: a public data set cannot be downloaded.
        """
        from edgetrain.cli.data_sources import source_of
        from edgetrain.sdk.own_data import own_data

        return own_data(task, self.clients, self.alpha, seed) if self.source() is None else source_of(self, task, seed)


def with_data_options(command: Callable[..., None]) -> Callable[..., None]:
    """Give a command all data options in place of its parameter `options`, which receives their values."""
    signature, added = inspect.signature(command), inspect.signature(DataOptions).parameters

    @wraps(command)
    def run(**values: Any) -> None:
        options = DataOptions(**{name: values.pop(name) for name in added})
        command(options=options, **values)

    parameters = [
        parameter
        for own in signature.parameters.values()
        for parameter in (added.values() if own.name == "options" else [own])
    ]
    run.__signature__ = signature.replace(parameters=parameters)  # type: ignore[attr-defined]  # Typer reads it
    run.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return run


def flag(name: str) -> str:
    """Return an option as it is typed: `--test-share` for `test_share`."""
    return f"--{name.replace('_', '-')}"
