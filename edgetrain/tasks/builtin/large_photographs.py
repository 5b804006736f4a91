"""Detect objects in varied scenes: larger pictures, a wider head, and a pretrained backbone whose last blocks learn too."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, Final

from edgetrain import limits
from edgetrain.contracts import ClientSettings, LossName, RunDefaults, Schedule, TensorSpec, TrainingDefaults
from edgetrain.detection.centres import BOX_NUMBERS
from edgetrain.detection.model_choice import LARGE
from edgetrain.tasks import backbones
from edgetrain.tasks.builtin.detection import Detection

if TYPE_CHECKING:
    import keras

SIDE: Final = 512
#: A map's stride -> the channels of the head on it, and its residual convolutions.
LEVELS: Final = {32: (128, 1), 16: (64, 2), 8: (32, 2)}
#: The head's weights are stored this many times smaller than they act. Adam moves all weights alike, so with one learning rate the head
#: learns this much faster than the pretrained layers, centrally and at every client.
GAIN: Final = 8.0
#: Factor on what a residual convolution adds.
RESIDUAL_SCALE: Final = 0.5
#: Slope of the activations below 0. With oneDNN, TensorFlow's graphs use 0.2 after a residual sum whatever the layer says.
SLOPE: Final = 0.2
#: Initial outputs of every cell: the logit of each class, and a box of a tenth of the picture.
FIRST_LOGIT: Final = -5.0
FIRST_BOX: Final = (0.0, 0.0, -1.0, -1.0)


class LargePhotographDetection(Detection):
    """Pictures of any size, scaled to 512 x 512 pixels. Derive a task from this class to change its settings or its head."""

    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(SIDE, SIDE, 3))
    loss: ClassVar[LossName] = "soft_regions"
    validation_share: ClassVar[float] = limits.VALIDATION_SHARE
    client: ClassVar[ClientSettings] = ClientSettings(
        epochs=1,
        batch_size=4,
        optimizer="adam",
        learning_rate=0.00025,
        schedule=Schedule(name="cosine", final=0.03, warm_up=6),
        clip_norm=50.0,
        mirror=True,
        views=True,
        shared_moments=True,
    )
    run_defaults: ClassVar[RunDefaults | None] = RunDefaults(rounds=60, momentum=0.75)
    training_defaults: ClassVar[TrainingDefaults | None] = TrainingDefaults(
        epochs=100, examples_seen=12_000, batch_size=4, learning_rate=0.00025, patience=0, mirror=True, views=True
    )

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return a MobileNetV2 whose last blocks learn, with a feature pyramid as its head. The map has a cell for 8 x 8 pixels."""
        return {LARGE: self._on_tuned_backbone}

    def _on_tuned_backbone(self) -> "keras.Model":
        from keras import Model, initializers, layers

        def convolved(x: Any, filters: int, size: int, name: str, scale: float = 1.0) -> Any:
            variance = (2 if size > 1 else 1) / GAIN**2
            first = initializers.VarianceScaling(variance)
            return layers.Rescaling(GAIN * scale)(
                layers.Conv2D(filters, size, padding="same", kernel_initializer=first, name=name)(x)
            )

        picture = layers.Input(self.x.shape)
        maps = backbones.mobilenet(self.x.shape[0], tuned=True)(picture)[::-1]
        x: Any = None
        for (stride, (width, depth)), features in zip(LEVELS.items(), maps, strict=True):
            level = convolved(features, width, 1, f"stride{stride}")
            if x is not None:
                level = layers.Add()([level, layers.UpSampling2D()(convolved(x, width, 1, f"to_stride{stride}"))])
            x = layers.LeakyReLU(SLOPE)(level)
            for number in range(1, depth + 1):
                added = convolved(x, width, 3, f"stride{stride}_{number}", RESIDUAL_SCALE)
                x = layers.LeakyReLU(SLOPE)(layers.Add()([x, added]))
        first = [FIRST_LOGIT] * len(self.labels) + [*FIRST_BOX]
        answer = layers.Conv2D(
            len(self.labels) + BOX_NUMBERS,
            1,
            name="answer",
            padding="same",
            kernel_initializer=initializers.RandomNormal(stddev=0.01 / GAIN),
            bias_initializer=initializers.Constant([value / GAIN for value in first]),
        )
        return Model(picture, layers.Rescaling(GAIN)(answer(x)), name=LARGE)
