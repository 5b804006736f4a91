"""The interface of a learner: clients turn examples into sums, and the server turns their total into the next model.

A *learner* replaces gradient descent for models that need only sums over the examples: boosted trees, regressions
and a solved linear layer (docs/adr/0074). Each example's *terms* are integers, so the total is the same however the
examples are divided among clients, and it can be masked like any update.

*Both sides* are the clients, which call `compute_sums`, and the server, which calls `compute_next_model`. An example's
terms are what it adds to each of the sums, and the *total* is the sum over all clients of a round.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from edgetrain import limits
from edgetrain.common.array_types import Array, Float32, Int64
from edgetrain.contracts import AUXILIARY, TaskSpec
from edgetrain.contracts.drift import Counts

#: Read-only tensors by name, with the types of `TensorSpec`. Every client of a round gets all of them, so none may hold
#: the totals, which would show a client the sums of the others.
Model = Mapping[str, Array]
#: Prefix of the tensors that only further rounds need, such as unfinished trees.
#: They are neither evaluated nor published.
WORK: Final = "work" + AUXILIARY


class Step(NamedTuple):
    """What both sides know of a round.

    `round` counts from 1 in each run, `seed` is the run's, and `min_group` is the fewest examples on which the server
    may base a threshold.
    """

    round: int
    seed: int
    min_group: int = limits.MIN_GROUP


@dataclass(frozen=True)
class Batch:
    """Some of a client's examples, at least one. They have been checked against the task."""

    #: [examples, *spec.seen.shape]: the inputs, or the output of a network's frozen layers.
    x: Float32
    #: [examples, *spec.y[0].shape]: a class's number, or a number for each label.
    y: Float32
    #: [examples]: the product of `sample_weight` and a fixed `class_weight`, or None if all examples count alike. A
    #: `class_weight` of `balanced` is not included, because it depends on the totals, so the learner applies it itself.
    weights: Float32 | None = None
    #: [examples]: the key of each example's source, if it has one and the learner `takes_whole_clients`.
    sources: Array | None = field(default=None, kw_only=True)
    #: What the learner has left here for these examples in any earlier round or run, or nothing.
    #: No result may depend on it.
    cache: dict[str, Array] = field(default_factory=dict)


class BatchSums(NamedTuple):
    """A batch's `Learner.sums` integers, and the mean loss of the current model on it, if that is known."""

    sums: Int64
    loss: float | None = None


class Learner(ABC):
    """Both sides are pure, and keep no state between rounds but the model. For the attributes see `LearnerSpec`."""

    #: The number of integers in an update.
    sums: int
    #: The largest magnitude that one example adds to one of them.
    max_term: int
    #: A run's default number of rounds.
    rounds: int
    #: Set if further rounds would add nothing.
    max_rounds: int | None = None
    #: False allows faster arithmetic whose last bits depend on the processor, for models that are only measured.
    is_exact: bool = True
    #: True promises that all rounds have the same examples, so that trees need not count their values again in later
    #: rounds. Both sides must agree on it.
    has_same_examples: bool = False
    #: True if an example's terms depend on the other examples of its client. A batch is then always one whole client,
    #: and only its sums are rounded, so another division of the examples may change the total's last digits.
    takes_whole_clients: bool = False

    @abstractmethod
    def __init__(self, spec: TaskSpec, settings: Mapping[str, Any]) -> None:
        """Set the attributes for this task and the fields of its `LearnerSettings`. `spec.learner` may not be set yet.

        Raises:
            TaskInvalid: the learner does not suit the task.
        """

    @abstractmethod
    def compute_sums(self, model: Model, batch: Batch, step: Step) -> BatchSums:
        """Return the sum of the examples' terms, which are integers.

        Raises:
            DataInvalid: the model is not of this learner, or an example's term would exceed `max_term`.
        """

    @abstractmethod
    def compute_next_model(self, model: Model, total: Int64, step: Step) -> dict[str, Array]:
        """Return the next model, which must be complete without its `WORK` tensors: any round may be the last.

        The result has the same bits on every processor, so it uses no BLAS, LAPACK, `exp` or `log`.
        Other clients may take part in each round, and masks hide false sums, so any `total` has to give a finite model.
        """

    def has_finished(self, model: Model, step: Step) -> bool:  # noqa: ARG002 (for subclasses)
        """Return whether further rounds on the same examples would hardly change the `model` that `step` has made."""
        return False

    def check_result(self, model: Model, step: Step) -> None:  # noqa: B027 (most learners have no such check)
        """Raise `DataInvalid` if the `model` that `step` has made shows that the run cannot give a result."""

    # The histograms are those of a table's columns of numbers. A small group has fewer than `min_group` examples.
    def count_columns(self, model: Model, total: Int64, step: Step) -> Counts | None:  # noqa: ARG002 (for subclasses)
        """Return the histograms of the round's examples, without small groups, if its `total` shows them."""
        return None


class StandaloneLearner(Learner):
    """A learner whose model is not a network.

    Its tensors may grow from round to round; `spec.weights` has their first shapes.
    """

    @abstractmethod
    def make_initial_model(self) -> dict[str, Array]:
        """Return the model before any round, without `WORK` tensors."""

    @abstractmethod
    def infer(self, model: Model, x: Float32, cache: dict[str, Array] | None = None) -> Float32:
        """Return [examples, labels]: a logit for each class or label, or the numbers in their own units.

        `cache` is like that of a `Batch`, and belongs to these examples.

        Raises:
            DataInvalid: the model is not of this learner.
        """

    @abstractmethod
    def export(self, model: Model) -> bytes:
        """Return the model's `model.tflite`, without TensorFlow. Equal models give equal bytes."""
