"""Say which models the clients have kept in the local step."""

from collections.abc import Mapping
from typing import Final

from edgetrain.contracts.personal_choice import KEPT_REASONS, Choice, KeptReason

KEPT_MODELS: Final[Mapping[Choice, str]] = {
    "continued": "the shared model with further training",
    "alone": "a model trained alone",
    "shared": "the shared model",
}


def describe_personal_model(owner: str, choice: Choice, reason: KeptReason | None) -> str:
    """Return a sentence on what one owner keeps."""
    why = "" if reason is None else f", because {KEPT_REASONS[reason]}"
    return f"{owner} keeps {KEPT_MODELS[choice]}{why}."


def describe_choices(counts: Mapping[Choice, int]) -> str:
    """Return how many clients keep each kind of model, such as "3 keep a model trained alone, and 1 the shared model"."""
    kept = [(counts[choice], words) for choice, words in KEPT_MODELS.items() if counts.get(choice)]
    (count, words), *others = kept
    parts = [
        f"{count:,} {'keeps' if count == 1 else 'keep'} {words}",
        *(f"{count:,} {words}" for count, words in others),
    ]
    return f"{', '.join(parts[:-1])}, and {parts[-1]}" if others else parts[0]
