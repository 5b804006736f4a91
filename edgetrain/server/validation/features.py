"""The features that a run may have, each with its name in the manual and a test for whether a run has it.

The tables in `conflicts.py` (what a run cannot combine) and `unused.py` (what has no effect) are made of these.
`tools/combinations.py` writes those tables, with the features' names, into the manual (docs/reference/run-input.md).
They are not the protocol features that clients name.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Literal

from edgetrain.contracts import (
    ClientHalf,
    ClientSettings,
    RunInput,
    TaskSpec,
)


@dataclass(frozen=True)
class Draft:
    """The parts of a new run that are known so far.

    At first only the input is known; the task's `spec` and the clients' settings follow. A feature counts as absent
    until its parts are known, so the same table of conflicts can be checked at every stage.
    """

    input: RunInput
    # `place` is where the run executes, and `client` has the clients' training settings. None means not known yet.
    place: Literal["deployment", "simulation"] | None = None
    spec: TaskSpec | None = None
    client: ClientSettings | None = None

    @property
    def client_side(self) -> ClientHalf | None:
        """Return what the strategy or the local layers add to the work of clients.

        *Local layers* are those that each client keeps for itself. The result is None if there is no such addition, or
        if the clients' settings are not known yet.
        """
        return None if self.client is None else self.client.strategy


@dataclass(frozen=True)
class Feature:
    """Something that a run may have. `name` is its name in the manual, and `is_in` is truthy for a run that has it.

    `field` is set if the feature is a whole field of the run's input.
    """

    name: str
    is_in: Callable[[Draft], object]
    field: str | None = None


def field_feature(field: str) -> Feature:
    """Return the feature of runs whose input has this field with a value other than None, False, 0 or ()."""
    # The tuple also covers 0, which equals False.
    return Feature(f"`{field}`", lambda run: getattr(run.input, field) not in (None, False, ()), field)


def client_feature(field: str) -> Feature:
    """Return the feature of runs that override this setting of their clients."""
    return Feature(f"`client.{field}`", lambda run: getattr(run.input.client, field) is not None)


def task_feature(name: str, has: Callable[[TaskSpec], object]) -> Feature:
    """Return a feature that follows from a run's `task.json`."""
    return Feature(name, lambda run: run.spec is not None and has(run.spec))


def privacy_feature(name: str, field: str, value: str) -> Feature:
    """Return the feature of runs whose `privacy` has this value in a field."""
    return Feature(name, lambda run: getattr(run.input.privacy, field, None) == value)


SIMULATION: Final = Feature("a simulation", lambda run: run.place == "simulation")
SITES: Final = field_feature("sites")
PRIVACY: Final = field_feature("privacy")
EXAMPLE_PRIVACY: Final = field_feature("example_privacy")
MASKS: Final = field_feature("secure_aggregation")
NORM_LIMIT: Final = field_feature("max_update_norm")
CLIENT_METRICS: Final = field_feature("evaluation_clients")
PROMOTE: Final = field_feature("promote")
# `int8` is the only other format.
INT8: Final = Feature("`update_format` `int8`", lambda run: run.input.update_format != "float32")
ROBUST_RULE: Final = Feature("a robust rule", lambda run: run.input.strategy.is_robust)
BY_EXAMPLES: Final = Feature("`strategy.weighting` `examples`", lambda run: run.input.strategy.weighting == "examples")
SHARED_MOMENTS: Final = Feature("`client.shared_moments`", lambda run: run.input.client.shared_moments)
FURTHER_TENSORS: Final = Feature(
    "a strategy whose clients send more than weights (`scaffold`, `fednova`)",
    lambda run: run.client_side and run.client_side.further,
)
# `statistics` names the moving means and variances that training changes. A trainer is a user's own training code.
BATCH_NORM: Final = task_feature("batch normalisation that is not frozen", lambda spec: spec.statistics)
TRAINER: Final = task_feature("a trainer", lambda spec: spec.trainer)
DEPLOYED_TRAINER: Final = Feature(
    "a trainer, outside simulations", lambda run: run.place == "deployment" and TRAINER.is_in(run)
)
LEARNER: Final = task_feature("a learner, such as trees", lambda spec: spec.learner)
TREES: Final = task_feature("trees or a regression", lambda spec: spec.is_standalone)
# These are the first rounds of a run with DP-SGD, which measure how to centre and scale the inputs and labels.
SCALING: Final = Feature(
    "`example_privacy.scaling_rounds`",
    lambda run: run.input.example_privacy and run.input.example_privacy.scaling_rounds,
)
