"""Read images with classes or with boxes as clients' data.

Each kind of input has a `source.py` with these functions, which callers get from `load_source_module` (see
`SourceModule` in `datasets/opening.py`). A `Folder` is the user's files with the options for reading them. Its *format*
is either images with one class each, or one of `BOXES`: COCO, Pascal VOC or YOLO. A `ClientSource` provides the
examples by client. An *owner* is a site or a device, all of whose files belong to one client.
"""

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
        # A share of 0 keeps the source from holding out validation images.
        task if options.validates else task.changed(validation_share=0.0),
        # `open_box_source` calls this with the classes to read.
        partial(folder.open_annotated, chosen),
        options.hold_out,
        options.classes,
        has_share=options.has_share,
        owner=options.owner,
        decoded=options.decoded,
    )


def find_growth(task: Task, folder: Folder) -> Growth:
    """Return the data's classes that the task lacks, with their counts, for `edgetrain tasks update`."""
    if (chosen := folder.format(task)) not in BOXES:
        return find_class_growth(task, folder, FILES)
    # A detector that takes its classes from the data gets new ones at the import, so its file needs no change.
    if task.kind != "detection" or task.takes_labels():
        return Growth()
    # Without given classes, the annotations define them. `plain` makes the comparison ignore case and spacing.
    counts = folder.open_annotated(chosen, ()).objects_by_class
    known = {*map(plain, task.labels)}
    return Growth(merge_counts({name: count for name, count in counts.items() if plain(name) not in known}))


def count_examples(folder: Folder, tell: Callable[[Sequence[str]], None]) -> int:
    """Return the number of an owner's training images, and call `tell` with sentences about skipped files.

    A device checks its data with this before it knows the task. If the count depends on the task, all images count.
    """
    if folder.formats()[0] in BOXES:  # which of them have annotations depends on the task's classes
        return max(1, len(folder.image_files))
    try:
        # The layout gives each file its class and its split. None: the files are not divided among clients.
        layout = find_layout(folder.path, FILES, None, folder.options.owner, options=folder.options.labels)
    except UnclearLabels:  # the labels can be read in several ways, and the task's classes will decide
        return len(folder.image_files)
    tell(layout.remarks.sentences())
    return sum(image.split is not Split.TEST for image in layout.files)
