"""Check and add the unmasked updates of a *learner*, such as boosted trees.

Such an update is a vector of sums over a client's examples, as one tensor of int32 or int64. It needs no weighting or
rounding, and is small enough to be read whole.

`max_term` is the largest magnitude that one example can add to a sum. It depends on the learner.
"""

from collections.abc import Sequence
from functools import partial

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts.learners import SUMS
from edgetrain.errors import UpdateOutOfBounds
from edgetrain.federated.headers import TensorLayout, check_tensors, read_header
from edgetrain.federated.sums.aggregation import Sink, TileSum, Update, UpdateRules, open_updates
from edgetrain.federated.weights import DTYPES


def find_largest_magnitude(sums: Array) -> int:
    """Return the largest absolute value. NumPy's `abs` would leave the smallest integer negative."""
    return max(int(sums.max()), -int(sums.min()))


def check_sums(sums: Array, examples: int, max_term: int, *, client: str) -> None:
    """Raise `UpdateOutOfBounds` unless this many examples, each adding at most `max_term`, can have these sums."""
    if (largest := find_largest_magnitude(sums)) > examples * max_term:
        raise UpdateOutOfBounds(
            f"a sum has the magnitude {largest}: expected at most {max_term} for each of {examples} examples",
            client=client,
        )


def add_integers(
    updates: Sequence[Update], rules: UpdateRules, max_term: int, sink: Sink | None, ahead: int
) -> TileSum:
    """Write the total of the valid updates to `sink`, as raw little-endian int64.

    Args:
        updates: The updates of one tile.
        rules: What an update is checked against: its tensor, and the limit on its examples.
        max_term: The most that one example can add to a sum.
        sink: Gets the total. With None, the updates are only checked.
        ahead: How many headers are read at once; at least one is.

    Returns:
        The accepted clients with their number of examples, and an error for each refused update.
    """
    opened, refused = open_updates(updates, rules.number_format, partial(_open, rules), max(1, ahead))
    # For a learner, `specs` has only one tensor: the sums.
    total = np.zeros(rules.specs[0].size, "<i8")
    accepted = []
    for update, tensor in opened:
        sums = np.empty(len(total), DTYPES[tensor.dtype])
        update.source.read_into(tensor.begin, sums.data.cast("B"))
        try:
            check_sums(sums, update.num_examples, max_term, client=update.client)
        except UpdateOutOfBounds as error:
            refused.append(error)
            continue
        total += sums
        accepted.append(update)
    if sink is not None:
        sink.write(total.data.cast("B"))
    examples = sum(update.num_examples for update in accepted)
    # The first field is the divisor of a mean of updates, which here is also the number of examples.
    return TileSum(examples, examples, tuple(update.client for update in accepted), tuple(refused))


def _open(rules: UpdateRules, update: Update) -> tuple[Update, TensorLayout]:
    """Check an update's header, and return the update with the position of its only tensor."""
    header = read_header(update.source, client=update.client)
    (wanted,) = rules.specs
    # A client sends int32 if all its sums fit into that.
    if any((tensor.name, tensor.dtype) == (SUMS, "I32") for tensor in header.tensors):
        wanted = wanted.model_copy(update={"dtype": "int32"})
    check_tensors(header, [wanted], client=update.client)
    # This is the caller's further check of the header, which raises an error to refuse the update.
    if rules.admit is not None:
        rules.admit(header, update)
    return update, header.tensors[0]
