"""The task `detection`, which joins the networks that find objects."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

from edgetrain.contracts import TensorSpec
from edgetrain.models.detection.model_choice import DINOV2, LARGE, PRETRAINED
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.detection import SMALL, Detection
from edgetrain.tasks.builtin.dinov2_photographs import Dinov2Detection
from edgetrain.tasks.builtin.large_photographs import LargePhotographDetection
from edgetrain.tasks.builtin.photographs import PhotographDetection

if TYPE_CHECKING:
    import keras


class _AllModels(Detection):
    """The task `detection`. Each of its models has its own input and settings, and therefore its own class."""

    def models(self) -> Mapping[str, Callable[[], "keras.Model"]]:
        """Return all models, that of this class first."""
        own = super().models()
        return {**own, **{name: self._builder(name) for name in _CLASSES if name not in own}}

    def model_for(self, *, is_generated: bool) -> str:
        """Return the small network for generated scenes, whose digits must not be mirrored, or the pretrained one.

        Images with boxes may choose the large one in its place (`edgetrain.models.detection.model_choice`).
        """
        return SMALL if is_generated else PRETRAINED

    def with_model(self, name: str) -> Task:
        """Return the task with this model's input and settings."""
        return _CLASSES[name]().with_labels(self.labels).with_objects(self.y[0].shape[0])

    def with_shapes(self, x: TensorSpec, y: tuple[TensorSpec, ...]) -> Task:
        """Return the task with the model that takes these images."""
        name = next((name for name, kind in _CLASSES.items() if kind.x.shape == x.shape), SMALL)
        return self.with_model(name).with_objects(y[0].shape[0])

    def _builder(self, name: str) -> Callable[[], "keras.Model"]:
        return lambda: self.with_model(name).models()[name]()


class BuiltInDetection(_AllModels):
    """The task `detection` with the small network."""


class _BuiltInPhotographs(_AllModels, PhotographDetection):
    """The task `detection` with the pretrained backbone."""


class _BuiltInLarge(_AllModels, LargePhotographDetection):
    """The task `detection` with the large network."""

    average_boxes = True


class _BuiltInDinov2(_AllModels, Dinov2Detection):
    """The task `detection` with the transformer."""


_CLASSES: Final[Mapping[str, type[Detection]]] = {
    SMALL: BuiltInDetection,
    PRETRAINED: _BuiltInPhotographs,
    LARGE: _BuiltInLarge,
    DINOV2: _BuiltInDinov2,
}
