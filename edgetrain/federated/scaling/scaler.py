"""Convert examples and weights between a model's own units and the standardised ones in which a private run trains it.

The conversion is affine, so it folds into the model's first and last layers.
Every global model is stored in the model's own units, and is measured, published and served as any other.

The first rounds of such a run do not train, but measure the *estimate*, [3, scaled inputs + labels], which travels with
the global model. Its rows are the centres, the scales, and the least variances seen so far. An example's *terms* are
its contribution to the next estimate, which clients sum with noise.

A number is standardised in two steps. The model has a rough scale of its own: `layout.means` and `layout.deviations`
for inputs, and a `LabelScale` for labels. The estimate's centres and scales apply to the result of that.

The `Layout` says which numbers are scaled. `places` are their positions among the first layer's inputs. A *gap* is a
missing value in a table: `gapped` selects the scaled inputs that may have gaps, and `gap_marks` are the positions of
the inputs that flag them. *Silence* is an example whose features are all zero. `labels` counts the scaled labels, and
is 0 unless the task is a regression.
"""

from collections.abc import Iterator, Mapping
from math import sqrt
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.scaling import SCALING_ROWS, LabelScale, Scaling
from edgetrain.errors import DataInvalid
from edgetrain.federated.learners.trees.arithmetic import sum_in_order, to_float32
from edgetrain.federated.scaling.estimators import CENTRES, SCALES, ColumnEstimator, Estimator, FeatureEstimator
from edgetrain.federated.scaling.layout import find_layout

#: The labels' share of the privacy loss of the rounds that measure, if there are inputs to scale, too.
LABEL_SHARE: Final = 0.2


class Scaler:
    """A task's inputs and labels with the centres and scales of one round.

    Converted weights get the same bits on every processor.
    """

    def __init__(self, spec: TaskSpec, scaling: Scaling, estimate: Array) -> None:
        """`estimate` is the auxiliary tensor of a global model, which is zero until a round has measured it.

        Raises:
            DataInvalid: the task has no such numbers, or the estimate is invalid.
        """
        self._spec = spec
        self._layout = find_layout(spec)
        self._label = scaling.label or LabelScale()
        self._is_first = not estimate.any()
        self._estimate = estimate.astype(np.float64)
        if self._is_first:
            self._estimate[SCALES] = 1
        # The first two weights must be the kernel and the bias of a dense layer on the inputs or features
        # (`spec.seen`).
        has_layers = len(spec.weights) >= 2 and spec.weights[0].shape[:1] == (spec.seen.size,)
        if not has_layers or estimate.shape != (SCALING_ROWS, self._layout.size):
            raise DataInvalid(f"the round's scaling does not fit the model of task {spec.task!r}")
        if not (np.isfinite(estimate).all() and (self._estimate[SCALES] > 0).all()):
            raise DataInvalid("the global model's scaling is invalid: expected finite centres and positive scales")
        self._centres, self._label_centres = np.split(self._estimate[CENTRES], [self._layout.inputs])
        self._scales, self._label_scales = np.split(self._estimate[SCALES], [self._layout.inputs])

    @property
    def gradient_unit(self) -> float:
        """Return the factor by which the program's gradients exceed those for standardised labels."""
        if not self._layout.labels:
            return 1.0
        # The gradients of a squared error grow with the variance by which the model rescales its output. The program
        # already divides them by the variance of the task's `label_scale`, if it has one.
        return (self._label.deviation / (self._spec.label_scale or LabelScale()).deviation) ** 2

    def scale_examples(self, x: Array, y: Array) -> tuple[Float32, Array]:
        """Return the inputs and labels on which to train the weights of `unfold`, in their original shapes.

        They are standardised, and then given the model's rough scale again, which the program itself removes. No
        example affects another, as the privacy of single examples requires.
        """
        layout = self._layout
        scaled = x.reshape(len(x), -1).astype(np.float32)
        # A gap gets the centre. Silence keeps its zeros, by which the model recognises it.
        z = self._standardise_inputs(scaled)
        z[np.isnan(z)] = 0
        scaled[:, layout.places] = to_float32(layout.means + layout.deviations * z)
        if layout.labels:
            y = to_float32(self._label.mean + self._label.deviation * self._standardise_labels(y)).reshape(y.shape)
        return scaled.reshape(x.shape), y

    def compute_terms(self, x: Array, y: Array) -> Float64:
        """Return what each example adds to the estimate, as [examples, the size of the estimate].

        No row's norm exceeds 1.
        """
        z = self._standardise_inputs(x.reshape(len(x), -1))
        if self._layout.labels:
            z = np.hstack([z, self._standardise_labels(y)])
        terms = np.zeros((len(x), *self._estimate.shape))
        for estimator, part, weight in self._list_parts():
            # The estimate's third row, the least variances, is the server's own, and gets no terms.
            terms[:, :2, part] = weight * estimator.compute_terms(z[:, part], is_first=self._is_first)
        return terms.reshape(len(x), -1)

    def refine(self, mean: Array, noise: float) -> Float32:
        """Return the next estimate from the `mean` of all examples' terms, whose noise has the deviation `noise`."""
        refined = self._estimate.copy()
        for estimator, part, weight in self._list_parts():
            part_mean = mean[:2, part].astype(np.float64) / weight
            refined[:, part] = estimator.refine(refined[:, part], part_mean, noise / weight, is_first=self._is_first)
        return to_float32(refined)

    def unfold(self, model: Mapping[str, Array]) -> dict[str, Float32]:
        """Return the weights that give the model's answers for standardised numbers. This is the inverse of `fold`."""
        weights = self._read_weights(model)
        layout = self._layout
        # These are the first layer's arrays, [inputs, units] and [units]. They are changed in place, and so in
        # `weights`.
        kernel, bias, *_ = weights.values()
        shifts = kernel[layout.places] * self._centres[:, None]
        # A gap is not shifted by the centre, so the input that marks it takes its share of the bias back.
        kernel[layout.gap_marks] -= shifts[layout.gapped]
        bias += _sum_rows(shifts)
        kernel[layout.places] *= self._scales[:, None]
        if layout.labels:
            *_, last_kernel, last_bias = weights.values()
            last_bias -= self._label_centres
            last_bias /= self._label_scales
            last_kernel /= self._label_scales
        return {name: to_float32(values) for name, values in weights.items()}

    def fold(self, trained: Mapping[str, Array]) -> dict[str, Float32]:
        """Return the weights in the model's own units, from weights for standardised numbers."""
        weights = self._read_weights(trained)
        layout = self._layout
        if layout.labels:
            *_, last_kernel, last_bias = weights.values()
            last_kernel *= self._label_scales
            last_bias *= self._label_scales
            last_bias += self._label_centres
        kernel, bias, *_ = weights.values()
        kernel[layout.places] /= self._scales[:, None]
        shifts = kernel[layout.places] * self._centres[:, None]
        bias -= _sum_rows(shifts)
        kernel[layout.gap_marks] += shifts[layout.gapped]
        return {name: to_float32(values) for name, values in weights.items()}

    def _read_weights(self, model: Mapping[str, Array]) -> dict[str, Float64]:
        """Return copies of the weights in the task's order, without auxiliary tensors."""
        return {tensor.name: model[tensor.name].astype(np.float64) for tensor in self._spec.weights}

    def _standardise_inputs(self, x: Array) -> Float64:
        """Return the scaled inputs of flat examples, with NaN for gaps and for silence."""
        layout = self._layout
        z: Float64 = ((x[:, layout.places] - layout.means) / layout.deviations - self._centres) / self._scales
        z[:, layout.gapped] = np.where(x[:, layout.gap_marks] == 0, z[:, layout.gapped], np.nan)
        if layout.has_silence:
            z[~x.any(1)] = np.nan
        return z

    def _standardise_labels(self, y: Array) -> Float64:
        rough = (y.reshape(len(y), -1).astype(np.float64) - self._label.mean) / self._label.deviation
        return np.asarray((rough - self._label_centres) / self._label_scales)

    def _list_parts(self) -> Iterator[tuple[Estimator, slice, float]]:
        """Yield the estimators of labels and inputs, each with its part of the estimate and its terms' weight."""
        layout = self._layout
        label_share = 0.0
        if layout.labels:
            label_share = LABEL_SHARE if layout.inputs else 1.0
            # The squares of the two weights add up to 1, so that an example's terms keep a norm of at most 1.
            yield ColumnEstimator(), slice(layout.inputs, None), sqrt(label_share)
        if layout.inputs:
            estimator = ColumnEstimator() if layout.has_columns else FeatureEstimator()
            yield estimator, slice(layout.inputs), sqrt(1 - label_share)


def _sum_rows(rows: Float64) -> Array | float:
    """Return the sum of a matrix's rows, added in their order."""
    return sum_in_order(rows.T) if len(rows) else 0.0
