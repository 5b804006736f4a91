"""A reader that is fuzzed, and an input on which one has failed."""

from collections.abc import Callable
from dataclasses import dataclass

from hypothesis.strategies import SearchStrategy


@dataclass(frozen=True)
class Target:
    """`read` gives one of the `inputs` to a reader. It may return, or raise one of Edgetrain's errors;
    all else is a fault.

    `examples` is the number of inputs in CI.
    """

    name: str
    inputs: SearchStrategy[bytes]
    read: Callable[[bytes], object]
    examples: int


@dataclass(frozen=True)
class Finding:
    """`make` returns an input on which the target of this name once failed. In a request, it has this media type."""

    target: str
    make: Callable[[], bytes]
    media_type: str

    @property
    def name(self) -> str:
        return self.make.__name__
