"""The sentences about a model, and about a version beside the one in use."""

import numpy as np
import pytest

from edgetrain.contracts import Lineage, Manifest, MetricSpread
from edgetrain.contracts.assessment import Assessment, PublishedResult
from edgetrain.contracts.metrics import MAE
from edgetrain.contracts.results import add_caveats
from edgetrain.models.evaluation.comparison import compare_versions, warn_about, warn_beside_verdict
from edgetrain.models.evaluation.declines import Measured
from edgetrain.models.evaluation.evaluations import describe_evaluation, join_evaluations
from edgetrain.models.evaluation.verdicts import add_history, verdict_of, verdict_on
from edgetrain.models.runtime.metrics.assessing import assess_answers
from tests.helpers.fakes.programs import SPEC

PUMPS = SPEC.model_copy(update={"labels": ("fine", "fault")})


def assess(found_faults: int, false_alarms: int) -> tuple[dict, Assessment]:
    """Return the results on 2,000 rows with 48 faults."""
    truth = np.repeat([1, 0], [48, 1952])
    chosen = np.repeat([1, 0, 1, 0], [found_faults, 48 - found_faults, false_alarms, 1952 - false_alarms])
    metrics = {"loss": 0.1, "accuracy": float(np.mean(truth == chosen))}
    found = assess_answers(PUMPS, metrics, truth, np.eye(2, dtype="f4")[chosen])
    return metrics, found.model_copy(update={"miscalibration": None})  # these logits are no probabilities


def version(number: int, metrics: dict, results=None, **entries) -> Manifest:
    lineage = Lineage(**{"architecture": "federated", "dataset_id": "d1", **entries}).with_results(results)
    return Manifest(task="toy", version=number, created_at="now", files=(), metrics=metrics, lineage=lineage)


def test_a_model_that_finds_no_fault_gets_a_warning_and_advice_also_from_its_manifest():
    metrics, found = assess(0, 0)
    verdict = verdict_of(metrics, found, is_federated=True)
    assert verdict.is_poor
    assert verdict.sentences() == [
        "Its accuracy is 97.6 % on 2,000 test examples (96.8 to 98.2 % with 95 % confidence); "
        'always answering "fine" gives 97.6 %. '
        'The weakest class is "fault": it finds 0 of 48.',
        (
            'Warning: this model is no better than always answering "fine" (accuracy 97.6 % and 97.6 %), '
            "and never answers fault."
        ),
        'Give the rare classes lower thresholds, as by `class_thresholds = {"fault": 0.024}` in the task\'s file, '
        "or try more rounds "
        "(`--rounds`) or another `--learning-rate`.",
    ]
    assert verdict_on(version(1, metrics, results=found)).sentences() == verdict.sentences()


@pytest.mark.parametrize(
    ("false_alarms", "ending"),
    [
        (40, 'The weakest class is "fault": it finds 40 of 48.'),
        (41, 'The weakest class is "fault": it finds 40 of 48, with 41 false alarms.'),
        (600, 'it finds 1,352 of 1,952. Of the rare class "fault", it finds 40 of 48, with 600 false alarms.'),
    ],
)
def test_false_alarms_are_counted_once_they_outnumber_the_rare_examples_found(false_alarms, ending):
    assert verdict_of(*assess(40, false_alarms), is_federated=True).summary.endswith(ending)


@pytest.mark.parametrize(("found_faults", "has_doubt"), [(46, False), (4, True)])
def test_a_lead_that_chance_explains_is_named(found_faults, has_doubt):
    verdict = verdict_of(*assess(found_faults, 1), is_federated=True)
    assert (verdict.warning, "cannot rule out" in verdict.summary) == (None, has_doubt)


def test_a_model_that_trades_accuracy_for_rare_classes_is_told_to_change_its_metric():
    assert "`balanced_accuracy` the first" in verdict_of(*assess(44, 200), is_federated=True).advice


@pytest.mark.parametrize(("earlier", "is_named"), [(0.999, True), (0.981, False), (0.5, False)])
def test_only_a_round_beyond_the_interval_is_clearly_better(earlier, is_named):
    metrics, found = assess(20, 12)
    spread = MetricSpread(clients=3, mean=0.9, weighted_mean=0.9, p10=0, p50=0, p90=0, worst=0.7, worst_client="west")
    history = [Measured({"accuracy": 0.1}), Measured({"accuracy": earlier}), Measured(metrics)]
    remarks = add_history(
        verdict_of(metrics, found, is_federated=True), history, {"accuracy": spread}, could_go_back=True
    ).remarks
    assert remarks[0] == "The weakest of 3 clients is west, with 70.0 %."
    assert [one.startswith("Round 2 was better") and "--keep last" in one for one in remarks[1:]] == [True] * is_named


def remark_on_errors(errors, **options) -> tuple[str, ...]:
    """Return the remarks on a run with these errors, all of which lie within the last one's confidence interval."""
    history = [{MAE: float(error)} for error in errors]
    found = Assessment(metric=MAE, examples=87, scores=history[-1], intervals={MAE: (1990, 3505)})
    return add_history(
        verdict_of(history[-1], found, is_federated=True), [*map(Measured, history)], {}, **options
    ).remarks


@pytest.mark.parametrize(
    ("could_go_back", "remedy"), [(True, "leave out `--keep last`, or try fewer rounds"), (False, "try fewer rounds")]
)
def test_a_steady_decline_within_the_interval_is_named(could_go_back, remedy):
    errors = [3400, 2900, *np.linspace(2243, 2748, 45)]
    assert remark_on_errors(errors, could_go_back=could_go_back) == (
        "The model has become steadily worse since round 3, when its mean absolute error was 2,243, "
        f"so it may be overfitting: {remedy}.",
    )
    assert remark_on_errors(errors, could_go_back=False, is_private=True) == ()


@pytest.mark.parametrize(
    "errors",
    [np.linspace(2243, 2748, 12), np.linspace(2243, 2300, 45), [2243, *[2400, 2748] * 22], np.linspace(2748, 2243, 45)],
    ids=["short", "slight", "unsteady", "improving"],
)
def test_other_courses_within_the_interval_get_no_remark(errors):
    assert remark_on_errors(errors, could_go_back=True) == ()


@pytest.mark.parametrize(
    ("metric", "new", "old", "words"),
    [
        ("accuracy", 0.125, 0.956, "is worse than version 1: its accuracy is 12.5 %, compared with 95.6 % on the same"),
        ("accuracy", 0.95601, 0.95604, "is worse than version 1: its accuracy is 95.6010 %, compared with 95.6040 %"),
        ("accuracy", 0.9, 0.9, "is as good as version 1"),
        ("mean_absolute_error", 2.0, 3.0, "is better than version 1"),
        ("mean_absolute_error", 3.0, 2.0, "is worse than version 1"),
    ],
)
def test_versions_are_compared_by_their_first_metric(metric, new, old, words):
    one = version(2, {"loss": 0.1, metric: new})
    other = version(1, {"loss": 9.0, metric: old})
    comparison = compare_versions(one, other)
    assert (words in comparison.summary, comparison.is_worse) == (True, "worse" in words)
    assert (warn_about(one, comparison) or "").startswith("Warning: version 2 is worse") == comparison.is_worse


@pytest.mark.parametrize(
    ("other", "words", "may_be_chance"),
    [
        (0.922, "seems better", True),
        (0.93, "seems worse", True),
        (0.926, "is as good", False),
        (0.91, "is better", False),
        (0.94, "is worse", False),
    ],
)
def test_a_difference_within_the_confidence_interval_may_be_chance(other, words, may_be_chance):
    found = Assessment(metric="accuracy", examples=2206, intervals={"accuracy": (0.914, 0.936)})
    comparison = compare_versions(version(2, {"accuracy": 0.926}, results=found), version(1, {"accuracy": other}))
    doubt = "The difference may be chance: version 2's accuracy is 91.4 to 93.6 % with 95 % confidence."
    assert comparison.summary.startswith(f"Version 2 {words}")
    assert (doubt in comparison.summary, comparison.is_worse) == (may_be_chance, "worse" in words)


@pytest.mark.parametrize(
    "lineage",
    [
        {"dataset_id": "d2"},
        {"test_part": "half"},
        {"epsilon": 3.0},
        {"sites": "a,b"},
        {"results": Assessment(metric="accuracy", examples=9, tested_by="devices")},
    ],
)
def test_results_on_other_examples_are_called_so(lineage):
    comparison = compare_versions(version(2, {"accuracy": 0.5}, **lineage), version(1, {"accuracy": 0.9}))
    assert (comparison.is_worse, comparison.is_same_data) == (True, False)
    assert "seems worse" in comparison.summary
    assert "different examples" in comparison.summary


def test_a_version_without_metrics_is_not_called_worse():
    comparison = compare_versions(version(2, {}), version(1, {"accuracy": 0.9}))
    assert (comparison.is_worse, comparison.summary.endswith("version 2 was never measured.")) == (False, True)


@pytest.mark.parametrize(("published", "has_changed"), [((0.995, 1), True), ((0.96, 1), False), (None, True)])
def test_an_evaluation_says_when_a_version_was_clearly_better_at_its_publication(published, has_changed):
    before = PublishedResult(metrics={"accuracy": 0.999}, intervals={"accuracy": published} if published else {})
    found = describe_evaluation(PUMPS, 3, before, *assess(20, 12), examples=2000, tested_by="files")
    assert ("may differ" in " ".join(found.verdict.remarks)) == has_changed
    assert (found.baseline["accuracy"], found.classes["fault"].right) == (0.976, 20)


def test_two_evaluations_by_different_devices_are_not_on_the_same_examples():
    first = describe_evaluation(PUMPS, 3, None, *assess(20, 12), examples=2000, tested_by="devices")
    second = first.model_copy(update={"version": 2})
    assert join_evaluations(first, second).comparison.is_same_data
    assert not join_evaluations(first, second.model_copy(update={"measured_by": ("b",)})).comparison.is_same_data


@pytest.mark.parametrize(("other_alarms", "words"), [(14, "seems better"), (200, "is better")])
def test_two_evaluations_say_if_their_difference_may_be_chance(other_alarms, words):
    first = describe_evaluation(PUMPS, 3, None, *assess(20, 12), examples=2000, tested_by="files")
    second = describe_evaluation(PUMPS, 2, None, *assess(20, other_alarms), examples=2000, tested_by="files")
    summary = join_evaluations(first, second).comparison.summary
    # Wilson's interval for 1,960 of 2,000.
    doubt = "The difference may be chance: version 3's accuracy is 97.3 to 98.5 % with 95 % confidence."
    assert summary.startswith(f"Version 3 {words} than version 2")
    assert (doubt in summary) == words.startswith("seems")


def test_a_caveat_follows_the_figure_and_is_repeated_when_the_version_goes_live():
    metrics, found = assess(20, 0)
    assert "caveats" not in found.model_dump_json()
    assert warn_about(version(1, metrics, results=found)) is None
    caveat = "3 test examples were trained on."
    published = version(1, metrics, add_caveats(found, [caveat, caveat]))
    assert verdict_on(published).caveats == (caveat,)
    assert verdict_on(published).summary.endswith(f". {caveat}")
    assert warn_about(published) == f"Warning: its figures may not hold for new examples. {caveat}"
    assert warn_beside_verdict(published) == "Warning: its figures may not hold for new examples."


@pytest.mark.parametrize(("learner", "options"), [("trees", 1), ("linear", 0)])
def test_advice_names_no_option_that_a_learner_refuses(learner, options):
    metrics, found = assess(0, 0)
    verdict = verdict_on(version(1, metrics, learner=learner, results=found))
    verdict = add_history(verdict, [Measured({"accuracy": 1.0}), Measured(metrics)], {}, has_learner=True)
    text = " ".join(verdict.sentences())
    assert (text.count("`--"), text.count("`--rounds`"), "was better" in text) == (options, options, True)
