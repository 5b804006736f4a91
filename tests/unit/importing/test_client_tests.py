"""Clients hold out a part of their examples for tests."""

import hashlib

import pytest

from edgetrain import keys
from edgetrain.contracts import DataIndex, DatasetPointer
from edgetrain.errors import DataInvalid, DataNotFound, UsageError
from edgetrain.federated import weights
from edgetrain.importing.client_tests import hold_out
from edgetrain.importing.task_data import import_data
from edgetrain.storage.base import read_record
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.partition import Split
from tests.helpers.fakes.federation import memory_federation

SPLIT = Split(clients=5, alpha=0.5, seed=3)


@pytest.fixture
def federation():
    return memory_federation()


@pytest.fixture
def imported(federation):
    return import_data(federation, Digits(), SPLIT)


def rows(federation, key):
    tensors = weights.decode(federation.data.get(key))
    return [bytes(x) + bytes(y) for x, y in zip(tensors["x"], tensors["y"], strict=True)]


def test_no_example_is_in_both_parts_and_none_is_lost(federation, imported):
    index = hold_out(federation, "digits", 0.2, 0)
    assert index.dataset_id != imported.dataset_id
    assert [client.client for client in index.clients] == [client.client for client in imported.clients]
    tests = {test.client: test for test in index.client_tests}
    for before, after in zip(imported.clients, index.clients, strict=True):
        test = tests[after.client]
        assert test.num_examples == before.num_examples // 5
        assert after.num_examples + test.num_examples == before.num_examples
        kept = rows(federation, after.key)
        tested = rows(federation, test.key)
        assert (len(kept), len(tested)) == (after.num_examples, test.num_examples)
        assert sorted(rows(federation, before.key)) == sorted(kept + tested)
        for document in (after, test):
            assert hashlib.sha256(federation.data.get(document.key)).hexdigest() == document.sha256
    assert (index.test, index.test_examples) == (imported.test, imported.test_examples)


def test_it_becomes_current_and_again_it_stores_nothing_new(federation, imported):
    index = hold_out(federation, "digits", 0.2, 0)
    pointer = read_record(federation.data, keys.dataset_pointer("digits"), DatasetPointer)
    assert read_record(federation.data, pointer.index_key, DataIndex) == index
    assert list(federation.data.objects)[-1] == keys.dataset_index("digits", index.dataset_id)
    assert index.source["held_out"] == {"share": 0.2, "seed": 0, "dataset_id": imported.dataset_id}
    count = len(federation.data)
    import_data(federation, Digits(), SPLIT)
    assert hold_out(federation, "digits", 0.2, 0) == index
    assert len(federation.data) == count
    import_data(federation, Digits(), SPLIT)
    assert hold_out(federation, "digits", 0.2, 1).dataset_id != index.dataset_id


def test_a_client_of_few_examples_is_not_tested(federation):
    import_data(federation, Digits(), Split(clients=200, alpha=0.05, seed=3))
    index = hold_out(federation, "digits", 0.1, 0)
    tested = {test.client for test in index.client_tests}
    few = {client.client for client in index.clients if client.num_examples < 9}
    assert few
    assert tested
    assert not few & tested
    assert all(client.num_examples >= 1 for client in (*index.clients, *index.client_tests))


@pytest.mark.parametrize("share", [0.0, -0.1, 1.0, float("nan")])
def test_a_share_that_cannot_be(federation, imported, share):
    with pytest.raises(UsageError, match=r"the share is .*: expected a number above 0 and below 1"):
        hold_out(federation, "digits", share, 0)


def test_clients_that_have_a_test_part_keep_it(federation, imported):
    hold_out(federation, "digits", 0.2, 0)
    with pytest.raises(UsageError, match=r"5 clients of task 'digits' already have a test set"):
        hold_out(federation, "digits", 0.2, 0)


def test_missing_or_altered_data_are_refused(federation):
    with pytest.raises(DataNotFound, match="edgetrain data import --task digits"):
        hold_out(federation, "digits", 0.2, 0)
    index = import_data(federation, Digits(), SPLIT)
    federation.data.put(index.clients[2].key, b"other")
    with pytest.raises(DataInvalid, match="SHA-256"):
        hold_out(federation, "digits", 0.2, 0)


def test_progress_is_reported_to_the_end(federation, imported):
    messages = []
    hold_out(federation, "digits", 0.2, 0, lambda done, total: messages.append((done, total)))
    assert messages == [(number, 5) for number in range(6)]
