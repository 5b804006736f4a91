"""Build a task's training program, or take it from the user's cache folder."""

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
from edgetrain.common.user_cache import cache_folder
from edgetrain.contracts import Contract, TaskSpec
from edgetrain.contracts.learners import Trees
from edgetrain.contracts.trainers import remark_on_statistics
from edgetrain.errors import ExtraMissing, ProgramInvalid, TaskInvalid, UsageError
from edgetrain.federated import weights
from edgetrain.models.detection.centres import detector_of
from edgetrain.models.runtime.trainers.named_files import remarks_on_files
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import OURS, models_of
from edgetrain.tasks.compiler.built_programs import (
    BuiltProgram,
    entry_key,
    program_id_of,
    read_entry,
    task_sha256,
    write_entry,
)
from edgetrain.tasks.compiler.specs import INITIAL_SEED
from edgetrain.tasks.compiler.trainers import trainer_program
from edgetrain.tasks.compiler.trees import build_trees_program
from edgetrain.tasks.files.memory import note_obstacle, recall, recorded, remember
from edgetrain.tasks.files.model_file import MODEL, ShortTask
from edgetrain.tasks.files.plain_values import text_of
from edgetrain.tasks.files.recording import has_keras
from edgetrain.tasks.files.stand_ins import attributes_of, changes_of, known_file, real_task, with_attributes
from edgetrain.tasks.files.trainer_file import TrainerTask
from edgetrain.tasks.pretrained.table import BACKBONES, find_backbones

if TYPE_CHECKING:
    from edgetrain.tasks.compiler.preparing import Prepared

Progress = Callable[[str], None]

IN_LITERT: Final = "this model trains in LiteRT, which is slower than the engine in C"
#: A kernel and a bias. Behind frozen layers, their steps take so little of the time that the engine does not matter.
LINEAR_WEIGHTS: Final = 2
#: What is remembered about a model of a task's file.
PROGRAM = "program"
DESCRIPTION = "description"


def build_program(task: Task, model: str | None = None, *, progress: Progress | None = None) -> BuiltProgram:
    """Build the program for one of the task's models, by default the first, and check it against Keras.

    This reseeds Keras's, NumPy's and Python's global generators, so that the initial weights are the same every time.

    Raises:
        UsageError: the task has no model of this name.
        TaskInvalid: the task does not define a Keras model for its examples,
            or the model does something that programs do not.
        ExtraMissing: TensorFlow is not installed.
        LayerNotSupported: the model has a layer that no program can train; the message names it.
        ProgramInvalid: the result does not train as Keras does.
    """
    return _program(task, chosen_model(task, model), progress, None)


def _program(task: Task, name: str, progress: Progress | None, cache: Path | None) -> BuiltProgram:
    """Build the task's Keras model.

    Return its program from `cache`, if that still equals the model, or else a new one.
    """
    if isinstance(task, TrainerTask):
        return _of_trainer(task, progress or _say_nothing)
    if isinstance(task.learner, Trees):
        return build_trees_program(task, task.learner)
    asked = task.with_model(name)
    task = real_task(task).with_model(name)
    with shown(progress, task.name) as report, ExitStack() as stack:
        if cache is None and known_file(task) is None:  # executing a file has done so already
            report(IMPORTING)
        with quiet():
            with recorded(known_file(task)):
                model = stack.enter_context(_prepared(task, name))
                from edgetrain.tasks.compiler.checking import check_program
                from edgetrain.tasks.compiler.examples import ids_of
                from edgetrain.tasks.compiler.fingerprints import fingerprint

                traced = None if is_built_in(task) else fingerprint(model.model, model.spec)
            key = entry_key(task, name, traced)
            built = None if cache is None else read_entry(cache / task.name / key, task.name, name)
            if built is not None:
                phase(CHECKING)
                spec = model.spec.model_copy(update={"plan": built.spec.plan})
                check_program(built.files[keys.PROGRAM_FILE], spec, model.reference)
        for remark in (*model.remarks, *(built.remarks if built else ())):
            report(remark)
        built = replace(built or _converted(model, report), key=key, ids=ids_of(model.model))
        _remember(asked, name, model, (key, built.ids, model.remarks), report)
        stack.close()  # the layers are as their builder has made them again
        return built if built.architecture is not None else _add_architecture(built, model)


def _add_architecture(built: BuiltProgram, model: "Prepared") -> BuiltProgram:
    """Return a build with its Keras model as data."""
    with quiet():
        from edgetrain.tasks.export.architectures import encode_architecture

        return replace(built, architecture=encode_architecture(model.given, built.spec))


def _prepared(task: Task, name: str) -> "AbstractContextManager[Prepared]":
    phase(BUILDING if has_keras() else IMPORTING)
    preparing = _import_preparing()
    phase(BUILDING)
    return cast("AbstractContextManager[Prepared]", preparing.prepared(task, name))


def _topic(task: Task, name: str, what: str) -> str | None:
    """Return the topic under which this is remembered for one of a file's models,
    or None if the task has changes that are not plain.
    """
    changes = None if known_file(task) is None else text_of(sorted(changes_of(task).items()))
    return changes and f"{what} {name} {task_sha256(task)} {changes}"


def _remember(task: Task, name: str, model: "Prepared", program: object, report: Progress) -> None:
    """Remember a model's description, and how to find its `program` if it has one, for processes without TensorFlow."""
    file = known_file(task)
    for what, value in ((DESCRIPTION, file and (attributes_of(model.task), model.spec)), (PROGRAM, program)):
        if file is not None and value is not None and (topic := _topic(task, name, what)) is not None:
            remember(file, topic, value)
    if file is not None and program is not None:
        note_obstacle(file, report)


def _recall(task: Task, name: str, what: str) -> Any:
    task = task.with_model(name)
    file = known_file(task)
    topic = _topic(task, name, what)
    return None if file is None or topic is None else recall(file, topic)


def recalled_program(
    task: Task, model: str | None = None, *, cache: Path | None = None, progress: Progress | None = None
) -> BuiltProgram | None:
    """Return the program of a task's file from the cache, and repeat the remarks of its build,
    if nothing that it depended on has changed.

    Raises:
        UsageError: the task has no model of this name.
    """
    name = chosen_model(task, model)
    if (known := _recall(task, name, PROGRAM)) is None:
        return None
    key, ids, remarks = known
    if (built := read_entry((cache or default_cache()) / task.name / key, task.name, name)) is None:
        return None
    for remark in (*remarks, *built.remarks):
        (progress or _say_nothing)(remark)
    return replace(built, key=key, ids=ids)


def _of_trainer(task: TrainerTask, report: Progress) -> BuiltProgram:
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
    from edgetrain.tasks.compiler import exporting, variables

    def report(remark: str) -> None:
        remarks.append(remark)
        progress(remark)

    spec = model.spec
    halves = model.halves
    learner = model.learner
    remarks = list[str]()
    progress(Detail(f"converting {spec.task}/{spec.model} ({model.model.count_params():,} parameters)"))
    phase(CONVERTING)
    with quiet():
        slow = None if spec.plan else exporting.unplanned_because(learner, spec)
    if not spec.weights:
        report("all layers of this model are frozen: training will not change it")
    elif slow is not None and not (halves and len(spec.weights) <= LINEAR_WEIGHTS):
        report(f"{IN_LITERT}: {slow}")
    with quiet():
        program = exporting.export_program(learner, spec, front=halves and halves.front)
    progress(Detail("checking the program against Keras"))
    phase(CHECKING)
    spec, frozen = _frozen(model.model, _checked(program, model, report), report)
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


def _checked(program: bytes, model: "Prepared", report: Progress) -> TaskSpec:
    """Compare a program with Keras, and return its `task.json`: without the plan, if only the engine in C differs."""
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
    """Return a version's file with the notices of the pretrained networks in a Keras model, by its name,
    if there are any.
    """
    files = collect_notices(model)
    return {keys.LICENSE_FILE: files.get(keys.NOTICES_FILE) or files[keys.LICENSE_FILE]} if files else {}


def collect_notices(model: Any) -> dict[str, bytes]:
    """Return a program's files with notices.

    A copy or a part of a backbone adds only `NOTICES`, so that programs keep their ids.
    """
    from edgetrain.tasks.keras_internals import layers_within

    own = dict.fromkeys(
        layer.licence for layer in layers_within(model) if isinstance(getattr(layer, "licence", None), bytes)
    )
    every = own | dict.fromkeys(BACKBONES[name].read_notice() for name in find_backbones(model))
    files = {keys.LICENSE_FILE: b"\n".join(own)} if own else {}
    return files if every == own else {**files, keys.NOTICES_FILE: b"\n".join(every)}


def load_or_build(
    task: Task, model: str | None = None, *, cache: Path | None = None, progress: Progress | None = None
) -> BuiltProgram:
    """Return the program from the cache, or build it as `build_program` does.

    For Edgetrain's own tasks, TensorFlow is imported only to build. A user's Keras model may depend on any file or
    variable. It is built unless `recalled_program` knows that none has changed, and then only its conversion is saved.
    `cache` is a folder, by default the user's. A damaged entry is built again.

    Raises:
        UsageError, TaskInvalid, ExtraMissing, LayerNotSupported, ProgramInvalid: see `build_program`.
    """
    name = chosen_model(task, model)
    cache = cache or default_cache()
    if not is_built_in(task):
        built = recalled_program(task, name, cache=cache, progress=progress) or _program(task, name, progress, cache)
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
    """Return the task with what its model was compiled with,
    and the `task.json` of its program if that is known without a conversion.

    Raises:
        TaskInvalid, LayerNotSupported: see `build_program`.
    """
    if isinstance(task, TrainerTask):
        return task, trainer_program(task, INITIAL_SEED).spec
    if isinstance(task.learner, Trees):
        return task, build_trees_program(task, task.learner).spec
    if is_built_in(task) or find_spec("keras") is None:
        built = built_before(task, model)
        return task, None if built is None else built.spec
    name = chosen_model(task, model)
    if (known := _recall(task, name, DESCRIPTION)) is not None:
        return with_attributes(task, known[0]), known[1]
    real = real_task(task)
    with shown(progress, task.name) as report, quiet(), ExitStack() as stack:
        with recorded(known_file(real)):
            prepared = stack.enter_context(_prepared(real, name))
        _remember(task.with_model(name), name, prepared, None, report)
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
    if model is None or (model == MODEL and is_short):
        return names[0]
    if model == Trees.name and model not in names:
        again = ""
        if is_short and task.task_origin is not None:
            again = ", or delete its file to generate it again"
        raise UsageError(
            f"--model trees generates a new task from tables, and task {task.name} already has another model: "
            f"choose a new name, such as --task {task.name}_trees{again}"
        )
    if model not in names:
        remedy = ""
        if is_short:
            remedy = "; a generated task gets another one if you delete its file, or choose a new name"
        raise UsageError(f"task {task.name} has no model {model!r}: expected one of {', '.join(names)}{remedy}")
    return model


def _frozen(model: Any, spec: TaskSpec, report: Progress) -> tuple[TaskSpec, dict[str, bytes]]:
    """Return `spec` with the weights' positions in a frozen model, and that model's files;
    unchanged if it cannot be frozen.
    """
    from edgetrain.tasks.compiler.templates import template_of

    phase(FREEZING)
    try:
        with quiet():
            template = template_of(model, spec.model_copy(update={"features": None, "weighted": False}))
    except ProgramInvalid as error:
        report(f"published versions will have no {keys.MODEL_FILE}: {error}")
        return spec, {}
    files = {keys.TEMPLATE_FILE: template.body}
    if spec.kind == "detection":
        files[keys.DETECTOR_FILE] = _json(detector_of(spec, model.output_shape[1]))
    return spec.model_copy(update={"frozen": template.places}), files


def _json(document: Contract) -> bytes:
    return (document.model_dump_json(indent=2) + "\n").encode()


def _import_preparing() -> Any:
    check_versions(OF_TASKS)
    try:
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
