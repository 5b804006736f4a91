"""Read arrays for a prediction, from NumPy's files and from JSON.

Every model but a detector takes arrays, whatever other input it has, such as tables or images.
`models/inference/reading.py` and the SDK call these functions. A `ModelInterface` describes a version's input: `shape`
is that of one example, `x_range` has the smallest and the largest number allowed, and `columns` are set if it takes
rows of a table. An *instance* is one example as JSON gives it.
"""

import math
from typing import IO, Any

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.errors import InputInvalid
from edgetrain.inputs.arrays.examples import expected_number, first_outside
from edgetrain.inputs.arrays.files import MAGIC, ArrayInvalid, open_npz, read_npy
from edgetrain.inputs.arrays.spec import Arrays
from edgetrain.inputs.encoders import InputEncoder
from edgetrain.inputs.refusals import describe_expected_instance
from edgetrain.inputs.tables.positions import are_positions, name_by_position
from edgetrain.inputs.tables.table import Table

# The predictor takes the name `Encoder` from the module `encode` of a model's kind of input. The base class already
# encodes arrays, so they need no subclass.
Encoder = InputEncoder


def ensure_batch_axis(interface: ModelInterface, array: Array) -> Array | Table:
    """Return an array as [examples, ...], adding the first axis if it is a single example.

    If the model's columns are named by their positions, as in a task for tables that was made from arrays, the array is
    returned as a table with those names.
    """
    # The kinds "fiub" are NumPy's floats, signed and unsigned integers, and booleans.
    if array.ndim in (1, 2) and array.dtype.kind in "fiub" and are_positions(one.name for one in interface.columns):
        rows = np.atleast_2d(array).astype(np.float64)
        return Table("the array", "the array", tuple(name_by_position(rows.T)), [*rows.T], np.arange(len(rows)))
    # An array of one example's size whose first axis has the length 1 is taken to have its batch axis already.
    is_single = array.size == math.prod(interface.shape) and (array.ndim == 0 or len(array) != 1)
    return array[None] if is_single or not array.ndim else array


def load_array(file: IO[bytes], where: str) -> Array:
    """Load an `.npy` file, or from an `.npz` file its only array or the one named x.

    `where` names the file in messages.

    Raises:
        InputInvalid: the file cannot be read, or it is unclear which of its arrays is meant.
    """
    # The first bytes show the format, whatever the name of the file.
    is_npy = file.read(len(MAGIC)) == MAGIC
    file.seek(0)
    try:
        if is_npy:
            return read_npy(file)
        with open_npz(file) as archive:
            names = [name for name in archive.names if name in ("x", "X")] or archive.names
            if len(names) == 1:
                return archive.read(names[0])
    except ArrayInvalid as error:
        raise InputInvalid(
            f"{where} cannot be read ({error}): expected an array of numbers that NumPy has saved"
        ) from error
    raise InputInvalid(f"{where} has the arrays {listed(names) or '(none)'}: expected one named x")


def parse_numbers(interface: ModelInterface, instance: Any, row: str) -> Array:
    """Convert a nested or flat list into a float32 example, checking its shape and range.

    `row` names the instance in messages.

    Raises:
        InputInvalid: it has something other than numbers, another shape, or a number outside the model's range.
    """
    shape = interface.shape
    # `wanted` is for the messages. A list was meant as an array, so they describe that. Otherwise they describe the
    # model's own kind of input.
    if isinstance(instance, list):
        wanted = Arrays().describe_instance(interface)
    else:
        wanted = describe_expected_instance(interface)
    # This check comes before NumPy, which would store every number as a text as long as the longest one.
    if _has_text(instance):
        raise InputInvalid(f"{row} has something that is not a number: expected {wanted}")
    try:
        array = np.asarray(instance)
    except ValueError as error:
        raise InputInvalid(f"{row} has lists of different lengths: expected {wanted}") from error
    if array.dtype.kind not in "fiub":
        raise InputInvalid(f"{row} has something that is not a number: expected {wanted}")
    # Axes of length 1 are ignored, and a flat list of the right size is accepted, too.
    given_sides, model_sides = ([side for side in sides if side != 1] for sides in (array.shape, shape))
    if given_sides not in (model_sides, [math.prod(shape)]):
        raise InputInvalid(f"{row} has the shape {[*array.shape]}: expected {wanted}")
    with np.errstate(over="ignore"):  # values too large for float32 become infinite and are refused
        example = array.astype(np.float32).reshape(shape)
    # `wrong` is a pair: the index of the example, always 0 here, and the flat index of its first number outside the
    # range.
    if (wrong := first_outside(example[None], interface.x_range)) is not None:
        raise InputInvalid(
            f"{row}: number {wrong[1]} is {array.flat[wrong[1]]:g}: expected {expected_number(interface.x_range)}"
        )
    return example


def _has_text(instance: Any) -> bool:
    """Return whether there is a text at any depth of nested lists."""
    # The lists are searched one depth at a time, without recursion.
    level = [instance]
    while level:
        kinds = {*map(type, level)}
        if str in kinds:
            return True
        level = [item for one in level if isinstance(one, list) for item in one] if list in kinds else []
    return False
