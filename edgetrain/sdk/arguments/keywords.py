"""The fields of `DataOptions` as keywords, for type checkers. Each function has those that it does not name itself."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Literal, TypedDict

from edgetrain.datasets.options import Frame, Frames
from edgetrain.server.validation.run_options import OtherRunOptions


class _Reading(TypedDict, total=False):
    missing: list[str] | str | None
    header: bool | None
    no_header: bool | None
    totals: Literal["skip", "keep"] | None
    date_order: Literal["day-first", "month-first"] | None
    decimal_mark: Literal["point", "comma"] | None
    encoding: str | None


class _Formats(TypedDict, total=False):
    files: Path | str | None
    csv: Path | str | Frames | None
    leaf: Path | str | None
    npz: Path | str | None
    coco: Path | str | None
    voc: Path | str | None
    yolo: Path | str | None
    images: Path | str | None
    audio: Path | str | None


class _Importing(_Reading, _Formats, total=False):
    dataset: str | None
    generate: int | None
    generate_writers: int | None
    test_last: bool | None
    learn: Literal["classes", "numbers"] | None
    keep_column: list[str] | str | None
    public_test: Path | str | Frame | None
    bounds: list[str] | str | Mapping[str, tuple[float, float]] | None
    categories: list[str] | str | Mapping[str, Sequence[str]] | None
    statistics_epsilon: float | None


class PredictOptions(_Reading, total=False):
    """The data options of `predict`."""

    rate: str | float | None
    time_column: str | None


class EvaluateOptions(PredictOptions, _Formats, total=False):
    """The data options of `evaluate`."""

    labels_from: str | None
    label_column: str | None
    client_column: str | None


class ImportOptions(_Importing, total=False):
    """The further data options of `import_data`."""

    ignore_column: list[str] | str | None
    classes: str | Sequence[str] | None


class SimulateOptions(ImportOptions, OtherRunOptions, total=False):
    """The further options of `simulate`, for the data and for the run."""


class UpdateOptions(_Importing, PredictOptions, total=False):
    """The further data options of `update_task`."""

    clients: int | None
    alpha: float | None
    test_share: float | None
    test_clients: str | float | Sequence[str] | None
    labels_from: str | None
    window: str | None
    hop: str | None
    ahead: str | None
    sensors: str | Sequence[str] | None
