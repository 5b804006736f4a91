"""A run without `keep` goes back to an earlier round after a decline, and reports on its whole test set."""

import json

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound, Manifest, PublishModelRequest, RunRecord
from edgetrain.errors import RunInputDiffers
from edgetrain.federated import weights
from edgetrain.models.detection.thresholds import Thresholds
from edgetrain.server.history.reading import read_facts
from edgetrain.server.rounds import evaluate_model
from edgetrain.server.rounds.best_round import read_kept_round
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.storage.base import read_record
from tests.helpers.fakes.echoes import detections
from tests.helpers.rounds.federation import RUN
from tests.helpers.rounds.models import as_detector
from tests.helpers.sites.operator import scores


def play(federation, rounds, spoiled=(3,)) -> None:
    """Play rounds. In the `spoiled` ones, each training moves the model towards one answer."""
    for number in rounds:
        federation.programs.program.noise = np.array([3, -3]) * (number in spoiled)
        federation.play(number)


def publish(federation) -> Manifest:
    key = publish_model(federation.stores, PublishModelRequest(run_id=RUN)).manifest_key
    return read_record(federation.stores.models, key, Manifest)


def measure(federation, number: int) -> dict[str, float]:
    test = weights.decode(federation.stores.data.get(keys.test_data("toy", "d1")))
    return scores(weights.decode(federation.model(number)), test["x"], test["label"])


def test_a_spoiled_run_publishes_its_good_round_and_says_why(federation):
    federation.start(rounds=3)
    play(federation, (1, 2, 3))
    manifest = publish(federation)
    good = measure(federation, 2)
    assert federation.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE)) == federation.model(2)
    assert manifest.metrics == pytest.approx(good, rel=1e-5)
    verdict = read_facts(federation.stores, RUN).verdict
    assert (verdict.assessment.examples, verdict.assessment.scores["accuracy"]) == (40, good["accuracy"])
    assert verdict.remarks[0] == (
        "This is round 2 of 3, because the model later became clearly worse: its accuracy went from "
        f"{100 * good['accuracy']:.1f} % to {100 * measure(federation, 3)['accuracy']:.1f} %."
    )
    assert federation.state_table.run(RUN).result.value == good["accuracy"]
    assert verify_run(federation.runs, federation.stores.models, RUN).findings == ()


def test_more_rounds_continue_from_the_last_model_and_are_judged_anew(federation):
    federation.start(rounds=2)
    play(federation, (1, 2))
    assert publish(federation).lineage.decline is None
    federation.start("longer", run_id=RUN, rounds=3)
    play(federation, (3,))
    assert publish(federation).lineage.round == 2
    federation.start("longest", run_id=RUN, rounds=8)
    federation.programs.program.noise = np.array([-2.6, 2.6])  # it mends the model
    federation.play(4)
    play(federation, (5, 6, 7, 8))
    assert federation.closed(4).base == federation.closed(3).next
    third = publish(federation)
    assert (third.version, third.lineage.round, third.lineage.decline is not None) == (3, 8, False)


def test_a_run_that_its_budget_ends_goes_back_too(federation, monkeypatch):
    federation.start(rounds=9, budget_dollars=100)
    play(federation, (1, 2))
    monkeypatch.setattr("edgetrain.contracts.round_metrics.RoundCost.leaves_room_in", lambda *_: False)
    play(federation, (3,))
    assert publish(federation).lineage.round == 2


def test_a_round_whose_model_was_erased_is_passed_over(federation):
    federation.start(rounds=4)
    play(federation, (1, 2, 3), spoiled=())
    federation.runs.delete([*federation.runs.versions(keys.global_model(RUN, 2))])
    federation.runs.delete([*federation.runs.versions(keys.global_model(RUN, 1))])
    play(federation, (4,), spoiled=(4,))
    assert publish(federation).lineage.round == 3
    federation.start("longer", run_id=RUN, rounds=5)
    federation.runs.delete([*federation.runs.versions(keys.global_model(RUN, 3))])
    play(federation, (5,), spoiled=(5,))
    assert publish(federation).lineage.round >= 4


@pytest.mark.parametrize(
    "given", [{"privacy": {"noise_multiplier": 1.0}, "clients_per_round": 10}, {"strategy": {"name": "ditto"}}]
)
def test_a_private_or_personalising_run_makes_no_choice(federation, given):
    federation.start(rounds=3, **given)
    assert not federation.record(keys.run_record(RUN), RunRecord).may_go_back


@pytest.mark.parametrize("given", [{}, {"keep": "last"}])
def test_a_run_of_an_earlier_release_still_publishes_its_last_round(federation, given):
    federation.start(rounds=2)
    stored = json.loads(federation.runs.get(keys.run_record(RUN)))
    del stored["may_go_back"]
    federation.runs.put(keys.run_record(RUN), json.dumps(stored).encode())
    federation.start("longer", run_id=RUN, rounds=3, **given)
    play(federation, (1, 2, 3))
    assert publish(federation).lineage.round == 3


def test_a_default_run_is_not_resumed_with_keep_last(federation):
    federation.start(rounds=2)
    with pytest.raises(RunInputDiffers, match="keep was"):
        federation.start("again", run_id=RUN, rounds=2, keep="last")


def test_a_detector_gets_the_thresholds_of_the_round_to_which_it_goes_back(federation, monkeypatch):
    federation.start(rounds=3)
    play(federation, (1, 2, 3))
    run = federation.record(keys.run_record(RUN), RunRecord)
    as_detector(federation, run)
    last = federation.record(keys.evaluated_round(RUN, 3), EvaluatedRound)
    asked = []

    def choose(data, program, run, index, model):
        asked.append(weights.encode(model))
        return Thresholds(0.4, 0.6)

    monkeypatch.setattr(federation.programs, "get", lambda *_: detections()[0])
    monkeypatch.setattr(evaluate_model, "_choose_detector_thresholds", choose)
    last = evaluate_model._add_decline(federation.stores, federation.programs, run, last, None)
    federation.runs.put(keys.evaluated_round(RUN, 3), last.model_dump_json().encode())
    kept = read_kept_round(federation.runs, run, 3)
    assert (kept.closed.round, kept.min_score, kept.doubt_score) == (2, 0.4, 0.6)
    assert asked == [weights.encode(weights.decode(federation.model(2)))]
