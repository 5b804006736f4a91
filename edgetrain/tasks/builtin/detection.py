"""Detect objects in images by their centres. `edgetrain.tasks.compiler.lowering.centres` has papers and the loss.

The data define the classes, and how many objects an image may have. The small network learns from scratch, and needs
thousands of images; `edgetrain.tasks.builtin.photographs` has a pretrained one. It has no batch normalisation: a
client has too few images for statistics, and averaging the statistics of different cameras gives no useful ones.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, Final, Self

from edgetrain import limits
from edgetrain.common.text.option_words import option
from edgetrain.contracts import ClientSettings, LossName, MetricName, Schedule, TensorSpec
from edgetrain.errors import UsageError
from edgetrain.models.detection.centres import BOX_NUMBERS, OBJECT_NUMBERS
from edgetrain.tasks.base import Examples, Task

if TYPE_CHECKING:
    import keras

SIDE: Final = 96
SMALL: Final = "centrenet"
#: Room for objects in an image. It is doubled until the data fit, so that similar data sets share a program.
MIN_OBJECTS: Final = 16
#: Initial logit of every cell: nearly all cells are not centres, and the first steps need not learn that.
FIRST_LOGIT: Final = -4.0
#: Room for the objects of an image, if no import shows how full the images are.
OBJECTS_WITHOUT_DATA: Final = 64


class Detection(Task):
    """Images of any size, scaled to 96 x 96 pixels."""

    name: ClassVar[str] = "detection"
    title: ClassVar[str] = "Things in pictures (COCO's layout)"
    x: ClassVar[TensorSpec] = TensorSpec(name="x", shape=(SIDE, SIDE, 3))
    x_range: ClassVar[tuple[float, float]] = (0.0, 255.0)
    y: ClassVar[tuple[TensorSpec, ...]] = (TensorSpec(name="y", shape=(MIN_OBJECTS, OBJECT_NUMBERS)),)
    labels: ClassVar[tuple[str, ...]] = tuple("0123456789")
    loss: ClassVar[LossName] = "centres"
    metrics: ClassVar[tuple[MetricName, ...]] = ("ap50", "ap")
    #: Small batches: a camera has few images, and averaging over cameras reduces the noise.
    program_batch: ClassVar[int] = 4
    client: ClassVar[ClientSettings] = ClientSettings(
        epochs=1,
        batch_size=4,
        optimizer="adam",
        learning_rate=0.002,
        schedule=Schedule(name="cosine", final=0.1),
        clip_norm=50.0,
    )
    preprocessing: ClassVar[Mapping[str, Any]] = {"resize": "edgetrain.inputs.images.decoding.resize", "scale": 1.0}
    _data_define_y: ClassVar[bool] = False

    def lacks_labels(self) -> bool:
        """Return whether the task has the default classes, which are those of generated scenes."""
        return self.labels is Detection.labels

    def with_labels(self, labels: tuple[str, ...]) -> Self:
        """Return the same task with other classes."""
        return self._derived(labels=labels)

    def with_objects(self, most: int) -> Self:
        """Return the task with room for `most` objects, up to the limit; unchanged if its class defines `y`."""
        if not self._data_define_y and self.y is not Detection.y:
            return self
        room = min(limits.PICTURE_OBJECTS, max(MIN_OBJECTS, 1 << (most - 1).bit_length()))
        return self._derived(y=(TensorSpec(name="y", shape=(room, OBJECT_NUMBERS)),), _data_define_y=True)

    def with_shapes(self, x: TensorSpec, y: tuple[TensorSpec, ...]) -> Task:  # noqa: ARG002 (the class defines x)
        """Return the same task with the room for objects that `y` has."""
        return self.with_objects(y[0].shape[0])

    def _derived(self, **attributes: Any) -> Self:
        own = type(self)
        other: type[Self] = type(own.__name__, (own,), {"__module__": own.__module__, **attributes})
        return other()

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return a pyramid with residual blocks: 0.6 million parameters, a map of 24 x 24 cells."""
        return {SMALL: lambda: self._network((64, 96, 128))}

    def load(self) -> Examples:
        """Refuse: the data are the user's own.

        Raises:
            UsageError: always; the message explains how to import them.
        """
        raise UsageError(
            f"task {self.name} has no data of its own: "
            f"give images with `{option('coco')}`, `{option('voc')}` or `{option('yolo')}`, "
            f"a public set with `{option('dataset', 'bccd')}`, or generate some with `{option('generate', 'N')}`"
        )

    def _network(self, widths: tuple[int, int, int]) -> "keras.Model":
        from keras import Model, layers

        def conv(filters: int, size: int, name: str, **settings: Any) -> "keras.Layer":
            chosen = {"padding": "same", "activation": "relu", "kernel_initializer": "he_normal"} | settings
            return layers.Conv2D(filters, size, name=name, **chosen)

        def residual(x: Any, filters: int, name: str) -> Any:
            """Add a residual block that starts at zero, so that a deep network learns at once without normalisation."""
            added = conv(filters, 3, f"{name}_1")(x)
            added = conv(filters, 3, f"{name}_2", activation=None, kernel_initializer="zeros")(added)
            return layers.ReLU(name=f"{name}_relu")(layers.Add(name=name)([x, added]))

        def joined(fine: Any, coarse: Any, filters: int, name: str) -> Any:
            coarse = layers.UpSampling2D(name=f"{name}_up")(conv(filters, 1, f"{name}_narrow", activation=None)(coarse))
            return layers.ReLU(name=f"{name}_relu")(layers.Add(name=name)([fine, coarse]))

        image = layers.Input(self.x.shape)
        x = layers.Rescaling(1 / 64, -2.0, name="range")(image)
        quarter = residual(conv(widths[0], 8, "stem", strides=4)(x), widths[0], "quarter")
        eighth = residual(conv(widths[1], 3, "to_eighth", strides=2)(quarter), widths[1], "eighth")
        sixteenth = conv(widths[2], 3, "sixteenth")(conv(widths[2], 3, "to_sixteenth", strides=2)(eighth))
        eighth = joined(eighth, sixteenth, widths[1], "eighth_joined")
        quarter = joined(quarter, eighth, widths[0], "quarter_joined")
        answer = answer_layer(len(self.labels))(conv(widths[0], 3, "head")(quarter))
        return Model(image, answer, name=SMALL)


def answer_layer(classes: int) -> "keras.Layer":
    """Return the last layer of a detector: a logit for each class and a box, in each cell."""
    from keras import initializers, layers

    return layers.Conv2D(
        classes + BOX_NUMBERS,
        1,
        name="answer",
        padding="same",
        kernel_initializer=initializers.RandomNormal(stddev=0.01),
        bias_initializer=initializers.Constant([FIRST_LOGIT] * classes + [0.0] * BOX_NUMBERS),
    )
