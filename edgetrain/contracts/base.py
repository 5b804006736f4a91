"""The base class of all messages and stored records, and the types of fields that many of them share.

A contract refuses unknown fields. `optional` and `exclude_if` leave a field out of the JSON while it has its default,
so a client that does not know the field can read the message, and a stored file keeps its checksum.
"""

import inspect
from typing import Annotated, Any, Final, Literal

from pydantic import BaseModel, ConfigDict, Field, PlainSerializer, PlainValidator

from edgetrain import limits
from edgetrain.ids import ID_PATTERN

#: Pass this as pydantic's validation context for the input of a new run. Validators apply some rules only then, because
#: stored runs may have values that are no longer valid for new ones.
NEW_INPUT: Final = {"input": "new"}
Sha256 = Annotated[str, Field(pattern=r"^[0-9a-f]{64}$")]
Identifier = Annotated[str, Field(pattern=ID_PATTERN)]
RoundNumber = Annotated[int, Field(ge=1, le=limits.MAX_ROUNDS)]

#: Stands for `live`, the version that is being served, in a parsed input. Starting the run or training replaces it with
#: that version's number, so no record contains it.
LIVE_VERSION: Final = -1
_VersionInJson = Annotated[int, Field(ge=1)] | Literal["live"]


def _parse_version(value: Any) -> int:
    if value == "live":
        return LIVE_VERSION
    # `isinstance` would accept True as version 1.
    if type(value) is not int or value < 1:
        raise ValueError("expected a version's number, which is 1 or more, or live")
    return value


# A version's number, or `live`. In Python it is always an int, with `LIVE_VERSION` for `live`.
VersionOrLive = Annotated[
    int,
    PlainValidator(_parse_version, json_schema_input_type=_VersionInJson),
    PlainSerializer(lambda version: "live" if version == LIVE_VERSION else version, return_type=_VersionInJson),
]


def optional(description: str | None = None, **bounds: Any) -> Any:
    """Return a field that defaults to None, and is then left out of the JSON. `bounds` go to pydantic's `Field`."""
    return Field(default=None, exclude_if=lambda value: value is None, description=description, **bounds)


class _SignatureOnDemand:
    """Builds a contract when `help` or `inspect` asks for its signature.

    A contract that has not been used yet has no signature of its own (`defer_build`). Building it makes pydantic
    replace this attribute with the real one.
    """

    def __get__(self, instance: object, owner: type[BaseModel]) -> inspect.Signature:
        if instance is not None:
            raise AttributeError("__signature__")
        owner.model_rebuild()
        return inspect.signature(owner)


class Contract(BaseModel):
    """Base of all messages."""

    # A process uses few of the contracts, so each is built on first use. That is thread-safe since Pydantic 2.14.
    model_config = ConfigDict(frozen=True, extra="forbid", allow_inf_nan=False, defer_build=True)

    @classmethod
    def __pydantic_init_subclass__(cls, **options: Any) -> None:
        super().__pydantic_init_subclass__(**options)
        # A class is incomplete while `defer_build` has put off building it.
        if not cls.__pydantic_complete__:
            cls.__signature__ = _SignatureOnDemand()  # type: ignore[assignment]


# A document is a result for users and their scripts, such as the output of `--json`.
class Document(Contract):
    """Base class of all documents. Every field is printed, including null ones, and is required in the schema."""

    model_config = ConfigDict(json_schema_serialization_defaults_required=True)


class FileEntry(Contract):
    """A stored file and its expected checksum."""

    name: str
    key: str
    sha256: Sha256
    size: int = Field(ge=0)


def build_contracts(base: type[Contract] = Contract) -> None:
    """Build all contracts that have been imported, instead of each on its first use.

    A process calls this before it forks, so that the forks do not each build their own.
    """
    for contract in base.__subclasses__():
        contract.model_rebuild()
        build_contracts(contract)
