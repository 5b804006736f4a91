"""Derive client ids from the names of files, folders and cells, and divide examples that have no owner.

An id becomes part of storage keys, so it has few characters to choose from. A name gets the same id in every import,
whichever other clients there are.

The readers in `datasets/` and the Python API call this when they import data. An example's *owner* is the client to
which it belongs, such as the one that its folder or a column names. Data without owners are divided among made-up
clients: `client-000`, `client-001` and so on.
"""

import hashlib
import re
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.ids import is_id
from edgetrain.tasks.partition import MIN_EXAMPLES, dirichlet, groups_of, iid

#: Fixed, and not the user's seed, so that `spread` always gives the same result.
SPREAD_SEED: Final = 0
#: The longest readable name that becomes an id without a hash.
MAX_LENGTH: Final = 60
#: Hex digits of the hash in an id.
DIGITS: Final = 10
#: The heading of the remark that lists the names whose ids differ from them.
RENAMED: Final = "Client ids, which reports and `data erase` use"


def client_id(name: str) -> str:
    """Return the id of the client with this name: `Front door` becomes `Front-door`, and `Köln` becomes `Koln`.

    If the id would lose letters of another script, or the end of the name, it ends with a hash of the name:
    `東京 2` becomes `2-HASH`.
    """
    if is_id(name):
        return name
    # NFKD separates accents from their letters, so that the conversion to ASCII drops only the accents.
    letters = unicodedata.normalize("NFKD", name)
    readable = re.sub(r"[^A-Za-z0-9]+", "-", letters.encode("ascii", "ignore").decode()).strip("-")
    if 0 < len(readable) <= MAX_LENGTH and not any(map(_is_of_another_script, letters)):
        return readable
    # With NFC, both Unicode forms of an accented letter give the same hash. `surrogatepass` accepts a file's name with
    # bytes that could not be decoded.
    digest = hashlib.sha256(unicodedata.normalize("NFC", name).encode(errors="surrogatepass")).hexdigest()
    return f"{readable[: MAX_LENGTH - DIGITS] or 'client'}-{digest[:DIGITS]}"


def client_ids(names: Iterable[str], remarks: Remarks | None = None) -> Mapping[str, str]:
    """Return the id of each name, and add those that differ from their names to the remarks.

    `remarks` collects the notes that an import shows to the user.

    Raises:
        DataFileInvalid: two names have the same id.
            Numbering them would give one client's id to another when a client is added.
    """
    # Names that already are ids come first, so that an error about a collision begins with such a name.
    ids = {name: client_id(name) for name in sorted(set(names), key=lambda name: (not is_id(name), name))}
    first: dict[str, str] = {}
    for name, id_ in ids.items():
        if first.setdefault(id_, name) != name:
            raise DataFileInvalid(
                f"{first[id_]!r} and {name!r} would both be client {id_}: "
                "rename one, or spell them alike if they are the same client"
            )
        if remarks is not None and id_ != name:
            remarks.name(RENAMED, f"{name} is {id_}")
    return ids


def _is_of_another_script(letter: str) -> bool:
    """Return whether a character is a non-Latin letter or digit, a pictogram, or a byte that could not be decoded."""
    # Unicode's categories: upper-case, lower-case and other letters, numbers, other symbols, and surrogates.
    counts = unicodedata.category(letter).startswith(("Lu", "Ll", "Lo", "N", "So", "Cs"))
    return counts and not letter.isascii() and not unicodedata.name(letter, "").startswith("LATIN")


def spread(images: int, clients: Sequence[str]) -> list[str]:
    """Return the client of each of this many images.

    The images are shuffled and then dealt out in turn, so the clients' numbers differ by at most one. The same
    arguments always give the same result.
    """
    places = np.empty(images, np.int64)
    places[np.random.default_rng(SPREAD_SEED).permutation(images)] = np.arange(images) % len(clients)
    return [clients[place] for place in places.tolist()]


def divide_rows(
    labels: npt.NDArray[Any],
    clients: int,
    alpha: float | None,
    hold_out: HoldOut,
    ids: npt.NDArray[np.int64] | None = None,
) -> dict[str, npt.NDArray[np.int64]]:
    """Return the positions of each client's rows, by the client's id.

    Args:
        labels: The label of each row.
        clients: The number of clients.
        alpha: The parameter of a Dirichlet split by label, or None for even random parts.
        hold_out: Has the seed. If it tests on the last rows and there is no `alpha`, the rows are a series, and each
            client gets a consecutive stretch of it.
        ids: Each row's person or other source, whose rows go to one client if there are enough sources.

    Raises:
        UsageError: there are too few examples, or alpha is invalid.
    """
    if ids is not None:
        _, firsts, places = np.unique(ids, return_index=True, return_inverse=True)
        if len(firsts) >= MIN_EXAMPLES * clients:
            owners = np.empty(len(firsts), np.int64)
            divided = divide_rows(labels[firsts], clients, alpha, hold_out)
            for number, sources in enumerate(divided.values()):
                owners[sources] = number
            ends = np.bincount(owners[places]).cumsum()
            return dict(zip(divided, np.split(np.argsort(owners[places], kind="stable"), ends[:-1]), strict=True))
    try:
        if alpha is None:
            parts = iid(len(labels), clients, hold_out.seed)
        else:
            # `groups_of` gives classes also for labels that have none: numbers, for example, are grouped by their
            # range.
            parts = dirichlet(groups_of(labels), clients, alpha, hold_out.seed)
    except ValueError as error:
        raise UsageError(str(error)) from error
    if hold_out.last and alpha is None:
        # The random parts are replaced. Drawing them has still checked the number of clients.
        parts = np.array_split(np.arange(len(labels)), clients)
    return {format_client_id(number): np.sort(rows) for number, rows in enumerate(parts)}


def format_client_id(number: int) -> str:
    """Return the id of a client by its number, with at least three digits."""
    return f"client-{number:03d}"
