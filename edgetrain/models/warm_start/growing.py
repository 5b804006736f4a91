"""Put a network of dense layers into a wider or deeper one that gives the same answers.

More rows generate such a task.
"""

from collections.abc import Mapping

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.models.warm_start.layers import NEUTRAL, Change, Shapes, Weights, get_layer


def plan_growth(old: TaskSpec, new: TaskSpec, shapes: Shapes) -> Change | None:
    """Return the change that fits weights of these `shapes` into the new model, or None if they do not fit.

    A further unit keeps its initial weights, and no old unit reads it yet. A further layer passes the old units on:
    they are not negative, so its ReLU does not change them.
    """
    before = _list_dense_layers(old)
    after = _list_dense_layers(new)
    if not 1 < len(before) <= len(after):
        return None
    wanted = {tensor.name: tensor.shape for tensor in new.weights}
    width = shapes[before[-1][0]][0]
    sources = [*before[:-1], *[None] * (len(after) - len(before)), before[-1]]
    own = [(width, width) if source is None else shapes[source[0]] for source in sources]
    room = np.array([wanted[kernel] for kernel, _ in after]) - np.array(own)
    if room.min() < 0 or room[0, 0] or room[-1, 1]:
        return None

    def change(weights: Weights, fresh: Mapping[str, Array]) -> None:
        grown = {name: array.copy() for name, array in fresh.items()}
        for source, (kernel, bias), (rows, units) in zip(sources, after, own, strict=True):
            grown[kernel][:, :units] = 0
            grown[kernel][:rows, :units] = np.eye(width) if source is None else weights[source[0]]
            grown[bias][:units] = 0 if source is None else weights[source[1]]
        weights.update(grown)

    return change


def _list_dense_layers(spec: TaskSpec) -> list[tuple[str, str]]:
    """Return the kernels and biases of a model that is a chain of dense layers with ReLU between them;
    otherwise none.
    """
    numbers = [number for number, step in enumerate(spec.plan) if step.weights]
    layers = list[tuple[str, str]]()
    for number in range(min(numbers, default=0), max(numbers, default=-1) + 1):
        step = spec.plan[number]
        if layers and step.sources != (number,):
            return []
        if step.operator in NEUTRAL:
            continue
        if step.operator != "dense" or step.relu == (number == numbers[-1]) or step.leak or step.cap or step.activation:
            return []
        if (layer := get_layer(spec, step)).bias is None:
            return []
        layers.append((layer.kernel, layer.bias))
    return layers
