"""Mark the fields of records that describe single examples, so that one function can remove them all.

A record may have a test image with its boxes, or the worst rows. These must not be where more people can read them, as
in a manifest that every device downloads (docs/adr/0069-single-examples.md).

A *record* is any `Contract`, the project's frozen pydantic model. The server calls `drop_examples` before it shows a
record to more readers, and `operating/erasure/` calls it to remove examples from stored records.
"""

from typing import Any, Final

from edgetrain.contracts.base import Contract

#: `Annotated[..., SINGLE_EXAMPLES]` marks a field with inputs, labels or answers of single examples.
#: The field needs an empty default, because `drop_examples` resets it to that.
SINGLE_EXAMPLES: Final = "single examples"


def drop_examples[Record: Contract](record: Record) -> Record:
    """Return a record in which every marked field has its default, at any depth."""
    fields = {}
    for name, field in type(record).model_fields.items():
        # Pydantic keeps the further arguments of `Annotated` in `metadata`.
        if SINGLE_EXAMPLES in field.metadata:
            fields[name] = field.get_default(call_default_factory=True)
        else:
            fields[name] = _drop_within(getattr(record, name))
    return record.model_copy(update=fields)


def _drop_within(value: Any) -> Any:
    """Apply `drop_examples` to the records in a field's value. Dicts and tuples are searched, and lists are not."""
    if isinstance(value, dict):
        return {name: _drop_within(item) for name, item in value.items()}
    if isinstance(value, tuple):
        return tuple(map(_drop_within, value))
    return drop_examples(value) if isinstance(value, Contract) else value
