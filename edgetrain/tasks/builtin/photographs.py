"""Detect objects in photographs: a small head on a pretrained backbone learns from a few hundred images."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, Final

from edgetrain import limits
from edgetrain.contracts import ClientSettings, LossName, RunDefaults, Schedule, TensorSpec, TrainingDefaults
from edgetrain.models.detection.model_choice import PRETRAINED
from edgetrain.tasks import backbones
from edgetrain.tasks.builtin.detection import Detection, answer_layer

if TYPE_CHECKING:
    import keras

SIDE: Final = 320
#: Channels of the head, and its residual convolutions on each map.
WIDTH: Final = 32
DEPTH: Final = 2
#: Slope of its activations below 0, so that a channel recovers from a step that was too large. It has few to spare.
#: With oneDNN, TensorFlow's graphs use 0.2 after a residual sum whatever the layer says, so another value would spoil
#: exported models.
SLOPE: Final = 0.2
#: Factor on what a residual convolution adds. Adam moves each of its 288 inputs' weights alike; unscaled, a federation
#: diverges.
RESIDUAL_SCALE: Final = 0.25


class PhotographDetection(Detection):
    """Images of any size, scaled to 320 x 320 pixels. A subclass may change its settings or its head."""

    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(SIDE, SIDE, 3))
    loss: ClassVar[LossName] = "regions"
    validation_share: ClassVar[float] = limits.VALIDATION_SHARE
    #: Many short rounds: a camera sees few kinds of scenes, and drifts towards them. Without the warm-up, momentum does
    #: harm.
    client: ClassVar[ClientSettings] = ClientSettings(
        epochs=1,
        batch_size=4,
        optimizer="adam",
        learning_rate=0.01,
        schedule=Schedule(name="cosine", final=0.03, warm_up=6),
        clip_norm=50.0,
        mirror=True,
        shared_moments=True,
    )
    run_defaults: ClassVar[RunDefaults | None] = RunDefaults(rounds=100, momentum=0.75)
    #: All epochs: on a few dozen validation images, the best epoch is mostly luck.
    training_defaults: ClassVar[TrainingDefaults | None] = TrainingDefaults(
        epochs=30, batch_size=4, learning_rate=0.01, patience=0, mirror=True
    )

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return a frozen MobileNetV2 with a feature pyramid as its head. The map has a cell for 8 x 8 pixels."""
        return {PRETRAINED: self._on_backbone}

    def _on_backbone(self) -> "keras.Model":
        from keras import Model, initializers, layers

        image = layers.Input(self.x.shape)
        x: Any = None
        for stride, features in zip((32, 16, 8), backbones.mobilenet(self.x.shape[0])(image)[::-1], strict=True):
            level = layers.Conv2D(WIDTH, 1, kernel_initializer="lecun_normal", name=f"stride{stride}")(features)
            x = layers.LeakyReLU(SLOPE)(level if x is None else layers.Add()([level, layers.UpSampling2D()(x)]))
            for number in range(1, DEPTH + 1):
                small = initializers.RandomNormal(stddev=0.04)
                name = f"stride{stride}_{number}"
                added = layers.Conv2D(WIDTH, 3, padding="same", kernel_initializer=small, name=name)(x)
                x = layers.LeakyReLU(SLOPE)(layers.Add()([x, layers.Rescaling(RESIDUAL_SCALE)(added)]))
        return Model(image, answer_layer(len(self.labels))(x), name=PRETRAINED)
