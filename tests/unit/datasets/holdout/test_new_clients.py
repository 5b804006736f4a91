"""Logs and sound are tested on new clients by default: by folds, or on whole clients."""

import numpy as np
import pandas as pd
import pytest
import soundfile

from edgetrain.contracts import InputSpec, TaskOrigin, TensorSpec
from edgetrain.contracts.learners import Linear
from edgetrain.datasets.holdout import new_clients
from edgetrain.datasets.holdout.new_clients import draw_test_clients
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError
from edgetrain.importing.client_data import store_clients
from edgetrain.importing.task_data import make_current
from edgetrain.inputs import Sound, Windows
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.tasks import edited

KINDS = {"csv": Windows(channels=("a",), rate=10, length=16, hop=16), "audio": Sound(window=8000, hop=8000, copies=1)}
EXAMPLES = 6


@pytest.fixture(params=KINDS)
def store(request, tmp_path):
    """Return a function that imports clients with these classes, each time into the same deployment."""
    federation = memory_federation()
    kind = KINDS[request.param]

    def store_files(classes, origin=None, learner=None, **options):
        for client, own in enumerate(classes):
            labels = np.repeat([*own], EXAMPLES)
            x = np.random.default_rng(client).uniform(-1, 1, (len(labels), kind.shape[0]))
            if request.param == "csv":
                log = pd.DataFrame({"time": np.arange(x.size) / 10, "a": x.ravel(), "label": labels.repeat(16)})
                log.to_csv(tmp_path / f"c{client}.csv", index=False)
                continue
            for number, label in enumerate(labels):
                (folder := tmp_path / f"c{client}" / label).mkdir(parents=True, exist_ok=True)
                soundfile.write(folder / f"{number}.wav", x[number], kind.rate)
        task = edited(tuple("pqrst"), x=TensorSpec(name="x", shape=kind.shape))
        task = task.changed(input_spec=InputSpec(kind=kind.to_json()), task_origin=origin, learner=learner)
        index = store_clients(federation, task, DataOptions(**{request.param: tmp_path}, **options).data(task, 0))
        make_current(federation.data, index)
        return index

    return store_files


def list_trained(index):
    return {one.client for one in index.clients}


def test_two_of_five_clients_test_without_copies_and_keep_their_sides(store):
    first = store(["pq"] * 5)
    tested = first.source["test_clients"]
    assert (len(first.clients), len({*first.test_row_clients}), first.test_examples) == (3, 2, 4 * EXAMPLES)
    assert ", ".join(tested) in first.notes[-2]
    assert "only 3 clients, which can make it worse. To train on all 5, add --test-share 0.1" in first.notes[-1]
    assert store(["pq"] * 5).dataset_id == first.dataset_id
    grown = store(["pq"] * 12)
    assert list_trained(first) < list_trained(grown)
    assert {*tested} <= {*grown.source["test_clients"]}


def test_only_an_added_client_joins_the_test(store):
    assert len(store(["pq"] * 4).clients) == 4
    assert store(["pq"] * 5).source["test_clients"] == ["c4"]
    assert len(store(["pq"] * 5, test_share=0.1).clients) == 5
    assert "all of them train in the task's earlier data" in " ".join(store(["pq"] * 5).notes)


def test_a_client_for_each_class_is_not_held_out(store):
    with pytest.raises(UsageError, match=r"too few classes in common .* --test-share"):
        store("pqrst", TaskOrigin(kind="public"))
    index = store("pqrst")
    assert len(index.clients) == 5
    assert "too few classes in common" in index.notes[-1]


def test_about_a_fifth_is_drawn_but_never_the_last_client_of_a_class():
    for seed in range(50):
        chosen = draw_test_clients({**dict.fromkeys("abcd", (0,)), "rare": (0, 1)}, seed)
        assert len(chosen - {"rare"}) == len(chosen) == 2
    some, more = (draw_test_clients(dict.fromkeys(map(str, range(count)), ()), 0) for count in (100, 1000))
    assert some == {one for one in more if int(one) < 100}
    assert len(more) == pytest.approx(200, abs=30)


def test_the_draw_has_a_client_with_the_rare_class():
    patients = {f"p{at}": (0, 1) if at < 3 else (0,) for at in range(20)}
    for seed in range(30):
        chosen = draw_test_clients(patients, seed)
        assert 1 <= len(chosen & {"p0", "p1", "p2"}) <= 2
        assert len(chosen) < 10


def test_all_of_few_clients_train_a_solved_layer_also_when_more_join(store, monkeypatch):
    monkeypatch.setattr(new_clients, "MAX_FOLDED_CLIENTS", 5)
    for count in (5, 6):
        index = store(["pq"] * count, learner=Linear())
        assert (len(index.clients), index.has_client_folds, index.test_row_clients) == (count, True, ())
    named = store(["pq"] * 6, learner=Linear(), test_clients="c1")
    assert (len(named.clients), named.has_client_folds) == (5, False)


@pytest.mark.parametrize("case", ["stored test clients", "many clients", "for private runs"])
def test_a_solved_layer_has_test_clients_if_folds_do_not_suit(store, monkeypatch, case):
    if case == "stored test clients":
        store(["pq"] * 5)
    if case == "many clients":
        monkeypatch.setattr(new_clients, "MAX_FOLDED_CLIENTS", 4)
    index = store(["pq"] * 5, TaskOrigin(kind="public") if case == "for private runs" else None, Linear())
    assert (len(index.clients), index.has_client_folds) == (3, False)


@pytest.mark.parametrize(("stored", "has_folds"), [(2, True), (3, False)])
def test_stored_data_without_folds_get_them_only_if_they_had_too_few_clients(store, stored, has_folds):
    store(["pq"] * stored)
    assert store(["pq"] * 4, learner=Linear()).has_client_folds == has_folds


def test_clients_without_common_classes_get_no_folds(store):
    assert not store("pqr", learner=Linear()).has_client_folds
