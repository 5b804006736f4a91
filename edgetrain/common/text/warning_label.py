"""The label with which a warning begins. Warnings that are joined get it once."""

from typing import Final

WARNING: Final = "Warning: "


def has_label(sentence: str) -> bool:
    """Return whether a sentence is labelled as a warning."""
    return sentence.startswith(WARNING)


def remove_label(warning: str) -> str:
    """Return a warning's sentence without its label."""
    return warning.removeprefix(WARNING)
