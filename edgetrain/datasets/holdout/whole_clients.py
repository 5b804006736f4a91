"""Choose the clients whose examples are all test examples (`--test-clients`, ADR 61).

A test on whole clients shows how a model does for clients that it has never seen. `datasets/from_options.py` parses the
option into a `ClientChoice`, and `ClientSource.hold_out_clients` applies it. `client_id` turns a name as the user types
it, such as `Front door`, into the id under which the client is stored.
"""

import hashlib
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Self

from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.common.text.values import share_of
from edgetrain.datasets.owners import client_id
from edgetrain.errors import UsageError


@dataclass(frozen=True)
class ClientChoice:
    """The clients with these `names`, or else about a `share` of all, drawn with the `seed`."""

    names: tuple[str, ...] = ()
    share: float = 0
    seed: int = 0

    @classmethod
    def parse(cls, given: object, seed: int) -> Self:
        """Read a share such as 0.2 or `20%`, or names in a list or between commas.

        A text such as `3`, which is not a share between 0 and 1, is a client's name.

        Raises:
            UsageError: `given` is neither a share nor names.
        """
        share = share_of(given) if isinstance(given, str | float) and "," not in str(given) else None
        if share is not None and 0 < share < 1:
            return cls(share=float(share), seed=seed)
        raw_names: Iterable[object] = ()
        if isinstance(given, str):
            raw_names = given.split(",")
        elif isinstance(given, Iterable):
            raw_names = given
        names = sorted({str(name).strip() for name in raw_names} - {""})
        # A percentage that arrives here is out of range, such as `100%`, and was not meant as a name.
        if not names or str(given).endswith("%"):
            raise UsageError(
                f"{option('test_clients')} is {given!r}: "
                "expected a share above 0 and below 1, such as 0.2, or names, such as 'north,south'"
            )
        return cls(tuple(names))

    def choose(self, clients: Collection[str]) -> frozenset[str]:
        """Return the test clients among these ids.

        With a share, a client is chosen if its `draw` is below that share. The draw does not depend on the other
        clients, so adding clients moves none from training to the test.

        Raises:
            UsageError: a name is unknown, or no client is left for training.
        """
        if unknown := [name for name in self.names if client_id(name) not in clients]:
            raise UsageError(
                f"{option('test_clients')} names {listed(unknown)}, but no such client has examples: "
                f"expected some of {listed(sorted(clients))}, or a share such as 0.2"
            )
        drawn = [client for client in clients if self.draw(client) < self.share]
        # Names come first. If the share draws no client, the one with the lowest draw is taken, so that there is a
        # test set.
        chosen = frozenset([*map(client_id, self.names)] or drawn or sorted(clients, key=self.draw)[:1])
        if len(chosen) == len(clients):
            fewer = (
                "at least two clients"
                if len(clients) <= 1
                else f"fewer names, a smaller share or another {option('seed')}"
            )
            raise UsageError(f"{option('test_clients')} leaves no client for training: expected {fewer}")
        return chosen

    def draw(self, client: str) -> float:
        """Return a number from 0 to 1 that depends only on the client's id and the seed."""
        # The first 8 bytes of the hash are an evenly spread integer below 2**64.
        return int.from_bytes(hashlib.sha256(f"{self.seed} {client}".encode()).digest()[:8]) / 2.0**64


def without_owners() -> UsageError:
    """Return the error for `--test-clients` if the data have no real clients, but were divided at random."""
    return UsageError(
        f"{option('test_clients')} needs real clients, but these examples are divided at random: expected a file or a "
        f"folder for each client, or {option('client_column')}; otherwise use {option('test_share')}"
    )
