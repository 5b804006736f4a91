"""The fields of `DataOptions` as keywords, for type checkers.

Each function has those that it does not name itself. `make generate` writes this file (`tools/options.py`).
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Literal, TypedDict

from edgetrain.datasets.option_fields import Frame, Frames
from edgetrain.server.validation.run_options import OtherRunOptions


class PredictOptions(TypedDict, total=False):
    """The data options of `predict`."""

    missing: list[str] | str | None
    header: bool | None
    no_header: bool | None
    totals: Literal["skip", "keep"] | None
    date_order: Literal["day-first", "month-first"] | None
    decimal_mark: Literal["point", "comma"] | None
    encoding: str | None
    sheet: str | None
    rate: str | float | None
    time_column: str | None


class EvaluateOptions(TypedDict, total=False):
    """The data options of `evaluate`."""

    sources: str | None
    files: Path | str | None
    labels_from: str | None
    leaf: Path | str | None
    npz: Path | str | None
    csv: Path | str | Frames | None
    label_column: list[str] | str | None
    event_column: str | None
    client_column: str | None
    missing: list[str] | str | None
    header: bool | None
    no_header: bool | None
    totals: Literal["skip", "keep"] | None
    date_order: Literal["day-first", "month-first"] | None
    decimal_mark: Literal["point", "comma"] | None
    encoding: str | None
    sheet: str | None
    coco: Path | str | None
    voc: Path | str | None
    yolo: Path | str | None
    images: Path | str | None
    audio: Path | str | None
    rate: str | float | None
    time_column: str | None


class ImportOptions(TypedDict, total=False):
    """The data options of `import_data`."""

    test_last: bool | None
    sources: str | None
    dataset: str | None
    files: Path | str | None
    leaf: Path | str | None
    npz: Path | str | None
    csv: Path | str | Frames | None
    learn: Literal["classes", "numbers", "counts", "tags"] | None
    ignore_column: list[str] | str | None
    keep_column: list[str] | str | None
    missing: list[str] | str | None
    header: bool | None
    no_header: bool | None
    totals: Literal["skip", "keep"] | None
    date_order: Literal["day-first", "month-first"] | None
    decimal_mark: Literal["point", "comma"] | None
    encoding: str | None
    sheet: str | None
    generate_writers: int | None
    coco: Path | str | None
    voc: Path | str | None
    yolo: Path | str | None
    images: Path | str | None
    generate: int | None
    audio: Path | str | None
    public_test: Path | str | Frame | None
    classes: str | Sequence[str] | None
    bounds: list[str] | str | Mapping[str, tuple[float, float]] | None
    categories: list[str] | str | Mapping[str, Sequence[str]] | None
    statistics_epsilon: float | None


class UpdateOptions(TypedDict, total=False):
    """The data options of `update_task`."""

    clients: int | None
    alpha: float | None
    test_share: float | None
    test_last: bool | None
    sources: str | None
    test_clients: str | float | Sequence[str] | None
    dataset: str | None
    files: Path | str | None
    labels_from: str | None
    leaf: Path | str | None
    npz: Path | str | None
    csv: Path | str | Frames | None
    event_column: str | None
    learn: Literal["classes", "numbers", "counts", "tags"] | None
    keep_column: list[str] | str | None
    missing: list[str] | str | None
    header: bool | None
    no_header: bool | None
    totals: Literal["skip", "keep"] | None
    date_order: Literal["day-first", "month-first"] | None
    decimal_mark: Literal["point", "comma"] | None
    encoding: str | None
    sheet: str | None
    generate_writers: int | None
    coco: Path | str | None
    voc: Path | str | None
    yolo: Path | str | None
    images: Path | str | None
    generate: int | None
    audio: Path | str | None
    window: str | None
    hop: str | None
    ahead: str | None
    rate: str | float | None
    time_column: str | None
    sensors: str | Sequence[str] | None
    public_test: Path | str | Frame | None
    bounds: list[str] | str | Mapping[str, tuple[float, float]] | None
    categories: list[str] | str | Mapping[str, Sequence[str]] | None
    statistics_epsilon: float | None


class SimulateOptions(OtherRunOptions, total=False):
    """The further options of `simulate`, for the data and for the run."""

    test_last: bool | None
    sources: str | None
    dataset: str | None
    files: Path | str | None
    leaf: Path | str | None
    npz: Path | str | None
    csv: Path | str | Frames | None
    learn: Literal["classes", "numbers", "counts", "tags"] | None
    ignore_column: list[str] | str | None
    keep_column: list[str] | str | None
    missing: list[str] | str | None
    header: bool | None
    no_header: bool | None
    totals: Literal["skip", "keep"] | None
    date_order: Literal["day-first", "month-first"] | None
    decimal_mark: Literal["point", "comma"] | None
    encoding: str | None
    sheet: str | None
    generate_writers: int | None
    coco: Path | str | None
    voc: Path | str | None
    yolo: Path | str | None
    images: Path | str | None
    generate: int | None
    audio: Path | str | None
    public_test: Path | str | Frame | None
    classes: str | Sequence[str] | None
    bounds: list[str] | str | Mapping[str, tuple[float, float]] | None
    categories: list[str] | str | Mapping[str, Sequence[str]] | None
    statistics_epsilon: float | None
