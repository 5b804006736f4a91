"""Ask the gate about the model of a central training, whether a person or a schedule has started it.

The *gate* (`gate.py`) decides whether a model may go live. It compares the model's `Scores` with those of the live
version on the same test set. A schedule's model is also judged by its `TrackRecord`: its results and the size of its
training data must not fall far below those of earlier versions, which `ReleaseTerms` has.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from edgetrain.contracts import DataIndex, Manifest, TaskSpec, TrainingInput
from edgetrain.contracts.probabilities import name_thresholds
from edgetrain.contracts.results import ModelResults
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.contracts.yardsticks import ReleaseTerms
from edgetrain.inputs.declarations import is_forecast
from edgetrain.models.evaluation.threshold_changes import list_promotion_remarks
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.evaluation.yardsticks import count_imported, make_yardstick
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.facts import Scores, TrackRecord
from edgetrain.server.comparison.gate import decide_going_live
from edgetrain.server.comparison.on_test_set import LiveResult


@dataclass(frozen=True)
class MeasuredModel:
    """A trained model that is not yet a version, with its results on the test set of the import `index`."""

    spec: TaskSpec
    index: DataIndex
    metrics: Mapping[str, float]
    #: Its detailed results, such as those by class and by client, if they were measured.
    quality: ModelResults | None
    #: How its inputs and answers differ from the live version's.
    change: InterfaceChange | None


def judge_training(
    given: TrainingInput, new: MeasuredModel, live: Manifest | None, live_result: LiveResult
) -> Decision:
    """Return the gate's decision on a central training's model.

    Args:
        given: The training's input. It has `release_terms` if a schedule has started the training.
        new: The model, with its results.
        live: The version that it would replace, if there is one.
        live_result: That version's result on the same test set.
    """
    thresholds = name_thresholds(new.spec.labels, new.spec.thresholds)
    # These are remarks on how its decision thresholds differ from the live version's. None stands for the new model's
    # version number, which it does not have yet.
    on_thresholds = list_promotion_remarks(thresholds, None, live, new.change)
    scores = Scores(
        new.spec.score,
        new.metrics,
        live_version=None if live is None else live.version,
        live_metrics=live_result.metrics,
        # An obstacle is why the live version could not be measured. Caveats say why the comparison may be unfair, and
        # decide nothing.
        obstacle=live_result.obstacle,
        caveats=(*live_result.caveats, *on_thresholds),
        change=new.change,
    )
    # With None, a change of inputs or answers is accepted unless the model would refuse input that the live version
    # answers.
    is_change_accepted = given.accept_interface_change
    track_record = None
    if given.release_terms is not None:
        track_record = _make_track_record(new, given.release_terms, is_change_accepted=is_change_accepted)
    return decide_going_live(
        scores, margin=given.margin, is_change_accepted=is_change_accepted, track_record=track_record
    )


def _make_track_record(new: MeasuredModel, terms: ReleaseTerms, *, is_change_accepted: bool | None) -> TrackRecord:
    return TrackRecord(
        make_yardstick(new.metrics, new.quality, count_imported(new.index)),
        terms,
        verdict=verdict_of(new.metrics, new.quality, is_federated=False),
        by_client=None if new.quality is None else new.quality.by_client,
        # If the user has accepted changes, a class that was removed from the task does not count as lost.
        accepted_classes=new.spec.labels if is_change_accepted else None,
        # A forecast's error varies with the season, so it is judged by its verdict and not by earlier results.
        is_forecast=is_forecast(new.spec),
    )
