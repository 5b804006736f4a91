"""The codes for which model a client has chosen as its personal one, and why.

After a run with `personal`, each client takes a *local step*: it compares the shared model with models that it trains
on its own examples, and keeps the best (docs/adr/0033-client-state.md).

The *shared model* is the run's global model. `--personal` is the option that sets `personal`, and Ditto is a strategy
that instead trains a model for each client during the rounds.
"""

from collections.abc import Mapping
from typing import Final, Literal

from edgetrain.contracts.tasks import TaskSpec

#: The shared model, that model continued on the client's examples, or one that was trained only on them.
Choice = Literal["shared", "continued", "alone"]
#: Why a client keeps the shared model.
KeptReason = Literal[
    "too_few_examples", "no_held_out_examples", "scarce_classes", "no_clear_gain", "worse_score", "out_of_time"
]
#: Each reason as the end of the sentence "It keeps the shared model, because ...".
KEPT_REASONS: Final[Mapping[KeptReason, str]] = {
    "too_few_examples": "it has too few labelled examples",
    "no_held_out_examples": "it has no test examples, and the shared model has trained on all others",
    "scarce_classes": "a model of its own could lose a class",
    "no_clear_gain": "no model of its own is clearly better",
    "worse_score": "a model of its own has a worse score, or loses a class",
    "out_of_time": "there was no time left to train another",
}


def find_personal_obstacle(spec: TaskSpec) -> str | None:
    """Return why a task cannot have personal models, as a sentence for the user, or None if it can."""
    # A trainer is a task's own training code, which replaces a compiled Keras model.
    if spec.trainer is not None:
        return f"task {spec.task} has its own trainer, and --personal is for Keras models and trees: leave it out"
    if spec.kind == "detection":
        return (
            f"task {spec.task} is a detector, and --personal is for classes, labels and numbers: leave it out, "
            "or use --strategy ditto"
        )
    return None
