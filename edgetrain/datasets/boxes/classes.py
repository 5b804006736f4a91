"""Map the categories of a data set with boxes to a detector's classes.

A *category* is what the annotation file lists, and a *class* is what the model predicts. Either the categories define
the classes (`own_classes`), or the task has its own, which are matched by name (`match_categories`).

`AnnotatedFolder` calls both for COCO, Pascal VOC and YOLO. A category's `group` is COCO's supercategory, or None if the
file names none. An *object* is one annotated box. `remarks` collect what an import leaves out, for its closing notes.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.coco_file import Category
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.classes import Classes, note_other_classes

#: The names that annotation tools give to a category that is not a class.
NOTHING: Final = frozenset({"background", "ignore"})
NO_CLASS: Final = "Skipped categories without annotations that are not classes"

#: [categories]: the position of each category's class among the classes, or -1 for none.
Numbers = npt.NDArray[np.int32]


def own_classes(
    categories: Sequence[Category], used: npt.NDArray[np.bool_], remarks: Remarks
) -> tuple[tuple[str, ...], Numbers]:
    """Return the names of the classes, in the order of the categories, and each category's class (-1: none).

    Some programs list the name of the whole data set, or of the background, as a category.
    Two categories with the same name are one class. `used` says for each category whether it has any object.

    Raises:
        DataFileInvalid: two categories of different groups have the same name.
    """
    # The members of each supercategory. Roboflow's project is one, and may have a member with its own name.
    members = defaultdict[str | None, set[Category]](set)
    for category in categories:
        members[category.group].add(category)
    numbers = np.full(len(categories), -1, np.int32)
    classes: dict[str, Category] = {}
    skipped = []
    for place, category in enumerate(categories):
        # A category that is its own supercategory does not make it one.
        has_members = bool(members[category.name] - {category})
        is_group = has_members or category.name.strip("_").lower() in NOTHING
        # Such a category is skipped only if it has no objects and its file has supercategories. Pascal VOC and YOLO
        # have none, so all their classes stay.
        if not used[place] and category.group is not None and is_group:
            skipped.append(category.name)
            continue
        first = classes.setdefault(category.name, category)
        if first.group != category.group:
            raise DataFileInvalid(
                f"two categories are named {category.name!r}, in {first.group!r} and in {category.group!r}: "
                "expected different names"
            )
        numbers[place] = list(classes).index(category.name)
    for name in skipped:
        if name not in classes:  # otherwise the note would seem to be about that class
            remarks.add(NO_CLASS, name)
    return tuple(classes), numbers


def match_categories(
    names: Sequence[str], categories: Sequence[Category], counts: npt.NDArray[np.int64], remarks: Remarks
) -> Numbers:
    """Return each category's class in the task, found by name (-1: the task has no such class).

    `names` are the task's classes, and `counts` has each category's number of objects. Names are compared in their
    `plain` form, which ignores letter case and extra spaces. Objects of other categories are noted as skipped.

    Raises:
        DataFileInvalid: no object belongs to a class of the task.
    """
    known = Classes(names)
    numbers = [known.number_of(category.name) for category in categories]
    # `number_of` also takes a number as a class's position. But a category named 1 may be the first or the second
    # class, so only equal names count.
    same = [n is not None and plain(names[n]) == plain(c.name) for n, c in zip(numbers, categories, strict=True)]
    numbers = [number if is_same else None for number, is_same in zip(numbers, same, strict=True)]
    skipped = Counter[str]()
    for category, number, count in zip(categories, numbers, counts.tolist(), strict=True):
        if number is None and count:
            skipped[category.name] += count
    note_other_classes(skipped, remarks, "objects")
    if not any(number is not None and count for number, count in zip(numbers, counts.tolist(), strict=True)):
        called = listed([category.name for category in categories])
        raise DataFileInvalid(f"its categories are {called}: expected some of the task's classes {listed(names)}")
    return np.array([-1 if number is None else number for number in numbers], np.int32)
