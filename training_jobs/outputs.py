"""Write a job's output: the model in several formats, and a manifest that lists the files.

SageMaker packs the folder `model/` into model.tar.gz, from which a version is published.

`model.tflite` makes predictions, and its *self-test* is a made-up input with the expected answer. The *training
program* is the compiled model with which clients can train further. The *reference* has the counts of the test
examples, with which the inputs of a served version are compared to detect drift.
"""

import hashlib
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from edgetrain import keys
from edgetrain.common.quiet import quiet
from edgetrain.common.whole_files import stage_file
from edgetrain.contracts import Contract, TrainedFile, TrainedModel
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.errors import LayerNotSupported, ProgramInvalid
from edgetrain.federated import weights
from edgetrain.models.detection.centres import detector_of
from edgetrain.models.inference.made_up_inputs import make_self_test
from training_jobs.fitting import FitResult
from training_jobs.folders import JobFolders

KERAS_FILE: Final = "model.keras"
#: The format of TensorFlow Serving and many other programs.
SAVED_MODEL: Final = "saved_model"
#: The traditional file name in TensorFlow's object detection.
FROZEN_GRAPH: Final = "frozen_inference_graph.pb"


def save(
    folders: JobFolders, fitted: FitResult, hyperparameters: dict[str, Any], log: Callable[[str], None]
) -> TrainedModel:
    """Write the model's files, and then the manifest that lists them.

    They become a version, so they have nothing about single examples. The file `folders.result` is the same manifest
    with such details, for example a detector's worst images.
    The training program, the Keras file and the SavedModel are left out if a layer rules them out, and `log` says why.
    """
    with quiet():
        # The imports inside this module's functions load TensorFlow. `quiet` suppresses what that writes to standard
        # error.
        from edgetrain.tasks.compiler import variables

        folder = folders.model
        spec = fitted.spec
        folder.mkdir(parents=True, exist_ok=True)
        (folder / keys.WEIGHTS_FILE).write_bytes(weights.encode(variables.program_weights(fitted.model)))
        (folder / keys.SPEC_FILE).write_bytes(_encode_json(spec))
        # The manifest lists every file in the folder, so the reference of an earlier training must not remain there.
        if fitted.reference is None:
            (folder / keys.REFERENCE_FILE).unlink(missing_ok=True)
        else:
            (folder / keys.REFERENCE_FILE).write_bytes(fitted.reference.model_dump_json().encode())
        write_model_formats(folder, fitted, log)
    files = sorted(path for path in folder.rglob("*") if path.is_file() and path.name != keys.MANIFEST_FILE)
    trained = TrainedModel(
        task=spec.task,
        model=spec.model,
        files=tuple(
            TrainedFile(
                name=path.relative_to(folder).as_posix(),
                sha256=hashlib.sha256(path.read_bytes()).hexdigest(),
                size=path.stat().st_size,
            )
            for path in files
        ),
        metrics=fitted.metrics,
        history=fitted.history,
        hyperparameters=hyperparameters,
        carried=fitted.carried,
        doubt_score=fitted.doubt_score,
        quality=fitted.quality,
    )
    # `drop_examples` empties the fields about single examples, which only `folders.result` keeps.
    (folder / keys.MANIFEST_FILE).write_bytes(_encode_json(drop_examples(trained)))
    folders.result.parent.mkdir(exist_ok=True)
    folders.result.write_bytes(_encode_json(trained))
    return trained


def write_model_formats(folder: Path, fitted: FitResult, log: Callable[[str], None]) -> None:
    """Write `model.tflite` with its self-test, a training program, a frozen graph, a Keras file and a SavedModel."""
    from edgetrain.tasks.compiler import exporting
    from edgetrain.tasks.compiler.frozen_prefix import halves_of
    from edgetrain.tasks.export.half_exports import export_saved_model, halve_frozen_graph
    from edgetrain.tasks.export.keras_files import (
        complete_model,
        explain_saving_errors,
        freeze_and_compare,
        write_keras_file,
    )

    model = fitted.model
    spec = fitted.spec
    # This converts the model to LiteRT, and checks that the results stay the same.
    frozen = freeze_and_compare(model, spec)
    published = frozen.program
    # `halve_frozen_graph` stores large constants as float16 for newer backbones. It is unrelated to `halves_of` below,
    # which splits the model into its frozen front and its trainable head.
    bodies = {keys.MODEL_FILE: published, FROZEN_GRAPH: halve_frozen_graph(model, frozen.graph), **fitted.licences}
    # There is no self-test if the model has no finite answer to any made-up input.
    if (test := make_self_test(published, spec)) is not None:
        bodies[keys.SELF_TEST_FILE] = test
    if spec.kind == "detection":
        # The output's second axis is the side of the detector's square map of cells.
        bodies[keys.DETECTOR_FILE] = _encode_json(detector_of(spec, model.output_shape[1], fitted.min_score))
    try:
        halves = halves_of(model)
        head = model if halves is None else halves.head
        front = None if halves is None else halves.front
        bodies[keys.PROGRAM_FILE] = exporting.export_program(head, spec, front=front)
    except LayerNotSupported as error:
        log(f"no training program: {error}")
    for name, body in bodies.items():
        (folder / name).write_bytes(body)
    whole = complete_model(model, spec)
    try:
        write_keras_file(folder / KERAS_FILE, whole, spec, published)
    except ProgramInvalid as error:
        log(f"no {KERAS_FILE}: {error}")
    # The export is written to a temporary path, which `stage_file` renames only after success.
    shutil.rmtree(folder / SAVED_MODEL, ignore_errors=True)
    try:
        with (
            stage_file(folder / SAVED_MODEL) as fresh,
            explain_saving_errors("let your layers take batches of any size"),
        ):
            export_saved_model(whole, fresh)
    except ProgramInvalid as error:
        log(f"no {SAVED_MODEL}: {error}")


def _encode_json(document: Contract) -> bytes:
    return (document.model_dump_json(indent=2) + "\n").encode()
