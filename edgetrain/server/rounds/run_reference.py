"""Record the reference histograms of the model that a run publishes (ADR 84).

The *reference* says how the model's inputs and answers were distributed when it was trained. Devices and endpoints
count the same bins in use, and a difference shows drift. EvaluateModel writes it after the last round.
"""

from functools import partial

from edgetrain import keys, limits
from edgetrain.contracts import DataIndex, EvaluatedRound, ReportedRound, RunRecord, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.federated.weights import decode_as_views
from edgetrain.models.inference.outliers import compute_ranges
from edgetrain.models.inference.references import sample_reference
from edgetrain.models.runtime.metrics.evaluation import infer_answers
from edgetrain.models.runtime.programs import Program
from edgetrain.server.rounds.run_quality import read_published_weights
from edgetrain.server.rounds.run_thresholds import resolve_threshold
from edgetrain.server.rounds.shared import RoundStores, read_run_index, read_test_set
from edgetrain.server.rounds.training_counts import find_training_counts, has_training_counts
from edgetrain.storage.base import find_record, write_record


def record_reference(
    stores: RoundStores, program: Program | None, spec: TaskSpec, run: RunRecord, last: EvaluatedRound
) -> None:
    """Write `reference.json` for the model of the published round `last`, once.

    It describes the test set, if that is large enough and the run's privacy allows it. Otherwise it describes the
    training rows, if a learner has counted them.

    The cloud does not run a trainer, so a trainer's reference covers only the inputs, in a simulation as well.
    """
    number = last.closed.round
    key = keys.round_reference(run.run_id, last.results_round)
    index = read_run_index(stores, run)
    if spec.reads_own_data or index.test_examples < limits.MIN_COUNTED_ANSWERS or not _may_describe(run, index):
        counts = find_training_counts(stores.runs, run.run_id, number) if has_training_counts(run) else None
        if counts is not None and counts.histograms and counts.answers >= limits.MIN_COUNTED_ANSWERS:
            trained = Reference(counts=counts, ranges=compute_ranges(counts))
            write_record(stores.runs, key, trained)
        return
    x = decode_as_views(read_test_set(stores, index.test))["x"]
    if program is None or spec.trainer is not None:
        reference = sample_reference(spec, x, None)
    else:
        infer = partial(infer_answers, program, read_published_weights(stores, last))
        min_score = 0.0
        if spec.kind == "detection":
            reported = find_record(stores.runs, keys.reported_round(run.run_id, number), ReportedRound)
            # The answers are counted at the threshold with which the detector is published.
            # That is the one chosen on validation images, or else the one from the reports of sites or devices. Without
            # either, `resolve_threshold` takes the base version's or the default. Its second result, the threshold's
            # origin, is not needed.
            chosen = last.min_score or (reported or last).min_score
            min_score, _ = resolve_threshold(stores.models, run, chosen, "validation")
        reference = sample_reference(spec, x, infer, min_score)
    if reference is not None:
        write_record(stores.runs, key, reference)


def _may_describe(run: RunRecord, index: DataIndex) -> bool:
    """Return whether a run may publish statistics of its test set without noise.

    A run with differential privacy may do so only if the test set is public, because its epsilon would not cover exact
    statistics of clients' data.
    """
    # A run with privacy for whole clients has recorded in `origins` whether its metrics come from public data.
    if run.input.privacy is not None:
        return run.origins is not None and run.origins.metrics == "public"
    return not run.is_protected or has_public_test(index)
