"""Make random examples that a model accepts, for comparing it with its program or its exports.

Any random numbers would not do: an embedding needs valid ids, a masking layer needs padding to mask, and a model that
scales its input needs numbers of the expected size. So this module also finds which inputs are ids or padding.

Importing this module imports TensorFlow.
"""

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from math import prod, sqrt
from typing import Any, Final
from unittest.mock import patch

import numpy as np
import numpy.typing as npt
from keras import Model, layers

from edgetrain.contracts import TaskSpec
from edgetrain.contracts.columns import NO_TOKEN
from edgetrain.contracts.heads import locate_heads
from edgetrain.tasks.compiler.built_programs import Ids
from edgetrain.tasks.compiler.differentiating.settings import own_layers
from edgetrain.tasks.compiler.lowering import title_of
from edgetrain.tasks.keras_internals import built_shape, get_keras_mask, layers_within
from edgetrain.tasks.pretrained.table import MARK

#: Random tokens have ids below this, which every tokenizer has.
FEW_TOKENS: Final = 100


def ids_of(model: Any) -> tuple[Ids, ...]:
    """Find which numbers of an example each embedding layer uses as ids.

    The model is called with an example whose values are their own positions, so what an embedding receives shows where
    it came from. A second call with other values confirms that the model passes these numbers on unchanged.
    """
    embeddings = _of_kind(model, layers.Embedding)
    if not embeddings:
        return ()
    shape = model.inputs[0].shape[1:]
    received = dict[int, list[npt.NDArray[Any]]]()

    def recording(number: int, call: Callable[[Any], Any]) -> Callable[[Any], Any]:
        def replacement(inputs: Any) -> Any:
            received.setdefault(number, []).append(np.asarray(inputs).reshape(-1))
            # Positions may exceed the table, so the layer itself looks up only row 0.
            return call(inputs * 0)

        return replacement

    places = np.arange(prod(shape), dtype=np.float32).reshape(1, *shape)
    with ExitStack() as stack:
        for number, layer in enumerate(embeddings):
            stack.enter_context(patch.object(layer, "call", recording(number, layer.call)))
        for x in (places, 2 * places + 1):
            model(x, training=False)
    ids = []
    for number, calls in received.items():
        # The first half was received in the first call of the model. If the second half is 2 * first + 1, as the input
        # was, the numbers were passed on unchanged, and `first` has their positions.
        first, second = np.split(np.concatenate(calls).astype(np.int64), 2)
        if (second == 2 * first + 1).all() and 0 <= first.min() <= first.max() < places.size:
            ids.append(
                Ids(title_of(embeddings[number]), embeddings[number].input_dim, tuple(np.unique(first).tolist()))
            )
    return tuple(ids)


def is_masked(model: Any) -> bool:
    """Return whether the model's output has a mask."""
    # Only a masking layer, an embedding with `mask_zero` or a user's own layer is expected to create a mask, so other
    # models need not be run.
    if _padding_of(model) is None and not own_layers(model):
        return False
    return get_keras_mask(model(np.zeros((1, *model.inputs[0].shape[1:]), np.float32), training=False)) is not None


def random_examples(rng: np.random.Generator, model: Any, spec: TaskSpec, count: int) -> npt.NDArray[np.float32]:
    """Return numbers in the range that the model scales from, and whole ones where it takes ids.

    With a mask, examples end in padding.
    """
    x = _unscaled(model, rng.random((count, *spec.x.shape), np.float32))
    ids = ids_of(model)
    # `rows` is a view, so writing ids into it changes `x`. If 0 marks padding, ids begin at 1.
    rows = x.reshape(count, -1)
    padding = _padding_of(model)
    for embedding in sorted(ids, key=lambda embedding: -embedding.rows):
        # The smallest table comes last, so that an id which several embeddings share fits all of them.
        rows[:, embedding.places] = rng.integers(int(padding == 0), embedding.rows, (count, len(embedding.places)))
    # The model computes its ids from the input, so their places are unknown. All numbers become small whole ones.
    if not ids and (embeddings := _of_kind(model, layers.Embedding)):
        x = np.floor(x * np.float32(max(1, min(layer.input_dim for layer in embeddings) - 1)))
    if padding is not None:
        for example in x:
            example[rng.integers(1, len(example) + 1) :] = padding
    for tokens in x[:, -spec.token_inputs :] if spec.token_inputs else ():
        tokens[:] = rng.integers(FEW_TOKENS, size=len(tokens))
        tokens[rng.integers(1, len(tokens) + 1) :] = NO_TOKEN
    return x


def random_labels(rng: np.random.Generator, spec: TaskSpec, classes: int) -> npt.NDArray[Any]:
    """Return labels for a batch, with as many different classes as possible. A detector gets two objects per image."""
    shape = (spec.program_batch, *spec.y[0].shape)
    if spec.kind == "regression":
        labels = rng.random(shape, np.float32)
        # A model with several outputs has a *head* for each, whose labels are the columns `place`. A head with a number
        # for each class needs one-hot labels.
        for head, place in locate_heads(spec.heads):
            if head.is_one_hot:
                best = labels[:, place].reshape(-1, head.shape[-1]).argmax(1)
                labels[:, place] = np.eye(head.shape[-1])[best].reshape(len(labels), -1)
        return labels
    if spec.kind != "detection":
        # Each label of a multilabel task is 0 or 1.
        count = classes if spec.kind == "classification" else 2
        return (rng.permutation(max(prod(shape), count))[: prod(shape)] % count).reshape(shape)
    # The shape is [batch, most, 6]: class, xmin, ymin, xmax, ymax, crowd. The class -1 marks an empty place. One object
    # lies in the upper left quarter and one in the lower right, and sorting puts each minimum before its maximum.
    objects = np.zeros(shape, np.float32)
    objects[:, :, 0] = -1
    for images, (low, high) in zip((objects[:, 0], objects[:, 1]), ((0.05, 0.45), (0.55, 0.95)), strict=True):
        images[:, 0] = rng.integers(0, classes, len(images))
        images[:, 1:5] = np.sort(rng.uniform(low, high, (len(images), 2, 2)), axis=1).reshape(-1, 4)
    return objects


def centred_uniform(rng: np.random.Generator, shape: Sequence[int], deviation: float) -> npt.NDArray[np.float32]:
    """Return uniform numbers with the mean 0 and this standard deviation. Normal ones take several times as long."""
    numbers = rng.random(shape, np.float32)
    numbers -= 0.5
    # Uniform numbers in an interval of length 1 have the variance 1 / 12.
    numbers *= sqrt(12) * deviation
    return numbers


def _unscaled(model: Any, x: npt.NDArray[np.float32]) -> npt.NDArray[np.float32]:
    """Stretch numbers from 0 to 1 to those that the model's first layer scales down.

    Nearly equal examples would make rounding matter.
    """
    first = next((layer for layer in model.layers if not isinstance(layer, layers.InputLayer)), None)
    if isinstance(first, Model):
        return _unscaled(first, x)
    if (
        isinstance(first, layers.Rescaling)
        and np.ndim(first.scale) == np.ndim(first.offset) == 0
        and 0 < first.scale < 1
    ):
        # The layer maps these numbers to a range that ends at 1 if its offset is not positive, such as 0 to 1 or -1 to
        # 1.
        return np.asarray(x * np.float32((1 - min(first.offset, 0)) / first.scale))
    if isinstance(first, layers.Normalization) and not first.invert and built_shape(first)[1:] == x.shape[1:]:
        return np.asarray(np.asarray(first.mean) + (2 * x - 1) * np.sqrt(first.variance), np.float32)
    return x


def _padding_of(model: Any) -> float | None:
    """Return the value that the model's layers mask, or None."""
    values = [float(layer.mask_value) for layer in _of_kind(model, layers.Masking)]
    values += [0.0 for layer in _of_kind(model, layers.Embedding) if layer.mask_zero]
    return values[0] if values else None


def _of_kind(model: Any, kind: type) -> list[Any]:
    # A backbone takes any numbers, so its layers are left out.
    return [layer for layer in layers_within(model) if isinstance(layer, kind) and not hasattr(layer, MARK)]
