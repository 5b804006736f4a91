"""Read `.npz` files and LEAF's files as clients' data."""

from collections.abc import Callable, Sequence

from edgetrain.datasets.arrays.client_files import NpzSource
from edgetrain.datasets.growth import Growth, find_array_growth
from edgetrain.datasets.opening import Folder
from edgetrain.datasets.sources import ClientSource
from edgetrain.tasks.base import Task


def open_source(task: Task, folder: Folder) -> ClientSource:
    """Return the arrays in a folder."""
    if folder.format(task) == "leaf":
        from edgetrain.datasets.arrays.leaf import LeafSource

        return LeafSource(task, folder.path)
    return NpzSource(task, folder.arrays, folder.options.hold_out, skips_new_classes=folder.options.skips_new_classes)


def find_growth(task: Task, folder: Folder) -> Growth:
    """Return the classes in `.npz` files that the task lacks."""
    if folder.format(task) == "leaf":
        return Growth()
    files = map(folder.arrays.read, folder.arrays.names)
    return find_array_growth(task, (file[name] for file in files for name in ("y", "test_y") if name in file))


def count_examples(folder: Folder, tell: Callable[[Sequence[str]], None]) -> int:
    """Return the number of an owner's examples, and `tell` what was skipped."""
    count = folder.arrays.load()
    tell(folder.arrays.folder.remarks().sentences())
    return count
