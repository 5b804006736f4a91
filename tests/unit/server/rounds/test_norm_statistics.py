"""Clients keep their own statistics: they are never sent, and are computed from examples if needed."""

from typing import Any

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import DataIndex, EvaluatedRound, Manifest, PublishModelRequest
from edgetrain.federated import weights
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import CENTRED, CentredProgram, ToyPrograms
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program


@pytest.fixture
def centred() -> Federation:
    world = Federation(programs=ToyPrograms(CentredProgram()))
    put_data(world.stores, clients=10)
    put_program(world.stores, made=CENTRED)
    return world


def deltas(world: Federation) -> list[Any]:
    return [weights.decode(world.runs.get(update.key))["mean"] for update in world.closed().updates]


def test_statistics_neither_leave_a_client_nor_are_averaged(centred: Federation) -> None:
    centred.start(norm_statistics="local")
    centred.play()
    assert len(deltas(centred)) == 6
    assert not np.any(deltas(centred))
    before, after = (weights.decode(centred.model(number)) for number in (0, 1))
    np.testing.assert_array_equal(before["mean"], after["mean"])
    assert (before["kernel"] != after["kernel"]).any()


def test_they_are_averaged_unless_clients_keep_them(centred: Federation) -> None:
    centred.start()
    centred.play()
    assert all(delta.any() for delta in deltas(centred))
    assert centred.record(keys.evaluated_round(RUN, 1), EvaluatedRound).statistics is None
    assert centred.runs.find(keys.round_statistics(RUN, 1)) is None


def test_clients_use_their_own_statistics_and_those_of_the_test_set_are_published(centred: Federation) -> None:
    centred.start(rounds=1, norm_statistics="local", evaluation_clients=9)
    centred.play()
    model = weights.decode(centred.model())
    evaluated = centred.record(keys.evaluated_round(RUN, 1), EvaluatedRound)
    index = read_record(centred.stores.data, keys.dataset_index("toy", "d1"), DataIndex)

    def scored(key: str) -> tuple[np.ndarray, float]:
        examples = weights.decode(centred.stores.data.get(key))
        mean = examples["x"].mean(0)
        answers = (examples["x"] - mean) @ model["kernel"] + model["bias"]
        return mean, float(np.mean(answers.argmax(1) == examples["label"]))

    own = {test.client: scored(test.key)[1] for test in index.client_tests}
    assert {client.client: client.metrics["accuracy"] for client in evaluated.clients} == pytest.approx(own)
    mean, accuracy = scored(index.test.key)
    assert evaluated.metrics["accuracy"] == pytest.approx(accuracy)
    published = publish_model(centred.stores, PublishModelRequest(run_id=RUN), clock=centred.clock)
    files = read_record(centred.stores.models, published.manifest_key, Manifest).files
    stored = weights.decode(
        centred.stores.models.get(next(file.key for file in files if file.name == keys.WEIGHTS_FILE))
    )
    assert list(stored) == list(model)
    np.testing.assert_allclose(stored["mean"], mean, atol=1e-5)
    np.testing.assert_array_equal(stored["kernel"], model["kernel"])


def test_a_client_that_sends_its_statistics_all_the_same_is_refused(centred: Federation) -> None:
    centred.start(norm_statistics="local", updates_per_tile=3)
    centred.select()
    first, *others = centred.cohort()
    centred.train(others)
    sent = {spec.name: np.full(spec.shape, 0.25, np.float32) for spec in CENTRED.weights}
    centred.send(first, weights.encode(sent, centred.metadata(first)))
    for tile in centred.seal():
        centred.aggregate(tile)
    centred.close()
    (refusal,) = centred.closed().refused
    assert (refusal.client, refusal.error) == (first, "UpdateOutOfBounds")
    assert "mean has statistics of the client's data, which stay with the client in this run" in refusal.message


def test_the_run_is_proved(centred: Federation) -> None:
    centred.start(rounds=2, norm_statistics="local", strategy={"name": "fedadam"})
    centred.play(1)
    centred.play(2)
    verdict = verify_run(centred.stores.runs, centred.stores.models, RUN)
    assert (verdict.findings, [round_.recomputed for round_ in verdict.rounds]) == ((), [True, True])
    key = keys.round_statistics(RUN, 2)
    centred.runs.put(key, centred.runs.get(key)[:-1] + b"\7")
    (finding,) = verify_run(centred.stores.runs, centred.stores.models, RUN).findings
    assert (finding.code, finding.key, finding.round) == ("altered", key, 2)
