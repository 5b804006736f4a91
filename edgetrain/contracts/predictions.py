"""What a published model takes and answers, and the test that it has to pass before it is used.

`ModelInterface` tells a caller how to write an *instance*, which is one input such as a row or an image, and
`PredictionsReply` has the answers. `OnnxSpec` adds what is needed to run a trainer's `model.onnx`.

A *version* is a published model. A *trainer* is a user's own training code, which can export its model to ONNX. A *gap*
is a missing value. *Steps* are the positions within one instance, such as times or pixels, if each gets an answer. Logs
and sound are cut into *windows*, which are answered separately. A *long table* has the rows of several series, and a
*head* is one of a model's several outputs.
"""

from typing import Annotated, Any, Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, FileEntry, Identifier, optional
from edgetrain.contracts.heads import Head
from edgetrain.contracts.tasks import InputKindEntry, Kind, Thresholds

#: The name of a kind of input in a model's interface, such as `rows` (`InputKind.takes`).
Takes = str
#: The formats of a trainer's boxes (`edgetrain.models.detection.output_formats`).
BoxFormat = Literal["ultralytics", "torchvision", "transformers"]
Side = Annotated[int, Field(ge=1, le=limits.IMAGE_SIDE)]


class ImageFit(Contract):
    """The method that resizes an image to a model's input size."""

    resize: Side | None = optional(
        "The shorter side is scaled to this, and the centre is cut out. Default: the image is stretched."
    )
    interpolation: Literal["bilinear", "bicubic"] | None = optional("Default: bilinear.")


class ImageInput(ImageFit):
    """A trainer's `image_input`.

    Its graph takes an image of `size` (height, width), with each pixel p as (p / 255 - mean) / std.
    """

    size: tuple[Side, Side]
    mean: tuple[float, ...] = Field(default=(0.0,), min_length=1)
    std: tuple[Annotated[float, Field(gt=0)], ...] = Field(default=(1.0,), min_length=1)


class TextInput(Contract):
    """The part of a trainer's `text_input` that its graph needs: the token id for padding.

    If the trainer reads its own data, its `task.json` has no columns, and their stored form is here.
    """

    pad_id: int = Field(ge=0)
    columns: dict[str, Any] | None = optional()


class InputColumn(Contract):
    """A column that every row has to have."""

    name: str
    kind: Literal["number", "category", "date", "text"]
    takes_gaps: bool = Field(description="Whether its value may be null or empty.")
    values: tuple[str, ...] | None = optional("The known categories. Any other counts as none of them.")
    unit: str | None = optional("Text that may stand before or after a number.")
    day_first: bool | None = optional("Whether 01/02/2024 is in February, if the training data have shown it.")
    zone: str | None = optional(
        "The zone to which times are converted, such as +09:00; `local` if they have to be without one."
    )
    decimal: str | None = optional("The decimal mark of the training data.")
    thousands: str | None = optional("The mark between thousands in the training data.")


class ModelInterface(Contract):
    """The input and the answers of a version."""

    task: Identifier
    title: str
    kind: Kind
    labels: tuple[str, ...] = Field(description="The names of its classes, labels or numbers.")
    takes: Takes = Field(
        description="The kind of input: `rows`, `pictures`, `arrays`, `logs` or `audio`. "
        "Every model but a detector also takes arrays of `shape`."
    )
    shape: tuple[int, ...] = Field(description="The shape of an instance as an array of numbers.")
    columns: tuple[InputColumn, ...] = Field(description="Empty unless it takes rows.")
    missing: tuple[str, ...] = Field(description="Further texts that stand for a gap.")
    steps: tuple[int, ...] = Field(description="The shape of an instance's steps, if each gets a class or numbers.")
    x_range: tuple[float, float] | None = Field(description="The smallest and the largest number of an array.")
    ink: tuple[float, float] | None = optional(
        "For the task `digits`: the numbers of paper and of ink. It also takes an image of one digit."
    )
    fit: ImageFit | None = optional("For a trainer that reads its own images: how they are brought to `shape`.")
    input: InputKindEntry | None = optional(
        "The kind and the settings that the task declares, such as a rate and channels."
    )
    example: dict[str, Any] | None = Field(description="A valid instance, unless it is an array.")
    most_instances: int = Field(ge=1, description="In one request; for logs and sound, the windows that it may give.")
    thresholds: Thresholds | None = optional(
        "Of each class: the one with the largest probability / threshold is predicted. Default: the most likely one."
    )
    heads: tuple[Head, ...] | None = optional(
        "If the model has several outputs: each one's part of `labels`, in order."
    )


class OnnxSpec(Contract):
    """`onnx.json`: how to run the `model.onnx` that a trainer's `export` has written.

    The answer is the graph's `output`: logits, unless they `are_probabilities` or predicted numbers.
    With `classes_first` the classes are before the steps. `largest_tensor` is an estimate, in bytes.
    `files` are the model and its self-test, once they are attached.
    With an `image`, the interface takes pixels, which are scaled for the graph. With `text`, it takes rows.
    A detector has its score threshold in `min_score`.
    """

    format: Literal[1] = 1
    interface: ModelInterface
    output: str
    classes_first: bool
    are_probabilities: bool
    largest_tensor: int = Field(ge=0)
    files: tuple[FileEntry, ...] = ()
    image: ImageInput | None = optional()
    text: TextInput | None = optional()
    min_score: float | None = optional(ge=0, le=1)


class FoundObject(Contract):
    """An object in an image."""

    label: str
    score: float
    box: tuple[float, float, float, float] = Field(description="xmin, ymin, xmax, ymax, from 0 to 1.")


class HeadPrediction(Contract):
    """The answer of one of a model's several outputs.

    Its fields depend on the kind of the head, and mean the same as in the answer for an instance.
    """

    label: str | None = optional()
    labels: tuple[str, ...] | None = optional()
    steps: list[Any] | None = optional()
    probabilities: dict[str, float | list[Any]] | None = optional()
    values: dict[str, float] | None = optional()


class InstancePrediction(Contract):
    """The answer for one instance, or for one window of it. Its fields depend on the kind of task."""

    instance: int | None = optional("For several recordings: the position of its own, counted from 0.")
    series: str | None = optional(
        "For a long table: the window's value in the task's `series_columns`. Several are joined by `/`."
    )
    start: float | str | None = optional("Of a window: in the log's own time, or in seconds of a sound.")
    end: float | str | None = optional("Of a window, as `start`.")
    at: float | str | None = optional(
        "Of a forecast: the time that is forecast. Its `end` is that of the last reading."
    )
    label: str | None = optional("Classes: the predicted one; null for silence, unless the task has a class for it.")
    labels: tuple[str, ...] | None = optional("Several labels: those with a probability of at least 0.5.")
    steps: list[Any] | None = optional("A class for each step: the predicted ones, nested as the steps are.")
    probabilities: dict[str, float | list[Any]] | None = optional(
        "Of each class or label; with steps, nested as they are."
    )
    values: dict[str, float | list[Any]] | None = optional(
        "Numbers: the predicted ones; with steps, nested as they are."
    )
    objects: tuple[FoundObject, ...] | None = optional("Boxes: the objects, best first.")
    is_cut: bool | None = optional("Boxes: true if more objects reach the minimum score than `max_detections` allows.")
    heads: dict[str, HeadPrediction] | None = optional(
        "Several outputs: the answer of each, by its name. The other fields have the numbers of all outputs in one row."
    )


class PredictionsReply(Contract):
    """The answers, in the order of the instances."""

    predictions: tuple[InstancePrediction, ...]
    lines: tuple[int, ...] | None = optional("For a CSV file: the line of each answer's row, counted from 1.")
    notes: tuple[str, ...] | None = optional("Unknown categories, filled gaps, and what was left out.")


class SelfTest(Contract):
    """`self_test.json`: a made-up input of a version's model, and its answer when the version was published.

    `input` is repeated until it fills the model's input. `answer` has every `every`-th number of the model's `output`,
    from the first. Machines round differently, so each may be off by `tolerance`.
    """

    format: Literal[1] = 1
    input: tuple[float, ...] = Field(min_length=1)
    output: str
    every: int = Field(ge=1)
    answer: tuple[float, ...] = Field(min_length=1)
    tolerance: float = Field(ge=0)
