"""A trainer's optional `read`: its signature, and what it may return (docs/trainer_data.md)."""

from collections.abc import Callable, Mapping, Sized
from pathlib import Path
from typing import Any, Final

from edgetrain.runtime.own_data import OwnData, Reader
from edgetrain.runtime.trainers.calls import Misused
from edgetrain.runtime.trainers.parameters import parameters_of

SPLIT: Final = "split"
#: The parameters after the folder that Edgetrain fills in: the split, and the fields of `Reader`.
OFFERED: Final = (SPLIT, "client", "client_number", "client_count")
#: A tuple or a dict of at most this many collections has the columns or the splits of the data, not their examples.
MOST_COLUMNS: Final = 8


def read_parameters(read: Callable[..., Any]) -> tuple[str, ...]:
    """Return those of `OFFERED` that `read` takes.

    Raises:
        Misused: it cannot be called with a folder and these.
    """
    return tuple(parameters_of("read", read, ("folder",), OFFERED))


def call_read(read: Callable[..., Any], folder: Path, split: str, reader: Reader) -> OwnData:
    """Call `read`, and ask its result only for its length. None is no examples.

    Raises:
        Misused: the result has no length, or one that does not count examples.
    """
    offered = dict(zip(OFFERED, (split, *reader), strict=True))
    returned = read(folder, **{name: offered[name] for name in read_parameters(read)})
    if returned is None:
        return OwnData((), 0)
    kind = type(returned).__name__
    if not isinstance(returned, Sized):
        raise Misused(f"read returns a {kind}, which has no len: expected a list, a Dataset, or a class with __len__")
    if isinstance(returned, tuple | Mapping) and 0 < len(returned) <= MOST_COLUMNS:
        members = returned.values() if isinstance(returned, Mapping) else returned
        if all(isinstance(member, Sized) and not isinstance(member, str | bytes) for member in members):
            raise Misused(
                f"read returns a {kind} of {len(returned)} collections, so len does not count the examples: expected an item for each, "
                "such as list(zip(x, y)) or a Dataset. For your own test set, give read the parameter `split`"
            )
    return OwnData(returned, len(returned))
