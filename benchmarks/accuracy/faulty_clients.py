"""Simulated faulty clients for `benchmarks.accuracy.robustness`: they train on wrong labels,
or replace their updates.
"""

import zlib
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from typing import Any, Final, cast

import numpy as np

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.array_types import Float32
from edgetrain.common.pieces import Body
from edgetrain.contracts import ClientBatch, DataIndex, SelectedCohort, TrainClientRequest
from edgetrain.federated.weights import decode, encode
from edgetrain.importing.task_data import store_index, store_part
from edgetrain.limits import DEFAULT_MAX_ABS_DELTA
from edgetrain.server.rounds.run_loop import CohortTrainer
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.rounds.train_client import train_client
from edgetrain.simulation.clients import PATIENCE_SECONDS, PROGRAMS, SharedStores
from edgetrain.storage.base import Written

#: Factor of scaled updates. They point away from what the client has learned.
SCALE: Final = -10.0
#: Returns what a faulty client sends in place of its update. Both are all numbers of the model in one row.
Fault = Callable[[Float32, np.random.Generator], Float32]


def random_update(update: Float32, rng: np.random.Generator) -> Float32:
    """Return normally distributed numbers with standard deviation 1."""
    return rng.standard_normal(update.size).astype(np.float32)


def scaled_update(update: Float32, _rng: np.random.Generator) -> Float32:
    """Return the update, reversed and ten times as long."""
    return np.float32(SCALE) * update


def training(stores: RoundStores, faulty: Collection[str], fault: Fault | None) -> CohortTrainer:
    """Return a function that trains a cohort in this process.

    Clients in `faulty` replace their updates, if there is a `fault`.
    """

    class Sessions(SharedStores):
        def open_stores(self, run_id: str, client: str) -> RoundStores:
            shared = super().open_stores(run_id, client)
            if fault is None or client not in faulty:
                return shared
            return replace(shared, runs=cast("Any", _FaultyStore(shared.runs, fault)))

    def train(cohort: SelectedCohort, batches: Sequence[ClientBatch]) -> None:
        for batch in batches:
            deadline = cohort.deadline + PATIENCE_SECONDS
            request = TrainClientRequest(run_id=cohort.run_id, round=cohort.round, batch=batch, deadline=deadline)
            train_client(Sessions(stores), PROGRAMS, request)

    return train


def flip_labels(federation: Federation, index: DataIndex, faulty: Collection[str], labels: int) -> DataIndex:
    """Store a copy of the data set in which the clients in `faulty` have wrong labels:
    the last for the first, and so on.
    """
    dataset_id = f"{index.dataset_id}-{len(faulty)}"
    clients = []
    for client in index.clients:
        if client.client in faulty:
            examples = decode(federation.data.get(client.key))
            body = encode({**examples, "y": (labels - 1 - examples["y"]).astype(np.int32)})
            key = keys.client_data(index.task, dataset_id, client.client)
            clients.append(store_part(federation.data, key, client.client, body, client.num_examples))
        else:
            clients.append(client)
    return store_index(federation.data, index.model_copy(update={"dataset_id": dataset_id, "clients": tuple(clients)}))


class _FaultyStore:
    """RunsBucket, as a faulty client uses it."""

    def __init__(self, store: Any, fault: Fault) -> None:
        self._store = store
        self._fault = fault

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    def put_once(self, key: str, file: Body, **options: str) -> Written:
        """Store the faulty update.

        It stays within `max_abs_delta`, because the aggregator would refuse it otherwise.
        """
        body = bytes(file)
        begin = 8 + int.from_bytes(body[:8], "little")  # a safetensors file: its header's size, the header, the numbers
        update = np.frombuffer(body, "<f4", offset=begin)
        sent = self._fault(update, np.random.default_rng(zlib.crc32(key.encode())))
        sent = sent.clip(-DEFAULT_MAX_ABS_DELTA, DEFAULT_MAX_ABS_DELTA).astype("<f4")
        written: Written = self._store.put_once(key, body[:begin] + sent.tobytes(), **options)
        return written
