"""A field for a fact that the API and the commands document under different names."""

from typing import Any, Final

from pydantic import Field

#: The key by which the schema of a field names the field that it repeats.
SAME_AS: Final = "x-same-as"


def same_as(name: str) -> Any:
    """Return a field that repeats the earlier field `name`. `model_copy` does not update it."""
    return Field(
        default_factory=lambda fields: fields.get(name),
        description=f"The same as `{name}`.",
        json_schema_extra={SAME_AS: name},
    )
