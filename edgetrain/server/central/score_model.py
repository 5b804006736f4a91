"""ScoreModel: measure the new model and the live version on the same test set,
and decide whether the new one may replace it.
"""

import time

from edgetrain import keys, limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import (
    DataIndex,
    FileEntry,
    Manifest,
    ScoredModel,
    TaskSpec,
    TrainedModel,
    TrainingRecord,
    TrainingRequest,
)
from edgetrain.contracts.probabilities import name_thresholds
from edgetrain.contracts.quality import Quality
from edgetrain.contracts.results import add_caveats
from edgetrain.errors import ObjectNotFound
from edgetrain.federated import weights
from edgetrain.models.detection.baselines import constant_metrics
from edgetrain.models.detection.findings import findings_in, worst_images
from edgetrain.models.evaluation.comparison import Decision, decide_promotion
from edgetrain.models.evaluation.kept_thresholds import (
    KeptThresholds,
    choose_predecessor,
    keep_thresholds,
    set_thresholds,
)
from edgetrain.models.evaluation.lacking_classes import name_lacking_classes
from edgetrain.models.evaluation.threshold_changes import list_promotion_remarks
from edgetrain.models.evaluation.trust import Candidate, decide_release
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.evaluation.yardsticks import count_imported, make_yardstick
from edgetrain.models.inference.raw_inputs import complete_spec
from edgetrain.models.runtime.frozen import Measured, measure
from edgetrain.server.central.trained import read_training, unpacked
from edgetrain.server.live_comparison import measure_live
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.threshold_versions import read_own_spec
from edgetrain.server.state.version_interfaces import find_change, find_live
from edgetrain.storage.base import find_record, read_record, read_verified, write_record


def score_model(stores: RoundStores, request: TrainingRequest) -> TrainingRequest:
    """Write the metrics and the result of `decide_promotion`, or for a schedule that of `decide_release`, once."""
    training = read_training(stores, request.training_id)
    key = keys.training_file(training.training_id, keys.SCORED_FILE)
    try:
        read_record(stores.runs, key, ScoredModel)
    except ObjectNotFound:
        write_record(stores.runs, key, _scored(stores, training))
    return request


def _scored(stores: RoundStores, training: TrainingRecord) -> ScoredModel:
    deadline = time.monotonic() + limits.MAX_BATCH_SECONDS
    index = read_record(stores.data, keys.dataset_index(training.task, training.dataset_id), DataIndex)
    x, y = _examples(stores, index.test)
    with unpacked(stores, training) as trained:
        spec = TaskSpec.model_validate_json((trained.folder / keys.SPEC_FILE).read_bytes())
        spec = complete_spec(spec, index)
        kept = _keep_earlier_thresholds(stores, training, spec)
        spec = set_thresholds(spec, kept.thresholds)
        measured = measure(trained.folder, spec, x, y, index.test_row_clients, None, index.test_row_owners)
        is_detector = spec.kind == "detection"
        shown = measured
        objects = y
        if is_detector and index.validation is not None:
            images, objects = _examples(stores, index.validation)
            shown = measure(trained.folder, spec, images, objects)
        live = find_live(stores.models, training.task)
        of_live = measure_live(stores.models, live, trained.folder, spec, x, y, index, deadline)
    metrics = measured.metrics | (constant_metrics(y, spec.labels) if is_detector else {})
    change = find_change(stores.models.get, spec, live)
    on_thresholds = list_promotion_remarks(name_thresholds(spec.labels, spec.thresholds), None, live, change)
    decision = decide_promotion(
        spec.score,
        metrics,
        live,
        of_live.obstacle or of_live.metrics,
        training.input.margin,
        (*of_live.caveats, *index.earlier_caveats, *on_thresholds),
        change=change,
        is_accepted=training.input.accept_interface_change,
    )
    quality = _quality(trained.listed, spec, measured, y, index) if is_detector else measured.assessment
    if quality is not None:  # a detector may also have learned from feedback
        quality = name_lacking_classes(quality, spec.labels, () if is_detector else index.untrained)
    terms = training.input.release_terms
    if terms is not None and live is not None and live.version != terms.live_version:
        decision = Decision(is_good_enough=False, why=f"version {live.version} went live during the schedule's attempt")
    elif terms is not None:
        candidate = Candidate(
            make_yardstick(metrics, quality, count_imported(index)),
            decision,
            verdict_of(metrics, quality, is_federated=False),
            by_client=None if quality is None else quality.by_client,
            accepted_classes=spec.labels if training.input.accept_interface_change else None,
        )
        decision = decide_release(candidate, terms)
    return ScoredModel(
        training_id=training.training_id,
        metrics=metrics,
        by_class=measured.by_class,
        live_version=None if live is None else live.version,
        live_metrics=of_live.metrics or None,
        live_by_class=of_live.by_class,
        is_good_enough=decision.is_good_enough,
        why=decision.why,
        needs_person=decision.needs_person,
        interface_change=change,
        carried=trained.listed.carried,
        remarks=kept.notes,
        thresholds=kept.thresholds,
        history=trained.listed.history,
        pictures=worst_images(shown.found, objects, spec.labels, shown.min_score) if is_detector else (),
        images_of="test" if shown is measured else "validation",
        quality=None if quality is None else add_caveats(quality, index.list_caveats(training.input.base_version)),
    )


def _keep_earlier_thresholds(stores: RoundStores, training: TrainingRecord, spec: TaskSpec) -> KeptThresholds:
    """Return what becomes of the thresholds of the live version, or of the one that the training has continued."""
    if spec.kind != "classification":
        return KeptThresholds()
    live = find_live(stores.models, training.task) or _find_version(stores, training.task, training.live_version)
    earlier = choose_predecessor(_find_version(stores, training.task, training.input.base_version), live)
    if earlier is None or (own := read_own_spec(stores.models, earlier)) is None:
        return KeptThresholds()
    return keep_thresholds(earlier, own, spec)


def _find_version(stores: RoundStores, task: str, version: int | None) -> Manifest | None:
    if version is None:
        return None
    return find_record(stores.models, keys.model_file(task, version, keys.MANIFEST_FILE), Manifest)


def _quality(trained: TrainedModel, spec: TaskSpec, measured: Measured, objects: Array, index: DataIndex) -> Quality:
    """Return the exported detector's results on the test set, with those of the job on its training images."""
    training = trained.quality.training if isinstance(trained.quality, Quality) else None
    return Quality(
        task=spec.task,
        model=spec.model,
        min_score=measured.min_score,
        chosen_on="nothing" if trained.doubt_score is None else "validation",
        test=findings_in(
            measured.found, objects, spec.labels, measured.min_score, index.test_row_clients, index.test_row_owners
        ),
        training=training,
        unmeasured="earlier" if training is None else None,
    )


def _examples(stores: RoundStores, part: FileEntry) -> tuple[Array, Array]:
    examples = weights.decode(read_verified(stores.data, part.key, part.sha256))
    return examples["x"], examples["y"]
