"""The table of other thresholds, and the warning about probabilities that are clearly off."""

import ast
from itertools import pairwise

import numpy as np
import pytest
from scipy.special import softmax
from sklearn.metrics import confusion_matrix, precision_score

from edgetrain import limits
from edgetrain.contracts import Lineage, Manifest
from edgetrain.models.evaluation.kept_thresholds import record_thresholds
from edgetrain.models.evaluation.verdicts import verdict_of, verdict_on
from edgetrain.models.runtime.metrics import evaluation
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.calibration import find_miscalibration
from edgetrain.models.runtime.metrics.tallies import assess_tally, tally_answers
from edgetrain.models.scoring.class_settings import parse_thresholds
from edgetrain.server.reports.verdict import how_good
from tests.helpers.fakes.programs import SPEC

PUMPS = SPEC.model_copy(update={"labels": ("fails", "works"), "metrics": ("balanced_accuracy", "auc")})


def draw(shares, examples, seed=0, spread=1.5):
    """Return classes, and the logits of their true probabilities."""
    rng = np.random.default_rng(seed)
    logits = np.log(shares) + spread * rng.standard_normal((examples, len(shares)))
    return (logits + rng.gumbel(size=logits.shape)).argmax(1), logits.astype(np.float32)


def name_classes(count):
    return SPEC.model_copy(update={"labels": tuple(f"c{at}" for at in range(count))})


def judge(spec, truth, logits, **more):
    found = assess_answers(spec, {}, truth, logits, **more).model_copy(update={"metric": "balanced_accuracy"})
    return verdict_of(found.scores, found, is_federated=True)


def add_tallies(spec, truth, logits):
    """Return the assessment of what two sites send."""
    halves = (evaluation.Tested(truth[at::2], logits[at::2], None, 0.1) for at in range(2))
    total = sum(tally_answers(spec, [half], len(half.labels)) for half in halves)
    return assess_tally(spec, total, detailed=True).model_copy(update={"tested_by": "sites"})


@pytest.mark.parametrize(("thresholds", "current"), [(None, 0.5), ((0.04, 0.96), 0.04), ((0.02, 0.18), 0.1)])
def test_each_row_of_two_classes_is_what_scikit_learn_counts(thresholds, current):
    truth, logits = draw([0.01, 0.99], 4000)
    (trade,) = assess_answers(PUMPS.with_thresholds(thresholds), {}, truth, logits).trades
    assert (trade.label, trade.examples, trade.is_estimate) == ("fails", (truth == 0).sum(), False)
    assert [row.threshold for row in trade.rows if row.is_current] == [current]
    assert 4 <= len(trade.rows) <= 8
    for row in trade.rows:
        is_given = softmax(logits.astype(float), 1)[:, 0] >= row.threshold
        (_, false_alarms), (_, found) = confusion_matrix(truth == 0, is_given)
        assert (row.found, row.false_alarms) == (found, false_alarms)
        assert (row.precision or 0) == pytest.approx(precision_score(truth == 0, is_given, zero_division=0))


def test_of_more_classes_the_rare_ones_get_a_table_in_which_the_others_keep_their_proportions():
    own = np.array([0.6, 0.03, 0.32, 0.05])
    truth, logits = draw(own, 4000, spread=1)
    trades = assess_answers(name_classes(4).with_thresholds(tuple(own)), {}, truth, logits).trades
    assert [trade.label for trade in trades] == ["c1", "c3"]
    for row in trades[1].rows:
        thresholds = np.append(own[:3] * (1 - row.threshold) / 0.95, row.threshold)
        counts = confusion_matrix(truth, (softmax(logits.astype(float), 1) / thresholds).argmax(1))
        assert (row.found, row.false_alarms) == (counts[3, 3], counts[:3, 3].sum())
    assert assess_answers(name_classes(4), {}, *draw([0.25] * 4, 1000)).trades == ()


def test_a_table_shows_no_group_of_few_examples():
    rows = assess_answers(PUMPS.with_thresholds((0.1, 0.9)), {}, *draw([0.05, 0.95], 120)).trades[0].rows
    answers = [row.found + row.false_alarms for row in rows]
    assert min(more - fewer for more, fewer in pairwise(answers)) >= limits.MIN_GROUP
    assert assess_answers(PUMPS, {}, *draw([0.5, 0.5], 15)).trades == ()


def test_a_lineage_stays_small_and_gives_the_same_verdict():
    shares = np.array([0.5, *[0.5 / 199] * 199])
    spec = name_classes(200).with_thresholds(tuple(shares))
    verdict = judge(spec, *draw(shares, 4000))
    lineage = record_thresholds(Lineage(), spec, None).with_results(verdict.assessment)
    assert (len(lineage.assessment.trades), len(lineage.thresholds)) == (5, 30)
    manifest = Manifest(task="toy", version=1, created_at="now", files=(), metrics={}, lineage=lineage)
    stored = verdict_on(Manifest.model_validate_json(manifest.model_dump_json()))
    assert (stored.assessment.trades, stored.remarks) == (verdict.assessment.trades, verdict.remarks)
    assert verdict.remarks[0].startswith('Its thresholds are 0.00251 for "c1"')
    assert "divided by its threshold, so a class that reaches its threshold can still lose" in verdict.remarks[0]


def test_the_verdict_names_the_threshold_and_the_report_has_the_table_as_text():
    spec = PUMPS.model_copy(update={"labels": ("<fails>", "works"), "thresholds": (0.04, 0.96)})
    verdict = judge(spec, *draw([0.01, 0.99], 2000))
    assert verdict.warning is None
    assert verdict.remarks[0].startswith('It answers "<fails>" from a probability of 0.04 on. For more finds')
    page = how_good(verdict)
    assert "<strong>current</strong>" in page
    assert "<fails>" not in page


@pytest.mark.parametrize("rare", [0, 1])
def test_the_histograms_of_sites_give_nearly_the_same_table_and_warning(rare):
    order = slice(None, None, -1 if rare else 1)
    spec = PUMPS.model_copy(update={"labels": PUMPS.labels[order], "thresholds": (0.04, 0.96)[order]})
    truth, logits = draw([0.01, 0.99][order], 4000)
    exact = assess_answers(spec, {}, truth, logits)
    summed = add_tallies(spec, truth, logits)
    assert (summed.trades[0].label, summed.trades[0].is_estimate, summed.miscalibration) == ("fails", True, None)
    for row, right in zip(summed.trades[0].rows, exact.trades[0].rows, strict=True):
        assert row.threshold == right.threshold
        assert (row.found, row.false_alarms) == pytest.approx((right.found, right.false_alarms), rel=0.03, abs=2)
        assert row == right or not row.is_current
    logits[:, rare] += 2
    fault = add_tallies(spec, truth, logits).miscalibration
    assert (fault.label, fault.share) == ("fails", pytest.approx(np.mean(truth == rare)))
    assert fault.mean_probability == pytest.approx(softmax(logits, 1)[:, rare].mean(), rel=0.01)


def test_without_histograms_the_verdict_says_how_sites_measure_another_threshold():
    spec = PUMPS.model_copy(update={"metrics": ("balanced_accuracy",), "thresholds": (0.04, 0.96)})
    found = add_tallies(spec, *draw([0.01, 0.99], 1000))
    assert found.trades == ()
    assert "`--threshold` and `--sites`" in verdict_of(found.scores, found, is_federated=True).remarks[-1]


@pytest.mark.parametrize("examples", [30, 300, 3000])
@pytest.mark.parametrize("shares", [[0.5, 0.5], [0.99, 0.01], [0.9, 0.07, 0.03], [0.1] * 10, [0.02] * 50], ids=len)
def test_calibrated_models_seldom_get_a_warning(shares, examples):
    spec = name_classes(len(shares))
    trials = 40 if examples * len(shares) > 10_000 else 200
    draws = (draw(shares, examples, seed, spread=(0.5, 1.5, 4)[seed % 3]) for seed in range(trials))
    warnings = sum(find_miscalibration(spec, truth, softmax(logits, 1)) is not None for truth, logits in draws)
    assert warnings <= trials / 100


def test_class_weights_get_a_warning_with_the_line_that_replaces_them():
    truth, logits = draw([0.01, 0.99], 1000)
    share = np.mean(truth == 0)
    spec = PUMPS.model_copy(update={"class_weight": (10.0, 1.0)})
    verdict = judge(spec, truth, logits + np.log(spec.class_weight))
    assert verdict.warning.startswith('Warning: its probabilities of "fails" are too high: their mean is ')
    assert f"but {100 * share:.3g} % of the test examples" in verdict.warning
    assert not verdict.is_poor
    name, line = verdict.advice.split("`")[3].split(" = ")
    assert (name, parse_thresholds(ast.literal_eval(line), spec.labels)[0]) == (
        "class_thresholds",
        pytest.approx(share),
    )


def test_overconfidence_gets_a_warning_but_a_small_shift_does_not():
    truth, logits = draw([0.2] * 5, 20_000)
    assert "is overconfident" in judge(name_classes(5), truth, 6 * logits).warning
    assert judge(name_classes(5), truth, 1.3 * logits + [0.3, 0, 0, 0, 0]).warning is None


def test_differences_between_whole_clients_are_no_evidence():
    truth, logits = draw([0.05, 0.95], 2000)
    truth[:400] = 0  # one of five clients has only failures
    clients = np.repeat(range(5), 400).tolist()
    assert assess_answers(PUMPS, {}, truth, logits).miscalibration.label == "fails"
    assert assess_answers(PUMPS, {}, truth, logits, clients=clients).miscalibration is None


def test_an_assessment_of_an_earlier_release_opens_without_any_of_this():
    found = Lineage(assessment={"metric": "accuracy", "examples": 40}).results
    assert (found.thresholds, found.trades, found.miscalibration) == ({}, (), None)


def test_a_model_that_never_gives_a_class_gets_only_that_warning():
    truth, logits = draw([0.2] * 5, 2000)
    logits[:, 0] -= 20
    assert judge(name_classes(5), truth, logits).warning == "Warning: this model never answers c0."
