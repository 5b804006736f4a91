"""Put a network of dense layers into a wider or deeper one that gives the same answers.

A task that is generated from a table gets a larger network if the table has more rows. A version of the smaller
network can then still be the starting point (`carry.py`).

A task's `plan` lists its model's operators as *steps*, in order. A kernel has the shape [inputs, units]. `shapes` has
the shapes of the old weights by name. The returned `Change` replaces the old `weights` in place, and takes all that it
adds from `fresh`, the new model's initial weights.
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
    # The number of units that the old last layer reads, which a further layer has to pass on.
    width = shapes[before[-1][0]][0]
    # For each new layer, the old one that it takes over. Further layers (None) come just before the last.
    sources = [*before[:-1], *[None] * (len(after) - len(before)), before[-1]]
    carried_shapes = [(width, width) if source is None else shapes[source[0]] for source in sources]
    # [layers, 2]: by how many rows (inputs) and columns (units) each kernel grows.
    room = np.array([wanted[kernel] for kernel, _ in after]) - np.array(carried_shapes)
    # No layer may shrink, and the numbers of inputs and of outputs must stay.
    if room.min() < 0 or room[0, 0] or room[-1, 1]:
        return None

    def change(weights: Weights, fresh: Mapping[str, Array]) -> None:
        grown = {name: array.copy() for name, array in fresh.items()}
        for source, (kernel, bias), (rows, units) in zip(sources, after, carried_shapes, strict=True):
            # The old units read only their old inputs. The columns of further units stay as they were initialised.
            grown[kernel][:, :units] = 0
            grown[kernel][:rows, :units] = np.eye(width) if source is None else weights[source[0]]
            grown[bias][:units] = 0 if source is None else weights[source[1]]
        weights.update(grown)

    return change


def _list_dense_layers(spec: TaskSpec) -> list[tuple[str, str]]:
    """Return the names of each layer's kernel and bias, if the model is a chain of dense layers with ReLU between.

    For any other model, the list is empty.
    """
    numbers = [number for number, step in enumerate(spec.plan) if step.weights]
    layers = list[tuple[str, str]]()
    for number in range(min(numbers, default=0), max(numbers, default=-1) + 1):
        step = spec.plan[number]
        # Results are numbered from 1, so `number` is that of the step before: a chain reads nothing else.
        if layers and step.sources != (number,):
            return []
        # These operators, such as dropout, change no number at inference.
        if step.operator in NEUTRAL:
            continue
        # Every layer but the last must have a ReLU, without a leak or a cap. The last must have no activation.
        is_last = number == numbers[-1]
        if step.operator != "dense" or step.relu == is_last or step.leak or step.cap or step.activation:
            return []
        if (layer := get_layer(spec, step)).bias is None:
            return []
        layers.append((layer.kernel, layer.bias))
    return layers
