"""Read what is known about versions for `decide_release`: their published results, and what they have learned from."""

from math import ceil
from statistics import median_low
from typing import Final

from edgetrain import keys
from edgetrain.common.client_results import rank_evaluations
from edgetrain.contracts import DataIndex, EvaluatedRound, Manifest, ReportedRound, RunRecord
from edgetrain.contracts.assessment import ClientResults
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.contracts.metrics import METRICS_DEVIATION
from edgetrain.contracts.results import RunQuality
from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.contracts.yardsticks import FoundExamples, ReleaseTerms, TrainingData, Yardstick
from edgetrain.models.evaluation.verdicts import is_private, read_quality_of
from edgetrain.models.evaluation.yardsticks import count_finds, count_imported, make_yardstick, shorten
from edgetrain.server.operations.schedules.services import Stores, read_manifest
from edgetrain.storage.base import find_record

#: The rounds of a run whose clients and examples are counted, at even distances.
MAX_COUNTED_ROUNDS: Final = 5


def read_terms(stores: Stores, schedule: TaskSchedule, attempt: Attempt) -> ReleaseTerms:
    """Return what an attempt's version has to reach. A live version that a person has chosen has no `earlier` yardstick."""
    has_stages = schedule.rollout is not None
    if attempt.live_version is None:
        return ReleaseTerms(has_stages=has_stages)
    live = read_manifest(stores.models, attempt.task, attempt.live_version)
    is_pretrained = "source" in live.lineage  # its figures are not of this task's data
    kept = (one.yardsticks.get(str(live.version)) for one in stores.schedules.schedules(attempt.task))
    return ReleaseTerms(
        live_version=live.version,
        live=None if is_pretrained else shorten(read_yardstick(stores, live)),
        earlier=next(filter(None, kept), None),
        has_stages=has_stages,
    )


def read_yardstick(stores: Stores, manifest: Manifest, measured: ReportedRound | None = None) -> Yardstick:
    """Return what a version was published with. A later measurement, or else the clients' last report, fills the gaps."""
    run = None
    if "run_id" in manifest.lineage:
        run = find_record(stores.runs, keys.run_record(manifest.lineage["run_id"]), RunRecord)
    rounds = manifest.lineage.get("round", 0)
    own = make_yardstick(manifest.metrics, read_quality_of(manifest), _count_training(stores, manifest, run, rounds))
    own = own.model_copy(update={"deviation": manifest.lineage.get(METRICS_DEVIATION) or 0})
    if measured is None and run is not None:
        measured = find_record(stores.runs, keys.reported_round(run.run_id, rounds), ReportedRound)
    if measured is None:
        return own
    if not own.metrics:
        own = make_yardstick(measured.metrics, None, own.training)
        own = own.model_copy(update={"deviation": measured.deviation or 0})
    classes = count_reported_finds(measured) | own.classes
    return own.model_copy(update={"test_examples": own.test_examples or measured.examples, "classes": classes})


def count_reported_finds(reported: ReportedRound) -> dict[str, FoundExamples]:
    """Return what a measurement has found of each class, as far as it has counted that."""
    counts = reported.assessment or reported.findings
    return {} if counts is None else count_finds(counts.classes)


def read_client_results(
    stores: Stores, run: RunRecord, attempt: Attempt, reported: ReportedRound
) -> ClientResults | None:
    """Return the live version's results by client in the attempt's last evaluation; none with secure aggregation or privacy."""
    if attempt.live_version is None or run.is_protected or run.input.secure_aggregation or reported.deviation:
        return None
    if is_private(read_manifest(stores.models, attempt.task, attempt.live_version)):
        return None
    if attempt.place != "cloud":
        return rank_evaluations(reported.clients)
    whole = find_record(stores.runs, keys.round_quality(attempt.evaluations[-1], EVALUATION_ROUND), RunQuality)
    return None if whole is None else whole.quality.by_client


def _count_training(stores: Stores, manifest: Manifest, run: RunRecord | None, rounds: int) -> TrainingData:
    """Return what a version has learned from, without the numbers that its privacy protects."""
    if run is not None and run.input.devices:
        counted = _count_rounds(stores, run, rounds)
    elif "dataset_id" in manifest.lineage:
        index = find_record(stores.data, keys.dataset_index(manifest.task, manifest.lineage["dataset_id"]), DataIndex)
        counted = TrainingData() if index is None else count_imported(index)
    else:
        return TrainingData()
    if run is None or not run.is_protected:
        return counted
    return TrainingData(clients=counted.clients if run.input.privacy is None else 0)


def _count_rounds(stores: Stores, run: RunRecord, rounds: int) -> TrainingData:
    numbers = {ceil(rounds * part / MAX_COUNTED_ROUNDS) for part in range(1, MAX_COUNTED_ROUNDS + 1)}
    records = (find_record(stores.runs, keys.evaluated_round(run.run_id, one), EvaluatedRound) for one in numbers)
    if not (closed := [one.closed for one in records if one is not None]):
        return TrainingData()
    examples = [one.examples for one in closed]
    clients = median_low(len(one.updates) for one in closed)
    return TrainingData(clients=clients, min_examples=min(examples), max_examples=max(examples))
