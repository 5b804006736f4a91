"""Data that is divided by owner.

`load` returns a public data set; the modules are the readers of `edgetrain data import`.
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from edgetrain.datasets.public.loading import Dataset, load

__all__ = ["Dataset", "load"]

if not TYPE_CHECKING:  # on first use, because functions and sites import this package

    def __getattr__(name: str) -> object:
        if name in __all__:
            return getattr(import_module("edgetrain.datasets.public.loading"), name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
