"""A data set's id depends on all attributes of its task that affect the encoding of examples."""

import csv
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from edgetrain.cloud.federation import Federation
from edgetrain.contracts import DataIndex, TensorSpec
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.federated import weights
from edgetrain.importing import encoding
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.client_tests import hold_out
from edgetrain.importing.encoding import count_labels, derive_encoding
from edgetrain.importing.task_data import import_data
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.detection import Detection
from edgetrain.tasks.files.starter import OwnTask
from edgetrain.tasks.partition import Split
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.tables import table_source

LABELS = ("low", "middle", "high")


def task(**changes: Any) -> Task:
    return type("Edited", (OwnTask,), changes)()


@pytest.fixture
def federation() -> Federation:
    return memory_federation()


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Write three stations with 4 low, 3 middle and 2 high examples each.

    An example is four times its class's number.
    """
    for station in range(3):
        with (tmp_path / f"station-{station}.csv").open("w", newline="") as opened:
            rows = csv.writer(opened)
            rows.writerow(["label", *"abcd"])
            rows.writerows([LABELS[kind], *[kind] * 4] for kind in (0, 0, 0, 0, 1, 1, 1, 2, 2))
    return tmp_path


def imported(federation: Federation, folder: Path, of: Task) -> DataIndex:
    return import_clients(federation, of, table_source(of, folder, HoldOut(share=0.2)))


def test_columns_keep_their_order_from_import_to_import(federation: Federation, folder: Path) -> None:
    """A published model expects the columns in this order, and can be the starting point of a run."""
    first = imported(federation, folder, task())
    assert first.columns == ("a", "b", "c", "d")
    (folder / "again.csv").write_text("d,label,c,b,a\n" + "4,low,3,2,1\n" * 5)
    more = imported(federation, folder, task())
    assert more.columns == first.columns
    assert "Input columns: a, b, c, d" in more.notes
    assert weights.decode(federation.data.get(more.clients[0].key))["x"].tolist() == [[1, 2, 3, 4]] * 4
    assert imported(federation, folder, task()) == more
    elsewhere = imported(memory_federation(), folder, task())
    assert (elsewhere.columns, elsewhere.dataset_id == more.dataset_id) == (("d", "c", "b", "a"), False)


def test_labels_in_another_order_make_another_data_set_with_the_classes_in_their_places(
    federation: Federation, folder: Path
) -> None:
    first = imported(federation, folder, task())
    turned = imported(federation, folder, task(labels=LABELS[::-1]))
    assert turned.dataset_id != first.dataset_id
    for index, number_of in ((first, {0: 0, 1: 1, 2: 2}), (turned, {0: 2, 1: 1, 2: 0})):
        stored = weights.decode(federation.data.get(index.clients[0].key))
        assert [number_of[int(row[0])] for row in stored["x"]] == stored["y"].tolist()
    assert turned.encoding is not None
    assert (turned.encoding.labels, turned.encoding.x.shape) == (LABELS[::-1], (4,))


@pytest.mark.parametrize(
    "changes",
    [
        {"labels": ("low", "middle", "huge", "high")},
        {"x": TensorSpec(name="x", shape=(2, 2))},
        {"x_range": (0.0, float("inf"))},
        {"y": (TensorSpec(name="y", shape=(), dtype="int32"),)},
    ],
    ids=lambda changes: next(iter(changes)),
)
def test_all_settings_for_examples_affect_the_id(federation: Federation, folder: Path, changes: dict[str, Any]) -> None:
    ids = {imported(federation, folder, variant).dataset_id for variant in (task(), task(**changes), task())}
    assert len(ids) == 2


def test_the_same_numbers_under_other_labels_are_other_data(federation: Federation) -> None:
    one, other = (import_data(federation, variant, Split(3, 1.0, 0)) for variant in (task(), task(labels=LABELS[::-1])))
    assert [client.sha256 for client in one.clients] == [client.sha256 for client in other.clients]
    assert one.dataset_id != other.dataset_id


def test_what_does_not_touch_the_examples_keeps_the_data_set(federation: Federation, folder: Path) -> None:
    first = imported(federation, folder, task())
    assert imported(federation, folder, task(title="Another one", program_batch=7)) == first


def test_readers_that_changed_store_anew(federation: Federation, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    first = imported(federation, folder, task())
    monkeypatch.setattr(encoding, "ENCODING", encoding.ENCODING + 1)
    assert imported(federation, folder, task()).dataset_id != first.dataset_id


def test_an_index_has_the_number_of_examples_of_each_label(federation: Federation, folder: Path) -> None:
    index = imported(federation, folder, task())
    stored = [weights.decode(federation.data.get(client.key))["y"] for client in index.clients]
    assert index.examples_per_label == tuple(np.bincount(np.concatenate(stored)).tolist())
    assert sum(index.examples_per_label) == sum(client.num_examples for client in index.clients) == 21
    split = import_data(federation, task(), Split(clients=4, alpha=1.0, seed=0))
    assert sum(split.examples_per_label) == 1000
    tested = hold_out(federation, "starter", 0.5, seed=0)
    assert sum(tested.examples_per_label) == sum(client.num_examples for client in tested.clients) < 1000


def test_of_a_detector_its_things_are_counted() -> None:
    y = np.full((2, 16, 6), -1, np.float32)
    y[0, :2, 0] = [3, 0]
    y[1, 0, 0] = 3
    assert count_labels(y, derive_encoding(Detection(), tuple("abcde"))).tolist() == [1, 0, 0, 2, 0]


def test_several_labels_are_counted_and_numbers_are_not() -> None:
    several = type("Several", (type(task()),), {"kind": "multilabel"})()
    assert count_labels(np.array([[1, 0, 1], [1, 0, 0]]), derive_encoding(several)).tolist() == [2, 0, 1]
    prices = type("Prices", (type(task()),), {"kind": "regression", "labels": ("price",)})()
    assert count_labels(np.array([[1.5], [2]]), derive_encoding(prices)).tolist() == []
    assert "kind" not in derive_encoding(task()).model_dump()
