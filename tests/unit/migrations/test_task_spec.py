"""Both formats of `task.json`. Each `spec_*.json` is named after its task, and the commit that wrote it."""

import json

import pytest
from pydantic import ValidationError

from edgetrain import Trees
from edgetrain.contracts import ClientSettings, PlanStep, TaskSpec
from edgetrain.contracts.plans import PlannedCell
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.contracts.sites.data import SiteData
from edgetrain.contracts.sites.divisions import Division
from edgetrain.contracts.terms import RoundTerms
from edgetrain.federated.learners.registry import create_learner
from edgetrain.federated.protocol.features import list_required_features
from edgetrain.inputs import Windows
from edgetrain.inputs.declarations import describe_encoding, find_served_settings, find_settings
from edgetrain.models.inference.interfaces import describe_interface
from tests.helpers.project import ROOT

STORED = {path.stem.split("_")[0]: path.read_text() for path in (ROOT / "tests/stored/specs").iterdir()}
LOG = {"kind": "logs", "channels": ["kwh"], "rate": 1 / 86_400, "length": 8, "hop": 8}


def read(name: str) -> TaskSpec:
    return TaskSpec.model_validate_json(STORED[name])


def in_format_2(spec: TaskSpec) -> TaskSpec:
    return spec.model_copy(update={"format": 2})


@pytest.mark.parametrize("name", sorted(STORED))
def test_format_1_is_written_as_it_was_read(name):
    spec = read(name)
    assert (spec.format, spec.preprocessing) == (1, {})
    assert json.loads(spec.model_dump_json()) == json.loads(STORED[name])


@pytest.mark.parametrize("name", sorted(STORED))
def test_format_2_has_every_field_and_means_the_same(name):
    spec = in_format_2(read(name))
    written = spec.model_dump_json()
    assert json.loads(written).keys() == TaskSpec.model_fields.keys()
    assert TaskSpec.model_validate_json(written) == spec
    assert Division(spec=spec, settings=SiteData()).name == Division(spec=read(name), settings=SiteData()).name


def test_stowed_fields_are_read():
    pumps = read("pumps")
    assert (pumps.thresholds, pumps.input_spec.label_column) == ((0.94, 0.06), "state")
    assert [column["name"] for column in pumps.input_spec.columns["columns"]] == ["heat", "shake", "make"]
    assert read("quiet").run_defaults.dp_sgd is not None


@pytest.mark.parametrize("number", [1, 2])
def test_new_thresholds_are_where_the_manual_of_0_8_has_them(number):
    spec = read("pumps").model_copy(update={"format": number}).with_thresholds((0.5, 0.5))
    written = json.loads(spec.model_dump_json())
    assert (written["preprocessing"]["edgetrain_thresholds"], "thresholds" in written) == ([0.5, 0.5], number == 2)
    assert "edgetrain_thresholds" not in spec.with_thresholds(None).model_dump_json()


def test_a_plan_with_a_recurrent_step_is_stowed_in_format_1():
    step = PlanStep(operator="recurrent", sources=(0, 1, 2, 3), weights=(0, 1), cell=PlannedCell(kind="gru"))
    spec = read("risk").model_copy(update={"plan": (step,)})
    written = json.loads(spec.model_dump_json())
    assert ("plan" in written, len(written["preprocessing"]["edgetrain_plan"])) == (False, 1)
    assert TaskSpec.model_validate(written) == spec


def test_stored_trees_without_a_version_have_the_first():
    stored = json.loads(STORED["pumps"])
    del stored["learner"]["settings"]["version"]
    spec = TaskSpec.model_validate(stored)
    assert (Trees(**spec.learner.settings).version, Trees().version) == (1, 3)
    assert spec.model_dump(mode="json") == stored
    terms = RoundTerms.model_construct(settings=ClientSettings(), learner=spec.learner)
    assert not [name for name in list_required_features(terms) if name.startswith("trees_")]
    assert spec.learner.model_dump() == stored["learner"], "as a ticket has it for a device of 0.8"
    assert create_learner(read("pumps")).settings.version == 2


def test_stored_windows_keep_their_settings_and_their_encoding():
    stored = json.loads(STORED["load"])
    assert find_settings(read("load")).version == 1
    stored["preprocessing"]["edgetrain_input"] = LOG
    spec = TaskSpec.model_validate(stored)
    settings = find_settings(spec)
    assert (settings.label_at, settings.has_short_dates) == ("mean", False)
    assert describe_encoding(spec) == {name: LOG[name] for name in LOG if name != "kind"} | {
        "max_gap": 5,
        "missing": [],
    }
    # A trainer's `onnx.json` has such an interface.
    interface = ModelInterface.model_validate(describe_interface(spec).model_dump() | {"input": LOG})
    assert find_served_settings(interface) == settings


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({}, (1, "end", True)),
        ({"ahead": 1}, (2, "mean", True)),
        ({"rate": 50}, (1, "end", False)),
        ({"time_unit": "s"}, (1, "end", False)),
        ({"rate": 1, "ahead": 1, "has_calendar": True}, (2, "mean", True)),
    ],
)
def test_new_windows_get_the_best_defaults_that_suit_them(given, expected):
    settings = Windows(**{name: LOG[name] for name in LOG if name != "kind"} | given)
    assert (settings.version, settings.label_at, settings.has_short_dates) == expected
    assert settings.to_json().keys() == {"kind", *Windows.model_fields}


def test_a_later_format_is_refused_by_name():
    with pytest.raises(ValidationError, match="has format 3: expected at most 2; upgrade Edgetrain"):
        TaskSpec.model_validate(json.loads(STORED["risk"]) | {"format": 3})
