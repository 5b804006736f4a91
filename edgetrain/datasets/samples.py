"""Choose and explain the labels of a task that is generated from a sample, for any kind of input.

A *sample* is a little data that shows the form of the owners' files, when the real data stay at sites or on devices. It
may lack some classes, so the user can name all of them with `--classes` (ADR 81).

`given` has the classes of `--classes`, and is empty without that option.
"""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from edgetrain import limits
from edgetrain.common.text.names import listed, merge_spellings
from edgetrain.common.text.option_words import option
from edgetrain.contracts import TaskOrigin
from edgetrain.datasets.class_layout import ClassFiles, Sorted, find_layout
from edgetrain.datasets.opening import Folder
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.tables.survey import Spread

#: A sample is read as the data of one client with this name.
OWNER: Final = "sample"
#: Labels have a long tail if there are enough of them, and their deviation exceeds this share of their mean.
#: That of a wave which touches 0 is 0.71.
MIN_TAIL_LABELS: Final = 20
MIN_TAIL_VARIATION: Final = 0.75


def choose_min_group(origin: TaskOrigin) -> int:
    """Return the fewest people whose value a task may take from its sample. One that is public has no secrets."""
    return 1 if origin.kind == "public" else limits.MIN_GROUP


def refuse_small_sample(names: str, *remedies: str) -> UsageError:
    """Return the error for a sample in which too few people have the numbers by which a network scales `names`."""
    options = ", or ".join([*remedies, f"{option('public')} if the sample is public or made up"])
    return UsageError(
        f"the model needs the scale of {names}, which the sample shows for fewer than {limits.MIN_GROUP} people, "
        f"and the task goes to all devices and sites: expected a larger sample, or {options}"
    )


def choose_classes(found: Sequence[str], given: Sequence[str]) -> tuple[str, ...]:
    """Return the classes of `--classes`, or else those `found` in a sample.

    Raises:
        UsageError: there are fewer than two, or the sample has one that the option lacks.
    """
    known = Classes(given)
    if given and (others := [name for name in found if known.number_of(name) is None]):
        raise UsageError(
            f"{option('classes')} lacks {listed(others)}, which the sample has: expected the names of all classes"
        )
    classes = tuple(given or found)
    if len(classes) <= 1:
        shown = f"only the class {classes[0]}" if classes else "no class"
        raise UsageError(f"the sample has {shown}: expected at least two, or {option('classes')} with the names of all")
    return classes


def explain_classes(classes: Sequence[str], given: Sequence[str]) -> str:
    """Return a sentence on where a task's classes come from, and on those that a sample may lack."""
    if given:
        return f"The classes are those of {option('classes')} ({listed(classes)})."
    return (
        f"It takes the sample's {len(classes)} classes ({listed(classes)}). "
        f"Examples of other classes will be skipped: if there are more, name all with {option('classes')}."
    )


def check_whole_labels(name: str, counts: Counter[str]) -> None:
    """Raise `UsageError` if a sample cannot show whether its whole numbers are classes or measurements.

    They are taken as classes if they are 0 and 1, or if each occurs more than once.

    Args:
        name: What the error calls the labels.
        counts: The number of rows with each label.
    """
    if {*counts} <= {"0", "1"} or min(counts.values()) > 1:
        return
    raise UsageError(
        f"{name} has whole numbers ({listed([*counts])}), and the sample is too small to show whether there are "
        f"others: expected {option('classes')} with all of them, or {option('learn', 'numbers')}"
    )


def list_class_files(folder: Folder, wanted: ClassFiles) -> tuple[tuple[str, ...], list[Sorted], list[str]]:
    """Return the classes for a sample of images or sounds, its files, and sentences about both.

    `folder` has the sample's path and the user's options, and `wanted` says which files to look for. Each `Sorted` is a
    file with its client, its class and its split. If the path is a single file, that has no class and no split, so
    `--classes` has to name the classes.

    Raises:
        DataFileInvalid: the files cannot be read.
        UsageError: the classes are unclear.
    """
    given = folder.options.classes
    if folder.path.is_file():
        if damage := wanted.find_damage(folder.path):
            raise DataFileInvalid(f"{folder.path} cannot be read: {damage}")
        classes = choose_classes((), given)
        return classes, [Sorted(folder.path, OWNER, "", None)], [explain_classes(classes, given)]
    known = Classes(given) if given else None
    layout = find_layout(folder.path, wanted, None, OWNER, known, options=folder.options.labels)
    # Labels that differ only in their spelling, such as in letter case, are one class.
    classes = choose_classes(merge_spellings(file.label for file in layout.files), given)
    return classes, layout.files, [explain_classes(classes, given), *layout.remarks.sentences()]


def distrust_lowest_label(numbers: Spread) -> Spread:
    """Return the statistics of a sample's labels, with a lowest one only if the sample shows that they end at 0.

    Temperatures from one summer are positive, too. But labels that crowd near 0 and have a long tail, as amounts and
    counts do, would include negative ones if they could.
    """
    mean, deviation = numbers.scale
    has_tail = numbers.count >= MIN_TAIL_LABELS and not numbers.is_constant and deviation > MIN_TAIL_VARIATION * mean
    return numbers if has_tail or numbers.is_mostly_zero else replace(numbers, low=-math.inf)
