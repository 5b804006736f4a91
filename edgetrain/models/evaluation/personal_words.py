"""Say in words which model each client ends up with after personalisation.

The *shared* model is the result of a run. In the *local step* (`edgetrain.models.personal`), each client compares it
with two kinds of personal model, and keeps the best. That `Choice` is `shared`; `continued`, the shared model adapted
to the client's examples; or `alone`, a model that was trained only on them.

A site's worker and simulations put these sentences into their notes, and reports into their table of baselines.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import listed
from edgetrain.contracts.personal_choice import KEPT_REASONS, Choice, KeptReason

#: What an owner has after each choice, as the rest of a sentence about it.
KEPT_MODELS: Final[Mapping[Choice, str]] = {
    "continued": "has a personal model, made from the shared one and its own examples",
    "alone": "has a personal model, trained only on its own examples",
    "shared": "keeps the shared model",
}


def describe_personal_model(owner: str, choice: Choice, reason: KeptReason | None, scarce: Sequence[str] = ()) -> str:
    """Return a sentence on which model one owner has, and one on its `scarce` classes.

    `owner` is the sentence's subject. `reason` says why the owner keeps the shared model, if that is known.
    """
    why = "" if reason is None else f", because {KEPT_REASONS[reason]}"
    sentence = f"{owner} {KEPT_MODELS[choice]}{why}."
    return " ".join(filter(None, [sentence, describe_scarce_classes(choice, scarce)]))


def describe_scarce_classes(choice: Choice, scarce: Sequence[str]) -> str:
    """Return a sentence that names the classes on which an owner cannot test a model, or "" if there are none."""
    if not scarce:
        return ""
    lack = f"It has too few examples to test a model on {listed(scarce)}"
    if choice == "shared":
        return f"{lack}."
    return f"{lack}, so its model keeps what the shared one knows of {'that class' if len(scarce) == 1 else 'these'}."


def describe_choices(counts: Mapping[Choice, int], names: Sequence[str] = (), noun: str = "client") -> str:
    """Return how many clients have a personal model, with their `names` if given, and how many keep the shared one.

    `counts` has the number of clients for each choice, and `noun` is the word for one client. An example of the result
    is "2 clients have a personal model (a, b), and 3 keep the shared one".
    """
    keeping = counts.get("shared", 0)
    personal = sum(counts.values()) - keeping
    if not personal:
        return f"{counted(keeping, noun)} {'keeps' if keeping == 1 else 'keep'} the shared model"
    words = f"{counted(personal, noun)} {'has' if personal == 1 else 'have'} a personal model"
    if names:
        words += f" ({listed(names)})"
    if keeping:
        words += f", and {keeping:,} {'keeps' if keeping == 1 else 'keep'} the shared one"
    return words
