"""`edgetrain.evaluate`: measure a published model on labelled files of this machine.

The files are read and encoded as the version's training data were, by the description in its `task.json` (the *spec*).
A Keras task is measured with its `model.tflite`, and a task with its own trainer by running the trainer.

`Deployment.evaluate` also compares two versions here, which may have different classes. The examples are then labelled
by a merged spec, and each version's answers are matched with the labels by the names of the classes.

A *trainer* is a task's own training code, and a `Program` runs either that or a compiled Keras model. In this module,
a spec named `labelled` is that by whose classes the examples are numbered, and `quality` is a model's detailed results,
such as those by class. A *caveat* is a sentence that says why a result may not hold.
"""

import glob
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from os import PathLike
from pathlib import Path
from typing import Final, Unpack

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.delivery import NO_FILES, Delivery
from edgetrain.common.options import flag
from edgetrain.common.quiet import quiet
from edgetrain.common.text.chosen_thresholds import choose_thresholds
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_groups import MEASURING
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import LABEL_COLUMN, Manifest, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.evaluations import Evaluation, EvaluationDocument
from edgetrain.contracts.onnx_checks import OnnxCheck
from edgetrain.contracts.results import ModelResults, add_caveats
from edgetrain.datasets.formats import check_kind_options
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.holdout.new_sources import select_examples
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.opening import Folder, FolderOptions, load_source_module, open_folder
from edgetrain.datasets.options import detect_format
from edgetrain.datasets.own_reading import read_own
from edgetrain.datasets.tables.frames import is_frame
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.federated.weights import decode_as_views
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.inputs.registry import list_formats
from edgetrain.inputs.tables.matching import match_classes, match_names
from edgetrain.models.detection.baselines import constant_metrics
from edgetrain.models.detection.centres import MIN_SCORE
from edgetrain.models.detection.findings import findings_in
from edgetrain.models.evaluation.evaluations import describe_evaluation, describe_findings, join_evaluations
from edgetrain.models.evaluation.onnx_checks import describe_difference
from edgetrain.models.evaluation.verdicts import find_rare_class, read_published_result
from edgetrain.models.inference.counting import Monitor
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.outliers import describe_outliers
from edgetrain.models.runtime.frozen import Measured, measure, measure_answers, measure_detections
from edgetrain.models.runtime.metrics.evaluation import detections_in, infer_answers
from edgetrain.models.runtime.metrics.paired import SourcedAnswers
from edgetrain.models.runtime.metrics.tallies import assess_on, assess_tally, metrics_of, metrics_on, tally_of
from edgetrain.models.runtime.own_data import Reader, as_array
from edgetrain.models.runtime.programs import Program, SelfTrainingProgram
from edgetrain.models.runtime.trainers.program import TrainerProgram, load_program
from edgetrain.notes import has_code
from edgetrain.sdk.argument_types import LabelledLike, ThresholdsLike
from edgetrain.sdk.arguments.arrays import name_parts
from edgetrain.sdk.arguments.data_options import attach_options, check_frame_options, merge_options
from edgetrain.sdk.arguments.keywords import EvaluateOptions
from edgetrain.sdk.models.exports import Exporter, NoExport
from edgetrain.sdk.models.folder_checks import FOR_EVALUATIONS, check_model_files
from edgetrain.sdk.models.onnx_examples import Examples
from edgetrain.sdk.models.onnx_measuring import measure_onnx
from edgetrain.sdk.models.saved_files import BUCKET, EXPORT_FOLDER, ONNX_FILES, find_version_folder
from edgetrain.sdk.models.trained_examples import UNCHECKED, TrainedExamples
from edgetrain.sdk.wording.boundary import word_for_python
from edgetrain.server.comparison.on_test_set import NotComparable, measure_by_names
from edgetrain.server.state.trainer_files import delivery_from
from edgetrain.storage.base import parse_record
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.base import Task
from edgetrain.tasks.files.trainer_file import code_of

#: A model's metrics, its results by class, and the number of examples.
Results = tuple[dict[str, float], ModelResults, int]
#: The client to whom all files belong.
OWNER: Final = "local"
#: A test share of 0, so that the readers split no test set off the files.
NO_HOLD_OUT: Final = HoldOut(0, 0)


@word_for_python()
def evaluate(
    model: str | Path,
    data: LabelledLike | None = None,
    *,
    thresholds: ThresholdsLike | None = None,
    **options: Unpack[EvaluateOptions],
) -> EvaluationDocument:
    """Measure a model on labelled data, on this machine. If the files have their own test part, only that is used.

    Args:
        model: The folder of a downloaded version, or that of a simulation.
            A trainer's file has to be in the current folder.
        data: A folder or a file in any format of an import, a DataFrame or one for each client, or `DataOptions`.
        thresholds: As in `edgetrain.predict`.
        **options: Those of `DataOptions` that name the data or say how to read them,
            such as `label_column` and `labels_from`.

    Raises:
        UsageError: The folder has no model, or the files do not fit it.
    """
    folder = from_home(model)
    version = find_version_folder(folder)
    check_model_files(version, FOR_EVALUATIONS)
    trained = TrainedExamples.read_saved(folder, version)
    labelled = attach_options(data, options)
    # This wraps the one evaluation in a document. The check of `model.onnx` is already among its caveats.
    return join_evaluations(evaluate_folder(version, labelled, folder, trained=trained, thresholds=thresholds)[0])


def evaluate_folder(
    folder: Path,
    data: LabelledLike,
    exported: Path | Exporter,
    trainer_file: Path | None = None,
    trained: TrainedExamples | None = None,
    related: Sequence[TaskSpec] = (),
    thresholds: ThresholdsLike | None = None,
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
    has_manifest = (folder / keys.MANIFEST_FILE).is_file()
    manifest = parse_record(read(keys.MANIFEST_FILE), keys.MANIFEST_FILE, Manifest) if has_manifest else None
    version = None if manifest is None else manifest.version
    # The files may come from new clients, so they are compared with the result for new clients, if there is one.
    published = None if manifest is None else read_published_result(manifest, is_imported=False)
    if thresholds is not None:
        rare = None if manifest is None else find_rare_class(manifest)
        spec = spec.with_thresholds(choose_thresholds(spec, thresholds, rare))
        published = None  # it was measured with the version's own thresholds, and so is not comparable
    onnx_check = None
    measured = None
    trained = trained or TrainedExamples()
    if spec.trainer is None and (folder / keys.MODEL_FILE).is_file():
        labelled, x, y, notes, clients = _read_with_related_labels(spec, related, data, trained)
        # For windows of logs, the histograms of the version's test examples can reveal a wrong unit or sign.
        if find_kind(spec) is LOGS and (folder / keys.REFERENCE_FILE).is_file():
            notes += _note_outliers(spec, parse_record(read(keys.REFERENCE_FILE), keys.REFERENCE_FILE, Reference), x)
        with quiet(), _refuse_other_labels(version):
            # `measure_by_names` matches the model's classes with those of the examples, and calls `measure` with that
            # mapping as its last argument.
            measured = measure_by_names(
                partial(measure, folder, labelled, x, y, _number_clients(clients), owners=clients),
                version,
                spec,
                labelled,
            )
        metrics, quality, examples = _summarize(measured, labelled, y, clients)
    else:
        # A delivery provides the further files that a trainer names, by their checksums.
        delivery = exported.delivery if isinstance(exported, Exporter) else _deliver_task_files(folder, spec)
        program: Program | None = _load_changed_trainer(spec, trainer_file, exported)
        with quiet():  # LiteRT prints a greeting
            program = program or load_program(read(spec.program_file), spec, delivery)
        # A program from a changed trainer's file has the task's thresholds, but those chosen above have to apply.
        program.spec = program.spec.with_thresholds(spec.thresholds)
        weights = decode_as_views(read(keys.WEIGHTS_FILE))
        labelled, tested, notes, clients = _read_for_program(program, related, data, trained)
        # The score from which a detection counts. Other kinds of tasks ignore it.
        min_score = (manifest and manifest.trainer_min_score) or MIN_SCORE
        # With the version's own classes, the program measures itself. Otherwise only its answers are taken, and are
        # matched with the labels by name.
        if match_classes(spec, labelled).is_same:
            metrics, quality, examples = _measure_program(program, weights, tested, min_score, clients)
            quality = add_caveats(quality, _describe_own_labels(spec, version, related))
            # A trainer's exported `model.onnx` is compared with the trainer itself on these examples.
            if isinstance(trainer := program, TrainerProgram):
                onnx_check = measure_onnx(
                    partial(_read_onnx, exported, weights), lambda: trainer, weights, [tested], notes.append
                )
                quality = add_caveats(quality, describe_difference(onnx_check))
        else:
            x = as_array(tested[0])
            y = tested[1][spec.y[0].name]
            with _refuse_other_labels(version):
                if spec.trainer is not None and not spec.predicts:
                    raise NotComparable("its trainer has no `predict`")
                measure_with = partial(_measure_other_labels, program, weights, labelled, x, y, min_score, clients)
                measured = measure_by_names(measure_with, version, spec, labelled)
            metrics, quality, examples = _summarize(measured, labelled, y, clients)
    quality = add_caveats(quality, trained.describe()).model_copy(update={"tested_by": "files"})
    # The readers also serve imports. Their note that files with a test set's name are trained on does not apply here.
    notes = [note for note in notes if not has_code(note, "trained_on_test_names")]
    learner = None if manifest is None else manifest.lineage.get("learner")
    evaluation = describe_evaluation(
        spec, version, published, metrics, quality, examples=examples, tested_by="files", notes=notes, learner=learner
    )
    if not trained.is_checked:
        verdict = evaluation.verdict.model_copy(update={"summary": f"{evaluation.verdict.summary} {UNCHECKED}"})
        evaluation = evaluation.model_copy(update={"verdict": verdict})
    return evaluation, onnx_check, None if measured is None else measured.sourced


def _note_outliers(spec: TaskSpec, reference: Reference, windows: Array) -> tuple[str, ...]:
    """Return the notes that a prediction gives about these windows, such as one on another unit."""
    monitor = Monitor(describe_interface(spec), None, reference)
    return describe_outliers(monitor.find_outliers(monitor.meter.measure(windows), "window {}".format))


def _read_with_related_labels(
    own: TaskSpec, related: Sequence[TaskSpec], data: LabelledLike, trained: TrainedExamples
) -> tuple[TaskSpec, Array, Array, list[str], list[str]]:
    """Read the examples with the classes of all compared versions.

    Returns the spec by which they are labelled, followed by the result of `_read_examples`.
    """
    # Only versions that answer in the same form can share labels. One whose trainer reads its own data is left out.
    alike = (one for one in (*related, own) if (one.kind, one.steps) == (own.kind, own.steps))
    first, *others = [one for one in alike if not one.reads_own_data]
    spec = _merge_labels(own, first, others)
    x, y, notes, clients = _read_examples(spec, data, trained)
    spec, y = _drop_absent_classes(spec, y, len(first.labels))
    return spec, x, y, notes, clients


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


def _summarize(measured: Measured, spec: TaskSpec, y: Array, clients: list[str]) -> Results:
    """Return the metrics of a measurement, its results with their caveats, and the number of its examples."""
    if measured.assessment is not None:
        return measured.metrics, add_caveats(measured.assessment, measured.caveats), len(y)
    # Only a detector has no assessment. Its metrics are joined by those of a constant box, as a baseline.
    findings = findings_in(measured.found, y, spec.labels, measured.min_score, _number_clients(clients), clients)
    quality = add_caveats(describe_findings(spec, findings, measured.min_score, "files"), measured.caveats)
    return measured.metrics | constant_metrics(y, spec.labels), quality, len(y)


def _describe_own_labels(own: TaskSpec, version: int | None, related: Sequence[TaskSpec]) -> list[str]:
    """Return a caveat if a trainer labels the files itself, and lacks classes of the version it is compared with."""
    if not (own.reads_own_data and own.labels and related and (added := match_classes(own, related[0]).added)):
        return []
    return [f"Version {version} lacks {listed(added)}, and its own `read` decides what becomes of such examples."]


def _merge_labels(own: TaskSpec, first: TaskSpec, others: Sequence[TaskSpec]) -> TaskSpec:
    """Return the spec by which examples are read for a comparison.

    It has the inputs of the measured version (`own`), and the labels and metrics of the `first` version. Further
    classes of the `others` follow these labels.
    """
    labels = first.labels
    for other in others if own.kind in ("classification", "detection") else ():
        labels += match_names(labels, other.labels).added
    column = {key: value for key, value in first.preprocessing.items() if key == LABEL_COLUMN}
    # `own_metrics` are functions of a task. If either version has some, the measured one keeps its list of metrics.
    metrics = own.metrics if own.own_metrics or first.own_metrics else first.metrics
    return own.model_copy(
        update={"labels": labels, "y": first.y, "metrics": metrics, "preprocessing": own.preprocessing | column}
    )


def _drop_absent_classes(spec: TaskSpec, y: Array, fixed: int) -> tuple[TaskSpec, Array]:
    """Remove the classes without examples, except for the first `fixed` ones, and renumber the labels."""
    if len(spec.labels) == fixed:
        return spec, y
    y = y.copy()
    # A detector's labels are [images, objects, numbers], with the class first. `numbers` is a view, so assigning to it
    # changes `y`. `further` has the old numbers of the further classes that occur, and `places` the rank of each label
    # among them.
    numbers = y[..., 0] if spec.kind == "detection" else y
    further, places = np.unique(numbers[numbers >= fixed], return_inverse=True)
    numbers[numbers >= fixed] = fixed + places
    return spec.model_copy(update={"labels": (*spec.labels[:fixed], *(spec.labels[int(at)] for at in further))}), y


def _measure_other_labels(
    program: Program,
    weights: Mapping[str, Array],
    spec: TaskSpec,
    x: Array,
    y: Array,
    min_score: float,
    clients: list[str],
    classes: Mapping[str, int | None] | None,
) -> Measured:
    """Measure a program's answers on examples with the labels of `spec`, as `measure` does for a `model.tflite`.

    `classes` has each of the model's classes with its position among those of `spec`, or None if `spec` lacks it.
    """
    answers = infer_answers(program, weights, x)
    if spec.kind == "detection":
        return measure_detections(spec, detections_in(program.spec, answers), y, min_score, classes)
    if isinstance(program, SelfTrainingProgram):  # it answers with a row for each step
        return measure_answers(
            spec, answers.reshape(len(x), *spec.steps, -1), y, _number_clients(clients), classes, x=x, owners=clients
        )
    return measure_answers(
        spec, answers, y, _number_clients(clients), classes, x=x, owners=clients, counted=program.counted(x)
    )


def _measure_program(
    program: Program, weights: Mapping[str, Array], tested: Examples, min_score: float, clients: list[str]
) -> Results:
    """Measure a program on examples with its own classes. `min_score` is a detector's threshold."""
    spec = program.spec
    x, y = tested
    if spec.kind == "detection":
        objects = y[spec.y[0].name]
        found = detections_in(spec, infer_answers(program, weights, as_array(x)))
        return _summarize(measure_detections(spec, found, objects, min_score), spec, objects, clients)
    if not spec.reads_own_data:
        metrics = metrics_on(program, weights, x, y)
        return metrics, assess_on(program, weights, x, y, metrics, _number_clients(clients), clients), len(x)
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


def _read_for_program(
    program: Program, related: Sequence[TaskSpec], data: LabelledLike, trained: TrainedExamples
) -> tuple[TaskSpec, Examples, list[str], list[str]]:
    """Read the examples in the form that a program takes. A trainer with `read` reads them itself.

    Returns the spec of the labels, the examples, the reader's notes, and each example's client if there are several.
    """
    spec = program.spec
    if not (isinstance(program, SelfTrainingProgram) and spec.reads_own_data):
        labelled, x, y, notes, clients = _read_with_related_labels(spec, related, data, trained)
        return labelled, (x, {spec.y[0].name: y}), notes, clients
    if not isinstance(data, str | PathLike):
        raise UsageError(f"task {spec.task} reads its own data: expected --data with the folder for its read")
    examples = read_own(program, from_home(data), Reader(OWNER), NO_HOLD_OUT, may_be_empty=True)
    tested = examples.test_x if len(examples.test_x) else examples.x
    if not len(tested):
        raise DataFileInvalid(f"the trainer's read returns no examples for {data}: expected at least one")
    notes = [*examples.notes]
    if tested is not examples.x and len(examples.x) > 0:
        notes.append(_name_unused(len(examples.x)))
    return spec, (tested, {}), notes, []


def _read_examples(
    spec: TaskSpec, data: LabelledLike, trained: TrainedExamples
) -> tuple[Array, Array, list[str], list[str]]:
    """Return `(x, y, notes, clients)`, with the examples encoded as the version's training data were.

    Only one split is used: the test part if the files have one, or else their validation part, or else all. What is
    `trained` is left out. `clients` has the client of each example, and is empty if there is only one.
    """
    # The readers need a task, so `make_reader_task` builds one without a model from the spec. With a `validation_share`
    # of 0, they set none of a detector's images aside.
    folder = _open(data, make_reader_task(spec))
    with _explain_new_classes(folder, make_reader_task(spec)):
        source = folder.source(make_reader_task(spec).changed(validation_share=0.0))
        parts = [part for part in source if len(part.y)]
    if not parts:
        raise DataFileInvalid(
            ". ".join([f"{folder.path} has no labelled examples: expected at least one", *source.notes])
        )
    splits = {part.split for part in parts}
    chosen = next(split for split in ("test", "validation", "train") if split in splits)
    unused = sum(len(part.y) for part in parts if part.split != chosen)
    read = [part for part in parts if part.split == chosen]
    # All files were read as one owner's. `origins` has the runs of rows with the clients that an import would give them
    # to.
    names, counts = zip(*(source.origins.get(chosen) or [(part.client, len(part.y)) for part in read]), strict=True)
    is_new = trained.select_new(read)
    clients = np.repeat(np.array(names, object), counts)[is_new].tolist() if len({*names}) > 1 else []
    read = [*map(select_examples, read, np.split(is_new, np.cumsum([len(part.y) for part in read[:-1]], dtype=int)))]
    x = np.concatenate([part.x[:] for part in read])
    y = np.concatenate([part.y for part in read])
    notes = [*source.notes]
    if unused:
        notes.append(_name_unused(unused))
    return x, y, notes, clients


@contextmanager
def _explain_new_classes(folder: Folder, task: Task) -> Iterator[None]:
    """If the block refuses data with classes that the model lacks, add all of these and the remedy."""
    try:
        yield
    except DataFileInvalid as error:
        with suppress(UsageError):  # the first refusal is raised below
            if classes := load_source_module(folder.choose_kind(task)).find_growth(task, folder).classes:
                error.args = (
                    f"{error}. The model does not know {listed([*classes])}: leave out those examples; "
                    "or add them to the task with `edgetrain tasks update`, and train again",
                )
        raise


def _number_clients(clients: Sequence[str]) -> list[int]:
    """Return each example's client as a number, in the order of their names."""
    numbers = {name: number for number, name in enumerate(sorted({*clients}))}
    return [numbers[name] for name in clients]


def _name_unused(examples: int) -> str:
    return f"The data have their own test part, so their {examples:,} other examples are left out"


def _open(data: LabelledLike, task: Task) -> Folder:
    """Open files or DataFrames so that nothing is held out of them.

    `validates=False` draws no validation images, and `trains=False` adds no altered copies of examples.
    """
    if isinstance(data, str | PathLike):
        return open_folder(
            from_home(data), FolderOptions(owner=OWNER, hold_out=NO_HOLD_OUT, validates=False, trains=False)
        )
    in_memory, options = merge_options(data, {})
    if unused := [name for name in options.given() if name not in (*list_formats(), "files", *MEASURING)]:
        raise UsageError(f"{flag(unused[0])} is for an import: leave it out, since all examples are measured together")
    frames = name_parts(in_memory)
    if in_memory is not None:
        if not frames or not all(map(is_frame, frames.values())):
            raise UsageError(f"data is {type(in_memory).__name__}: expected files, or DataFrames with the labels")
        check_frame_options(options)
    options = detect_format(options, lambda: task)
    # Files in the format LEAF name their clients themselves.
    folder = open_named_data(options, owner=OWNER if options.leaf is None else None, task=task, frames=frames)
    check_kind_options(options, folder.choose_kind(task), "csv" if frames else str(options.source()), task)
    hold_out = replace(NO_HOLD_OUT, sources=options.sources)
    measuring = replace(folder.options, hold_out=hold_out, validates=False, trains=False)
    return Folder(folder.path, measuring, folder.frames)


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
