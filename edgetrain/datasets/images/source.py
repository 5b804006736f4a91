"""Read images with classes or with boxes as clients' data."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from edgetrain.common.text.names import plain
from edgetrain.datasets.class_folders import find_class_growth
from edgetrain.datasets.class_layout import find_layout
from edgetrain.datasets.growth import Growth, merge_counts
from edgetrain.datasets.images.class_folders import IMAGE_FILES, ImageClassFolders
from edgetrain.datasets.labels.base import UnclearLabels
from edgetrain.datasets.opening import BOXES, Folder
from edgetrain.datasets.sources import ClientSource
from edgetrain.datasets.splits import Split
from edgetrain.tasks.base import Task

#: Makes `options.py` treat this kind's first format as folders of classes (see `SourceModule` in `opening.py`).
FILES: Final = IMAGE_FILES


def open_source(task: Task, folder: Folder) -> ClientSource:
    """Return the images in folders of classes, or those with annotations."""
    chosen = folder.format(task)
    options = folder.options
    if chosen not in BOXES:
        return ImageClassFolders(task, folder.path, options)
    from edgetrain.datasets.boxes.images import open_box_source

    return open_box_source(
        task if options.validates else task.changed(validation_share=0.0),
        partial(folder.open_annotated, chosen),
        options.hold_out,
        options.classes,
        has_share=options.has_share,
        owner=options.owner,
        decoded=options.decoded,
    )


def find_growth(task: Task, folder: Folder) -> Growth:
    """Return the classes of images or of boxes that the task lacks."""
    if (chosen := folder.format(task)) not in BOXES:
        return find_class_growth(task, folder, FILES)
    # A detector that takes its classes from the data gets new ones at the import, so its file needs no change.
    if task.kind != "detection" or task.takes_labels():
        return Growth()
    counts = folder.open_annotated(chosen, ()).objects_by_class
    known = {*map(plain, task.labels)}
    return Growth(merge_counts({name: count for name, count in counts.items() if plain(name) not in known}))


def count_examples(folder: Folder, tell: Callable[[Sequence[str]], None]) -> int:
    """Return the number of an owner's training images, and `tell` what was skipped."""
    if folder.formats()[0] in BOXES:  # which of them have annotations depends on the task's classes
        return max(1, len(folder.image_files))
    try:
        layout = find_layout(folder.path, FILES, None, folder.options.owner, options=folder.options.labels)
    except UnclearLabels:  # the task's classes will decide
        return len(folder.image_files)
    tell(layout.remarks.sentences())
    return sum(image.split is not Split.TEST for image in layout.files)
