"""Record what the threshold of a run's last detector gives, for its version and its report."""

from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.contracts import ClosedRound, DataIndex, EvaluatedRound, ReportedRound, RunRecord, TaskSpec
from edgetrain.contracts.quality import ChosenOn, Findings, Quality, RunQuality
from edgetrain.contracts.records import is_remote
from edgetrain.detection.detections import Detection
from edgetrain.detection.findings import TRAINING_SAMPLE, findings_in, spread_rows, worst_pictures
from edgetrain.federated import weights
from edgetrain.federated.auxiliary_tensors import without_auxiliary
from edgetrain.rounds.best_round import REPORTING
from edgetrain.rounds.run_thresholds import threshold_of
from edgetrain.rounds.shared import ClientSessions, RoundStores, read_run_index, read_test_set
from edgetrain.runtime.metrics.evaluation import detections_in, infer_boxes
from edgetrain.runtime.programs import Program
from edgetrain.stores.base import find_record, read_record, read_verified, write_record

#: The most clients whose training images are read.
SAMPLED_CLIENTS: Final = 10
ALL: Final = slice(None)
#: The detections in some images, and their objects.
Seen = tuple[list[tuple[Detection, ...]], npt.NDArray[Any]]


def record_quality(
    stores: RoundStores, sessions: ClientSessions, program: Program | None, spec: TaskSpec, run: RunRecord, number: int
) -> None:
    """Write `quality.json` of a detector after round `number`, if the cloud's test set or clients' tallies have measured it.

    `program` is None for a trainer in a deployment, where only clients run it.
    A run with `privacy` uses only a public test set. No private run reads training images for it, or names images to show.
    """
    key = keys.round_quality(run.run_id, number)
    last = read_record(stores.runs, keys.evaluated_round(run.run_id, number), EvaluatedRound)
    reported = find_record(stores.runs, keys.reported_round(run.run_id, number), ReportedRound)
    index = read_run_index(stores, run)
    is_open = run.input.privacy is None or (run.origins is not None and run.origins.metrics == "public")
    if is_open and index.test_examples and program is not None:
        write_record(stores.runs, key, _in_cloud(stores, sessions, _Model(stores, program, last), run, index, reported))
    elif is_open and reported is not None and reported.findings is not None:
        quality = _quality(run, spec, *threshold_of(stores.models, run, reported.min_score, "test"), reported.findings)
        tested_by = "sites" if run.input.sites else "devices"
        write_record(stores.runs, key, RunQuality(quality=quality.model_copy(update={"tested_by": tested_by})))


def read_published_weights(stores: RoundStores, last: EvaluatedRound) -> dict[str, npt.NDArray[np.float32]]:
    """Return the weights of an evaluated round as a version has them: with the statistics that it was measured with."""
    found: dict[str, npt.NDArray[np.float32]] = {}
    for part in filter(None, (last.closed.next, last.statistics)):
        found |= without_auxiliary(weights.views(read_verified(stores.runs, part.key, part.sha256)))
    return found


class _Model:
    """The model of an evaluated round, as it is published."""

    def __init__(self, stores: RoundStores, program: Program, last: EvaluatedRound) -> None:
        self._program, self.spec, self.last = program, program.spec, last
        self._weights = read_published_weights(stores, last)

    def sees(self, examples: bytes, most: int | None = None, part: slice = ALL) -> Seen:
        """Run it on a `part` of the images of a file, or on at most this many of all."""
        tensors = weights.views(examples)
        rows = part if most is None else spread_rows(len(tensors["x"]), most)
        objects = np.array(tensors[self.spec.y[0].name][rows])
        return detections_in(self.spec, infer_boxes(self._program, self._weights, tensors["x"][rows], objects)), objects


def _in_cloud(
    stores: RoundStores,
    sessions: ClientSessions,
    model: _Model,
    run: RunRecord,
    index: DataIndex,
    reported: ReportedRound | None,
) -> RunQuality:
    chosen = model.last.min_score or (None if reported is None else reported.min_score)
    min_score, chosen_on = threshold_of(stores.models, run, chosen, "validation")
    labels, part = model.spec.labels, REPORTING if run.divides_test_set else ALL
    seen = model.sees(read_test_set(stores, index.test), part=part)
    test = findings_in(*seen, labels, min_score)
    if run.is_protected:
        return RunQuality(quality=_quality(run, model.spec, min_score, chosen_on, test))
    if index.validation is not None:
        seen = model.sees(read_verified(stores.data, index.validation.key, index.validation.sha256))
    elif run.divides_test_set:  # the images are shown by their rows in the whole test set
        seen = model.sees(read_test_set(stores, index.test))
    trained = _training_sample(sessions, model, run, index, model.last.closed)
    training = None if trained is None else findings_in(*trained, labels, min_score)
    return RunQuality(
        quality=_quality(run, model.spec, min_score, chosen_on, test, training),
        pictures=worst_pictures(*seen, labels, min_score),
        pictures_of="test" if index.validation is None else "validation",
    )


def _training_sample(
    sessions: ClientSessions, model: _Model, run: RunRecord, index: DataIndex, closed: ClosedRound
) -> Seen | None:
    """Run the model on images of clients that functions have trained in the round, each read in its client's session."""
    trained = {update.client for update in closed.updates if not is_remote(update.kind)}
    members = [member for member in index.clients if member.client in trained]
    members = [members[row] for row in spread_rows(len(members), SAMPLED_CLIENTS)]
    parts = [
        model.sees(
            read_verified(sessions.stores_of(run.run_id, member.client).data, member.key, member.sha256),
            TRAINING_SAMPLE // len(members),
        )
        for member in members
    ]
    if not parts:
        return None
    return [one for detected, _ in parts for one in detected], np.concatenate([objects for _, objects in parts])


def _quality(
    run: RunRecord,
    spec: TaskSpec,
    min_score: float,
    chosen_on: ChosenOn,
    test: Findings,
    training: Findings | None = None,
) -> Quality:
    return Quality(
        task=spec.task,
        model=spec.model,
        min_score=min_score,
        chosen_on=chosen_on,
        test=test,
        training=training,
        unmeasured=None if training is not None else "private" if run.is_protected else "remote",
    )
