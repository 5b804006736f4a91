"""Read what is known about versions for their track record: their published results, and their training data.

A `Yardstick` holds these for one version: its metrics, its *finds* (how many test examples of each class it has got
right), and how many clients and examples it has learned from. The *gate*, which decides whether a new version may go
live, compares it with the yardsticks of earlier ones (`trust.py`).

A manifest's *lineage* says how the version was made. A `ReportedRound` has the results that sites
or devices have reported for a round, or those of an evaluation, which is a run without rounds. A `deviation` is the
standard deviation of the privacy noise in metrics.
"""

from math import ceil
from statistics import median_low
from typing import Final, Protocol

from edgetrain import keys
from edgetrain.contracts import DataIndex, EvaluatedRound, Manifest, ReportedRound, RunRecord, TaskSpec
from edgetrain.contracts.assessment import ClientResults
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.contracts.results import RunQuality, find_effective
from edgetrain.contracts.verdicts import Verdict
from edgetrain.contracts.yardsticks import FoundExamples, ReleaseTerms, TrainingData, Yardstick
from edgetrain.inputs.declarations import is_forecast
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.models.evaluation.yardsticks import count_finds, count_imported, make_yardstick, shorten
from edgetrain.models.scoring.client_results import rank_evaluations
from edgetrain.server.comparison.facts import TrackRecord
from edgetrain.server.state.state_table import StateTable
from edgetrain.server.state.version_interfaces import read_version_spec
from edgetrain.storage.base import ObjectStore, find_record

#: The rounds of a run whose clients and examples are counted, at even distances.
MAX_COUNTED_ROUNDS: Final = 5


class EvidenceStores(Protocol):
    """The stores with the evidence on versions: their imports, runs, files and rows."""

    @property
    def data(self) -> ObjectStore: ...
    @property
    def runs(self) -> ObjectStore: ...
    @property
    def models(self) -> ObjectStore: ...
    @property
    def state_table(self) -> StateTable: ...


def read_live_terms(stores: EvidenceStores, live: Manifest | None) -> ReleaseTerms:
    """Return what the successor of a live version has to reach. `live` is None if the task has none."""
    if live is None:
        return ReleaseTerms()
    if live.lineage.source is not None:  # the figures of a pretrained version are not of this task's data
        return ReleaseTerms(live_version=live.version)
    # A version that only a person has let go live has no such file, so the yardstick starts anew with it.
    earlier = find_record(stores.models, keys.model_file(live.task, live.version, keys.YARDSTICK_FILE), Yardstick)
    # `shorten` keeps a bounded number of classes.
    return ReleaseTerms(live_version=live.version, live=shorten(read_yardstick(stores, live)), earlier=earlier)


def record_yardstick(models: ObjectStore, task: str, version: int, yardstick: Yardstick) -> None:
    """Store what the successors of a version that has passed the gate will have to reach."""
    models.put(keys.model_file(task, version, keys.YARDSTICK_FILE), yardstick.model_dump_json().encode())


def make_track_record(
    spec: TaskSpec, own: Yardstick, verdict: Verdict | None, terms: ReleaseTerms, *, is_change_accepted: bool | None
) -> TrackRecord:
    """Return a new model's track record, without what is counted on today's examples.

    Args:
        spec: The model's `task.json`.
        own: Its results, and the size of its training data.
        verdict: How good it is by itself.
        terms: What earlier versions have reached.
        is_change_accepted: The user's answer to a change of interface. With a yes, a removed class is not missed.
    """
    accepted_classes = spec.labels if is_change_accepted else None
    return TrackRecord(own, terms, verdict=verdict, accepted_classes=accepted_classes, is_forecast=is_forecast(spec))


def read_track_record(
    stores: EvidenceStores,
    new: Manifest,
    terms: ReleaseTerms,
    measured: ReportedRound | None = None,
    *,
    is_change_accepted: bool | None,
) -> TrackRecord:
    """Return `make_track_record` of a published version. `measured` supplies the results that it lacks."""
    spec = read_version_spec(stores.models, new.task, new.version)
    own = read_yardstick(stores, new, measured)
    return make_track_record(spec, own, verdict_on(new), terms, is_change_accepted=is_change_accepted)


def read_yardstick(stores: EvidenceStores, manifest: Manifest, measured: ReportedRound | None = None) -> Yardstick:
    """Return the results that a version was published with, and the size of its training data.

    Missing results are taken from `measured`, a later evaluation, or else from the clients' report on its round.
    """
    run = None
    if manifest.lineage.run_id is not None:
        run = find_record(stores.runs, keys.run_record(manifest.lineage.run_id), RunRecord)
    # This is the round whose model was published. A central training has none.
    rounds = manifest.lineage.round or 0
    own = make_yardstick(manifest.metrics, manifest.lineage.results, _count_training(stores, manifest, run, rounds))
    own = own.model_copy(update={"deviation": manifest.lineage.metrics_deviation or 0})
    # A version with the weights of another has other thresholds, so the run's last report does not describe it.
    has_own_run = manifest.lineage.weights_of is None
    if measured is None and run is not None and has_own_run:
        measured = find_record(stores.runs, keys.reported_round(run.run_id, rounds), ReportedRound)
    if measured is None:
        return own
    if not own.metrics:
        own = make_yardstick(measured.metrics, None, own.training)
        own = own.model_copy(update={"deviation": measured.deviation or 0})
    # For a class that both have, the published counts win.
    classes = count_reported_finds(measured) | own.classes
    if not own.test_examples:
        size = {"test_examples": measured.examples, "effective_examples": find_reported_effective(measured)}
        own = own.model_copy(update=size)
    return own.model_copy(update={"classes": classes})


def find_reported_effective(reported: ReportedRound) -> float | None:
    """Return how many independent examples a measurement is worth, or None if they have no sources or weights."""
    return find_effective(reported.assessment or reported.findings)


def count_reported_finds(reported: ReportedRound) -> dict[str, FoundExamples]:
    """Return what a measurement has found of each class, as far as it has counted that."""
    # A detector has `findings`, and any other model an `assessment`.
    counts = reported.assessment or reported.findings
    return {} if counts is None else count_finds(counts.classes, reported.examples, find_effective(counts))


def read_client_results(
    stores: EvidenceStores, run: RunRecord, live: Manifest, reported: ReportedRound, cloud_run_id: str | None
) -> ClientResults | None:
    """Return the live version's results by client; none with secure aggregation or privacy.

    `run` is that of the new version, and `reported` is the evaluation of the `live` one. If that has used an imported
    test set, `cloud_run_id` is its id, and the results by client are in a separate record.
    """
    if run.is_protected or run.input.secure_aggregation or reported.deviation or live.lineage.is_private:
        return None
    if cloud_run_id is None:
        return rank_evaluations(reported.clients)
    whole = find_record(stores.runs, keys.round_quality(cloud_run_id, EVALUATION_ROUND), RunQuality)
    return None if whole is None else whole.quality.by_client


def _count_training(stores: EvidenceStores, manifest: Manifest, run: RunRecord | None, rounds: int) -> TrainingData:
    """Return what a version has learned from, without the numbers that its privacy protects."""
    # `devices` also counts sites. Their data were never imported, so only the records of rounds show their size.
    if run is not None and run.input.devices:
        counted = _count_rounds(stores, run, rounds)
    elif manifest.lineage.dataset_id is not None:
        index = find_record(stores.data, keys.dataset_index(manifest.task, manifest.lineage.dataset_id), DataIndex)
        counted = TrainingData() if index is None else count_imported(index)
    else:
        return TrainingData()
    # A protected run has privacy for whole clients (`privacy`) or for single examples (`example_privacy`).
    if run is None or not run.is_protected:
        return counted
    if run.input.privacy is not None:  # it also hides whether a client has taken part
        return TrainingData()
    # With privacy for single examples, only the number of clients is kept.
    return TrainingData(clients=counted.clients)


def _count_rounds(stores: EvidenceStores, run: RunRecord, rounds: int) -> TrainingData:
    """Return the median number of clients in a round, and the fewest and the most examples of a round.

    Only a few of the first `rounds` rounds are read, because a run may have many.
    """
    numbers = {ceil(rounds * part / MAX_COUNTED_ROUNDS) for part in range(1, MAX_COUNTED_ROUNDS + 1)}
    records = (find_record(stores.runs, keys.evaluated_round(run.run_id, one), EvaluatedRound) for one in numbers)
    if not (closed := [one.closed for one in records if one is not None]):
        return TrainingData()
    examples = [one.examples for one in closed]
    clients = median_low(len(one.updates) for one in closed)
    return TrainingData(clients=clients, min_examples=min(examples), max_examples=max(examples))
