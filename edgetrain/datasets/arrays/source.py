"""Read `.npz` files and LEAF's files as clients' data.

Each kind of input has a module with such functions, which callers find through
`edgetrain.datasets.opening.load_source_module`. A `Folder` is the user's data with the options for reading them, and
`folder.arrays` are its `.npz` files. LEAF is a benchmark for federated learning, whose data sets are JSON files.
"""

from collections.abc import Callable, Sequence

from edgetrain.datasets.arrays.client_files import NpzSource
from edgetrain.datasets.growth import Growth, find_array_growth
from edgetrain.datasets.opening import Folder
from edgetrain.datasets.sources import ClientSource
from edgetrain.tasks.base import Task


def open_source(task: Task, folder: Folder) -> ClientSource:
    """Return the reader that yields a folder's examples, client by client."""
    if folder.format(task) == "leaf":
        from edgetrain.datasets.arrays.leaf import LeafSource

        return LeafSource(task, folder.path)
    return NpzSource(task, folder.arrays, folder.options.hold_out, skips_new_classes=folder.options.skips_new_classes)


def find_growth(task: Task, folder: Folder) -> Growth:
    """Return the classes in `.npz` files that the task lacks. LEAF's files are not searched."""
    if folder.format(task) == "leaf":
        return Growth()
    files = map(folder.arrays.read, folder.arrays.names)
    return find_array_growth(task, (file[name] for file in files for name in ("y", "test_y") if name in file))


def count_examples(folder: Folder, tell: Callable[[Sequence[str]], None]) -> int:
    """Read and check a device's `.npz` files, and return the number of their training examples.

    `tell` receives sentences about the files that were skipped.
    """
    count = folder.arrays.load()
    tell(folder.arrays.folder.remarks().sentences())
    return count
