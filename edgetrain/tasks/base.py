"""The base class of tasks. A task says what is learned: the shape of an example, the labels, the loss and the model.

Users subclass `Task`, or write a short file from which `edgetrain.tasks.files` derives a subclass. Settings are class
attributes, and a task with other settings is made by `Task.changed`, which adds a further subclass. This module imports
no TensorFlow, so that commands and sites can read a task quickly.

The compiler (`compiler/`) reads a task to build its training program, and an import to encode its data. A *host* is
whatever runs that program, such as a function or a device. A *head* is one of a model's several outputs.
`kinds.following` makes an attribute that is computed from the class's other attributes on each access, unless a
subclass states it. The `with_...` methods fit a task to data. Here they return it unchanged, and tasks that depend on
their data override them.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from copy import copy
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Final, Self

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import ClientSettings, Kind, MetricName, RunDefaults, TaskOrigin, TensorSpec, TrainingDefaults
from edgetrain.contracts.heads import Head
from edgetrain.contracts.learners import LearnerSettings, Regression
from edgetrain.contracts.scaling import LabelScale
from edgetrain.contracts.tasks import InputSpec
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.columns import Columns
from edgetrain.notes import Note
from edgetrain.tasks import kinds

if TYPE_CHECKING:
    import keras

#: The values in `Task.origins`. A setting is stated by the task, follows from the model's shapes, comes from the
#: model's `compile`, or is a default.
OF_THE_TASK: Final = "the task"
OF_THE_MODEL: Final = "the model"
COMPILE: Final = "compile"
DEFAULT: Final = "default"


@dataclass(frozen=True)
class Examples:
    """A task's data before it is divided among clients.

    `x`: float32 [examples, ...]; `y`: int32 [examples], or [examples, labels] for several labels or numbers;
    and the same for the test set.
    `sample_weight` has the weights of the training examples, for a task that is `weighted`, and `test_sample_weight`
    those of the test examples.
    `is_drawn` says that Edgetrain has chosen the test set.
    """

    x: npt.NDArray[np.float32]
    y: npt.NDArray[Any]
    test_x: npt.NDArray[np.float32]
    test_y: npt.NDArray[Any]
    sample_weight: npt.NDArray[Any] | None = None
    is_drawn: bool = False
    test_sample_weight: npt.NDArray[Any] | None = None


@dataclass(frozen=True)
class ModelShapes:
    """The properties of a Keras model that a task needs.

    - `example` and `answer` are the shapes of its input and its output, without the batch.
    - `ending` is its final `softmax` or `sigmoid`, if it has one.
    - `inputs` are the names of its inputs, if it has several.
    - `outputs` has a name for each number, if it has several outputs.
    - `sent` is the number of values in an update, and `frozen` that in layers which are not trained.
    """

    example: tuple[int, ...]
    answer: tuple[int, ...]
    ending: str | None
    inputs: tuple[str, ...] = ()
    outputs: tuple[str, ...] = ()
    sent: int = 0
    frozen: int = 0


def columns_of(task: object) -> Columns | None:
    """Return a task's attribute `columns`, if that is the encoding of a table."""
    columns = getattr(task, "columns", None)
    return columns if isinstance(columns, Columns) else None


def has_regression(task: "Task") -> bool:
    """Return whether the task's learner is a `Regression`. Its `kind` may be another one."""
    return isinstance(task.learner, Regression)


def find_label_scale(task: object) -> LabelScale | None:
    """Return a task's attribute `label_scale`, if that is a `LabelScale`."""
    label_scale = getattr(task, "label_scale", None)
    return label_scale if isinstance(label_scale, LabelScale) else None


def refuse_option_of_new_task(task: "Task", reason: str) -> UsageError:
    """Return the refusal of an option that names classes, columns or values which an existing task lacks.

    A caller that can read the data may replace the advice by how to update the task (`TaskData.explain_refusals`).
    """
    return UsageError(Note(f"{reason}. {advise_generating(task)}", "option_of_new_task", subject=reason))


def advise_generating(task: "Task") -> str:
    """Return the sentence that ends the refusal of an option which contradicts an existing task."""
    how = "choose a new name for it" if task.task_origin is None else "delete its file or choose a new name"
    return f"To generate the task again, {how}, and repeat the command"


class Task(ABC):
    """A task: data, model, loss and metrics. Everything except `load` and the models is a plain attribute.

    `kind`, `loss`, `metrics` and `y` have defaults that depend on one another: a task with `loss = "mse"` learns
    numbers, one with `kind = "multilabel"` uses the binary cross-entropy (`edgetrain.tasks.kinds`).
    """

    name: ClassVar[str]
    title: ClassVar[str]
    #: Shape of one example, without the batch.
    x: ClassVar[TensorSpec]
    #: Smallest and largest valid number in an example; importers refuse others. None: there is no limit.
    x_range: ClassVar[tuple[float, float] | None] = None
    #: The alphabet, if examples are text: `x` contains the characters' numbers, from 0.
    characters: ClassVar[str] = ""
    #: Names of the classes, of the labels (several may apply), or of the numbers that are learned.
    labels: ClassVar[tuple[str, ...]]
    kind: ClassVar[Kind] = kinds.following(kinds.kind_of)
    #: A Keras loss: its name, its object, or a function of labels and outputs.
    loss: ClassVar[Any] = kinds.following(kinds.loss_of)
    #: Keras's names of metrics; reports and targets use the first.
    metrics: ClassVar[tuple[MetricName, ...]] = kinds.following(kinds.metrics_of)
    #: The labels of one example in the program's format: a class's number, or a number for each label, as float32.
    y: ClassVar[tuple[TensorSpec, ...]] = kinds.following(kinds.labels_of)
    #: The heads of a compiled model with several outputs. They follow from the model.
    output_heads: ClassVar[tuple[Head, ...]] = ()
    #: For classes: their weights in the loss, by name or number as in Keras's `fit`, or `balanced`.
    class_weight: ClassVar[Any] = None
    #: For classes: thresholds by name or number; those left out share the rest of 1.
    #: The largest probability / threshold wins.
    class_thresholds: ClassVar[Any] = None
    #: For a regression: the scale of its labels, with which it learns as if they were standardised.
    label_scale: ClassVar[LabelScale | None] = None
    #: For a regression: whether every form of the model answers 0 in place of a negative number.
    non_negative: ClassVar[bool] = False
    #: Whether examples may have a `sample_weight`. An import of such examples sets it.
    weighted: ClassVar[bool] = False
    #: Where settings come from that the task does not state itself, by their names.
    origins: ClassVar[Mapping[str, str]] = {}
    #: Whether its classes, columns and first weights come from the clients' data.
    #: If it does not say, its author has public ones.
    task_origin: ClassVar[TaskOrigin | None] = None
    #: A client's default training settings.
    client: ClassVar[ClientSettings]
    #: What a host must do to raw input before it calls the program.
    preprocessing: ClassVar[Mapping[str, Any]]
    #: How raw data become its input. It follows from `columns`, `input_kind` and `label_column`.
    input_spec: ClassVar[InputSpec] = InputSpec()
    #: Whether a detector averages the overlapping boxes of an object, instead of reporting only the best cell's box.
    average_boxes: ClassVar[bool] = False
    #: The column of a table that contains the classes or the tags, unless an import names another.
    label_column: ClassVar[str] = "label"
    #: For survival: the column that says whether a row's time has ended with the event. `labels` names that of times.
    event_column: ClassVar[str | None] = None
    #: Whether each value of that column means the event, if they are not the usual ones (`EventColumn`).
    event_codes: ClassVar[Mapping[Any, bool] | None] = None
    #: Examples in one call of the program; a smaller batch is masked, a larger one accumulated.
    program_batch: ClassVar[int] = 20
    #: The task's own defaults for a run and for a central training.
    run_defaults: ClassVar[RunDefaults | None] = None
    training_defaults: ClassVar[TrainingDefaults | None] = None
    #: For a detector: the fraction of its training images that an import sets aside for validation,
    #: unless the data have their own.
    validation_share: ClassVar[float] = 0.0
    #: Computes the model from sums over the examples, in place of gradient descent.
    learner: ClassVar[LearnerSettings | None] = None
    #: Whether it brings its own code for training and measuring (`edgetrain.tasks.files.trainer_file`).
    is_trainer: ClassVar[bool] = False
    #: Whether that code also reads a client's folder. Then `x` is `NO_INPUT` and `y` is empty.
    reads_own_data: ClassVar[bool] = False
    #: Whether its code also loads and counts them, as a `ClientApp` does.
    counts_own_data: ClassVar[bool] = False

    def changed(self, **attributes: Any) -> Self:
        """Return a copy of the task with other attributes.

        Args:
            **attributes: The new values of its class attributes, by name.
        """
        kind = type(self)
        other = copy(self)
        # Settings are read from the class, so the copy gets a new subclass. That keeps its parent's module and name, by
        # which the task's file and its cached programs are found.
        names = {"__module__": kind.__module__, "__qualname__": kind.__qualname__}
        other.__class__ = type(kind.__name__, (kind,), names | attributes)
        return other

    def takes_labels(self) -> bool:
        """Return whether the data define the classes: then a task with other classes is derived from this one."""
        # A task takes the data's classes if its class overrides `with_labels`.
        return type(self).with_labels is not Task.with_labels

    def lacks_labels(self) -> bool:
        """Return whether its classes are only placeholders for those that data or a user will name."""
        return False

    def with_labels(self, labels: tuple[str, ...]) -> Self:
        """Return the same task with the data's classes.

        Args:
            labels: The names of the data's classes, in the order of their numbers.

        Raises:
            UsageError: the task defines its own classes.
        """
        if labels != self.labels:
            raise UsageError(
                f"task {self.name} defines its own classes: expected data with {', '.join(self.labels[:10])}"
            )
        return self

    def with_objects(self, most: int) -> Self:  # noqa: ARG002 (for detectors)
        """Return the task with room for this many objects in an image, if the data define this limit.

        Args:
            most: The most objects that one image has.
        """
        return self

    def model_for(self, *, is_generated: bool) -> str | None:  # noqa: ARG002 (for subclasses)
        """Return the default model for generated or other data, if it depends on them.

        Args:
            is_generated: Whether Edgetrain has generated the data.
        """
        return None

    def with_model(self, name: str) -> "Task":  # noqa: ARG002 (for subclasses)
        """Return the task with the input and the settings of this one of its models, if they differ between models.

        Args:
            name: The model's name, a key of `models`.
        """
        return self

    def with_shapes(self, x: TensorSpec, y: tuple[TensorSpec, ...]) -> "Task":  # noqa: ARG002 (for subclasses)
        """Return the task as it was fitted to data that are stored with these shapes.

        Args:
            x: The description of one stored example.
            y: The descriptions of its labels.
        """
        return self

    @abstractmethod
    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return builders of models by name, the default first. A model's output must be logits."""

    @abstractmethod
    def load(self) -> Examples:
        """Return all data of the task. The test set must be the same every time."""
