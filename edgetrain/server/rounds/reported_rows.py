"""Divide a test set into the half that chooses a run's best round, and the half that gives its metrics (ADR 53).

A round that suits one person's examples would look too good on that person's others. So the halves have whole sources,
and whole clients if these are the test set.
"""

from collections.abc import Sequence
from itertools import compress
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SOURCES, DataIndex, RunRecord, TaskSpec
from edgetrain.federated import weights
from edgetrain.models.scoring.source_folds import deal_sources, find_classes
from edgetrain.server.rounds.shared import RoundStores, read_test_set


class ReportedRows(NamedTuple):
    """The rows of a test set whose metrics a run reports. With `divides_test_set`, the others choose its round."""

    #: A boolean for each row of the test set.
    mask: Array
    #: The index's `test_row_clients` and `test_row_owners` of the reported rows.
    clients: Sequence[int]
    owners: Sequence[str]


def find_reported_rows(stores: RoundStores, spec: TaskSpec, run: RunRecord, index: DataIndex) -> ReportedRows:
    """Return the rows whose metrics the run reports."""
    mask = np.ones(index.test_examples, np.bool_)
    if run.divides_test_set:
        tensors = weights.decode_as_views(read_test_set(stores, index.test))
        clients = index.test_row_clients if run.divides_test_clients else ()
        mask = mark_reported_half(tensors[spec.y[0].name], tensors.get(SOURCES), clients)
    return ReportedRows(mask, (*compress(index.test_row_clients, mask),), (*compress(index.test_row_owners, mask),))


def mark_reported_half(labels: Array, sources: Array | None, clients: Sequence[int] = ()) -> Array:
    """Return which rows are reported: those of every second client, or else source, or else the even rows.

    A single client or source cannot be divided as such, so the next finer unit is.
    """
    for keys in (np.asarray(clients), sources):
        if keys is not None and len(np.unique(keys)) > 1:
            return np.asarray(deal_sources(keys, 2, find_classes(labels)) == 0)
    return np.asarray(np.arange(len(labels)) % 2 == 0)
