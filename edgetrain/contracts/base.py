"""The base of all messages."""

from typing import Annotated, Any

from pydantic import BaseModel, ConfigDict, Field

from edgetrain import limits
from edgetrain.keys import ID_PATTERN

Sha256 = Annotated[str, Field(pattern=r"^[0-9a-f]{64}$")]
Identifier = Annotated[str, Field(pattern=ID_PATTERN)]
RoundNumber = Annotated[int, Field(ge=1, le=limits.MAX_ROUNDS)]


def optional(description: str | None = None, **bounds: Any) -> Any:
    """Return a field that JSON has only if it is set."""
    return Field(default=None, exclude_if=lambda value: value is None, description=description, **bounds)


class Contract(BaseModel):
    """Base of all messages."""

    model_config = ConfigDict(frozen=True, extra="forbid", allow_inf_nan=False)


class Document(Contract):
    """Base class of all documents. Every field is printed, including null ones, and is required in the schema."""

    model_config = ConfigDict(json_schema_serialization_defaults_required=True)


class FileEntry(Contract):
    """A stored file and its expected checksum."""

    name: str
    key: str
    sha256: Sha256
    size: int = Field(ge=0)
