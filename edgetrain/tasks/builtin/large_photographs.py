"""Detect objects in varied scenes: larger images, a wider head, and a pretrained backbone that partly learns."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, Final

from edgetrain import limits
from edgetrain.contracts import ClientSettings, LossName, RunDefaults, TensorSpec, TrainingDefaults
from edgetrain.models.detection.centres import BOX_NUMBERS
from edgetrain.models.detection.model_choice import LARGE
from edgetrain.tasks import backbones
from edgetrain.tasks.builtin.detection import Detection

if TYPE_CHECKING:
    import keras

SIDE: Final = 512
#: A map's stride -> the channels of the head on it.
WIDTHS: Final = {32: 96, 16: 64, 8: 32}
#: Residual convolutions on each map.
DEPTH: Final = 2
#: The head's weights are stored this many times smaller than they act. Adam moves all weights alike, so with one
#: learning rate the head learns this much faster than the pretrained layers, centrally and at every client.
GAIN: Final = 8.0
#: Factor on what a residual convolution adds.
RESIDUAL_SCALE: Final = 0.5
#: Slope of the activations below 0. With oneDNN, TensorFlow's graphs use 0.2 after a residual sum whatever the layer
#: says.
SLOPE: Final = 0.2
#: Initial outputs of every cell: the logit of each class, and a box of a tenth of the image.
FIRST_LOGIT: Final = -5.0
FIRST_BOX: Final = (0.0, 0.0, -1.0, -1.0)


class LargePhotographDetection(Detection):
    """Images of any size, scaled to 512 x 512 pixels. A subclass may change its settings or its head."""

    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(SIDE, SIDE, 3))
    loss: ClassVar[LossName] = "soft_regions"
    validation_share: ClassVar[float] = limits.VALIDATION_SHARE
    #: A client sends the gradient of one batch, and the server makes Muon's step. Local steps of Adam would distort its
    #: directions.
    client: ClassVar[ClientSettings] = ClientSettings(
        steps=1, batch_size=4, optimizer="sgd", learning_rate=0.004, clip_norm=50.0, mirror=True, views=True
    )
    run_defaults: ClassVar[RunDefaults | None] = RunDefaults(rounds=320, strategy="fedmuon")
    training_defaults: ClassVar[TrainingDefaults | None] = TrainingDefaults(
        epochs=100,
        examples_seen=13_500,
        batch_size=4,
        learning_rate=0.0004,
        patience=0,
        mirror=True,
        views=True,
        optimizer="muon",
    )

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return a MobileNetV2 whose last blocks learn, with a feature pyramid. A cell of its map is 8 x 8 pixels."""
        return {LARGE: self._on_tuned_backbone}

    def _on_tuned_backbone(self) -> "keras.Model":
        from keras import Model, layers

        def refined(x: Any, stride: int) -> Any:
            x = layers.LeakyReLU(SLOPE)(x)
            for number in range(1, DEPTH + 1):
                added = convolve(x, WIDTHS[stride], 3, f"stride{stride}_{number}", scale=RESIDUAL_SCALE)
                x = layers.LeakyReLU(SLOPE)(layers.Add()([x, added]))
            return x

        image = layers.Input(self.x.shape)
        fine, middle = backbones.mobilenet(self.x.shape[0], tuned=True)(image)
        x = refined(convolve(middle, WIDTHS[32], 3, "stride32", step=2), 32)
        for stride, features in ((16, middle), (8, fine)):
            coarser = layers.UpSampling2D()(convolve(x, WIDTHS[stride], 1, f"to_stride{stride}"))
            x = refined(layers.Add()([convolve(features, WIDTHS[stride], 1, f"stride{stride}"), coarser]), stride)
        return Model(image, predict_cells(x, len(self.labels)), name=LARGE)


def convolve(
    x: Any, filters: int, size: int, name: str, *, scale: float = 1.0, step: int = 1, variance: float | None = None
) -> Any:
    """Apply a new convolution whose weights act `GAIN` times larger than they are stored, and scale its output.

    `variance` is that of its first outputs before `scale`, relative to the input's. By default it is He's, or LeCun's
    for size 1.
    """
    from keras import initializers, layers

    first = initializers.VarianceScaling((variance or (2 if size > 1 else 1)) / GAIN**2)
    layer = layers.Conv2D(filters, size, strides=step, padding="same", kernel_initializer=first, name=name)
    return layers.Rescaling(GAIN * scale)(layer(x))


def predict_cells(x: Any, classes: int) -> Any:
    """Apply a head's last layer, with the same gain: it returns a logit for each class and a box, in each cell."""
    from keras import initializers, layers

    first = [FIRST_LOGIT] * classes + [*FIRST_BOX]
    answer = layers.Conv2D(
        classes + BOX_NUMBERS,
        1,
        name="answer",
        padding="same",
        kernel_initializer=initializers.RandomNormal(stddev=0.01 / GAIN),
        bias_initializer=initializers.Constant([value / GAIN for value in first]),
    )
    return layers.Rescaling(GAIN)(answer(x))
