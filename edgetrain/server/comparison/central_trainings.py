"""Ask the gate about the model of a central training, whether a person or a schedule has started it.

The *gate* (`gate.py`) decides whether a model may go live. It compares the model's `Scores` with those of the live
version on the same test set. The model is also judged by its `TrackRecord`: its results and the size of its
training data must not fall far below those of earlier versions, which `ReleaseTerms` has.
"""

from dataclasses import dataclass, replace

from edgetrain.contracts import DataIndex, Manifest, TaskSpec, TrainingInput
from edgetrain.contracts.probabilities import name_thresholds
from edgetrain.contracts.results import ModelResults
from edgetrain.contracts.verdicts import InterfaceChange
from edgetrain.contracts.yardsticks import Yardstick
from edgetrain.models.evaluation.threshold_changes import list_promotion_remarks
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.evaluation.yardsticks import count_imported, make_yardstick, raise_yardstick
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.evidence import EvidenceStores, make_track_record, read_live_terms
from edgetrain.server.comparison.gate import decide_going_live
from edgetrain.server.comparison.on_test_set import VersionResult, make_scores


@dataclass(frozen=True)
class MeasuredModel:
    """A trained model that is not yet a version, with its results on the test set of the import `index`."""

    spec: TaskSpec
    index: DataIndex
    result: VersionResult
    #: Its detailed results, such as those by class and by client, if they were measured.
    quality: ModelResults | None
    #: How its inputs and answers differ from the live version's.
    change: InterfaceChange | None


def judge_training(
    stores: EvidenceStores, given: TrainingInput, new: MeasuredModel, live: Manifest | None, of_live: VersionResult
) -> tuple[Decision, Yardstick | None]:
    """Return the gate's decision on a central training's model, and if it passes, the yardstick of its successors.

    Args:
        stores: Where the versions and their runs are.
        given: The training's input. It has `release_terms` if a schedule has started the training.
        new: The model, with its results.
        live: The version that it would replace, if there is one.
        of_live: That version's result on the same test set.
    """
    thresholds = name_thresholds(new.spec.labels, new.spec.thresholds)
    # These are remarks on how its decision thresholds differ from the live version's. None stands for the new model's
    # version number, which it does not have yet.
    on_thresholds = list_promotion_remarks(thresholds, None, live, new.change)
    scores = make_scores(new.spec, new.result, live, of_live, new.change, on_thresholds)
    terms = given.release_terms or read_live_terms(stores, live)
    own = make_yardstick(new.result.metrics, new.quality, count_imported(new.index))
    verdict = verdict_of(new.result.metrics, new.quality, is_federated=False)
    is_change_accepted = given.accept_interface_change
    record = make_track_record(new.spec, own, verdict, terms, is_change_accepted=is_change_accepted)
    record = replace(record, finds=new.result.finds, live_finds=of_live.finds)
    # The name of a client whose labels may be wrong decides nothing. Only a schedule's outcome has it.
    if given.release_terms is not None and new.quality is not None:
        record = replace(record, by_client=new.quality.by_client)
    decision = decide_going_live(scores, record, margin=given.margin, is_change_accepted=is_change_accepted)
    return decision, raise_yardstick(terms, own) if decision.is_good_enough else None
