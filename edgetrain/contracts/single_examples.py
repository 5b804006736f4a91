"""Mark the fields of records that describe single examples, so that one function can remove them all.

A record may have a test image with its boxes, or the worst rows. These must not be where more people can read them, as
in a manifest that every device downloads (docs/adr/0069-single-examples.md).
"""

from typing import Any, Final, TypeVar

from edgetrain.contracts.base import Contract

#: `Annotated[..., SINGLE_EXAMPLES]` marks a field with inputs, labels or answers of single examples.
#: It needs an empty default.
SINGLE_EXAMPLES: Final = "single examples"

Record = TypeVar("Record", bound=Contract)


def drop_examples(record: Record) -> Record:
    """Return a record in which every marked field has its default, at any depth."""
    fields = {}
    for name, field in type(record).model_fields.items():
        if SINGLE_EXAMPLES in field.metadata:
            fields[name] = field.get_default(call_default_factory=True)
        else:
            fields[name] = _drop_within(getattr(record, name))
    return record.model_copy(update=fields)


def _drop_within(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _drop_within(item) for name, item in value.items()}
    if isinstance(value, tuple):
        return tuple(map(_drop_within, value))
    return drop_examples(value) if isinstance(value, Contract) else value
