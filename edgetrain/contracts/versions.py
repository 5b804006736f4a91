"""The records of a published version: its manifest, who may download it, and whether it is live.

A stored manifest is hashed and signed. A parsed one may give other bytes, so no hash or signature is taken of those.

A *trainer* is a task's own training code.
"""

import json
from typing import Annotated, Any, Final

from pydantic import (
    Field,
    TypeAdapter,
    ValidationInfo,
    ValidatorFunctionWrapHandler,
    WithJsonSchema,
    field_validator,
    model_validator,
)

from edgetrain import keys
from edgetrain.contracts.base import Contract, FileEntry, Identifier, Sha256
from edgetrain.contracts.lineage import Lineage
from edgetrain.migrations.records.manifests import read_manifest

#: It rises only if a device would run a version wrongly without understanding the change.
MANIFEST_FORMAT: Final = 1
#: A device passes this as pydantic's validation context. Its cloud may be newer, so it skips what it does not know of a
#: lineage. All other programs refuse that, because they would lose it in a version that they derive.
ON_DEVICE: Final = {"reader": "device"}


class GoldenTest(Contract):
    """The expected detections in a test image among a version's files, with which devices test it before use.

    Rows [class, score, xmin, ymin, xmax, ymax]. A score may be off by `score_tolerance`, an edge by `box_tolerance`:
    machines round differently.
    """

    # The name of the test image's file.
    picture: str
    detections: tuple[tuple[int, float, float, float, float, float], ...] = Field(min_length=1)
    score_tolerance: float = Field(default=0.05, ge=0, le=1)
    box_tolerance: float = Field(default=0.03, ge=0, le=1)


class Manifest(Contract):
    """A published version: its files, its metrics and its origin."""

    format: int = Field(default=MANIFEST_FORMAT, ge=1)
    task: Identifier
    version: int = Field(ge=1)
    created_at: str
    files: tuple[FileEntry, ...]
    metrics: dict[str, float]
    # The API returns a manifest as it was stored, so its schema promises only an object.
    lineage: Annotated[Lineage, WithJsonSchema({"type": "object", "additionalProperties": True})]
    #: A detector's self-test for devices, if it has a test image. All pretrained ones do.
    golden: GoldenTest | None = None

    @model_validator(mode="before")
    @classmethod
    def _read(cls, stored: Any) -> Any:
        return read_manifest(stored)

    @field_validator("format")
    @classmethod
    def _refuse_newer(cls, number: int) -> int:
        if number > MANIFEST_FORMAT:
            raise ValueError(
                f"a newer Edgetrain has written format {number}, and this one reads {MANIFEST_FORMAT}: upgrade it"
            )
        return number

    @field_validator("lineage", mode="wrap")
    @classmethod
    def _skip_unknown(cls, value: Any, validate: ValidatorFunctionWrapHandler, info: ValidationInfo) -> Any:
        return Lineage.model_validate(value, extra="ignore") if info.context == ON_DEVICE else validate(value)

    @property
    def has_trainer(self) -> bool:
        """Return whether the version was trained by a task's own code."""
        return any(file.name == keys.TRAINER_FILE for file in self.files)

    def replace_files_in(self, stored: bytes) -> bytes:
        """Return a stored manifest with the `files` and the `golden` of this one. All else keeps its stored form."""
        changed = json.loads(stored) | self.model_dump(mode="json", include={"files", "golden"})
        return TypeAdapter(dict[str, Any]).dump_json(changed)


class VersionAccess(Contract):
    """`access.json`: an operator's decision whether everybody who can sign in may download a version."""

    is_open: bool
    decided_at: str


class ServedPointer(Contract):
    """`served.json`: the version of a task that its endpoint serves, as it was promoted (docs/adr/0008)."""

    task: Identifier
    version: int = Field(ge=1)
    #: The checksum of the version's manifest, which contains the checksum of every file.
    manifest_sha256: Sha256
    promoted_at: str
