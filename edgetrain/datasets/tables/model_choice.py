"""Choose between boosted trees, a regression and a network for a new task from tables (ADR 76).

Every way to generate such a task calls `choose_model`: from all rows, from a sample, from public values, and from the
description of the sites' tables.
"""

from typing import Final, NamedTuple

from edgetrain.contracts.learners import NETWORK, Regression, Trees
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.errors import UsageError
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.tasks.files.model_file import MODEL

#: Trees send a sum for each class and bin, so more classes make them slow, and several hundred overfill an update.
MAX_TREE_CLASSES: Final = 100


class ModelChoice(NamedTuple):
    """The model of a new task, as a value of `--model`, and the sentence that tells the user."""

    name: str
    reason: str
    #: For Cox's regression: the column of events.
    event: EventColumn | None = None

    @property
    def has_trees(self) -> bool:
        """Whether the model is boosted trees."""
        return self.name == Trees.name

    @property
    def is_regression(self) -> bool:
        """Whether the model is a regression with standard errors."""
        return self.name == Regression.name


def choose_model(
    named: str | None, *, is_public: bool = False, has_text: bool = False, network_reason: str | None = None
) -> ModelChoice:
    """Return the model that the user has named. Otherwise it is trees, unless the job needs a network.

    Args:
        named: The value of `--model`.
        is_public: Whether the task has only public values, which are given for private runs.
        has_text: Whether a column has free text, on which trees are slower and less accurate.
        network_reason: Why the caller's job needs a network, if it does, as a clause that follows "because".

    Raises:
        UsageError: `named` is none of the three.
    """
    if named == Trees.name:
        return ModelChoice(Trees.name, "The model is boosted trees, as --model says.")
    if named == Regression.name:
        return ModelChoice(Regression.name, "The model is a regression, as --model says.")
    # A generated network's program has the name `MODEL`, by which a report's command repeats its import.
    if named in (NETWORK, MODEL):
        return ModelChoice(NETWORK, "The model is a network, as --model says.")
    if named is not None:
        raise UsageError(
            f"--model is {named!r}: expected {Trees.name}, {Regression.name} or {NETWORK} for a task from tables"
        )
    if network_reason is not None:
        return ModelChoice(NETWORK, f"The model is a network, because {network_reason}.")
    if has_text:
        return ModelChoice(NETWORK, "The model is a network, because there is free text.")
    if is_public:
        return ModelChoice(
            NETWORK,
            "The model is a network, which private runs need. Without noise, --model trees usually learns more.",
        )
    return ModelChoice(Trees.name, f"The model is boosted trees (use --model {NETWORK} to change it).")


def check_trees(survey: TableSurvey, choice: ModelChoice) -> None:
    """Refuse trees for label columns that need a head each."""
    if choice.has_trees and (names := [one.name for one in survey.heads if one.classes]):
        raise UsageError(
            f"--model trees learns several columns only if all have yes and no, or all have numbers, and {names[0]} "
            "has classes: expected --model network, or a task for each column"
        )
