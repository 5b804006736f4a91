"""Describe a task's training program: its `task.json` (`TaskSpec`), and the pointer to its current build.

A *program* is what clients run to train. It is usually a Keras model that was compiled for LiteRT and for the engine in
C. A task may instead have a *trainer*, which is its own Python code, or a *learner*, which computes the model from sums
over the examples, as boosted trees do.

Building a task writes `task.json`. Clients, the server and predictors read it, and most of them know a task only by its
`TaskSpec`. Further terms:

- A *host* is any process that runs a program.
- *Frozen layers* are first layers that are not trained, such as a pretrained *backbone*. *Features* are their output.
- The *frozen model* is something else: the `model.tflite` that only predicts. The build makes a *template* of it, into
  which a run's weights are copied.
- An example's *steps* are its positions in time, if each has its own label. A *training step* is one batch.
- A *solved* task is a network of frozen layers whose last layer a learner computes. A *standalone* learner, such as
  boosted trees, has a model that is not a network.
"""

from typing import Annotated, Any, Final, Literal, Self

from pydantic import AfterValidator, Field, SerializerFunctionWrapHandler, model_serializer, model_validator

from edgetrain import keys, limits
from edgetrain.contracts.base import Contract, FileEntry, Identifier, Sha256, optional
from edgetrain.contracts.client_sides import AUXILIARY, ONLY
from edgetrain.contracts.columns import count_text_inputs, count_token_inputs
from edgetrain.contracts.heads import Head
from edgetrain.contracts.learners import SUMS, LearnerSpec
from edgetrain.contracts.metrics import METRICS, SHORT_METRICS, choose_score, find_metric
from edgetrain.contracts.plans import PlanStep
from edgetrain.contracts.privacy.uses import TaskOrigin
from edgetrain.contracts.scaling import LabelScale
from edgetrain.contracts.trainers import TrainerSpec, settings_read
from edgetrain.contracts.training_settings import ClientSettings, RunDefaults, TrainingDefaults
from edgetrain.migrations.records.task_spec import read_input_kind, read_task_spec, write_task_spec

#: The kind of a task's labels: one class for each example (or for each of its steps), any number of labels, numbers,
#: objects in an image, or the time to an event.
Kind = Literal["classification", "multilabel", "regression", "detection", "survival"]
#: The name of what a survival model answers: a row's hazard, divided by that of the average training row.
HAZARD_RATIO: Final = "hazard_ratio"
#: The loss that a program minimises: the name of one of Keras's losses, `softmax_cross_entropy`, one of a detector's
#: (`edgetrain.models.detection.centres.LOSSES`), or `own` for a function that the task defines.
LossName = Annotated[str, Field(pattern=r"^[a-z][a-z0-9_]*$")]


def _check_metric_name(metric: str) -> str:
    if metric == "loss" or find_metric(metric) is None:
        raise ValueError("expected the name of a metric (edgetrain.contracts.metrics)")
    return metric


#: Metrics of a model in addition to its loss (`edgetrain.contracts.metrics`).
MetricName = Annotated[str, AfterValidator(_check_metric_name)]

#: Name of the weights of examples, in stored data and as a program's argument.
SAMPLE_WEIGHT: Final = "sample_weight"
#: Name of the keys of the examples' sources, in stored data and beside the labels of a test set.
SOURCES: Final = "sources"
#: The value of `--sources` and of a policy's `person_column` with which no sources are looked for.
NO_SOURCES: Final = "none"
#: The name of the `features` tensor if each of its values is a byte times `FEATURE_STEP`. A round of such a program
#: requires clients that support this.
ROUNDED_FEATURES: Final = "rounded_features"
FEATURE_STEP: Final = 1 / 16
#: The feature that clients need for a detector with `averages_boxes`.
AVERAGE_BOXES: Final = "average_boxes"
#: A weight for each class, or `balanced`: each client weights its classes inversely to their frequency in its own data.
ClassWeight = tuple[Annotated[float, Field(ge=0)], ...] | Literal["balanced"]
#: A threshold for each class, in the order of the labels. `edgetrain.models.scoring.decisions` applies them.
Thresholds = tuple[Annotated[float, Field(gt=0, lt=1)], ...]

# The type of the field `carried` in the records of runs and trainings. It has sentences for the user if the model
# continues a version whose task has changed since.
Carried = Annotated[
    tuple[str, ...],
    Field(
        exclude_if=lambda notes: not notes,
        description=(
            "If the task has changed since the base version: what is carried over from that, and what starts fresh."
        ),
    ),
]


class TensorSpec(Contract):
    """A tensor with its name and shape. The shape of a batch leaves out the batch dimension."""

    name: str
    shape: tuple[int, ...]
    dtype: Literal["float32", "float64", "int32", "int64", "uint8", "int8"] = "float32"

    @property
    def size(self) -> int:
        """Return the number of elements."""
        total = 1
        for extent in self.shape:
            total *= extent
        return total


def find_steps(kind: Kind, label_shape: tuple[int, ...]) -> tuple[int, ...]:
    """Return the shape of an example's steps or pixels, or () if the example has no label for each.

    `label_shape` is the shape of one example's labels. For a regression, its last axis has the numbers of one step.
    """
    if kind == "regression":
        return label_shape[:-1]
    return label_shape if kind == "classification" else ()


class FrozenWeight(Contract):
    """The position of a weight in a task's frozen model: its first byte, and the order of its axes there."""

    name: str
    offset: int = Field(ge=0)
    axes: tuple[int, ...]


#: Ends each message about numbers that have grown too large, if the task has a learning rate.
RATE_ADVICE: Final = " (a smaller learning rate may help)"
#: In place of the input of a task whose trainer reads its own data. It is not written to `task.json`.
NO_INPUT: Final = TensorSpec(name="x", shape=(0,))


#: The settings of a kind of input, as `edgetrain.inputs.base.InputSettings.to_json` writes them.
InputKindEntry = Annotated[dict[str, Any], AfterValidator(read_input_kind)]


class InputSpec(Contract):
    """How raw data become a model's input. Sites and devices have only this, and not the task's file."""

    kind: InputKindEntry | None = Field(default=None, description="The task's `input_kind`.")
    columns: dict[str, Any] | None = Field(
        default=None, description="The encoding of a table's columns (`edgetrain.contracts.columns`)."
    )
    label_column: str | None = Field(
        default=None, description="The column with the labels, if it is not the usual one."
    )
    event_column: str | None = optional("For survival: the column that says whether a row's time ended with the event.")
    event_codes: dict[str, bool] | None = optional("Which of that column's values mean the event, if not the usual.")
    names: tuple[str, ...] = Field(
        default=(), description="The names of the model's inputs, which order a table's columns if `columns` is null."
    )
    range: tuple[float, float] | None = Field(default=None, description="The smallest and the largest valid input.")
    from_arrays: bool = Field(
        default=False, description="Whether examples have the shape of images, but were arrays of an unknown scale."
    )

    def changed(self, **fields: Any) -> Self:
        """Return a copy with other values in these fields."""
        return self.model_validate(dict(self) | fields)


#: The format of `task.json` that a build writes.
FORMAT: Final = 2


class TaskSpec(Contract):
    """`task.json`: everything that a host needs to run a training program without TensorFlow.

    `statistics` names the weights that a model changes itself during training, such as moving means:
    hosts subtract their "gradient" without a learning rate, and a round averages them whatever its strategy.
    `constrained` names the weights with constraints, such as a maximum norm, which are applied after each step.
    `noise` is how many random numbers a step needs (`edgetrain.models.runtime.signatures`). One of `metrics` is the
    task's `score`. `frozen` is empty if the build made no template of a frozen model (`edgetrain.federated.templates`).

    `features` is set if the model begins with frozen layers.
    It describes their output for an example, which the program's steps take instead of `x`.
    `constants` is the number of parameters in such layers: they are part of the program, but of no update.

    The steps of a `weighted` program take a weight for each label (`edgetrain.models.runtime.weighting`).
    `masked` is set if the model masks some of its outputs as padding.

    `plan` describes the same program for the engine in C (`edgetrain.models.runtime.native`).
    Without it the program runs in LiteRT everywhere.

    `heads` describe the parts of the output and of the labels,
    if the model has several outputs (`edgetrain.contracts.heads`).

    `thresholds` decide a classifier's class, and have no effect on training.
    A version's thresholds are those in its own `task.json`, and nowhere else. So the same model with
    other thresholds is a new version whose `task.json` is `with_thresholds`, and whose lineage keeps the `program_id`.
    Only what was counted by class differs too: its metrics, its assessment, and the answers in its `reference.json`.
    """

    # A spec is written in the format in which it was read (`edgetrain.migrations.records.task_spec`).
    format: Literal[1, 2] = FORMAT
    task: Identifier
    title: str
    model: str
    # The fixed number of examples in one call of the program. A larger batch takes several calls.
    program_batch: int = Field(ge=1)
    # The input and the labels of one example.
    x: TensorSpec = Field(default=NO_INPUT, exclude_if=lambda tensor: tensor == NO_INPUT)
    y: tuple[TensorSpec, ...] = ()
    # The tensors of a global model, including the `statistics`.
    weights: tuple[TensorSpec, ...]
    # The names of the classes, or of the predicted numbers.
    labels: tuple[str, ...] = ()
    loss: LossName
    metrics: tuple[MetricName, ...] = ()
    # How clients train, unless a run changes it.
    client: ClientSettings
    input_spec: InputSpec = Field(default_factory=InputSpec)
    # The task's own entries, for the programs of its users.
    preprocessing: dict[str, Any] = Field(default_factory=dict)
    frozen: tuple[FrozenWeight, ...] = ()
    kind: Kind = "classification"
    statistics: tuple[str, ...] = ()
    constrained: tuple[str, ...] = ()
    noise: int = Field(default=0, ge=0)
    features: TensorSpec | None = None
    constants: int = Field(default=0, ge=0)
    plan: tuple[PlanStep, ...] = ()
    run_defaults: RunDefaults | None = None
    training_defaults: TrainingDefaults | None = None
    weighted: bool = False
    masked: bool = False
    class_weight: ClassWeight | None = None
    trainer: TrainerSpec | None = Field(
        default=None, description="Set if the program is the task's own Python code (docs/own_trainer.md)."
    )
    learner: LearnerSpec | None = Field(
        default=None, description="Set if the model is computed from sums over the examples."
    )
    label_scale: LabelScale | None = Field(
        default=None, description="Set if the program's gradients are those of standardised labels."
    )
    heads: tuple[Head, ...] = ()
    thresholds: Thresholds | None = Field(
        default=None,
        description="Of each class: the one with the largest probability / threshold is predicted. "
        "Default: the most likely one.",
    )
    non_negative: bool = Field(
        default=False,
        description="Whether a regression answers 0 in place of a negative number. It has no effect on training.",
    )
    averages_boxes: bool = Field(
        default=False, description="Whether a detector averages overlapping boxes, and does not search for peaks."
    )

    @model_validator(mode="before")
    @classmethod
    def _read_format(cls, document: Any) -> Any:
        match document:
            case {"format": int(number)} if number > FORMAT:
                raise ValueError(f"task.json has format {number}: expected at most {FORMAT}; upgrade Edgetrain")
            case {"loss": "centres"}:  # only detectors have this loss
                document = {"kind": "detection"} | document
        return read_task_spec(document)

    @model_validator(mode="after")
    def _describes_its_examples(self) -> Self:
        """Require `x` and `y`. If the task's trainer reads its own data, require that both are absent."""
        # `y` may be empty, but it has to be given.
        has_both = self.x != NO_INPUT and "y" in self.model_fields_set
        has_neither = self.x == NO_INPUT and not self.y
        if not (has_neither if self.reads_own_data else has_both):
            raise ValueError("expected x and y, unless a trainer reads its own data: then neither")
        return self

    @model_validator(mode="after")
    def _has_a_threshold_for_each_class(self) -> Self:
        if self.thresholds is not None and (self.kind != "classification" or len(self.thresholds) != len(self.labels)):
            raise ValueError("expected thresholds only for a classifier, and one for each of its labels")
        return self

    @model_serializer(mode="wrap")
    def _write_format(self, write: SerializerFunctionWrapHandler) -> dict[str, Any]:
        fields = write(self)
        if self.reads_own_data:
            fields.pop("y", None)
        return write_task_spec(fields)

    @property
    def has_table_defaults(self) -> bool:
        """Return whether the task is like the networks that Edgetrain generates for tables.

        The signs are that it reads a table, has no trainer or learner, and has `run_defaults` without a strategy. The
        `client` settings of such a task also work for a client that trains without a server, so personal models and
        baselines use them.
        """
        is_network = self.input_spec.columns is not None and self.trainer is None and self.learner is None
        return is_network and self.run_defaults is not None and self.run_defaults.strategy is None

    @property
    def text_inputs(self) -> int:
        """Return how many inputs are hashed words or tokens of text columns."""
        return count_text_inputs(self.input_spec.columns)

    @property
    def token_inputs(self) -> int:
        """Return how many inputs are the ids of tokens. They are the last ones of an example."""
        return count_token_inputs(self.input_spec.columns)

    @property
    def has_fedsgd(self) -> bool:
        """Return whether `fedsgd` is among the task's defaults.

        With FedSGD, each client takes a single step on all its examples in a round.
        """
        return self.run_defaults is not None and self.run_defaults.fedsgd is not None

    @property
    def has_dp_sgd(self) -> bool:
        """Return whether the task has defaults for DP-SGD: its own, or those of the learner that solves it."""
        return self.is_solved or (self.run_defaults is not None and self.run_defaults.dp_sgd is not None)

    @property
    def is_solved(self) -> bool:
        """Return whether a learner solves the last layer of a network."""
        return self.learner is not None and not self.learner.is_standalone

    @property
    def gradient_scale(self) -> float:
        """Return the factor by which the program multiplies the gradients of its loss.

        With a `label_scale`, it divides them by the labels' variance, so that it learns as if the labels were
        standardised.
        """
        return 1.0 if self.label_scale is None else 1 / self.label_scale.deviation**2

    @property
    def counts_own_data(self) -> bool:
        """Return whether a client's number of examples is known only from the results of its trainer."""
        return self.trainer is not None and self.trainer.counts

    @property
    def reads_own_data(self) -> bool:
        """Return whether the task's trainer has a function `read`, which makes a client's data from a folder.

        Then `x` is `NO_INPUT` and `y` is empty. `labels` and `metrics` may be empty, too.
        """
        return self.trainer is not None and self.trainer.reads

    @property
    def is_standalone(self) -> bool:
        """Return whether the model is a learner's own, such as a forest.

        Such a model grows during a run, so `weights` has only the shapes with which its tensors start.
        """
        return self.learner is not None and self.learner.is_standalone

    @property
    def is_regression(self) -> bool:
        """Return whether the model is that of the learner `Regression`. Its `kind` may be another one."""
        return self.learner is not None and self.learner.is_regression

    @property
    def served_kind(self) -> Kind:
        """Return the kind of its answers. A survival model answers like a regression, with the `HAZARD_RATIO`."""
        return "regression" if self.kind == "survival" else self.kind

    @property
    def has_model_file(self) -> bool:
        """Return whether a run publishes a `model.tflite`."""
        return bool(self.frozen) or self.is_standalone

    @property
    def program_file(self) -> str:
        """Return the name of the program's file."""
        return keys.PROGRAM_FILE if self.trainer is None else keys.TRAINER_FILE

    def select_trainer_settings(self, client: ClientSettings) -> dict[str, Any] | None:
        """Select the settings that have an effect on the task's trainer or learner, for a run's record.

        Args:
            client: The run's client settings.

        Returns:
            For a trainer, its tunable settings, followed by the client settings that it uses. For a learner, which uses
                no client setting, its name and its own settings. None if the task has neither.
        """
        if self.learner is not None:
            return {"learner": self.learner.name, **self.learner.model_dump()["settings"]}
        if self.trainer is None:
            return None
        # The parameters of the trainer's `train` decide which client settings reach it.
        used = {*settings_read(self.trainer.takes), "strategy", "example_privacy"}
        if self.trainer.uses_sgd:
            used.add("optimizer")
        # DP-SGD trains for a number of steps.
        if client.example_privacy is not None:
            used.add("steps")
        if client.full_batch or client.steps is not None:
            # These replace the epochs, unless the trainer takes such a setting as an argument of its own.
            replaced = {"epochs", "batch_size"} if client.full_batch else {"epochs"}
            used -= replaced - {*self.trainer.takes}
        tunable = {"tunable": dict(client.tunable)} if client.tunable else {}
        values = client.model_dump(mode="json", exclude_none=True)
        return tunable | {name: value for name, value in values.items() if name in used}

    @property
    def has_learning_rate(self) -> bool:
        """Return whether the clients' learning rate has an effect."""
        return self.learner is None and (self.trainer is None or "learning_rate" in self.trainer.takes)

    @property
    def rate_advice(self) -> str:
        """Return the advice that ends a message about too large numbers, or "" if the task has no learning rate."""
        return RATE_ADVICE if self.has_learning_rate else ""

    @property
    def score(self) -> str:
        """Return the metric that decides which of two models is better."""
        return choose_score(self.metrics, len(self.labels))

    @property
    def own_metrics(self) -> tuple[str, ...]:
        """Return those of `metrics` that the task defines itself, as functions. Edgetrain computes the others."""
        known = {*METRICS, *(name for head in self.heads for name in head.metrics)}
        return tuple(name for name in self.metrics if SHORT_METRICS.get(name, name) not in known)

    @property
    def evaluated(self) -> tuple[str, ...]:
        """Return the names of the metrics, with the loss, whose values a trainer's `evaluate` returns.

        Each client returns finished values, so the result over several clients is their mean. If the trainer also
        `predicts`, Edgetrain computes the usual metrics from its answers, and those are not listed.
        """
        if self.trainer is None or self.loss != "own":
            return ()
        return ("loss", *(self.own_metrics if self.trainer.predicts else self.metrics))

    @property
    def predicts(self) -> bool:
        """Return whether the task has a trainer whose `predict` returns the model's answers for examples."""
        return self.trainer is not None and self.trainer.predicts

    @property
    def parameters(self) -> int:
        """Return the number of values in `weights`. That includes the `statistics`, but not the frozen layers."""
        return sum(tensor.size for tensor in self.weights)

    @property
    def model_bytes(self) -> int:
        """Return the size of a model's or an update's numbers as float32, without the file's small header."""
        return 4 * self.parameters

    @property
    def seen(self) -> TensorSpec:
        """Return what a training step gets for an example: the output of the frozen layers, or else the input."""
        return self.features or self.x

    @property
    def has_rounded_features(self) -> bool:
        """Return whether the frozen layers end with `edgetrain.tasks.pretrained.rounding.round_features`."""
        return self.features is not None and self.features.name == ROUNDED_FEATURES

    @property
    def most_instances(self) -> int | None:
        """Return the most images in a request to a detector on a large backbone; None for other models."""
        # Only detectors on a large backbone have both properties.
        return limits.MAX_SLOW_INSTANCES if self.has_rounded_features and self.averages_boxes else None

    @property
    def feature_bytes(self) -> int:
        """Return the size of an example's features in a cache."""
        # Rounded features take one byte each, and others are float32.
        return self.seen.size * (1 if self.has_rounded_features else 4)

    @property
    def features_batch(self) -> int:
        """Return for how many examples the frozen layers run at once. Large backbones gain nothing from a batch."""
        return 1 if self.has_rounded_features else self.program_batch

    @property
    def steps(self) -> tuple[int, ...]:
        """Return the shape of an example's steps or pixels if each has its own label, and otherwise ()."""
        return find_steps(self.kind, self.y[0].shape) if self.y else ()

    @property
    def has_shaped_numbers(self) -> bool:
        """Return whether the model predicts numbers for each step or pixel."""
        return self.kind == "regression" and bool(self.steps)

    @property
    def learned(self) -> tuple[TensorSpec, ...]:
        """Return the weights that have gradients."""
        return tuple(tensor for tensor in self.weights if tensor.name not in self.statistics)

    def with_input(self, **fields: Any) -> Self:
        """Return a copy with other values in these fields of its `input_spec`."""
        return self.model_copy(update={"input_spec": self.input_spec.changed(**fields)})

    def with_thresholds(self, thresholds: Thresholds | None) -> Self:
        """Return a copy with other thresholds. `models/scoring/class_settings.py` parses those that users type."""
        return self.model_copy(update={"thresholds": thresholds})

    def as_trained(self, settings: ClientSettings) -> Self:
        """Return the spec as a run with these settings trains it.

        A run with DP-SGD trains the last layer of a solved task by gradient steps, so the result then has no learner.
        """
        # Only a run with DP-SGD has `scaling`.
        return self.model_copy(update={"learner": None}) if self.is_solved and settings.scaling is not None else self

    def exchanged(self, settings: ClientSettings) -> Self:
        """Return the spec whose `weights` are the tensors that a run with these settings exchanges with its clients.

        A strategy or an optimiser may add *auxiliary tensors* to global models and updates, such as SCAFFOLD's control
        variates. They are appended to the weights, and listed among the `statistics`, because a round combines them in
        the same way. With a learner, the result describes only the updates, which are one vector of sums.
        """
        if self.is_solved and settings.scaling is not None:
            return self.as_trained(settings).exchanged(settings)
        if self.learner is not None:
            sums = TensorSpec(name=SUMS, shape=(self.learner.sums,), dtype="int64")
            return self.model_copy(update={"weights": (sums,), "statistics": ()})
        auxiliary: list[TensorSpec] = []
        for group, shape in sorted(settings.auxiliary_groups.items()):
            # A group has one tensor like each learned weight, or a single one of its own shape.
            members = self.learned if shape == "weights" else (TensorSpec(name=ONLY, shape=shape),)
            auxiliary += [TensorSpec(name=group + AUXILIARY + tensor.name, shape=tensor.shape) for tensor in members]
        if not auxiliary:
            return self
        statistics = (*self.statistics, *(tensor.name for tensor in auxiliary))
        return self.model_copy(update={"weights": (*self.weights, *auxiliary), "statistics": statistics})


class FrozenCost(Contract):
    """The cost of a program's frozen layers: `multiply_adds` for one example, and the memory of one interpreter."""

    multiply_adds: int = Field(ge=1)
    memory_bytes: int = Field(ge=0)

    @property
    def seconds(self) -> float:
        """Return the estimated time for one example on one vCPU of a Lambda function."""
        return self.multiply_adds / limits.LAMBDA_MULTIPLY_ADDS

    def shorten(self, token_share: float | None) -> "FrozenCost":
        """Return the cost for texts that have only this share of the most tokens. Padding takes no time."""
        return self.model_copy(update={"multiply_adds": int(self.multiply_adds * (token_share or 1))})


class ProgramPointer(Contract):
    """The current build of a task's program (`programs/<task>/current.json`).

    `task_sha256` is the checksum of the files that defined the task, and `previous` the build that was current before.
    Data that do not fit a new program use the previous one until the data that were imported with the new program are
    current. `origin` says where the values in the program come from. Bare files that were uploaded without a task have
    neither that nor a checksum.
    """

    task: Identifier
    program_id: Identifier
    files: tuple[FileEntry, ...]
    task_sha256: Sha256 | None = None
    previous: "ProgramPointer | None" = None
    origin: TaskOrigin | None = optional()
    frozen_cost: FrozenCost | None = optional("Only for heavy frozen layers.")
