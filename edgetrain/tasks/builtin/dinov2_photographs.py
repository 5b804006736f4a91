"""Detect objects with a small head on two frozen networks (ADR 91).

DINOv2-small knows what they are, and MobileNetV2 where they end.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, Final

from edgetrain import limits
from edgetrain.contracts import ClientSettings, LossName, RunDefaults, TensorSpec, TrainingDefaults
from edgetrain.models.detection.model_choice import DINOV2
from edgetrain.tasks import backbones
from edgetrain.tasks.builtin.detection import Detection
from edgetrain.tasks.builtin.large_photographs import convolve, predict_cells
from edgetrain.tasks.pretrained.rounding import round_features

if TYPE_CHECKING:
    import keras

SIDE: Final = 448
#: The blocks of DINOv2 whose outputs the head takes.
BLOCKS: Final = (6, 9, 12)
#: Channels of the head on the patches and on the coarser map, and on the finer one.
WIDTH = 64
FINE_WIDTH = 48
#: The shares of the two maps' features that a step leaves out: with few views of an image, the head would learn them by
#: heart.
DROPOUT = 0.5
FINE_DROPOUT = 0.15
#: The variance of a new convolution's outputs, relative to its input's.
VARIANCE: Final = 0.5


class Dinov2Detection(Detection):
    """Images of any size, scaled to 448 x 448 pixels."""

    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(SIDE, SIDE, 3))
    average_boxes: ClassVar[bool] = True
    loss: ClassVar[LossName] = "soft_regions"
    validation_share: ClassVar[float] = limits.VALIDATION_SHARE
    program_batch: ClassVar[int] = 1
    #: A client sends the gradient of one batch, and the server makes Muon's step.
    client: ClassVar[ClientSettings] = ClientSettings(
        steps=1, batch_size=4, optimizer="sgd", learning_rate=0.004, clip_norm=50.0, mirror=True
    )
    run_defaults: ClassVar[RunDefaults | None] = RunDefaults(rounds=200, strategy="fedmuon")
    training_defaults: ClassVar[TrainingDefaults | None] = TrainingDefaults(
        epochs=20, examples_seen=9_000, batch_size=4, learning_rate=0.0004, patience=0, mirror=True, optimizer="muon"
    )

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return the two frozen networks with a feature pyramid as their head. The map has a cell for 7 x 7 pixels."""
        return {DINOV2: self._build_network}

    def _build_network(self) -> "keras.Model":
        from keras import Model, layers

        from edgetrain.tasks.pretrained import mobilenet

        side = self.x.shape[0]
        # At this side, MobileNetV2's map of stride 16 has a cell for each of DINOv2's patches of 14 pixels.
        larger_side = side * 16 // 14
        image = layers.Input(self.x.shape)
        enlarged = layers.Resizing(larger_side, larger_side, name="enlarged")(image)
        fine, middle = mobilenet.network(larger_side, wide=True)(enlarged)
        patches = layers.Concatenate(name="joined")([*backbones.dinov2(side, blocks=BLOCKS)(image), middle])
        cells = add_head(round_features(patches, "patches"), round_features(fine, "fine"), len(self.labels))
        return Model(image, cells, name=f"{DINOV2}_detector")


def add_head(patches: Any, fine: Any, classes: int) -> Any:
    """Return a detector's output from the patches' features, and from a map with twice as many rows and columns."""
    from keras import layers

    def transform(x: Any, filters: int, size: int, name: str, **settings: Any) -> Any:
        return convolve(layers.Activation("silu")(x), filters, size, name, variance=VARIANCE, **settings)

    def refine(x: Any, *names: str) -> Any:
        for name in names:
            x = layers.Add()([x, transform(x, x.shape[-1], 3, name, scale=0.5)])
        return x

    patches = convolve(layers.Dropout(DROPOUT)(patches), WIDTH, 1, "stride14", scale=0.5)
    fine = convolve(layers.Dropout(FINE_DROPOUT)(fine), FINE_WIDTH, 1, "stride7", scale=0.75, variance=VARIANCE)
    x = refine(patches, "stride14_1")
    coarse = refine(transform(x, WIDTH, 2, "stride28", step=2), "stride28_1", "stride28_2", "stride28_3")
    x = refine(layers.Add()([x, layers.UpSampling2D()(coarse)]), "stride14_2")
    x = layers.UpSampling2D()(transform(x, FINE_WIDTH, 1, "to_stride7"))
    x = refine(layers.Add()([x, fine]), "stride7_1", "stride7_2")
    return predict_cells(layers.Activation("silu")(x), classes)
