"""Derive client ids from the folders of pictures, and spread pictures without an owner."""

import re
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

import numpy as np

from edgetrain import keys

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
