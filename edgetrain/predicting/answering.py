"""Load a model from a folder, and answer raw input with it.

`open_predictor` loads the model. `answer_in_batches` reads and encodes the input as the training data were, and has
each batch answered. It takes the answering function as an argument, so that endpoints and devices use it, too.

`edgetrain.clients.device.installed` is imported within functions, because only a device's folder needs it.
"""

import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from edgetrain import keys
from edgetrain.clients.device.home import belongs_to_device
from edgetrain.common.quiet import quiet
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import get_words, option
from edgetrain.common.text.paths import from_home
from edgetrain.common.text.printable import cut_long_lists
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.contracts.trainers import without_onnx
from edgetrain.errors import ProgramInvalid, UsageError
from edgetrain.exporting.folder_checks import FOR_PREDICTIONS, check_model_files, make_changed_error
from edgetrain.exporting.saved_files import enter_job_folder, read_folder_manifest
from edgetrain.inputs.encoders import EncodedInputs, InputEncoder
from edgetrain.inputs.examples import SPAN_FIELDS, Span
from edgetrain.models.evaluation.probabilities import RATIO_RULE
from edgetrain.models.evaluation.verdicts import find_rare_class
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.explanations import Explainer
from edgetrain.models.inference.outliers import Outliers, describe_outliers, join_outliers
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.scoring.chosen_thresholds import choose_thresholds
from edgetrain.predicting.inputs import read_parts
from edgetrain.predicting.predictions import Predictions, join_predictions
from edgetrain.predicting.recording_notes import RecordingNotes

if TYPE_CHECKING:
    from edgetrain.arguments.argument_types import RowsLike, ThresholdsLike


def predict_in_batches(
    model: str | Path, rows: "RowsLike", thresholds: "ThresholdsLike | None" = None, *, explain: bool = False
) -> Iterator[Predictions]:
    """Yield the result of `predict` in pieces, so that a long table or recording needs bounded memory."""
    predictor, folder, version = open_predictor(model)
    if version is None:
        return _predict_opened(predictor, folder, version, rows, thresholds, explain=explain)
    # Only a device's folder gives a version.
    if explain:
        raise UsageError(
            f"{option('explain')} needs a model's weights, which the device in {model} does not install: "
            "leave it out, or explain the folder of `edgetrain models download`"
        )
    return _predict_as_device(predictor, folder, version, rows, thresholds)


def _predict_as_device(
    shared: Predictor, folder: Path, version: int, rows: "RowsLike", thresholds: "ThresholdsLike | None"
) -> Iterator[Predictions]:
    """Answer with the version in a device's `folder`, or with its personal model if the device does."""
    from edgetrain.clients.device.installed import find_personal_predictor

    notes: list[str] = []
    with quiet():  # LiteRT prints a greeting
        personal = find_personal_predictor(folder, notes.append)
    if personal is not None:
        notes.append(f"These are the answers of the device's personal model of version {version}")
    batches = _predict_opened(personal or shared, folder, version, rows, thresholds)
    return (
        replace(
            batch,
            model="shared" if personal is None else "personal",
            # Only the first batch gets these notes.
            notes=(*(() if position else notes), *batch.notes),
        )
        for position, batch in enumerate(batches)
    )


def _predict_opened(
    predictor: Predictor,
    folder: Path,
    version: int | None,
    rows: "RowsLike",
    thresholds: "ThresholdsLike | None",
    *,
    explain: bool = False,
) -> Iterator[Predictions]:
    """Yield the batches of a loaded model, each with the `version`."""
    # A single number as threshold belongs to the rarer of two classes, which only the manifest shows.
    rare = None
    if thresholds is not None and (manifest := read_folder_manifest(folder)) is not None:
        rare = find_rare_class(manifest)
    answer = replace_answers_thresholds(predictor.answer_examples, predictor.interface, thresholds, rare)
    explainer = Explainer(predictor.spec, predictor.encoder, partial(_read_model_file, folder)) if explain else None
    batches = answer_in_batches(predictor.encoder, rows, answer, explainer)
    return (replace(batch, version=version) for batch in batches)


def _read_model_file(folder: Path, name: str) -> bytes:
    """Return a file that a folder may lack although its model has loaded."""
    try:
        return (folder / name).read_bytes()
    except OSError as error:
        raise make_changed_error(folder / name) from error


def open_predictor(model: str | Path) -> tuple[Predictor, Path, int | None]:
    """Load the model in a user's or a device's folder. Also return the folder of its files, and a device's version.

    Raises:
        UsageError: there is no model, or it is damaged.
    """
    folder, version = _find_device_version(model) or (_find_model_folder(model), None)
    if version is None:  # a device has already checked the files that it installed
        check_model_files(folder, FOR_PREDICTIONS)
    return _load_predictor(folder), folder, version


def _load_predictor(folder: Path) -> Predictor:
    """Load a model. An invalid one is a `UsageError`, because the user has chosen its folder."""
    try:
        with quiet():  # LiteRT prints a greeting
            # With `in_batches`, a table's model answers many rows at once. The folder must exist while it is used.
            return Predictor(folder, in_batches=True)
    except ProgramInvalid as error:
        raise UsageError(str(error)) from error


def replace_answers_thresholds(
    answer: Callable[[EncodedInputs], Answers],
    interface: ModelInterface,
    thresholds: "ThresholdsLike | None",
    rare: str | None,
) -> Callable[[EncodedInputs], Answers]:
    """Return a function that answers as `answer` does, but decides the classes by the caller's `thresholds`.

    Args:
        answer: The model's own answering function. It is returned as it is if `thresholds` is None.
        interface: What the model takes and answers.
        thresholds: As in `predict`.
        rare: The rare one of two classes, to which a single number as threshold belongs.

    Raises:
        UsageError: they do not fit the model with this `interface`.
    """
    if thresholds is None:
        return answer
    chosen = interface.model_copy(update={"thresholds": choose_thresholds(interface, thresholds, rare)})
    # `Answers` decides the classes by the thresholds of its interface, so replacing that is enough.
    return lambda examples: replace(answer(examples), interface=chosen)


def _find_device_version(model: str | Path) -> tuple[Path, int] | None:
    """Return the folder and number of the version that a device runs; None if `model` is not a device's folder."""
    path = from_home(model)
    if not belongs_to_device(path):
        return None
    from edgetrain.clients.device.installed import find_installed, find_task_folder, make_no_version_error

    if (installed := find_installed(find_task_folder(path))) is None:
        raise make_no_version_error(path)
    folder, manifest = installed
    return folder, manifest.version


def _find_model_folder(model: str | Path) -> Path:
    """Return the folder with the model's files. A simulation has a `model.tflite` among its published versions."""
    folder = enter_job_folder(from_home(model))
    found = [folder / name for name in (keys.MODEL_FILE, keys.ONNX_SPEC_FILE) if (folder / name).is_file()][:1]
    # A simulation's folder has a copy of ModelsBucket in `models`, so a version is in `models/models/TASK/VERSION`.
    found = found or sorted(folder.glob(f"models/*/*/*/{keys.MODEL_FILE}"))
    # The next two errors are for a trainer: a task's own training code, whose model predicts only as an ONNX export.
    if not found and (folder / "export" / keys.ONNX_FILE).is_file():
        raise UsageError(
            f"the {keys.ONNX_FILE} in {folder / 'export'} has failed its check when it was exported: "
            "correct what that message named in the trainer's export, and download or simulate it again"
        )
    if not found and any(
        any(folder.glob(name))
        for name in (keys.STATE_DICT_FILE, keys.TRAINER_FILE, f"models/*/*/*/{keys.TRAINER_FILE}")
    ):
        raise UsageError(without_onnx(f"the task in {model}", "download or simulate it again, by its file"))
    if len(found) != 1 or not any(found[0].with_name(name).is_file() for name in (keys.SPEC_FILE, keys.DETECTOR_FILE)):
        raise UsageError(
            f"{model} has no {keys.MODEL_FILE} with its {keys.SPEC_FILE}: "
            "expected the folder of `edgetrain models download` or `edgetrain simulate --save`"
        )
    return found[0].parent


def predict_from_files(
    files: Mapping[str, bytes], rows: Any, thresholds: "ThresholdsLike | None" = None, *, explain: bool = False
) -> Predictions:
    """Do the same as `predict` with a version's files in memory."""
    return join_predictions(predict_batches_from_files(files, rows, thresholds, explain=explain))


def predict_batches_from_files(
    files: Mapping[str, bytes], rows: Any, thresholds: "ThresholdsLike | None" = None, *, explain: bool = False
) -> Iterator[Predictions]:
    """Do the same as `predict_in_batches` with a version's files in memory."""
    with tempfile.TemporaryDirectory(prefix="edgetrain-") as folder:
        for name, body in files.items():
            Path(folder, name).write_bytes(body)
        found = _find_model_folder(folder)
        yield from _predict_opened(_load_predictor(found), found, None, rows, thresholds, explain=explain)


def answer_in_batches(
    encoder: InputEncoder, data: Any, answer: Callable[[EncodedInputs], Answers], explainer: Explainer | None = None
) -> Iterator[Predictions]:
    """Read and encode an input, and yield what `answer` gives for each batch, with its place in the input.

    The last batch has the notes on the outliers of all, and on what was irregular in several recordings.
    """
    # A part is the input for one call of the encoder, such as a table or one of several recordings.
    parts = read_parts(encoder, data)
    interface = encoder.interface
    has_class = interface.kind == "classification" and not interface.steps
    # Faults in short tables and in arrays show here, before the first answer. Longer input is read as its batches are
    # consumed.
    encoded = [encoder.encode(part.inputs, get_words()) for part in parts.parts]
    # Each batch is held back until the next one exists, because the last one gets the notes on the whole input.
    held: Predictions | None = None
    outliers: tuple[Outliers, ...] = ()
    totals = RecordingNotes()
    first_has_series: bool | None = None
    for part, batches in zip(parts.parts, encoded, strict=True):
        done = 0
        # With several recordings, `watch` adds up their notes, and skips one that has no whole window.
        for batch in totals.watch(batches, part.files[0]) if len(encoded) > 1 else batches:
            if held is not None:
                yield held
            named = replace(batch, files=tuple(part.files or ()))
            answers = answer(named)
            # Recordings that were given as bytes have no file names, so their positions (`instances`) are used.
            files = tuple(part.files or map(str, batch.instances))
            outliers = join_outliers([*outliers, *answers.outliers])
            times = _collect_span_fields(batch.spans)
            cut = answers.describe_cut(listed([named.name_row(row) for row in answers.cut_rows]))
            held = Predictions(
                answers.labels,
                answers.values,
                tuple(name or "" for name in answers.choose_classes()) if has_class else None,
                np.arange(done, done + len(batch)) if batch.table is None else batch.table.lines,
                (*parts.notes, *map(cut_long_lists, batch.notes), *cut, *_explain_outweighed_classes(answers)),
                # A single file is repeated for each of its rows.
                files * len(batch) if len(files) == 1 else files or None,
                answers.detections,
                starts=times.get("start"),
                ends=times.get("end"),
                at=times.get("at"),
                thresholds=answers.interface.thresholds,
                kind=interface.kind,
                outputs=interface.heads or (),
                series=times.get("series"),
                explanation=None if explainer is None else explainer.explain(named),
            )
            if first_has_series is None:
                first_has_series = held.series is not None
            if first_has_series != (held.series is not None):
                raise UsageError("only some of the logs have a column that names their series: predict them separately")
            # A DataFrame's `lines` are the positions of its rows. A window has a span of many rows, and so no label of
            # the index.
            if parts.index is not None and not batch.spans:
                held = replace(held, row_index=parts.index[held.lines])
            done += len(batch)
    if held is not None:
        yield replace(held, notes=(*held.notes, *totals.remarks.sentences(), *describe_outliers(outliers)))
    elif totals.first_refusal is not None:  # all recordings were skipped
        raise totals.first_refusal


def _collect_span_fields(spans: Sequence[Span]) -> dict[str, tuple[Any, ...]]:
    """Return a column for each field that the spans of one recording have."""
    # The inner `zip` turns the spans into columns. Without spans there are none, so the outer one is not strict.
    columns = zip(SPAN_FIELDS, zip(*spans, strict=True), strict=False)
    return {name: column for name, column in columns if column[0] is not None}


def _explain_outweighed_classes(answers: Answers) -> tuple[str, ...]:
    """Return a note on how thresholds decide, if an answer could surprise the user.

    That is so if the model has three or more classes, and several reach their thresholds in one answer, because only
    one of them can win.
    """
    thresholds = answers.interface.thresholds
    if thresholds is None or len(thresholds) < 3:
        return ()
    reached = np.count_nonzero(answers.values >= np.asarray(thresholds), axis=-1)
    return (RATIO_RULE,) if (reached > 1).any() else ()
