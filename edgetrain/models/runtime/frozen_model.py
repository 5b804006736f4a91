"""Run a version's `model.tflite` under LiteRT.

The file is *frozen*: its weights are constants, so it can only infer. Besides the Keras model's output, it may have the
output `logits`. A quantised file takes and returns integers, which `FrozenModel` converts from and to floats.
"""

import ctypes
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.errors import DataInvalid, ProgramInvalid
from edgetrain.models.runtime.padding import cut_padding, has_open_length

#: The output before a final softmax or sigmoid.
LOGITS: Final = "logits"
#: The function that the library of a LiteRT delegate has.
DELEGATE_ENTRY: Final = "tflite_plugin_create_delegate"
UNKNOWN_ID: Final = (
    "an example has an id that the model's Embedding has no row for: expected ids from 0 to its input_dim - 1"
)


@contextmanager
def known_causes() -> Iterator[None]:
    """Convert LiteRT's errors that the examples cause into `DataInvalid`."""
    try:
        yield
    except RuntimeError as error:
        # An Embedding looks its ids up with LiteRT's operator GATHER, which fails for one that is out of range.
        if "gather" not in str(error).lower():
            raise
        raise DataInvalid(UNKNOWN_ID) from error


class FrozenModel:
    """A loaded `model.tflite`, of float32 or of integers. Not thread-safe.

    `shape` is that of an example, and `outputs` has the index of each output.
    """

    def __init__(
        self, model: Path | bytes, threads: int = 1, *, in_place: bool = False, delegate: str | None = None
    ) -> None:
        """Load a file or its bytes. LiteRT maps a file into memory, so several models of one file share it.

        With `in_place` it makes no faster copy of the weights. Trees need that, because the kernels for such a copy
        would add their leaves in an order that depends on the processor.
        `delegate` is the library of a LiteRT delegate, which runs it on an accelerator.

        Raises:
            ProgramInvalid: it is missing or is not a model, or the delegate cannot be loaded.
        """
        from ai_edge_litert.interpreter import Interpreter, OpResolverType

        name = model if isinstance(model, Path) else keys.MODEL_FILE
        if isinstance(model, Path) and not model.is_file():
            raise ProgramInvalid(f"{model} does not exist: expected a published model")
        source = {"model_path": str(model)} if isinstance(model, Path) else {"model_content": model}
        # LiteRT's default delegate, XNNPACK, is what makes the faster copy of the weights.
        kernels = OpResolverType.BUILTIN_WITHOUT_DEFAULT_DELEGATES if in_place else OpResolverType.AUTO
        delegates = None if delegate is None else [_loaded_delegate(delegate)]
        try:
            self.interpreter: Any = Interpreter(
                **source, num_threads=threads, experimental_op_resolver_type=kernels, experimental_delegates=delegates
            )
            self.interpreter.allocate_tensors()
        except (ValueError, RuntimeError) as error:
            raise ProgramInvalid(f"{name} is not a model that LiteRT can load: {error}") from error
        wanted = self.interpreter.get_input_details()[0]
        self._input = wanted
        #: Whether the examples end in tokens, whose padding is cut off.
        self.cuts_padding = has_open_length(wanted)
        self.shape = tuple(int(side) for side in wanted["shape"][1:])
        self.outputs: dict[str, int] = {
            detail["name"]: detail["index"] for detail in self.interpreter.get_output_details()
        }
        # Each output's scale and zero point: a level q means (q - zero) * scale. The scale is 0 without quantisation.
        self._levels = {detail["name"]: detail["quantization"] for detail in self.interpreter.get_output_details()}

    def output(self, preferred: str | None = None) -> str:
        """Return the name of the `preferred` output if the model has it, otherwise that of the Keras model's."""
        if preferred in self.outputs:
            return preferred
        return min(self.outputs, key=lambda name: name == LOGITS)  # the first that is not the logits, if there is one

    def count_numbers(self, output: str) -> int:
        """Return how many numbers an output has for one example."""
        (found,) = (one for one in self.interpreter.get_output_details() if one["name"] == output)
        return int(np.prod(found["shape"][1:]))

    def largest_tensor(self) -> int:
        """Return the bytes of the largest weight or intermediate result. A small file can have large results."""
        tensors = self.interpreter.get_tensor_details()
        return max(int(np.prod(one["shape"], dtype=np.int64) * np.dtype(one["dtype"]).itemsize) for one in tensors)

    def count_widened_weights(self) -> int:
        """Return how many weights the file has in int8, although the model computes in float32.

        LiteRT holds such weights as float32, so they take more memory than the file's size suggests.
        """
        if self._input["dtype"] != np.float32:
            return 0
        return sum(
            int(np.prod(one["shape"])) for one in self.interpreter.get_tensor_details() if one["dtype"] == np.int8
        )

    def run(self, example: Array, output: str) -> Array:
        """Return an output for one example.

        Raises:
            DataInvalid: the example has an id that an embedding lacks.
            ProgramInvalid: it is not a model for such examples.
        """
        try:
            self._set_input(self.encoded(example).reshape(1, *self.shape))
            with known_causes():
                self.interpreter.invoke()
        except (ValueError, RuntimeError) as error:
            raise ProgramInvalid(f"{keys.MODEL_FILE} is not a model of this task: {error}") from error
        return self.read(output)

    def run_batch(self, examples: Array, output: str) -> Array:
        """Return an output for each example.

        Raises LiteRT's errors if the batch size is fixed.
        """
        self._set_input(self.encoded(examples).reshape(len(examples), *self.shape))
        self.interpreter.invoke()
        return self._decode(self.interpreter.get_tensor(self.outputs[output]), output, None)

    def _set_input(self, batch: Array) -> None:
        """Give the interpreter a batch, after resizing it if the last one had another shape."""
        if self.cuts_padding:
            batch = cut_padding(batch)
        if tuple(self._input["shape"]) != batch.shape:
            self.interpreter.resize_tensor_input(self._input["index"], batch.shape)
            self._input["shape"] = batch.shape
            self.interpreter.allocate_tensors()
        self.interpreter.set_tensor(self._input["index"], batch)

    def encoded(self, values: Array) -> Array:
        """Return numbers in the type of the model's input: for a quantised one, their nearest levels."""
        scale, zero = self._input["quantization"]
        kind = self._input["dtype"]
        if not scale:
            return values.astype(np.float32, copy=False)
        levels: Array = np.clip(np.rint(values / scale) + zero, np.iinfo(kind).min, np.iinfo(kind).max).astype(kind)
        return levels

    def read(self, output: str, *, lowest: float | None = None) -> Array:
        """Return an output of the last run.

        A quantised output is converted to floats. If `lowest` is given, it replaces the output's lowest level. A
        detector needs this, because the quantised range may not reach down to the logit that means no object.
        """
        return self._decode(self.interpreter.get_tensor(self.outputs[output])[0], output, lowest)

    def _decode(self, answer: Array, output: str, lowest: float | None) -> Array:
        """Convert a quantised output to floats, as `read` describes. Any other output is returned unchanged."""
        scale, zero = self._levels[output]
        if not scale:
            return answer
        numbers: Array = (answer.astype(np.float32) - zero) * np.float32(scale)
        if lowest is not None:
            numbers[answer == np.iinfo(answer.dtype).min] = lowest
        return numbers


def _loaded_delegate(library: str) -> Any:
    from ai_edge_litert.interpreter import load_delegate

    try:
        # Check first that the library loads and has the function. If it does not, LiteRT would print a traceback.
        ctypes.CDLL(library)[DELEGATE_ENTRY]
        return load_delegate(library)
    except (OSError, AttributeError, ValueError) as error:
        raise ProgramInvalid(
            f"the delegate {library} cannot be loaded ({str(error).strip()}): "
            "expected the library of a LiteRT delegate, and its accelerator connected"
        ) from error
