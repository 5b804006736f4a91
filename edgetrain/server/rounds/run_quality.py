"""Record how well a run's published detector does at its score threshold.

Average precision covers all thresholds, but users run a detector at one. Its *findings* there are the objects that it
finds and misses, and its false alarms. EvaluateModel writes them to `quality.json` after the last round, for the
version's manifest and the run's report.

A *tally* has the counts from one client's own test set. A run `is_protected` if it has differential privacy of either
kind: `privacy` for whole clients, or `example_privacy` for single examples. If a run `divides_test_set`, one half of
the test set has chosen its best round, so only the other is measured. A client's *session* has
credentials that can read only that client's data.
"""

from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import keys, limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import SOURCES, ClosedRound, DataIndex, EvaluatedRound, ReportedRound, RunRecord, TaskSpec
from edgetrain.contracts.quality import ChosenOn, Findings, Quality, Unmeasured
from edgetrain.contracts.results import RunQuality
from edgetrain.contracts.rounds import is_remote
from edgetrain.federated import weights
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.models.detection.detections import Detection
from edgetrain.models.detection.findings import findings_in, spread_rows, worst_images
from edgetrain.models.runtime.metrics.evaluation import detections_in, infer_answers
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.stored_examples import decode_arrays
from edgetrain.models.scoring.client_results import rank_evaluations
from edgetrain.server.rounds.reported_rows import find_reported_rows
from edgetrain.server.rounds.run_thresholds import resolve_threshold
from edgetrain.server.rounds.shared import (
    ClientSessions,
    RoundStores,
    describe_import,
    read_run_index,
    read_test_set,
    with_lacking_classes,
)
from edgetrain.server.state.selected_rows import renumber_worst
from edgetrain.storage.base import find_record, read_verified, write_record

#: The most clients whose training images are read.
MAX_SAMPLED_CLIENTS: Final = 10
ALL_ROWS: Final = slice(None)
#: The detections in some images, and the ground-truth objects of these images.
DetectionsAndTruth = tuple[list[tuple[Detection, ...]], npt.NDArray[Any]]


def record_detector_quality(
    stores: RoundStores,
    sessions: ClientSessions,
    program: Program | None,
    spec: TaskSpec,
    run: RunRecord,
    last: EvaluatedRound,
) -> None:
    """Write `quality.json` of the detector of the round `last`, from the cloud's test set or else clients' tallies.

    `program` is None if the task has its own trainer and the run is not simulated: then only clients run the model. A
    run with `privacy` uses only a public test set. No private run reads training images for it, or names images to
    show.
    """
    number = last.closed.round
    key = keys.round_quality(run.run_id, number)
    reported = find_record(stores.runs, keys.reported_round(run.run_id, number), ReportedRound)
    index = read_run_index(stores, run)
    may_disclose = run.input.privacy is None or (run.origins is not None and run.origins.metrics == "public")
    if may_disclose and index.test_examples and program is not None:
        write_record(
            stores.runs,
            key,
            _measure_in_cloud(stores, sessions, _PublishedDetector(stores, program, last), run, index, reported),
        )
    elif may_disclose and reported is not None and reported.findings is not None:
        # `resolve_threshold` returns the score threshold and its origin. Without a chosen threshold, it falls back to
        # the base version's, and then to the default.
        quality = _build_quality(
            run, spec, *resolve_threshold(stores.models, run, reported.min_score, "test"), reported.findings
        )
        # This adds the names of the classes for which the run had no training examples.
        quality = with_lacking_classes(quality, run, index, spec)
        quality = quality.with_client_results(None if run.is_protected else rank_evaluations(reported.clients))
        tested_by = "sites" if run.input.sites else "devices"
        quality = quality.model_copy(update={"tested_by": tested_by, "omissions": reported.omissions})
        write_record(stores.runs, key, RunQuality(quality=quality))


def read_published_weights(stores: RoundStores, last: EvaluatedRound) -> dict[str, npt.NDArray[np.float32]]:
    """Return a round's weights as they are published, with the normalisation statistics used in its evaluation."""
    model: dict[str, npt.NDArray[np.float32]] = {}
    for part in filter(None, (last.closed.next, last.statistics)):
        model |= drop_auxiliary_tensors(weights.decode_as_views(read_verified(stores.runs, part.key, part.sha256)))
    return model


class _PublishedDetector:
    """The model of an evaluated round, as it is published."""

    def __init__(self, stores: RoundStores, program: Program, last: EvaluatedRound) -> None:
        self._program = program
        self.spec = program.spec
        self.last = last
        self._weights = read_published_weights(stores, last)

    def detect(
        self, examples: bytes, max_images: int | None = None, part: slice | Array = ALL_ROWS
    ) -> DetectionsAndTruth:
        """Return the detections and the true objects in a file of examples.

        It takes the rows `part`, or, if `max_images` is given, that many rows spread over the file.
        """
        x, y = decode_arrays(examples)
        rows = part if max_images is None else spread_rows(len(x), max_images)
        objects = np.array(y[self.spec.y[0].name][rows])
        return detections_in(self.spec, infer_answers(self._program, self._weights, x[rows])), objects


def _measure_in_cloud(
    stores: RoundStores,
    sessions: ClientSessions,
    model: _PublishedDetector,
    run: RunRecord,
    index: DataIndex,
    reported: ReportedRound | None,
) -> RunQuality:
    """Measure the detector on the test set.

    Unless the run is private, also measure training images, and list the worst images.
    """
    # The threshold from the cloud's validation images comes first, and then the one from the clients' tallies.
    chosen = model.last.min_score or (None if reported is None else reported.min_score)
    min_score, chosen_on = resolve_threshold(stores.models, run, chosen, "validation")
    labels = model.spec.labels
    test_set = read_test_set(stores, index.test)
    test, detections_and_truth = _measure_test_set(stores, model, run, index, test_set, min_score)
    if run.is_protected:
        return RunQuality(quality=_build_quality(run, model.spec, min_score, chosen_on, test))
    # `test` is complete. From here on, `detections_and_truth` only supplies the worst images, which come from the
    # validation set if there is one.
    if index.validation is not None:
        detections_and_truth = model.detect(read_verified(stores.data, index.validation.key, index.validation.sha256))
    elif run.divides_test_set:  # the images are shown by their rows in the whole test set
        detections_and_truth = model.detect(test_set)
    trained = _detect_training_sample(sessions, model, run, index, model.last.closed)
    training = None if trained is None else findings_in(*trained, labels, min_score)
    quality = _build_quality(run, model.spec, min_score, chosen_on, test, training)
    quality = quality.with_client_results(rank_evaluations(model.last.clients))
    shown = RunQuality(
        quality=describe_import(stores, run, with_lacking_classes(quality, run, index, model.spec)),
        pictures=worst_images(*detections_and_truth, labels, min_score),
        images_of="test" if index.validation is None else "validation",
    )
    return renumber_worst(shown, index.test)


def measure_test_findings(stores: RoundStores, program: Program, run: RunRecord, last: EvaluatedRound) -> Findings:
    """Return what the detector of the round `last` finds in the imported test set."""
    index = read_run_index(stores, run)
    min_score, _ = resolve_threshold(stores.models, run, last.min_score, "validation")
    model = _PublishedDetector(stores, program, last)
    return _measure_test_set(stores, model, run, index, read_test_set(stores, index.test), min_score)[0]


def _measure_test_set(
    stores: RoundStores, model: _PublishedDetector, run: RunRecord, index: DataIndex, test_set: bytes, min_score: float
) -> tuple[Findings, DetectionsAndTruth]:
    """Return the findings in the reported images of the file `test_set`, and the detections that they count."""
    rows = find_reported_rows(stores, model.spec, run, index)
    # A mask would copy all images.
    part = rows.mask if run.divides_test_set else ALL_ROWS
    detections_and_truth = model.detect(test_set, part=part)
    # Both have an entry for each test row, or are empty. `clients` numbers the clients if whole clients are the test
    # set, and `owners` names the client that each row comes from.
    clients = () if run.is_protected else rows.clients
    owners = () if run.is_protected else rows.owners
    hidden = (SOURCES,) if run.is_protected else ()
    beside = {name: values[part] for name, values in decode_arrays(test_set)[1].items() if name not in hidden}
    test = findings_in(*detections_and_truth, model.spec.labels, min_score, clients, owners, beside)
    return test, detections_and_truth


def _detect_training_sample(
    sessions: ClientSessions, model: _PublishedDetector, run: RunRecord, index: DataIndex, closed: ClosedRound
) -> DetectionsAndTruth | None:
    """Run the detector on a sample of the imported clients' training images, each read in its client's session."""
    trained = {update.client for update in closed.updates if not is_remote(update.kind)}
    members = [member for member in index.clients if member.client in trained]
    members = [members[row] for row in spread_rows(len(members), MAX_SAMPLED_CLIENTS)]
    parts = [
        model.detect(
            read_verified(sessions.open_stores(run.run_id, member.client).data, member.key, member.sha256),
            limits.MEASURED_TRAINING_IMAGES // len(members),
        )
        for member in members
    ]
    if not parts:
        return None
    return [one for detected, _ in parts for one in detected], np.concatenate([objects for _, objects in parts])


def _build_quality(
    run: RunRecord,
    spec: TaskSpec,
    min_score: float,
    chosen_on: ChosenOn,
    test: Findings,
    training: Findings | None = None,
) -> Quality:
    """Return a detector's quality record.

    Without findings on the `training` data, it says why: they are private or remote.
    """
    unmeasured: Unmeasured | None = None
    if training is None:
        unmeasured = "private" if run.is_protected else "remote"
    return Quality(
        task=spec.task,
        model=spec.model,
        min_score=min_score,
        chosen_on=chosen_on,
        test=test,
        training=training,
        unmeasured=unmeasured,
    )
