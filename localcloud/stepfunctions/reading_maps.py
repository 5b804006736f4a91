"""Parse and validate a Map state, inline or distributed, in the JSON definition of a Step Functions state machine.

`Fields` wraps one JSON object of the definition. Its methods, including `wrong`, record problems and do not raise, so
parsing continues and reports all of them. `done` records a problem for each field that was not read. A method that ends
in `_or_path` also accepts the field's variant with the suffix `Path`.
"""

import re
import uuid
from collections.abc import Callable
from typing import Any, Final

from localcloud import limits
from localcloud.stepfunctions.definition import DistributedMap, Flow, Map
from localcloud.stepfunctions.paths import Path
from localcloud.stepfunctions.reading import WHOLE, Fields
from localcloud.stepfunctions.reading_items import read_batcher, read_reader

#: Characters that AWS rejects in a label: white space, brackets, wildcards, other special and control characters.
_NOT_IN_LABELS: Final = re.compile(r"[\s<>{}\[\]?*\"#%\\^|~`$&,;:/\x00-\x1f\x7f-\x9f]")
# An arbitrary, fixed namespace, so that the same state's name always gives the same derived label.
_LABELS: Final = uuid.UUID("6f0d2c0e-53c3-4a57-8df0-9f0f2f1ff9f1")


def read_map(fields: Fields, working: dict[str, Any], read_flow: Callable[[Fields], Flow]) -> Map:
    """Return the Map that `fields` defines.

    `working` has the constructor's arguments that all states with a result share, such as `name`, already parsed.
    `read_flow` parses the *processor*, the nested states that run for each item.
    """
    # `Iterator` and `Parameters` are the older names of `ItemProcessor` and `ItemSelector`.
    fields.at_most_one("ItemProcessor", "Iterator")
    fields.at_most_one("ItemSelector", "Parameters")
    processor_field = "Iterator" if "Iterator" in fields else "ItemProcessor"
    fields.required(processor_field)
    processor = fields.inner(processor_field)
    distributed = _is_distributed(processor)
    common: dict[str, Any] = {
        **working,
        "processor": read_flow(processor),
        # `WHOLE` is the path `$`. A `max_concurrency` of 0 means that there is no limit.
        "items_path": fields.given_path("ItemsPath") or WHOLE,
        "item_selector": fields.template("ItemSelector") or fields.template("Parameters"),
        "max_concurrency": fields.whole_or_path("MaxConcurrency") or 0,
    }
    if not distributed:
        return Map(**common)
    fields.at_most_one("ItemReader", "ItemsPath")
    return DistributedMap(
        **common,
        label=_label(fields, working["name"]),
        reader=read_reader(fields.inner("ItemReader")) if "ItemReader" in fields else None,
        batcher=read_batcher(fields.inner("ItemBatcher")) if "ItemBatcher" in fields else None,
        tolerated_count=fields.whole_or_path("ToleratedFailureCount"),
        tolerated_percentage=_percentage(fields),
    )


def _is_distributed(processor: Fields) -> bool:
    """Validate the `ProcessorConfig`, and return whether each item runs as a separate execution."""
    if "ProcessorConfig" not in processor:
        return False
    config = processor.inner("ProcessorConfig")
    mode = config.raw("Mode", "INLINE")
    execution_type = config.raw("ExecutionType")
    if mode not in ("INLINE", "DISTRIBUTED"):
        config.wrong("Mode", "Expected INLINE or DISTRIBUTED")
    if mode == "DISTRIBUTED" and execution_type != "STANDARD":
        config.wrong("ExecutionType", "Only STANDARD is supported", "NOT_SUPPORTED")
    if mode == "INLINE" and execution_type is not None:
        config.wrong("ExecutionType", "An inline map has no ExecutionType")
    config.done()
    return bool(mode == "DISTRIBUTED")


def _percentage(fields: Fields) -> float | Path | None:
    """Return the percentage of items that may fail, the JSONPath to it, or None if neither is given."""
    fields.at_most_one("ToleratedFailurePercentage", "ToleratedFailurePercentagePath")
    value = fields.number("ToleratedFailurePercentage", least=0, most=100)
    return value if value is not None else fields.given_path("ToleratedFailurePercentagePath")


def _label(fields: Fields, state: str) -> str:
    """Return the label, which is part of the ARNs of the items' executions, or derive one from the state's name."""
    label = fields.text("Label")
    if label is None:
        return str(uuid.uuid5(_LABELS, state))
    if not label:
        fields.wrong("Label", "Label cannot be empty")
    if len(label) > limits.MAP_LABEL_CHARACTERS:
        fields.wrong("Label", f"Label cannot exceed {limits.MAP_LABEL_CHARACTERS} characters")
    wrong = _NOT_IN_LABELS.search(label)
    if wrong:
        fields.wrong("Label", f"Label contains invalid character: {wrong[0]!r}")
    return label
