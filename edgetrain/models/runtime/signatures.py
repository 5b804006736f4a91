"""Names and arguments of a training program's signatures: the contract between its builder and every host.

- `gradients(x, y..., mask, learning_rate, w0, w1, ...) -> g0, g1, ..., loss`: g = learning_rate * gradient of the
  masked mean loss. For a statistic (`TaskSpec.statistics`), g is its decrease, independent of the learning rate.
- `train(the same) -> w0, w1, ..., loss`: the weights after the step.
- `infer(x, w0, w1, ...) -> logits`; for a detector a map of logits and boxes (`edgetrain.models.detection.centres`).
- `infer_features(x) -> features`, if a model begins with frozen layers (`TaskSpec.features`).
  `x` of the others is then the features.
- `measure(y, logits, mask) -> m0, m1, ...`, if a task defines its own metrics (`TaskSpec.own_metrics`):
  the masked mean of each.
- `project(weights with constraints) -> the same`, if a model has constraints (`TaskSpec.constrained`).
  Hosts call it after each step.
- `unmasked(x) -> counted`, if a model masks padding (`TaskSpec.masked`): 1 for each label that counts, otherwise 0.

The steps and `measure` of a `weighted` program also take `sample_weight`, a factor for each label, 0 for padding
(`edgetrain.models.runtime.weighting`).

A *signature* is a named function of the program's `.tflite` file, and a *host* is any code that runs it. A *statistic*
is a weight that the model changes without a gradient, such as a moving mean. `TaskSpec.seen` is what the steps get for
one example: its features, or else its input. `TaskSpec.steps` is the shape of an example's labels if it has one for
each time step or pixel, and otherwise ().

Weights are identified by position, `w0` being the first of `TaskSpec.weights`, because
tensor names may contain characters that signatures do not allow. Batch sizes are fixed when the program is built.
`mask` [batch] is 1 for an example and 0 for padding, and labels are float32:
XNNPACK supports no casts and no comparisons. Programs of models with layers such as Dropout also take `noise`:
`TaskSpec.noise` numbers, uniform in [0, 1), drawn for each call.
The valid labels depend on the kind of task (`edgetrain.models.runtime.labels`).
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, TaskSpec, TensorSpec
from edgetrain.errors import DataInvalid, ProgramInvalid

#: This name has to sort before the others: LiteRT sorts signatures by name, and only the tensors of the first one can
#: be used without copying them.
GRADIENTS: Final = "gradients"
INFER: Final = "infer"
INFER_FEATURES: Final = "infer_features"
MEASURE: Final = "measure"
PROJECT: Final = "project"
TRAIN: Final = "train"
UNMASKED: Final = "unmasked"

X: Final = "x"
MASK: Final = "mask"
LEARNING_RATE: Final = "learning_rate"
NOISE: Final = "noise"
LOSS: Final = "loss"
LOGITS: Final = "logits"
FEATURES: Final = "features"
COUNTED: Final = "counted"


def weight(position: int) -> str:
    """Return the argument (and output of `train`) for the weight at `position` of `TaskSpec.weights`."""
    return f"w{position}"


def gradient(position: int) -> str:
    """Return the output of `gradients` for the weight at `position`."""
    return f"g{position}"


def metric(position: int) -> str:
    """Return the output of `measure` for the metric at `position` of `TaskSpec.own_metrics`."""
    return f"m{position}"


def step_inputs(spec: TaskSpec) -> list[TensorSpec]:
    """Return the arguments of `gradients` and `train`, in order, with the batch in their shapes."""
    batch = spec.program_batch
    return [
        batched(spec.seen, X, batch),
        *(batched(y, y.name, batch) for y in spec.y),
        TensorSpec(name=MASK, shape=(batch,)),
        TensorSpec(name=LEARNING_RATE, shape=()),
        *weighting_inputs(spec),
        *([TensorSpec(name=NOISE, shape=(spec.noise,))] if spec.noise else []),
        *weight_tensors(spec),
    ]


def weighting_inputs(spec: TaskSpec) -> list[TensorSpec]:
    """Return the argument with the weights of a batch's labels, if the program has it."""
    return [TensorSpec(name=SAMPLE_WEIGHT, shape=(spec.program_batch, *spec.steps))] if spec.weighted else []


def step_outputs(spec: TaskSpec, name: str) -> list[TensorSpec]:
    """Return the results of `gradients` or `train`."""
    output = gradient if name == GRADIENTS else weight
    tensors = [tensor.model_copy(update={"name": output(i)}) for i, tensor in enumerate(spec.weights)]
    return [*tensors, TensorSpec(name=LOSS, shape=())]


def infer_inputs(spec: TaskSpec, batch: int) -> list[TensorSpec]:
    """Return the arguments of `infer`, which may have its own batch size."""
    return [batched(spec.seen, X, batch), *weight_tensors(spec)]


def features_inputs(spec: TaskSpec, batch: int) -> list[TensorSpec]:
    """Return the arguments of `infer_features`."""
    return [batched(spec.x, X, batch)]


def features_output(spec: TaskSpec) -> TensorSpec:
    """Return the result of `infer_features`."""
    return batched(spec.seen, FEATURES, spec.features_batch)


def weight_tensors(spec: TaskSpec) -> list[TensorSpec]:
    """Return the weights as arguments."""
    return [tensor.model_copy(update={"name": weight(i)}) for i, tensor in enumerate(spec.weights)]


def constrained_tensors(spec: TaskSpec) -> list[TensorSpec]:
    """Return the arguments of `project`, which are also its results."""
    of_weights = zip(spec.weights, weight_tensors(spec), strict=True)
    return [argument for tensor, argument in of_weights if tensor.name in spec.constrained]


def batched(tensor: TensorSpec, name: str, batch: int) -> TensorSpec:
    """Return `tensor` as an argument for `batch` examples."""
    return TensorSpec(name=name, shape=(batch, *tensor.shape), dtype=tensor.dtype)


def check_tensors(what: str, actual: Mapping[str, Mapping[str, Any]], expected: list[TensorSpec]) -> None:
    """Check that `actual` (LiteRT's details by name) are the expected tensors.

    Raises:
        ProgramInvalid: a tensor is missing or surplus, or has another shape or dtype.
    """
    names = {tensor.name for tensor in expected}
    if actual.keys() != names:
        raise ProgramInvalid(
            f"{what}: missing {sorted(names - actual.keys())}, not in task.json {sorted(actual.keys() - names)}"
        )
    for tensor in expected:
        shape = tuple(int(extent) for extent in actual[tensor.name]["shape"])
        dtype = actual[tensor.name]["dtype"].__name__
        if (shape, dtype) != (tensor.shape, tensor.dtype):
            raise ProgramInvalid(
                f"{what}, {tensor.name}: is {dtype} {list(shape)}, task.json says {tensor.dtype} {list(tensor.shape)}"
            )


def check_classes(name: str, labels: Array, classes: int) -> None:
    """Check that labels are whole numbers from 0.

    Raises:
        DataInvalid: one is not; the program would ignore it.
    """
    wrong = labels[~_are_classes(labels, classes)]
    if wrong.size:
        raise DataInvalid(f"{name} holds {wrong.flat[0]}: expected whole numbers from 0 to {classes - 1}")


def check_objects(name: str, objects: Array, classes: int) -> None:
    """Check a detector's labels [examples, rows, 6] (see `edgetrain.models.detection.centres`).

    A row has a class, a box with an area inside the image, and 0 or 1 for whether it is a crowd. Padding has the class
    -1.

    Raises:
        DataInvalid: a row is invalid; the message names it.
    """
    label, xmin, ymin, xmax, ymax, crowd = np.moveaxis(objects, -1, 0)
    with np.errstate(invalid="ignore"):  # NaN fails every comparison
        has_valid_box = (xmin >= 0) & (ymin >= 0) & (xmax <= 1) & (ymax <= 1) & (xmin < xmax) & (ymin < ymax)
        is_valid = (label == -1) | (_are_classes(label, classes) & has_valid_box & ((crowd == 0) | (crowd == 1)))
    if not is_valid.all():
        example, row = (int(index[0]) for index in np.nonzero(~is_valid))
        raise DataInvalid(
            f"{name}: object {row} of example {example} is {objects[example, row].tolist()}: "
            f"expected a class from 0 to {classes - 1}, a box with an area inside of the image, and 0 or 1"
        )


def _are_classes(labels: Array, classes: int) -> npt.NDArray[np.bool_]:
    with np.errstate(invalid="ignore"):
        good: npt.NDArray[np.bool_] = (labels >= 0) & (labels < classes) & (labels == np.rint(labels))
    return good
