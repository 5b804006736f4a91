"""Build a task's training program, or take it from the user's cache folder.

A training program is what clients run in place of TensorFlow: a LiteRT file with its initial weights and `task.json`
(ADR 2). For a Keras model, a build has four stages:

1. `preparing` builds the model and derives its `task.json`.
2. `exporting` converts the model into the LiteRT file.
3. `checking` compares that file with Keras.
4. `templates` prepares the frozen model, into which trained weights are copied when a version is published.

A user's model is built in every process. Its fingerprint may then find a cached program, which saves the conversion
(ADR 29). Trainers, trees, regressions and the cached programs of Edgetrain's own tasks need no TensorFlow. This is why
modules that need it are imported inside functions here.

A spec's *plan* describes the model for the engine in C; without one, the model trains in LiteRT. A build's `ids` record
which numbers of an example its embedding layers use as ids. A *short task* is a file that defines a `model`, and not a
subclass of `Task`.
"""

import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, cast

from edgetrain import keys
from edgetrain.common.installation import OF_TASKS, check_versions, install_command
from edgetrain.common.phases import BUILDING, CHECKING, CONVERTING, FREEZING, IMPORTING, phase, shown
from edgetrain.common.quiet import quiet
from edgetrain.common.text.brevity import Detail
from edgetrain.common.text.option_words import option
from edgetrain.common.user_cache import cache_folder
from edgetrain.contracts import Contract, TaskSpec
from edgetrain.contracts.learners import NETWORK, Regression, Standalone, Trees, describe_way_to_network
from edgetrain.contracts.trainers import remark_on_statistics
from edgetrain.errors import ExtraMissing, ProgramInvalid, TaskInvalid, UsageError
from edgetrain.federated import weights
from edgetrain.models.detection.centres import detector_of
from edgetrain.models.runtime.trainers.named_files import remarks_on_files
from edgetrain.notes import mark_routine
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import OURS, models_of
from edgetrain.tasks.compiler.built_programs import (
    BuiltProgram,
    entry_key,
    program_id_of,
    read_entry,
    write_entry,
)
from edgetrain.tasks.compiler.specs import INITIAL_SEED
from edgetrain.tasks.compiler.standalone import build_standalone_program
from edgetrain.tasks.compiler.trainers import trainer_program
from edgetrain.tasks.files.keras_import import import_keras
from edgetrain.tasks.files.loading import file_of_task
from edgetrain.tasks.files.model_file import MODEL, ShortTask
from edgetrain.tasks.files.trainer_file import TrainerTask
from edgetrain.tasks.pretrained.table import BACKBONES, find_backbones

if TYPE_CHECKING:
    from edgetrain.tasks.compiler.preparing import Prepared

Progress = Callable[[str], None]

IN_LITERT: Final = "this model trains in LiteRT, which is slower than the engine in C"
#: A kernel and a bias. Behind frozen layers, their steps take so little of the time that the engine does not matter.
LINEAR_WEIGHTS: Final = 2


def build_program(task: Task, model: str | None = None, *, progress: Progress | None = None) -> BuiltProgram:
    """Build the program for one of the task's models, by default the first, and check it against Keras.

    This reseeds Keras's, NumPy's and Python's global generators, so that the initial weights are the same every time.

    Args:
        task: The task, which may also have a trainer or trees in place of a Keras model.
        model: The name of one of its models.
        progress: Is called with each message about the build.

    Raises:
        UsageError: the task has no model of this name.
        TaskInvalid: the task does not define a Keras model for its examples,
            or the model does something that programs do not.
        ExtraMissing: TensorFlow is not installed.
        LayerNotSupported: the model has a layer that no program can train; the message names it.
        ProgramInvalid: the result does not train as Keras does.
    """
    return _build(task, chosen_model(task, model), progress, None)


def _build(task: Task, name: str, progress: Progress | None, cache: Path | None) -> BuiltProgram:
    """Build the task's model, and return its program: from `cache` if that has one for an equal model, or else new."""
    if isinstance(task, TrainerTask):
        return _build_trainer(task, progress or _say_nothing)
    if isinstance(task.learner, Standalone):
        return build_standalone_program(task, task.learner)
    task = task.with_model(name)
    with shown(progress, task.name) as report, ExitStack() as stack:
        if cache is None and file_of_task(task) is None:  # executing a file has done so already
            report(mark_routine(IMPORTING))
        with quiet():
            model = stack.enter_context(_prepared(task, name))
            from edgetrain.tasks.compiler.checking import check_program
            from edgetrain.tasks.compiler.examples import ids_of
            from edgetrain.tasks.compiler.fingerprints import fingerprint

            model_fingerprint = None if is_built_in(task) else fingerprint(model.model, model.spec)
            key = entry_key(task, name, model_fingerprint)
            built = None if cache is None else read_entry(cache / task.name / key, task.name, name)
            # A cached program has passed its check, which is repeated only for what the fingerprint does not show.
            if built is not None and model.reference.has_untraced_code:
                phase(CHECKING)
                # The program's own plan counts, because its build may have dropped that (`_check_or_drop_plan`).
                spec = model.spec.model_copy(update={"plan": built.spec.plan})
                check_program(built.files[keys.PROGRAM_FILE], spec, model.reference)
        for remark in model.remarks:
            report(remark)
        if built is None:
            built = _converted(model, report)
        else:
            for remark in built.remarks:
                report(remark)
        built = replace(built, key=key, ids=ids_of(model.model))
        stack.close()  # the architecture describes the layers as their builder made them
        return built if built.architecture is not None else _add_architecture(built, model)


def _add_architecture(built: BuiltProgram, model: "Prepared") -> BuiltProgram:
    """Return the build with a description of its Keras model, from which exports work without the task's file."""
    with quiet():
        from edgetrain.tasks.export.architectures import encode_architecture

        return replace(built, architecture=encode_architecture(model.from_builder, built.spec))


def _prepared(task: Task, name: str) -> "AbstractContextManager[Prepared]":
    phase(BUILDING if "keras" in sys.modules else IMPORTING)
    preparing = _import_preparing()
    phase(BUILDING)
    return cast("AbstractContextManager[Prepared]", preparing.prepared(task, name))


def _build_trainer(task: TrainerTask, report: Progress) -> BuiltProgram:
    """Return the program of a task with its own training code, and report what clients will get."""
    code = task.code
    report(f"Clients get the code in {code.listing}. Its hash is {code.sha256}.")
    for note in (*task.remarks, *remarks_on_files(task.folder, code.files, code.main, code.named)):
        report(note)
    built = trainer_program(task, INITIAL_SEED)
    if built.spec.constants:
        report(
            f"{built.spec.constants:,} parameters are frozen, and each client gets them once. An update has the other "
            f"{built.spec.parameters:,}."
        )
    if task.statistics is None and (remark := remark_on_statistics(built.spec.statistics)):
        report(remark)
    return built


def _converted(model: "Prepared", progress: Progress) -> BuiltProgram:
    """Convert a prepared model into a new program, check it against Keras, and add the template for freezing it."""
    from edgetrain.tasks.compiler import exporting, variables

    def report(remark: str) -> None:
        remarks.append(remark)
        progress(remark)

    spec = model.spec
    halves = model.halves
    # This is the part of the model behind its frozen layers, which `halves` separates. It is unrelated to a task's
    # `learner`.
    learner = model.learner
    remarks = list[str]()
    progress(Detail(f"converting {spec.task}/{spec.model} ({model.model.count_params():,} parameters)"))
    phase(CONVERTING)
    with quiet():
        why_no_plan = None if spec.plan else exporting.unplanned_because(learner, spec)
    if not spec.weights:
        report("all layers of this model are frozen: training will not change it")
    elif why_no_plan is not None and not (halves and len(spec.weights) <= LINEAR_WEIGHTS):
        report(f"{IN_LITERT}: {why_no_plan}")
    with quiet():
        program = exporting.export_program(learner, spec, front=halves and halves.front)
    progress(Detail("checking the program against Keras"))
    phase(CHECKING)
    spec, frozen = _frozen(model.model, _check_or_drop_plan(program, model, report), report)
    files = {
        keys.PROGRAM_FILE: program,
        keys.WEIGHTS_FILE: weights.encode(variables.program_weights(model.model)),
        keys.SPEC_FILE: _json(spec),
        **frozen,
        **collect_notices(model.model),
    }
    return BuiltProgram(
        spec.task,
        spec.model,
        program_id_of(files),
        spec,
        files,
        remarks=tuple(remarks),
        backbones=find_backbones(model.model),
    )


def _check_or_drop_plan(program: bytes, model: "Prepared", report: Progress) -> TaskSpec:
    """Compare a program with Keras, and return its `task.json`.

    If only the engine in C gives other results, the plan for that engine is dropped, and the model trains in LiteRT.
    """
    from edgetrain.tasks.compiler.checking import check_program

    try:
        with quiet():
            check_program(program, model.spec, model.reference)
    except (ProgramInvalid, TaskInvalid) as error:
        if not model.spec.plan:
            raise
        spec = model.spec.model_copy(update={"plan": ()})
        with quiet():
            check_program(program, spec, model.reference)
        report(f"{IN_LITERT}: its plan does not give Keras's results ({error})")
        return spec
    return model.spec


def licence_files(model: Any) -> dict[str, bytes]:
    """Return a version's `LICENSE` by its file name, or nothing if the Keras model contains no pretrained network."""
    files = collect_notices(model)
    return {keys.LICENSE_FILE: files.get(keys.NOTICES_FILE) or files[keys.LICENSE_FILE]} if files else {}


def collect_notices(model: Any) -> dict[str, bytes]:
    """Return the files with the notices of a model's pretrained networks, by their names in a program.

    `LICENSE` has the notices that are attached to layers, and counts for the program's id. A part of a backbone
    adds only `NOTICES`, which does not count.
    """
    from edgetrain.tasks.keras_internals import layers_within

    attached = dict.fromkeys(
        layer.licence for layer in layers_within(model) if isinstance(getattr(layer, "licence", None), bytes)
    )
    all_notices = attached | dict.fromkeys(BACKBONES[name].read_notice() for name in find_backbones(model))
    files = {keys.LICENSE_FILE: b"\n".join(attached)} if attached else {}
    return files if all_notices == attached else {**files, keys.NOTICES_FILE: b"\n".join(all_notices)}


def load_or_build(
    task: Task, model: str | None = None, *, cache: Path | None = None, progress: Progress | None = None
) -> BuiltProgram:
    """Return the program from the cache, or build it as `build_program` does and store it there.

    For Edgetrain's own tasks, TensorFlow is imported only to build. A user's Keras model may depend on any file or
    variable. So it is always built, and the cache saves only its conversion. A damaged entry is built again.

    Args:
        task: The task.
        model: The name of one of its models, by default the first.
        cache: The cache's folder, by default the user's.
        progress: Is called with each message about the build.

    Raises:
        UsageError, TaskInvalid, ExtraMissing, LayerNotSupported, ProgramInvalid: see `build_program`.
    """
    name = chosen_model(task, model)
    cache = cache or default_cache()
    if not is_built_in(task):
        built = _build(task, name, progress, cache)
    elif (known := read_entry(cache / task.name / entry_key(task, name), task.name, name)) is not None:
        return known
    else:
        built = replace(build_program(task, name, progress=progress), key=entry_key(task, name))
    keep_program(built, cache=cache, progress=progress)
    return built


def keep_program(built: BuiltProgram, *, cache: Path | None = None, progress: Progress | None = None) -> None:
    """Store a build in the cache for `load_or_build`, unless it is there."""
    if built.key is None:
        return
    entry = (cache or default_cache()) / built.task / built.key
    try:
        if read_entry(entry, built.task, built.model) is None:
            write_entry(entry, built)
    except OSError as error:
        if progress is not None:
            progress(f"The program cannot be cached: {entry.parent} is not writable ({_reason(error)}).")


def built_before(task: Task, model: str | None = None) -> BuiltProgram | None:
    """Return the program of one of Edgetrain's own tasks from the user's cache, or None."""
    name = chosen_model(task, model)
    return read_entry(default_cache() / task.name / entry_key(task, name), task.name, name)


def described(task: Task, model: str | None = None, progress: Progress | None = None) -> tuple[Task, TaskSpec | None]:
    """Describe a task's model without converting it.

    Returns:
        The task with the settings that its model was compiled with, and its program's `task.json`. For a built-in task,
            or without Keras, the latter is None unless the program is in the cache.

    Raises:
        TaskInvalid, LayerNotSupported: see `build_program`.
    """
    if isinstance(task, TrainerTask):
        return task, trainer_program(task, INITIAL_SEED).spec
    if isinstance(task.learner, Standalone):
        return task, build_standalone_program(task, task.learner).spec
    if is_built_in(task) or find_spec("keras") is None:
        built = built_before(task, model)
        return task, None if built is None else built.spec
    name = chosen_model(task, model)
    with shown(progress, task.name), quiet(), _prepared(task, name) as prepared:
        return prepared.task, prepared.spec


def is_built_in(task: Task) -> bool:
    """Return whether a task is one of Edgetrain's own."""
    return type(task).__module__.startswith(OURS)


def default_cache() -> Path:
    """Return `edgetrain/programs` in the user's cache folder."""
    return cache_folder("programs")


def chosen_model(task: Task, model: str | None) -> str:
    """Return the name of the chosen model, by default the task's first.

    Raises:
        UsageError: the task has no model of this name.
    """
    names = list(models_of(task))
    is_short = isinstance(task, ShortTask)
    if model in (NETWORK, Trees.name) and task.kind == "survival":
        raise UsageError(
            f"{option('model', model)} cannot learn a time to an event, as task {task.name} does: leave it out"
        )
    if model == NETWORK and isinstance(task.learner, Standalone):
        has = "trees" if isinstance(task.learner, Trees) else "a regression"
        raise UsageError(f"task {task.name} already has {has}: {describe_way_to_network(task.name)}")
    # A short task has only one model, which these names find even if its file has named it otherwise.
    if model is None or (model in (MODEL, NETWORK) and is_short):
        return names[0]
    if model in (Trees.name, Regression.name) and model not in names:
        again = ""
        if is_short and task.task_origin is not None:
            again = ", or delete its file to generate it again"
        raise UsageError(
            f"{option('model', model)} generates a new task from tables, and task {task.name} already has another "
            f"model: choose a new name, such as {option('task', f'{task.name}_{model}')}{again}"
        )
    if model not in names:
        remedy = ""
        if is_short:
            remedy = "; a generated task gets another one if you delete its file, or choose a new name"
        raise UsageError(f"task {task.name} has no model {model!r}: expected one of {', '.join(names)}{remedy}")
    return model


def _frozen(model: Any, spec: TaskSpec, report: Progress) -> tuple[TaskSpec, dict[str, bytes]]:
    """Make the template for freezing a model, and return the program's `task.json` and additional files.

    The `task.json` gets the position of each weight in the template. If the model cannot be frozen, that is reported,
    and `spec` is returned unchanged with no files.
    """
    from edgetrain.tasks.compiler.templates import template_of

    phase(FREEZING)
    try:
        with quiet():
            # The frozen model is the whole one: it takes examples and not features, and no weights of labels.
            template = template_of(model, spec.model_copy(update={"features": None, "weighted": False}))
    except ProgramInvalid as error:
        report(f"published versions will have no {keys.MODEL_FILE}: {error}")
        return spec, {}
    files = {keys.TEMPLATE_FILE: template.body}
    if spec.kind == "detection":
        # The output is a map [batch, height, width, channels], so this passes its height in cells.
        files[keys.DETECTOR_FILE] = _json(detector_of(spec, model.output_shape[1]))
    return spec.model_copy(update={"frozen": template.places}), files


def _json(document: Contract) -> bytes:
    return (document.model_dump_json(indent=2) + "\n").encode()


def _import_preparing() -> Any:
    """Import the module `preparing`, and with it TensorFlow. Raise `ExtraMissing` if a package is not installed."""
    check_versions(OF_TASKS)
    try:
        import_keras()
        from edgetrain.tasks.compiler import preparing
    except ModuleNotFoundError as error:
        raise ExtraMissing(
            f"building a task needs {error.name}, which is not installed: {install_command()}"
        ) from error
    return preparing


def _reason(error: OSError) -> str:
    return error.strerror or str(error)


def _say_nothing(message: str) -> None:
    """Ignore progress messages."""
