"""The rules by which a client's examples are divided into a training and a test set (ADR 61).

- `HoldOut` draws by position. It gives an exact share, but every added example changes the choice.
- `StableHoldOut` draws by each example's content, so an example stays in its set as the data grow.
- `ImportHoldOut` is that rule for imports and simulations, which also know the other clients and earlier imports.

An example's *side* is the set that it belongs to, training or test. Its *draw* is a number from 0 to 1 that follows
from its content and the seed. Its *number* is its position among the client's examples.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.spool import JoinedRows
from edgetrain.common.text.option_words import option
from edgetrain.errors import UsageError
from edgetrain.models.runtime.own_data import Inputs, OwnData
from edgetrain.tasks.example_identity import draw_by_content

#: Largest fraction of a client's examples that `HoldOut.together` may use.
MAX_OF_A_CLIENT: Final = 0.2
#: 2**64 divided by the golden ratio.
#: Its multiples spread evenly, also those of every second or tenth number (Fibonacci hashing).
GOLDEN: Final = np.uint64(0x9E3779B97F4A7C15)


def own_test_set() -> UsageError:
    """Return the error for a share that was chosen for data with their own test set."""
    return UsageError(
        f"{option('test_share')} cannot be used with data whose own splits define the test set: leave it out"
    )


@dataclass(frozen=True)
class HoldOut:
    """The settings of a test set, and its choice by position, drawn with the seed and the client's name.

    An added example changes that choice, so it is for generated data and for `test_by = "position"`. Subclasses choose
    by content.

    Attributes:
        share: the fraction of each client's examples that is tested.
        seed: the seed of the draw.
        together: the wanted number of test examples of all clients. If the share gives fewer, more are chosen, up to a
            fifth of each client's examples.
        clients: the number of clients.
        last: whether each client's last examples are tested, and not random ones.
        sources: the column that names the examples' sources, or `NO_SOURCES`. By default, readers look for them.
    """

    share: float = 0.1
    seed: int = 0
    together: int = 0
    clients: int = 1
    last: bool = False
    sources: str | None = None

    def __post_init__(self) -> None:
        if not 0 <= self.share < 1:
            raise UsageError(f"the share for the test set is {self.share}: expected 0 or more, and less than 1")

    def rows(self, client: str, count: int) -> npt.NDArray[np.bool_]:
        """Return which of `count` examples are test examples: at least one, but not all, if there are at least two."""
        part_of_together = -(-self.together // self.clients)  # rounded up
        minimum = min(part_of_together, int(MAX_OF_A_CLIENT * count))
        wanted = max(1, round(self.share * count), minimum)
        wanted = min(wanted, count - 1) if self.share else 0
        # The name is part of the seed, so that clients of equal size do not hold out the same positions.
        rng = np.random.default_rng([self.seed, int.from_bytes(client.encode())])
        chosen = np.zeros(count, np.bool_)
        order = np.arange(count)[::-1] if self.last else rng.permutation(count)
        chosen[order[:wanted]] = True
        return chosen

    def mark_by_content(self, client: str, count: int, contents: Iterable[bytes]) -> npt.NDArray[np.bool_]:  # noqa: ARG002
        """Return which of `count` examples with these `contents` are test examples.

        Here only their positions matter.
        """
        return self.rows(client, count)

    def by_number(self, client: str, count: int) -> npt.NDArray[np.bool_]:
        """Return which of `count` examples are test examples, if nothing but their numbers is known."""
        return self.rows(client, count)

    def mark_tests(
        self, client: str, x: Inputs | JoinedRows, persons: npt.NDArray[np.int64] | None = None
    ) -> npt.NDArray[np.bool_]:
        """Return which of these examples are test examples.

        `persons` [examples] has a number that the examples of one person share. A rule that chooses by content then
        keeps them on one side.
        """
        # A trainer's own data are opaque to Edgetrain, so there are no bytes to hash.
        if isinstance(x, OwnData):
            return self.by_number(client, len(x))
        return self.mark_by_content(client, len(x), identify_examples(x, persons))

    def for_validation(self, client: str, count: int, contents: Iterable[bytes], share: float, before: int) -> set[int]:  # noqa: ARG002
        """Return the positions of the validation examples among a client's examples outside the test set.

        Args:
            client: the client's id.
            count: the number of these examples. At least one is left for training.
            contents: their bytes, by which subclasses choose.
            share: the fraction that is for validation.
            before: the number of such examples at the clients before it. The running total is rounded, so that many
                small clients still give the share.
        """
        due = round(share * (before + count)) - round(share * before)
        # The 1 makes this draw independent of the test set's in `rows`.
        rng = np.random.default_rng([self.seed, 1, int.from_bytes(client.encode())])
        return set(rng.permutation(count)[: min(due, count - 1)].tolist())


class StableHoldOut(HoldOut):
    """Chooses each example by its own content: other examples, names and labels do not change that.

    With `last`, it takes each client's last examples, as `HoldOut` does.
    """

    def mark_by_content(self, client: str, count: int, contents: Iterable[bytes]) -> npt.NDArray[np.bool_]:
        """Return which examples are test examples. Their number is only about the share, and may be none or all."""
        if self.last or not self.share:
            return self.rows(client, count)
        return np.asarray(draw_by_content(contents, self.seed) < self.share)

    def by_number(self, client: str, count: int) -> npt.NDArray[np.bool_]:
        """Return which examples are test examples, by their numbers.

        The count is within a few examples of the share. Examples that are added at the end move no other.
        """
        if self.last:
            return self.rows(client, count)
        # The product wraps around at 2**64, which leaves an evenly spread fraction of that number.
        return (np.arange(1, count + 1, dtype=np.uint64) + np.uint64(self.seed)) * GOLDEN < self.share * 2.0**64

    def for_validation(self, client: str, count: int, contents: Iterable[bytes], share: float, before: int) -> set[int]:  # noqa: ARG002
        """Return the places of about a `share` of the remaining examples."""
        # With the test set's seed, the examples with low draws would already be gone.
        is_chosen = StableHoldOut(share, self.seed + 1).mark_by_content(client, count, contents)
        return set(np.flatnonzero(is_chosen).tolist())


@dataclass(frozen=True)
class ImportHoldOut(StableHoldOut):
    """The same rule in imports and simulations, where `Sides` also sees all clients and the task's earlier data.

    With `is_apart`, no client's sides depend on the examples of another, as an epsilon for whole clients requires.
    `by` is a constant. A data set's description includes these fields, and so shows that it was divided by content.
    """

    is_apart: bool = False
    by: str = "content"

    @property
    def is_default(self) -> bool:
        """Whether the user has chosen no test set."""
        # `from_options.choose_hold_out` sets `together` only if no option names a share, a test file or test clients.
        return bool(self.together) and not self.last

    def choose_share(self, examples: int) -> float:
        """Return the share for data of this size. It never rises as they grow, so growth moves no training example.

        While `share` would give fewer than `together` test examples, at least a fifth is tested.
        """
        return max(self.share, MAX_OF_A_CLIENT) if self.share * examples < self.together else self.share


def identify_examples(x: Iterable[Any], persons: npt.NDArray[np.int64] | None = None) -> Iterable[bytes]:
    """Yield what decides each example's set: its person if that is known, or else its input."""
    return (one.tobytes() for one in (x if persons is None else persons))
