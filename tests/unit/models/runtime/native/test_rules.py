"""The optimisers and DP-SGD in C equal those in NumPy, which other tests compare with Keras and with examples
computed by hand.
"""

from dataclasses import replace

import numpy as np
import pytest

from edgetrain.errors import DataInvalid
from edgetrain.models.runtime.native.engine import NativeEngine
from tests.helpers.engines import reference
from tests.helpers.engines.rules import RULES, InNumPy, check_steps
from tests.helpers.engines.table import PLANNED
from tests.helpers.essential import mark_essential

pytestmark = pytest.mark.tensorflow

#: Only dense layers; a convolution before them; and weights whose gradients are stored for each example.
PRIVATE = ("vectors", "two-pooled-convolutions", "dropouts", "attentions", "other normalisations", "penalised")
#: Shorter than every example's gradient, and longer than most.
CLIP_NORMS = (0.1, 20.0)


def engines(library, spec):
    return NativeEngine(library, spec), InNumPy(NativeEngine(library, spec), spec)


@pytest.mark.parametrize("rule", RULES)
@pytest.mark.parametrize("name", ["vectors", "dropouts", "batch normalisations"])
def test_a_rule_gives_the_same_weights_in_both_engines(name, rule, library):
    check_steps(reference.engine(name, "native"), reference.engine(name, "litert"), reference.case(name), rule)


@pytest.mark.parametrize("rule", ["SGD", "all but clipping", "all"])
@pytest.mark.parametrize("clip_norm", CLIP_NORMS)
@pytest.mark.parametrize("name", mark_essential(PRIVATE, "vectors"))
def test_dp_sgd_gives_the_same_weights_in_both_engines(name, clip_norm, rule, library):
    check_steps(
        reference.engine(name, "native"), reference.engine(name, "litert"), reference.case(name), rule, clip_norm
    )


@pytest.mark.parametrize("name", PLANNED)
def test_every_operator_follows_rules_and_dp_sgd(name, library):
    case = reference.case(name)
    pair = engines(library, case.spec)
    for rule in ("SGD", "all but clipping", "all"):
        check_steps(*pair, case, rule)
    for clip_norm in () if case.spec.statistics else CLIP_NORMS:
        check_steps(*pair, case, "SGD", clip_norm)


@pytest.mark.essential
@pytest.mark.parametrize("name", ["vectors", "two-pooled-convolutions", "a single logit"])
@pytest.mark.parametrize("is_one_sided", [False, True])
def test_dp_sgd_adds_more_examples_than_fit_into_32_bits(name, is_one_sided, library):
    """One-sided examples are equal and have only one large number, so one weight gets nearly their whole gradient."""
    case = reference.case(name)
    count = 300
    x, y = reference.examples(name, count, np.random.default_rng(5))
    if is_one_sided:
        x[...] = 0
        y["y"][...] = 0
        x.reshape(count, -1)[:, 0] = 20 * np.sign(next(iter(case.weights.values())).flat[0])
    spec = case.spec.model_copy(update={"program_batch": count})
    large = replace(case, spec=spec, batches={f"{count} random": {"x": x, **y}})
    in_numpy = InNumPy(NativeEngine(library, case.spec), case.spec)
    check_steps(NativeEngine(library, spec), in_numpy, large, "SGD", CLIP_NORMS[0], sizes=(count, 65, count + 64))


def test_the_engine_refuses_dp_sgd_for_a_model_with_statistics(library):
    engine = reference.engine("batch normalisations", "native")
    with pytest.raises(DataInvalid, match="statistics of batches"):
        engine.private_step(None, None, 1.0, None)
