"""Selection of the clients that train in a round, their batches, and the updates of a tile.

A *batch* is a group of clients here, and not one of examples. A *tile* is the range of a round's updates that one
function aggregates.
"""

import hashlib
import heapq
import hmac
from collections.abc import Collection, Sequence
from typing import Final

from edgetrain.contracts import ClientBatch, ClientData, Tile

#: The round number that seeds the sample of evaluation clients.
#: Cohorts use rounds from 1 on, so this sample is independent of them.
EVALUATION_SAMPLE_ROUND: Final = 0


def select_uniform_sample(
    clients: Sequence[ClientData], count: int, seed: int, round_number: int
) -> tuple[ClientData, ...]:
    """Return a uniform sample of `count` clients without replacement, sorted by id.

    Each client's draw is the SHA-256 of "seed/round/client"; the smallest draws are selected. So the sample depends on
    neither the order of `clients` nor a random number generator's version, and anybody can recompute it.

    Raises:
        ValueError: there are fewer than `count` clients.
    """
    if count > len(clients):
        raise ValueError(f"{count} of {len(clients)} clients cannot be selected")

    def hash_client(client: ClientData) -> tuple[bytes, str]:
        return hashlib.sha256(f"{seed}/{round_number}/{client.client}".encode()).digest(), client.client

    return tuple(sorted(heapq.nsmallest(count, clients, key=hash_client), key=lambda client: client.client))


def draw_poisson_sample(clients: Sequence[ClientData], expected: int, seed: bytes) -> tuple[ClientData, ...]:
    """Draw each client independently with the probability `expected` / len(clients), and return them sorted by id.

    The sample's size is random, as the privacy accounting assumes (`edgetrain.federated.privacy.accounting`). Who was
    drawn cannot be found out without the secret `seed`.
    """
    # A client's HMAC is uniform below 2^256. This is `hmac / 2^256 < expected / len(clients)`, in exact integers.
    chosen = (
        client
        for client in clients
        if int.from_bytes(hmac.digest(seed, client.client.encode(), "sha256")) * len(clients) < expected << 256
    )
    return tuple(sorted(chosen, key=lambda client: client.client))


def select_by_name(clients: Sequence[ClientData], names: Collection[str]) -> tuple[ClientData, ...]:
    """Return the clients with these names, sorted by id.

    Raises:
        ValueError: there is no client with one of the names.
    """
    if unknown := set(names) - {client.client for client in clients}:
        raise ValueError(f"{min(unknown)} is not one of the {len(clients)} clients")
    return tuple(sorted((client for client in clients if client.client in names), key=lambda client: client.client))


def assign_to_batches(clients: Sequence[ClientData], batches: int) -> tuple[ClientBatch, ...]:
    """Divide the clients into at most `batches` batches with similar numbers of examples.

    Each client, the largest first, joins the lightest batch. The longest batch is then at most 4/3 of the best possible
    (Graham 1969, "Bounds on multiprocessing timing anomalies").
    """
    loads = [0] * min(batches, len(clients))
    members: list[list[str]] = [[] for _ in loads]
    for client in sorted(clients, key=lambda client: (-client.num_examples, client.client)):
        lightest = loads.index(min(loads))
        loads[lightest] += client.num_examples
        members[lightest].append(client.client)
    return tuple(ClientBatch(index=index, clients=tuple(names)) for index, names in enumerate(members))


def split_into_tiles(updates: int, updates_per_tile: int) -> tuple[Tile, ...]:
    """Split updates 0..`updates` into ranges of at most `updates_per_tile`."""
    starts = range(0, updates, updates_per_tile)
    return tuple(
        Tile(index=index, start=start, stop=min(start + updates_per_tile, updates))
        for index, start in enumerate(starts)
    )
