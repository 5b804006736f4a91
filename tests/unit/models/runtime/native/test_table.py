"""Both engines compute what TensorFlow does, for each network of the table, with the same random numbers."""

import ctypes
from itertools import product
from typing import get_args

import numpy as np
import pytest

from edgetrain.contracts import PlannedOperator, PlanStep
from edgetrain.contracts.plans import CellKind, PlannedActivation, PlannedCell
from edgetrain.errors import DataInvalid
from edgetrain.models.runtime.native.engine import NativeEngine
from edgetrain.models.runtime.native.layout import LOSSES
from edgetrain.models.runtime.native.library import Library, library_file
from edgetrain.tasks.compiler import exporting
from edgetrain.tasks.compiler.planning.layers import CALLED, LAYERS
from edgetrain.tasks.keras_internals import layers_within
from tests.helpers.engines import cases, reference
from tests.helpers.engines.table import PLANNED
from tests.helpers.essential import mark_essential

pytestmark = pytest.mark.tensorflow

#: The networks of `make test`.
ESSENTIAL = ("vectors", "two-pooled-convolutions", "batch normalisations", "dropouts", "attentions", "cells")


@pytest.mark.parametrize("name", mark_essential(PLANNED, *ESSENTIAL))
def test_the_engine_in_c_equals_tensorflow(name, library):
    model, spec = reference.network(name)
    assert spec.plan, exporting.unplanned_because(model, spec)
    cases.check(NativeEngine(library, spec), reference.case(name))


def test_the_build_for_avx2_equals_tensorflow(library, monkeypatch):
    """A processor with AVX-512 never chooses it."""
    loaded = ctypes.CDLL(str(library_file()))
    if not hasattr(loaded, "processor_level"):
        pytest.skip("only the library for x86 has two builds")
    loaded.processor_level = lambda: 3
    monkeypatch.setattr(ctypes, "CDLL", lambda _: loaded)
    older = Library(library_file())
    assert older.network_learn.__name__.endswith("_v3")
    for case in map(reference.case, PLANNED):
        cases.check(NativeEngine(older, case.spec), case)


@pytest.mark.parametrize("name", PLANNED)
def test_litert_equals_tensorflow(name):
    cases.check(reference.engine(name, "litert"), reference.case(name))


@pytest.mark.parametrize("kind", ["native", "litert"])
def test_the_boxes_of_padding_do_not_count(kind, library):
    engine = reference.engine("regions", kind)
    case = reference.case("regions")
    for padding in (-1, np.nan):
        batches = {title: {**batch, "y": batch["y"].copy()} for title, batch in case.batches.items()}
        for batch in batches.values():
            batch["y"][batch["y"][..., 0] < 0, 1:] = padding
        cases.check(engine, cases.Case(case.spec, case.weights, batches))


def test_the_table_has_all_that_a_plan_can_have():
    models, specs = zip(*map(reference.network, PLANNED), strict=True)
    steps = [step for spec in specs for step in spec.plan]
    # Only plans of earlier versions have these two.
    assert set(get_args(PlannedOperator)) - {step.operator for step in steps} == {"flatten", "sigmoid"}
    assert {step.activation for step in steps} == {None, *get_args(PlannedActivation)}
    assert {name for step in steps for name in step.model_dump()} == PlanStep.model_fields.keys()
    cells = [step.cell for step in steps if step.cell]
    assert {cell.kind for cell in cells} == {*get_args(CellKind)}
    assert {name for cell in cells for name in cell.model_dump()} == PlannedCell.model_fields.keys()
    assert {spec.loss for spec in specs} == set(LOSSES)
    assert {*LAYERS, *CALLED} <= {type(layer) for model in models for layer in layers_within(model)}


@pytest.mark.parametrize(("kind", "unknown"), [*product(("native", "litert"), (20, -21, 3e9)), ("native", np.nan)])
def test_an_unknown_id_is_reported_once(kind, unknown, library):
    engine = reference.engine("words", kind)
    case = reference.case("words")
    x, y = reference.examples("words", 3, rng := np.random.default_rng(0))
    x[-1, -1] = unknown
    with pytest.raises(DataInvalid, match="Embedding has no row"):
        engine.infer(list(case.weights.values()), x)
    with pytest.raises(DataInvalid, match="Embedding has no row"):
        engine.step(cases.batch_of(x, y), cases.RATE, rng)
    cases.check(engine, case)


@pytest.mark.parametrize("kind", ["native", "litert"])
def test_a_negative_id_counts_from_the_end_as_in_keras(kind, library):
    model, _ = reference.network("words")
    weights = reference.case("words").weights
    x = -1 - reference.examples("words", 3, np.random.default_rng(0))[0]
    np.testing.assert_allclose(reference.engine("words", kind).infer(list(weights.values()), x), model(x), atol=1e-5)
