"""The input of a run: its format, its defaults, and the numbers that follow from it, such as the quorum.

A round has up to two kinds of client. *Functions* are Lambda functions that train on imported data. *Devices* train on
their own data; browsers and sites are counted among them.

Defaults come in two steps. Validation fills in those that depend on other fields, and `fitted_to` those that depend on
the task and its data. Both leave alone what the user has set, which pydantic records in `model_fields_set`.

Stored runs are read with these classes, too. So a rule for new runs may apply here only in the context `NEW_INPUT`;
most rules are in `edgetrain.server.validation`.

A round's *cohort* is its clients, and its *quorum* is the fewest accepted updates with which it counts. With secure
aggregation, clients add *masks* to their updates, and the *mask keeper* is the service that removes them from a sum. A
*learner*, such as boosted trees, builds its model from sums over the examples. A field with `exclude_if` is left out of
the JSON while it has its default. docs/reference/run-input.md describes every field.
"""

from collections.abc import Iterable, Mapping
from typing import Annotated, Any, Final, Literal, Self

from pydantic import ConfigDict, Field, ValidationInfo, field_validator, model_validator

from edgetrain import limits
from edgetrain.contracts.base import NEW_INPUT, Contract, Identifier, VersionOrLive, optional
from edgetrain.contracts.datasets import ClientData, DataIndex
from edgetrain.contracts.metrics import find_metric, metric_of
from edgetrain.contracts.privacy.clients import PrivacySettings
from edgetrain.contracts.privacy.examples import ExamplePrivacySettings
from edgetrain.contracts.probabilities import Probability
from edgetrain.contracts.strategies import FEDSGD_STRATEGY, StrategySettings
from edgetrain.contracts.tasks import TaskSpec
from edgetrain.contracts.training_settings import (
    ClientSettings,
    DpSgd,
    FedSgd,
    NormStatistics,
    OptimizerName,
    OptimizerSettings,
    RunDefaults,
    Schedule,
)
from edgetrain.contracts.tunable import OwnValues
from edgetrain.errors import UpdateNormExceeded, UpdateNotFinite, UpdateOutOfBounds

#: The user pool's group of people who may start and stop runs through the API.
ADMINS: Final = "admins"
#: From this cohort size on, one client may fail, unless the input says otherwise.
MIN_WITH_ONE_TO_SPARE: Final = 3
#: The minimum number of clients in a round with secure aggregation: the sum of a single update would reveal it.
MIN_MASKED: Final = 2
#: Refusals that a client's examples can cause.
CAUSED_BY_DATA: Final = frozenset(kind.__name__ for kind in (UpdateNotFinite, UpdateOutOfBounds, UpdateNormExceeded))
#: Encodings of an update without masks (`edgetrain.federated.protocol.formats`).
UpdateFormatName = Literal["float32", "int8"]


class ClientOverrides(OptimizerSettings):
    """Client settings that override those of the task."""

    epochs: int | None = Field(default=None, ge=1, le=1000)
    steps: int | None = Field(default=None, ge=1, le=limits.MAX_CLIENT_STEPS)
    batch_size: int | None = Field(default=None, ge=1, le=65_536)
    full_batch: bool | None = None
    shuffle: bool | None = None
    optimizer: OptimizerName | None = None
    learning_rate: float | None = Field(default=None, gt=0, le=100)
    schedule: Schedule | None = None
    proximal_mu: float | None = Field(default=None, ge=0, le=100)
    clip_norm: float | None = Field(default=None, gt=0, le=1e9)
    mirror: bool | None = Field(default=None, exclude_if=lambda wanted: wanted is None)
    views: bool | None = Field(default=None, exclude_if=lambda wanted: wanted is None)
    shared_moments: bool | None = Field(default=None, exclude_if=lambda wanted: wanted is None)
    tunable: OwnValues | None = Field(default=None, exclude_if=lambda values: values is None)

    @model_validator(mode="after")
    def _one_length(self, info: ValidationInfo) -> Self:
        """Refuse a new input that gives the length of a client's training in more than one way."""
        if info.context != NEW_INPUT:
            return self
        if self.epochs is not None and self.steps is not None:
            raise ValueError("epochs and steps: expected one of them")
        if self.full_batch and (beside := self._given() & {"epochs", "steps", "batch_size"}):
            raise ValueError(f"full_batch is one step over all examples: expected no {' and no '.join(sorted(beside))}")
        return self

    def over(self, defaults: ClientSettings) -> ClientSettings:
        """Return the task's client settings with these overrides, which also displace settings that contradict them."""
        return defaults.changed({field: getattr(self, field) for field in self._given()})

    def _given(self) -> set[str]:
        return {field for field in type(self).model_fields if getattr(self, field) is not None}


class Target(Contract):
    """Stop the run when `metric` reaches `value`.

    An accuracy has to rise to it, and the loss or an error has to fall to it.
    """

    metric: str = Field(min_length=1, description="`loss`, or one of the task's metrics.")
    value: float = Field(description="From 0 to 1 for shares such as accuracy; 0 or more for the loss and for errors.")

    @field_validator("metric")
    @classmethod
    def _is_measured(cls, metric: str, info: ValidationInfo) -> str:
        if info.context == NEW_INPUT and find_metric(metric) is None:
            raise ValueError("expected loss or a metric of the task, such as accuracy or mean_absolute_error")
        return metric

    @field_validator("value")
    @classmethod
    def _can_be_reached(cls, value: float, info: ValidationInfo) -> float:
        # `info.data` lacks the metric if that field has failed its own validation.
        metric = metric_of(info.data.get("metric", ""))
        if info.context != NEW_INPUT:
            return value
        if metric.is_share and not 0 <= value <= 1:
            raise ValueError("expected a share from 0 to 1 (95 % are 0.95)")
        if metric.is_error and value < 0:
            raise ValueError("expected 0 or more")
        return value

    def reached_by(self, metrics: Mapping[str, float]) -> bool:
        """Return whether a round's metrics reach the target. If they lack its metric, they do not."""
        measured = metrics.get(self.metric)
        return measured is not None and metric_of(self.metric).is_reached(measured, self.value)


class CohortSizes(Contract):
    """Number of updates for each round by kind of client: `{"lambda": 8, "device": 5}`. Browsers count as devices."""

    model_config = ConfigDict(serialize_by_alias=True)

    functions: int = Field(default=0, ge=0, le=limits.MAX_COHORT, alias="lambda")
    device: int = Field(default=0, ge=0, le=limits.MAX_COHORT)


class RunInput(Contract):
    """The input of a run. Only `task` is required."""

    task: Identifier
    rounds: int = Field(
        default=10, ge=0, le=limits.MAX_ROUNDS, description="With 0, the run only measures `base_version`."
    )
    clients_per_round: int = Field(default=10, ge=1, le=limits.MAX_COHORT)
    cohort: CohortSizes | None = Field(
        default=None, description="Instead of `clients_per_round`, if devices also take part."
    )
    sites: tuple[Identifier, ...] = Field(
        default=(),
        max_length=limits.MAX_SITES,
        exclude_if=lambda sites: not sites,
        description="The sites that train in each round, in place of all other clients (docs/sites.md).",
    )
    min_devices: int | None = optional("The fewest updates of devices and browsers with which a round counts.", ge=1)
    #: The number of devices' updates after which a round stops waiting. By default it is `cohort.device`.
    device_goal: int | None = Field(default=None, ge=1, le=limits.MAX_COHORT)
    #: The tickets that are issued for each wanted update, because some devices drop out.
    over_select: float = Field(default=1.3, ge=1, le=10)
    #: The longest time for which a round waits for devices or sites.
    device_wait_seconds: int = Field(default=300, ge=2, le=limits.MAX_DEVICE_WAIT_SECONDS)
    device_metrics: bool | None = optional(
        "Whether devices hold out test examples and report metrics. "
        "By default they do if the cloud cannot measure the model."
    )
    cohorts: tuple[tuple[Identifier, ...], ...] | None = Field(
        default=None, description="The clients of each round, instead of a random selection."
    )
    strategy: StrategySettings = StrategySettings()
    client: ClientOverrides = ClientOverrides()
    local_layers: tuple[Annotated[str, Field(min_length=1, max_length=200)], ...] = Field(
        default=(),
        max_length=1000,
        exclude_if=lambda layers: not layers,
        description="Layers that each client keeps for itself; `*` matches any characters (docs/strategies.md).",
    )
    personal: bool = Field(
        default=False,
        exclude_if=lambda wanted: not wanted,
        description="After the run, each client keeps the best of the shared model, that model trained further "
        "on its own examples, and one trained alone (docs/strategies.md#each-clients-own-model).",
    )
    norm_statistics: NormStatistics = Field(
        default="average",
        description=(
            "Statistics of layers such as BatchNormalization: `average` over the clients, or `local` to each client."
        ),
    )
    secure_aggregation: bool | None = Field(
        default=None,
        exclude_if=lambda wanted: wanted is None,
        description="Clients mask their updates, so that only their sum can be read (docs/secure_aggregation.md). "
        "That is the default for a learner, and when owners measure a learner's or a masked run's version. "
        "If the sums of devices or sites then cannot be masked, the run is refused unless this is false.",
    )
    update_format: UpdateFormatName = Field(
        default="float32",
        exclude_if=lambda name: name == "float32",
        description=(
            "`int8`: clients round their updates stochastically to one byte for each weight "
            "(docs/reference/protocol.md)."
        ),
    )
    privacy: PrivacySettings | None = Field(
        default=None,
        exclude_if=lambda privacy: privacy is None,
        description="Differential privacy of the clients (docs/privacy.md).",
    )
    example_privacy: ExamplePrivacySettings | None = Field(
        default=None,
        exclude_if=lambda privacy: privacy is None,
        description="Differential privacy of single examples (docs/privacy.md#privacy-for-single-examples).",
    )
    #: The quorum. The property `quorum` has its default.
    min_clients: int | None = Field(default=None, ge=1, le=limits.MAX_COHORT)
    round_timeout_seconds: int = Field(
        default=limits.BATCH_SECONDS,
        ge=1,
        le=limits.MAX_ROUND_TIMEOUT_SECONDS,
        description=(
            f"The default is {limits.BATCH_SECONDS} for every {limits.BATCH_CLIENTS} clients that one function "
            "trains in a round."
        ),
    )
    target: Target | None = None
    #: The run ends before a round that would raise its cost on AWS above this.
    budget_dollars: float | None = Field(default=None, gt=0, le=limits.MAX_BUDGET_DOLLARS)
    base_version: VersionOrLive | None = Field(
        default=None, description="Start from the weights of this published version, or of the `live` one."
    )
    same_devices_as: Identifier | None = optional(
        "In a run without rounds: ask only the devices that have measured in this other run without rounds."
    )
    compared_with: int | None = optional(
        "In a run without rounds: measure only on the imported test examples that are new to this version, too.", ge=1
    )
    by: str | None = optional(
        "In a run without rounds: also measure each group of this input column. `age=50,65` names bands.",
        min_length=1,
        max_length=1000,
    )
    thresholds: dict[str, Probability] | None = optional(
        "By class: in place of those of the task, or of the version that is measured (docs/predictions.md#thresholds)."
    )
    publish: bool = Field(
        default=False,
        exclude_if=lambda wanted: not wanted,
        description="In a run without rounds: publish the version's weights with the `thresholds` as a new version.",
    )
    force: bool = Field(
        default=False,
        exclude_if=lambda wanted: not wanted,
        description="In a run without rounds: measure a private version on the clients' examples, "
        "after which it has no epsilon (docs/privacy.md#measuring-a-private-version).",
    )
    keep: Literal["last", "best"] | None = optional(
        "The round to publish: the `last`, or the `best` on validation examples. "
        "Default: the last, unless the model has declined (docs/runs.md#keep-the-best-round)."
    )
    patience: int | None = optional(
        "Stop after this many rounds without a better score or loss on validation examples. `keep` is then `best`.",
        ge=1,
        le=limits.MAX_ROUNDS,
    )
    promote: bool = Field(
        default=False,
        exclude_if=lambda wanted: not wanted,
        description="Serve the result if it is no worse than the live version (docs/predictions.md#endpoints).",
    )
    accept_interface_change: bool | None = optional(
        "Whether the result may go live with another interface. "
        "Default: unless it would refuse input that the live version answers."
    )
    seed: int = Field(default=0, ge=0, lt=2**63)
    initial_seed: int | None = Field(
        default=None,
        ge=0,
        lt=2**32,
        exclude_if=lambda seed: seed is None,
        description="Start from the initial weights that `edgetrain federate --initial-seed` has drawn with this seed.",
    )
    #: By default it is the execution's name. The id of an existing run resumes that run.
    run_id: Identifier | None = None
    #: The functions that train at the same time. Each trains its share of the clients one after another.
    max_concurrency: int = Field(default=limits.DEFAULT_MAX_CONCURRENCY, ge=1, le=limits.MAX_CONCURRENCY)
    #: The updates that one aggregating function sums. This does not affect the model.
    updates_per_tile: int = Field(default=64, ge=1, le=limits.MAX_COHORT)
    #: An update is refused if one of its numbers has a larger magnitude.
    max_abs_delta: float = Field(default=limits.DEFAULT_MAX_ABS_DELTA, gt=0, le=limits.MAX_ABS_DELTA)
    #: The most examples that any client may have.
    max_examples: int = Field(default=limits.DEFAULT_MAX_EXAMPLES, ge=1, le=limits.MAX_CLIENT_EXAMPLES)
    #: An update with a larger Euclidean norm is refused.
    max_update_norm: float | None = Field(default=None, gt=0, le=1e9)
    #: The cap on the number of examples by which a device's update is weighted, because devices report it themselves.
    max_device_examples: int = Field(default=limits.DEFAULT_DEVICE_EXAMPLES, ge=1, le=2**20)
    #: The number of clients on whose own test sets each round's model is measured.
    evaluation_clients: int = Field(default=0, ge=0, le=limits.MAX_EVALUATION_CLIENTS)
    #: After this many rounds, an execution of the state machine hands the run over to a new one.
    rounds_per_execution: int = Field(default=limits.ROUNDS_PER_EXECUTION, ge=1, le=limits.MAX_ROUNDS)

    @model_validator(mode="after")
    def _with_dependent_defaults(self) -> Self:
        """Fill in the fields that were not given, and whose defaults depend on other fields."""
        if self.sites:
            # Sites take the places of devices, but count with all their examples, and get a Lambda function's time.
            of_sites = {
                "cohort": CohortSizes(device=len(self.sites)),
                "max_device_examples": limits.DEFAULT_MAX_EXAMPLES,
                "device_wait_seconds": limits.SITE_WAIT_SECONDS,
            }
            for name, value in of_sites.items():
                self._default(name, value)
            # They count as given from now on, so that a task's defaults in `fitted_to` do not replace them.
            self.model_fields_set.update(of_sites)
        if self.cohort is not None and self.functions + self.devices:
            self._default("clients_per_round", self.functions + self.devices)
        self._default("round_timeout_seconds", self.default_deadline)
        if self.privacy is not None:  # no noise would cover the statistics of normalisation layers
            self._default("norm_statistics", "local")
        if self.patience is not None and self.keep is None:
            object.__setattr__(self, "keep", "best")
        # In a private run, a client's weight must not depend on its number of examples.
        is_uniform = self.privacy is not None or self.counts_clients_alike
        if is_uniform and "weighting" not in self.strategy.model_fields_set:
            object.__setattr__(self, "strategy", self.strategy.model_copy(update={"weighting": "uniform"}))
        return self

    def _default(self, name: str, value: object) -> None:
        if name not in self.model_fields_set:
            object.__setattr__(self, name, value)  # the instance is frozen, but not yet complete

    @property
    def is_evaluation(self) -> bool:
        """Return whether the run only measures its base version."""
        return self.rounds == 0

    @property
    def names_clients(self) -> bool:
        """Return whether the input says which kind of client trains."""
        return self.cohort is not None or self.cohorts is not None

    def with_devices(self, devices: int) -> Self:
        """Return the input in which only devices train, this many in a round, with the defaults that follow from it."""
        given = {name: getattr(self, name) for name in self.model_fields_set}
        return self.model_validate(given | {"cohort": CohortSizes(device=devices)})

    @property
    def may_end_early(self) -> bool:
        """Return whether a target, a budget or its patience can end the run before its last round."""
        return self.target is not None or self.budget_dollars is not None or self.patience is not None

    @property
    def counts_clients_alike(self) -> bool:
        """Return whether the run uses SCAFFOLD without knowing all clients' sizes, and so weights them equally."""
        # `population` is given if devices take part. With a quorum below the number of sites, a site may miss a round.
        is_unknown = self.strategy.population is not None or self.quorum < len(self.sites)
        return self.strategy.name == "scaffold" and is_unknown

    def fitted_to(self, clients: int | None, defaults: RunDefaults | None = None) -> Self:
        """Return the input with the defaults that depend on the task and its data. Fields that were given stay.

        Args:
            clients: The number of clients in the data, which caps the default of `clients_per_round`. None if it is
                unknown.
            defaults: The task's own defaults for runs, if it has any.
        """
        given = self.model_fields_set
        fitted = dict[str, Any]()
        if defaults and defaults.max_device_examples and self.devices and "max_device_examples" not in given:
            fitted["max_device_examples"] = defaults.max_device_examples
        # A recipe, `dp_sgd` or `fedsgd`, sets the clients and the server together, and replaces the defaults below.
        if defaults is not None and defaults.dp_sgd is not None:
            return self._fill_dp_sgd(clients, defaults.dp_sgd).model_copy(update=fitted)
        if defaults is not None and defaults.fedsgd is not None:
            return self._fill_fedsgd(clients, defaults.fedsgd).model_copy(update=fitted)
        # Otherwise each default is filled in separately. Explicit `cohorts` list the clients of every round, so the
        # task's defaults for the rounds and the cohort's size do not apply then.
        if clients is not None and self.cohort is None and "clients_per_round" not in given:
            task_cohort = defaults.clients_per_round if defaults is not None and self.cohorts is None else None
            fitted["clients_per_round"] = min(task_cohort or self.clients_per_round, clients)
            if task_cohort and "round_timeout_seconds" not in given:
                fitted["round_timeout_seconds"] = self.model_copy(update=fitted).default_deadline
        if defaults is not None and "rounds" not in given and self.cohorts is None:
            fitted["rounds"] = defaults.rounds
        if defaults is not None and defaults.momentum is not None and "name" not in self.strategy.model_fields_set:
            fitted["strategy"] = self.strategy.model_copy(update={"name": "fedavgm", "momentum": defaults.momentum})
        if defaults is not None and defaults.strategy is not None and "name" not in self.strategy.model_fields_set:
            strategy_fields = self.strategy.model_dump(exclude_unset=True) | {"weighting": self.strategy.weighting}
            fitted["strategy"] = StrategySettings.model_validate({**strategy_fields, "name": defaults.strategy})
        privacy = self.example_privacy
        if defaults and defaults.sampling_rate and privacy and "sampling_rate" not in privacy.model_fields_set:
            fitted["example_privacy"] = privacy.model_copy(update={"sampling_rate": defaults.sampling_rate})
        return self.model_copy(update=fitted)

    def _fill_fedsgd(self, clients: int | None, fedsgd: FedSgd) -> Self:
        """Return the input with a task's defaults for FedSGD, in which each client takes one step on all its examples.

        Settings that were given stay, even if they conflict with FedSGD. A run is resumed only by an input that equals
        its own once the defaults are filled in, so replacing them would let a different input resume it.
        """
        strategy = FEDSGD_STRATEGY | {"server_learning_rate": fedsgd.server_learning_rate}
        fitted: dict[str, Any] = {"client": fedsgd.make_client_settings() | self.client.model_dump(exclude_none=True)}
        if not self.strategy.list_fedsgd_conflicts():
            fitted["strategy"] = strategy | {"weighting": self.strategy.weighting}
        return self._fill(clients, fedsgd, fitted)

    def _fill_dp_sgd(self, clients: int | None, dp_sgd: DpSgd) -> Self:
        """Return the input with these defaults. Each setting that was given replaces its default."""
        client = dp_sgd.make_client_settings()
        given = self.client.model_dump(exclude_none=True)
        # The default steps would take precedence over the user's epochs.
        if "epochs" in given:
            del client["steps"]
        fitted: dict[str, Any] = {"client": client | given}
        if "name" not in self.strategy.model_fields_set:
            fitted["strategy"] = dp_sgd.make_strategy() | self.strategy.model_dump(exclude_unset=True)
        if self.example_privacy is not None:
            fitted["example_privacy"] = dp_sgd.fill_privacy(self.example_privacy)
        return self._fill(clients, dp_sgd, fitted)

    def _fill(self, clients: int | None, defaults: FedSgd | DpSgd, replaced: dict[str, Any]) -> Self:
        """Return the input with the `replaced` fields, and with the default rounds and clients unless it has its own.

        It is validated again, so that the dependent defaults follow the new values.
        """
        fitted: dict[str, Any] = {}
        if self.cohorts is None:
            fitted["rounds"] = defaults.rounds
        if self.cohort is None:
            usual = defaults.clients_per_round if self.cohorts is None else self.clients_per_round
            fitted["clients_per_round"] = min(usual, clients or limits.MAX_COHORT)
        fitted |= {name: getattr(self, name) for name in self.model_fields_set} | replaced
        # `live` is held as -1, which would not validate. Dumping the field turns it into the word again.
        return self.model_validate(fitted | self.model_dump(include={"base_version"}, exclude_unset=True))

    def defaults_for(self, spec: TaskSpec, index: DataIndex) -> RunDefaults | None:
        """Return the task's own defaults for this run on these data, if it has any.

        They lack `dp_sgd`, which `check_run` chooses.
        """
        task_defaults = None if spec.run_defaults is None else spec.run_defaults.model_copy(update={"dp_sgd": None})
        if spec.learner is not None and not self.is_evaluation:
            # All clients take part. A learner's sums hold only `max_examples`, so the devices share the room that the
            # imported clients leave.
            room = spec.learner.max_examples - sum(client.num_examples for client in index.clients if self.functions)
            of_learner = RunDefaults(
                rounds=spec.learner.rounds,
                clients_per_round=limits.MAX_COHORT,
                max_device_examples=min(
                    self.max_examples,
                    limits.DEFAULT_MAX_EXAMPLES,
                    max(limits.DEFAULT_DEVICE_EXAMPLES, room // (self.devices or 1)),
                ),
            )
            return of_learner.model_copy(
                update={name: value for name, value in task_defaults or () if value is not None}
            )
        if task_defaults is None or self.is_evaluation:
            return None
        per_round = self.fitted_to(len(index.clients), task_defaults).clients_per_round
        sizes = [client.num_examples for client in index.clients]
        # `for_cohorts` limits the server's momentum by the clients' sizes, and `[1]` stands for equal sizes. In a
        # private run all clients count the same, and their sizes must not show in its settings.
        defaults = task_defaults.for_cohorts(
            sizes if sizes and self.privacy is None and not self.sites else [1], per_round
        )
        # A batch size of `WHOLE_BATCH` means one step on all examples, so DP-SGD draws all of them, too.
        if defaults.sampling_rate is None and spec.client.batch_size >= limits.WHOLE_BATCH:
            return defaults.model_copy(update={"sampling_rate": 1.0})
        return defaults

    def count_most_examples(self, clients: Iterable[ClientData]) -> int:
        """Return the most examples that a round can have: those of these imported clients, and all devices' caps."""
        per_device = min(self.max_device_examples, self.max_examples)
        return sum(client.num_examples for client in clients) + self.devices * per_device

    @property
    def default_deadline(self) -> int:
        """Return the default of `round_timeout_seconds`, which grows with the clients that each function trains."""
        # Each of `max_concurrency` functions gets `BATCH_SECONDS` for every `BATCH_CLIENTS` clients, rounded up.
        turns = max(1, -(-self.functions // (self.max_concurrency * limits.BATCH_CLIENTS)))
        return min(turns * limits.BATCH_SECONDS, limits.MAX_ROUND_TIMEOUT_SECONDS)

    @property
    def sites_report(self) -> bool:
        """Return whether sites are asked for metrics.

        No noise would hide a site in them, so a run with `privacy` does not ask.
        """
        return bool(self.sites) and self.privacy is None

    def asks_devices(self, *, cloud_measures: bool) -> bool:
        """Return whether devices are asked for metrics. No epsilon covers those, so a private run does not ask."""
        if self.sites or not self.devices or self.privacy is not None or self.example_privacy is not None:
            return False
        if self.device_metrics is None:
            return self.is_evaluation or not cloud_measures
        return self.device_metrics

    @property
    def functions(self) -> int:
        """Return the number of clients in a round that functions train."""
        return self.clients_per_round if self.cohort is None else self.cohort.functions

    @property
    def devices(self) -> int:
        """Return the maximum number of updates from devices and browsers in a round."""
        return 0 if self.cohort is None else self.cohort.device

    @property
    def devices_wanted(self) -> int:
        """Return the number of updates of devices and browsers for which a round waits. Sites do not count here."""
        return 0 if self.sites else self.device_goal or self.devices

    @property
    def fewest_seats(self) -> int:
        """Return how many tickets a round with only devices needs, so that its goal and its quorums can be reached."""
        return max(self.min_devices or 1, self.device_goal or 1, self.min_clients or 1)

    @property
    def most_updates(self) -> int:
        """Return the number of updates with which a round closes at the latest."""
        return self.functions + (self.device_goal or self.devices)

    @property
    def quorum(self) -> int:
        """Return the minimum number of accepted updates in a round.

        That is `min_clients` if it is set, and otherwise all sites, or most of the functions' clients (`_most_of`).
        Missing devices do not count against a round, but with secure aggregation it needs two updates.
        """
        least = min(MIN_MASKED, self.clients_per_round) if self.secure_aggregation and self.devices else 1
        return self.min_clients or len(self.sites) or max(least, _most_of(self.functions))

    @property
    def fewest_masked(self) -> int:
        """Return the minimum number of clients whose sum the mask keeper reveals."""
        if self.privacy is None or self.sites:
            return self.quorum
        # A private round draws a random number of clients, which may be far below the usual quorum.
        return self.min_clients or MIN_MASKED

    def quorum_of(self, drawn: int, refusals: Iterable[str] = ()) -> int:
        """Return the minimum number of accepted updates in one particular round.

        It differs from `quorum` only in a private run without sites, whose rounds draw a random number of clients.

        Args:
            drawn: How many of the functions' clients were drawn for the round. It may be 0.
            refusals: The names of the errors with which updates were refused. A client whose data caused the refusal
                counts as not drawn, because a failure of the run would otherwise reveal something about these data.
        """
        if self.privacy is None or self.sites:
            return self.quorum
        drawn = max(0, drawn - sum(error in CAUSED_BY_DATA for error in refusals))
        wanted = _most_of(drawn) if self.min_clients is None else min(self.min_clients, drawn)
        if self.secure_aggregation:
            return max(wanted, self.fewest_masked)
        return max(1, wanted) if self.devices else wanted


def _most_of(clients: int) -> int:
    """Return 80 % of the clients, rounded up, and all but one of three or four clients."""
    most = clients - 1 if clients >= MIN_WITH_ONE_TO_SPARE else clients
    return min(most, -(-8 * clients // 10))
