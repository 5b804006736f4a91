"""ScoreModel: measure the new model and the live version on the same test set, and store the gate's decision.

This step follows the SageMaker job of a central training. It measures the exported model, as it would be served. The
live version is measured again, because its stored metrics may come from other data. The *gate* (`server/comparison/`)
decides whether the new model may replace it, and RegisterModel reads that decision from `scored.json`.
"""

import time
from dataclasses import replace

from edgetrain import keys, limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import (
    SAMPLE_WEIGHT,
    DataIndex,
    FileEntry,
    Manifest,
    ScoredModel,
    TaskSpec,
    TrainedModel,
    TrainingRecord,
    TrainingRequest,
)
from edgetrain.contracts.quality import Quality
from edgetrain.contracts.results import ModelResults, add_caveats, add_source_kind
from edgetrain.errors import ObjectNotFound
from edgetrain.models.detection.baselines import constant_metrics
from edgetrain.models.detection.findings import findings_in, worst_images
from edgetrain.models.evaluation.kept_thresholds import (
    KeptThresholds,
    choose_predecessor,
    keep_thresholds,
    set_thresholds,
)
from edgetrain.models.evaluation.lacking_classes import name_lacking_classes
from edgetrain.models.inference.raw_inputs import complete_spec
from edgetrain.models.runtime.frozen import Measured, measure
from edgetrain.models.runtime.stored_examples import Beside, decode_arrays
from edgetrain.server.central.trained import read_training, unpacked
from edgetrain.server.comparison.central_trainings import MeasuredModel, judge_training
from edgetrain.server.comparison.on_test_set import VersionResult, count_result, measure_live
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.selected_rows import keep_selected, renumber_worst
from edgetrain.server.state.threshold_versions import read_own_spec
from edgetrain.server.state.version_interfaces import find_change, find_live
from edgetrain.server.validation.new_tests import select_new_tests
from edgetrain.storage.base import find_record, read_record, read_verified, write_record


def score_model(stores: RoundStores, request: TrainingRequest) -> TrainingRequest:
    """Write the metrics and the decision to `scored.json`. A repeated call keeps the first, and measures nothing."""
    training = read_training(stores, request.training_id)
    key = keys.training_file(training.training_id, keys.SCORED_FILE)
    try:
        read_record(stores.runs, key, ScoredModel)
    except ObjectNotFound:
        write_record(stores.runs, key, _measure_and_judge(stores, training))
    return request


def _measure_and_judge(stores: RoundStores, training: TrainingRecord) -> ScoredModel:
    """Measure the job's model and the live version, add the detailed results, and ask the gate."""
    # Measuring the live version is given up shortly before Lambda's time limit, so that there is still a decision.
    deadline = time.monotonic() + limits.MAX_BATCH_SECONDS
    index = read_record(stores.data, keys.dataset_index(training.task, training.dataset_id), DataIndex)
    # Without a promoted version, the one that StartTraining has recorded counts. Devices may run it.
    live = find_live(stores.models, training.task) or _find_version(stores, training.task, training.live_version)
    # StartTraining has refused a base version that is not comparable.
    base = _find_version(stores, training.task, training.input.base_version)
    index, obstacle = select_new_tests(index, base, live, stores.models.get)
    x, y = _read_examples(stores, index.test)
    with unpacked(stores, training) as trained:
        spec = TaskSpec.model_validate_json((trained.folder / keys.SPEC_FILE).read_bytes())
        # Add what only the import knows about the data, such as the names of the columns.
        spec = complete_spec(spec, index)
        kept = _keep_earlier_thresholds(stores, base, live, spec)
        spec = set_thresholds(spec, kept.thresholds)
        # None says that the model has the classes of `spec`. The other two give each test row's client, for the
        # confidence intervals and for the results by client.
        labels = y[spec.y[0].name]
        measured = measure(
            trained.folder, spec, x, labels, index.test_row_clients, None, index.test_row_owners, beside=y
        )
        is_detector = spec.kind == "detection"
        # People correct a detector by its worst images, so these come from the validation set if there is one. The
        # test set then stays untouched.
        shown = measured
        objects = labels
        if is_detector and index.validation is not None:
            images, validated = _read_examples(stores, index.validation)
            objects = validated[spec.y[0].name]
            shown = measure(trained.folder, spec, images, objects)
        live_result = VersionResult(obstacle=obstacle)
        if obstacle is None:
            live_result = measure_live(stores.models, live, trained.folder, spec, x, y, index, deadline)
    quality: ModelResults | None = None
    if is_detector:
        # These are the scores of a constant box, which the gate requires a detector to beat.
        metrics = measured.metrics | constant_metrics(labels, spec.labels, y.get(SAMPLE_WEIGHT))
        # A detector may also have learned from feedback, so the import does not show which classes it lacks.
        quality = name_lacking_classes(_make_quality(trained.listed, spec, measured, y, index), spec.labels, ())
    else:
        metrics = measured.metrics
        if measured.assessment is not None:
            quality = name_lacking_classes(measured.assessment, spec.labels, index.untrained)
    if quality is not None:
        quality = add_source_kind(quality, index.source_kind)
    change = find_change(stores.models.get, spec, live)
    result = replace(count_result(measured, spec, y, index), metrics=metrics)
    new = MeasuredModel(spec, index, result, quality, change)
    decision, yardstick = judge_training(stores, training.input, new, live, live_result)
    scored = ScoredModel(
        training_id=training.training_id,
        metrics=metrics,
        by_class=measured.by_class,
        live_version=None if live is None else live.version,
        live_metrics=live_result.metrics or None,
        live_by_class=live_result.by_class,
        is_good_enough=decision.is_good_enough,
        why=decision.why,
        needs_person=decision.needs_person,
        needs_force=decision.needs_force,
        yardstick=yardstick,
        interface_change=change,
        carried=trained.listed.carried,
        remarks=kept.notes,
        thresholds=kept.thresholds,
        history=trained.listed.history,
        pictures=worst_images(shown.found, objects, spec.labels, shown.min_score) if is_detector else (),
        images_of="test" if shown is measured else "validation",
        quality=None if quality is None else add_caveats(quality, index.list_caveats()),
    )
    return renumber_worst(scored, index.test)


def _keep_earlier_thresholds(
    stores: RoundStores, base: Manifest | None, live: Manifest | None, spec: TaskSpec
) -> KeptThresholds:
    """Return the decision thresholds that a classifier takes over from an earlier version, with notes on them.

    That version is the live one, or the one that the training has continued.
    """
    if spec.kind != "classification":
        return KeptThresholds()
    earlier = choose_predecessor(base, live)
    if earlier is None or (earlier_spec := read_own_spec(stores.models, earlier)) is None:
        return KeptThresholds()
    return keep_thresholds(earlier, earlier_spec, spec)


def _find_version(stores: RoundStores, task: str, version: int | None) -> Manifest | None:
    if version is None:
        return None
    return find_record(stores.models, keys.model_file(task, version, keys.MANIFEST_FILE), Manifest)


def _make_quality(trained: TrainedModel, spec: TaskSpec, measured: Measured, y: Beside, index: DataIndex) -> Quality:
    """Return the exported detector's results on the test set, with those of the job on its training images.

    `trained` is the manifest that the job wrote, and `y` has the true boxes of the test images.
    """
    training = trained.quality.training if isinstance(trained.quality, Quality) else None
    return Quality(
        task=spec.task,
        model=spec.model,
        min_score=measured.min_score,
        # The job records a `doubt_score` if it has chosen the thresholds on validation images.
        chosen_on="nothing" if trained.doubt_score is None else "validation",
        test=findings_in(
            measured.found,
            y[spec.y[0].name],
            spec.labels,
            measured.min_score,
            index.test_row_clients,
            index.test_row_owners,
            y,
        ),
        training=training,
    )


def _read_examples(stores: RoundStores, part: FileEntry) -> tuple[Array, dict[str, Array]]:
    return decode_arrays(keep_selected(read_verified(stores.data, part.key, part.sha256), part))
