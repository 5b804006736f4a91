"""Read and export a model that is a forest: boosted trees, or a regression, which is a linear part without splits."""

from collections.abc import Callable
from typing import cast

import numpy as np

from edgetrain.common.array_types import Float32
from edgetrain.contracts import TaskSpec
from edgetrain.federated.learners.base import Model, StandaloneLearner
from edgetrain.federated.learners.trees import quantiles
from edgetrain.federated.learners.trees.features import encode_features, list_features
from edgetrain.federated.learners.trees.forest import Forest
from edgetrain.federated.learners.trees.kernels import Kernels
from edgetrain.federated.learners.trees.objective import Objective


class ForestLearner(StandaloneLearner):
    """A learner whose model has the tensors of a `Forest` over the `features` of the task's columns."""

    #: A host that has the engine in C replaces this.
    kernels: type[Kernels] = Kernels

    def __init__(self, spec: TaskSpec) -> None:
        self.features = list_features(spec)
        self.objective = Objective(spec)
        self._inputs = spec.x.size
        self._last_read: tuple[Model, dict[object, object]] = {}, {}
        self._is_category = np.array([one.categories > 0 for one in self.features])

    def read_forest(self, model: Model) -> Forest:
        """Return a model's forest, after checking its tensors (`Forest.read`)."""
        return self._read_once(model, Forest, lambda: Forest.read(model, self.features, self.objective.outputs))

    def _read_once[Part](self, model: Model, key: object, read: Callable[[], Part]) -> Part:
        """Return the part of a model that `read` gives and `key` names.

        All clients of a round have the same model, so its parts are cached for as long as the tensors are the same
        objects.
        """
        last, parts = self._last_read
        if last.keys() != model.keys() or any(last[name] is not model[name] for name in last):
            parts = {}
            self._last_read = dict(model), parts
        if key not in parts:
            parts[key] = read()
        return cast("Part", parts[key])

    def export(self, model: Model) -> bytes:
        """Return the forest as a `model.tflite`."""
        from edgetrain.federated.learners.trees.export import export_forest  # here, because CloseRound has no LiteRT

        return export_forest(self.read_forest(model), self.features, self._inputs, self.objective)

    def encode_as_exported(self, x: Float32) -> Float32:
        """Return [examples, features] as `model.tflite` reads them: LiteRT has no subnormal numbers."""
        return encode_features(self.features, x * (np.abs(x) >= quantiles.MIN_NORMAL))

    def imitate_export(self, model: Model) -> Callable[[Float32], Float32]:
        """Return a function like `infer` that rounds as `model.tflite` does: in float32, and with the bias last."""
        forest = self.read_forest(model)
        kernels = self.kernels(forest, self._is_category)

        def infer(x: Float32) -> Float32:
            values = self.encode_as_exported(x)
            scores = np.zeros((len(x), len(forest.bias)), np.float32)
            for leaves in kernels.walk(forest.roots, values, np.zeros(scores.shape)):
                scores += forest.value.take(leaves, 0)
            if forest.linear is not None:
                forest.linear.add_scores(values, scores)
            scores += forest.bias
            return self.objective.answer(scores)

        return infer
