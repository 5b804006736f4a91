"""A regression is compared with its best input column."""

import numpy as np
import pytest
from sklearn import metrics as sk

from edgetrain.contracts import InputSpec, Lineage, Manifest, TensorSpec
from edgetrain.contracts.metrics import MAE, RMSE
from edgetrain.inputs.tables.columns import Category, Columns, Date, Number
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.server.rounds import evaluate_model
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import put_program
from tests.helpers.rounds.privacy import published, world

NUMBERS = Category("zone", ["a", "b"]), Number("steady", mean=3, gaps=True), Number("spiky")
TRUTH = np.arange(1000, dtype=np.float32)[:, None]
#: The column steady is always wrong by 2, and spiky in each hundredth row by 100.
STEADY = TRUTH + 2
SPIKY = TRUTH + 100 * (TRUTH % 100 == 0)


def judge(answers, metric="mae", *, more_columns=(), rows=slice(None), truth=TRUTH):
    """Return the verdict that a published version gets."""
    columns = Columns(*NUMBERS, *more_columns)
    x = np.zeros((len(truth), columns.width), np.float32)
    x[:, [2, 4]] = np.hstack([STEADY, SPIKY])
    changes = {
        "kind": "regression",
        "labels": ("load",),
        "metrics": (metric,),
        "x": TensorSpec(name="x", shape=(columns.width,)),
        "input_spec": InputSpec(columns=columns.to_json()),
    }
    score = sk.mean_absolute_error if metric == "mae" else sk.r2_score
    metrics = {metric: score(truth[rows], answers[rows])}
    found = assess_answers(SPEC.model_copy(update=changes), metrics, truth[rows], answers[rows], x=x[rows])
    return verdict_on(
        Manifest(
            task="toy", version=1, created_at="now", files=(), metrics=metrics, lineage=Lineage().with_results(found)
        )
    )


def test_a_model_that_loses_to_a_column_gets_a_warning():
    verdict = judge(TRUTH + 1.5)
    assert verdict.is_poor
    assert verdict.assessment.naive == {"the column spiky": {MAE: 1, RMSE: 10}}
    assert verdict.summary.endswith("and the best naive answer (the column spiky) gives 1.")
    assert verdict.warning == (
        "Warning: this model is no better than copying the column spiky (mean absolute error 1.50 and 1)."
    )
    assert "--ahead" not in verdict.advice


@pytest.mark.parametrize("metric", ["mae", "r2"])
@pytest.mark.parametrize(("error", "is_poor"), [(1.5, False), (50_000, True)])
def test_a_column_that_loses_to_the_constant_is_not_named(metric, error, is_poor):
    truth = TRUTH + 10_000
    verdict = judge(truth + error, metric, truth=truth)
    assert verdict.assessment.naive, "the stored results have it, as in earlier releases"
    assert verdict.is_poor == is_poor
    assert "the best constant answer gives" in verdict.summary
    assert "the column" not in " ".join(verdict.sentences())


def test_other_first_metrics_are_compared_by_squares():
    verdict = judge(TRUTH + 1.5, "r2")
    assert (verdict.is_poor, verdict.warning) == (False, None)
    assert verdict.summary.endswith("(the column steady) gives 2 in root mean squared error, against the model's 1.50.")


def test_each_of_several_numbers_has_its_own_best_column():
    truth = np.hstack([SPIKY, STEADY + 0.5])
    (errors,) = judge(truth, truth=truth).assessment.naive.values()
    assert errors[MAE] == sk.mean_absolute_error(truth, np.hstack([SPIKY, STEADY]))


@pytest.mark.parametrize(("step", "is_poor"), [(1, True), (20, False)])
def test_many_examples_that_cannot_rule_out_the_constant_give_a_warning(step, is_poor):
    truth = TRUTH[::-1]
    answers = 500 + 0.01 * (truth - 500)
    verdict = judge(answers, more_columns=[Date("time", ["hour"])], rows=slice(None, None, step), truth=truth)
    assert (verdict.is_poor, "so few examples" in verdict.summary) == (is_poor, not is_poor)
    assert ("not clearly better than the best constant" in str(verdict)) == is_poor
    assert ("`--ahead 1h`" in str(verdict)) == is_poor


@pytest.mark.parametrize("privacy", [None, {"noise_multiplier": 1.0}])
def test_a_private_run_publishes_no_naive_answer_even_on_a_public_test_set(monkeypatch, privacy):
    monkeypatch.setattr(evaluate_model, "assess_on", lambda *_: judge(TRUTH + 1.5).assessment)
    federation = world()
    put_program(federation.stores)
    assessment = published(federation, "run", privacy=privacy).lineage.assessment.model_dump()
    assert "baseline" in assessment
    assert ("naive" in assessment) == (privacy is None)
