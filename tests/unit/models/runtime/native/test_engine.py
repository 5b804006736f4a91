"""The engine in C: its matrices, invalid plans, and when it is chosen.

`tests/unit/models/runtime/native/` checks what it computes.
"""

import re
from fractions import Fraction
from pathlib import Path

import pytest
from numpy._core import _multiarray_umath

from edgetrain.contracts import PlanStep, TaskSpec, TensorSpec
from edgetrain.contracts.plans import PlannedCell
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.models.runtime import engines
from edgetrain.models.runtime.native import build, layout, library, matrices, structures
from edgetrain.models.runtime.training_program import TrainingProgram

if library.load_library() is None:
    pytest.skip("there is no engine in C for this machine: make install builds it", allow_module_level=True)


@pytest.mark.parametrize(("kernel", "tile"), matrices.METHODS)
def test_minimal_filtering_is_exact_in_fractions(kernel, tile):
    a, g, b = matrices.minimal_filtering(kernel, tile)
    x = [Fraction(i * i % 7 + 1) for i in range(tile)]
    w = [Fraction(i + 1) for i in range(kernel)]
    times = lambda matrix, vector: [sum(p * q for p, q in zip(line, vector, strict=True)) for line in matrix]  # noqa: E731
    products = [p * q for p, q in zip(times(g, w), times(b, x), strict=True)]
    wanted = [sum(x[i + j] * w[j] for j in range(kernel)) for i in range(tile + 1 - kernel)]
    assert times([list(column) for column in zip(*a, strict=True)], products) == wanted


DENSE = PlanStep(operator="dense", sources=(0,), weights=(0, 1))
SPEC = {
    "x": TensorSpec(name="x", shape=(4, 4, 1)),
    "weights": (TensorSpec(name="k", shape=(16, 3)), TensorSpec(name="b", shape=(3,))),
}


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("plan", "sentence"),
    [
        ([DENSE.model_copy(update={"sources": (1,)})], "needs the result of a later step"),
        ([DENSE.model_copy(update={"sources": (0, 0)})], "it has 2 sources"),
        ([DENSE.model_copy(update={"weights": (0,)})], "uses the weights"),
        ([DENSE.model_copy(update={"weights": (0, 7)})], "it has the weights"),
        ([DENSE.model_copy(update={"weights": (1, 0)})], "its weights are"),
        ([DENSE.model_copy(update={"operator": "convolution"})], "its kernel is"),
        ([PlanStep(operator="max_pooling", sources=(0,), size=(5, 1)), DENSE], "nothing is left"),
        ([PlanStep(operator="upsampling", sources=(0,), size=(60_000, 60_000)), DENSE], "larger than"),
        ([PlanStep(operator="relu", sources=(0,), relu=True), DENSE], "expected none"),
        ([DENSE, PlanStep(operator="add", sources=(0, 1))], "different shapes"),
        ([DENSE, PlanStep(operator="concatenate", sources=(0, 1))], "different sizes"),
        ([PlanStep(operator="flatten", sources=(0,))], "uses the weights"),
    ],
)
def test_a_plan_that_does_not_fit_is_refused_before_c_sees_it(network, plan, sentence):
    spec = TaskSpec.model_validate(network.spec.model_dump() | SPEC | {"plan": tuple(plan)})
    with pytest.raises(ProgramInvalid, match=sentence):
        layout.laid_out(spec)


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("changes", "sentence"),
    [
        ({"cell": None}, "it has no cell"),
        ({"cell": PlannedCell(kind="lstm")}, "its weights are"),
        ({"cell": PlannedCell(kind="gru_reset_before")}, r"expected .*\[9\]\]"),
        ({"mask": (1, 1, 4)}, "a number for each step"),
        ({"x": (2, 5, 2)}, "expected a series"),
        ({"inputs": (1, 2, 2)}, "expected 2 for all gates, or for each of 3"),
        ({"state": (1, 3, 2)}, "expected 3 for all gates"),
        ({"x": (1, 2**23, 2), "mask": (1, 1, 2**23)}, "larger than"),
    ],
)
def test_a_recurrent_step_that_does_not_fit_is_refused(network, changes, sentence):
    def spec(cell, x, **constants):
        plan = [PlanStep(operator="constant", sources=(), shape=shape, values=(1,)) for shape in constants.values()]
        plan += [PlanStep(operator="recurrent", sources=(0, 1, 2, 3), weights=(0, 1, 2), cell=cell)]
        weights = [TensorSpec(name=f"w{i}", shape=(rows, 9)) for i, rows in enumerate((2, 3, 2))]
        return network.spec.model_copy(update={"x": TensorSpec(name="x", shape=x), "weights": weights, "plan": plan})

    fitting = {"cell": PlannedCell(kind="gru"), "x": (5, 2), "mask": (1, 1, 5), "inputs": (1, 3, 2), "state": (1, 1, 3)}
    assert layout.laid_out(spec(**fitting))
    with pytest.raises(ProgramInvalid, match=sentence):
        layout.laid_out(spec(**fitting | changes))


@pytest.mark.tensorflow
def test_weighted_classes_need_a_weight_for_each_step(network):
    plan = (PlanStep(operator="pointwise", sources=(0,), weights=(0,)),)
    steps = {"weights": (TensorSpec(name="k", shape=(1, 3)),), "y": (TensorSpec(name="y", shape=(4, 4)),), "plan": plan}
    spec = network.spec.model_copy(update=SPEC | steps | {"weighted": True})
    assert layout.laid_out(spec)
    with pytest.raises(ProgramInvalid, match="the kind regression"):
        layout.laid_out(spec.model_copy(update={"kind": "regression"}))


def test_python_and_c_have_the_same_structures():
    """Each structure has the same fields, in the same order. Loading a library compares their sizes."""
    header = re.sub(r"/\*.*?\*/", "", (build.SOURCE / "network.h").read_text(), flags=re.DOTALL)
    bodies = {name: body for body, name in re.findall(r"typedef struct \{([^}]*)\} (\w+);", header)}
    for structure in (structures.Step, structures.Weight, structures.Rule, structures.Description):
        in_c = re.findall(r"(\w+)(?:\[\w+\])?[,;]", bodies[structure.__name__])
        assert [name for name, _ in structure._fields_] == ["first" if name == "in" else name for name in in_c]


@pytest.mark.tensorflow
def test_the_variable_selects_the_engine(network, monkeypatch):
    assert network.spec.plan
    assert engines.engine_of(network.spec) == "native"
    assert engines.engine_of(network.spec.model_copy(update={"plan": ()})) == "litert"
    monkeypatch.setenv(engines.ENGINE_VARIABLE, "litert")
    assert engines.engine_of(network.spec) == "litert"
    monkeypatch.setenv(engines.ENGINE_VARIABLE, "fast")
    with pytest.raises(UsageError, match="EDGETRAIN_ENGINE is 'fast': expected litert, or native"):
        TrainingProgram(network.program, network.spec)


@pytest.mark.tensorflow
def test_without_a_library_programs_run_under_litert(network, monkeypatch, tmp_path):
    monkeypatch.setattr(library, "FOLDER", tmp_path)
    monkeypatch.setattr(engines, "load_library", library.load_library.__wrapped__)
    assert engines.engine_of(network.spec) == "litert"
    library.library_file().write_bytes(b"no library")
    assert engines.engine_of(network.spec) == "litert"


def test_an_engine_of_another_version_is_reported(monkeypatch):
    """Any other library has none of the functions."""
    monkeypatch.setattr(library, "library_file", lambda: Path(_multiarray_umath.__file__))
    with pytest.warns(UserWarning, match=r"from another version .* `make install` builds it again"):
        assert library.load_library.__wrapped__() is None
