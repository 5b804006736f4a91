"""Answer many rows of a table at once, with exactly the numbers that `model.tflite` gives for each single row.

Batches are faster, but might round differently, or might not work for a model. So a sample of each call's rows is
compared with the model's own answers. After any difference or error, the caller goes back to one row at a time.

`spec.is_standalone` means that the model is a learner's own, such as a forest, and not a network. A forest's batches
are computed from its weights, by code that imitates the exported file.
"""

import logging
from collections.abc import Callable
from functools import cached_property, partial
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain import keys
from edgetrain.common.array_types import Array
from edgetrain.common.quiet import quiet
from edgetrain.contracts import TaskSpec
from edgetrain.errors import EdgetrainError
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.models.runtime.padding import measure_lengths, set_batch

#: Fewer rows do not repay the preparation.
MIN_ROWS: Final = 1000
#: How many rows of each call are compared with the model's own answers.
CHECKED_ROWS: Final = 32
#: The rows in one batch, for a network and for a forest.
NETWORK_ROWS: Final = 256
FOREST_ROWS: Final = 2048
#: For a sentence encoder, whose rows take much longer: the fewest rows, those in a batch, and those that are compared.
MIN_TEXTS: Final = 64
TEXT_ROWS: Final = 8
CHECKED_TEXTS: Final = 4

logger = logging.getLogger(__name__)


class RowBatches:
    """The `output` of a table's `model`, whose version is in `folder`. Trees need their `weights.safetensors` there."""

    def __init__(self, folder: Path, spec: TaskSpec, model: FrozenModel, output: str) -> None:
        self._folder = folder
        self._spec = spec
        self._model = model
        self._output = output
        self._is_usable = True

    def run(self, x: Array) -> Array | None:
        """Return the outputs for all rows, or None if the caller has to ask the model for each."""
        has_texts = self._model.cuts_padding
        if len(x) < (MIN_TEXTS if has_texts else MIN_ROWS) or not self._is_usable:
            return None
        try:
            with quiet():  # LiteRT prints why it cannot change a shape
                outputs = self._run_texts(x) if has_texts else self._run_rows(x)
            checked = np.linspace(0, len(x) - 1, CHECKED_TEXTS if has_texts else CHECKED_ROWS).astype(int)
            single = [self._model.run(x[row], self._output) for row in checked]
            self._is_usable = len(outputs) == len(x) and np.array_equal(outputs[checked], single)
        except (OSError, ValueError, RuntimeError, EdgetrainError) as error:
            # No error is lost: a faulty row fails again when the caller runs it singly, and the error then names it.
            logger.info("The model answers row by row: %s", error)
            self._is_usable = False
        return outputs if self._is_usable else None

    def _run_rows(self, x: Array) -> Array:
        size = FOREST_ROWS if self._spec.is_standalone else NETWORK_ROWS
        return np.concatenate([self._run_batch(x[begin : begin + size]) for begin in range(0, len(x), size)])

    def _run_texts(self, x: Array) -> Array:
        """Answer texts of similar length together, because each takes as long as the longest of its batch."""
        order = measure_lengths(x).argsort()
        # The shortest is repeated to fill the batches.
        spare = -len(x) % TEXT_ROWS
        batches = np.pad(order, (spare, 0), "edge").reshape(-1, TEXT_ROWS)
        return np.concatenate([self._run_batch(x[rows]) for rows in batches])[spare + order.argsort()]

    @cached_property
    def _run_batch(self) -> Callable[[Array], Array]:
        """The function that answers a batch: a second interpreter for a network, and the learner for trees."""
        if not self._spec.is_standalone:
            file = self._folder / keys.MODEL_FILE
            model = FrozenModel(set_batch(file.read_bytes(), TEXT_ROWS) if self._model.cuts_padding else file)
            return partial(model.run_batch, output=self._output)
        from edgetrain.federated.learners.trees.serving import ForestLearner
        from edgetrain.federated.weights import decode
        from edgetrain.models.runtime.learners import load_learner

        if not isinstance(learner := load_learner(self._spec), ForestLearner):
            # This is a `RuntimeError`, so `run` catches it and returns None.
            raise NotImplementedError("only networks and trees take batches")
        return learner.imitate_export(decode((self._folder / keys.WEIGHTS_FILE).read_bytes()))
