"""Detect objects in Python: with a downloaded version, on a generated scene, and draw the boxes.

`LocalDetector`, `draw` and `generate_scene` are public as `edgetrain.NAME`, and `make generate` copies their docstrings
into docs/reference/python.md. `read_image_bytes` also serves `edgetrain detect` and detection at an endpoint.

`OwnImage` marks an image as the user's own, which may be larger than the API allows, or have another format.
"""

import io
import os
import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image

from edgetrain import keys
from edgetrain.arguments.calls import word_for_python
from edgetrain.common.bounded_reads import read_file_or_pipe
from edgetrain.common.text.paths import from_home
from edgetrain.documents.feedback import ObjectDocument
from edgetrain.documents.models import DetectedDocument
from edgetrain.errors import UsageError
from edgetrain.inputs.images.decoding import OwnImage, read_rgb
from edgetrain.models.detection import drawing
from edgetrain.predicting.boxes import label_detections


@word_for_python()
class LocalDetector:
    """A downloaded version of a detector, which runs in this process."""

    def __init__(self, folder: str | Path) -> None:
        """Load a detector.

        Args:
            folder: The folder that `Deployment.models.download` wrote.
        """
        from edgetrain.predicting.answering import open_predictor

        predictor, _, _ = open_predictor(folder)
        if predictor.detector is None:
            raise UsageError(
                f"{folder} has no {keys.DETECTOR_FILE}: "
                'expected the folder of deployment.models.download("detection", folder)'
            )
        self._predictor = predictor
        self._labels = predictor.detector.labels

    def detect(self, image: Any, *, min_score: float | None = None) -> Sequence[DetectedDocument]:
        """Return the objects in an image, best first.

        An image far outside the training data, or with more objects than the version reports, gives a `UserWarning`.

        Args:
            image: A file, its bytes, a Pillow image, or an array uint8 [height, width, 3].
            min_score: The lowest score to report, from 0 to 1. Default: the version's.
        """
        # None keeps the version's own maximum of detections.
        answers = self._predictor.detect_objects(
            read_rgb(OwnImage(read_image_bytes(image))), min_score, None, count=False
        )
        for note in (*answers.describe_cut("this image"), *(outlier.remark for outlier in answers.outliers)):
            warnings.warn(note, stacklevel=2)
        # `answers.detections` has the objects of each example, and here there is only one example.
        return label_detections([one for found in answers.detections or () for one in found], self._labels)


def draw(image: Any, detections: Sequence[DetectedDocument | ObjectDocument]) -> Image.Image:
    """Return an image with a labelled box for each detection.

    Args:
        image: Any image that `LocalDetector.detect` takes.
        detections: The result of `detect`, or the true boxes of a scene or of feedback.
    """
    return drawing.draw(read_rgb(OwnImage(read_image_bytes(image))), detections)


def generate_scene(seed: int, number: int, *, night: bool = False) -> tuple[bytes, Sequence[ObjectDocument]]:
    """Return a JPEG file with handwritten digits on a photograph, and its true boxes.

    It is a scene like those of `DataOptions(generate=...)`. No training image has the digits of a scene by day.

    Args:
        seed: The seed of a series of scenes.
        number: The scene's position in that series. The same arguments give the same scene.
        night: Whether the scene is green and noisy, with light and dark swapped.

    Examples:
        >>> image, boxes = edgetrain.generate_scene(seed=0, number=1)
        >>> edgetrain.draw(image, boxes).size
        (192, 192)
    """
    from edgetrain.datasets.synthetic import scenes

    # Each photograph is the background of one camera, and the scenes by day go through the cameras in turn.
    camera = number % len(scenes.PHOTOGRAPHS)
    file, digits = (
        scenes.draw_at_night(seed, number) if night else scenes.draw_scene(seed, camera, number, held_out=True)
    )
    # A scene is a square of `SIDE` pixels, and the result has the edges as fractions of it.
    return file, tuple(
        ObjectDocument(
            label_index=digit.label,
            label=scenes.LABELS[digit.label],
            **{edge: getattr(digit, edge) / scenes.SIDE for edge in ("xmin", "ymin", "xmax", "ymax")},
        )
        for digit in digits
    )


def read_image_bytes(image: Any) -> bytes:
    """Return an image as the bytes of a file.

    Raises:
        UsageError: it is not an image, or its file cannot be read.
    """
    if isinstance(image, bytes):
        return image
    if isinstance(image, str | os.PathLike):
        try:
            return read_file_or_pipe(from_home(Path(image)))
        except OSError as error:
            raise UsageError(f"{image} cannot be read: {error.strerror or error}") from error
    # An array may be grey [height, width], RGB or RGBA.
    if (
        isinstance(image, np.ndarray)
        and image.dtype == np.uint8
        and image.shape[2:] in ((), (3,), (4,))
        and image.ndim > 1
    ):
        image = Image.fromarray(image)
    if not isinstance(image, Image.Image):
        raise UsageError(
            f'the image is {type(image).__name__}: expected a file, as in detect("cat.jpg"), '
            "or an array uint8 [height, width, 3]"
        )
    file = io.BytesIO()
    # PNG is lossless, and level 1 is fast. The EXIF data keep the image's orientation.
    image.convert("RGB").save(file, "PNG", compress_level=1, exif=image.getexif())
    return file.getvalue()
