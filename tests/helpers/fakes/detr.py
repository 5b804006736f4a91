"""A tiny DETR with random weights, and its forward pass in NumPy, written from the paper without the graph's code."""

import numpy as np

BACKBONE = "model.backbone.conv_encoder.model"
BLOCKS = (2, 1, 2, 1)
WIDTH = 32
HEADS = 8
LAYERS = 2
QUERIES = 6
LOGITS = 7


def tiny_weights() -> dict[str, np.ndarray]:
    random = np.random.default_rng(0)
    weights = {}

    def layer(name: str, *shape: int, bias: bool = True) -> None:
        weights[f"{name}.weight"] = random.standard_normal(shape) / np.sqrt(np.prod(shape[1:]))
        if bias:
            weights[f"{name}.bias"] = random.normal(0, 0.1, shape[0])

    def norm(name: str, size: int) -> None:
        weights.update({f"{name}.{part}": random.uniform(0.5, 1.5, size) for part in ("weight", "running_var")})
        weights.update({f"{name}.{part}": random.normal(0, 0.1, size) for part in ("bias", "running_mean")})

    def convolution(name: str, its_norm: str, out: int, into: int, side: int) -> None:
        layer(name, out, into, side, side, bias=False)
        norm(its_norm, out)

    convolution(f"{BACKBONE}.conv1", f"{BACKBONE}.bn1", 8, 3, 7)
    channels = 8
    for stage, blocks in enumerate(BLOCKS, 1):
        for block in range(blocks):
            name = f"{BACKBONE}.layer{stage}.{block}"
            for number, shape in enumerate([(8, channels, 1), (8, 8, 3), (16, 8, 1)], 1):
                convolution(f"{name}.conv{number}", f"{name}.bn{number}", *shape)
            if block == 0:
                convolution(f"{name}.downsample.0", f"{name}.downsample.1", 16, channels, 1)
            channels = 16
    weights[f"{BACKBONE}.layer1.0.bn2.weight"][0] = 0  # a dead channel, as trained networks have them
    layer("model.input_projection", WIDTH, channels, 1, 1)
    for part, attentions in {"encoder": ["self_attn"], "decoder": ["self_attn", "encoder_attn"]}.items():
        for name in (f"model.{part}.layers.{number}" for number in range(LAYERS)):
            for attention in attentions:
                for projection in ("q", "k", "v", "out"):
                    layer(f"{name}.{attention}.{projection}_proj", WIDTH, WIDTH)
                norm(f"{name}.{attention}_layer_norm", WIDTH)
            layer(f"{name}.fc1", 24, WIDTH)
            layer(f"{name}.fc2", WIDTH, 24)
            norm(f"{name}.final_layer_norm", WIDTH)
    norm("model.decoder.layernorm", WIDTH)
    weights["model.query_position_embeddings.weight"] = 3 * random.standard_normal((QUERIES, WIDTH))
    layer("class_labels_classifier", LOGITS, WIDTH)
    for number, out in enumerate((WIDTH, WIDTH, 4)):
        layer(f"bbox_predictor.layers.{number}", out, WIDTH)
    return {name: values.astype(np.float32) for name, values in weights.items()}


def _windows(x, side, stride, fill):
    padded = np.pad(x, [(0, 0), *[(side // 2, side // 2)] * 2], constant_values=fill)
    return np.lib.stride_tricks.sliding_window_view(padded, (side, side), axis=(1, 2))[:, ::stride, ::stride]


def _softmax(x):
    return np.exp(x) / np.exp(x).sum(-1, keepdims=True)


def _relu(x):
    return np.maximum(x, 0)


def _features(w, rgb):
    """Return the ResNet's features [channels, rows, columns]."""

    def convolve(x, name, norm, stride=1):
        kernel = w[f"{name}.weight"]
        y = np.einsum("chwij,ocij->hwo", _windows(x, kernel.shape[-1], stride, 0), kernel)
        y = (y - w[f"{norm}.running_mean"]) / np.sqrt(w[f"{norm}.running_var"] + 1e-5)
        return (y * w[f"{norm}.weight"] + w[f"{norm}.bias"]).transpose(2, 0, 1)

    x = ((rgb / 255 - [0.485, 0.456, 0.406]) / [0.229, 0.224, 0.225]).transpose(2, 0, 1)
    x = _windows(_relu(convolve(x, f"{BACKBONE}.conv1", f"{BACKBONE}.bn1", 2)), 3, 2, -np.inf).max(axis=(3, 4))
    for stage, blocks in enumerate(BLOCKS, 1):
        for block in range(blocks):
            name = f"{BACKBONE}.layer{stage}.{block}"
            stride = 2 if (stage > 1 and block == 0) else 1
            y = _relu(convolve(x, f"{name}.conv1", f"{name}.bn1"))
            y = convolve(_relu(convolve(y, f"{name}.conv2", f"{name}.bn2", stride)), f"{name}.conv3", f"{name}.bn3")
            x = _relu(y + (x if block else convolve(x, f"{name}.downsample.0", f"{name}.downsample.1", stride)))
    return x


def _position(row, column):
    """Return the encoding of a cell, whose lower right corner is given as fractions of the image."""
    half = WIDTH // 2
    return [
        (np.cos if i % 2 else np.sin)(2 * np.pi * place / 10_000 ** (2 * (i // 2) / half))
        for place in (row, column)
        for i in range(half)
    ]


def reference(w: dict[str, np.ndarray], rgb: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return each query's probabilities, and its box: centre x, centre y, width, height."""

    def linear(x, name):
        return x @ w[f"{name}.weight"].squeeze().T + w[f"{name}.bias"]

    def norm(x, name):
        unit = (x - x.mean(-1, keepdims=True)) / np.sqrt(x.var(-1, keepdims=True) + 1e-5)
        return unit * w[f"{name}.weight"] + w[f"{name}.bias"]

    def attend(x, name, *inputs):
        q, k, v = (np.split(linear(y, f"{name}.{p}_proj"), HEADS, 1) for y, p in zip(inputs, "qkv", strict=True))
        heads = [_softmax(q[h] @ k[h].T / np.sqrt(WIDTH / HEADS)) @ v[h] for h in range(HEADS)]
        return norm(x + linear(np.hstack(heads), f"{name}.out_proj"), f"{name}_layer_norm")

    def forward(x, name):
        return norm(x + linear(_relu(linear(x, f"{name}.fc1")), f"{name}.fc2"), f"{name}.final_layer_norm")

    features = _features(w, rgb)
    channels, rows, columns = features.shape
    places = np.array([_position((r + 1) / rows, (c + 1) / columns) for r in range(rows) for c in range(columns)])
    memory = linear(features.reshape(channels, -1).T, "model.input_projection")
    for name in (f"model.encoder.layers.{number}" for number in range(LAYERS)):
        memory = forward(attend(memory, f"{name}.self_attn", memory + places, memory + places, memory), name)
    queries = w["model.query_position_embeddings.weight"]
    x = np.zeros((QUERIES, WIDTH))
    for name in (f"model.decoder.layers.{number}" for number in range(LAYERS)):
        x = attend(x, f"{name}.self_attn", x + queries, x + queries, x)
        x = forward(attend(x, f"{name}.encoder_attn", x + queries, memory + places, memory), name)
    x = norm(x, "model.decoder.layernorm")
    hidden = _relu(linear(_relu(linear(x, "bbox_predictor.layers.0")), "bbox_predictor.layers.1"))
    return _softmax(linear(x, "class_labels_classifier")), 1 / (1 + np.exp(-linear(hidden, "bbox_predictor.layers.2")))
