"""The settings of learners, and their entry in `task.json`.

A *learner* computes a model from sums over the examples, without gradient steps: boosted trees (`Trees`), a
`Regression`, or a last layer that is solved (`Linear`). A client's update is then one vector of integers, and a round
adds these vectors. A task's file sets the `LearnerSettings`, from which a build derives the `LearnerSpec`
(docs/adr/0074-learning-from-sums.md).
"""

from typing import ClassVar, Final, Literal

from pydantic import Field, ValidationInfo, field_serializer, field_validator

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, optional
from edgetrain.migrations.records.task_spec import read_learner_settings, write_learner_settings

#: The name of the only tensor in a learner's update.
SUMS: Final = "sums"
#: Prefix of the names of the tensors in which trees and regressions keep their linear terms.
LINEAR: Final = "linear_"
#: For `Trees`, some of the rounds up to this one add no tree: they find scales and thresholds, or learn the linear
#: model from which the trees start. So a run does not count them as rounds without improvement.
LAST_ROUND_WITHOUT_TREE: Final = 8


class LearnerSettings(Contract):
    """Base class of the values of a task's `learner`."""

    name: ClassVar[str]


class Trees(LearnerSettings):
    """Gradient-boosted trees for a table. The task needs no `model`."""

    name: ClassVar[str] = "trees"

    depth: int = Field(default=10, ge=1, le=16, description="The most levels of a tree. As many trees grow at once.")
    learning_rate: float = Field(
        default=0.7,
        gt=0,
        le=1,
        description="The share of Newton's step that all growing trees take together in a round.",
    )
    l2: float = Field(default=15.0, ge=0, le=1e9, description="The L2 regularisation of the leaves.")
    min_examples: int | None = Field(
        default=None,
        ge=1,
        description="The fewest examples in a new leaf. By default 15, or down to 10 in a small or smooth table.",
    )
    min_gain: float = Field(
        default=2.0, ge=0, le=1e9, description="The least gain of a split, as a multiple of a random split's."
    )
    column_share: float = Field(
        default=0.4, gt=0, le=1, description="The share of the columns that are tried for a split."
    )
    sums: int | None = Field(
        default=None,
        ge=1,
        le=limits.MAX_SUMS,
        description="The integers in an update. By default the table's width decides.",
    )
    version: Literal[1, 2, 3] = Field(
        default=3,
        description="With 3, trees start from a linear model and learn less noise. "
        "2 does so only for numbers and two classes, and adapts less to the table. 1 has no linear model.",
    )


class Regression(LearnerSettings):
    """A regression with standard errors for a table. The task needs no `model`.

    The labels decide its family: logistic for classes, least squares for numbers, and Cox's for times to an event.
    """

    name: ClassVar[str] = "regression"

    counts: bool = Field(default=False, description="Whether the numbers are counts, which get Poisson's regression.")
    gaps: Literal["drop", "mark"] = Field(
        default="drop",
        description="With drop, rows with a gap are left out of the fit. With mark, a column's gaps get a coefficient.",
    )
    small_groups: Literal["sources", "rows"] = Field(
        default="sources",
        description="Of what a coefficient needs ten. Choose rows only if the sources are no people, such as schools.",
    )
    robust: bool = Field(
        default=False,
        description="Whether standard errors are sandwich estimates, as they always are with sources or weights.",
    )


class Linear(LearnerSettings):
    """Compute the last layer of the task's `model` from sums. All other layers have to be frozen."""

    name: ClassVar[str] = "linear"

    repeats: float | None = optional(
        "How many examples are made from the same data, as overlapping windows or noisy copies. By default the task's "
        "`input_kind` decides, or else it is 1.",
        ge=1,
        le=1e6,
    )
    is_series: bool | None = optional(
        "Whether examples come from long recordings, so that even separate ones resemble each other. "
        "By default for logs and sound."
    )
    refine: bool | None = optional(
        "Whether further rounds turn the first one's layer into a penalised logistic regression, or for numbers into "
        "a ridge regression on all features. By default the task's input and size decide."
    )


class RescaledLinear(Linear):
    """`Linear` for a model in which a build has found a `Rescaling` behind the layer, or `backbones.forecast`."""

    # The model multiplies the layer's output by `scale` and adds `offset`, so the solved layer has to undo both.
    scale: float = 1.0
    offset: float = 0.0
    # For a forecast: the layer predicts the change since the last reading, in units of the window's usual change.
    is_relative: bool = Field(default=False, exclude_if=lambda is_relative: not is_relative)


#: The settings of the learners whose model is their own, and no network.
Standalone = Trees | Regression
#: The value of `--model` that gives a table a network in place of trees.
NETWORK: Final = "network"
#: The learners that clients of this version know.
LEARNER_NAMES: Final = (Trees.name, Linear.name, Regression.name)


_Settings = dict[str, bool | int | float | str | None]


class LearnerSpec(Contract):
    """A task's learner, and the size of its updates."""

    name: Identifier
    # The fields of the learner's `LearnerSettings`.
    settings: _Settings = Field(default_factory=dict, validate_default=True)
    sums: int = Field(ge=1, le=limits.MAX_SUMS, description="The number of integers in an update.")
    max_term: int = Field(
        ge=1, le=limits.MAX_TERM, description="The largest magnitude that one example adds to one of them."
    )
    rounds: int = Field(ge=1, le=limits.MAX_ROUNDS, description="A run's default.")
    max_rounds: int | None = optional("Set if further rounds would add nothing.", ge=1)
    is_standalone: bool = Field(default=False, description="Whether the model is the learner's own, and no network.")

    @field_validator("settings")
    @classmethod
    def _read_settings(cls, settings: _Settings, info: ValidationInfo) -> _Settings:
        return read_learner_settings(info.data.get("name"), settings)

    @field_serializer("settings")
    def _write_settings(self, settings: _Settings) -> _Settings:
        return write_learner_settings(self.name, settings)

    @property
    def is_regression(self) -> bool:
        """Return whether it is a `Regression`, whose run ends when it has converged, and publishes its last round."""
        return self.name == Regression.name

    @property
    def is_refined(self) -> bool:
        """Return whether it is a `Linear` that takes several rounds, and whose run ends when it has converged."""
        return self.name == Linear.name and bool(self.settings.get("refine"))

    @property
    def max_examples(self) -> int:
        """Return the most examples of a round whose total is sure to fit into int64."""
        return (2**63 - 1) // self.max_term

    def count_masked_bytes(self, examples: int) -> int:
        """Return the bytes that a masked sum needs in a round with at most this many examples: 6 if it fits, or 8.

        The result is the size of each integer in an update with secure aggregation, whose sums wrap around at that
        size.
        """
        # 6 bytes are 48 bits, of which one is the sign.
        return 6 if examples * self.max_term < 2**47 else 8


def describe_way_to_network(task: str) -> str:
    """Return the end of a message, which says how to get a network for the columns of a task with trees."""
    # The name is cut, so that it stays within the 64 characters of an id.
    options = f"--task {task[:56]}_{NETWORK} --model {NETWORK}"
    return f"for a network, repeat the command that generated the task with `{options}`"


def describe_missing_network(task: str, kind: str) -> str:
    """Return the sentence for a request that needs a Keras model, or a file that is made of one."""
    other = "" if kind == "survival" else f"; {describe_way_to_network(task)}"
    return (
        f"task {task} has trees or a regression, which have no form for Keras, PyTorch or int8: "
        f"use `predict`, or save them in the format onnx, which adds a model.onnx to their model.tflite{other}"
    )
