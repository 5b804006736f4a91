"""Tasks, their training programs, and the data that clients train on."""

from collections.abc import Mapping, Sequence
from typing import Annotated, Any, Final, Literal, Self, TypeVar

from pydantic import AfterValidator, BaseModel, Field, SerializerFunctionWrapHandler, model_serializer, model_validator

from edgetrain import keys, limits
from edgetrain.contracts.assessment import Caveats
from edgetrain.contracts.base import Contract, FileEntry, Identifier, Sha256, optional
from edgetrain.contracts.client_sides import AUXILIARY, ONLY, ClientHalf, GroupShape
from edgetrain.contracts.columns import count_buckets
from edgetrain.contracts.learners import SUMS, LearnerSpec
from edgetrain.contracts.metrics import METRICS, SHORT_METRICS, find_metric
from edgetrain.contracts.plans import PlanStep, with_plan_stowed, with_plan_unpacked
from edgetrain.contracts.privacy.examples import SMALLEST, ExamplePrivacy
from edgetrain.contracts.privacy.uses import TaskOrigin
from edgetrain.contracts.single_examples import SINGLE_EXAMPLES
from edgetrain.contracts.trainers import TrainerSpec, settings_read
from edgetrain.contracts.tunable import OwnValues

Settings = TypeVar("Settings", bound=BaseModel)

#: The kind of a task's labels: one class for each example (or for each of its steps), any number of labels, numbers,
#: or objects in an image.
Kind = Literal["classification", "multilabel", "regression", "detection"]
#: The loss that a program minimises: the name of one of Keras's losses, `softmax_cross_entropy`, one of a detector's
#: (`edgetrain.models.detection.centres.LOSSES`), or `own` for a function that the task defines.
LossName = Annotated[str, Field(pattern=r"^[a-z][a-z0-9_]*$")]


def _known(metric: str) -> str:
    if metric == "loss" or find_metric(metric) is None:
        raise ValueError("expected the name of a metric (edgetrain.contracts.metrics)")
    return metric


#: Metrics of a model in addition to its loss (`edgetrain.contracts.metrics`).
MetricName = Annotated[str, AfterValidator(_known)]

#: The optimiser of a central training (`training_jobs.optimizer`).
CentralOptimizer = Literal["adam", "muon"]
#: The optimiser of a client. It starts anew in each round, except for `shared_moments`.
OptimizerName = Literal["sgd", "adam", "adamw", "rmsprop"]
#: Optimiser -> its settings with their defaults. They are Keras's, except for the epsilon of `adam`, which is the paper's.
OPTIMIZERS: Final[dict[OptimizerName, dict[str, float]]] = {
    "sgd": {"momentum": 0.0, "nesterov": False, "weight_decay": 0.0},
    "adam": {"beta_1": 0.9, "beta_2": 0.999, "optimizer_epsilon": 1e-8, "weight_decay": 0.0},
    "adamw": {"beta_1": 0.9, "beta_2": 0.999, "optimizer_epsilon": 1e-7, "weight_decay": 0.004},
    "rmsprop": {"beta_2": 0.9, "momentum": 0.0, "optimizer_epsilon": 1e-7, "weight_decay": 0.0},
}
#: Name of the weights of examples, in stored data and as a program's argument.
SAMPLE_WEIGHT: Final = "sample_weight"
#: Keys of `preprocessing` for a task that reads tables: the encoding of the inputs (`edgetrain.tables.Columns`), and the labels' column.
TABLE_COLUMNS: Final = "table_columns"
LABEL_COLUMN: Final = "table_label_column"
#: The key of `preprocessing` with the names of a model's inputs, by which sites order the columns of a task that describes none.
INPUT_NAMES: Final = "input_names"
#: The key of `preprocessing` with the smallest and the largest input that a task accepts, for sites, which have only its `task.json`.
X_RANGE: Final = "x_range"
#: The key of `preprocessing` with a task's `input_kind` (`edgetrain.inputs`).
INPUT_KIND: Final = "edgetrain_input"
#: The name of features that are bytes times `FEATURE_STEP`. Rounds of such a program require it of their clients.
ROUNDED_FEATURES: Final = "rounded_features"
FEATURE_STEP: Final = 1 / 16
#: The key of `preprocessing` that is true if a detector averages overlapping boxes, and does not search for peaks.
AVERAGE_BOXES: Final = "average_boxes"
#: The key of `preprocessing` under which `task.json` has `run_defaults.fedsgd`, because earlier devices and sites refuse unknown fields.
STOWED_FEDSGD: Final = "edgetrain_fedsgd"
#: A weight for each class, or `balanced`: each client weights its classes inversely to their frequency in its own data.
ClassWeight = tuple[Annotated[float, Field(ge=0)], ...] | Literal["balanced"]
#: In place of a data set's id, if the operator has no data.
AT_SITES: Final = "at-sites"
#: The group of auxiliary tensors with Adam's second moments (`edgetrain.federated.strategies.shared_moments`), and their prefix.
ADAM: Final = "adam"
MOMENTS: Final = ADAM + AUXILIARY

#: Either a round averages the clients' moving means and variances, or clients keep them (`edgetrain.models.runtime.norm_statistics`).
NormStatistics = Literal["average", "local"]


Carried = Annotated[
    tuple[str, ...],
    Field(
        exclude_if=lambda notes: not notes,
        description="If the task has changed since the base version: what is carried over from that, and what starts fresh.",
    ),
]


class TensorSpec(Contract):
    """A tensor with its name and shape. The shape of a batch leaves out the batch dimension."""

    name: str
    shape: tuple[int, ...]
    dtype: Literal["float32", "int32", "int64", "uint8", "int8"] = "float32"

    @property
    def size(self) -> int:
        """Return the number of elements."""
        total = 1
        for extent in self.shape:
            total *= extent
        return total


class Schedule(Contract):
    """A change of the learning rate from round to round (equations: `edgetrain.federated.schedules`)."""

    name: Literal["constant", "cosine", "exponential", "step"]
    final: float | None = Field(default=None, ge=0, le=1)
    gamma: float | None = Field(default=None, gt=0, le=1)
    every: int | None = Field(default=None, ge=1, le=limits.MAX_ROUNDS)
    warm_up: int | None = Field(default=None, ge=1, le=limits.MAX_ROUNDS, exclude_if=lambda rounds: rounds is None)

    @model_validator(mode="after")
    def _fits_its_name(self) -> Self:
        for field, names in SCHEDULE_FIELDS.items():
            given = getattr(self, field) is not None
            if given and self.name not in names:
                raise ValueError(f"{field} is for {' and '.join(names)}, not for {self.name}")
            if not given and self.name in names:
                raise ValueError(f"{self.name} needs {field}")
        return self


#: Field of a schedule -> the kinds of schedule that need it. The others refuse it.
SCHEDULE_FIELDS: Final = {"final": ("cosine",), "gamma": ("exponential", "step"), "every": ("step",)}


class OptimizerSettings(Contract):
    """Settings of some optimisers (`edgetrain.models.runtime.optimizers`). Without a value, the optimiser's default applies."""

    momentum: float | None = optional("For sgd and rmsprop.", ge=0, lt=1)
    nesterov: bool | None = optional("For sgd with momentum.")
    weight_decay: float | None = optional(
        "Each step shrinks the weights by this times the learning rate.", ge=0, le=100
    )
    beta_1: float | None = optional("For adam and adamw: decay of the first moment.", ge=0, lt=1)
    beta_2: float | None = optional(
        "For adam, adamw and rmsprop (Keras's rho): decay of the second moment.", ge=0, lt=1
    )
    optimizer_epsilon: float | None = optional("For adam, adamw and rmsprop: Keras's epsilon.", gt=0)


class ClientSettings(OptimizerSettings):
    """Training settings of a client (`edgetrain.models.runtime.training_program`, `edgetrain.models.runtime.steps`).

    A client trains for `epochs` epochs, for `steps` steps, or with `full_batch` for one step on all its data (FedSGD).
    """

    epochs: int = Field(default=1, ge=1, le=1000, description="Ignored with `steps` or `full_batch`.")
    steps: int | None = Field(default=None, ge=1, le=limits.MAX_CLIENT_STEPS)
    batch_size: int = Field(default=20, ge=1, le=65_536, description="Ignored with `full_batch`.")
    full_batch: bool = False
    shuffle: bool = Field(default=True, description="Whether each epoch reads the examples in a new random order.")
    optimizer: OptimizerName = "sgd"
    learning_rate: float = Field(default=0.1, gt=0, le=100)
    schedule: Schedule | None = None
    proximal_mu: float = Field(default=0.0, ge=0, le=100, description="FedProx.")
    clip_norm: float | None = Field(
        default=None, gt=0, le=1e9, description="Maximum norm of a step's gradient over all tensors."
    )
    mirror: bool = Field(
        default=False,
        exclude_if=lambda wanted: not wanted,
        description="For detectors: flip half of the images horizontally.",
    )
    views: bool = Field(
        default=False,
        exclude_if=lambda wanted: not wanted,
        description="For detectors: train on a new random view of each image in each epoch.",
    )
    shared_moments: bool = Field(
        default=False,
        exclude_if=lambda wanted: not wanted,
        description="Adam's second moments are auxiliary tensors of the global model and of an update.",
    )
    example_privacy: ExamplePrivacy | None = optional(
        "Train by DP-SGD for `steps` steps, and send no loss (docs/privacy.md). `batch_size` and `shuffle` are ignored."
    )
    strategy: ClientHalf | None = optional(
        "The client side of the run's strategy. A task cannot set it (docs/strategies.md)."
    )
    tunable: OwnValues | None = optional("Values of the settings that a trainer declares (docs/own_trainer.md).")

    @property
    def further(self) -> Mapping[str, GroupShape]:
        """Return the groups of auxiliary tensors that the global model and an update have."""
        if self.shared_moments:
            return {ADAM: "weights"}
        return {} if self.strategy is None else self.strategy.further

    @property
    def has_state(self) -> bool:
        """Return whether clients keep state between rounds."""
        return self.strategy is not None and self.strategy.has_state

    @property
    def is_personal(self) -> bool:
        """Return whether each client has a model of its own."""
        return self.strategy is not None and self.strategy.is_personal

    @model_validator(mode="after")
    def _has_its_steps(self) -> Self:
        if self.without_steps is not None:
            raise ValueError(self.without_steps)
        return self

    @property
    def without_steps(self) -> str | None:
        """Return a sentence if the settings have `example_privacy`, but do not determine its privacy loss."""
        if self.example_privacy is None or (self.steps is not None and not self.full_batch):
            return None
        return "example_privacy is set: expected a number of steps, and no full_batch"

    def changed(self, given: Mapping[str, Any]) -> Self:
        """Return the settings with these values. Earlier settings that contradict them, or are for another optimiser, are removed."""
        own = OPTIMIZERS[given.get("optimizer", self.optimizer)]
        removed: dict[str, Any] = dict.fromkeys(OptimizerSettings.model_fields.keys() - own.keys())
        if given.get("momentum") == 0:
            removed["nesterov"] = None
        if "epochs" in given:
            removed["steps"] = None
        if given.keys() & {"epochs", "steps", "batch_size"}:
            removed["full_batch"] = False
        own_values = {"tunable": {**(self.tunable or {}), **given["tunable"]} or None} if "tunable" in given else {}
        return self.model_copy(update={**removed, **given, **own_values})

    @property
    def of_optimizer(self) -> dict[str, float]:
        """Return the settings of the optimiser, with its defaults."""
        defaults = OPTIMIZERS[self.optimizer]
        return {
            name: default if getattr(self, name) is None else getattr(self, name) for name, default in defaults.items()
        }

    @property
    def unusable(self) -> str | None:
        """Return a sentence about a setting that the optimiser would ignore, or None."""
        for name in OptimizerSettings.model_fields:
            if getattr(self, name) is not None and name not in OPTIMIZERS[self.optimizer]:
                owners = " or ".join(optimizer for optimizer, own in OPTIMIZERS.items() if name in own)
                return f"{name} is set, and the optimizer is {self.optimizer}: expected the optimizer {owners}"
        return "nesterov is true: expected a momentum, too" if self.nesterov and not self.momentum else None


class FedSgd(Contract):
    """Defaults for clients that differ: each takes one step on all its examples, and the server applies Muon to their mean."""

    rounds: int = Field(default=100, ge=1, le=limits.MAX_ROUNDS)
    clients_per_round: int = Field(default=100, ge=1, le=limits.MAX_COHORT)
    server_learning_rate: float = Field(default=0.1, gt=0, le=10)
    weight_decay: float = Field(
        default=0.0, ge=0, le=100, description="This times the weights is added to the gradient."
    )
    label_deviation: float | None = optional(
        "For a squared error: the labels' standard deviation, by which gradients are scaled.", gt=0
    )

    def make_client_settings(self) -> dict[str, Any]:
        """Return settings with which an update is -0.04 (g + weight_decay w), for the gradient g on labels with a deviation of 1.

        Adam's first step is g / (|g| + epsilon / sqrt(1 - beta_2)), here g / (|g| + 100). That is nearly linear, so the clients' mean is
        the gradient of all examples. Unlike with SGD, the labels' unit stays out of the weight decay, and outliers cannot exceed a bound.
        """
        unit = 1 if self.label_deviation is None else 2 * self.label_deviation**2
        return {
            "full_batch": True,
            "optimizer": "adamw",
            "learning_rate": 4.0,
            "beta_2": 0.99,
            "optimizer_epsilon": float(f"{10 * unit:.3g}"),
            "weight_decay": float(f"{self.weight_decay / 100:.6g}"),
            "schedule": Schedule(name="constant"),
        }


class RunDefaults(Contract):
    """A task's own defaults for a run: its rounds, and instead of FedAvg a `strategy`, or FedAvgM with at most this `momentum`."""

    rounds: int = Field(ge=1, le=limits.MAX_ROUNDS)
    momentum: float | None = Field(default=None, ge=0, lt=1)
    strategy: Literal["fedadagrad", "fedadam", "fedyogi", "fedmuon"] | None = optional()
    sampling_rate: float | None = optional("For runs with `example_privacy`.", ge=SMALLEST, le=1)
    clients_per_round: int | None = optional("Fewer if the data have fewer.", ge=1, le=limits.MAX_COHORT)
    max_device_examples: int | None = optional(ge=1, le=limits.DEFAULT_MAX_EXAMPLES)
    fedsgd: FedSgd | None = optional("Replaces the other defaults, unless a setting of the run conflicts with it.")

    @model_validator(mode="after")
    def _has_one_strategy(self) -> Self:
        if self.momentum is not None and self.strategy is not None:
            raise ValueError(f"momentum is for fedavgm: expected none beside the strategy {self.strategy}")
        return self

    def for_cohorts(self, sizes: Sequence[int], per_round: int) -> Self:
        """Return the defaults for rounds with `per_round` of the clients that have these numbers of examples.

        Momentum m makes steps 1 / (1 - m) times as long. That is safe only as far as the mean of k clients has less noise than a single
        client, by a factor of sqrt(k). Unequal clients count as fewer: k is Kish's effective sample size.
        """
        if self.momentum is None:
            return self
        counted = max(1.0, per_round * sum(sizes) ** 2 / (len(sizes) * sum(size * size for size in sizes)))
        return self.model_copy(update={"momentum": min(self.momentum, round(1 - counted**-0.5, 2))})


class TrainingDefaults(Contract):
    """A task's own defaults for these fields of a central training's input.

    With `examples_seen`, a training has as many epochs as it needs to see that many examples, and `epochs` is the most.
    """

    epochs: int = Field(ge=1, le=10_000)
    batch_size: int = Field(ge=1, le=65_536)
    learning_rate: float = Field(gt=0, le=10)
    patience: int = Field(ge=0, le=10_000)
    mirror: bool = False
    views: bool = Field(default=False, exclude_if=lambda wanted: not wanted)
    optimizer: CentralOptimizer | None = Field(default=None, exclude_if=lambda name: name is None)
    examples_seen: int | None = Field(default=None, ge=1, exclude_if=lambda count: count is None)

    def for_examples(self, count: int) -> Self:
        """Return the defaults for `count` training examples, with a fixed number of epochs."""
        if self.examples_seen is None:
            return self
        epochs = min(self.epochs, max(limits.MIN_EPOCHS, round(self.examples_seen / count)))
        return self.model_copy(update={"epochs": epochs, "examples_seen": None})

    def fill(self, settings: Settings) -> Settings:
        """Return a training's input or hyperparameters with these values in the fields that were not given."""
        return settings.model_copy(update=self.model_dump(exclude={"examples_seen", *settings.model_fields_set}))


class FrozenWeight(Contract):
    """The position of a weight in a task's frozen model: its first byte, and the order of its axes there."""

    name: str
    offset: int = Field(ge=0)
    axes: tuple[int, ...]


#: Ends each message about numbers that have grown too large, if the task has a learning rate.
RATE_ADVICE: Final = " (a smaller learning rate may help)"
#: In place of the input of a task whose trainer reads its own data. It is not written to `task.json`.
NO_INPUT: Final = TensorSpec(name="x", shape=(0,))


class TaskSpec(Contract):
    """`task.json`: everything that a host needs to run a training program without TensorFlow.

    `statistics` names the weights that a model changes itself during training, such as moving means: hosts subtract their "gradient"
    without a learning rate, and a round averages them whatever its strategy. `constrained` names the weights with constraints, such as a
    maximum norm, which are applied after each step. `noise` is how many random numbers a step needs
    (`edgetrain.models.runtime.signatures`). Reports and targets show the first of `metrics`. `frozen` is empty if the build made no
    template of a frozen model
    (`edgetrain.federated.templates`).

    `features` is set if the model begins with frozen layers. It describes their output for an example, which the program's steps take
    instead of `x`. `constants` is the number of parameters in such layers: they are part of the program, but of no update.

    The steps of a `weighted` program take a weight for each label (`edgetrain.models.runtime.weighting`). `masked` is set if the model
    masks some of its outputs as padding.

    `plan` describes the same program for the engine in C (`edgetrain.models.runtime.native`). Without it the program runs in LiteRT
    everywhere. A plan that earlier versions cannot read is written into `preprocessing` (`edgetrain.contracts.plans`).
    """

    format: Literal[1] = 1
    task: Identifier
    title: str
    model: str
    program_batch: int = Field(ge=1)
    x: TensorSpec = Field(default=NO_INPUT, exclude_if=lambda tensor: tensor == NO_INPUT)
    y: tuple[TensorSpec, ...] = ()
    weights: tuple[TensorSpec, ...]
    labels: tuple[str, ...] = ()
    loss: LossName
    metrics: tuple[MetricName, ...] = ()
    client: ClientSettings
    preprocessing: dict[str, Any] = Field(default_factory=dict)
    frozen: tuple[FrozenWeight, ...] = ()
    kind: Kind = "classification"
    statistics: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    constrained: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    noise: int = Field(default=0, ge=0, exclude_if=lambda count: not count)
    features: TensorSpec | None = Field(default=None, exclude_if=lambda tensor: tensor is None)
    constants: int = Field(default=0, ge=0, exclude_if=lambda count: not count)
    plan: tuple[PlanStep, ...] = Field(default=(), exclude_if=lambda steps: not steps)
    run_defaults: RunDefaults | None = Field(default=None, exclude_if=lambda defaults: defaults is None)
    training_defaults: TrainingDefaults | None = Field(default=None, exclude_if=lambda defaults: defaults is None)
    weighted: bool = Field(default=False, exclude_if=lambda wanted: not wanted)
    masked: bool = Field(default=False, exclude_if=lambda wanted: not wanted)
    class_weight: ClassWeight | None = Field(default=None, exclude_if=lambda weights: weights is None)
    trainer: TrainerSpec | None = optional("Set if the program is the task's own Python code (docs/own_trainer.md).")
    learner: LearnerSpec | None = optional("Set if the model is computed from sums over the examples.")

    @model_validator(mode="before")
    @classmethod
    def _with_its_kind(cls, given: Any) -> Any:
        if isinstance(given, dict) and given.get("loss") == "centres":
            return {"kind": "detection", **given}
        return given

    @model_validator(mode="before")
    @classmethod
    def _with_its_plan(cls, given: Any) -> Any:
        return with_plan_unpacked(given) if isinstance(given, dict) else given

    @model_validator(mode="before")
    @classmethod
    def _unpack_fedsgd(cls, given: Any) -> Any:
        match given:
            case {"preprocessing": {**known}, "run_defaults": {**defaults}} if STOWED_FEDSGD in known:
                defaults["fedsgd"] = known.pop(STOWED_FEDSGD)
                return {**given, "preprocessing": known, "run_defaults": defaults}
        return given

    @model_validator(mode="after")
    def _describes_its_examples(self) -> Self:
        has_both, has_neither = self.x != NO_INPUT and "y" in self.model_fields_set, self.x == NO_INPUT and not self.y
        if not (has_neither if self.reads_own_data else has_both):
            raise ValueError("expected x and y, unless a trainer reads its own data: then neither")
        return self

    @model_serializer(mode="wrap")
    def _as_earlier_versions(self, write: SerializerFunctionWrapHandler) -> dict[str, Any]:
        """Omit fields with their defaults that earlier versions did not write, so that the same program keeps its id."""
        written: dict[str, Any] = write(self)
        if self.kind == "classification" or self.loss == "centres":
            written.pop("kind", None)
        if self.reads_own_data:
            written.pop("y", None)
        if fedsgd := written.get("run_defaults", {}).pop("fedsgd", None):
            written["preprocessing"] = {**written.get("preprocessing", {}), STOWED_FEDSGD: fedsgd}
        return with_plan_stowed(written)

    @property
    def has_table_defaults(self) -> bool:
        """Return whether the task is like a generated network for tables, whose `client` settings train well without a server."""
        is_network = TABLE_COLUMNS in self.preprocessing and self.trainer is None and self.learner is None
        return is_network and self.run_defaults is not None and self.run_defaults.strategy is None

    @property
    def text_inputs(self) -> int:
        """Return how many inputs are hashed words. Earlier devices and sites cannot compute them."""
        return count_buckets(self.preprocessing.get(TABLE_COLUMNS))

    @property
    def averages_boxes(self) -> bool:
        """Return whether the detector averages overlapping boxes. Earlier devices and sites cannot."""
        return self.preprocessing.get(AVERAGE_BOXES) is True

    @property
    def has_fedsgd(self) -> bool:
        """Return whether `fedsgd` is among the task's defaults."""
        return self.run_defaults is not None and self.run_defaults.fedsgd is not None

    @property
    def counts_own_data(self) -> bool:
        """Return whether a client's number of examples is known only from the results of its trainer."""
        return self.trainer is not None and self.trainer.counts

    @property
    def reads_own_data(self) -> bool:
        """Return whether the task's trainer has a `read`. Then `x` is `NO_INPUT`, `y` is empty, and `labels` and `metrics` may be."""
        return self.trainer is not None and self.trainer.reads

    @property
    def is_standalone(self) -> bool:
        """Return whether the model is a learner's own, such as a forest. Then `weights` has only the first shapes of its tensors."""
        return self.learner is not None and self.learner.is_standalone

    @property
    def has_model_file(self) -> bool:
        """Return whether a run publishes a `model.tflite`."""
        return bool(self.frozen) or self.is_standalone

    @property
    def program_file(self) -> str:
        """Return the name of the program's file."""
        return keys.PROGRAM_FILE if self.trainer is None else keys.TRAINER_FILE

    def select_trainer_settings(self, client: ClientSettings) -> dict[str, Any] | None:
        """Return the client settings that have an effect on the task's trainer, its own first; None if it has no trainer.

        None has an effect on a learner: the result is its name and its own settings.
        """
        if self.learner is not None:
            return {"learner": self.learner.name, **self.learner.settings}
        if self.trainer is None:
            return None
        used = {*settings_read(self.trainer.takes), "strategy", "example_privacy"}
        used |= {"optimizer"} if self.trainer.uses_sgd else set()
        used |= {"steps"} if client.example_privacy is not None else set()
        if client.full_batch or client.steps is not None:
            used -= {"epochs", *(["batch_size"] if client.full_batch else [])} - {*self.trainer.takes}
        own = {"tunable": dict(client.tunable)} if client.tunable else {}
        values = client.model_dump(mode="json", exclude_none=True)
        return own | {name: value for name, value in values.items() if name in used}

    @property
    def has_learning_rate(self) -> bool:
        """Return whether the clients' learning rate has an effect."""
        return self.learner is None and (self.trainer is None or "learning_rate" in self.trainer.takes)

    @property
    def rate_advice(self) -> str:
        """Return the end of a message about numbers that have grown too large; empty for a task without a learning rate."""
        return RATE_ADVICE if self.has_learning_rate else ""

    @property
    def own_metrics(self) -> tuple[str, ...]:
        """Return those of `metrics` that are functions of the task."""
        return tuple(name for name in self.metrics if SHORT_METRICS.get(name, name) not in METRICS)

    @property
    def evaluated(self) -> tuple[str, ...]:
        """Return the metrics, with the loss, whose values a trainer's `evaluate` returns. Over several clients they are means."""
        if self.trainer is None or self.loss != "own":
            return ()
        return ("loss", *(self.own_metrics if self.trainer.predicts else self.metrics))

    @property
    def predicts(self) -> bool:
        """Return whether the task has a trainer that returns its answers."""
        return self.trainer is not None and self.trainer.predicts

    @property
    def parameters(self) -> int:
        """Return the number of trainable parameters."""
        return sum(tensor.size for tensor in self.weights)

    @property
    def model_bytes(self) -> int:
        """Return the size of a model's or an update's numbers, without the header, which has at most a few kilobytes."""
        return 4 * self.parameters

    @property
    def seen(self) -> TensorSpec:
        """Return the tensor that a training step gets for an example."""
        return self.features or self.x

    @property
    def has_rounded_features(self) -> bool:
        """Return whether the frozen layers end with `edgetrain.tasks.pretrained.rounding.round_features`."""
        return self.features is not None and self.features.name == ROUNDED_FEATURES

    @property
    def most_instances(self) -> int | None:
        """Return the most images in a request to a detector on a large backbone; None for other models.

        Earlier devices would refuse this field of `detector.json`, so only detectors that they do not get have it.
        """
        return limits.MAX_SLOW_INSTANCES if self.has_rounded_features and self.averages_boxes else None

    @property
    def feature_bytes(self) -> int:
        """Return the size of an example's features in a cache."""
        return self.seen.size * (1 if self.has_rounded_features else 4)

    @property
    def features_batch(self) -> int:
        """Return for how many examples the frozen layers run at once. Large backbones gain nothing from a batch."""
        return 1 if self.has_rounded_features else self.program_batch

    @property
    def steps(self) -> tuple[int, ...]:
        """Return the shape of an example's steps if each has its own class, otherwise ()."""
        return self.y[0].shape if self.kind == "classification" and self.y else ()

    @property
    def learned(self) -> tuple[TensorSpec, ...]:
        """Return the weights that have gradients."""
        return tuple(tensor for tensor in self.weights if tensor.name not in self.statistics)

    def exchanged(self, settings: ClientSettings) -> Self:
        """Return the spec of the global models and updates of a run with these settings: auxiliary tensors are summed as statistics are.

        With a learner, it describes only the updates.
        """
        if self.learner is not None:
            sums = TensorSpec(name=SUMS, shape=(self.learner.sums,), dtype="int64")
            return self.model_copy(update={"weights": (sums,), "statistics": ()})
        further = tuple(
            TensorSpec(name=group + AUXILIARY + tensor.name, shape=tensor.shape)
            for group, shape in sorted(settings.further.items())
            for tensor in (self.learned if shape == "weights" else [TensorSpec(name=ONLY, shape=shape)])
        )
        if not further:
            return self
        statistics = (*self.statistics, *(tensor.name for tensor in further))
        return self.model_copy(update={"weights": self.weights + further, "statistics": statistics})


class FrozenCost(Contract):
    """The cost of a program's frozen layers: `multiply_adds` for one example, and the memory of one interpreter."""

    multiply_adds: int = Field(ge=1)
    memory_bytes: int = Field(ge=0)

    @property
    def seconds(self) -> float:
        """Return the estimated time for one example on one vCPU of a Lambda function."""
        return self.multiply_adds / limits.LAMBDA_MULTIPLY_ADDS


class ProgramPointer(Contract):
    """The current build of a task's program (`programs/<task>/current.json`).

    `task_sha256` is the checksum of the files that defined the task, and `previous` the build that was current before. Data that do not fit
    a new program use the previous one until the data that were imported with the new program are current. Earlier versions wrote neither,
    nor the `origin` of the values in the program.
    """

    task: Identifier
    program_id: Identifier
    files: tuple[FileEntry, ...]
    task_sha256: Sha256 | None = None
    previous: "ProgramPointer | None" = None
    origin: TaskOrigin | None = optional()
    frozen_cost: FrozenCost | None = optional("Only for heavy frozen layers.")


class ClientData(Contract):
    """One client's examples in DataBucket."""

    client: Identifier
    key: str
    num_examples: int = Field(ge=1)
    sha256: Sha256
    #: If not, `num_examples` is 1, and only the trainer's results have their number (`TrainerSpec.counts`).
    is_counted: bool = Field(default=True, exclude_if=lambda is_counted: is_counted)

    def may_have(self, examples: int) -> bool:
        """Return whether an update of this client may be of so many examples."""
        return examples == self.num_examples or not self.is_counted


class PictureData(Contract):
    """Original images for central training: each part as a COCO file and as the manifest of a SageMaker channel.

    A manifest lists the part's COCO file and all its images, whose keys share a prefix.
    """

    train: FileEntry
    train_manifest: FileEntry
    test: FileEntry
    test_manifest: FileEntry
    validation: FileEntry | None = Field(default=None, exclude_if=lambda entry: entry is None)
    validation_manifest: FileEntry | None = Field(default=None, exclude_if=lambda entry: entry is None)


class Encoding(Contract):
    """The format of stored examples. A program that trains on them must have the same labels, in this order, and the same shapes.

    `version` is that of the readers (`edgetrain.sdk.data.encoding`). `kind` is set if several labels or numbers are learned, and
    `weighted` if training examples have weights. `columns` is the checksum of a task's encoding of table columns, and
    `input_settings` are those of its `input_kind`, if that has any.
    """

    version: int = Field(ge=1)
    labels: tuple[str, ...]
    x: TensorSpec
    y: tuple[TensorSpec, ...]
    kind: Kind | None = Field(default=None, exclude_if=lambda kind: kind is None)
    weighted: bool = Field(default=False, exclude_if=lambda wanted: not wanted)
    columns: Sha256 | None = Field(default=None, exclude_if=lambda digest: digest is None)
    input_settings: dict[str, Any] = Field(default_factory=dict, exclude_if=lambda settings: not settings)


class DataIndex(Contract):
    """The result of a data import: one object per client and a test set.

    If the data came with their owners, `client_tests` are the test sets of the single clients, and `test` is a sample of them. `labels` are
    the data's own, if they define any. `examples_per_label` counts the training examples in the order of `encoding.labels`; for a detector
    it counts objects, not images. `notes` describe what the reader left out, and `columns` are the names of an example's numbers in
    tables. Data sets of earlier versions have none of the four. `validation` are a detector's images for choosing its score threshold,
    on which no client trains. Every verdict on this test set repeats its `caveats`. The `earlier_caveats` concern only
    models that were trained on an earlier data set, or continue such a model.

    A data set from which clients were `erased`, or that was deleted, is retired: objects that it names are missing.
    """

    task: Identifier
    dataset_id: Identifier
    clients: tuple[ClientData, ...]
    client_tests: tuple[ClientData, ...] = ()
    test: FileEntry
    test_examples: int = Field(ge=0)
    labels: tuple[str, ...] = ()
    pictures: PictureData | None = None
    source: dict[str, Any] = Field(default_factory=dict)
    encoding: Encoding | None = None
    examples_per_label: tuple[int, ...] = ()
    notes: tuple[str, ...] = ()
    columns: tuple[str, ...] = ()
    validation: FileEntry | None = Field(default=None, exclude_if=lambda entry: entry is None)
    validation_examples: int = Field(default=0, ge=0, exclude_if=lambda count: not count)
    erased: tuple[Identifier, ...] = Field(default=(), exclude_if=lambda clients: not clients)
    caveats: Caveats = ()
    earlier_caveats: Caveats = ()
    #: If whole clients are the test set: a number for each row of `test`, which the rows of one client share.
    test_row_clients: tuple[int, ...] = Field(default=(), exclude_if=lambda clients: not clients)
    deleted_at: str | None = optional("When `edgetrain prune` deleted it. Only its records are left.")

    @property
    def is_retired(self) -> bool:
        """Return whether objects that it names may be missing."""
        return bool(self.erased or self.deleted_at)

    @property
    def file_keys(self) -> set[str]:
        """Return the keys of the files that it names, which may be those of an earlier data set."""
        common = (self.test, self.validation, *(file for _, file in self.pictures or ()))
        return {one.key for one in (*self.clients, *self.client_tests)} | {file.key for file in common if file}

    #: The client of each row of `test`. Empty if the test set belongs to no client, and in data sets of earlier versions.
    test_row_owners: Annotated[tuple[str, ...], SINGLE_EXAMPLES] = Field(default=(), exclude_if=lambda names: not names)
    #: Each client's part of `examples_per_label`. Of very many clients, only the largest have an entry.
    labels_by_client: Annotated[dict[str, tuple[int, ...]], SINGLE_EXAMPLES] = Field(
        default_factory=dict, exclude_if=lambda counts: not counts
    )

    @property
    def untrained(self) -> tuple[str, ...]:
        """Return the classes without training examples."""
        labels = self.encoding.labels if self.encoding else ()
        return tuple(name for name, count in zip(labels, self.examples_per_label, strict=False) if not count)

    @property
    def is_counted(self) -> bool:
        """Return whether its numbers of examples are known (`ClientData.is_counted`)."""
        return all(client.is_counted for client in self.clients)

    def list_caveats(self, base_version: int | None) -> tuple[str, ...]:
        """Return the caveats for a model that is this version or continues it; with None, for one that starts anew."""
        return self.caveats if base_version is None else (*self.caveats, *self.earlier_caveats)

    @classmethod
    def without_data(cls, task: str) -> Self:
        """Return the index of a task whose data are all at sites or on devices. It is not stored."""
        nothing = FileEntry(name="", key="", sha256="0" * 64, size=0)
        return cls(task=task, dataset_id=AT_SITES, clients=(), test=nothing, test_examples=0, source={"kind": "sites"})


class DatasetPointer(Contract):
    """The current data import of a task."""

    task: Identifier
    dataset_id: Identifier
    index_key: str
