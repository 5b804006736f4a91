"""Read the array of an `.npz` file that names each example's source, such as `subject` (ADR 61)."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.datasets.holdout.ids import choose_by_name, read_ids
from edgetrain.datasets.holdout.sources import NO_SOURCES, Sources
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.tables.frames import convert_to_table
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.arrays.files import ArrayInvalid, open_npz


def choose_id_array(names: Mapping[Path, Sequence[str]], hold_out: HoldOut) -> str | None:
    """Return the array that the user has named, or else one that all files have and that is named like an id.

    Raises:
        DataFileInvalid: a file lacks the named one.
    """
    if hold_out.sources is None:
        first, *others = names.values()
        return None if hold_out.last else choose_by_name([one for one in first if all(one in file for file in others)])
    if hold_out.sources == NO_SOURCES:
        return None
    for path, arrays in names.items():
        if hold_out.sources not in arrays:
            raise DataFileInvalid(
                f"{path} has no array {hold_out.sources}: expected one for {option('sources')}, or {NO_SOURCES}; "
                f"found {listed(arrays)}"
            )
    return hold_out.sources


def read_id_array(path: Path, name: str, x: Array, hold_out: HoldOut) -> Sources | None:
    """Return the keys of a file's ids, or None if the array has none for the examples `x`.

    Raises:
        DataFileInvalid: it has none, although the user has named it.
    """
    try:
        with path.open("rb") as file, open_npz(file) as archive:
            ids = archive.read(name)
    except (OSError, ArrayInvalid) as error:
        problem = f"cannot be read ({error})"
    else:
        if x.ndim and x.dtype.kind in "fiub" and ids.shape in ((len(x),), (len(x), 1)):
            return read_ids(convert_to_table(str(path), {name: ids}), name, x)
        problem = f"has the shape {list(ids.shape)}"
    if hold_out.sources is None:
        return None
    raise DataFileInvalid(f"{path}: {name} {problem}: expected a number or a text for each example")
