"""ResNet-20 for 32 x 32 colour images, with group normalisation in place of batch normalisation,
as is usual in federated learning.
"""

from typing import Any

labels = tuple(f"c{i}" for i in range(10))


def model() -> Any:
    from keras import Input, Model, layers

    def conv(x: Any, filters: int, size: int = 3, stride: int = 1) -> Any:
        x = layers.Conv2D(filters, size, stride, "same", use_bias=False, kernel_initializer="he_normal")(x)
        return layers.GroupNormalization(groups=2)(x)

    image = Input((32, 32, 3))
    x = layers.Activation("relu")(conv(image, 16))
    for filters, first_stride in ((16, 1), (32, 2), (64, 2)):
        for stride in (first_stride, 1, 1):
            inner = conv(layers.Activation("relu")(conv(x, filters, stride=stride)), filters)
            skipped = x if stride == 1 else conv(x, filters, 1, stride)
            x = layers.Activation("relu")(layers.add([inner, skipped]))
    x = layers.Flatten()(layers.AveragePooling2D(8)(x))
    return Model(image, layers.Dense(10)(x))
