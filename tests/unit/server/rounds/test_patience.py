"""Runs with `patience`: when they stop, what they publish and say, and what is refused."""

import json

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.contracts import (
    SAMPLE_WEIGHT,
    DataIndex,
    EvaluatedRound,
    Manifest,
    PublishModelRequest,
    RunInput,
    RunRecord,
)
from edgetrain.contracts.learners import LAST_ROUND_WITHOUT_TREE, LearnerSpec, Linear
from edgetrain.errors import InvalidRunInput, RunInputDiffers
from edgetrain.federated.learners.trees.linear_start import LINEAR_ROUNDS
from edgetrain.server.history.reading import read_facts
from edgetrain.server.rounds import evaluate_model
from edgetrain.server.rounds.best_round import choose_best_round, read_best_round
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.validation.validation import check_task_for_patience, describe_score
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN


@pytest.fixture
def validation(monkeypatch):
    """Return a list for the validation metrics of the rounds, which replace the measured ones."""
    rounds = []

    def choose(earlier, run, number, _measured, classes, is_constant):
        metrics = {**rounds[number - 1]}
        is_constant = metrics.pop("is_constant", False)
        return choose_best_round(earlier, run, number, metrics, classes, is_constant=is_constant)

    monkeypatch.setattr(evaluate_model, "choose_best_round", choose)
    return rounds


def list_accuracies(*values):
    return [{"loss": 1.0, "accuracy": value} for value in values]


def finish(federation, position) -> Manifest:
    while position.more_rounds:
        position = federation.play(position.next_round)
    key = publish_model(federation.stores, PublishModelRequest(run_id=RUN)).manifest_key
    return read_record(federation.stores.models, key, Manifest)


@pytest.mark.parametrize(
    ("accuracies", "patience", "last", "best"),
    [
        ((0.5, 0.7, 0.6, 0.65, 0.9), 2, 4, 2),
        ((0.5, 0.4, 0.6, 0.5, 0.5, 0.9), 2, 5, 3),
        ((0.5, 0.5, 0.5, 0.5, 0.9), 3, 4, 4),  # a tie is no improvement, but its round is published
        ((0.5, 0.4, 0.9), 1, 2, 1),
    ],
)
def test_a_run_stops_when_its_patience_has_run_out(federation, validation, accuracies, patience, last, best):
    validation += list_accuracies(*accuracies)
    manifest = finish(federation, federation.start(rounds=9, patience=patience))
    assert (federation.state_table.run(RUN).rounds_done, manifest.lineage.round) == (last, best)
    assert federation.stores.models.get(keys.model_file("toy", 1, keys.WEIGHTS_FILE)) == federation.model(best)
    chosen, stopped = read_facts(federation.stores, RUN).verdict.remarks
    assert chosen == f"This is round {best} of {last}, the best by its accuracy on the validation examples."
    assert stopped.startswith(
        f"The run stopped early, because its accuracy on the validation examples had not improved for {patience} round"
    )
    assert verify_run(federation.runs, federation.stores.models, RUN).findings == ()


@pytest.mark.parametrize(
    ("losses", "accuracies", "last", "best"),
    [
        (
            (0.7, 0.6, 0.5, 0.4, 0.3, 0.3, 0.4),
            (0.8, 0.8, 0.8, 0.8, 0.9, 0.9, 0.8),
            7,
            6,
        ),  # the commonest class at first
        ((0.7, 0.6, 0.5, 0.5, 0.5), (0.8, 0.7, 0.7, 0.7, 0.7), 5, 1),  # the score alone chooses the round
        ((0.5, 0.9, 0.8, 0.7, 0.8), (0.8, 0.8, 0.8, 0.8, 0.8), 5, 5),  # a falling loss only pauses the count
        ((0.5, 0.6, 0.7, 0.8, 0.9), (0.6, 0.7, 0.8, 0.7, 0.7), 5, 3),
    ],
)
def test_a_run_goes_on_while_its_loss_falls(federation, validation, losses, accuracies, last, best):
    validation += [{"loss": loss, "accuracy": accuracy} for loss, accuracy in zip(losses, accuracies, strict=True)]
    manifest = finish(federation, federation.start(rounds=9, patience=2))
    assert (federation.state_table.run(RUN).rounds_done, manifest.lineage.round) == (last, best)


def test_rounds_with_a_constant_answer_do_not_count(federation, validation):
    validation += [{"loss": loss, "accuracy": 0.8, "is_constant": True} for loss in (0.3, 0.4, 0.5, 0.6)]
    validation += list_accuracies(0.9, 0.85)
    assert finish(federation, federation.start(rounds=9, patience=1)).lineage.round == 5
    assert federation.state_table.run(RUN).rounds_done == 6


@pytest.mark.parametrize(
    ("accuracy", "weights", "expected"),
    [(0.75, None, True), (0.25, None, True), (0.5, None, False), (1.0, None, False), (0.5, [1, 1, 1, 3], True)],
)
def test_a_constant_answer_has_the_accuracy_of_a_class_share(accuracy, weights, expected):
    y = {SPEC.y[0].name: np.array([0, 0, 0, 1])} | ({SAMPLE_WEIGHT: np.array(weights, np.float32)} if weights else {})
    assert evaluate_model.has_constant_accuracy(SPEC, {"accuracy": accuracy}, y) == expected


def test_added_rounds_go_on_counting_until_the_patience_is_used_up(federation, validation):
    validation += list_accuracies(0.8, 0.7, 0.7, 0.7, 0.9)
    first = finish(federation, federation.start(rounds=2, patience=3))
    assert first.lineage.stopped_by_patience is None
    with pytest.raises(RunInputDiffers, match="patience was 3, now 4"):
        federation.start("other", run_id=RUN, rounds=9, patience=4)
    second = finish(federation, federation.start("again", run_id=RUN, rounds=9, patience=3))
    assert (federation.state_table.run(RUN).rounds_done, second.lineage.stopped_by_patience) == (4, 3)
    with pytest.raises(InvalidRunInput, match=r"used up its patience of 3 in round 4.*--base-version 2"):
        federation.start("more", run_id=RUN, rounds=12, patience=3)
    assert federation.state_table.run(RUN).status == "SUCCEEDED"


def test_a_target_that_comes_first_ends_the_run(federation, validation):
    validation += list_accuracies(0.5)
    manifest = finish(federation, federation.start(rounds=9, patience=2, target={"metric": "loss", "value": 9}))
    assert federation.state_table.run(RUN).rounds_done == 1
    assert manifest.lineage.stopped_by_patience is None


def test_the_rounds_that_prepare_trees_do_not_count(federation, validation):
    validation += list_accuracies(*[0.5] * 10)
    federation.start(rounds=10, keep="best")
    for number in range(1, 9):
        federation.play(number)
    run = federation.record(keys.run_record(RUN), RunRecord)
    trees = LearnerSpec(name="trees", sums=1, max_term=1, rounds=60, is_standalone=True)
    run = run.model_copy(update={"learner": trees, "input": RunInput(task="toy", patience=1)})
    earlier = read_best_round(federation.runs, run, 7)
    assert [choose_best_round(earlier, run, at, validation[0], 2).stalled_rounds for at in (8, 9)] == [0, 1]
    assert max(LINEAR_ROUNDS) == LAST_ROUND_WITHOUT_TREE


def test_a_stored_choice_by_false_negatives_starts_anew(federation, validation):
    validation += [{"loss": 2.0, "false_negatives": 0.0}, {"loss": 0.3, "false_negatives": 4.0}]
    federation.start(rounds=2, keep="best")
    position = federation.play(1)
    key = keys.evaluated_round(RUN, 1)
    stored = json.loads(federation.runs.get(key))
    assert stored["best"] == {"round": 1, "metric": "loss", "value": 2.0}, "as earlier releases can read it"
    federation.runs.put(
        key, json.dumps(stored | {"best": {"round": 1, "metric": "false_negatives", "value": 0}}).encode()
    )
    assert finish(federation, position).lineage.round == 2
    assert federation.record(keys.evaluated_round(RUN, 2), EvaluatedRound).best.metric == "loss"


def test_patience_is_refused_if_nothing_can_judge_it(federation):
    with pytest.raises(InvalidRunInput, match="patience: expected none, because clients keep their own models"):
        federation.start(patience=2, strategy={"name": "ditto"})
    with pytest.raises(InvalidRunInput, match="patience"):
        federation.start(patience=0)
    wanted = RunInput(task="toy", patience=2)
    with pytest.raises(InvalidRunInput, match="ends by itself"):
        check_task_for_patience(wanted, learner=Linear(), is_measured_by_clients=False)
    with pytest.raises(InvalidRunInput, match="only clients measure"):
        check_task_for_patience(wanted, learner=None, is_measured_by_clients=True)
    key = keys.dataset_index("toy", "d1")
    index = read_record(federation.stores.data, key, DataIndex).model_copy(update={"test_examples": 19})
    federation.stores.data.put(key, index.model_dump_json().encode())
    with pytest.raises(InvalidRunInput, match=r"patience: there are no examples.*has 19.*or no patience$"):
        federation.start(patience=2)
    assert federation.runs.find(keys.run_record(RUN)) is None


def test_a_target_that_a_constant_answer_reaches_gets_a_warning():
    spec = SPEC.model_copy(update={"metrics": ("recall", "auc")})
    (warning,) = describe_score(RunInput(task="toy", target={"metric": "recall", "value": 0.9}), spec)
    assert warning.startswith("Warning: the target may stop the run at a useless model")
    assert describe_score(RunInput(task="toy", target={"metric": "auc", "value": 0.9}), spec) == []
