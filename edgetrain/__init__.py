"""Edgetrain: distributed training for the edge on AWS."""

from importlib import import_module
from typing import Any, Final

from edgetrain.moved import accept_earlier_names

#: The version is defined here only: a Lambda layer carries this file and no package metadata.
__version__: Final = "0.1.0"

accept_earlier_names()


def __getattr__(name: str) -> Any:
    """Import `edgetrain.simulate` on first use, so that importing one part of the package stays cheap."""
    if name == "simulate":
        return import_module("edgetrain.sdk.simulation.simulate").simulate
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
