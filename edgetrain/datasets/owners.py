"""Derive client ids from names, and spread examples without an owner."""

import re
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.datasets.train_test_split import HoldOut
from edgetrain.errors import UsageError
from edgetrain.tasks.partition import dirichlet, groups_of, iid

SPREAD_SEED: Final = 0
LONGEST: Final = 60


def client_ids(names: Iterable[str]) -> Mapping[str, str]:
    """Return a unique id for each camera or folder: `Front door` becomes client `Front-door`."""
    wanted = sorted(set(names), key=lambda name: (not keys.is_id(name), name))
    ids: dict[str, str] = {}
    taken = set[str]()
    for name in wanted:
        letters = unicodedata.normalize("NFKD", name).encode("ascii", "ignore").decode()
        id_ = first = re.sub(r"[^A-Za-z0-9]+", "-", letters).strip("-")[:LONGEST] or "camera"
        if keys.is_id(name):
            id_ = first = name
        more = 1
        while id_ in taken:
            more += 1
            id_ = f"{first}-{more}"
        taken.add(id_)
        ids[name] = id_
    return ids


def spread(pictures: int, clients: Sequence[str]) -> list[str]:
    """Assign a client to each picture: evenly, and always in the same way."""
    places = np.empty(pictures, np.int64)
    places[np.random.default_rng(SPREAD_SEED).permutation(pictures)] = np.arange(pictures) % len(clients)
    return [clients[place] for place in places.tolist()]


def divided(
    labels: npt.NDArray[Any], clients: int, alpha: float | None, hold_out: HoldOut
) -> dict[str, npt.NDArray[np.int64]]:
    """Return each client's rows: an even random part, or one by Dirichlet's `alpha`. A series, tested at its end, is cut into stretches.

    Raises:
        UsageError: there are too few examples, or alpha is invalid.
    """
    try:
        parts = (
            iid(len(labels), clients, hold_out.seed)
            if alpha is None
            else dirichlet(groups_of(labels), clients, alpha, hold_out.seed)
        )
    except ValueError as error:
        raise UsageError(str(error)) from error
    if hold_out.last and alpha is None:
        parts = np.array_split(np.arange(len(labels)), clients)
    return {numbered(number): np.sort(rows) for number, rows in enumerate(parts)}


def numbered(number: int) -> str:
    """Return the id of a client by its number, with at least three digits."""
    return f"client-{number:03d}"
