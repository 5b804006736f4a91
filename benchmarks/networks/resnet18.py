"""ResNet-18 for 32 x 32 colour images: a first convolution of 3 x 3 and no pool after it,
with explicit padding before each stride.
"""

from typing import Any

labels = tuple(f"c{i}" for i in range(10))


def model() -> Any:
    from keras import Input, Model, layers

    def conv(x: Any, filters: int, size: int = 3, stride: int = 1) -> Any:
        if stride > 1 and size > 1:
            x = layers.ZeroPadding2D(size // 2)(x)
        x = layers.Conv2D(filters, size, stride, "same" if stride == 1 else "valid", use_bias=False)(x)
        return layers.BatchNormalization(momentum=0.9, epsilon=1e-5)(x)

    image = Input((32, 32, 3))
    x = layers.ReLU()(conv(image, 64))
    for filters, first_stride in ((64, 1), (128, 2), (256, 2), (512, 2)):
        for stride in (first_stride, 1):
            inner = conv(layers.ReLU()(conv(x, filters, stride=stride)), filters)
            x = layers.ReLU()(inner + (x if stride == 1 else conv(x, filters, 1, stride)))
    return Model(image, layers.Dense(10)(layers.GlobalAveragePooling2D()(x)))
