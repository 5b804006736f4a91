"""Divide a data set among clients, to simulate a federation on data that have no owners of their own.

`iid` gives all clients alike data. `dirichlet` and `shards` give each client a different mix of labels.
"""

from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

#: The default division: the number of clients, and Dirichlet's alpha.
CLIENTS = 20
ALPHA = 0.3
#: A client with one example has nothing to shuffle.
MIN_EXAMPLES = 2
#: A regression's labels are grouped into this many ranges with about equal numbers of examples.
RANGES = 10


@dataclass(frozen=True)
class Split:
    """Split of examples over clients: for each label, the clients' shares are drawn from Dirichlet(`alpha`)."""

    # These are only the settings, which an import passes to `dirichlet`.

    clients: int
    alpha: float
    seed: int


def groups_of(labels: npt.NDArray[Any]) -> npt.NDArray[np.integer]:
    """Return a group for each example, which the splits use in place of a class. `labels` has the shape [n, ...].

    The group is the example's class, its set of labels, or the range in which its first number lies.
    """
    if labels.dtype.kind == "f":
        first = labels.reshape(len(labels), -1)[:, 0]
        return np.searchsorted(np.quantile(first, np.arange(1, RANGES) / RANGES), first)
    if labels.ndim == 1:
        return labels
    # Each example gets the number of its row among the distinct rows of labels.
    return np.unique(labels.reshape(len(labels), -1), axis=0, return_inverse=True)[1].reshape(-1)


def dirichlet(labels: npt.NDArray[np.integer], clients: int, alpha: float, seed: int) -> list[npt.NDArray[np.int64]]:
    """Return the indices of each client's examples, with each label's fractions drawn from Dirichlet(alpha).

    Hsu, Qi, Brown: "Measuring the Effects of Non-Identical Data Distribution for Federated Visual Classification"
    (2019). With a small alpha each client has few labels. Clients with fewer than two examples get some from the
    largest client, so every split of at least `2 * clients` examples succeeds.

    Raises:
        ValueError: there are too few examples for so many clients, or alpha is not positive.
    """
    _check_clients(clients, len(labels))
    if not 0 < alpha < float("inf"):
        raise ValueError(f"alpha is {alpha}: expected a positive number")
    rng = np.random.default_rng(seed)
    parts: list[list[int]] = [[] for _ in range(clients)]
    for label in np.unique(labels):
        members = rng.permutation(np.flatnonzero(labels == label))
        # The cumulative shares give the positions at which this label's examples are cut into the clients' pieces.
        cuts = np.rint(np.cumsum(rng.dirichlet(np.full(clients, alpha)))[:-1] * len(members)).astype(int)
        for part, piece in zip(parts, np.split(members, cuts), strict=True):
            part.extend(piece.tolist())
    for part in parts:
        while len(part) < MIN_EXAMPLES:
            part.append(max(parts, key=len).pop())
    return [np.sort(np.asarray(part, np.int64)) for part in parts]


def iid(examples: int, clients: int, seed: int) -> list[npt.NDArray[np.int64]]:
    """Return the indices of each client's examples: a random part. The parts' sizes differ by at most one.

    Raises:
        ValueError: there are too few examples for so many clients.
    """
    _check_clients(clients, examples)
    return [np.sort(part) for part in np.array_split(np.random.default_rng(seed).permutation(examples), clients)]


def shards(labels: npt.NDArray[np.integer], clients: int, each: int, seed: int) -> list[npt.NDArray[np.int64]]:
    """Return the indices of each client's examples: `each` random shards of the examples sorted by label.

    McMahan et al.: "Communication-Efficient Learning of Deep Networks from Decentralized Data" (2017), section 3.

    Raises:
        ValueError: there are too few examples for so many clients or shards.
    """
    _check_clients(clients, len(labels))
    if not 1 <= each <= len(labels) // clients:
        raise ValueError(f"the number of shards per client is {each}: expected 1 to {len(labels) // clients}")
    pieces = np.array_split(np.argsort(labels, kind="stable"), clients * each)
    dealt = np.random.default_rng(seed).permutation(len(pieces)).reshape(clients, each)
    return [np.sort(np.concatenate([pieces[number] for number in hand])) for hand in dealt]


def _check_clients(clients: int, examples: int) -> None:
    if clients < 1 or examples < MIN_EXAMPLES * clients:
        raise ValueError(
            f"the number of clients is {clients}: expected 1 to {examples // MIN_EXAMPLES} ({examples} examples, "
            f"at least {MIN_EXAMPLES} each)"
        )
