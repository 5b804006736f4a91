"""A source has one side: at all clients, in later imports, and in the clients' own test sets."""

from dataclasses import asdict, replace

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import Manifest, TensorSpec
from edgetrain.datasets.client_parts import make_parts
from edgetrain.datasets.holdout.known_sides import UNKNOWN
from edgetrain.datasets.holdout.new_sources import KNOWN_SOURCES
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut
from edgetrain.datasets.holdout.whole_clients import ClientChoice
from edgetrain.datasets.sources import ClientPart, ClientSource
from edgetrain.errors import UsageError
from edgetrain.federated import weights
from edgetrain.importing.client_data import import_clients
from edgetrain.importing.client_tests import hold_out
from edgetrain.importing.task_data import make_current, store_index
from edgetrain.predicting.trained_examples import TrainedExamples
from edgetrain.storage.base import write_record
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.federation import memory_federation

TASK = get_task("digits").changed(x=TensorSpec(name="x", shape=(2,)), x_range=None, labels=("no", "yes"))
USUAL = ImportHoldOut(0.1, 0, 100)
APART = replace(USUAL, is_apart=True)
#: An example's first number is its position here.
X = np.column_stack([np.arange(1500), np.random.default_rng(1).normal(size=1500)]).astype(np.float32)
VISITS = 5
PATIENTS = np.arange(len(X)) // VISITS
OUTCOMES = np.random.default_rng(0).integers(2, size=len(X) // VISITS)[PATIENTS].astype(np.int32)


class Visits(ClientSource):
    """Some rows of `X`, by client. Five consecutive ones are a patient's."""

    kind = "visits"

    def __init__(self, rows, rule=USUAL, *, has_sources=True):
        self._rows = {name: np.asarray(own) for name, own in rows.items()}
        self._rule = rule
        self._has_sources = has_sources

    def description(self):
        rows = {name: own.tolist() for name, own in self._rows.items()}
        return {"rows": rows, "hold_out": asdict(self._rule), "has_sources": self._has_sources}

    def __len__(self):
        return 2 * len(self._rows)

    def __iter__(self):
        sides = Sides(self.earlier_sides)
        rule = replace(self._rule, clients=len(self._rows))
        for name, rows in self._rows.items():
            sources = PATIENTS[rows] if self._has_sources else None
            yield from make_parts(TASK, name, name, (X[rows], OUTCOMES[rows], None), rule, sides, sources=sources)


def train(federation, index, version=1):
    lineage = {"dataset_id": index.dataset_id}
    made = Manifest(task=index.task, version=version, created_at=str(version), files=(), metrics={}, lineage=lineage)
    write_record(federation.models, keys.model_file(index.task, version, keys.MANIFEST_FILE), made)
    return made


def spread(rows, clients=3):
    """Deal the rows out, so that each patient visits every client."""
    return {f"c{at}": np.asarray(rows)[at::clients] for at in range(clients)}


def rows_in(federation, files):
    return {int(row) for one in files for row in weights.decode(federation.data.get(one.key))["x"][:, 0]}


def patients_in(federation, files):
    return {row // VISITS for row in rows_in(federation, files)}


def choose(sources, classes, rule=USUAL):
    return Sides().choose_sources(rule, "c", sources, np.full(len(sources), UNKNOWN), classes)


@pytest.mark.parametrize("rule", [USUAL, APART])
def test_a_patient_has_one_side_at_all_clients(rule):
    federation = memory_federation()
    index = import_clients(federation, TASK, Visits(spread(range(1500)), rule))
    trained, tested = (patients_in(federation, files) for files in (index.clients, index.client_tests))
    assert trained.isdisjoint(tested)
    assert len(rows_in(federation, [*index.clients, *index.client_tests])) == 1500
    assert len(tested) == pytest.approx(60, abs=15 if rule.is_apart else 1)
    test = weights.decode(federation.data.get(index.test.key))
    np.testing.assert_array_equal(test["sources"], test["x"][:, 0] // VISITS)


@pytest.mark.parametrize(("sources", "tested"), [(2, 1), (6, 2), (18, 6), (24, 6), (200, 40), (800, 100), (4000, 400)])
def test_the_default_tests_enough_sources(sources, tested):
    assert choose(np.arange(sources).repeat(3), None).sum() == 3 * tested


@pytest.mark.parametrize("seed", range(10))
def test_each_class_trains_and_is_tested_if_it_has_three_sources(seed):
    classes = np.repeat([0, 1, 2, 3], [40, 3, 1, 2])
    # The rare classes' patients also have visits of the common one.
    tested = choose(np.arange(46).repeat(2), np.column_stack([classes, 0 * classes]).ravel(), replace(USUAL, seed=seed))
    assert {*classes[~tested[::2]]} == {0, 1, 2, 3}
    assert {*classes[tested[::2]]} >= {0, 1}


def test_with_public_values_no_other_source_moves_one():
    sources = np.arange(300)
    np.testing.assert_array_equal(choose(sources, sources % 2, APART)[:40], choose(sources[:40], None, APART))


def test_a_client_whose_only_patient_is_tested_does_not_train():
    federation = memory_federation()
    index = import_clients(federation, TASK, Visits({f"c{at}": range(5 * at, 5 * at + 5) for at in range(40)}))
    assert (len(index.clients), len(index.client_tests)) == (32, 8)


def test_later_visits_follow_their_patient_whatever_the_seed():
    federation = memory_federation()
    first = import_clients(federation, TASK, Visits(spread(range(0, 1500, VISITS))))
    train(federation, first)
    later = import_clients(federation, TASK, Visits(spread(range(1, 1500, VISITS)), replace(USUAL, seed=7)))
    assert patients_in(federation, later.client_tests) == patients_in(federation, first.client_tests)


def test_divided_patients_keep_their_sides_and_only_new_ones_are_tested():
    federation = memory_federation()
    first = import_clients(federation, TASK, Visits(spread(range(1000)), has_sources=False))
    train(federation, first)
    later = import_clients(federation, TASK, Visits(spread(range(1500))))
    assert rows_in(federation, later.clients) & {*range(1000)} == rows_in(federation, first.clients)
    tested = patients_in(federation, [later.test, *later.client_tests])
    assert len(tested) > 30
    assert tested.isdisjoint(patients_in(federation, [*first.clients, *later.clients]))
    left_out = 1500 - len(rows_in(federation, [*later.clients, *later.client_tests]))
    assert any(f"do not count, because their sources train: {left_out} of" in note for note in later.notes)


def test_if_all_patients_have_trained_the_import_names_the_way_to_start_afresh():
    federation = memory_federation()
    train(federation, import_clients(federation, TASK, Visits(spread(range(1500)), has_sources=False)))
    source = Visits(spread(range(1500)))
    with pytest.raises(UsageError, match=r"trained on (\d+) of the test set's \1 sources.*import again with --afresh"):
        import_clients(federation, TASK, source)
    source.starts_afresh = True
    index = import_clients(federation, TASK, source)
    assert len(rows_in(federation, [*index.clients, *index.client_tests])) == 1500
    assert patients_in(federation, index.clients).isdisjoint(patients_in(federation, [index.test]))
    # The next import keeps the new sides.
    train(federation, index, 2)
    grown = import_clients(federation, TASK, Visits(spread(range(1, 1500))))
    assert patients_in(federation, [grown.test]) == patients_in(federation, [index.test])


@pytest.mark.parametrize(("own", "tested", "caveats"), [(100, range(1000, 1100), ()), (5, None, (KNOWN_SOURCES,))])
def test_a_test_client_is_not_tested_on_patients_of_the_others(own, tested, caveats):
    federation = memory_federation()
    rows = [*range(0, 1000, VISITS), *range(1000, 1000 + own)]
    source = Visits({"a": rows, "b": [row for row in range(1000) if row % VISITS]}, ImportHoldOut(0))
    source.hold_out_clients(ClientChoice(("a",)))
    index = import_clients(federation, TASK, source)
    assert rows_in(federation, [index.test]) == {*(tested or rows)}
    assert index.caveats == caveats


@pytest.mark.parametrize(("has_sources", "new"), [(True, 499), (False, 495)])
def test_a_row_that_is_equal_by_chance_makes_its_patient_known_only_if_the_trained_ones_are_not(has_sources, new):
    federation = memory_federation()
    index = import_clients(federation, TASK, Visits(spread(range(1000)), has_sources=has_sources))
    trained = TrainedExamples.read(federation.data, federation.models, train(federation, index))
    rows = [min(rows_in(federation, index.clients)), *range(1001, 1500)]
    assert trained.select_new([ClientPart("c", True, X[rows], OUTCOMES[rows], sources=PATIENTS[1000:])]).sum() == new


def test_a_clients_own_test_set_has_whole_patients():
    federation = memory_federation()
    source = Visits({"a": range(500), "b": range(500, 1000), "c": range(1000, 1500)}, ImportHoldOut(0))
    source.hold_out_clients(ClientChoice(("c",)))
    index = import_clients(federation, TASK, source)
    make_current(
        federation.data, store_index(federation.data, index.model_copy(update={"dataset_id": "d", "client_tests": ()}))
    )
    divided = hold_out(federation, TASK.name, 0.2, 0)
    tested = patients_in(federation, divided.client_tests)
    assert len(tested) == 40
    assert tested.isdisjoint(patients_in(federation, divided.clients))
