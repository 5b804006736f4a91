"""How a task trains: the settings of its clients, and its defaults for runs and central trainings.

`ClientSettings` describe a client's training in one round. A task has its own, which a run's input may override.

`RunDefaults` are a task's defaults for the rest of a run. They may include two *recipes*, each of which sets the
clients and the server together: `FedSgd` for clients whose data differ (docs/adr/0071-one-step-for-real-clients.md),
and `DpSgd` for runs that protect single examples (docs/adr/0096-one-private-recipe.md).

*Auxiliary tensors* travel with the weights in the global model and in updates, in named groups, such as Adam's moments.
A *strategy* is the rule by which the server applies updates; some also have a client side. A *trainer* is a task's own
training code. Muon is an optimiser that orthogonalises each weight matrix's step.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, Literal, Self

from pydantic import BaseModel, Field, model_validator

from edgetrain import limits
from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.client_sides import AUXILIARY, ClientHalf, GroupShape
from edgetrain.contracts.privacy.clients import MAX_CLIP_NORM
from edgetrain.contracts.privacy.examples import MIN_NORM_OR_RATE, ExamplePrivacy, ExamplePrivacySettings
from edgetrain.contracts.scaling import SCALING, SCALING_ROWS, Scaling
from edgetrain.contracts.tunable import OwnValues

#: The optimiser of a central training (`training_jobs.optimizer`).
CentralOptimizer = Literal["adam", "muon"]
#: The optimiser of a client. It starts anew in each round, except for `shared_moments`.
OptimizerName = Literal["sgd", "adam", "adamw", "rmsprop"]
#: Optimiser -> its settings with their defaults. They are Keras's, except for the epsilon of `adam`,
#: which is the paper's.
OPTIMIZERS: Final[dict[OptimizerName, dict[str, float]]] = {
    "sgd": {"momentum": 0.0, "nesterov": False, "weight_decay": 0.0},
    "adam": {"beta_1": 0.9, "beta_2": 0.999, "optimizer_epsilon": 1e-8, "weight_decay": 0.0},
    "adamw": {"beta_1": 0.9, "beta_2": 0.999, "optimizer_epsilon": 1e-7, "weight_decay": 0.004},
    "rmsprop": {"beta_2": 0.9, "momentum": 0.0, "optimizer_epsilon": 1e-7, "weight_decay": 0.0},
}
#: The group of auxiliary tensors with Adam's second moments (`edgetrain.federated.strategies.shared_moments`),
#: and their prefix.
ADAM: Final = "adam"
MOMENTS: Final = ADAM + AUXILIARY
#: Either a round averages the clients' moving means and variances,
#: or clients keep them (`edgetrain.models.runtime.norm_statistics`).
NormStatistics = Literal["average", "local"]


class Schedule(Contract):
    """A change of the learning rate from round to round (equations: `edgetrain.federated.schedules`)."""

    # A cosine falls towards the share `final` of the rate. `exponential` multiplies the rate by `gamma` in each round,
    # and `step` once in `every` rounds. With `warm_up`, the rate first rises linearly over that many rounds.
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
    """Settings that only some optimisers have (`edgetrain.models.runtime.optimizers`).

    Without a value, the optimiser's default applies.
    """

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
    scaling: Scaling | None = optional(
        "With `example_privacy`: train on centred and scaled numbers. A task cannot set it (docs/privacy.md)."
    )
    label_free_from: int | None = optional(
        "With `example_privacy`: the first round whose clipping does not depend on labels. A task cannot set it.", ge=1
    )
    strategy: ClientHalf | None = optional(
        "The client side of the run's strategy. A task cannot set it (docs/strategies.md)."
    )
    tunable: OwnValues | None = optional("Values of the settings that a trainer declares (docs/own_trainer.md).")

    @property
    def auxiliary_groups(self) -> Mapping[str, GroupShape]:
        """Return the groups of tensors that travel with the weights in the global model and in each update."""
        # A group is either "weights", for one tensor like each learned weight, or the shape of a single tensor.
        # `scaling` adds the estimated centres and scales, and `further` are the groups that a strategy declares.
        if self.shared_moments:
            return {ADAM: "weights"}
        if self.scaling is not None:
            return {SCALING: (SCALING_ROWS, self.scaling.size)}
        return {} if self.strategy is None else self.strategy.further

    @property
    def has_state(self) -> bool:
        """Return whether clients keep state between rounds."""
        return self.strategy is not None and self.strategy.has_state

    @property
    def has_single_step(self) -> bool:
        """Return whether a round takes one step, however many examples a client has."""
        if self.full_batch or self.steps == 1:
            return True
        # By convention, a batch size of at least `WHOLE_BATCH` means all of a client's examples.
        return self.steps is None and self.epochs == 1 and self.batch_size >= limits.WHOLE_BATCH

    @property
    def is_personal(self) -> bool:
        """Return whether each client has a model of its own."""
        return self.strategy is not None and self.strategy.is_personal

    @model_validator(mode="after")
    def _has_its_steps(self) -> Self:
        problem = self.explain_missing_steps()
        if problem is not None:
            raise ValueError(problem)
        return self

    def explain_missing_steps(self) -> str | None:
        """Return an error message if DP-SGD has no fixed number of steps, and otherwise None.

        The privacy loss is computed from the steps, so they must not depend on how many examples a client has.
        """
        if self.example_privacy is None or (self.steps is not None and not self.full_batch):
            return None
        return "example_privacy is set: expected a number of steps, and no full_batch"

    def changed(self, given: Mapping[str, Any]) -> Self:
        """Return the settings with these values.

        Present settings that contradict them, or are for another optimiser, are removed.

        Args:
            given: The new values by the names of their fields, such as `{"epochs": 2}`.
        """
        optimizer_defaults = OPTIMIZERS[given.get("optimizer", self.optimizer)]
        # The settings that the resulting optimiser does not have become None.
        removed: dict[str, Any] = dict.fromkeys(OptimizerSettings.model_fields.keys() - optimizer_defaults.keys())
        if given.get("momentum") == 0:
            removed["nesterov"] = None
        if "epochs" in given:
            removed["steps"] = None
        if given.keys() & {"epochs", "steps", "batch_size"}:
            removed["full_batch"] = False
        update = {**removed, **given}
        if "tunable" in given:  # a trainer's settings are merged one by one
            update["tunable"] = {**(self.tunable or {}), **given["tunable"]} or None
        # `model_copy` does not validate the new values.
        return self.model_copy(update=update)

    @property
    def of_optimizer(self) -> dict[str, float]:
        """Return the settings of the optimiser, with its defaults."""
        defaults = OPTIMIZERS[self.optimizer]
        return {
            name: default if getattr(self, name) is None else getattr(self, name) for name, default in defaults.items()
        }

    def explain_ignored_setting(self) -> str | None:
        """Return an error message if the optimiser would ignore one of the settings, and otherwise None."""
        for name in OptimizerSettings.model_fields:
            if getattr(self, name) is not None and name not in OPTIMIZERS[self.optimizer]:
                owners = " or ".join(optimizer for optimizer, settings in OPTIMIZERS.items() if name in settings)
                return f"{name} is set, and the optimizer is {self.optimizer}: expected the optimizer {owners}"
        if self.nesterov and not self.momentum:
            return "nesterov is true: expected a momentum, too"
        return None

    @property
    def further(self) -> Mapping[str, GroupShape]:
        """Another name for `auxiliary_groups`."""
        return self.auxiliary_groups

    @property
    def without_steps(self) -> str | None:
        """The result of `explain_missing_steps()`."""
        return self.explain_missing_steps()

    @property
    def unusable(self) -> str | None:
        """The result of `explain_ignored_setting()`."""
        return self.explain_ignored_setting()


class FedSgd(Contract):
    """Defaults for clients whose data differ.

    Each client takes one step on all its examples, and the server applies Muon to their mean.
    """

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
        """Return client settings with which an update is nearly proportional to the gradient.

        The update is -0.04 (g + weight_decay w), for the gradient g on labels with a deviation of 1.

        Adam's first step is g / (|g| + epsilon / sqrt(1 - beta_2)), here g / (|g| + 100).
        That is nearly linear, so the clients' mean is the gradient of all examples.
        Unlike with SGD, the labels' unit stays out of the weight decay, and outliers cannot exceed a bound.
        """
        # The gradient of a squared error is 2 * deviation^2 times that of half the squared error on standardised
        # labels. Epsilon grows by the same factor, which cancels it. The format strings below only round.
        unit = 1 if self.label_deviation is None else 2 * self.label_deviation**2
        return {
            "full_batch": True,
            "optimizer": "adamw",
            # With `unit` 1, epsilon / sqrt(1 - beta_2) is 10 / 0.1 = 100, and 4 / 100 gives the factor 0.04. The weight
            # decay is divided by the same 100, because AdamW multiplies it only by the learning rate.
            "learning_rate": 4.0,
            "beta_2": 0.99,
            "optimizer_epsilon": float(f"{10 * unit:.3g}"),
            "weight_decay": float(f"{self.weight_decay / 100:.6g}"),
            "schedule": Schedule(name="constant"),
        }


class DpSgd(Contract):
    """Defaults for runs that protect single examples.

    The first rounds centre and scale the data. The others train by DP-SGD on all examples, with FedAdam.
    """

    rounds: int = Field(default=60, ge=1, le=limits.MAX_ROUNDS)
    scaling_rounds: int = Field(
        default=3, ge=0, description="The first rounds, which measure how to centre and scale the inputs and labels."
    )
    clients_per_round: int = Field(default=100, ge=1, le=limits.MAX_COHORT)
    clip_norm: float = Field(default=2.0, ge=MIN_NORM_OR_RATE, le=MAX_CLIP_NORM)
    server_learning_rate: float = Field(default=0.05, gt=0, le=10)
    final: float = Field(
        default=0.5, ge=0, le=1, description="The server's learning rate falls by a cosine to this share of it."
    )
    label_free_from: int | None = optional(
        "From this round on, clipping does not depend on an example's label, which keeps probabilities true.", ge=1
    )

    @classmethod
    def for_columns(cls, classes: int, *, is_linear: bool = False) -> Self:
        """Return the defaults for a table with this number of classes, which is 0 for numbers.

        Usual clipping learns faster, so it takes the first half of the rounds, unless there are only two classes.

        Args:
            classes: The number of classes.
            is_linear: Whether the model has a single layer, whose weights have further to go.
        """
        # Label-free rounds take shorter steps towards low risks, which a higher rate makes up for.
        rate, label_free_from = (0.05, 1) if classes == 2 else (0.04, 31)
        if is_linear:
            rate = 0.12
        return cls(clip_norm=1.0, server_learning_rate=rate, final=0.1, label_free_from=label_free_from)

    @classmethod
    def for_many_inputs(cls) -> Self:
        """Return the defaults for free text or arrays, from which label-free rounds alone would learn too slowly."""
        return cls(label_free_from=43)

    @classmethod
    def for_features(cls, *, has_numbers: bool) -> Self:
        """Return the defaults for one layer on frozen features.

        Noise disturbs numbers more than classes, so they get shorter steps.
        """
        # `has_numbers` means a regression. Frozen features are the outputs of a pretrained network that is not trained.
        rate, final = (0.007, 0.5) if has_numbers else (0.02, 1.0)
        return cls(
            rounds=50, scaling_rounds=5, clip_norm=1.0, server_learning_rate=rate, final=final, label_free_from=36
        )

    def fill_privacy(self, given: ExamplePrivacySettings) -> ExamplePrivacySettings:
        """Return a run's privacy settings with these defaults in the fields that were not given."""
        defaults = {
            "sampling_rate": 1.0,
            "clip_norm": self.clip_norm,
            "scaling_rounds": self.scaling_rounds or None,
            "label_free_from": self.label_free_from,
        }
        return given.model_copy(update=defaults | given.model_dump(exclude_unset=True, exclude_none=True))

    def make_client_settings(self) -> dict[str, Any]:
        """Return client settings with which an update is nearly proportional to the noisy gradient.

        That holds whichever examples a client has. Two steps are the fewest that a site accepts by default, and have as
        much noise as one at the same epsilon.
        """
        return {
            "steps": 2,
            "optimizer": "sgd",
            "learning_rate": 0.02,
            "weight_decay": 0.0,
            "schedule": Schedule(name="constant"),
        }

    def make_strategy(self) -> dict[str, Any]:
        """Return the settings of FedAdam.

        Its steps adapt to the noise, so that one rate suits any epsilon and any number of examples.
        """
        return {
            "name": "fedadam",
            "server_learning_rate": self.server_learning_rate,
            "beta_1": 0.7,
            "beta_2": 0.9,
            "tau": 1e-7,
            "schedule": Schedule(name="cosine", final=self.final),
        }


class RunDefaults(Contract):
    """A task's own defaults for a run.

    Instead of FedAvg, it may name a `strategy`, or FedAvgM with at most this `momentum`.
    """

    # These are defaults for a run's input. `max_device_examples` caps the number of examples by which a device's update
    # is weighted, and `sampling_rate` is the fraction of a client's examples in a step of DP-SGD.
    rounds: int = Field(ge=1, le=limits.MAX_ROUNDS)
    momentum: float | None = Field(default=None, ge=0, lt=1)
    strategy: Literal["fedadagrad", "fedadam", "fedyogi", "fedmuon"] | None = optional()
    sampling_rate: float | None = optional("For runs with `example_privacy`.", ge=MIN_NORM_OR_RATE, le=1)
    clients_per_round: int | None = optional("Fewer if the data have fewer.", ge=1, le=limits.MAX_COHORT)
    max_device_examples: int | None = optional(ge=1, le=limits.DEFAULT_MAX_EXAMPLES)
    fedsgd: FedSgd | None = optional("Replaces the other defaults, unless a setting of the run conflicts with it.")
    dp_sgd: DpSgd | None = optional("Replaces the other defaults in a run that protects single examples.")

    @model_validator(mode="after")
    def _has_one_strategy(self) -> Self:
        if self.momentum is not None and self.strategy is not None:
            raise ValueError(f"momentum is for fedavgm: expected none beside the strategy {self.strategy}")
        return self

    def for_cohorts(self, sizes: Sequence[int], per_round: int) -> Self:
        """Return the defaults for rounds with `per_round` of the clients that have these numbers of examples.

        Momentum m makes steps 1 / (1 - m) times as long.
        That is safe only as far as the mean of k clients has less noise than a single client, by a factor of sqrt(k).
        Unequal clients count as fewer: k is Kish's effective sample size.
        """
        if self.momentum is None:
            return self
        # `counted` is k. The steps may grow by sqrt(k), and 1 / (1 - m) = sqrt(k) gives the largest momentum.
        counted = max(1.0, per_round * sum(sizes) ** 2 / (len(sizes) * sum(size * size for size in sizes)))
        return self.model_copy(update={"momentum": min(self.momentum, round(1 - counted**-0.5, 2))})


class TrainingDefaults(Contract):
    """A task's own defaults for these fields of a central training's input.

    With `examples_seen`, a training has as many epochs as it needs to see that many examples, and `epochs` is the most.
    """

    epochs: int = Field(ge=1, le=10_000)
    batch_size: int = Field(ge=1, le=65_536)
    learning_rate: float = Field(gt=0, le=10)
    #: The training stops after this many epochs without a better validation loss; with 0 it never stops early.
    patience: int = Field(ge=0, le=10_000)
    mirror: bool = False
    #: `mirror` also trains on flipped images, and `views` on new random crops and colours in each epoch.
    views: bool = Field(default=False, exclude_if=lambda wanted: not wanted)
    optimizer: CentralOptimizer | None = Field(default=None, exclude_if=lambda name: name is None)
    examples_seen: int | None = Field(default=None, ge=1, exclude_if=lambda count: count is None)

    def for_examples(self, count: int) -> Self:
        """Return the defaults for `count` training examples, with a fixed number of epochs."""
        if self.examples_seen is None:
            return self
        epochs = min(self.epochs, max(limits.MIN_EPOCHS, round(self.examples_seen / count)))
        return self.model_copy(update={"epochs": epochs, "examples_seen": None})

    def fill[Settings: BaseModel](self, settings: Settings) -> Settings:
        """Return a training's input or hyperparameters with these values in the fields that were not given."""
        return settings.model_copy(update=self.model_dump(exclude={"examples_seen", *settings.model_fields_set}))
