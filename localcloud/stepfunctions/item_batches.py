"""ItemBatcher: group the items of a Distributed Map for its child executions."""

from dataclasses import dataclass
from typing import Any

from localcloud import limits
from localcloud.stepfunctions import definition
from localcloud.stepfunctions.documents import Document, to_text
from localcloud.stepfunctions.failures import DATA_LIMIT_EXCEEDED, RUNTIME, EvaluationFailed, StateFailed
from localcloud.stepfunctions.steps import Step


@dataclass(frozen=True)
class Batch:
    """The input of a child execution, and its number of items."""

    given: Document
    items: int


def batches(step: Step[Any], batcher: definition.ItemBatcher, data: Any, items: list[Any]) -> list[Batch]:
    """Group the items, in order, into as few batches as the limits allow.

    `step` is the entered Map state, and `data` is its input, to which the batcher's paths refer. `batcher.common` is
    the template of the field BatchInput, which every batch gets.

    Raises:
        StateFailed: a single item exceeds the maximum size of a batch.
        EvaluationFailed: a number or the common input is invalid.
    """
    count = _read_limit(step, "MaxItemsPerBatchPath", batcher.most_items, data) or len(items)
    size = _read_limit(step, "MaxInputBytesPerBatchPath", batcher.most_bytes, data, limits.STATE_PAYLOAD_BYTES)
    size = size or limits.STATE_PAYLOAD_BYTES
    common = {} if batcher.common is None else {"BatchInput": batcher.common.fill(data, step.context)}
    # `empty` is the size in bytes of a batch without items, and `used` that of the current batch.
    empty = len(to_text({**common, "Items": []}).encode())
    groups: list[list[Any]] = []
    used = 0
    for item in items:
        length = len(to_text(item).encode())
        if empty + length > size:
            raise StateFailed(
                DATA_LIMIT_EXCEEDED, f"An item of {length} bytes does not fit into a batch of {size} bytes."
            )
        if not groups or len(groups[-1]) >= count or used + 1 + length > size:
            groups.append([])
            used = empty - 1  # each item counts with a comma, which the first one does not have
        groups[-1].append(item)
        used += 1 + length
    return [Batch(Document({**common, "Items": group}), len(group)) for group in groups]


def _read_limit(step: Step[Any], field: str, value: Any, data: Any, limit: int = limits.STATE_SECONDS) -> int | None:
    """Return a limit of the batcher, or None if it is not set.

    `value` is an integer, a path into `data`, or None. A number from a path may be at most `limit`, and `field` names
    that path in errors.
    """
    # The default limit is not a duration here: it bounds every integer in a definition that has no limit of its own.
    most = step.whole(field, value, data, limit)
    if most is not None and most < 1:
        raise EvaluationFailed(RUNTIME, f"The {field} field must refer to a positive integer, but it is {most}.")
    return most
