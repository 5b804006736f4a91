"""Compare the names of folders with a task's classes.

Names are compared in their `plain` form, which ignores letter case, extra spaces and the Unicode form. A folder may
also give its class by number; `Classes.number_of` returns None for a name that matches no class.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import Final

from edgetrain.common.text.names import plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.classes import Classes

SPELLING: Final = "whose class has another letter case, spacing or Unicode form elsewhere"
KEPT_APART: Final = "Classes that differ only in spelling, and stay apart because the task's labels have each of them"


def note_spellings(labels: Iterable[str], classes: Classes, remarks: Remarks, noun: str) -> None:
    """Add remarks about labels that differ from each other only in letter case, spacing or Unicode form.

    Args:
        labels: The label of each file.
        classes: The task's classes.
        remarks: Receives the remarks.
        noun: What messages call the files, such as `images`.
    """
    counts = Counter(labels)
    spellings = Counter(map(plain, counts))
    in_task = Counter(map(plain, classes.names))
    for label, count in counts.items():
        if spellings[plain(label)] == 1 or (number := classes.number_of(label)) is None:
            continue
        if in_task[plain(label)] > 1:
            remarks.name(KEPT_APART, repr(label))
        elif classes.names and label != classes.names[number]:
            remarks.add(f"{noun.capitalize()} {SPELLING}", f"{label!r} is read as {classes.names[number]!r}", count)


def are_classes_second(folder: Path, places: Collection[Sequence[str]], classes: Classes) -> bool:
    """Return whether the layout is `CLIENT/CLASS/`, and not `CLASS/` with subfolders.

    The level whose folders match the task's classes better has the classes. A class's name counts for more than its
    number, because clients are often numbered.

    Args:
        folder: The top folder, for the error.
        places: For each folder that has files, the parts of its path below `folder`.
        classes: The task's classes.

    Raises:
        DataFileInvalid: both layouts fit, and give a file different classes.
    """
    names = {*map(plain, classes.names)}
    # The names of the folders at the first and at the second level. Their scores compare as tuples, so a class's name
    # outweighs the count.
    first, second = ({place[depth] for place in places if len(place) > depth} for depth in (0, 1))
    with_files = {place[0] for place in places if len(place) == 1}

    def score(level: set[str]) -> tuple[bool, bool]:
        """Return whether any folder has a class's name, and whether most are classes."""
        known = sum(classes.number_of(name) is not None for name in level)
        return not names.isdisjoint(map(plain, level)), 2 * known > len(level)

    if not any(score(second)) or score(second) < score(first):
        return False
    if score(second) > score(first) or None in map(classes.number_of, first):
        return names.isdisjoint(map(plain, with_files))  # or else these files would be lost
    # Both levels fit equally well. That matters only if the two folders of a file give different classes. If every
    # first folder has files of its own, the first folders are the classes.
    unclear = [place[:2] for place in places if len({*map(classes.number_of, place[:2])}) > 1]
    if unclear and with_files != first:
        raise DataFileInvalid(
            f"{folder}: {min(map('/'.join, unclear))} may be CLIENT/CLASS, or a class with a subfolder: "
            "rename the folders that are not classes, as in client-0 or batch-0"
        )
    return False
