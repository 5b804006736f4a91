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

#: Fewer rows do not repay the preparation.
MIN_ROWS: Final = 1000
#: How many rows of each call are compared with the model's own answers.
CHECKED_ROWS: Final = 32
#: The rows in one batch, for a network and for a forest.
NETWORK_ROWS: Final = 256
FOREST_ROWS: Final = 2048

logger = logging.getLogger(__name__)


class RowBatches:
    """The `output` of a table's `model`, whose version is in `folder`. Trees need their `weights.safetensors` there."""

    def __init__(self, folder: Path, spec: TaskSpec, model: FrozenModel, output: str) -> None:
        self._folder = folder
        self._spec = spec
        self._model = model
        self._output = output
        # In a batch, each text would take as long as the longest.
        self._is_usable = not model.cuts_padding

    def run(self, x: Array) -> Array | None:
        """Return the outputs for all rows, or None if the caller has to ask the model for each."""
        if len(x) < MIN_ROWS or not self._is_usable:
            return None
        size = FOREST_ROWS if self._spec.is_standalone else NETWORK_ROWS
        try:
            with quiet():  # LiteRT prints why it cannot change a shape
                outputs = np.concatenate([self._run_batch(x[begin : begin + size]) for begin in range(0, len(x), size)])
            checked = np.linspace(0, len(x) - 1, CHECKED_ROWS).astype(int)
            single = [self._model.run(x[row], self._output) for row in checked]
            self._is_usable = len(outputs) == len(x) and np.array_equal(outputs[checked], single)
        except (OSError, ValueError, RuntimeError, EdgetrainError) as error:
            # No error is lost: a faulty row fails again when the caller runs it singly, and the error then names it.
            logger.info("The model answers row by row: %s", error)
            self._is_usable = False
        return outputs if self._is_usable else None

    @cached_property
    def _run_batch(self) -> Callable[[Array], Array]:
        """The function that answers a batch: a second interpreter for a network, and the learner for trees."""
        if not self._spec.is_standalone:
            return partial(FrozenModel(self._folder / keys.MODEL_FILE).run_batch, output=self._output)
        from edgetrain.federated.learners.trees.serving import ForestLearner
        from edgetrain.federated.weights import decode
        from edgetrain.models.runtime.learners import load_learner

        if not isinstance(learner := load_learner(self._spec), ForestLearner):
            # This is a `RuntimeError`, so `run` catches it and returns None.
            raise NotImplementedError("only networks and trees take batches")
        return learner.imitate_export(decode((self._folder / keys.WEIGHTS_FILE).read_bytes()))
