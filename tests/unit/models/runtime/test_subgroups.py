"""The intervals that only results by subgroup have, next to a bootstrap over the sources."""

import numpy as np
import pytest
from scipy.special import softmax
from sklearn.metrics import f1_score, roc_auc_score

from edgetrain.inputs.tables.group_rows import GroupedRows
from edgetrain.models.evaluation.subgroup_tables import tabulate_subgroups
from edgetrain.models.runtime.metrics.subgroups import ModelAnswers, judge_groups
from tests.helpers.fakes.programs import SPEC

SCORES = {
    "auc": lambda y, z, w: roc_auc_score(y, softmax(z, 1), multi_class="ovr", sample_weight=w),
    "f1_score": lambda y, z, w: f1_score(y, z.argmax(1), average="macro", sample_weight=w),
}


@pytest.mark.parametrize("metric", SCORES)
def test_an_interval_allows_for_sources_and_weights(metric: str):
    rng = np.random.default_rng(0)
    sources = np.arange(300).repeat(3)
    labels = rng.integers(0, 3, 300)[sources]
    logits = np.eye(3)[labels] + rng.normal(size=(300, 3))[sources] + rng.normal(0, 0.3, (900, 3))
    weights = rng.choice([1.0, 3.0], 300)[sources]
    spec = SPEC.model_copy(update={"labels": ("a", "b", "c"), "metrics": (metric,)})
    model = ModelAnswers(spec, labels, logits, {"sample_weight": weights, "sources": sources})
    results = judge_groups(model, metric, GroupedRows("ward", ["east", "west"], sources % 2))
    assert results.overall.score == pytest.approx(SCORES[metric](labels, logits, weights))
    drawn = (rng.multinomial(300, [1 / 300] * 300)[sources] for _ in range(200))
    error = np.std([SCORES[metric](labels, logits, weights * counts) for counts in drawn])
    assert np.ptp(results.overall.interval) / 2 == pytest.approx(1.96 * error, rel=0.15)
    table = tabulate_subgroups(results)
    assert [(row[0], row[4]) for row in table.rows[:4]] == [("east", "a"), ("", "b"), ("", "c"), ("west", "a")]
