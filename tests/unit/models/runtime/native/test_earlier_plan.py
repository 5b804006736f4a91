"""A stored plan of an earlier version, with all of its operators, gives the logits that its own engine gave."""

import json
from pathlib import Path

import numpy as np

from edgetrain.contracts import TaskSpec
from edgetrain.models.runtime.native.engine import NativeEngine


def test_an_earlier_plan_gives_the_same_logits(library):
    stored = json.loads(Path(__file__).with_name("earlier_plan.json").read_text())
    spec = TaskSpec.model_validate_json(json.dumps(stored["spec"]))
    rng = np.random.default_rng(0)
    assert json.loads(spec.model_dump_json()) == stored["spec"]
    assert {"flatten", "sigmoid"} <= {step.operator for step in spec.plan}
    weights = [rng.standard_normal(tensor.shape, np.float32) / 2 for tensor in spec.weights]
    x = rng.standard_normal((2, *spec.x.shape), np.float32)
    np.testing.assert_allclose(NativeEngine(library, spec).infer(weights, x), stored["logits"], atol=1e-5)
