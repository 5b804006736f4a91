"""The rule that chooses between the small and the large pretrained detector, from figures of the training images.

The small one is enough for only two kinds of data: similar scenes, as from a fixed camera, with few classes and few
tiny objects; and one class of large objects. In doubt the rule takes the large one, which costs time, but no accuracy.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Self

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.figures import format_percent
from edgetrain.common.text.option_words import option

#: The small detector.
PRETRAINED: Final = "mobilenet"
LARGE: Final = "mobilenet-large"
#: A third detector, which the rule never chooses, because it takes about a second for an image.
DINOV2: Final = "dinov2"
#: The key in `DataIndex.source` under which an import stores the `reason` of its `ModelChoice`.
MODEL_REASON: Final = "model_reason"
WITHOUT_IMAGES: Final = (
    f"Model {PRETRAINED}, because there are no images to choose by. "
    f"It suits a fixed camera, or one class of large objects; for varied scenes or tiny objects, add --model {LARGE}."
)

#: Side of the thumbnails that are compared.
#: At this size moving objects matter little, and the scene's layout and colours remain.
THUMBNAIL: Final = 8
#: Scenes look alike up to this difference. A microscope has 0.05, and sets of snapshots have 0.25 to 0.5.
ALIKE: Final = 0.10
#: An object's size is the square root of its share of the image. Tiny: two cells of the small model's map. Big:
#: COCO's 96 pixels of 320.
TINY: Final = 0.05
BIG: Final = 0.30
#: The most classes for the small model's head of 32 channels.
FEW_CLASSES: Final = 16


@dataclass(frozen=True)
class Survey:
    """Figures of a set's training images.

    Three quarters of the thumbnails differ from their median by at most `difference`,
    as a fraction of their brightness. Nine tenths of the objects have at least this `size`.
    """

    difference: float
    size: float
    classes: int

    @classmethod
    def of(cls, thumbnails: npt.NDArray[np.uint8], areas: Sequence[float], classes: int) -> Self:
        """Measure thumbnails [n, height, width, 3], and the areas of objects as fractions of their images."""
        normalised = thumbnails / np.maximum(thumbnails.mean((1, 2, 3), keepdims=True), 1)  # the light may change
        differences = np.abs(normalised - np.median(normalised, 0)).mean((1, 2, 3))
        difference = np.quantile(differences, 0.75)
        size = np.sqrt(np.quantile(areas, 0.1))
        return cls(round(float(difference), 3), round(float(size), 3), classes)


@dataclass(frozen=True)
class ModelChoice:
    """A model, and the sentences that give the reason and name the option for the other one."""

    model: str
    reason: str


def choose(survey: Survey) -> ModelChoice:
    """Return the model that suits these images."""
    model, why = _suited(survey)
    other = f"{option('model', LARGE)} is slower, and can be more accurate"
    if model == LARGE:
        other = f"{option('model', PRETRAINED)} is quicker, and usually much less accurate on such images"
    return ModelChoice(model, f"Model {model}, because {why}. {other}.")


def keep(model: str, why: str, survey: Survey) -> ModelChoice:
    """Return the given model whatever the images are, with a reason that also names the one that would suit them.

    `why` is a clause that can follow "because", such as "version 3 has it".
    """
    suited, because = _suited(survey)
    if model == DINOV2:
        return ModelChoice(
            model, f"Model {model}, because {why}. {option('model', suited)} is much quicker, and smaller."
        )
    advice = (
        "It also suits the images" if suited == model else f"{option('model', suited)} would suit the images better"
    )
    return ModelChoice(model, f"Model {model}, because {why}. {advice}: {because}.")


def _suited(survey: Survey) -> tuple[str, str]:
    """Return the model that suits the images, and the reason as a clause that can follow "because"."""
    is_alike = survey.difference <= ALIKE
    differ = (
        f"they differ by {format_percent(survey.difference, decimals=None)}; "
        f"the limit is {format_percent(ALIKE, decimals=None)}"
    )
    scenes = f"the scenes {'look alike' if is_alike else 'vary'} ({differ})"

    def sizes(limit: float) -> str:
        size = format_percent(survey.size, decimals=None)
        return (
            f"the smallest tenth span up to {size} of an image's side; "
            f"the limit is {format_percent(limit, decimals=None)}"
        )

    if is_alike and survey.size < TINY:
        return LARGE, f"many objects are tiny ({sizes(TINY)})"
    if is_alike and survey.classes > FEW_CLASSES:
        return LARGE, f"there are {survey.classes} classes (the limit is {FEW_CLASSES})"
    if is_alike:
        return PRETRAINED, f"{scenes} and few objects are tiny ({sizes(TINY)})"
    if survey.classes > 1:
        return LARGE, f"{scenes} and there are {survey.classes} classes"
    if survey.size < BIG:
        return LARGE, f"{scenes} and not all objects are large ({sizes(BIG)})"
    return PRETRAINED, f"there is one class, and its objects are large ({sizes(BIG)})"
