"""Turn a scan (`scans`) into loops, and move out of them what is faster for all steps at once.

Before the loops come all work on weights alone, and the products of weights with whole sequences. After them come the
gradients of large weights. See J. Appleyard, T. Kočiský, P. Blunsom: "Optimizing Performance of Recurrent Neural
Networks on GPUs" (2016).

A *scan* is one placeholder operator for a recurrent layer, or for its gradient. It carries the graph of a single *step*
(`ScanStep`), which has these tensors:

- `states` come from the previous step, and `new_states` go to the next.
- `rows` are the step's entries of the sequences, which are [steps, ...].
- `shared` are pairs of a tensor that all steps use, such as a weight, and its placeholder in the step.
- `outputs` are stacked over the steps, and `terms`, such as the gradients of weights, are summed over them.

A tensor of the step is *fixed* if it is the same in each step, as a weight is, and *changing* if it depends on a state
or on a row of a sequence.

The loops are made while a graph is copied (`copying`). A *replacement* is a function that builds other operators in
place of one type of operator. `again` adds one operator unchanged, with new inputs, and `copied` adds all that some
tensors need. `parts` cuts a flat list into lists that are as long as its further arguments.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import reduce
from itertools import compress
from typing import Final

import tensorflow as tf

from edgetrain.tasks.compiler.differentiating.copying import (
    Operation,
    Replacement,
    Tensor,
    again,
    copied,
    operations_for,
)
from edgetrain.tasks.compiler.differentiating.nesting import nested_loops
from edgetrain.tasks.compiler.differentiating.scans import NO_GRADIENT, SCAN, ScanStep, Tensors, parts, step_of

#: Keeping a number of each step takes as long as adding this many numbers to a sum in each step.
KEEPING: Final = 16


def with_loops(replacements: Mapping[str, Replacement]) -> Mapping[str, Replacement]:
    """Return these replacements, by type of operator, and one that turns scans into loops.

    All of them also apply inside a scan's step.
    """

    def looped(operation: Operation, inputs: Tensors) -> Sequence[Tensor | None]:
        step = step_of(operation)
        if step is None:
            return again(operation, inputs)
        # The operator returns the last states, the outputs and the terms. Here each gets a flag for whether it is read,
        # because unread outputs and terms are not computed.
        _, outputs, terms = parts(map(_is_used, operation.outputs), step.states, step.outputs, step.terms)
        loop = _Loop(step, inputs, {**all_replacements, "AddN": _added})
        return loop.results([*compress(step.outputs, outputs)], [*compress(step.terms, terms)])

    all_replacements = {**replacements, SCAN: looped}
    return all_replacements


class _Loop:
    """A scan with its inputs in the current graph. The keys of all dictionaries are names of the step's tensors."""

    def __init__(self, step: ScanStep, inputs: Tensors, replacements: Mapping[str, Replacement]) -> None:
        self._step = step
        self._replacements = replacements
        # The operator's inputs are the initial states, the sequences, and the shared tensors.
        self._first, sequences, shared = parts(inputs, step.states, step.rows, step.shared)
        self._steps = sequences[0].shape[0]
        self._zero = _computed_zero(sequences[0])
        self._changing = _depending(step, [*step.states, *step.rows])
        # `read` are the values that depend only on weights and that changing operators use. They are computed once,
        # here.
        placeholders = [inside for _, inside in step.shared]
        of_shared = _depending(step, placeholders) - self._changing
        inside = [operation for operation in step.operations if operation.outputs[0].name in self._changing]
        read = _distinct(tensor for operation in inside for tensor in operation.inputs if tensor.name in of_shared)
        #: Values that are the same in each step.
        self._fixed = _named(placeholders, shared)
        self._fixed |= _named(read, self._copied(read, self._fixed))
        #: Values for all steps, [steps, ...].
        self._whole = _named(step.rows, sequences)
        # A product of a sequence's row with fixed weights does not depend on a state, so it is made for all steps now.
        for operation in inside:
            if operation.type == "MatMul" and self._source(operation.outputs[0]).name in self._whole:
                self._for_all_steps(operation.outputs[0])

    def results(self, outputs: Tensors, terms: Tensors) -> list[Tensor | None]:
        """Return the results of the scan's operator, with None in place of all outputs and terms but these."""
        step = self._step
        # The loops add up only the terms that are not in `later`. For those, they keep the factors of all steps: the
        # sum of a^T b over the steps is one product of the stacked a and the stacked b.
        later = self._summed_later(terms)
        factors = [self._source(factor) for term in later for factor in term.op.inputs]
        # An output needs no place in the loops if its source is known for all steps anyway, because `_for_all_steps`
        # computes it from that afterwards.
        kept = {*self._whole, *(factor.name for factor in factors)}
        last, sums = self._run(
            [term for term in terms if not any(term is one for one in later)],
            [*factors, *(output for output in outputs if self._source(output).name not in kept)],
        )
        for term in later:
            sums[term.name] = self._product(term.op, *(_as_rows(self._for_all_steps(one)) for one in term.op.inputs))
        wholes = _named(outputs, [*map(self._for_all_steps, outputs)])
        return [
            *last,
            *(wholes.get(output.name) for output in step.outputs),
            *(sums.get(term.name) for term in step.terms),
        ]

    def _run(self, terms: Tensors, wanted: Tensors) -> tuple[Tensors, dict[str, Tensor]]:
        """Add the loops, which keep `wanted` for all steps. Return the last states, and the sums of `terms`."""
        step = self._step
        # A state before a step is the new state of the previous step. So if a new state is kept anyway, the old one is
        # not `written` by the loops, but `shifted` by one step afterwards, beginning with its first value.
        names = {tensor.name for tensor in wanted} - self._whole.keys()
        pairs = zip(step.states, step.new_states, self._first, strict=True)
        shifted = {old.name: (new, first) for old, new, first in pairs if new.name in names - _names(step.states)}
        written = _distinct(tensor for tensor in wanted if tensor.name in names - shifted.keys())
        # `ends` are what one pass computes, and `read` the names of all tensors that it needs for that.
        ends = [*step.new_states, *terms, *written]
        inside = operations_for(ends, {*self._whole, *self._fixed})
        read = _names([*ends, *(tensor for operation in inside for tensor in operation.inputs)])

        # The loops carry the states, followed by the running sums of the terms.
        def body(position: Tensor, carried: Tensors) -> tuple[Tensors, Tensors]:
            states, sums = parts(carried, step.states, terms)
            known = {name: _inside(value) for name, value in self._fixed.items() if name in read}
            known |= {name: tf.gather(value, position) for name, value in self._whole.items() if name in read}
            new, step_terms, rows = parts(
                self._copied(ends, known | _named(step.states, states)), states, terms, written
            )
            # LiteRT overwrites the states one by one,
            # so a state that only passes to another one needs memory of its own.
            new = [
                value + self._zero if self._may_be_a_state(state) else value
                for state, value in zip(step.new_states, new, strict=True)
            ]
            return [*new, *map(tf.add, sums, step_terms, strict=True)], rows

        first = [*self._first, *(tf.fill(term.shape, self._zero) for term in terms)]
        shapes = [tensor.shape for tensor in written]
        last, stacks = nested_loops(body, first, self._steps, shapes, self._zero, is_reversed=step.is_reversed)
        self._whole |= _named(written, stacks)
        for name, (new, start) in shifted.items():
            after = self._whole[new.name]
            start_row = start[tf.newaxis]
            self._whole[name] = tf.concat([after[1:], start_row] if step.is_reversed else [start_row, after[:-1]], 0)
        states, sums = parts(last, step.states, terms)
        return states, _named(terms, sums)

    def _may_be_a_state(self, tensor: Tensor) -> bool:
        """Return whether a tensor depends on exactly one state or row.

        Only such a tensor can be an old state that is passed on unchanged. The test errs on the safe side: a needless
        True only costs the addition of a zero.
        """
        sources = _names([*self._step.states, *self._step.rows])
        return sum(operation.outputs[0].name in sources for operation in operations_for([tensor])) == 1

    def _summed_later(self, terms: Tensors) -> list[Tensor]:
        """Return the terms that are gradients of matrices, and are computed faster by one product after the loops."""
        products = [
            term
            for term in terms
            if term.op.type == "MatMul"
            and (term.op.get_attr("transpose_a"), term.op.get_attr("transpose_b")) == (True, False)
            and _names(term.op.inputs) <= self._changing
        ]
        # For each right factor, this counts the numbers that the loop would add to sums in each step. Keeping the
        # factor instead pays if these are more than `KEEPING` times its own numbers.
        added = Counter[str]()
        for term in products:
            added[term.op.inputs[1].name] += term.shape.num_elements()
        return [
            term
            for term in products
            if added[term.op.inputs[1].name] > KEEPING * term.op.inputs[1].shape.num_elements()
        ]

    def _source(self, tensor: Tensor) -> Tensor:
        """Return the changing tensor from which products with fixed ones lead to `tensor`.

        If there is no such product, that is `tensor` itself. So the loops only have to keep the source, and the
        products can be made for all steps at once.
        """
        operation = tensor.op
        if operation.type not in ("MatMul", "Mul"):
            return tensor
        left, right = operation.inputs
        # The steps can be stacked along the left operand only if a `Mul` does not broadcast it, and a `MatMul` does not
        # transpose it.
        fits = left.shape == tensor.shape if operation.type == "Mul" else not operation.get_attr("transpose_a")
        return self._source(left) if fits and left.name in self._changing and right.name in self._fixed else tensor

    def _for_all_steps(self, tensor: Tensor) -> Tensor:
        """Return a tensor's values in all steps. Those of its source have to be known."""
        if tensor.name not in self._whole:
            left = self._for_all_steps(tensor.op.inputs[0])
            right = self._fixed[tensor.op.inputs[1].name]
            whole = left * right if tensor.op.type == "Mul" else self._product(tensor.op, _as_rows(left), right)
            self._whole[tensor.name] = tf.reshape(whole, [self._steps, *tensor.shape])
        return self._whole[tensor.name]

    def _product(self, operation: Operation, left: Tensor, right: Tensor) -> Tensor:
        """Return a `MatMul` of the step for other operands, through its replacement if it has one."""
        return self._replacements.get(operation.type, again)(operation, [left, right])[0]

    def _copied(self, tensors: Tensors, known: Mapping[str, Tensor]) -> list[Tensor]:
        """Add the operators for some of the step's tensors to the current graph, starting from the `known` values."""
        return copied(tensors, {}, self._replacements, known) if tensors else []


def _added(operation: Operation, inputs: Tensors) -> Tensors:  # noqa: ARG001
    """Add tensors in pairs. LiteRT's fast kernels lack ADD_N, and would stop for it in each step."""
    return [reduce(tf.add, inputs)]


def _is_used(output: Tensor) -> bool:
    """Return whether a scan's result is read, other than to make the zero gradient of an unused output."""
    return any(consumer.type != NO_GRADIENT for consumer in output.consumers())


def _names(tensors: Iterable[Tensor]) -> set[str]:
    return {tensor.name for tensor in tensors}


def _named(tensors: Tensors, values: Tensors) -> dict[str, Tensor]:
    """Return the values by the names of the step's tensors that they stand for."""
    return {tensor.name: value for tensor, value in zip(tensors, values, strict=True)}


def _distinct(tensors: Iterable[Tensor]) -> list[Tensor]:
    return [*{tensor.name: tensor for tensor in tensors}.values()]


def _depending(step: ScanStep, sources: Tensors) -> set[str]:
    """Return the names of these tensors, and of those that a step computes from them."""
    names = _names(sources)
    for operation in step.operations:
        if any(tensor.name in names for tensor in operation.inputs):
            names |= _names(operation.outputs)
    return names


def _computed_zero(tensor: Tensor) -> Tensor:
    """Return a 0 that depends on a tensor, so that the converter neither removes it nor stores blocks of it."""
    number = tf.reshape(tf.slice(tensor, [0] * tensor.shape.rank, [1] * tensor.shape.rank), [])
    # This comparison is false for every number, also for NaN and infinity, with which a product with 0 would fail.
    return tf.cast(tf.abs(number) < 0, tf.float32)


def _inside(value: Tensor) -> Tensor:
    """Return a tensor for use in a loop.

    A constant stays one, because replacements and LiteRT's fastest kernels need that.
    """
    known = tf.get_static_value(value)
    return value if known is None else tf.constant(known, value.dtype)


def _as_rows(whole: Tensor) -> Tensor:
    """Merge all axes but the last: [steps, batch, n] becomes [steps * batch, n]."""
    return tf.reshape(whole, [-1, whole.shape[-1]])
