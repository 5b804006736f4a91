"""Compare a table's ONNX graph with the version's `model.tflite`, on made-up rows.

An export calls these checks before it writes the graph, whose serialised form is `body`. The `reference` runs the
`model.tflite`, and `forest` has the model's trees, or is None for a network. A graph takes either *encoded* examples,
which are the model's own input [rows, numbers], or one input for each of the table's columns. A *gap* is an empty cell.
The encoding fills it, and some columns also mark it in an extra number.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.columns import NO_TOKEN
from edgetrain.errors import DataInvalid, ProgramInvalid
from edgetrain.federated.learners.trees.features import list_features
from edgetrain.federated.learners.trees.forest import MAX_FLOAT, Forest
from edgetrain.federated.learners.trees.quantiles import MIN_NORMAL
from edgetrain.inputs.tables.columns import Category, Columns, Number, Text
from edgetrain.inputs.tables.layout import ColumnInput, list_inputs, order_numbers, split_by_column
from edgetrain.inputs.tables.matching import find_columns
from edgetrain.inputs.tables.table import Table
from edgetrain.models.inference.answer_parts import CLASSES, list_answer_parts, name_outputs
from edgetrain.models.inference.answers import convert_outputs, split_head_values
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.inference.onnx_model import FATAL_LOG_LEVEL, load_onnx_runtime
from edgetrain.models.runtime.frozen_model import LOGITS, FrozenModel
from edgetrain.models.scoring.decisions import decide_classes

#: The number of made-up rows. Their seed is fixed, so that the same export always passes or fails.
ROWS: Final = 200
SEED: Final = 29
#: Rows with tokens are fewer, because a sentence encoder takes long for each. Every tokenizer has these ids.
ROWS_WITH_TOKENS: Final = 16
TOKEN_IDS: Final = 100
#: The share of the made-up cells that are gaps, and that of a text's buckets that are set.
GAP_SHARE: Final = 0.1
WORD_SHARE: Final = 0.02
#: By how much an answer may differ, as a fraction of the largest answer. For trees, only the order of the additions
#: differs. A network needs more, because each runtime rearranges its operators.
TREE_TOLERANCE: Final = 1e-4
NETWORK_TOLERANCE: Final = 5e-3
#: Rounding matters more for inputs above `LARGE_NUMBER`, such as time stamps. So a network's answers may also differ by
#: `LAST_BITS` times the change that results from raising those inputs to the next float32.
LAST_BITS: Final = 4
LARGE_NUMBER: Final = 2**16


def check_encoded_graph(body: bytes, spec: TaskSpec, reference: FrozenModel, forest: Forest) -> None:
    """Check a graph of trees that takes encoded examples.

    Raises:
        ProgramInvalid: it does not run, or gives other results than the `reference`.
    """
    # If the task's inputs have no names, each one is treated as a column of numbers.
    columns = find_columns(spec) or Columns(*(Number(str(at)) for at in range(spec.x.size)))
    x = _make_up_examples(columns, spec, forest)
    (actual,) = _run(body, {"input": x}).values()
    wanted = _run_reference(reference, x)
    _compare(actual, wanted, TREE_TOLERANCE * _find_largest(wanted))


def check_column_graph(
    body: bytes, spec: TaskSpec, columns: Columns, reference: FrozenModel, forest: Forest | None
) -> None:
    """Check a graph that takes the `columns`. Raises as `check_encoded_graph` does."""
    interface = describe_interface(spec)

    def predict(x: Array) -> list[Array]:
        values = convert_outputs(interface, _run_reference(reference, x).reshape(len(x), *interface.steps, -1))
        # One array for each of the model's heads, or a single one if it has none.
        return [expected for _, expected in split_head_values(spec.heads, spec.kind, values)] or [values]

    x = _make_up_examples(columns, spec, forest)
    try:
        predict(x)
    except DataInvalid:
        # The model takes some numbers as the ids of an Embedding, for which random ones are invalid. 0 is always valid.
        x[:, [*columns.locate_numbers()]] = 0
    # The rows become the graph's inputs, and are encoded again as a prediction would, so both sides get the same cells.
    inputs = split_by_column(columns, x)
    x = _encode_inputs(columns, inputs)
    wanted = predict(x)
    # `nudged` are the answers after the change that `LAST_BITS` describes. Trees get no such allowance, because they
    # have to take the same side of every split.
    nudged = predict(np.where(np.abs(x) > LARGE_NUMBER, np.nextafter(x, np.inf), x)) if forest is None else wanted
    outputs = _run(body, inputs)
    parts = list_answer_parts(spec, reference)
    names = name_outputs(parts, inputs)
    for part, expected, after_nudge in zip(parts, wanted, nudged, strict=True):
        tolerance = NETWORK_TOLERANCE if forest is None else TREE_TOLERANCE
        allowed = tolerance * _find_largest(expected) + LAST_BITS * _find_largest(after_nudge - expected)
        # The last of an answer's arrays has its probabilities or numbers.
        values = outputs[names[part.prefix + part.contents[-1]]]
        _compare(values, expected, allowed)
        if CLASSES in part.contents:
            # The classes have to follow from the graph's own probabilities. The reference's might be just across a
            # threshold.
            classes = np.array(part.labels, object)[decide_classes(values, part.thresholds)]
            if (outputs[names[part.prefix + CLASSES]] != classes)[np.isfinite(values).all(-1)].any():
                raise ProgramInvalid(f"{keys.ONNX_FILE} is not written, because it would choose other classes")


def _find_largest(numbers: Array) -> float:
    """Return the largest magnitude among the finite numbers."""
    return float(np.abs(numbers[np.isfinite(numbers)]).max(initial=0))


def _encode_inputs(columns: Columns, inputs: Mapping[str, Array]) -> Array:
    """Return the examples that a prediction makes of a graph's inputs."""
    missing = {text.lower() for text in columns.missing}
    parts = []
    for column_input in list_inputs(columns):
        cells = inputs[column_input.name]
        # The inputs for dates and texts are encoded already. Numbers and categories go through a table of one column,
        # in which `alone` reads each row without regard to the others, as a prediction does.
        if not column_input.is_encoded:
            table = Table("made-up rows", "", (column_input.name,), [cells], np.arange(len(cells)), missing=missing)
            cells = Columns(column_input.column).encode(table, [0], alone=True)
        parts.append(cells)
    return np.hstack(parts)[:, order_numbers(list_inputs(columns))]


def _make_up_examples(columns: Columns, spec: TaskSpec, forest: Forest | None) -> Array:
    """Return encoded rows with gaps and unknown categories.

    For trees, many numbers are at a threshold or just above it.
    """
    rng = np.random.default_rng(SEED)
    rows = ROWS_WITH_TOKENS if columns.tokenizer else ROWS
    x = rng.normal(columns.means, np.sqrt(columns.variances), (rows, columns.width))
    x = x.clip(-MAX_FLOAT, MAX_FLOAT).astype(np.float32)
    if forest is not None:
        for index, feature in enumerate(list_features(spec)):
            # `MAX_FLOAT` is the threshold of nodes that do not compare a number, such as leaves.
            thresholds = forest.threshold[(forest.feature == index) & (forest.threshold < MAX_FLOAT)]
            if len(thresholds):
                above = np.nextafter(thresholds, np.inf)
                above[np.abs(above) < MIN_NORMAL] = MIN_NORMAL  # LiteRT may read a subnormal number as 0
                candidates = np.concatenate([thresholds, above])
                x[::2, feature.input] = rng.choice(candidates, len(x[::2]))
    for column_input in list_inputs(columns):
        _shape_column(rng, column_input, x[:, column_input.begin : column_input.begin + column_input.width], columns)
        if length := len(column_input.tokens):
            is_token = np.arange(length) <= rng.integers(length, size=(rows, 1))
            x[:, column_input.tokens] = np.where(is_token, rng.integers(TOKEN_IDS, size=is_token.shape), NO_TOKEN)
    return x


def _shape_column(rng: np.random.Generator, wanted: ColumnInput, numbers: Array, columns: Columns) -> None:
    """Change a column's random `numbers` [rows, width] in place, into ones that its encoding can give."""
    column = wanted.column
    if isinstance(column, Category):
        # Each row is one-hot. The draw -1 sets no input, which stands for an unknown category.
        numbers[:] = rng.integers(-1, wanted.width, len(numbers))[:, None] == np.arange(wanted.width)
        return
    if isinstance(column, Text):
        # A text's words are hashed into buckets. A few of these are set, and scaled to a vector of about length 1.
        numbers[:] = (rng.random(numbers.shape) < WORD_SHARE) / np.sqrt(WORD_SHARE * wanted.width)
    is_gap = rng.random(len(numbers)) < GAP_SHARE
    if isinstance(column, Number) and column.mean is None:  # it takes no gaps
        is_gap[:] = False
    numbers[is_gap] = columns.means[wanted.begin : wanted.begin + wanted.width]
    # Such a column's last number marks its gaps.
    if column.gaps:
        numbers[:, -1] = is_gap


def _run_reference(reference: FrozenModel, x: Array) -> Array:
    """Return the output of `model.tflite` for each encoded row, before any final softmax or sigmoid."""
    output = reference.output(LOGITS)
    return np.stack([reference.run(example, output) for example in x])


def _run(body: bytes, inputs: Mapping[str, Array]) -> dict[str, Any]:
    """Return a graph's outputs by name."""
    onnxruntime = load_onnx_runtime()
    options = onnxruntime.SessionOptions()
    # Failures are reported by the error below, so ONNX Runtime need not print them.
    options.log_severity_level = FATAL_LOG_LEVEL
    options.intra_op_num_threads = 1
    try:
        session = onnxruntime.InferenceSession(body, options)
        return dict(zip((one.name for one in session.get_outputs()), session.run(None, inputs), strict=True))
    except Exception as error:  # ONNX Runtime's errors have no common class
        raise ProgramInvalid(f"{keys.ONNX_FILE} is not written, because it would not run: {error}") from error


def _compare(actual: Array, wanted: Array, allowed: float) -> None:
    """Raise `ProgramInvalid` if an answer differs by more than is `allowed`, where the model has a finite one."""
    if actual.shape != wanted.shape:
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} is not written, because it answers a row with {[*actual.shape[1:]]} numbers: "
            f"expected {[*wanted.shape[1:]]}"
        )
    differs = np.isfinite(wanted) & ~(np.abs(actual - wanted) <= allowed)
    if differs.any():
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} is not written, because it differs from {keys.MODEL_FILE}: for a made-up row it gives "
            f"{actual[differs][0]:.7g} instead of {wanted[differs][0]:.7g}"
        )
