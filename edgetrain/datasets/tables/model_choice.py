"""Choose between boosted trees, a regression, a network and a sentence encoder for a new task from tables (ADR 76).

Every way to generate such a task calls `choose_model`: from all rows, from a sample, from public values, and from the
description of the sites' tables.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from edgetrain.common.text.option_words import option
from edgetrain.contracts.learners import NETWORK, Regression, Trees
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.errors import HubUnavailable, UsageError
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.notes import find_note, has_code
from edgetrain.tasks.files.model_file import MODEL
from edgetrain.tasks.pretrained.table import BACKBONES, HASHING, MINILM, TEXT, describe_network, list_networks

#: Trees send a sum for each class and bin, so more classes make them slow, and several hundred overfill an update.
MAX_TREE_CLASSES: Final = 100
#: The values of `--model` that need a column of free text.
TEXT_MODELS: Final = list_networks(TEXT)


class ModelChoice(NamedTuple):
    """The model of a new task, as a value of `--model`, and the sentence that tells the user."""

    name: str
    reason: str
    #: For Cox's regression: the column of events.
    event: EventColumn | None = None
    #: For a sentence encoder: whether the job allows `Linear` to solve the last layer.
    may_solve: bool = False

    @property
    def has_trees(self) -> bool:
        """Whether the model is boosted trees."""
        return self.name == Trees.name

    @property
    def is_regression(self) -> bool:
        """Whether the model is a regression with standard errors."""
        return self.name == Regression.name


def choose_model(
    named: str | None,
    *,
    is_public: bool = False,
    has_text: bool = False,
    network_reason: str | None = None,
    say: Callable[[str], None] = lambda _: None,
) -> ModelChoice:
    """Return the model that the user has named. Otherwise it is trees, unless there is text or the job needs a network.

    Args:
        named: The value of `--model`.
        is_public: Whether the task has only public values, which are given for private runs.
        has_text: Whether a column has free text, on which trees are slower and less accurate.
        network_reason: Why the caller's job needs a network, if it does, as a clause that follows "because".
        say: Gets a line before an encoder is downloaded.

    Raises:
        UsageError: `named` is no model for these tables.
        PackageMissing: the encoder's files are not available.
    """
    if named == Trees.name:
        return ModelChoice(Trees.name, f"The model is boosted trees, as {option('model')} says.")
    if named == Regression.name:
        return ModelChoice(Regression.name, f"The model is a regression, as {option('model')} says.")
    # A generated network's program has the name `MODEL`, by which a report's command repeats its import.
    if named in (NETWORK, MODEL):
        return ModelChoice(NETWORK, f"The model is a network, as {option('model')} says.")
    if has_text and named in (None, *TEXT_MODELS):
        return _choose_for_text(named, network_reason, say, is_public=is_public)
    if named in TEXT_MODELS:
        raise UsageError(
            f"{option('model', named)} is for free text: expected a {option('text_column')}, or another model"
        )
    if named is not None:
        others = ", ".join([*(TEXT_MODELS if has_text else ()), Trees.name, Regression.name])
        raise UsageError(f"{option('model')} is {named!r}: expected {others} or {NETWORK} for a task from tables")
    if network_reason is not None:
        return ModelChoice(NETWORK, f"The model is a network, because {network_reason}.")
    if is_public:
        return ModelChoice(
            NETWORK,
            "The model is a network, which private runs need. "
            f"Without noise, {option('model', 'trees')} usually learns more.",
        )
    return ModelChoice(Trees.name, f"The model is boosted trees (use {option('model', NETWORK)} to change it).")


def _choose_for_text(
    named: str | None, network_reason: str | None, say: Callable[[str], None], *, is_public: bool
) -> ModelChoice:
    """Return one of `TEXT_MODELS`, with its files downloaded. The default gives way to hashing if the hub fails."""
    deployed = find_note(network_reason, "deployed_solved", "deployed_network")
    name = named or MINILM.name
    why = f", as {option('model')} says" if named else ""
    if named is None and deployed is not None:
        name = deployed.subject if deployed.subject in TEXT_MODELS else NETWORK
        why = ", as in the deployed task"
    if name == NETWORK:
        return ModelChoice(
            NETWORK, f"The model is a network on hashed words{why} (use {option('model')} to change it)."
        )
    if name != HASHING:
        try:
            BACKBONES[name].read_files(say)
        except HubUnavailable as error:
            if why:
                raise HubUnavailable(
                    f"{error}. {option('model', HASHING)} needs no download, but is less accurate"
                ) from error
            remedy = f"{error}. Then delete the task's file, and repeat the command."
            instead = f"For now the model is {HASHING}, {describe_network(HASHING)}. It is less accurate."
            return ModelChoice(HASHING, f"{remedy} {instead}")
    if named is None:
        why += f" (use {option('model', ' or '.join(one for one in TEXT_MODELS if one != name))} to change it)"
    what = describe_network(name) if name == HASHING else f"which learns from {BACKBONES[name].description}"
    # Public values are given for private runs, and those that protect whole clients take no learner.
    needs_steps = is_public or has_code(network_reason, "needs_steps")
    has_steps = deployed is not None and (deployed.code, deployed.subject) == ("deployed_network", name)
    may_solve = not (needs_steps or has_steps)
    return ModelChoice(name, f"The model is {name}, {what}{why}.", may_solve=may_solve)


def check_trees(survey: TableSurvey, choice: ModelChoice) -> None:
    """Refuse trees for label columns that need a head each."""
    if choice.has_trees and (names := [one.name for one in survey.heads if one.classes]):
        raise UsageError(
            f"{option('model', 'trees')} learns several columns only if all have yes and no, or all have numbers, "
            f"and {names[0]} has classes: expected {option('model', 'network')}, or a task for each column"
        )
