"""The two sides of the linear learner, which solves a network's last layer in one round (docs/adr/0074).

The layers before it are frozen, and their output is the *features*. A ridge regression needs only the sums of features
times features and of features times labels. Clients compute these exactly (`products.py`), and the server solves the
layer from their total (`fitting.py`). A client calls `compute_sums`, and CloseRound calls `compute_next_model`.

The *targets* are what the regression predicts: a one-hot row for a class, or else the labels themselves. The *kernel*
is the layer's matrix [features, outputs]. "Weight" mostly means an example's weight in the sums.

The sums are exact because they are in fixed point. Each factor is cut into *digits* of 18 bits, half of them behind the
point, and each sum of products is stored as several int64, its *limbs*. The *step* is the smallest difference that a
factor's digits can show. It is unrelated to the argument `step`, which has the round's number and seed.
"""

from collections.abc import Mapping
from itertools import accumulate
from typing import Any, Final, NamedTuple

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array, Float64, Int64
from edgetrain.common.text.names import listed
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.learners import RescaledLinear
from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.federated.learners.base import Batch, BatchSums, Learner, Model, Step
from edgetrain.federated.learners.linear.algebra import multiply
from edgetrain.federated.learners.linear.fitting import calibrate, fit_ridge
from edgetrain.federated.learners.linear.products import MAX_LIMB, add_products, compute_range, read_sums, split_digits
from edgetrain.federated.learners.linear.relative import REFERENCES, compute_targets
from edgetrain.federated.learners.trees.arithmetic import draw_uniform, to_float32

#: The numbers of digits of a factor. Labels have `LONG`. So do up to `MAX_LONG_FEATURES` features, because they may be
#: a table's raw columns of any scale. The many features of a pretrained network have `SHORT`.
LONG = 4
SHORT = 2
MAX_LONG_FEATURES = 256
#: Numbers are refused if even the largest is below this many steps, because rounding would leave too little of them.
MIN_STEPS: Final = 64
#: The examples whose digits are in memory at a time. `add_products` is exact for up to 2^19.
ROWS_AT_ONCE: Final = 2048
#: A feature is constant if its variance is below this share of its mean square.
CONSTANT: Final = 1e-13


class Statistics(NamedTuple):
    """The weighted moments of a round's examples."""

    #: The total weight, and the effective number of examples.
    weight: float
    examples: float
    #: The numbers of the features that vary.
    used: Array
    #: The features' means [width, 1], and their covariances with each other and with the targets.
    centre: Float64
    covariance: Float64
    cross: Float64
    #: Of the targets.
    means: Float64
    variances: Float64


class LinearLearner(Learner):
    """Solves the kernel and the bias of a last Dense layer.

    The number of sums grows with the square of the features. So too many features are *folded*: several are added with
    fixed signs, and share a weight.
    """

    # The most that one example adds to one of the sums.
    max_term = MAX_LIMB
    rounds = 1
    max_rounds = 1

    def __init__(self, spec: TaskSpec, settings: Mapping[str, Any]) -> None:
        self._spec = spec
        self._settings = RescaledLinear.model_validate(settings)
        # A forecast's features end with some reference values, which the layer does not get (`relative.py`).
        features = spec.seen.size - REFERENCES if self._settings.is_relative else spec.seen.size
        targets = len(spec.labels)
        # A layer that is refined has this learner only for some of its features (`refining.py`).
        refine = self._settings.refine
        _check_task(spec, features, limits.MAX_REFINED_FEATURES if refine else limits.MAX_LINEAR_FEATURES)
        self.width = width = min(features, limits.MAX_WHITENED_FEATURES if refine else limits.MAX_SOLVED_FEATURES)
        # The signs for folding are the same in every run, so that all clients and the server agree on them.
        self._signs = np.where(draw_uniform(Step(0, 0), "signs", features) < 1 / 2, -1.0, 1.0)
        self.digits = LONG if width <= MAX_LONG_FEATURES else SHORT
        #: An update has three parts, each of the shape [limbs, sums]. With an example's weight w, features x and
        #: targets t, they are the sums over the examples of:
        #: 1. w x_i x_j, for the lower triangle;
        #: 2. w x_i and w x_i t_k, as [width, 1 + targets];
        #: 3. w and w t_k, followed by w² and w t_k².
        self._shapes = (
            (self.digits, width * (width + 1) // 2),
            ((self.digits + LONG) // 2, width * (1 + targets)),
            (LONG, 2 * (1 + targets)),
        )
        # `_ends` gets the ends of the first two parts, and `sums` that of the third, which is the total length.
        *self._ends, self.sums = accumulate(limbs * count for limbs, count in self._shapes)
        self._class_weights = np.array(spec.class_weight if isinstance(spec.class_weight, tuple) else [1.0] * targets)

    def _split_parts(self, sums: Int64) -> list[Int64]:
        """Return views of the three parts of the sums that `_shapes` describes, each [limbs, sums]."""
        return [part.reshape(shape) for part, shape in zip(np.split(sums, self._ends), self._shapes, strict=True)]

    def compute_sums(self, model: Model, batch: Batch, step: Step) -> BatchSums:  # noqa: ARG002 (it starts anew)
        """Return the three parts of `_shapes` for a batch of examples, as one vector of integers.

        Both factors of a product include the root of the example's weight, so the product is weighted once. The
        present `model` is not needed, because the layer is solved from scratch.

        Raises:
            DataInvalid: the weights, the features or the labels do not fit the range of their digits.
        """
        sums = np.zeros(self.sums, np.int64)
        lower = np.tri(self.width, dtype=bool)  # the products of features are symmetric, so only half are sent
        of_features, of_both, of_labels = self._split_parts(sums)
        weights = self.find_sample_weights(batch)[:, None]
        inputs = batch.x.reshape(len(weights), -1)
        outputs: Array = batch.y.reshape(len(weights), -1)
        if self._settings.is_relative:
            # A forecast's target is the change since the last reading. An example without one gets the weight 0.
            outputs, has_target = compute_targets(inputs, outputs)
            weights = weights * has_target
        features = self._fold(inputs[:, : len(self._signs)]) * np.sqrt(weights)
        _check_range(weights, LONG, "sample weights", "bring them closer to 1")
        check_features(features, self.digits)
        _check_range(outputs * np.sqrt(weights), LONG, "labels", "give them another unit")
        for first in range(0, len(weights), ROWS_AT_ONCE):
            rows = slice(first, first + ROWS_AT_ONCE)
            roots = np.sqrt(weights[rows])
            labels = outputs[rows]
            is_class = self._spec.kind == "classification"
            targets = roots * (labels == np.arange(len(self._spec.labels)) if is_class else labels)
            # Each is a list of digits. `x` is [rows, width], and `y` and `squared` are [rows, 1 + targets]. The first
            # column of `y` is the constant 1 times the root of the weight, so products with it are weighted sums.
            x = split_digits(features[rows], self.digits)
            y = split_digits(np.hstack([roots, targets]), LONG)
            squared = split_digits(np.hstack([weights[rows], targets]), LONG)
            # These are views, so `add_products` adds into `sums`. Each lambda multiplies one digit of each factor, and
            # sums over the examples.
            means, squares = np.hsplit(of_labels, 2)
            add_products(of_features, x, x, lambda one, other: (one.T @ other)[lower])
            add_products(of_both, x, y, lambda one, other: one.T @ other)
            add_products(means, y, y, lambda one, other: one[:, 0] @ other)
            add_products(squares, squared, squared, lambda one, other: (one * other).sum(0))
        return BatchSums(sums)

    def find_sample_weights(self, batch: Batch) -> Float64:
        """Return the examples' weights, divided by the weights of their classes.

        `batch.weights` includes both. The classes' weights must not affect the regression: `_solve` applies them to the
        priors, the class frequencies that the probabilities assume.
        """
        if batch.weights is None:
            return np.ones(len(batch.x))
        if not isinstance(self._spec.class_weight, tuple):
            return batch.weights.astype(np.float64)
        of_classes = self._class_weights.astype(np.float32)[batch.y.astype(np.int64)]
        return np.asarray(batch.weights / np.where(of_classes > 0, of_classes, 1), np.float64)

    def _fold(self, x: Array) -> Float64:
        """Return the features reduced to `width`: feature i is added, with its sign, to column i modulo the width."""
        folded = np.zeros((len(x), self.width))
        for first in range(0, x.shape[1], self.width):
            part = x[:, first : first + self.width] * self._signs[first : first + self.width]
            folded[:, : part.shape[1]] += part
        return folded

    def compute_next_model(self, model: Model, total: Int64, step: Step) -> dict[str, Array]:  # noqa: ARG002
        """Return the layer's kernel and bias, solved from the `total` of the clients' sums.

        The model is unchanged if the examples' total weight is not positive.
        """
        # A faulty client can send sums that no examples would give. The model must still be finite, so NumPy's warnings
        # are silenced here, and `nan_to_num` cleans the result below.
        with np.errstate(all="ignore"):
            if (statistics := self._read_folded(total)) is None:
                return dict(model)
            kernel, bias = self._solve(statistics)
            # Undo the folding: each feature gets the weights of its column, with its own sign.
            kernel = kernel[np.arange(len(self._signs)) % self.width] * self._signs[:, None]
            if self._spec.weights[1].size < len(bias):  # one logit for two classes
                kernel = np.diff(kernel)
                bias = np.diff(bias)
            # The model multiplies the layer's output by `scale` and adds `offset`, so the layer must give the inverse.
            layer = kernel / self._settings.scale, (bias - self._settings.offset) / self._settings.scale
        return {one.name: to_float32(np.nan_to_num(new)) for one, new in zip(self._spec.weights, layer, strict=True)}

    def read_statistics(self, total: Int64) -> Statistics | None:
        """Return what a total shows of at most `width` features, or None if its weight is not positive."""
        if (folded := self._read_folded(total)) is None:
            return None
        signs = self._signs[: self.width, None]
        covariance = folded.covariance * signs * signs.T
        return folded._replace(centre=folded.centre * signs, covariance=covariance, cross=folded.cross * signs)

    def _read_folded(self, total: Int64) -> Statistics | None:
        """Return what a total shows of the folded features, or None if its weight is not positive."""
        of_features, of_both, of_labels = map(read_sums, self._split_parts(total))
        # The first of the labels' sums is the total weight of all examples.
        if (weight := of_labels[0]) <= 0:
            return None
        products = np.zeros((self.width, self.width))
        lower = np.tri(self.width, dtype=bool)
        products[lower] = products.T[lower] = of_features / weight
        centre, cross = np.hsplit(of_both.reshape(self.width, -1) / weight, [1])
        _, squared_weight = of_labels.reshape(2, -1)[:, 0] / weight
        means, squares = of_labels.reshape(2, -1)[:, 1:] / weight
        # Kish's effective sample size is (sum of w)² / sum of w². `squared_weight` is already divided by the sum of w.
        examples = max(1.0, weight / squared_weight)
        covariance = products - centre * centre.T
        used = self.find_varying(products.diagonal(), covariance.diagonal(), examples, weight)
        moments = centre, covariance, cross - centre * means, means, squares - means * means
        return Statistics(weight, examples, np.flatnonzero(used), *moments)

    def find_varying(self, squares: Float64, variances: Float64, examples: float, weight: float) -> Array:
        """Return which variances exceed the rounding errors of float64 and of the fixed-point step."""
        return np.asarray(variances > CONSTANT * squares + np.square(compute_range(self.digits)[0]) * examples / weight)

    def choose_priors(self, shares: Float64) -> Float64:
        """Return the class frequencies that the probabilities assume, up to a common factor."""
        return np.ones(len(shares)) if self._spec.class_weight == "balanced" else shares * self._class_weights

    def _solve(self, statistics: Statistics) -> tuple[Float64, Float64]:
        """Return the kernel [width, targets] for folded features, and the bias [targets]."""
        _, examples, used, centre, covariance, cross, means, variances = statistics
        kind = self._spec.kind
        # Features that do not vary are left out, and get the weight 0.
        covariance = covariance[np.ix_(used, used)]
        # `repeats` examples are made from the same data, as overlapping windows are, and so count as one.
        independent = max(1.0, examples / (self._settings.repeats or 1))
        # Examples from long recordings resemble their neighbours, so `calibrate` then lowers the confidence.
        is_series = bool(self._settings.is_series)
        ridge = fit_ridge(
            covariance, cross[used], variances, independent, is_joint=kind == "classification", is_exact=self.is_exact
        )
        solved = ridge.kernel
        # These two are final for a regression. For classes, `calibrate` turns the regression's scores into logits.
        bias = means
        if kind == "classification":
            # The means of one-hot targets are the classes' shares of the examples.
            solved, bias = calibrate(ridge, means, self.choose_priors(means), is_series=is_series)
        elif kind == "multilabel":
            # Each label is calibrated as a task of two classes. The difference of their logits is the label's logit.
            pairs = np.stack([1 - means, means], 1)
            kernels, biases = zip(
                *(
                    calibrate(ridge.select_label(label), pair, pair, is_series=is_series)
                    for label, pair in enumerate(pairs)
                ),
                strict=True,
            )
            solved = np.hstack([*map(np.diff, kernels)])
            bias = np.hstack([*map(np.diff, biases)])
        kernel = np.zeros(cross.shape)
        kernel[used] = solved
        # The regression was of centred features, so their means move into the bias.
        return kernel, bias - multiply(centre, kernel)[0]


def _check_task(spec: TaskSpec, features: int, max_features: int) -> None:
    """Raise `TaskInvalid` unless the model trains only a last Dense layer with a bias, of a size that can be solved."""
    start = f"task {spec.task!r}: Linear"
    shapes = [one.shape for one in spec.weights]
    # `masked` means that the model ignores some outputs as padding. It is unrelated to secure aggregation.
    if spec.kind == "detection" or spec.steps or spec.masked:
        raise TaskInvalid(f"{start} needs one answer for each example, without boxes, steps or masks: remove `learner`")
    # The layer has an output for each label. Two classes may also share one logit.
    outputs = {len(spec.labels)}
    if spec.kind == "classification" and len(spec.labels) == 2:
        outputs.add(1)
    if not any(shapes == [(features, count), (count,)] for count in outputs):
        trained = listed([one.name for one in spec.weights]) if shapes else "nothing"
        raise TaskInvalid(
            f"{start} solves a last Dense layer with a bias, and the model trains {trained} on inputs of the shape "
            f"{[*spec.seen.shape]}: set trainable=False on all other layers and remove random ones, or remove `learner`"
        )
    if features > max_features or len(spec.labels) > limits.MAX_LINEAR_OUTPUTS:
        raise TaskInvalid(
            f"{start} takes at most {max_features:,} features and {limits.MAX_LINEAR_OUTPUTS:,} outputs, "
            f"and the last layer has {features:,} and {len(spec.labels):,}: make it smaller, as by pooling before it, "
            "or remove `learner`"
        )


def check_features(values: Array, digits: int) -> None:
    """Raise `DataInvalid` for features that do not fit this many digits."""
    _check_range(values, digits, "features", "put a Rescaling or a Normalization before the last layer")


def _check_range(values: Array, digits: int, name: str, remedy: str) -> None:
    """Raise `DataInvalid` for numbers that would be clipped or rounded away with this many digits.

    The message may leave the client, so it contains none of the values.
    """
    step, most = compute_range(digits)
    largest = np.abs(values).max()
    if largest and not MIN_STEPS * step <= largest <= most:
        raise DataInvalid(
            f"the {name} are too {'small' if largest < most else 'large'} for Linear: "
            f"expected the largest magnitude between {MIN_STEPS * step:.2g} and {most:.2g}; {remedy}"
        )
