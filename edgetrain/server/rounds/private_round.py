"""What CloseRound does differently in a run with differential privacy.

It adds noise to the sum, divides by a fixed number, and records the privacy loss. The server's noise is derived from
the run's secret, so a retry adds the same noise, and does not release a second noisy sum of the same updates.
`edgetrain.server.rounds.verification` repeats these steps with the same functions.

Here a `Cohort` is the record that SelectClients writes for a round, and `cohort.privacy` has the round's parameters.
The *secret* is random bytes that are made for the run, and from which its noise is derived. A round *commits* to it by
recording its SHA-256. A *partial sum* is the sum of one tile's updates. With *adaptive clipping*, the norm to which
updates are clipped follows their median norm, which is estimated from a noisy count of the updates within the norm.
"""

import hashlib
from collections.abc import Callable, Iterable
from typing import Protocol

from edgetrain import keys
from edgetrain.contracts import Cohort, RoundPrivacy, RunRecord, SpentPrivacy, TaskSpec
from edgetrain.errors import DataInvalid
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.privacy.clipping import adapt_clip_norm, compute_sum_noise
from edgetrain.federated.privacy.norm_limits import compute_noise_deviation
from edgetrain.federated.privacy.private_sums import Noise, derive_seed
from edgetrain.storage.base import ObjectStore

#: Opens the store with the secrets of private runs, to which only one role has access.
OpenSeedStore = Callable[[], ObjectStore]


def read_secret(seeds: ObjectStore, run_id: str, privacy: RoundPrivacy) -> bytes:
    """Return the secret from which a run's noise and clients are derived.

    Raises:
        DataInvalid: it differs from the secret to which the round committed.
    """
    key = keys.noise_seed(run_id)
    secret = seeds.get(key)
    sha256 = hashlib.sha256(secret).hexdigest()
    if sha256 != privacy.seed_sha256:
        raise DataInvalid(f"{key} has the SHA-256 {sha256}: the run's rounds name {privacy.seed_sha256}")
    return secret


def read_round_secret(records: ObjectStore, seeds: OpenSeedStore | None, cohort: Cohort) -> bytes:
    """Return the secret that seeds the round's noise, or empty bytes if the round needs none.

    It is read from the store that `seeds` opens, or by default from `records`.

    Raises:
        DataInvalid: the stored secret differs from the one to which the round committed.
    """
    if cohort.seeded_privacy is None:
        return b""
    return read_secret(seeds() if seeds else records, cohort.run_id, cohort.seeded_privacy)


def build_noise_sources(run: RunRecord, cohort: Cohort, spec: TaskSpec, secret: bytes) -> list[ByteSource]:
    """Return a private round's noise in the form of one more partial sum, in a list.

    The list is empty if the round is not private, or if the mask keeper adds the noise.
    """
    if cohort.privacy is None or run.input.privacy is None or cohort.number_format.masked_noise is not None:
        return []
    sigma = 0.0  # clients have already added their noise
    if cohort.privacy.where == "server":
        noise = compute_sum_noise(run.input.privacy, cohort.privacy, run.count_sensitivity)
        sigma = compute_noise_deviation(cohort.privacy.clip_norm, noise, cohort.number_format, spec.parameters)
    # With a `sigma` of 0, this is all zeros. The tensors in `spec.statistics` stay with the clients, and get no noise.
    return [Noise(derive_seed(secret, "sum", cohort.round), sigma, spec.weights, spec.statistics)]


def choose_sum_divisor(cohort: Cohort, summed: int) -> int:
    """Return the divisor of the round's sum, which is usually `summed`, the total weight of its updates.

    A private round divides by the expected number of clients, because the actual number depends on who took part.
    """
    return summed if cohort.privacy is None else cohort.privacy.expected_clients


class TileClipCounts(Protocol):
    """What adaptive clipping needs of a tile: its accepted clients, and how many were within the clip norm."""

    @property
    def accepted(self) -> tuple[str, ...]: ...

    @property
    def unclipped(self) -> int | None: ...


def compute_spent_privacy(
    run: RunRecord, cohort: Cohort, tiles: Iterable[TileClipCounts], secret: bytes
) -> SpentPrivacy | None:
    """Return the epsilon and delta spent so far, and the next round's clip norm; None if the run is not private."""
    settings = run.input.privacy
    privacy = cohort.privacy
    if settings is None or privacy is None:
        return None
    # The next clip norm follows from the share of updates that were within this round's. That count gets its own noise.
    counts = [(tile.unclipped or 0, len(tile.accepted)) for tile in tiles]
    unclipped = sum(count for count, _ in counts)
    clients = sum(count for _, count in counts)
    seed = derive_seed(secret, "count", cohort.round)
    norm = adapt_clip_norm(settings, privacy, unclipped, clients, seed, run.count_sensitivity)
    return SpentPrivacy(epsilon=privacy.epsilon, delta=privacy.delta, next_clip_norm=norm, model=privacy.model)
