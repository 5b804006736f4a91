"""Stand in for the data that a user's trainer reads itself (docs/own_trainer.md).

A trainer may define `read`, which turns a folder into any object with a length, such as a PyTorch data set. We never
look into that object. `OwnData` takes the place of the array `x` throughout our code: it remembers how to read the
object again, and which of its items are meant.

A *trainer* is a user's own training code, in any framework.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from numbers import Integral
from pathlib import Path
from typing import Any, NamedTuple, Self

import numpy as np
import numpy.typing as npt

from edgetrain.errors import DataInvalid

Numbers = npt.NDArray[np.int64]


class Reader(NamedTuple):
    """The client for which `read` is called.

    Only in a simulation does it have a `number`, from 0, and `among`, the number of all clients.
    """

    name: str
    number: int | None = None
    among: int | None = None


class Reading(NamedTuple):
    """The arguments of a call of `read`. `split` is "train" or "test"."""

    folder: Path
    split: str
    reader: Reader


class Uncounted:
    """A placeholder that `read` returns if the trainer loads its data itself, as a Flower app does.

    Its length of 1 only makes it non-empty. The real number of examples comes with the results of training and
    evaluation (`TrainerSpec.counts`).
    """

    def __len__(self) -> int:
        return 1


# Instances are compared by identity, because comparing the array `numbers` would not give a single truth value.
@dataclass(frozen=True, eq=False)
class OwnData:
    """A reference to the object that a trainer's `read` returns, or to some of its items.

    It is sized and indexed like `x`, and its `y` is empty. The object itself is read again for each call of the
    trainer, and lives only that long (`edgetrain.models.runtime.trainers.modules`).

    Attributes:
        reading: the arguments of `read`.
        count: the object's length.
        kind: the name of its class.
        is_divisible: whether a subset of its items can be taken.
        is_loader: whether it is PyTorch's `DataLoader`, whose items are batches.
        numbers: the positions of the items that are meant; None means all.
    """

    reading: Reading
    count: int
    kind: str = ""
    is_divisible: bool = False
    is_loader: bool = False
    numbers: Numbers | None = None
    #: For test examples: the round whose model is measured on them, if that is known (see `after_round`).
    round: int | None = None

    @classmethod
    def of(cls, reading: Reading, whole: Any) -> Self:
        """Describe the object `whole` that a `reading` has returned.

        It is divisible if it is indexed by number, which PyTorch's `IterableDataset` only seems to be.
        """
        kind = type(whole)
        is_stream = any(base.__name__ == "IterableDataset" for base in kind.__mro__)
        is_divisible = hasattr(kind, "__getitem__") and not is_stream and not issubclass(kind, Mapping | str | bytes)
        # A `DataLoader` is recognised by one of its attributes, so that PyTorch need not be imported.
        return cls(reading, len(whole), kind.__name__, is_divisible, hasattr(kind, "multiprocessing_context"))

    def encoded(self) -> bytes:
        """Return JSON, which a simulation stores in place of a client's examples.

        It has nothing of the files' content.
        """
        folder, split, reader = self.reading
        numbers = None if self.numbers is None else self.numbers.tolist()
        return json.dumps(vars(self) | {"reading": (str(folder), split, reader), "numbers": numbers}).encode()

    @classmethod
    def decoded(cls, body: bytes) -> Self:
        """Read what `encoded` has returned."""
        fields = json.loads(body)
        folder, split, reader = fields.pop("reading")
        numbers = fields.pop("numbers")
        reading = Reading(Path(folder), split, Reader(*reader))
        return cls(reading, numbers=None if numbers is None else np.array(numbers, np.int64), **fields)

    def __len__(self) -> int:
        return self.count if self.numbers is None else len(self.numbers)

    def __getitem__(self, rows: slice | npt.NDArray[Any]) -> Self:
        """Return some of the items, without touching any. The object has to be divisible."""
        return replace(self, numbers=(np.arange(self.count) if self.numbers is None else self.numbers)[rows])

    def given(self, whole: Any) -> Any:
        """Return the chosen items of the object `whole`, in the form in which the trainer's functions get them."""
        if (numbers := self.numbers) is None:
            return whole
        if type(whole) in (list, tuple):
            return [whole[number] for number in numbers.tolist()]
        if type(whole) is np.ndarray:  # not a memory map, which this would load
            return whole[numbers]
        return whole.iloc[numbers] if hasattr(type(whole), "iloc") else Subset(whole, numbers)


#: A client's inputs: an array with a row for each example, or a trainer's own object.
type Inputs = npt.NDArray[Any] | OwnData


def after_round(x: Inputs, number: int) -> Inputs:
    """Return test examples that are marked with the round whose model is measured. Arrays are returned unchanged.

    A trainer that counts its own examples gets this round in its `evaluate`.
    """
    return replace(x, round=number) if isinstance(x, OwnData) else x


def as_array(x: Inputs) -> npt.NDArray[Any]:
    """Return the inputs for a program that takes arrays.

    Raises:
        DataInvalid: they are a trainer's own object.
    """
    if isinstance(x, OwnData):
        raise DataInvalid("the examples are what a trainer's read has returned: expected arrays for this task")
    return x


class Subset:
    """The items of `dataset` with these `indices`, each fetched when it is asked for, like PyTorch's `Subset`."""

    def __init__(self, dataset: Any, indices: Numbers) -> None:
        self._dataset = dataset
        self._indices = indices

    def __len__(self) -> int:
        return len(self._indices)

    def __getitem__(self, index: Any) -> Any:
        # Only the first axis is translated into the whole object's numbers, so `data[rows, 0]` works, too.
        first, *others = index if isinstance(index, tuple) else (index,)
        if isinstance(first, str):
            raise TypeError(_only_items(f"the column {first!r}"))
        chosen = self._indices[first if isinstance(first, Integral | slice) else np.asarray(first)].tolist()
        return self._dataset[(chosen, *others) if others else chosen]

    def __iter__(self) -> Iterator[Any]:
        return (self._dataset[int(number)] for number in self._indices)

    def __getattr__(self, name: str) -> Any:
        # Attributes are not passed on to the whole object, because they would describe all of its items.
        raise AttributeError(_only_items(f"the attribute {name!r}"))


def _only_items(wanted: str) -> str:
    """Return the message for a trainer that asks a `Subset` for something other than its items."""
    return (
        f"data is a part of what read has returned, with len(data) and data[number], but without {wanted}. "
        "To get your object whole, give read the parameter `split`, or the folder the subfolders train and test; "
        "a run with a lower --max-device-examples than len(data) also takes a part"
    )
