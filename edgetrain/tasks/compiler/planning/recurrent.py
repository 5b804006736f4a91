"""Add Keras's recurrent layers to a plan for the engine in C.

A *plan* is a list of *steps*, which are the engine's operations; `Builder.add` appends one, and returns a symbolic
Keras tensor for its result. A whole recurrent layer is one such step. Its mask and its dropout are results of other
steps, which it reads. The positions of a series are called *time steps* here.

For a layer or a setting that the engine does not have, the functions raise `NoPlan` with the reason.
"""

from typing import Any, Final, get_args

from keras import layers

from edgetrain.contracts.plans import CellActivation, CellKind, PlannedCell
from edgetrain.tasks.compiler.planning.builder import Builder, NoPlan, Tensor, expect, shape_of
from edgetrain.tasks.compiler.planning.masks import all_of
from edgetrain.tasks.compiler.planning.operations import combined, concatenated
from edgetrain.tasks.keras_internals import layers_within

RECURRENT: Final = (layers.LSTM, layers.GRU, layers.SimpleRNN, layers.RNN)
CELLS: Final[dict[type, CellKind]] = {layers.SimpleRNNCell: "simple", layers.LSTMCell: "lstm", layers.GRUCell: "gru"}


def has_dropout(layer: Any) -> bool:
    """Return whether a layer has a recurrent cell that drops inputs or states."""
    return any(type(inner) in CELLS and (inner.dropout or inner.recurrent_dropout) for inner in layers_within(layer))


def recurrent(
    plan: Builder,
    layer: Any,
    sequences: Tensor,
    initial_state: Any = None,
    mask: Tensor = None,
    *,
    flipped: bool = False,
) -> Tensor:
    """Plan a recurrent layer. The arguments after `layer` are those of its call in Keras.

    `sequences` is [batch, time steps, inputs], and `mask` is [batch, time steps]. The result is [batch, time steps,
    units], or [batch, units] without `return_sequences`. With `flipped`, the outputs are in reverse order, which puts
    those of a layer that reads backwards into the order of time.
    """
    cell = _cell_of(layer)
    if initial_state is not None:
        raise NoPlan("it is called with initial_state")
    steps, inputs = shape_of(sequences)
    planned = PlannedCell(
        # Only a GRU has `reset_after`. Without it, its reset gate applies before the product with the recurrent kernel.
        kind=CELLS[type(cell)] if getattr(cell, "reset_after", True) else "gru_reset_before",
        activation=_name_of(cell.activation),
        # A simple cell has no gates, and gets the default.
        gate_activation=_name_of(cell.recurrent_activation) if hasattr(cell, "recurrent_activation") else "sigmoid",
        backwards=layer.go_backwards,
        sequences=layer.return_sequences,
        flipped=flipped and layer.return_sequences,
        # At a masked time step, the output is then 0, and not the state.
        zeroed=layer.zero_output_for_mask and mask is not None,
    )
    factors = _factors(plan, cell, cell.dropout, inputs), _factors(plan, cell, cell.recurrent_dropout, cell.units)
    # The step always has these four sources. A missing mask and the factors without dropout are all ones.
    sources = [sequences, all_of(plan, [mask], steps), *factors]
    outputs = plan.add("recurrent", sources, [cell.kernel, cell.recurrent_kernel, cell.bias], cell=planned)
    # A step's result has as many axes as its first source, so the last output still has an axis of length 1 for time.
    return outputs if layer.return_sequences else plan.reshaped(outputs, (cell.units,))


def bidirectional(plan: Builder, layer: Any, sequences: Tensor, initial_state: Any = None, mask: Tensor = None) -> Any:
    """Plan a `Bidirectional` layer."""
    both = (
        recurrent(plan, layer.forward_layer, sequences, initial_state, mask),
        recurrent(plan, layer.backward_layer, sequences, initial_state, mask, flipped=True),
    )
    if layer.merge_mode is None:
        return both
    if layer.merge_mode == "concat":
        return concatenated(plan, both, -1)
    merged = combined(plan, "multiply" if layer.merge_mode == "mul" else "add", both)
    # `merged` is a symbolic tensor, so the division is planned too.
    return merged / 2 if layer.merge_mode == "ave" else merged


def _cell_of(layer: Any) -> Any:
    """Return a layer's cell, after checking that the engine has both."""
    if type(layer) not in RECURRENT:
        raise NoPlan(f"the engine does not have its layer {type(layer).__name__}")
    if type(layer.cell) not in CELLS:
        raise NoPlan(f"its cell is {type(layer.cell).__name__}: expected LSTMCell, GRUCell or SimpleRNNCell")
    # `expect` raises `NoPlan` if a setting has another value than the one given here.
    expect(layer, stateful=False, return_state=False, activity_regularizer=None)
    expect(layer.cell, activity_regularizer=None)
    return layer.cell


def _name_of(activation: Any) -> Any:
    """Return the name of an activation of the engine's cells. A user's function of the same name does not count."""
    name = getattr(activation, "__name__", type(activation).__name__)
    if name not in get_args(CellActivation) or not activation.__module__.startswith("keras."):
        raise NoPlan(f"the engine's cells do not have the activation {name}")
    return name


def _factors(plan: Builder, cell: Any, rate: float, count: int) -> Tensor:
    """Return dropout's factors for `count` numbers: [batch, 1, count], or one row for each gate if the cell wants that.

    They are the result of applying dropout to ones. All time steps share them.
    """
    ones = plan.repeated(1, (1, count))
    if not rate:
        return ones
    rows = [plan.add("dropout", [ones], rate=rate) for _ in range(getattr(cell, "dropout_mask_count", 1))]
    return concatenated(plan, rows, 1)
