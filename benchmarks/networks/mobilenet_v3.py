"""A small network like MobileNetV3 for 64 x 64 colour images: inverted residual blocks, squeeze and excite,
and hard swish.
"""

from typing import Any

labels = tuple(f"c{i}" for i in range(10))

#: Of each block: kernel size, expanded channels, output channels, stride, activation,
#: and whether it has squeeze and excite.
BLOCKS = (
    (3, 16, 16, 2, "relu", True),
    (3, 72, 24, 2, "relu", False),
    (3, 88, 24, 1, "relu", False),
    (5, 96, 40, 2, "hard_swish", True),
    (5, 240, 40, 1, "hard_swish", True),
    (5, 120, 48, 1, "hard_swish", True),
    (5, 144, 48, 1, "hard_swish", True),
)


def model() -> Any:
    from keras import Input, Model, layers

    def normalised(x: Any, activation: str) -> Any:
        return layers.Activation(activation)(layers.BatchNormalization()(x))

    def excited(x: Any) -> Any:
        channels = x.shape[-1]
        squeezed = layers.Conv2D(channels // 4, 1, activation="relu")(layers.GlobalAveragePooling2D(keepdims=True)(x))
        return layers.Multiply()([x, layers.Conv2D(channels, 1, activation="hard_sigmoid")(squeezed)])

    image = Input((64, 64, 3))
    x = layers.Rescaling(2.0, offset=-1.0)(image)
    x = normalised(layers.Conv2D(16, 3, 2, "same", use_bias=False)(x), "hard_swish")
    for size, expanded, filters, stride, activation, excites in BLOCKS:
        inner = x if expanded == x.shape[-1] else normalised(layers.Conv2D(expanded, 1, use_bias=False)(x), activation)
        inner = normalised(layers.DepthwiseConv2D(size, stride, "same", use_bias=False)(inner), activation)
        inner = layers.Conv2D(filters, 1, use_bias=False)(excited(inner) if excites else inner)
        inner = layers.BatchNormalization()(inner)
        x = layers.Add()([x, inner]) if stride == 1 and filters == x.shape[-1] else inner
    x = layers.GlobalAveragePooling2D()(normalised(layers.Conv2D(288, 1, use_bias=False)(x), "hard_swish"))
    x = layers.Dropout(0.2)(layers.Dense(256, activation="hard_swish")(x))
    return Model(image, layers.Dense(10)(x))
