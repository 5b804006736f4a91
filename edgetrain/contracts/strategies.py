"""The strategy in a run's input: the names of the built-in ones, their settings and their defaults.

A *strategy* combines the updates of a round into the next global model. `edgetrain.federated.strategies` has the
mathematics.

`StrategySettings` is the field `strategy` of `RunInput` (`run_input.py`). docs/reference/run-input.md explains each
setting. The *adaptive* strategies are `fedadagrad`, `fedadam` and `fedyogi`. The name `own` stands for a user's
strategy in a Python file.
"""

from typing import Any, Final, Literal, Self

from pydantic import Field, ValidationInfo, model_validator

from edgetrain.contracts.base import NEW_INPUT, Contract, Sha256, optional
from edgetrain.contracts.training_settings import Schedule

#: Strategy -> its settings and their defaults:
#: those of the papers, except for the adaptive strategies' server learning rate, which the paper tunes for each task.
STRATEGY_DEFAULTS: Final[dict[str, dict[str, float]]] = {
    "fedavg": {"server_learning_rate": 1.0},
    "fedprox": {"server_learning_rate": 1.0},
    "scaffold": {"server_learning_rate": 1.0},
    "fednova": {"server_learning_rate": 1.0},
    "ditto": {"server_learning_rate": 1.0, "pull": 0.1},
    "fedavgm": {"server_learning_rate": 1.0, "momentum": 0.9},
    "fedadagrad": {"server_learning_rate": 0.1, "beta_1": 0.0, "tau": 1e-3},
    "fedadam": {"server_learning_rate": 0.01, "beta_1": 0.9, "beta_2": 0.99, "tau": 1e-3},
    "fedyogi": {"server_learning_rate": 0.01, "beta_1": 0.9, "beta_2": 0.99, "tau": 1e-3},
    "fedmuon": {"server_learning_rate": 0.001, "beta_1": 0.8, "beta_2": 0.99, "tau": 1e-6},
    "median": {"server_learning_rate": 1.0},
    "trimmed_mean": {"server_learning_rate": 1.0, "trim": 0.2},
    "krum": {"server_learning_rate": 1.0, "liars": 0.2},
    "multi_krum": {"server_learning_rate": 1.0, "liars": 0.2},
    "bulyan": {"server_learning_rate": 1.0, "liars": 0.15},
    "geometric_median": {"server_learning_rate": 1.0},
}
#: The default schedule of `fedmuon`, whose steps do not become smaller by themselves.
MUON_SCHEDULE: Final = Schedule(name="cosine", final=0.02, warm_up=15)
#: The strategy of a task that has `fedsgd` among its defaults (ADR 71). In FedSGD, each client takes one step on all
#: its examples. The task supplies `server_learning_rate`.
FEDSGD_STRATEGY: Final = {
    "name": "fedmuon",
    "beta_1": 0.85,
    "beta_2": 0.9,
    "tau": 1e-5,
    "schedule": Schedule(name="cosine", final=0.02, warm_up=5),
}
#: Strategies with a rule that replaces the mean, so that a few false updates cannot move the result far.
ROBUST_RULES: Final = frozenset({"median", "trimmed_mean", "krum", "multi_krum", "bulyan", "geometric_median"})
#: Built-in strategies that also run code on the clients. `fedprox` needs none: its term is a client setting.
WITH_CLIENT_SIDE: Final = frozenset({"scaffold", "fednova", "ditto"})
#: The `name` of any strategy from a user's file, which defines its own settings.
CUSTOM_STRATEGY: Final = "own"


class StrategySettings(Contract):
    """How the updates of a round are combined into the next model. Settings of other strategies must be omitted."""

    name: Literal[
        "fedavg",
        "fedprox",
        "scaffold",
        "fednova",
        "ditto",
        "fedavgm",
        "fedadagrad",
        "fedadam",
        "fedyogi",
        "fedmuon",
        "median",
        "trimmed_mean",
        "krum",
        "multi_krum",
        "bulyan",
        "geometric_median",
        "own",
    ] = "fedavg"
    # The server scales its step by this rate, and `schedule` changes the rate from round to round. `weighting` gives
    # each update the weight of its number of examples, or 1.
    server_learning_rate: float = Field(default=1.0, gt=0, le=10)
    schedule: Schedule | None = None
    weighting: Literal["examples", "uniform"] = "examples"
    # The following settings are None unless the named strategy has them. `beta_1` and `beta_2` are the decays of the
    # first and second moments, and `tau` is added to the root of the second, like Adam's epsilon.
    momentum: float | None = Field(default=None, ge=0, lt=1)
    beta_1: float | None = Field(default=None, ge=0, lt=1)
    beta_2: float | None = Field(default=None, ge=0, lt=1)
    tau: float | None = Field(default=None, gt=0, le=1)
    trim: float | None = Field(
        default=None,
        ge=0,
        lt=0.5,
        description="Share of the smallest and of the largest values to leave out, for each parameter.",
    )
    liars: float | None = Field(
        default=None, ge=0, lt=0.5, description="Maximum share of malicious updates that the rule has to withstand."
    )
    pull: float | None = optional(
        "For `ditto`: how strongly a client's own model is drawn to the global one.", ge=0, le=100
    )
    population: int | None = optional(
        "For `scaffold` and `own`: the number of all clients, if devices take part.", ge=1
    )
    rule: Literal["combine", "weigh"] | None = optional(
        "For `own`: the file has a rule over single updates, with `weigh` if it compares them."
    )
    code: Sha256 | None = Field(default=None, description="For `own`: SHA-256 of the strategy's file in ModelsBucket.")
    settings: dict[str, float] | None = Field(default=None, description="For `own`: the strategy's settings by name.")

    @model_validator(mode="before")
    @classmethod
    def _with_defaults(cls, given: Any) -> Any:
        """Fill in the defaults of the named strategy, also for its own settings that are null."""
        if not isinstance(given, dict):
            return given
        # Without a name, the fields keep their own defaults, so that a task's defaults can replace them.
        name = given.get("name")
        defaults: dict[str, Any] = STRATEGY_DEFAULTS.get(name, {}) if isinstance(name, str) else {}
        if name == "fedmuon":
            defaults = defaults | {"schedule": MUON_SCHEDULE}
        # `given` is not validated yet, so `name` may have any type. A `rule` makes a user's strategy a robust one.
        is_robust = (isinstance(name, str) and name in ROBUST_RULES) or given.get("rule")
        if is_robust:  # a malicious client could claim many examples
            defaults = defaults | {"weighting": "uniform"}
        # The settings that only some strategies have. A null among them is dropped, so that the default applies.
        specific = {field for settings in STRATEGY_DEFAULTS.values() for field in settings} - {"server_learning_rate"}
        return defaults | {field: value for field, value in given.items() if value is not None or field not in specific}

    @model_validator(mode="after")
    def _fits_its_name(self, info: ValidationInfo) -> Self:
        """Refuse settings that the named strategy does not have, and a missing `code` for `own`.

        Only a new run's input is checked, so that stored runs stay readable.
        """
        if info.context != NEW_INPUT:
            return self
        if self.name == CUSTOM_STRATEGY:
            if self.code is None:
                raise ValueError(
                    "an own strategy needs its code: expected a run that `edgetrain federate --strategy FILE` starts"
                )
        elif self.code is not None or self.settings is not None:
            raise ValueError(f"code and settings are for own, not for {self.name}")
        elif self.rule is not None:
            raise ValueError(f"rule is for own, not for {self.name}")
        if self.population is not None and self.name not in ("scaffold", CUSTOM_STRATEGY):
            raise ValueError(f"population is for scaffold and own, not for {self.name}")
        for field in ("momentum", "beta_1", "beta_2", "tau", "trim", "liars", "pull"):
            if getattr(self, field) is not None and field not in STRATEGY_DEFAULTS.get(self.name, {}):
                having = [name for name, defaults in STRATEGY_DEFAULTS.items() if field in defaults]
                raise ValueError(f"{field} is for {', '.join(having)}, not for {self.name}")
        if self.is_robust and self.weighting != "uniform":
            raise ValueError(
                f"weighting is {self.weighting}: expected uniform with {self.name}, "
                "where a liar could claim many examples"
            )
        return self

    def list_fedsgd_conflicts(self) -> list[str]:
        """Return the fields that the user has set, and that keep `FEDSGD_STRATEGY` from being applied.

        The name `fedmuon` and the weighting are no conflicts.
        """
        if self.name != "fedmuon":
            return [*self.model_dump(exclude_unset=True, exclude={"weighting"})]
        # Validation has filled in the defaults of `fedmuon`, so they count as set. Only other values are conflicts.
        usual = StrategySettings(name=self.name, weighting=self.weighting)
        return [field for field, value in self if value != getattr(usual, field)]

    @property
    def has_server_optimizer(self) -> bool:
        """Return whether the server sets the size of each step, so that the client settings alone may train nothing."""
        return self.name in ("fedadagrad", "fedadam", "fedyogi", "fedmuon")

    @property
    def is_robust(self) -> bool:
        """Return True if a robust rule replaces the mean."""
        return self.name in ROBUST_RULES or self.rule is not None
