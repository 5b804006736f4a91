"""Run the `model.onnx` of a trainer's version under ONNX Runtime, on one example at a time.

A trainer is a user's own training code, for example in PyTorch. Its versions have no `model.tflite`, so the predictor
uses `OnnxModel` in place of `FrozenModel`. Users export the graph themselves, so its input and output are checked here.

`FrozenModel` is the class that runs a `model.tflite`. The *graph* is the ONNX model's computation, and a *side* is the
length of one axis of its input. `onnx_detector.py` builds on this class for detectors. `ProgramInvalid` means that the
model is at fault, and `DataInvalid` that the example is.
"""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.usage_reports import disable_usage_reports
from edgetrain.contracts.columns import NO_TOKEN
from edgetrain.contracts.predictions import ImageInput, TextInput
from edgetrain.errors import DataInvalid, ProgramInvalid
from edgetrain.models.runtime.token_inputs import ATTENTION_MASK, INPUT_IDS, TOKEN_TYPE_IDS, Tokens

#: ONNX Runtime's name of each supported input type -> NumPy's type.
INPUT_TYPES: Final = {
    f"tensor({name})": np.dtype({"float": "float32", "double": "float64"}.get(name, name))
    for name in ("float", "double", "float16", "int64", "int32", "int16", "int8", "uint8", "bool")
}
#: Examples arrive as float32, which represents all integers below this one exactly.
MAX_EXACT_INTEGER: Final = 2**24
#: ONNX Runtime's log level for fatal errors only. Other messages may quote an input.
FATAL_LOG_LEVEL: Final = 4
#: Matches the model's path, or the source file and C++ function, that an error of ONNX Runtime names. They are removed,
#: because they would crowd the reason out of a device's report.
ERROR_ORIGIN: Final = re.compile(
    r"^.*?Load model from .*? failed:|\S+\.(?:cc|h):\d+ [^()]*::[^()]*\([^()]*\)(?: const)? "
)


def load_onnx_runtime() -> Any:
    """Import and return the package `onnxruntime`, with its telemetry off.

    Raises:
        ProgramInvalid: it is not installed.
    """
    disable_usage_reports()
    try:
        import onnxruntime  # noqa: TID251
    except ModuleNotFoundError as error:
        raise ProgramInvalid(f"{keys.ONNX_FILE} needs ONNX Runtime: pip install onnxruntime") from error
    return onnxruntime


class OnnxModel:
    """A loaded `model.onnx`, with the methods of `FrozenModel`.

    `shape` is that of an example, and `outputs` has the names of the outputs.
    """

    def __init__(
        self,
        model: Path | bytes,
        threads: int = 1,
        *,
        shape: tuple[int, ...] | None = None,
        image: ImageInput | None = None,
        text: TextInput | None = None,
    ) -> None:
        """Load the model, and work out how an example becomes the graph's input.

        Args:
            model: The file, or its bytes.
            threads: The threads that one operator of the graph may use.
            shape: The shape of the task's examples, if it is known. It fixes the axes that the graph leaves open.
            image: The trainer's `image_input`, if it has one. Examples are then pixels from 0 to 255 as [height, width,
                colours], which are scaled and arranged for the graph.
            text: Its `text_input`, if it has one. Examples are then token ids of this `shape`, padded with -1.

        Raises:
            ProgramInvalid: it cannot be loaded here, or does not take one array of such examples.
        """
        onnxruntime = load_onnx_runtime()
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = threads
        options.log_severity_level = FATAL_LOG_LEVEL
        try:
            self._session: Any = onnxruntime.InferenceSession(model, options, providers=["CPUExecutionProvider"])
        except Exception as error:  # ONNX Runtime's errors have no common class
            raise ProgramInvalid(f"ONNX Runtime cannot load {keys.ONNX_FILE}: {_format_on_one_line(error)}") from error
        inputs = self._session.get_inputs()
        self._types = _check_inputs(inputs, takes_text=text is not None)
        self._name = INPUT_IDS if INPUT_IDS in self._types else inputs[0].name
        self._type = self._types[self._name]
        self._image = image
        self._text = text
        self._has_colours_first = False
        if text is not None and shape is not None:
            self.shape = shape
            self._length = _find_text_length([one.shape for one in inputs], shape[0])
        elif image is None:
            self.shape = _find_example_shape(inputs[0].shape, shape)
            self._batch_shape = (1, *self.shape)
        else:
            self.shape, self._batch_shape, self._has_colours_first = _find_image_layout(
                inputs[0].shape, self._type, image, shape
            )
        self.outputs: tuple[str, ...] = tuple(one.name for one in self._session.get_outputs())

    def run(self, example: Array, output: str) -> Array:
        """Return the output with this name for one example, as float32 and without the batch axis.

        Raises:
            DataInvalid: the example has fractions in place of whole numbers, or an id that an embedding lacks.
            ProgramInvalid: the model fails, or does not answer with one array for the example.
        """
        (answer,) = self.compute_outputs(example, [output])
        if not isinstance(answer, np.ndarray) or answer.dtype.kind != "f" or answer.shape[:1] != (1,):
            found = f"{answer.dtype} {[*answer.shape]}" if isinstance(answer, np.ndarray) else type(answer).__name__
            raise ProgramInvalid(
                f"{keys.ONNX_FILE} answers one example with {output} as {found}: "
                "expected floats, with the batch as first axis"
            )
        return np.asarray(answer[0], np.float32)

    def compute_outputs(self, example: Array, names: Sequence[str]) -> list[Any]:
        """Return these outputs for one example, as the graph gives them. Raises as `run` does."""
        if self._text is None:
            inputs = {self._name: self._encode(example).reshape(self._batch_shape)}
        else:
            inputs = self._encode_tokens(example, self._text.pad_id)
        try:
            return [*self._session.run([*names], inputs)]
        except Exception as error:
            # ONNX Runtime reports an index outside a table, such as an embedding, only in these words.
            if "out of data bounds" in str(error):
                raise DataInvalid("an example has an id that the model's embedding has no row for") from error
            raise ProgramInvalid(f"{keys.ONNX_FILE} fails: {_format_on_one_line(error)}") from error

    def _encode(self, example: Array) -> Array:
        """Scale and arrange an example for the graph, and cast it to the input's type.

        Integer types accept only exact values.
        """
        if self._image is not None:
            mean = np.array(self._image.mean, np.float32)
            std = np.array(self._image.std, np.float32)
            scaled = (example.reshape(self.shape).astype(np.float32) / 255 - mean) / std
            example = np.moveaxis(scaled, -1, 0) if self._has_colours_first else scaled
        if self._type.kind != "f":
            # The input is a boolean ("b") or an integer. A value must fit that type, and be exact in float32.
            levels = (0, 1) if self._type.kind == "b" else (np.iinfo(self._type).min, np.iinfo(self._type).max)
            _check_whole(example, max(levels[0], 1 - MAX_EXACT_INTEGER), min(levels[1], MAX_EXACT_INTEGER - 1))
        with np.errstate(over="ignore"):  # a value too large for float16 becomes infinite
            return example.astype(self._type, copy=False)

    def _encode_tokens(self, example: Array, pad_id: int) -> dict[str, Array]:
        """Return the graph's inputs for the token ids of a text. A graph with an open length gets no padding."""
        # A caller may send ids in place of a text, and ONNX would count negative ones from the embedding's end.
        _check_whole(example, NO_TOKEN, MAX_EXACT_INTEGER - 1)
        tokens = Tokens.of_examples(example.reshape(1, -1), pad_id, self._length)
        arrays = {
            ATTENTION_MASK: tokens.attention_mask,
            TOKEN_TYPE_IDS: np.zeros_like(tokens.input_ids),
            self._name: tokens.input_ids,
        }
        return {name: arrays[name].astype(dtype) for name, dtype in self._types.items()}


def _check_whole(example: Array, low: int, high: int) -> None:
    """Raise `DataInvalid` unless an example has only whole numbers within these bounds."""
    if (is_wrong := (example != np.rint(example)) | (example < low) | (example > high)).any():
        position = int(is_wrong.argmax())
        raise DataInvalid(
            f"number {position} is {example.flat[position]:g}: expected a whole number from {low:,} to {high:,}"
        )


def _check_inputs(inputs: Sequence[Any], *, takes_text: bool) -> dict[str, np.dtype[Any]]:
    """Return the type of each of a graph's inputs by its name, or raise `ProgramInvalid` if they cannot be filled."""
    types = {one.name: INPUT_TYPES[one.type] for one in inputs if one.type in INPUT_TYPES}
    if takes_text:
        expected = f"{INPUT_IDS} as int64 or int32, and at most {ATTENTION_MASK} and {TOKEN_TYPE_IDS} beside them"
        # A single input has the ids, whatever its name.
        ids = inputs[0].name if len(inputs) == 1 else INPUT_IDS
        fits = ids in types and types[ids] in (np.int64, np.int32) and {*types} <= {ids, ATTENTION_MASK, TOKEN_TYPE_IDS}
    else:
        expected = "one array of numbers; export a module that computes the others from it"
        if INPUT_IDS in types:
            expected += ", or declare `text_input`"
        fits = len(types) == 1
    if not fits or len(types) != len(inputs):
        found = ", ".join(f"{one.name} as {one.type}" for one in inputs) or "nothing"
        raise ProgramInvalid(f"{keys.ONNX_FILE} takes {found}: expected {expected}")
    return types


def _find_text_length(shapes: Sequence[list[int | str | None]], most: int) -> int | None:
    """Return the number of tokens that inputs of these shapes take, or None if they leave it open.

    Raises:
        ProgramInvalid: they do not take one text with its `most` tokens.
    """
    fixed = {sides[-1] for sides in shapes if sides and isinstance(sides[-1], int)}
    are_batches = all(len(sides) == 2 and (sides[0] == 1 or not isinstance(sides[0], int)) for sides in shapes)
    if not are_batches or len(fixed) > 1 or min(fixed, default=most) < most:
        raise ProgramInvalid(
            f"{keys.ONNX_FILE} takes {' and '.join(map(str, shapes))}: expected [1, {most}] for the length in "
            "text_input, or open axes; export it with one text of that length"
        )
    return min(fixed, default=None)


def _find_example_shape(sides: list[int | str | None], wanted: tuple[int, ...] | None) -> tuple[int, ...]:
    """Return the shape of an example for a graph, or raise `ProgramInvalid` if the graph does not fit.

    Args:
        sides: the shape of the graph's input, with the batch first. A dynamic axis is a name or None.
        wanted: the shape of the task's examples, if it is known.
    """
    takes = f"{keys.ONNX_FILE} takes {sides}"
    example_sides = sides[1:]
    if not sides or (isinstance(sides[0], int) and sides[0] != 1):
        raise ProgramInvalid(
            f"{takes}: expected a batch of one or of any size as first axis; export it with one example"
        )
    fixed = tuple(side for side in example_sides if isinstance(side, int))
    if wanted is None:
        if len(fixed) != len(example_sides):
            raise ProgramInvalid(f"{takes}: expected a fixed length of each axis but the first; pad the examples")
        return fixed
    # The shapes agree in every axis that the graph fixes.
    if len(example_sides) == len(wanted) and all(
        side == size or not isinstance(side, int) for side, size in zip(example_sides, wanted, strict=True)
    ):
        return wanted
    # The shapes differ only by axes of length 1. These do not change the order of the numbers, so a reshape is enough.
    if len(fixed) == len(example_sides) and [side for side in fixed if side != 1] == [
        side for side in wanted if side != 1
    ]:
        return fixed
    raise ProgramInvalid(
        f"{takes}: expected a batch of examples {[*wanted]}, as train gets them; "
        "reshape or permute them inside the exported module, or declare `image_input` for images"
    )


def _find_image_layout(
    sides: list[int | str | None], dtype: np.dtype[Any], image: ImageInput, wanted: tuple[int, ...] | None
) -> tuple[tuple[int, ...], tuple[int, ...], bool]:
    """Return an image's shape, the shape in which the graph takes it, and whether that layout has the channels first.

    `sides` is the graph's input shape. If its dynamic axes allow both layouts, PyTorch's (channels first) is chosen.
    torchvision's detectors take an image without a batch axis.
    """
    if dtype.kind != "f":
        raise ProgramInvalid(f"{keys.ONNX_FILE} takes {dtype}: expected floats, because the file has image_input")
    height, width = image.size
    for colours in (3, 1) if wanted is None else wanted[-1:]:
        # Each possible shape of the input -> whether it has the colours first. The first that fits is chosen.
        layouts = {
            (1, colours, height, width): True,
            (1, height, width, colours): False,
            (colours, height, width): True,
        }
        for layout, is_first in layouts.items():
            fits = len(sides) == len(layout) and all(
                side == size or not isinstance(side, int) for side, size in zip(sides, layout, strict=True)
            )
            # The mean and the deviation each have one number for all colours, or one for each.
            if fits and {len(image.mean), len(image.std)} <= {1, colours}:
                return (height, width, colours), layout, is_first
    raise ProgramInvalid(
        f"{keys.ONNX_FILE} takes {sides}: expected one image of the size in image_input, such as [1, 3, {height}, "
        f"{width}], and there a mean and a std for each of its colours"
    )


def _format_on_one_line(error: Exception) -> str:
    """Return the message of an error of ONNX Runtime on one line, without its `ERROR_ORIGIN`."""
    return ERROR_ORIGIN.sub("", " ".join(str(error).split()))
