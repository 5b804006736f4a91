"""The record of a trainer's `model.onnx` on labelled examples (docs/own_trainer.md#the-served-file-is-measured)."""

from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Contract, Sha256, optional


class OnnxScores(Contract):
    """A metric of `model.onnx` and of its trainer on the same examples."""

    metric: str
    served: float
    trainer: float
    examples: int = Field(ge=1)


class OnnxCheck(Contract):
    """The result of comparing an export with its trainer. Devices never get this record."""

    format: Literal[1] = 1
    export_sha256: Sha256
    differs: bool | None = Field(description="Null if this export was not measured.")
    has_image_input: bool = False
    has_text_input: bool | None = optional()
    scores: OnnxScores | None = optional("Not stored with a version of a private run.")
