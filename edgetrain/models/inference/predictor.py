"""The predictor: a published version that answers raw input, which it encodes as its training did.

Endpoints, devices and `edgetrain predict` all use this class. A prediction has four steps:

1. The `encoder` of the model's kind of input turns rows, images or recordings into batches of examples.
2. The model runs: `model.tflite` under LiteRT, or `model.onnx` if the task has its own trainer.
3. Its raw outputs become probabilities, numbers or detections (`answers.py`).
4. The `monitor` notes input that is far outside the training data, and counts histograms if asked to.

A *trainer* is a task's own training code, whose versions are exported as ONNX. A predictor's `interface` describes the
version's input and answers, such as the shape of an example and the labels. An *instance* is one item of the caller's
input. A *recording*, a log or a sound, is cut into *windows*, so one instance may give many examples.
"""

import math
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Final

import numpy as np
from pydantic import ValidationError

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import Words
from edgetrain.contracts import Contract, TaskSpec
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.predictions import ModelInterface, OnnxSpec
from edgetrain.errors import DataInvalid, InputInvalid, ModelDiverged, ProgramInvalid
from edgetrain.inputs.declarations import (
    find_served_kind,
)
from edgetrain.inputs.encoders import EncodedInputs, InputEncoder, Inputs
from edgetrain.inputs.images.spec import IMAGES
from edgetrain.inputs.refusals import name_request_option
from edgetrain.inputs.tables.examples import Form
from edgetrain.models.inference.answers import Answers, collect_detections, convert_outputs, join_answers
from edgetrain.models.inference.counting import MeasuredExamples, Monitor
from edgetrain.models.inference.interfaces import add_served_columns, describe_interface, describe_onnx_interface
from edgetrain.models.inference.onnx_detector import OnnxDetector
from edgetrain.models.inference.onnx_model import OnnxModel
from edgetrain.models.inference.recordings import RecordingEncoder
from edgetrain.models.runtime.detector import Detector
from edgetrain.models.runtime.frozen_model import LOGITS, FrozenModel
from edgetrain.models.runtime.row_batches import RowBatches
from edgetrain.notes import describe_fault

#: If an input has a number above this, an answer that is not finite is blamed on the input, not on the model.
MAX_PLAUSIBLE_INPUT: Final = 1e15


class Predictor:
    """A loaded version of any task's model. Not thread-safe.

    `detector` is set if the model finds objects, and `form` describes its columns if it takes rows.
    Except for a detector, `output` names the model's output that has the answers.
    """

    def __init__(
        self, folder: Path, threads: int = 1, delegate: str | None = None, *, in_batches: bool = False
    ) -> None:
        """Load a version.

        Args:
            folder: has `model.tflite` with `detector.json` or `task.json`; for a trainer's version, `model.onnx` with
                `onnx.json` and `task.json`.
            threads: how many threads the model may use.
            delegate: a LiteRT delegate that runs `model.tflite` on an accelerator.
            in_batches: whether a table's model answers many rows at once. The folder must then exist for as long as the
                predictor is used.

        Raises:
            ProgramInvalid: a file is missing or invalid; the message names it.
        """
        self.form: Form | None = None
        #: The version's `task.json`, unless it has a `detector.json`.
        self.spec: TaskSpec | None = None
        #: The column from which training reads the classes of a table.
        self.label_column: str = "label"
        self.model: FrozenModel | OnnxModel
        #: The version's `onnx.json`, if a trainer has made it.
        self._onnx: OnnxSpec | None = None
        #: With `in_batches`: runs a table's `model.tflite` on many rows at once.
        self._batches: RowBatches | None = None
        self.detector: Detector | OnnxDetector | None = None
        #: The histograms and ranges of the version's test examples, if it has any.
        self.reference: Reference | None = None
        if (folder / keys.REFERENCE_FILE).exists():
            self.reference = _read_spec(folder / keys.REFERENCE_FILE, Reference)
        # There are three kinds of version: a detector with its own description, any other `model.tflite`, and a
        # trainer's `model.onnx`.
        if (folder / keys.DETECTOR_FILE).exists():
            self.detector = detector = Detector(folder, threads, delegate)
            self.interface = describe_interface(detector.spec)
            self.model = detector.model
            return
        self.spec = spec = _read_spec(folder / keys.SPEC_FILE, TaskSpec)
        self.label_column = spec.input_spec.label_column or self.label_column
        if spec.kind == "detection" and spec.trainer is None:
            raise ProgramInvalid(f"{folder / keys.DETECTOR_FILE} does not exist: expected a detector's description")
        if spec.trainer is None:
            self.model = FrozenModel(folder / keys.MODEL_FILE, threads, in_place=spec.is_standalone, delegate=delegate)
            self.interface = describe_interface(spec)
            self.output = self.model.output(LOGITS)
            if math.prod(self.model.shape) != spec.x.size:
                raise ProgramInvalid(
                    f"{keys.MODEL_FILE} takes {[*self.model.shape]} numbers: expected {[*spec.x.shape]}, "
                    f"as {keys.SPEC_FILE} says"
                )
        elif delegate is not None:
            raise ProgramInvalid(f"a delegate runs {keys.MODEL_FILE}, which a trainer's version lacks: leave it out")
        else:
            self._onnx = _read_spec(folder / keys.ONNX_SPEC_FILE, OnnxSpec)
            spec = add_served_columns(spec, self._onnx)
            self.interface = describe_onnx_interface(spec, self._onnx)
            self.output = self._onnx.output
            self.model = load_onnx(folder / keys.ONNX_FILE, self._onnx, threads)
            self.detector = self.model if isinstance(self.model, OnnxDetector) else None
        if spec.input_spec.columns is not None:
            # The second result, the columns, is not needed here.
            self.form = Form.from_spec(spec)[0]
            if in_batches and isinstance(self.model, FrozenModel):
                self._batches = RowBatches(folder, spec, self.model, self.output)

    def predict(
        self,
        inputs: Inputs,
        *,
        min_score: float | None = None,
        max_detections: int | None = None,
        words: Words = name_request_option,
        count: bool = False,
    ) -> Answers:
        """Return the answers for a table's rows, an array of examples, images, or the windows of recordings.

        Args:
            inputs: the raw input, as the functions in `reading.py` return it.
            min_score: overrides a detector's score threshold.
            max_detections: overrides how many objects a detector reports for an image.
            words: spells the name of a table-reading option in error messages.
            count: whether the answers get their `counts`, the histograms for monitoring. A detector's are counted at
                its own threshold, whatever the caller has chosen.

        Raises:
            InputInvalid: the model does not take such input, or an instance is invalid.
            ModelDiverged: the model returned numbers that are not finite.
            ProgramInvalid: its output does not fit its task.
        """
        if self.detector is None and (min_score, max_detections) != (None, None):
            raise InputInvalid(f"min_score and max_detections are for detectors, and {self.interface.task} is not one")
        batches = self.encoder.encode(inputs, words)
        return join_answers([self.answer_examples(batch, min_score, max_detections, count=count) for batch in batches])

    def detect_objects(
        self, rgb: Array, min_score: float | None, max_detections: int | None, *, count: bool
    ) -> Answers:
        """Return a detector's answers for a decoded image [height, width, 3] of any size.

        The image is scaled to the model's input, as `Detector.detect` does. The other arguments are those of `predict`.
        """
        from edgetrain.inputs.images.decoding import resize  # imports Pillow, which takes time

        examples = EncodedInputs(resize(rgb, *self.interface.shape[:2])[None])
        return self.answer_examples(examples, min_score, max_detections, count=count)

    @cached_property
    def encoder(self) -> InputEncoder:
        """The reader and encoder of the model's input."""
        return open_encoder(self.interface, self.form)

    @cached_property
    def monitor(self) -> Monitor:
        """The monitor that finds outliers in the model's input, and counts its histograms."""
        return Monitor(self.interface, self.form.columns if self.form else None, self.reference)

    def answer_examples(
        self,
        examples: EncodedInputs,
        min_score: float | None = None,
        max_detections: int | None = None,
        *,
        count: bool = False,
    ) -> Answers:
        """Run the model on a batch from the `encoder`. Its arguments and errors are those of `predict`."""
        monitor = self.monitor
        detector = self.detector
        # The monitor *measures* each example: it computes the values that it watches, such as an image's brightness.
        # That takes time, so it is skipped unless histograms are wanted, or the monitor has *fences*, the bounds beyond
        # which a value is an outlier.
        if not (count or monitor.has_fences):
            return self._run_model(examples, min_score, max_detections)
        measured = MeasuredExamples(monitor.meter, examples.x)
        # Examples that are not an array are decoded on access. The model reads them through `measured`, so that each is
        # decoded only once.
        if not isinstance(examples.x, np.ndarray):
            examples = replace(examples, x=measured)
        # The caller gets `answers`, and the histograms count `counted_answers`. They differ only for a detector with
        # the caller's own limits, because histograms are always counted at the detector's threshold.
        if detector is None or not count or (min_score, max_detections) == (None, None):
            answers = counted_answers = self._run_model(examples, min_score, max_detections)
        else:
            # A box never suppresses one with a higher score. So one search, with the lower threshold and room for
            # enough boxes, can be filtered for both.
            callers_score = detector.min_score if min_score is None else min_score
            callers_limit = max_detections or detector.max_detections
            most = max(callers_limit, detector.max_detections)
            found = self._run_model(examples, min(callers_score, detector.min_score), most)
            answers = found.narrow_detections(callers_score, callers_limit)
            counted_answers = found.narrow_detections(detector.min_score, detector.max_detections)
        values = measured.collect_values()
        if outliers := monitor.find_outliers(values, examples.name_row):
            answers = answers.note_outliers(outliers)
        if not count:
            return answers
        # `remove_level` turns a forecast into its relative step from the last reading, and changes no other answer.
        return replace(answers, counts=monitor.count(values, monitor.meter.remove_level(counted_answers, examples.x)))

    def _run_model(self, examples: EncodedInputs, min_score: float | None, max_detections: int | None) -> Answers:
        """Return the answers for a batch, without the monitor's notes and counts."""
        if self.detector is None:
            # The answers get the encoder's notes, and each example's origin: its line, its times, and its recording.
            answers = replace(self._compute_answers(examples), notes=examples.notes, lines=examples.lines)
            return replace(answers, spans=examples.spans, instances=examples.instances)
        most = max_detections or self.detector.max_detections
        # One object more than the limit shows whether the answer is cut.
        found = tuple(
            self.detector.detect(examples.x[row], min_score=min_score, max_detections=most + 1)
            for row in range(len(examples.x))
        )
        return collect_detections(self.interface, found, most=most)

    def largest_tensor(self) -> int:
        """Return the bytes of the model's largest intermediate result, or of a larger weight."""
        if isinstance(self.model, FrozenModel):
            return self.model.largest_tensor()
        return 0 if self._onnx is None else self._onnx.largest_tensor

    def _compute_outputs(self, examples: EncodedInputs) -> Array:
        """Return the model's raw outputs: from batches if these can be used, and otherwise one example at a time."""
        x = examples.x
        outputs = []
        if self._batches is not None and isinstance(x, np.ndarray) and (together := self._batches.run(x)) is not None:
            return together
        for row in range(len(x)):
            try:
                outputs.append(self.model.run(x[row], self.output))
            except DataInvalid as error:
                raise InputInvalid(describe_fault(examples.name_row(row), f": {error}")) from error
        return np.stack(outputs)

    def _compute_answers(self, examples: EncodedInputs) -> Answers:
        """Run a model that is not a detector, and convert its outputs into probabilities or predicted numbers."""
        interface = self.interface
        onnx = self._onnx
        x = examples.x
        raw = self._compute_outputs(examples)
        # The graph has its classes before its steps or pixels, as PyTorch does, and answers have them last.
        if onnx and onnx.classes_first:
            raw = np.moveaxis(raw, 1, -1)
        # [examples, *steps, outputs]. `steps` is empty unless each step or pixel of an example gets its own answer.
        raw = raw.reshape(len(x), *interface.steps, -1)
        is_finite = np.isfinite(raw).reshape(len(x), -1).all(1)
        if not is_finite.all():
            # The first example whose answer is not finite.
            row = int(is_finite.argmin())
            if np.abs(x[row]).max() > MAX_PLAUSIBLE_INPUT:
                fault = " has a number that is too large for the model"
                raise InputInvalid(describe_fault(examples.name_row(row), fault))
            raise ModelDiverged(f"the model's answer for {examples.name_row(row)} is not finite")
        values = convert_outputs(interface, raw, are_probabilities=bool(onnx and onnx.are_probabilities))
        if interface.labels and values.shape[-1] != len(interface.labels):
            raise ProgramInvalid(f"the model answers with {raw.shape[-1]} numbers: expected {len(interface.labels)}")
        return Answers(interface, values)


def load_onnx(model: Path | bytes, described: OnnxSpec, threads: int = 1) -> OnnxModel:
    """Load the ONNX model that a trainer exported, as its `onnx.json` describes it. Raises as `OnnxModel` does.

    The result is an `OnnxDetector` if the description has a score threshold (`min_score`),
    and a plain `OnnxModel` otherwise.
    """
    shape = described.interface.shape
    labels = described.interface.labels
    if described.min_score is None:
        return OnnxModel(model, threads, shape=shape, image=described.image, text=described.text)
    return OnnxDetector(
        model, threads, shape=shape, image=described.image, labels=labels, min_score=described.min_score
    )


def open_encoder(interface: ModelInterface, form: Form | None = None) -> InputEncoder:
    """Return the reader and encoder of a model's kind of input.

    `form` describes the task's columns, if it takes rows.
    """
    # `ink` has the pixel values of paper and of ink. Only the task `digits` sets it: its model is trained on arrays,
    # but also takes images.
    kind = find_served_kind(interface) if interface.ink is None else IMAGES
    if kind.has_recordings:
        # This encoder imports its decoder with the first file, because functions that only run a self-test lack it.
        return RecordingEncoder(interface, form)
    encoder: type[InputEncoder] = kind.load_module("encode").Encoder
    return encoder(interface, form)


def _read_spec[Spec: Contract](file: Path, kind: type[Spec]) -> Spec:
    """Read a model's description from a JSON file, or raise `ProgramInvalid` if it is unreadable or invalid."""
    try:
        return kind.model_validate_json(file.read_bytes())
    except OSError as error:
        raise ProgramInvalid(f"{file} cannot be read: {error.strerror}: expected a model's description") from error
    except ValidationError as error:
        raise ProgramInvalid(f"{file} is damaged, or of a later version: download the model again") from error
