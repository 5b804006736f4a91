"""The verdict on a model of any kind. Commands, reports and the API all use `verdict_of`.

A verdict says in plain sentences how good a model is (ADR 53). It has a *summary* of the results; a *warning* and
*advice* if something is wrong; *caveats*, which say why the figures may mislead; and *remarks*, which add useful facts.
`assessments.py` and `detectors.py` write its core, and this module adds what applies to all models.

A published version keeps its results in its manifest's *lineage*, so `verdict_on` needs no data.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain import limits
from edgetrain.contracts import Manifest, MetricSpread, ScoredModel
from edgetrain.contracts.assessment import Assessment, PublishedResult
from edgetrain.contracts.learners import Regression, Trees
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.private_results import PrivateResults
from edgetrain.contracts.results import ModelResults
from edgetrain.contracts.round_metrics import RoundChoice
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.assessments import judge_assessment, judge_metrics, name_first_metric
from edgetrain.models.evaluation.declines import Measured, find_decline
from edgetrain.models.evaluation.detectors import judge_detector
from edgetrain.models.evaluation.omissions import (
    lead_with_lacking_classes,
    list_omission_caveats,
    list_omission_remarks,
)
from edgetrain.models.evaluation.private_results import add_private_results
from edgetrain.models.evaluation.probabilities import (
    describe_thresholds,
    list_threshold_remarks,
    warn_of_miscalibration,
)
from edgetrain.models.evaluation.score_notes import describe_choice, explain_score
from edgetrain.models.evaluation.stronger_model import suggest_stronger_model
from edgetrain.models.scoring.metric_words import format_metric, name_metric

#: Follows all advice to train a private model again.
SPENDS_MORE: Final = (
    "Each further run on these data spends more of their privacy budget, "
    "so try changes in a simulation on public or made-up data first."
)
#: Noise grows with the rounds, so more of them seldom help.
PRIVATE_REMEDY: Final = (
    "more training examples, a larger epsilon, or for numbers a new task with `--bounds` that fit them better"
)
UNMEASURED_THRESHOLDS: Final = (
    "Its thresholds were not measured: `edgetrain evaluate --data` shows what they find in files of your own."
)
CHOSEN_THRESHOLDS: Final = (
    "An operator has chosen its thresholds. "
    "Versions that replace it or continue from it keep them, until the task's own change."
)

#: The caveats of an imported simulation.
SIMULATED: Final = "It was trained and measured in a simulation, and not on this deployment's test set."
UNCHARGED: Final = (
    "This deployment cannot check the simulation's epsilon, so it treats the version as trained without privacy."
)


def verdict_of(
    metrics: Mapping[str, float],
    quality: ModelResults | None,
    *,
    is_federated: bool,
    is_private: bool = False,
    has_declined: bool = False,
    deviation: float | None = None,
    private_results: PrivateResults | None = None,
    learner: str | None = None,
    task: str = "TASK",
    thresholds: Mapping[str, float] | None = None,
) -> Verdict | None:
    """Return the verdict on a model, or None if it was not measured.

    Args:
        metrics: its test metrics.
        quality: its results in detail. Without them, the verdict says only what the metrics show.
        is_federated: whether the advice speaks of rounds, and not of epochs.
        is_private: whether it was trained with differential privacy.
        has_declined: whether its run has gone back to it, because later rounds were worse.
        deviation: the standard deviation of the noise in the metrics.
        private_results: what a score histogram has shown besides metrics.
        learner: the name of the learner that has trained it, if any.
        task: the task's name, for the advice on what devices or sites have left out.
        thresholds: a classifier's thresholds by class, if there is no `quality` that has them.
    """
    passes = "rounds" if is_federated else "epochs"
    remedy = PRIVATE_REMEDY if is_private else _name_remedy(learner, passes, has_declined=has_declined)
    if isinstance(quality, Assessment):
        verdict = judge_assessment(metrics, quality, remedy, is_private=is_private)
    elif quality is not None or "ap50" in metrics:
        verdict = judge_detector(metrics, quality, is_federated=is_federated, is_private=is_private)
    elif metrics:
        verdict = judge_metrics(metrics, deviation, remedy, is_private=is_private or deviation is not None)
    else:
        return None
    verdict = warn_of_miscalibration(lead_with_lacking_classes(verdict, quality, task), is_private=is_private)
    verdict = add_private_results(verdict, private_results)
    if not is_private:  # otherwise noise is the likelier cause
        verdict = verdict.model_copy(update={"remarks": (*verdict.remarks, *suggest_stronger_model(quality))})
    elif verdict.advice is not None:
        verdict = verdict.model_copy(update={"advice": f"{verdict.advice} {SPENDS_MORE}"})
    is_from_noisy_sites = deviation is not None and not (private_results and private_results.by_clients)
    remarks = (*list_omission_remarks(quality, task, is_noisy=is_from_noisy_sites), *verdict.remarks)
    if quality is not None and quality.source_kind:
        remarks = (f"The test's sources are {quality.source_kind}.", *remarks)
    if verdict.assessment is not None:
        thresholds = verdict.assessment.thresholds
    score = main_metric(metrics) if verdict.assessment is None else verdict.assessment.metric
    if (why := explain_score(score, metrics)) is not None:
        remarks += (why,)
    remarks += list_threshold_remarks(thresholds or {}, verdict.assessment)
    verdict = verdict.model_copy(update={"remarks": remarks})
    if quality is None:
        return verdict
    return append_caveats(verdict, (*list_omission_caveats(quality.omissions, quality.tested_by), *quality.caveats))


def _name_remedy(learner: str | None, passes: str, *, has_declined: bool) -> str:
    """Return the settings that may train a model better. A learner takes no `--learning-rate`."""
    longer = "" if has_declined else f"more {passes} (`--{passes}`) or "
    if learner is None:
        return f"{longer}another `--learning-rate`"
    if learner == Trees.name:
        rows = 2 * limits.MIN_GROUP
        return f"{longer}other settings of `Trees` in the task's file (a split needs {rows} training rows)"
    return "other columns, or trees, which also find curves" if learner == Regression.name else "more examples"


def append_caveats(verdict: Verdict | None, caveats: Sequence[str]) -> Verdict | None:
    """Return a verdict whose summary ends with further caveats.

    A model without one gets a verdict that has only these.
    """
    if not caveats:
        return verdict
    verdict = verdict or Verdict(is_poor=False, summary="It was published without metrics.")
    return verdict.model_copy(
        update={"summary": " ".join((verdict.summary, *caveats)), "caveats": (*verdict.caveats, *caveats)}
    )


def read_published_result(manifest: Manifest, *, is_imported: bool = True) -> PublishedResult:
    """Return the published result with which a later evaluation of a version is compared.

    `is_imported` is whether that evaluation uses the imported test set. Other examples may come from new clients, so
    they are compared with the version's result for new clients, if it has one.
    """
    results = manifest.lineage.results
    if isinstance(results, Assessment) and (new_clients := results.new_clients) is not None and not is_imported:
        name = name_first_metric(new_clients)
        if name in new_clients.scores:
            return PublishedResult(
                metrics={new_clients.metric: new_clients.scores[name]},
                intervals=new_clients.intervals,
                is_from_folds=True,
            )
    intervals = results.intervals if isinstance(results, Assessment) else {}
    return PublishedResult(metrics=manifest.metrics, intervals=intervals, is_private=manifest.lineage.is_private)


def verdict_on(manifest: Manifest, quality: ModelResults | None = None) -> Verdict | None:
    """Return the verdict on a published version.

    `quality` has its run's whole results, of which the lineage has a part.
    """
    lineage = manifest.lineage
    verdict = verdict_of(
        manifest.metrics,
        quality or lineage.results,
        is_federated=lineage.architecture in ("federated", "simulated"),
        is_private=lineage.is_private or lineage.simulated_privacy is not None,
        has_declined=lineage.decline is not None,
        deviation=lineage.metrics_deviation,
        private_results=lineage.private_results,
        learner=lineage.learner,
        task=manifest.task,
        thresholds=lineage.thresholds,
    )
    if lineage.weights_of is not None and lineage.measured_in is None:
        verdict = verdict or Verdict(is_poor=False, summary=describe_thresholds(lineage.thresholds))
        verdict = append_caveats(verdict, [UNMEASURED_THRESHOLDS])
    if lineage.simulation is not None and lineage.measured_in is None:
        verdict = append_caveats(verdict, [SIMULATED])
    if lineage.simulated_privacy is not None:
        verdict = append_caveats(verdict, [UNCHARGED])
    if verdict is None or not lineage.has_chosen_thresholds:
        return verdict
    return verdict.model_copy(update={"remarks": (*verdict.remarks, CHOSEN_THRESHOLDS)})


def judge_training(scored: ScoredModel) -> Verdict | None:
    """Return the verdict on the model of a central training."""
    verdict = verdict_of(scored.metrics, scored.quality, is_federated=False)
    return None if verdict is None else verdict.model_copy(update={"remarks": (*verdict.remarks, *scored.remarks)})


def find_rare_class(manifest: Manifest) -> str | None:
    """Return a version's rare class: by its test examples, or else by the lowest threshold of its task.

    With None, the caller has to go by the version's own thresholds.
    """
    results = manifest.lineage.results
    if isinstance(results, Assessment) and results.rare_class is not None:
        return results.rare_class
    return next(iter(manifest.lineage.task_thresholds or ()), None)


def is_tested_on_clients(manifest: Manifest) -> bool:
    """Return whether a version is meant for new clients: its test set had whole clients, or folds of them."""
    results = manifest.lineage.results
    if isinstance(results, Assessment):
        return bool(results.clients or results.new_clients)
    return results is not None and bool(results.test.clients)


def add_history(
    verdict: Verdict | None,
    history: Sequence[Measured],
    spread: Mapping[str, MetricSpread],
    *,
    could_go_back: bool = False,
    choice: RoundChoice | None = None,
    has_learner: bool = False,
    is_private: bool = False,
    thresholds_since: int | None = None,
) -> Verdict | None:
    """Add remarks from a run's records to a verdict: its weakest client, and the choice of its round or a decline.

    Args:
        verdict: the verdict on the run's published model.
        history: the results of each round, from the first to the published one.
        spread: how the published round's metrics vary over the clients.
        could_go_back: whether only `--keep last` has kept the run from going back to an earlier round.
        choice: is set if the run has chosen the published round.
        has_learner: whether a learner trained the model, whose learning rate is set in the task's file.
        is_private: whether the run has differential privacy.
        thresholds_since: the round from which the run has measured with other decision thresholds, if it has.
    """
    if verdict is None or not history or not history[-1].metrics:
        return verdict
    metric = main_metric(history[-1].metrics) if verdict.assessment is None else verdict.assessment.metric
    remarks = [*verdict.remarks]
    first = thresholds_since or 1
    if first > 1:
        remarks.append(f"Before round {first}, the run measured with other thresholds: an operator has changed them.")
    if first <= len(history) and (over_clients := spread.get(metric)) is not None and over_clients.clients > 1:
        remarks.append(
            f"The weakest of {over_clients.clients:,} clients is {over_clients.worst_client}, "
            f"with {format_metric(metric, over_clients.worst)}."
        )
    if choice is not None:
        return verdict.model_copy(update={"remarks": (*remarks, *describe_choice(choice))})
    rounds = {number: one for number, one in enumerate(history, 1) if number >= min(first, len(history))}
    results = verdict.assessment or verdict.quality
    decline = find_decline(rounds, metric, lambda: results, trusts_trends=not is_private)
    if decline is None:
        return verdict.model_copy(update={"remarks": tuple(remarks)})
    earlier = f"its {name_metric(decline.metric)} was {format_metric(decline.metric, decline.value)}"
    if decline.is_steady:
        remedy = "leave out `--keep last`, or try fewer rounds" if could_go_back else "try fewer rounds"
        remarks.append(
            f"The model has become steadily worse since round {decline.round}, when {earlier}, "
            f"so it may be overfitting: {remedy}."
        )
    else:
        remedy = "Without `--keep last`, the run publishes that round, and a" if could_go_back else "A"
        rate = "`learning_rate` in the task's file" if has_learner else "`--learning-rate`"
        if is_private:  # with a task's `dp_sgd`, the clients' rate has hardly any effect
            rate = "`--server-learning-rate`"
        remarks.append(f"Round {decline.round} was better: {earlier}. {remedy} smaller {rate} may steady the run.")
        if is_private and verdict.advice is None:
            remarks.append(SPENDS_MORE)
    return verdict.model_copy(update={"remarks": tuple(remarks)})
