"""A trainer's optional `read`: its signature, and what it may return (docs/own_trainer.md#read-your-own-files).

`read` turns a client's folder into any object whose `len` is its number of examples. That number weights the client's
update. A common mistake is to return `(x, y)` or a dict of columns, whose length would count as a few examples. Most of
this module recognises such results, so that they are refused.

A *trainer* is a user's own training code in a task's file. A `Reading` has the arguments for one call of its `read`:
the folder, the *split* (training or test examples), and the client, as a `Reader`. The returned object is not kept.
`OwnData` only describes it, and `read_again` makes it anew whenever the trainer needs it. `Misused` is the error for a
mistake in the user's code.
"""

from collections.abc import Callable, Mapping, Sequence, Sized
from itertools import islice
from numbers import Number
from typing import Any, Final

from edgetrain.models.runtime.own_data import OwnData, Reading
from edgetrain.models.runtime.trainers.calls import Misused, seeded
from edgetrain.models.runtime.trainers.parameters import parameters_of

SPLIT: Final = "split"
#: The parameters after the folder that Edgetrain fills in: the split, and the fields of `Reader`.
OFFERED: Final = (SPLIT, "client", "client_number", "client_count")
#: A tuple or a dict of at most this many collections has the columns or the splits of the data, not their examples.
MAX_COLUMNS: Final = 8
#: How many of a collection's first items are inspected to find out what kind of items it has.
LOOKED_AT: Final = 20


def read_parameters(read: Callable[..., Any]) -> tuple[str, ...]:
    """Return those of `OFFERED` that `read` takes.

    Raises:
        Misused: it cannot be called with a folder and these.
    """
    return tuple(parameters_of("read", read, ("folder",), OFFERED))


def describe(read: Callable[..., Any], readings: Sequence[Reading]) -> list[OwnData]:
    """Call `read` for each split of a client, and ask the results only for their length.

    Raises:
        Misused: one object is returned twice, or see `call_read`.
    """
    first, *others = returned = [call_read(read, reading) for reading in readings]
    if len(first) and any(other is first for other in others):
        raise Misused("read returns the same object to train and to test on: expected two")
    return [OwnData.of(reading, whole) for reading, whole in zip(readings, returned, strict=True)]


def read_again(read: Callable[..., Any], data: OwnData) -> Any:
    """Return what a function of the trainer gets as its data.

    Raises:
        Misused: their number has changed, or see `call_read`.
    """
    whole = call_read(read, data.reading)
    if len(whole) != data.count:
        raise Misused(
            f"read returns {len(whole):,} examples for {data.reading.folder}, and has returned {data.count:,} before: "
            "expected the same ones each time, and files that do not change meanwhile"
        )
    # `data` may stand for only some of the items, such as those that are held out.
    return data.given(whole)


def call_read(read: Callable[..., Any], reading: Reading) -> Sized:
    """Call `read`, and return its result, or an empty tuple for None.

    The global random generators always get the same seed, so that a `read` that shuffles or splits at random returns
    the same examples each time.

    Raises:
        Misused: the result has no length, or one that does not count examples.
    """
    offered = dict(zip(OFFERED, (reading.split, *reading.reader), strict=True))
    with seeded(0):
        returned = read(reading.folder, **{name: offered[name] for name in read_parameters(read)})
    if returned is None:
        return ()
    kind = type(returned).__name__
    if not isinstance(returned, Sized):
        raise Misused(f"read returns a {kind}, which has no len: expected a list, a Dataset, or a class with __len__")
    if _has_columns(returned):
        raise Misused(
            f"read returns a {kind} of {len(returned)} collections, so len does not count the examples: "
            "expected an item for each, such as list(zip(x, y)) or a Dataset. "
            "For your own test set, give read the parameter `split`"
        )
    return returned


def _has_columns(returned: Sized) -> bool:
    """Return whether an object holds the columns of the data, as `(x, y)` does, and not its examples.

    A short list may really have examples, so it counts only if its members differ in what they hold.
    """
    if not isinstance(returned, list | tuple | Mapping) or not returned:
        return False
    members = returned.values() if isinstance(returned, Mapping) else returned
    if len(returned) > MAX_COLUMNS:  # only a plain dict is looked into: another mapping may load its values
        return type(returned) is dict and _is_table(returned)
    if not all(map(_is_collection, members)):
        return False
    # A short tuple or mapping of collections is always taken for columns.
    if not isinstance(returned, list):
        return True
    shapes = [tuple(getattr(member, "shape", ())) for member in members]
    # Arrays are columns if they have one length but different ranks, like x [n, 28, 28] and y [n].
    if all(shapes):
        return len({shape[0] for shape in shapes}) == 1 and len({len(shape) for shape in shapes}) > 1
    # Other collections are columns if they have one length above 1, and hold different kinds of items.
    return len({*map(len, returned)}) == 1 and len(returned[0]) > 1 and _are_unlike_columns(returned)


def _are_unlike_columns(members: list[Any]) -> bool:
    """Return whether each list or array has items of one kind, and not all have the same.

    Examples would be like each other.
    """
    if not all(isinstance(member, list | tuple) or hasattr(member, "shape") for member in members):
        return False
    kinds = [{*map(_kind_of, islice(member, LOOKED_AT))} for member in members]
    return all(len(member_kinds) == 1 for member_kinds in kinds) and len(set().union(*kinds)) > 1


def _kind_of(item: object) -> str:
    """Return whether an item is a number, a collection, or else its type's name."""
    if _is_collection(item):
        return "collection"
    return "number" if isinstance(item, Number) or getattr(item, "ndim", None) == 0 else type(item).__name__


def _is_table(returned: Mapping[Any, Any]) -> bool:
    """Return whether a dict has named columns of one length, and more rows than columns."""
    if not all(isinstance(name, str) and _is_collection(column) for name, column in returned.items()):
        return False
    lengths = {len(column) for column in returned.values()}
    return len(lengths) == 1 and min(lengths) > len(returned)


def _is_collection(member: object) -> bool:
    """Return whether an object has items. A text or an array without axes counts as a single value."""
    return isinstance(member, Sized) and not isinstance(member, str | bytes) and getattr(member, "ndim", 1) != 0
