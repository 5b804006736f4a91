"""Keep a command's output on one screen, by joining its notes."""

from collections.abc import Iterable
from typing import Final

from edgetrain.common.text.option_words import option
from edgetrain.common.text.printable import shortened

#: The most lines of one list of notes, and also the most notes of one kind in a line.
MAX_NOTES: Final = 5


class Detail(str):
    """A note that is printed only with `--verbose`. A program that passes its own function for notes gets it too."""

    __slots__ = ()


def condense(notes: Iterable[str], prefix: str = "") -> list[str]:
    """Return the notes without repeats, in at most `MAX_NOTES` lines that each begin with the `prefix`.

    If there are too many, notes that begin with the same two words share a line, and then the last lines are joined.
    Such a group shows its first `MAX_NOTES` notes, with very long ones cut. Its other notes follow after all lines,
    each as a `Detail`.
    """
    groups = [[note] for note in dict.fromkeys(notes)]
    if len(groups) > MAX_NOTES:
        by_beginning: dict[tuple[str, ...], list[str]] = {}
        for (note,) in groups:
            by_beginning.setdefault(tuple(note.split()[:2]), []).append(note)
        groups = [*by_beginning.values()]
    lines = [*map(_summarise, groups)]
    if len(lines) > MAX_NOTES:
        lines[MAX_NOTES - 1 :] = [_join(lines[MAX_NOTES - 1 :])]
    details = [Detail(prefix + note) for group in groups for note in group[MAX_NOTES:]]
    return [*(prefix + line for line in lines), *details]


def _summarise(notes: list[str]) -> str:
    shown = [*map(shortened, notes[:MAX_NOTES])]
    if more := len(notes) - len(shown):
        shown.append(f"{option('verbose')} lists {more:,} more.")
    return _join(shown)


def _join(sentences: list[str]) -> str:
    return " ".join([*(f"{sentence.removesuffix('.')}." for sentence in sentences[:-1]), sentences[-1]])
