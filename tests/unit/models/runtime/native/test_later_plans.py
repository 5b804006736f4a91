"""A plan that earlier versions cannot read is written where they ignore it, and one of a later version is ignored."""

import json
from pathlib import Path

import pytest
from pydantic import ValidationError

from edgetrain.contracts import PlanStep, TaskSpec
from edgetrain.contracts.plans import LATER_PLAN, PlannedCell
from edgetrain.models.runtime.engines import engine_of

EARLIER = json.loads(Path(__file__).with_name("earlier_plan.json").read_text())["spec"] | {
    "preprocessing": {"scale": 2}
}
RECURRENT = PlanStep(operator="recurrent", sources=(0, 1, 2, 3), weights=(0, 1), cell=PlannedCell(kind="gru"))


def with_step(step: PlanStep) -> TaskSpec:
    spec = TaskSpec.model_validate(EARLIER)
    return spec.model_copy(update={"plan": (*spec.plan, step)})


def test_a_plan_that_earlier_versions_know_stays_in_its_place():
    assert json.loads(TaskSpec.model_validate(EARLIER).model_dump_json()) == EARLIER


@pytest.mark.parametrize("changes", [{}, {"cell": None}, {"operator": "dense"}])
def test_a_new_operator_or_field_is_written_into_preprocessing(changes):
    """Without that key, it is the `task.json` of an earlier version for a model without a plan."""
    spec = with_step(RECURRENT.model_copy(update=changes))
    written = json.loads(spec.model_dump_json())
    assert written["preprocessing"].pop(LATER_PLAN)[:-1] == EARLIER["plan"]
    assert written == {name: value for name, value in EARLIER.items() if name != "plan"}
    assert TaskSpec.model_validate_json(spec.model_dump_json()) == TaskSpec.model_validate(spec.model_dump()) == spec


@pytest.mark.parametrize(
    "later",
    [
        [{"operator": "future", "sources": [0]}],
        [{"operator": "dense", "sources": [0], "activation": "future"}],
        [{"operator": "dense", "sources": [0], "future": True}],
        [{"operator": "recurrent", "sources": [0], "cell": {"kind": "future"}}],
        {"format": 2},
    ],
)
def test_a_plan_of_a_later_version_is_kept_and_trains_in_litert(later):
    written = json.loads(with_step(RECURRENT).model_dump_json())
    written["preprocessing"][LATER_PLAN] = later
    spec = TaskSpec.model_validate_json(json.dumps(written))
    assert (spec.plan, engine_of(spec)) == ((), "litert")
    assert json.loads(spec.model_dump_json()) == written
    with pytest.raises(ValidationError):
        TaskSpec.model_validate(EARLIER | {"plan": later})
