"""Divide a Keras model into *rows*: sequences of layers without branches.

A row ends where its output is used more than once, and where rows are joined. A `Sequential` model is a single row; a
residual block has one row for its branch, and the sum begins another. The order of the rows also defines the order of a
program's weights.

A layer has a *fast form* if this package can rewrite it, with its gradient, in LiteRT's fast operators. A model with a
layer that has none is differentiated by TensorFlow instead. The tensors here are Keras's symbolic ones: `source_of`
returns the layer that computes one, and `calls_of` returns Keras's records of a layer's calls.
"""

from collections import Counter
from dataclasses import dataclass
from typing import Any, Final

from edgetrain.errors import LayerNotSupported
from edgetrain.tasks.keras_internals import calls_of, source_of


class NoFastForm(LayerNotSupported):
    """A model, or one of its layers, has no fast form."""


#: The model's input, as a source of a row.
INPUT: Final = -1


@dataclass(frozen=True)
class Row:
    """A sequence of layers.

    `sources` are the positions of the preceding rows in the result of `rows_of`, or `INPUT`. If there are several,
    `meeting` is the layer that joins them, such as an `Add`, and `layers` are those after it. `widths` are then the
    lengths of the sources' last axes, by which `walk` checks that they can be added.
    """

    sources: tuple[int, ...]
    layers: tuple[Any, ...]
    meeting: Any = None
    widths: tuple[int, ...] = ()


def rows_of(model: Any) -> list[Row]:
    """Return the rows from input to output, each after its sources; the last one ends in the model's output.

    Raises:
        NoFastForm: the model is not a graph from one input to one output, has no layers, uses a layer twice, or joins
            tensors whose last axis has no known length.
    """
    try:
        inputs = model.inputs
        outputs = model.outputs
    except AttributeError as error:
        raise NoFastForm(
            f"model {model.name!r}: expected a Sequential or Functional model that starts with an Input"
        ) from error
    if len(inputs) != 1 or len(outputs) != 1:
        raise NoFastForm(
            f"model {model.name!r} has {len(inputs)} inputs and {len(outputs)} outputs: expected one of each"
        )
    if outputs[0] is inputs[0]:
        raise NoFastForm(f"model {model.name!r} has no layers")
    uses = _uses(inputs[0], outputs[0])
    rows = list[Row]()
    # Tensors by identity -> the number of the row that ends in each.
    ends = {id(inputs[0]): INPUT}

    def end_of(tensor: Any) -> int:
        """Return the number of the row that ends in a tensor, after adding it and its sources if they are new."""
        if id(tensor) not in ends:
            members = list[Any]()
            current = tensor
            # Layers are collected backwards, up to a layer that joins several tensors, a tensor that several layers
            # use, or the end of a known row.
            while True:
                layer, sources = _made_by(current)
                if len(sources) > 1:
                    if any(source.shape[-1:] in ((), (None,)) for source in sources):
                        raise refused(layer, "it joins tensors without an axis of channels")
                    row = Row(
                        tuple(map(_row_of, sources)), tuple(members), layer, tuple(int(t.shape[-1]) for t in sources)
                    )
                    break
                members.insert(0, layer)
                current = sources[0]
                if id(current) in ends or uses[id(current)] > 1:
                    row = Row((end_of(current),), tuple(members))
                    break
            rows.append(row)
            ends[id(tensor)] = len(rows) - 1
        return ends[id(tensor)]

    def _row_of(tensor: Any) -> int:
        """Return the number of the row from which a joining layer gets this tensor.

        The model's input gets a row without layers. In it, `walk` converts images to the layout that the results of
        other rows have, so that they can be added.
        """
        if tensor is not inputs[0]:
            return end_of(tensor)
        rows.append(Row((INPUT,), ()))
        return len(rows) - 1

    # This fills `rows`, by recursion from the output.
    end_of(outputs[0])
    return rows


def layers_in_order(model: Any) -> list[Any]:
    """Return a model's layers from input to output, without the input itself. This is the order of a program's weights.

    Raises:
        NoFastForm: see `rows_of`.
    """
    ordered = list[Any]()
    for row in rows_of(model):
        if row.meeting is not None:
            ordered.append(row.meeting)
        ordered += row.layers
    return ordered


def refused(layer: Any, why: str) -> NoFastForm:
    """Return the error for a layer without a fast form, with the reason."""
    return NoFastForm(f"{title_of(layer)} has no optimised implementation: {why}")


def title_of(layer: Any) -> str:
    """Return a layer's position in the model, its name and its type, for the beginning of a sentence.

    An example is `layer 2, 'dense' (Dense),`. A layer that was never called with symbolic tensors has no position.
    """
    place = f"layer {_place_of(layer)}," if calls_of(layer) else "layer"
    return f"{place} {layer.name!r} ({type(layer).__name__}),"


def _place_of(layer: Any) -> int:
    """Return the position of a layer, not counting the input: 1 for the first."""
    # The position is the number of layers that this one depends on, including itself. An input has no input tensors.
    counted = {id(layer)}
    waiting = [layer]
    while waiting:
        for tensor in calls_of(waiting.pop())[0].input_tensors:
            source, _ = source_of(tensor)
            if calls_of(source)[0].input_tensors and id(source) not in counted:
                counted.add(id(source))
                waiting.append(source)
    return len(counted)


def _made_by(tensor: Any) -> tuple[Any, list[Any]]:
    """Return the layer that computes a tensor, and that layer's inputs."""
    layer, call = source_of(tensor)
    return layer, call.input_tensors


def _uses(first: Any, last: Any) -> Counter[int]:
    """Return how often each tensor between the input `first` and the output `last` is used, by its identity.

    Raises:
        NoFastForm: a layer is used twice.
    """
    uses = Counter[int]()
    # Each layer's identity -> that of its output. A layer with a second output counts as used twice.
    seen = dict[int, int]()
    waiting = [last]
    while waiting:
        tensor = waiting.pop()
        if tensor is first:
            continue
        layer, sources = _made_by(tensor)
        if seen.setdefault(id(layer), id(tensor)) != id(tensor):
            raise refused(layer, "it is used twice: expected a separate layer for each use")
        for source in sources:
            uses[id(source)] += 1
            if uses[id(source)] == 1:
                waiting.append(source)
    return uses
