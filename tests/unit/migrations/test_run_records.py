"""The stored records of runs and trainings keep their meaning. Releases have written those in `runs/`."""

import json
from typing import Any

import pytest

from edgetrain.contracts import (
    PrivacyBudget,
    PrivacySettings,
    Promotion,
    ReservedRound,
    RunRecord,
    ScoredModel,
    TrainedModel,
)
from edgetrain.errors import DataInvalid
from edgetrain.federated.privacy.budgets import compute_spent_epsilon
from edgetrain.federated.privacy.clipping import adapt_clip_norm, compute_sum_noise
from edgetrain.server.validation.resuming import check_resumable
from edgetrain.storage.base import parse_record
from tests.helpers.project import ROOT

STORED = ROOT / "tests/stored/runs"
TRAINING = {"training_id": "first", "task": "digits"}


def read(name: str, without: tuple[str, ...] = (), **changes: Any) -> RunRecord:
    stored = json.loads((STORED / f"{name}.json").read_bytes()) | changes
    body = json.dumps({field: value for field, value in stored.items() if field not in without})
    return parse_record(body.encode(), "run.json", RunRecord)


@pytest.mark.parametrize(
    ("name", "clients", "min_group", "sensitivity", "counts_device_rounds"),
    [("cut_0_1", None, 0, 1, True), ("private_0_2", 12, 0, 0.5, False), ("trees_0_8", 3, 10, 1, True)],
)
def test_a_run_gets_the_values_with_which_it_began(
    name: str, clients: int | None, min_group: int, sensitivity: float, counts_device_rounds: bool
) -> None:
    run = read(name)
    assert (run.format, run.clients, run.min_group, run.client_means) == (2, clients, min_group, ())
    assert (run.count_sensitivity, run.counts_device_rounds) == (sensitivity, counts_device_rounds)
    assert not run.exposes_values
    assert RunRecord.model_validate_json(run.model_dump_json()) == run


def test_trees_without_a_minimum_expose_values() -> None:
    assert read("trees_0_8", without=("min_group",)).exposes_values


@pytest.mark.parametrize(("sites", "means"), [({"sites": ["a", "b"]}, ("loss",)), ({}, ())])
def test_all_that_the_sites_of_a_trainer_reported_were_means(sites: dict[str, Any], means: tuple[str, ...]) -> None:
    assert read("cut_0_1", trainer="0" * 64, input={"task": "digits", **sites}).means_among(["loss"]) == means


def test_a_run_is_resumed_with_its_input_and_with_its_defaults() -> None:
    run = read("cut_0_1")
    given = {"task": "digits", "rounds": 12, "clients_per_round": 4, "seed": 4}
    assert check_resumable(run, given).round_timeout_seconds == 600


def test_adaptive_clipping_computes_what_0_2_computed() -> None:
    """The expected numbers are the results of that release's `noise_of_sum` and `next_clip_norm`."""
    sensitivity = read("private_0_2").count_sensitivity
    privacy = ReservedRound.model_validate_json((STORED / "reserved_0_2.json").read_bytes()).privacy
    settings = PrivacySettings(clip_norm="adaptive", epsilon=8)
    assert compute_sum_noise(settings, privacy, sensitivity) == 0.8170661009571584
    assert adapt_clip_norm(settings, privacy, 2, 7, bytes(32), sensitivity) == 1.0635665651148645


def test_a_budget_of_0_2_keeps_what_it_has_spent() -> None:
    share = {"run_id": "private", "rounds": 2, "noise_multiplier": 0.7076, "sampling_probability": 0.5}
    budget = PrivacyBudget.model_validate_json(json.dumps({"task": "digits", "runs": [share]}))
    assert compute_spent_epsilon(budget, []) == pytest.approx(7.982943771475011)
    assert PrivacyBudget.model_validate_json(budget.model_dump_json()) == budget


def test_a_run_of_0_2_without_a_sample_is_charged_to_every_device_too() -> None:
    share = {"rounds": 2, "noise_multiplier": 2, "sampling_probability": 1}

    def spend(first: dict[str, Any]) -> float:
        runs = [first | {"run_id": "first"}, share | {"run_id": "second", "clients": "devices"}]
        return compute_spent_epsilon(PrivacyBudget.model_validate({"task": "toy", "runs": runs}), [{"second": 2}])

    assert spend(share) == pytest.approx(spend(share | {"clients": "imported", "rounds": 4}), rel=0.01)
    assert spend(share) > spend(share | {"clients": "imported"}) * 1.3


def test_a_later_format_is_refused_by_name() -> None:
    with pytest.raises(DataInvalid, match=r"Edgetrain 1\.4 has started run 'rare' in the format 3.*deploy 1\.4 or"):
        read("trees_0_8", format=3, code_version="1.4", input="of another kind")


def test_a_record_of_today_must_have_its_values() -> None:
    with pytest.raises(DataInvalid, match=r"run\.json: not a RunRecord: count_sensitivity"):
        read("trees_0_8", format=2)


def test_a_promotion_loses_its_configuration() -> None:
    stored = TRAINING | {"version": 2, "endpoint": "e", "before": None, "state": "CHANGING", "why": None}
    assert Promotion.model_validate_json(json.dumps(stored | {"config": "e-v2-0123abcd"})).model_dump() == stored


def test_a_jobs_output_loses_its_test_image() -> None:
    stored = {"task": "digits", "model": "m", "files": [], "metrics": {}, "history": [], "hyperparameters": {}}
    golden = {"picture": "golden.jpg", "detections": []}
    assert "golden" not in TrainedModel.model_validate(stored | {"golden": golden}).model_dump()


@pytest.mark.parametrize(("errors", "choice"), [({}, "first"), ({"missed": 0, "wrong": 1}, "worst")])
def test_images_without_counted_errors_were_the_first(errors: dict[str, int], choice: str) -> None:
    scores = {"metrics": {}, "live_version": None, "live_metrics": None, "why": "so"}
    images = [{"row": 0, "truths": [], "found": [], **errors}]
    stored = {"training_id": "first", "is_good_enough": True, "pictures": images, **scores}
    assert ScoredModel.model_validate_json(json.dumps(stored)).image_choice == choice
