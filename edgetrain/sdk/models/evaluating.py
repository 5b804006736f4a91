"""`edgetrain.evaluate`: measure a published model on labelled files of this machine.

`predicting/labelled_files.py` reads the files by the description in the version's `task.json` (the *spec*).
A Keras task is measured with its `model.tflite`, and a task with its own trainer by running the trainer.

`Deployment.evaluate` also compares two versions here, which may have different classes. The examples are then labelled
by a merged spec, and each version's answers are matched with the labels by the names of the classes.

A *trainer* is a task's own training code, and a `Program` runs either that or a compiled Keras model. In this module,
`quality` is a model's detailed results, such as those by class. A *caveat* is a sentence that says why a result may not
hold.
"""

import glob
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Unpack

from edgetrain import keys
from edgetrain.arguments.argument_types import LabelledLike, ThresholdsLike
from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.data_options import attach_options
from edgetrain.arguments.keywords import EvaluateOptions
from edgetrain.common.array_types import Array
from edgetrain.common.quiet import quiet
from edgetrain.common.text.names import listed
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.evaluations import Evaluation, EvaluationDocument
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.onnx_checks import OnnxCheck
from edgetrain.contracts.results import ModelResults, add_caveats
from edgetrain.errors import UsageError
from edgetrain.exporting.exports import Exporter, NoExport
from edgetrain.exporting.folder_checks import FOR_EVALUATIONS, check_model_files
from edgetrain.exporting.onnx_measuring import measure_onnx
from edgetrain.exporting.saved_files import (
    BUCKET,
    EXPORT_FOLDER,
    ONNX_FILES,
    enter_job_folder,
    find_version_folder,
    read_folder_manifest,
)
from edgetrain.federated.weights import decode_as_views
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.inputs.tables.grouping import require_rows
from edgetrain.inputs.tables.matching import match_classes
from edgetrain.models.delivery import NO_FILES, Delivery
from edgetrain.models.detection.baselines import constant_metrics
from edgetrain.models.detection.centres import MIN_SCORE
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.evaluation.evaluations import describe_evaluation, describe_findings, join_evaluations
from edgetrain.models.evaluation.onnx_checks import describe_difference
from edgetrain.models.evaluation.verdicts import find_rare_class, is_tested_on_clients, read_published_result
from edgetrain.models.inference.counting import Monitor
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.outliers import describe_outliers
from edgetrain.models.runtime.frozen import Measured, measure, measure_answers, measure_detections
from edgetrain.models.runtime.metrics.evaluation import detections_in, infer_answers
from edgetrain.models.runtime.metrics.paired import SourcedAnswers
from edgetrain.models.runtime.metrics.subgroups import ask_program, judge_groups
from edgetrain.models.runtime.metrics.tallies import assess_on, assess_tally, metrics_of, metrics_on, tally_of
from edgetrain.models.runtime.own_data import as_array
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram
from edgetrain.models.runtime.trainers.program import TrainerProgram, load_program
from edgetrain.models.scoring.chosen_thresholds import choose_thresholds
from edgetrain.notes import has_code
from edgetrain.predicting.labelled_files import LabelledExamples, read_labelled, read_own_data
from edgetrain.predicting.trained_examples import UNCHECKED, TrainedExamples
from edgetrain.server.comparison.on_test_set import NotComparable, measure_by_names
from edgetrain.server.state.trainer_files import delivery_from
from edgetrain.storage.base import parse_record
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.files.trainer_file import code_of

#: A model's metrics, its results by class, and the number of examples.
Results = tuple[dict[str, float], ModelResults, int]


@word_for_python()
def evaluate(
    model: str | Path,
    data: LabelledLike | None = None,
    *,
    thresholds: ThresholdsLike | None = None,
    by: str | None = None,
    **options: Unpack[EvaluateOptions],
) -> EvaluationDocument:
    """Measure a model on labelled data, on this machine. If the files have their own test part, only that is used.

    Args:
        model: The folder of a downloaded version, or that of a simulation.
            A trainer's file has to be in the current folder.
        data: A folder or a file in any format of an import, a DataFrame or one for each client, or `DataOptions`.
        thresholds: As in `edgetrain.predict`.
        by: A column of the tables, for the result's `subgroups`. `"age=50,65"` names bands of numbers.
        **options: Those of `DataOptions` that name the data or say how to read them,
            such as `label_column` and `labels_from`.

    Raises:
        UsageError: The folder has no model, or the files do not fit it.
    """
    folder = enter_job_folder(from_home(model))
    version = find_version_folder(folder)
    check_model_files(version, FOR_EVALUATIONS)
    trained = TrainedExamples.read_saved(folder, version)
    labelled = attach_options(data, options)
    # This wraps the one evaluation in a document. The check of `model.onnx` is already among its caveats.
    evaluation, *_ = evaluate_folder(version, labelled, folder, trained=trained, thresholds=thresholds, by=by)
    return join_evaluations(evaluation)


def evaluate_folder(
    folder: Path,
    data: LabelledLike,
    exported: Path | Exporter,
    trainer_file: Path | None = None,
    trained: TrainedExamples | None = None,
    related: Sequence[TaskSpec] = (),
    thresholds: ThresholdsLike | None = None,
    by: str | None = None,
) -> tuple[Evaluation, OnnxCheck | None, SourcedAnswers | None]:
    """Measure the version whose files are in a folder.

    Args:
        folder: The version's files.
        data: The labelled examples.
        exported: For a trainer: the folder that may have its `model.onnx`, or the exporter of a deployment's version.
        trainer_file: The trainer's file, if the user has named it.
        trained: What the version has trained on. Such examples are left out.
        related: The specs of the versions that are compared. The examples are labelled as for the first of them, and
            may also have classes of the others.
        thresholds: Thresholds that replace the version's own.
        by: The column of the subgroups, if these are wanted.

    Returns:
        The evaluation; the result of checking a trainer's `model.onnx`, if that was done; and the answers, if they can
        be paired by source with another version's.
    """

    def read(name: str) -> bytes:
        if not (folder / name).is_file():
            raise UsageError(
                f"the version has no {name}, so it cannot be measured: expected one that Edgetrain has trained"
            )
        return (folder / name).read_bytes()

    # There are three phases: read the version's description; read the examples and measure them, with `model.tflite` or
    # else with the training program; and add the caveats and the verdict.
    spec = parse_record(read(keys.SPEC_FILE), keys.SPEC_FILE, TaskSpec)
    manifest = read_folder_manifest(folder)
    version = None if manifest is None else manifest.version
    # The files may come from new clients, so they are compared with the result for new clients, if there is one.
    published = None if manifest is None else read_published_result(manifest, is_imported=False)
    if thresholds is not None:
        rare = None if manifest is None else find_rare_class(manifest)
        spec = spec.with_thresholds(choose_thresholds(spec, thresholds, rare))
        published = None  # it was measured with the version's own thresholds, and so is not comparable
    if by is not None:
        require_rows(spec)
    onnx_check = None
    measured = None
    answers = None
    trained = trained or TrainedExamples()
    is_for_new_clients = manifest is not None and is_tested_on_clients(manifest)
    if spec.trainer is None and (folder / keys.MODEL_FILE).is_file():
        files = read_labelled(spec, related, data, trained, is_for_new_clients=is_for_new_clients, by=by)
        notes = [*files.notes]
        x = as_array(files.x)
        # For windows of logs, the histograms of the version's test examples can reveal a wrong unit or sign.
        if find_kind(spec) is LOGS and (folder / keys.REFERENCE_FILE).is_file():
            notes += _note_outliers(spec, parse_record(read(keys.REFERENCE_FILE), keys.REFERENCE_FILE, Reference), x)
        with quiet(), _refuse_other_labels(version):
            # `measure_by_names` matches the model's classes with those of the examples, and calls `measure` with that
            # mapping as its last argument.
            measured = measure_by_names(
                partial(
                    measure, folder, files.spec, x, files.labels, files.clients, owners=files.owners, beside=files.y
                ),
                version,
                spec,
                files.spec,
            )
        metrics, quality, examples = _summarize(measured, files)
    else:
        # A delivery provides the further files that a trainer names, by their checksums.
        delivery = exported.delivery if isinstance(exported, Exporter) else _deliver_task_files(folder, spec)
        program: Program | None = _load_changed_trainer(spec, trainer_file, exported)
        with quiet():  # LiteRT prints a greeting
            program = program or load_program(read(spec.program_file), spec, delivery)
        # A program from a changed trainer's file has the task's thresholds, but those chosen above have to apply.
        program.spec = program.spec.with_thresholds(spec.thresholds)
        weights = decode_as_views(read(keys.WEIGHTS_FILE))
        if isinstance(program, SelfTrainingProgram) and spec.reads_own_data:
            files = read_own_data(program, data)
        else:
            files = read_labelled(program.spec, related, data, trained, is_for_new_clients=is_for_new_clients, by=by)
        notes = [*files.notes]
        # The score from which a detection counts. Other kinds of tasks ignore it.
        min_score = (manifest and manifest.lineage.min_score) or MIN_SCORE
        # With the version's own classes, the program measures itself. Otherwise only its answers are taken, and are
        # matched with the labels by name.
        if match_classes(spec, files.spec).is_same:
            metrics, quality, examples = _measure_program(program, weights, files, min_score)
            quality = add_caveats(quality, _describe_own_labels(spec, version, related))
            if by is not None:
                answers = ask_program(program, weights, as_array(files.x), files.y, files.clients)
            # A trainer's exported `model.onnx` is compared with the trainer itself on these examples.
            if isinstance(trainer := program, TrainerProgram):
                onnx_check = measure_onnx(
                    partial(_read_onnx, exported, weights), lambda: trainer, weights, [(files.x, files.y)], notes.append
                )
                quality = add_caveats(quality, describe_difference(onnx_check))
        else:
            with _refuse_other_labels(version):
                if spec.trainer is not None and not spec.predicts:
                    raise NotComparable("its trainer has no `predict`")
                measure_with = partial(_measure_other_labels, program, weights, files, min_score)
                measured = measure_by_names(measure_with, version, spec, files.spec)
            metrics, quality, examples = _summarize(measured, files)
    quality = add_caveats(quality, trained.describe()).model_copy(update={"tested_by": "files"})
    # The readers also serve imports. Their note that files with a test set's name are trained on does not apply here.
    notes = [note for note in notes if not has_code(note, "trained_on_test_names")]
    learner = None if manifest is None else manifest.lineage.learner
    evaluation = describe_evaluation(
        spec, version, published, metrics, quality, examples=examples, tested_by="files", notes=notes, learner=learner
    )
    answers = answers if measured is None else measured.answers
    if files.groups is not None and answers is not None:
        subgroups = judge_groups(answers, main_metric(metrics, len(spec.labels)), files.groups)
        evaluation = evaluation.model_copy(update={"subgroups": subgroups})
    if not trained.is_checked:
        verdict = evaluation.verdict.model_copy(update={"summary": f"{evaluation.verdict.summary} {UNCHECKED}"})
        evaluation = evaluation.model_copy(update={"verdict": verdict})
    return evaluation, onnx_check, None if measured is None else measured.sourced


def _note_outliers(spec: TaskSpec, reference: Reference, windows: Array) -> tuple[str, ...]:
    """Return the notes that a prediction gives about these windows, such as one on another unit."""
    monitor = Monitor(describe_interface(spec), None, reference)
    return describe_outliers(monitor.find_outliers(monitor.meter.measure(windows), "window {}".format))


@contextmanager
def _refuse_other_labels(version: int | None) -> Iterator[None]:
    """Convert `NotComparable` into a `UsageError` with its remedy."""
    try:
        yield
    except NotComparable as reason:
        raise UsageError(
            f"version {version} cannot be measured by other labels, because {reason}: "
            "measure it alone, on files with its own"
        ) from reason


def _summarize(measured: Measured, files: LabelledExamples) -> Results:
    """Return the metrics of a measurement, its results with their caveats, and the number of its examples."""
    if measured.assessment is not None:
        return measured.metrics, add_caveats(measured.assessment, measured.caveats), measured.assessment.examples
    # Only a detector has no assessment. Its metrics are joined by those of a constant box, as a baseline.
    spec = files.spec
    objects = files.labels
    findings = findings_in(
        measured.found, objects, spec.labels, measured.min_score, files.clients, files.owners, files.y
    )
    quality = add_caveats(describe_findings(spec, findings, measured.min_score, "files"), measured.caveats)
    baseline = constant_metrics(objects, spec.labels, files.y.get(SAMPLE_WEIGHT))
    return measured.metrics | baseline, quality, findings.pictures


def _describe_own_labels(own: TaskSpec, version: int | None, related: Sequence[TaskSpec]) -> list[str]:
    """Return a caveat if a trainer labels the files itself, and lacks classes of the version it is compared with."""
    if not (own.reads_own_data and own.labels and related and (added := match_classes(own, related[0]).added)):
        return []
    return [f"Version {version} lacks {listed(added)}, and its own `read` decides what becomes of such examples."]


def _measure_other_labels(
    program: Program,
    weights: Mapping[str, Array],
    files: LabelledExamples,
    min_score: float,
    classes: Mapping[str, int | None] | None,
) -> Measured:
    """Measure a program's answers on examples with other labels, as `measure` does for a `model.tflite`.

    `classes` has each of the model's classes with its position among those of the files, or None if they lack it.
    """
    spec = files.spec
    x = as_array(files.x)
    answers = infer_answers(program, weights, x)
    if spec.kind == "detection":
        return measure_detections(spec, detections_in(program.spec, answers), files.labels, min_score, classes, files.y)
    counted = None
    if isinstance(program, SelfTrainingProgram):  # it answers with a row for each step
        answers = answers.reshape(len(x), *spec.steps, -1)
    else:
        counted = program.counted(x)
    return measure_answers(
        spec, answers, files.labels, files.clients, classes, x=x, owners=files.owners, counted=counted, beside=files.y
    )


def _measure_program(
    program: Program, weights: Mapping[str, Array], files: LabelledExamples, min_score: float
) -> Results:
    """Measure a program on examples with its own classes. `min_score` is a detector's threshold."""
    spec = program.spec
    x = files.x
    y = files.y
    if spec.kind == "detection":
        found = detections_in(spec, infer_answers(program, weights, as_array(x)))
        return _summarize(measure_detections(spec, found, files.labels, min_score, beside=y), replace(files, spec=spec))
    if not spec.reads_own_data:
        metrics = metrics_on(program, weights, x, y)
        assessment = assess_on(program, weights, x, y, metrics, files.clients, files.owners)
        return metrics, assessment, len(x) if spec.steps else assessment.examples
    # Only the trainer knows the labels of data that it reads itself, so all results come from the counts in a tally.
    tally = tally_of(program, weights, x, y, detailed=True)
    assessment = assess_tally(spec, tally, detailed=True)
    return metrics_of(spec, tally, detailed=True), assessment, assessment.examples


def _read_onnx(exported: Path | Exporter, weights: Mapping[str, Array]) -> Mapping[str, bytes]:
    """Return the `ONNX_FILES` that would answer a request, or raise `NoExport`."""
    if isinstance(exported, Exporter):
        return exported.attached() or exported.export_onnx(weights)
    if not all((exported / name).is_file() for name in ONNX_FILES):
        # What `export` writes is in the subfolder. The folder itself gets the `ONNX_FILES` only if that passes the
        # check.
        is_refused = (exported / EXPORT_FOLDER / keys.ONNX_FILE).is_file()
        raise NoExport("it failed its check when it was exported", is_expected=is_refused)
    return {name: (exported / name).read_bytes() for name in ONNX_FILES}


def _load_changed_trainer(spec: TaskSpec, file: Path | None, exported: Path | Exporter) -> TrainerProgram | None:
    """Decide which code measures a trainer's version. Code that is only stored with a version is never run.

    If the user has a file with the version's hash, the stored program is the same code and may run: the result is None.
    If the user has named a file that has changed only as an export allows, its program is returned.

    Raises:
        UsageError: the user has neither such a file, nor one with the version's code, there or in a subfolder.
    """
    if spec.trainer is None:
        return None
    found = file or Path(spec.trainer.file)
    if found.is_file() and code_of(found).sha256 == spec.trainer.code:
        return None
    if file is not None and file.is_file() and isinstance(exported, Exporter):
        with suppress(NoExport):  # if the file has changed too much, the `UsageError` below is raised
            return exported.load_trainer()
    # Two compared versions may have different code, so a file of the same name in a subfolder counts too.
    earlier = found.parent.glob(f"*/{glob.escape(found.name)}")
    if any(code_of(one).sha256 == spec.trainer.code for one in earlier):
        return None
    state = "has changed since the version was trained" if found.is_file() else "is not in this folder"
    raise UsageError(
        f"stored code is never run, and {found} {state}: take the code from the version's {keys.TRAINER_FILE}, "
        f"read it, and save it as {found.parent / 'earlier' / found.name}"
    )


def _deliver_task_files(folder: Path, spec: TaskSpec) -> Delivery:
    """Return the files that a trainer names, from the simulation that has published the version in `folder`."""
    # The bucket is a subfolder of a saved model, or else the version's folder is itself inside the bucket.
    buckets = (folder / BUCKET, *folder.parents)
    bucket = next((one for one in buckets if (one / keys.programs_prefix(spec.task)).is_dir()), None)
    return NO_FILES if bucket is None else delivery_from(FolderStore(bucket), spec.task)
