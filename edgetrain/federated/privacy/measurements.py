"""Decide whether a private version may be measured without noise. This module does not import NumPy.

Such a result can reveal the examples, so the version's epsilon would no longer hold. A person can force it, and the
epsilon then lapses (`server/state/lapses.py`). Nothing automatic does.
"""

from typing import Final, Literal

from edgetrain.contracts import DataIndex, Manifest
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.privacy.origins import has_public_test

UNCOVERED: Final = "no epsilon would cover a measurement on the clients' examples"
#: What a measurement uses: the imported test set, the test sets of sites that all add noise, or any other of the
#: clients' examples, which may be those that were trained on.
Examples = Literal["imported", "noisy", "clients"]


def explain_uncovered(version: Manifest, examples: Examples, index: DataIndex) -> str | None:
    """Return why the version's epsilon would not cover a measurement; None if it would, or if it is not private."""
    if not version.lineage.is_private:
        return None
    if examples == "imported" and has_public_test(index):
        return None
    # An epsilon per example is about the training examples, and the imported test set has none of them.
    if not version.lineage.protects_clients and examples != "clients":
        return None
    return f"version {version.version} is private, and {UNCOVERED}"


def require_force(why: str | None, *, force: bool, instead: str) -> bool:
    """Return whether an epsilon has to lapse, given the result of `explain_uncovered`.

    Raises:
        InvalidRunInput: it would, and that is not forced. `instead` is what the user can do without the loss.
    """
    if why is not None and not force:
        raise InvalidRunInput(
            f"{why}: expected {instead}; or give up its epsilon for good with --force (`force` in a run's input)"
        )
    return why is not None
