"""Runs with `keep` `best`: which examples choose the round, and which are reported."""

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import SOURCES, DataIndex, EvaluatedRound, Manifest, PublishModelRequest
from edgetrain.errors import InvalidRunInput
from edgetrain.federated import weights
from edgetrain.server.history.reading import read_facts
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.reported_rows import mark_reported_half
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.base import read_record
from tests.helpers.rounds.federation import RUN


def play(federation, first: int, last: int, spoiled_from: int) -> Manifest:
    """Play rounds and publish. From a round on, each training moves the model towards one answer."""
    for number in range(first, last + 1):
        federation.programs.program.noise = np.array([3, -3]) * (number >= spoiled_from)
        federation.play(number)
    key = publish_model(federation.stores, PublishModelRequest(run_id=RUN)).manifest_key
    return read_record(federation.stores.models, key, Manifest)


def accuracy_on(federation, number: int, rows) -> float:
    model = weights.decode(federation.model(number))
    test = federation.stores.data.get(keys.test_data("toy", "d1"))
    x, y = (weights.decode(test)[name][rows] for name in ("x", "label"))
    return float(np.mean((x @ model["kernel"] + model["bias"]).argmax(1) == y))


def test_one_half_of_the_test_set_chooses_the_round_and_the_other_is_reported(federation):
    federation.start(rounds=4, keep="best")
    manifest = play(federation, 1, 4, spoiled_from=3)
    value, best = max((accuracy_on(federation, number, slice(1, None, 2)), number) for number in range(1, 5))
    chosen = federation.record(keys.evaluated_round(RUN, 4), EvaluatedRound).best
    assert (best < 3, chosen.round, chosen.value, manifest.lineage.round) == (True, best, value, best)
    assert federation.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE)) == federation.model(best)
    assert manifest.metrics["accuracy"] == accuracy_on(federation, best, slice(0, None, 2))
    rounds = read_facts(federation.stores, RUN).rounds
    reported, choosing = ([accuracy_on(federation, one.number, slice(at, None, 2)) for one in rounds] for at in (0, 1))
    assert [one.metrics["accuracy"] for one in rounds] == reported != choosing
    verdict = read_facts(federation.stores, RUN).verdict
    assert (verdict.assessment.examples, verdict.assessment.scores["accuracy"]) == (20, manifest.metrics["accuracy"])
    assert verdict.remarks == (f"This is round {best} of 4, the best by its accuracy on the validation examples.",)
    assert {one.row % 2 for one in verdict.assessment.worst} <= {0}
    assert verify_run(federation.runs, federation.stores.models, RUN).findings == ()


def test_a_run_with_more_rounds_publishes_again_and_still_knows_its_best(federation):
    federation.start(rounds=2, keep="best")
    first = play(federation, 1, 2, spoiled_from=3)
    federation.start("again", run_id=RUN, rounds=3, keep="best")
    second = play(federation, 3, 3, spoiled_from=3)
    assert (second.version, second.lineage.round) == (2, first.lineage.round)


def test_with_keep_last_that_round_is_published_and_a_clearly_better_one_is_named(federation):
    federation.start(rounds=3, keep="last")
    assert play(federation, 1, 3, spoiled_from=3).lineage.round == 3
    verdict = read_facts(federation.stores, RUN).verdict
    assert verdict.assessment.examples == 40
    assert "was better" in verdict.remarks[0]
    assert "Without `--keep last`" in verdict.remarks[0]


def test_a_small_test_set_is_not_divided_and_own_models_have_no_best_round(federation):
    with pytest.raises(InvalidRunInput, match="their own models only of the last round"):
        federation.start(keep="best", strategy={"name": "ditto"})
    key = keys.dataset_index("toy", "d1")
    index = read_record(federation.stores.data, key, DataIndex).model_copy(update={"test_examples": 19})
    federation.stores.data.put(key, index.model_dump_json().encode())
    with pytest.raises(InvalidRunInput, match="has 19 examples, and dividing it takes 20"):
        federation.start(keep="best")


@pytest.mark.parametrize("are_clients", [False, True])
def test_each_half_has_whole_sources_or_test_clients(federation, are_clients):
    sources = np.arange(40) // 4
    data = federation.stores.data
    index = read_record(data, keys.dataset_index("toy", "d1"), DataIndex)
    tensors = weights.decode(data.get(index.test.key))
    body = weights.encode(tensors if are_clients else {**tensors, SOURCES: sources})
    test = index.test.model_copy(update={"sha256": data.put(index.test.key, body).sha256, "size": len(body)})
    changes = {"test": test, "test_row_clients": tuple(sources.tolist()) if are_clients else ()}
    data.put(keys.dataset_index("toy", "d1"), index.model_copy(update=changes).model_dump_json().encode())
    federation.start(rounds=3, keep="best")
    manifest = play(federation, 1, 3, spoiled_from=2)
    reported = mark_reported_half(tensors["label"], sources)
    assert (reported.sum(), np.isin(sources[reported], sources[~reported]).any()) == (20, False)
    chosen = federation.record(keys.evaluated_round(RUN, 3), EvaluatedRound).best
    assert chosen.value == accuracy_on(federation, chosen.round, ~reported)
    assert manifest.metrics["accuracy"] == accuracy_on(federation, chosen.round, reported)
    assert all(reported[one.row] for one in read_facts(federation.stores, RUN).verdict.assessment.worst)
    assert verify_run(federation.runs, federation.stores.models, RUN).findings == ()


def test_both_halves_get_each_class_and_a_single_source_is_divided_by_rows():
    sources = np.tile(np.arange(4), 5)
    reported = mark_reported_half(sources % 2, sources)
    assert (set(sources[reported]), set(sources[~reported])) == ({0, 1}, {2, 3})
    assert mark_reported_half(np.zeros(4), np.ones(4, np.int64)).tolist() == [True, False, True, False]
