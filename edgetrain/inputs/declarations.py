"""Find out which kind of input a task takes, and with which settings.

The functions take a task, its `task.json`, or a published model's interface. A task *declares* its kind with
`input_kind`, with `columns`, or by being a detector. The kind of any other task is guessed from its input's shape and
range.

A *kind of input* (`InputKind`) is arrays, tables, images, logs or sound. It differs from `task.kind`, which says what a
task learns, such as classification. A task's `input_kind` is an instance of the kind's *settings*, such as the length
of a log's windows. It is stored as JSON in the task's `input_spec`, as are the task's columns and the range of its
input. A published model's `interface` describes its input for the callers of predictions.
"""

import json
from collections.abc import Mapping
from typing import Any, Protocol, TypeVar

from pydantic import ValidationError

from edgetrain.contracts.predictions import ModelInterface
from edgetrain.contracts.tasks import InputSpec, Kind, TensorSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.inputs.arrays.spec import ARRAYS
from edgetrain.inputs.base import InputKind, InputSettings
from edgetrain.inputs.images.spec import IMAGES, WHITE, is_like_image
from edgetrain.inputs.registry import KINDS, get_kind
from edgetrain.inputs.tables.spec import TABLES

Settings = TypeVar("Settings", bound=InputSettings)


class TaskLike(Protocol):
    """A task, or the `task.json` of its program."""

    @property
    def kind(self) -> Kind: ...

    @property
    def labels(self) -> tuple[str, ...]: ...

    @property
    def x(self) -> TensorSpec: ...

    @property
    def y(self) -> tuple[TensorSpec, ...]: ...

    @property
    def input_spec(self) -> InputSpec: ...


def parse_settings(entry: Mapping[str, Any]) -> InputSettings:
    """Return the settings that `InputSettings.to_json` has written.

    Raises:
        ProgramInvalid: this version does not know the kind, or one of its settings.
    """
    try:
        # The result has no "kind", which chooses the class and is not one of its fields.
        return get_kind(entry["kind"]).settings.model_validate({key: entry[key] for key in entry if key != "kind"})
    except (KeyError, ValidationError) as error:
        raise ProgramInvalid(
            f"the task takes {entry.get('kind')} in a form that this version of Edgetrain cannot read: upgrade it"
        ) from error


def find_settings(task: TaskLike) -> InputSettings | None:
    """Return a task's `input_kind`; None if it has none. Raises as `parse_settings` does."""
    entry = task.input_spec.kind
    return None if entry is None else parse_settings(entry)


def require_settings[Settings: InputSettings](task: TaskLike, expected: type[Settings]) -> Settings:
    """Return a task's `input_kind`, or raise `ProgramInvalid` if it is not of this class."""
    if not isinstance(settings := find_settings(task), expected):
        raise ProgramInvalid(f"the task does not take {expected.kind}: expected input_kind = {expected.__name__}(...)")
    return settings


def describe_encoding(task: TaskLike) -> dict[str, Any]:
    """Return the settings of a task's `input_kind` that stored examples depend on, as JSON."""
    settings = find_settings(task)
    # The round trip through JSON turns tuples into lists, so that the result can be compared with a stored one.
    return {} if settings is None else json.loads(json.dumps(settings.describe_encoding()))


def compare_encodings(old: Mapping[str, Any], new: Mapping[str, Any]) -> tuple[str, str] | None:
    """Return the first setting in which two results of `describe_encoding` differ, or None if they are equal.

    The result is its old and its new value, each written as `name=value`.
    """
    name = next((name for name in (*old, *new) if old.get(name) != new.get(name)), None)
    return None if name is None else (f"{name}={old.get(name)!r}", f"{name}={new.get(name)!r}")


def find_declared_kind(task: TaskLike) -> InputKind | None:
    """Return the kind that a task declares: with `input_kind`, with `columns`, or by being a detector."""
    if (settings := find_settings(task)) is not None:
        return get_kind(settings.kind)
    if task.kind == "detection":
        return IMAGES
    return TABLES if task.input_spec.columns else None


def find_kind(task: TaskLike) -> InputKind:
    """Return the kind of input that a task takes."""
    return find_declared_kind(task) or guess_kind(task)


def guess_kind(task: TaskLike) -> InputKind:
    """Return the kind of a task that declares none: images if it seems to take pixels from 0 to 255, else arrays."""
    # `from_arrays` marks examples that have the shape of images, but came as arrays, so that the scale of their pixels
    # is unknown. A range of exactly 0 to 255 settles that, and a wider one counts only without the mark.
    if (bounds := task.input_spec.range) is not None:
        may_be_images = bounds[0] <= 0 and bounds[1] >= WHITE and not task.input_spec.from_arrays
        has_pixels = may_be_images or bounds == (0, WHITE)
    else:
        # Without a range, only a classifier with one class for the whole example is taken for one of images. Labels
        # with a shape mean a class for each step or pixel, and such a task takes arrays unless it declares otherwise.
        has_steps = any(labels.shape for labels in task.y[:1])
        has_pixels = task.kind == "classification" and not has_steps and not task.input_spec.from_arrays
    return IMAGES if has_pixels and is_like_image(task.x.shape) else ARRAYS


def find_served_settings(interface: ModelInterface) -> InputSettings:
    """Return the settings of a published model's input. Raises as `parse_settings` does."""
    # The API has other names for some kinds, such as "pictures". A task that declares no settings gets its kind's
    # defaults.
    names = {kind.takes: kind.name for kind in KINDS}
    return parse_settings(interface.input or {"kind": names.get(interface.takes, interface.takes)})


def find_served_kind(interface: ModelInterface) -> InputKind:
    """Return the kind of input that a published model takes. Raises as `parse_settings` does."""
    for kind in KINDS:
        if kind.takes == interface.takes:
            return kind
    # This version does not know the kind's name in the API. The settings name it, or else raise the error that asks for
    # an upgrade.
    return get_kind(find_served_settings(interface).kind)


def find_encoding_settings(task: TaskLike) -> InputSettings:
    """Return the settings by which a task's files are cut into examples.

    Only the kinds with `has_recordings`, such as logs and sound, have any. Every other task gets the defaults of
    `Arrays`, because its columns or its shape fully describe its stored examples.
    """
    settings = find_settings(task)
    return ARRAYS.settings() if settings is None or not get_kind(settings.kind).has_recordings else settings


def is_forecast(task: TaskLike) -> bool:
    """Return whether a task's label is a later reading of one of its inputs."""
    return find_encoding_settings(task).is_forecast
