"""The program of a task with its own trainer: its code as it is, its initial weights, and `task.json`.

This needs no TensorFlow.

A *trainer* is a user's own training code, in any framework, which clients run in place of a compiled Keras model.
`TrainerSpec` describes what that code takes and does. A *delivery* is the source of the files that clients get in
addition to the program, by their checksums.
"""

import numpy as np

from edgetrain import keys, limits
from edgetrain.contracts import TensorSpec
from edgetrain.contracts.trainers import TrainerSpec
from edgetrain.errors import TaskInvalid
from edgetrain.federated import weights
from edgetrain.models.runtime.trainers.arrays import as_float32, is_statistic
from edgetrain.models.runtime.trainers.frozen_weights import FrozenWeights
from edgetrain.models.runtime.trainers.nameless import likely_statistics
from edgetrain.tasks.compiler.built_programs import BuiltProgram, program_id_of
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.files.trainer_file import TRAINER, TrainerTask


def trainer_program(task: TrainerTask, seed: int) -> BuiltProgram:
    """Return the program with the initial weights of this seed.

    Raises:
        TaskInvalid: `initial_weights` fails, or its weights cannot be trained.
    """
    all_weights, frozen = task.initial_weights(seed)
    # Weights *travel* if they are part of the global model and of updates. Frozen ones are delivered once instead.
    travelling = {name: array for name, array in all_weights.items() if name not in frozen}
    initial = as_float32(travelling)
    file = task.code.main
    if not travelling:
        raise TaskInvalid(f"{file}: all weights are frozen: expected some to learn")
    for name, array in initial.items():
        if not array.size or not np.isfinite(array).all():
            what = "NaN, or a number beyond float32" if array.size else "no numbers"
            raise TaskInvalid(
                f"{file}: initial_weights returns {name} with {what}: leave it out, or name it in `frozen`"
            )
    # Statistics are weights that training updates without a gradient, such as moving means. If the file does not name
    # them, they are guessed.
    statistic_names = likely_statistics(all_weights) if task.statistics is None else task.statistics
    if unknown := [name for name in statistic_names if name not in all_weights]:
        raise TaskInvalid(f"{file}: statistics has {unknown[0]!r}: expected names of initial_weights")
    statistics = tuple(
        name for name, array in travelling.items() if name in statistic_names or is_statistic(name, array)
    )
    if len(statistics) == len(travelling):
        raise TaskInvalid(f"{file}: initial_weights returns only whole numbers or statistics: expected floats to learn")
    # All weights travel as float32. Their other types are recorded, so that the trainer gets them back as it made them.
    dtypes = {name: array.dtype.name for name, array in travelling.items() if array.dtype != np.float32}
    # The frozen weights are added to the delivery, and `frozen_part` describes them in `task.json`.
    frozen_part, delivery = FrozenWeights.among(all_weights, frozen).packed(task.code.delivery)
    trainer = TrainerSpec(
        file=file,
        code=task.code.sha256,
        files=dict(task.code.named),
        takes=task.takes,
        uses_sgd=task.uses_sgd,
        dtypes=dtypes,
        predicts=task.predicts,
        frozen=frozen_part,
        reads=task.reads_own_data,
        counts=task.counts_own_data,
        tunable=dict(task.tunable),
        train_metrics=task.train_metrics,
    )
    tensors = tuple(TensorSpec(name=name, shape=array.shape) for name, array in initial.items())
    _check_header(file, tensors)
    # `constants` is the number of frozen parameters.
    derived = {"statistics": statistics, "constants": sum(all_weights[name].size for name in frozen)}
    spec = task_spec(task, TRAINER, tensors, trainer=trainer).model_copy(update=derived)
    files = {
        keys.TRAINER_FILE: task.code.archive(),
        keys.WEIGHTS_FILE: weights.encode(initial),
        keys.SPEC_FILE: (spec.model_dump_json(indent=2) + "\n").encode(),
    }
    return BuiltProgram(spec.task, spec.model, program_id_of(files), spec, files, delivery=delivery)


def _check_header(file: str, tensors: tuple[TensorSpec, ...]) -> None:
    """Raise `TaskInvalid` if no round would read an update with these tensors."""
    size = len(weights.encode_header(tensors))
    most = limits.SAFETENSORS_HEADER_BYTES - limits.UPDATE_HEADER_BYTES
    if len(tensors) > limits.MAX_TENSORS or size > most:
        raise TaskInvalid(
            f"{file}: initial_weights returns {len(tensors):,} weights that travel, whose names "
            f"and shapes take {size:,} bytes: expected at most {limits.MAX_TENSORS:,} weights and {most:,} bytes, "
            "which no option raises; join small arrays, or name those that do not learn in `frozen`"
        )
