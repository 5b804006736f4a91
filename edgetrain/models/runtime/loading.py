"""Load a training program into LiteRT, and check it against its `task.json`.

A training program is a LiteRT file with several functions, its *signatures*, which `signatures.py` describes. It
arrives as a download, so its tensors are checked before any step relies on their shapes.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from edgetrain.contracts import TaskSpec
from edgetrain.errors import ProgramInvalid
from edgetrain.models.detection.centres import BOX_NUMBERS
from edgetrain.models.runtime import signatures
from edgetrain.models.runtime.interpreters import Interpreters
from edgetrain.models.runtime.metrics.task_metrics import is_single_logit


def load(program: bytes, threads: int = 1) -> Interpreters:
    """Return LiteRT's interpreters with a program, at most one for each thread.

    Raises:
        ProgramInvalid: the bytes are not a program.
    """
    from ai_edge_litert.interpreter import Interpreter

    try:
        # Each interpreter copies the program's constants, so `Interpreters` is given their `size` in bytes.
        return Interpreters(partial(Interpreter, model_content=program, num_threads=1), threads, size=len(program))
    except (ValueError, RuntimeError) as error:
        raise ProgramInvalid(f"{len(program)} bytes are not a program that LiteRT can load: {error}") from error


def check_signatures(interpreter: Any, spec: TaskSpec) -> tuple[int, tuple[int, ...]]:
    """Check the signatures against `spec`. Return `infer`'s batch size and the shape of one example's output."""
    present = sorted(interpreter.get_signature_list())
    # Four signatures are optional. They serve a task's own metrics, frozen first layers, constraints on weights, and
    # sequences with padding.
    measuring = [signatures.MEASURE] if spec.own_metrics else []
    features = [signatures.INFER_FEATURES] if spec.features else []
    projection = [signatures.PROJECT] if spec.constrained else []
    padding = [signatures.UNMASKED] if spec.masked else []
    # In alphabetical order, like `present`.
    expected = [signatures.GRADIENTS, signatures.INFER, *features, *measuring, *projection, signatures.TRAIN, *padding]
    if present != expected:
        raise ProgramInvalid(f"the program has the signatures {present}: expected {expected}")
    for name in (signatures.GRADIENTS, signatures.TRAIN):
        runner = interpreter.get_signature_runner(name)
        signatures.check_tensors(f"arguments of {name}", runner.get_input_details(), signatures.step_inputs(spec))
        signatures.check_tensors(f"results of {name}", runner.get_output_details(), signatures.step_outputs(spec, name))
    if spec.features:
        runner = interpreter.get_signature_runner(signatures.INFER_FEATURES)
        taken = signatures.features_inputs(spec, spec.features_batch)
        returned = [signatures.features_output(spec)]
        signatures.check_tensors("arguments of infer_features", runner.get_input_details(), taken)
        signatures.check_tensors("results of infer_features", runner.get_output_details(), returned)
    if spec.constrained:
        runner = interpreter.get_signature_runner(signatures.PROJECT)
        tensors = signatures.constrained_tensors(spec)
        signatures.check_tensors("arguments of project", runner.get_input_details(), tensors)
        signatures.check_tensors("results of project", runner.get_output_details(), tensors)
    runner = interpreter.get_signature_runner(signatures.INFER)
    inputs = runner.get_input_details()
    outputs = runner.get_output_details()
    batch = _extent(inputs.get(signatures.X), 0)
    signatures.check_tensors("arguments of infer", inputs, signatures.infer_inputs(spec, batch))
    # Without the output `logits`, the answer has no numbers, so a task with labels is refused below.
    answer: tuple[int, ...] = (0,)
    if signatures.LOGITS in outputs:
        answer = tuple(int(extent) for extent in outputs[signatures.LOGITS]["shape"][1:])
    classes = classes_of(spec, answer)
    if spec.labels and classes != len(spec.labels):
        raise ProgramInvalid(f"the program has {classes} classes, but task.json has {len(spec.labels)}")
    return batch, answer


def classes_of(spec: TaskSpec, answer: Sequence[int]) -> int:
    """Return how many labels a network with this output shape has: a single logit distinguishes two classes."""
    if is_single_logit(spec.kind, len(spec.labels), answer[-1]):
        return len(spec.labels)
    # The last axis of a detector's answer has a box after the logits of the classes.
    return answer[-1] - (BOX_NUMBERS if spec.kind == "detection" else 0)


def _extent(detail: Mapping[str, Any] | None, axis: int) -> int:
    """Return the extent of a tensor along `axis`, or 0 if there is none, which matches nothing."""
    return int(detail["shape"][axis]) if detail is not None and len(detail["shape"]) else 0
