"""Build a task's training program, or take it from the user's cache folder."""

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from edgetrain import keys
from edgetrain.contracts import Contract, TaskSpec, TensorSpec
from edgetrain.detection.centres import detector_of
from edgetrain.errors import ExtraMissing, ProgramInvalid, UsageError
from edgetrain.federated import weights
from edgetrain.support.installation import extra_command
from edgetrain.support.user_cache import cache_folder
from edgetrain.tasks.base import Task
from edgetrain.tasks.calls import build_model, models_of
from edgetrain.tasks.compiler.built_programs import BuiltProgram, entry_key, program_id_of, read_entry, write_entry
from edgetrain.tasks.kinds import loss_named
from edgetrain.tasks.silence import quiet

if TYPE_CHECKING:
    from edgetrain.tasks.compiler.frozen_prefix import Halves

Progress = Callable[[str], None]

#: Every build of a task starts from the same weights.
INITIAL_SEED: Final = 7


def build_program(task: Task, model: str | None = None, *, progress: Progress | None = None) -> BuiltProgram:
    """Build the program for one of the task's models, by default the first, and check it against Keras.

    This reseeds Keras's, NumPy's and Python's global generators, so that the initial weights are the same every time.

    Raises:
        UsageError: the task has no model of this name.
        TaskInvalid: the task does not define a Keras model for its examples.
        ExtraMissing: TensorFlow is not installed.
        LayerNotSupported: the model has a layer that no program can train; the message names it.
        ProgramInvalid: the result does not train as Keras does.
    """
    name = chosen_model(task, model)
    task, report = task.with_model(name), progress or _say_nothing
    report("importing TensorFlow")
    with quiet():
        exporting = _import_exporting()
        from edgetrain.tasks.compiler import variables

        keras_model = exporting.seeded(lambda: build_model(task, name), INITIAL_SEED)
    report(f"converting {task.name}/{name} ({keras_model.count_params():,} parameters)")
    with quiet():
        spec, halves = program_spec(task, name, keras_model)
        learner = keras_model if halves is None else halves.head
        exporting.check_answer(keras_model, spec)
        slow = exporting.slow_because(learner, spec)
    if not spec.weights:
        report("all layers of this model are frozen: training will not change it")
    elif slow is not None and not (halves and halves.is_joined):  # no other layers would make joined features faster
        ways = exporting.ways_of_layers(learner, spec)
        report(f"this model uses TensorFlow's gradients, which makes training slower: {slow}{ways and f'. {ways}'}")
    with quiet():
        network = exporting.differentiated(learner, spec)
        program = exporting.export_program(learner, spec, front=halves and halves.front, network=network)
    report("checking the program against Keras")
    with quiet():
        exporting.check_program(program, keras_model, spec, halves, network=network)
    spec, frozen = _frozen(keras_model, spec, report)
    files = {
        keys.PROGRAM_FILE: program,
        keys.WEIGHTS_FILE: weights.encode(variables.program_weights(keras_model)),
        keys.SPEC_FILE: _json(spec),
        **frozen,
        **licence_files(keras_model),
    }
    return BuiltProgram(task.name, name, program_id_of(files), spec, files)


def program_spec(task: Task, name: str, model: Any) -> tuple[TaskSpec, "Halves | None"]:
    """Return the `task.json` of the program for a Keras model of the task, and the model's halves if it begins with frozen layers."""
    from edgetrain.tasks.compiler import exporting, frozen_prefix, variables

    spec, halves = (
        task_spec(task, name, variables.weight_specs(model), model.loss.given),
        frozen_prefix.halves_of(model),
    )
    learner = model if halves is None else halves.head
    frozen = {"features": None if halves is None else halves.features, "constants": frozen_prefix.frozen_numbers(model)}
    return exporting.with_layers_of(learner, spec.model_copy(update=frozen)), halves


def licence_files(model: Any) -> dict[str, bytes]:
    """Return the file with the notices of the pretrained networks in a Keras model, by its name, if there are any."""
    from edgetrain.tasks.compiler.differentiating.settings import layers_within

    notices = dict.fromkeys(
        layer.licence for layer in layers_within(model) if isinstance(getattr(layer, "licence", None), bytes)
    )
    return {keys.LICENSE_FILE: b"\n".join(notices)} if notices else {}


def load_or_build(
    task: Task, model: str | None = None, *, cache: Path | None = None, progress: Progress | None = None
) -> BuiltProgram:
    """Return the program from the cache, or build it with `build_program`. TensorFlow is imported only to build.

    `cache` is a folder, by default the user's. A damaged entry is built again. There is no caching if the task's class has no source file,
    or if the folder cannot be written.

    Raises:
        UsageError, ExtraMissing, LayerNotSupported, ProgramInvalid: see `build_program`.
    """
    name = chosen_model(task, model)
    key = entry_key(task, name)
    if key is None:
        return build_program(task, name, progress=progress)
    entry = (cache or default_cache()) / task.name / key
    built = read_entry(entry, task.name, name)
    if built is None:
        built = build_program(task, name, progress=progress)
        _keep(entry, built, progress)
    return built


def keep_program(task: Task, built: BuiltProgram, *, progress: Progress | None = None) -> None:
    """Store a build in the user's cache, for `load_or_build`."""
    key = entry_key(task, built.model)
    if key is not None:
        _keep(default_cache() / task.name / key, built, progress)


def _keep(entry: Path, built: BuiltProgram, progress: Progress | None) -> None:
    try:
        write_entry(entry, built)
    except OSError as error:
        if progress is not None:
            progress(f"The program cannot be cached: {entry.parent} is not writable ({_reason(error)}).")


def built_before(task: Task, model: str | None = None) -> BuiltProgram | None:
    """Return the program from the user's cache, or None."""
    name = chosen_model(task, model)
    key = entry_key(task, name)
    return None if key is None else read_entry(default_cache() / task.name / key, task.name, name)


def default_cache() -> Path:
    """Return `edgetrain/programs` in the user's cache folder."""
    return cache_folder("programs")


def chosen_model(task: Task, model: str | None) -> str:
    """Return the name of the chosen model, by default the task's first.

    Raises:
        UsageError: the task has no model of this name.
    """
    names = list(models_of(task))
    if model is not None and model not in names:
        raise UsageError(f"task {task.name} has no model {model!r}: expected one of {', '.join(names)}")
    return model or names[0]


def _frozen(model: Any, spec: TaskSpec, report: Progress) -> tuple[TaskSpec, dict[str, bytes]]:
    """Return `spec` with the weights' positions in a frozen model, and that model's files; unchanged if it cannot be frozen."""
    from edgetrain.tasks.compiler.templates import template_of

    try:
        with quiet():
            template = template_of(model, spec.model_copy(update={"features": None}))
    except ProgramInvalid as error:
        report(f"published versions will have no {keys.MODEL_FILE}: {error}")
        return spec, {}
    files = {keys.TEMPLATE_FILE: template.body}
    if spec.kind == "detection":
        files[keys.DETECTOR_FILE] = _json(detector_of(spec, model.output_shape[1]))
    return spec.model_copy(update={"frozen": template.places}), files


def _json(document: Contract) -> bytes:
    return (document.model_dump_json(indent=2) + "\n").encode()


def _import_exporting() -> Any:
    try:
        from edgetrain.tasks.compiler import exporting
    except ModuleNotFoundError as error:
        raise ExtraMissing(
            f"building a task needs {error.name}, which is not installed: {extra_command('tasks')}"
        ) from error
    return exporting


def task_spec(task: Task, model: str, weight_specs: tuple[TensorSpec, ...], loss: Any = None) -> TaskSpec:
    """Return the `task.json` of one of the task's models.

    The model's `loss` may differ from the task's (`edgetrain.tasks.compiler.losses.loss_for`).
    """
    return TaskSpec(
        task=task.name,
        title=task.title,
        model=model,
        program_batch=task.program_batch,
        x=task.x,
        y=task.y,
        weights=weight_specs,
        labels=task.labels,
        loss=loss_named(loss or task.loss) or task.loss,
        metrics=task.metrics,
        client=task.client,
        preprocessing=dict(task.preprocessing),
        kind=task.kind,
        run_defaults=task.run_defaults,
        training_defaults=task.training_defaults,
    )


def _reason(error: OSError) -> str:
    return error.strerror or str(error)


def _say_nothing(message: str) -> None:
    """Ignore progress messages."""
