"""DETR's network as a LiteRT graph: a ResNet, a transformer, and the heads for classes and boxes.

See Carion et al. (2020), appendix A.3. The weights have the names that they have in `facebook/detr-resnet-50`, and the
numbers of blocks, layers and channels follow from them.

Nothing is computed here: each method adds operators to the graph, and returns the tensor of their result. Each cell of
the ResNet's last feature map becomes one token, and the encoder's output for these is the decoder's `memory`. The
decoder has a fixed number of learned *object queries*, each of which predicts at most one object.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import count, takewhile
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.federated.model_writer import Tensor
from edgetrain.tasks.pretrained.detr.graph import Graph

#: The prefix of the ResNet's weights.
BACKBONE: Final = "model.backbone.conv_encoder.model"
#: The ResNet's groups of blocks. Each after the first halves the height and the width.
STAGES: Final = 4
#: The heads of each attention layer. The weights' shapes do not show this number.
HEADS: Final = 8
#: Added to the variance, by batch normalisation and by layer normalisation.
EPSILON: Final = 1e-5
#: About the ratio of the longest to the shortest wavelength of the positional encoding.
TEMPERATURE: Final = 10_000
#: ImageNet's mean and standard deviation of red, green and blue, with which the network was trained.
MEAN: Final = (0.485, 0.456, 0.406)
DEVIATION: Final = (0.229, 0.224, 0.225)


@dataclass(frozen=True)
class DetrBuilder:
    """Adds DETR with these weights to a graph whose input is an image [1, height, width, 3] with values from 0 to 1."""

    graph: Graph
    weights: Mapping[str, Array]

    def predictions(self) -> tuple[Tensor, Tensor]:
        """Return each query's logits [queries, categories + 1], "no object" last, and its box [queries, 4].

        A box is centre x, centre y, width and height, as fractions of the image.
        """
        graph = self.graph
        features = self._backbone()
        _, rows, columns, channels = features.shape
        memory = self._dense(graph.reshape(features, (-1, channels)), "model.input_projection")
        positions = graph.constant(positional_encoding(rows, columns, memory.shape[1]))
        decoded = self._decoder(self._encoder(memory, positions), positions)
        *hidden, last = self._numbered("bbox_predictor.layers")
        boxes = decoded
        for layer in hidden:
            boxes = self._dense(boxes, layer, relu=True)
        return self._dense(decoded, "class_labels_classifier"), graph.sigmoid(self._dense(boxes, last))

    # --- the ResNet (K. He et al.: "Deep Residual Learning for Image Recognition", CVPR 2016)

    def _backbone(self) -> Tensor:
        """Return the ResNet's feature map [1, rows, columns, channels] of the normalised image."""
        graph = self.graph
        x = graph.multiply(graph.subtract(graph.input, graph.constant(MEAN)), graph.constant(np.reciprocal(DEVIATION)))
        x = self._convolution(x, f"{BACKBONE}.conv1", f"{BACKBONE}.bn1", stride=2, relu=True)
        x = graph.max_pool(x, side=3, stride=2)
        for stage in range(1, STAGES + 1):
            for number, block in enumerate(self._numbered(f"{BACKBONE}.layer{stage}")):
                x = self._bottleneck(x, block, stride=2 if stage > 1 and number == 0 else 1)
        return x

    def _bottleneck(self, x: Tensor, name: str, stride: int) -> Tensor:
        """Add a residual block. If it changes the shape, its shortcut has a convolution too, named `downsample`."""
        y = self._convolution(x, f"{name}.conv1", f"{name}.bn1", relu=True)
        y = self._convolution(y, f"{name}.conv2", f"{name}.bn2", stride=stride, relu=True)
        y = self._convolution(y, f"{name}.conv3", f"{name}.bn3")
        if f"{name}.downsample.0.weight" in self.weights:
            x = self._convolution(x, f"{name}.downsample.0", f"{name}.downsample.1", stride=stride)
        return self.graph.add(x, y, relu=True)

    def _convolution(self, x: Tensor, name: str, norm: str, *, stride: int = 1, relu: bool = False) -> Tensor:
        """Add a convolution, with the batch normalisation `norm` folded into its weights."""
        gain, shift, mean, variance = (
            self.weights[f"{norm}.{part}"].astype(np.float64)
            for part in ("weight", "bias", "running_mean", "running_var")
        )
        factor = gain / np.sqrt(variance + EPSILON)
        # PyTorch's [out, in, height, width] becomes LiteRT's [out, height, width, in].
        kernel = self.weights[f"{name}.weight"].transpose(0, 2, 3, 1) * factor[:, None, None, None]
        return self.graph.convolution(x, kernel, shift - mean * factor, stride=stride, relu=relu)

    # --- the transformer (A. Vaswani et al.: "Attention Is All You Need", NIPS 2017); tensors are [tokens, channels]

    def _encoder(self, x: Tensor, positions: Tensor) -> Tensor:
        for layer in self._numbered("model.encoder.layers"):
            # DETR adds the positions in every layer, to the queries and the keys, but not to the values.
            placed = self.graph.add(x, positions)
            x = self._feed_forward(self._attention(x, f"{layer}.self_attn", placed, placed, x), layer)
        return x

    def _decoder(self, memory: Tensor, positions: Tensor) -> Tensor:
        """Return [queries, channels]. The tokens start at zero, and the object queries serve as their positions."""
        graph = self.graph
        queries = graph.constant(self.weights["model.query_position_embeddings.weight"])
        keys = graph.add(memory, positions)
        x = graph.constant(np.zeros(queries.shape))
        for layer in self._numbered("model.decoder.layers"):
            placed = graph.add(x, queries)
            x = self._attention(x, f"{layer}.self_attn", placed, placed, x)
            x = self._attention(x, f"{layer}.encoder_attn", graph.add(x, queries), keys, memory)
            x = self._feed_forward(x, layer)
        return self._normalised(x, "model.decoder.layernorm")

    def _attention(self, x: Tensor, name: str, queries: Tensor, keys: Tensor, values: Tensor) -> Tensor:
        """Add multi-head attention to `x`, and normalise the sum."""
        graph = self.graph
        depth = x.shape[1] // HEADS

        # [tokens, channels] becomes [heads, tokens, depth].
        def by_head(tokens: Tensor) -> Tensor:
            return graph.transpose(graph.reshape(tokens, (-1, HEADS, depth)), (1, 0, 2))

        scaled = graph.multiply(self._dense(queries, f"{name}.q_proj"), graph.constant([depth**-0.5]))
        scores = graph.matmul(by_head(scaled), by_head(self._dense(keys, f"{name}.k_proj")), transposed=True)
        mixed = graph.matmul(graph.softmax(scores), by_head(self._dense(values, f"{name}.v_proj")))
        joined = graph.reshape(graph.transpose(mixed, (1, 0, 2)), x.shape)
        return self._normalised(graph.add(x, self._dense(joined, f"{name}.out_proj")), f"{name}_layer_norm")

    def _feed_forward(self, x: Tensor, layer: str) -> Tensor:
        y = self._dense(self._dense(x, f"{layer}.fc1", relu=True), f"{layer}.fc2")
        return self._normalised(self.graph.add(x, y), f"{layer}.final_layer_norm")

    def _normalised(self, x: Tensor, name: str) -> Tensor:
        """Add a layer normalisation over each token's channels."""
        graph = self.graph
        centred = graph.subtract(x, graph.mean(x))
        variance = graph.mean(graph.multiply(centred, centred))
        unit = graph.multiply(centred, graph.rsqrt(graph.add(variance, graph.constant([EPSILON]))))
        gain, shift = (graph.constant(self.weights[f"{name}.{part}"]) for part in ("weight", "bias"))
        return graph.add(graph.multiply(unit, gain), shift)

    def _dense(self, x: Tensor, name: str, *, relu: bool = False) -> Tensor:
        kernel = self.weights[f"{name}.weight"]  # that of a 1 x 1 convolution has two more axes
        return self.graph.dense(x, kernel.reshape(len(kernel), -1), self.weights[f"{name}.bias"], relu=relu)

    def _numbered(self, prefix: str) -> Iterator[str]:
        """Yield `prefix`.0, `prefix`.1 and so on, as long as they have weights."""
        names = (f"{prefix}.{number}" for number in count())
        return takewhile(lambda name: any(key.startswith(f"{name}.") for key in self.weights), names)


def positional_encoding(rows: int, columns: int, channels: int) -> Array:
    """Return [rows * columns, channels]: sines and cosines of each cell's row, then those of its column.

    As in DETR, rows and columns count from 1, and are scaled so that the last one is at 2 pi.
    """
    wavelengths = TEMPERATURE ** (np.arange(0, channels // 2, 2) / (channels // 2))

    def waves(cells: int) -> Array:
        angles = (np.arange(1, cells + 1) / cells * 2 * np.pi)[:, None] / wavelengths
        return np.stack([np.sin(angles), np.cos(angles)], axis=-1).reshape(cells, -1)

    return np.concatenate([np.repeat(waves(rows), columns, axis=0), np.tile(waves(columns), (rows, 1))], axis=1)
