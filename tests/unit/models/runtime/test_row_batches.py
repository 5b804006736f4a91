"""A network answers many rows at once only if each gets the answer that it gets alone."""

import numpy as np
import pytest
from ai_edge_litert import schema_py_generated as schema

from edgetrain.federated.model_writer import ModelWriter, Operator
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.models.runtime.row_batches import RowBatches
from tests.helpers.fakes.programs import SPEC

X = np.arange(3300, dtype=np.float32).reshape(-1, 3)


@pytest.mark.parametrize("fault", [None, "fixed size", "mixes rows"])
def test_a_model_that_cannot_take_batches_is_left_to_the_caller(tmp_path, fault):
    graph = ModelWriter("input", (1, 3))
    other = graph.input
    if fault == "fixed size":
        other = graph.apply(Operator.RESHAPE, [graph.input, graph.integers([1, 3])], (1, 3))
    elif fault == "mixes rows":
        other = graph.apply(
            Operator.SUM, [graph.input, graph.integers([0])], (1, 3), schema.ReducerOptionsT(keepDims=True)
        )
    doubled = graph.apply(Operator.ADD, [graph.input, other], (1, 3), schema.AddOptionsT())
    (file := tmp_path / "model.tflite").write_bytes(graph.model({"numbers": doubled}))
    found = RowBatches(tmp_path, SPEC, FrozenModel(file), "numbers").run(X)
    assert found is None if fault else found.tolist() == (2 * X).tolist()
