"""Read a classifier's images from folders: one for each client, with one for each class in it.

`ClassFolders` finds each file's client and class. This subclass decodes the images, and keeps a photograph with its
copies and frames on one side of the split, so that the test set does not contain what was trained on.
`holdout/image_sides.py` finds these groups.

An image's *side* is training or test. A *part* is one client's examples of one side. An *owner* is a site or a device,
which reads all images as one client. `decoded` is a cache of the images that an earlier reading has decoded.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property, partial
from pathlib import Path
from typing import Any, ClassVar, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.formats import other_format
from edgetrain.datasets.boxes.images import IMAGE_FOLDERS
from edgetrain.datasets.class_folders import ClassFolders
from edgetrain.datasets.class_layout import ClassFiles
from edgetrain.datasets.holdout.image_sides import ImageGroups, OwnedImage
from edgetrain.datasets.holdout.known_sides import TEST, TRAINING, UNKNOWN
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.images.networks import COLOURS
from edgetrain.datasets.images.survey import find_damage, name_image_in_errors, survey_images
from edgetrain.datasets.opening import FolderOptions
from edgetrain.datasets.sources import ClientPart, checked_examples
from edgetrain.datasets.splits import Split
from edgetrain.errors import UsageError
from edgetrain.inputs.images.copies import fingerprint_pixels
from edgetrain.inputs.images.decoding import UPPER_BITS, is_deep, own_formats
from edgetrain.inputs.images.resizing import example_of
from edgetrain.inputs.images.spec import is_like_image
from edgetrain.tasks.base import Task
from edgetrain.tasks.example_identity import hash_rows

#: An image's pixels, and whether they have more than 8 bits.
Example = tuple[npt.NDArray[Any], bool]
#: The bytes of a PNG that show its depth.
HEADER: Final = 25
DEEP: Final = (
    "Images with 16 bits (divided by 256) or floats, whose pixels may not span 0 to 255, so the model has to scale them"
)
HEIC: Final = (
    "Skipped HEIC images, which cannot be read; export them from the phone as JPEG, or convert them with heif-convert"
)
IMAGE_FILES: Final = ClassFiles(
    noun="images",
    example="image.jpg",
    endings=own_formats(),
    find_damage=find_damage,
    unsupported={".heic": HEIC, ".heif": HEIC},
    other_layout=", or for a detector the boxes, such as NAME.txt next to NAME.jpg",
)


class ImageClassFolders(ClassFolders):
    """Images that are scaled to a task's input. Pixels are from 0 to 255, unless they have more than 8 bits."""

    kind: ClassVar[str] = IMAGE_FOLDERS
    files = IMAGE_FILES

    def __init__(self, task: Task, folder: Path, options: FolderOptions) -> None:
        """Sort the images, or raise `UsageError` unless the task classifies images."""
        shape = task.x.shape
        if task.kind != "classification" or not is_like_image(shape):
            boxes = (
                other_format(folder)
                or f"for images with boxes, use {option('coco')}, {option('voc')} or {option('yolo')}"
            )
            raise UsageError(f"task {task.name} is not an image classifier, as {option('images')} expects: {boxes}")
        super().__init__(task, folder, options)
        self._decoded = options.decoded
        # For one owner's data, `origins` keeps the client folder of each image. An image is one example, hence the 1.
        owned = self._by_client.get(options.owner, []) if options.owner else []
        self.origins = {
            name: [(image.origin, 1) for image in owned if (image.split is Split.TEST) == is_test]
            for name, is_test in (("train", False), ("test", True))
        }

    def description(self) -> Mapping[str, Any]:
        """Return the images by hash, how test examples are chosen, and how they are stored."""
        described = {**super().description()}
        # The description is hashed into the data set's id, so this key has to keep its name.
        described["pictures"] = described.pop("files")
        return described | {"dtype": "uint8"} if self._fits_bytes else described

    @cached_property
    def _fits_bytes(self) -> bool:
        """Return whether all clients' examples are uint8, which takes a quarter of the room.

        A trainer's code always gets float32.
        """
        # Bytes are used only for colour images in the default range of 0 to 255, and only if none has more than 8 bits.
        if self._task.is_trainer or self._task.x.shape[-1] != COLOURS or self._task.x_range is not None:
            return False
        return not survey_images(one.path for images in self._by_client.values() for one in images).deep

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, client by client."""
        seen = Remarks()
        sides = Sides(self.earlier_sides)
        groups = self._group_images()
        # The number of images of the clients so far. `groups` counts its rows over all clients, in the same sorted
        # order.
        earlier_images = 0
        for client, images in sorted(self._by_client.items()):
            y = self._number_classes(images)
            x = np.empty((len(images), *self._task.x.shape), np.uint8 if self._fits_bytes else np.float32)
            for row, image in zip(x, images, strict=True):
                self._read_into(row, image.path, seen)
            self.notes = [*self._left_out, *seen.sentences()]
            if not self._fits_bytes:
                x, y = checked_examples(self._task, f"images of {client or 'the test split'}", x, y)
            in_test_split = np.array([image.split is Split.TEST for image in images])
            rows = earlier_images + np.arange(len(y))
            earlier_images += len(y)
            # With `is_apart`, a client's sides must not depend on other clients' images, so only its own earlier
            # images are looked up.
            owner = client if groups.is_apart and self.has_owners else None
            # This runs even if the data have their own test split, because `sides` collects the keys for the note
            # about copies.
            drawn = groups.choose_test(sides, client, rows, self._find_earlier_sides(x, owner), y)
            held_out = in_test_split | (drawn & (groups.is_redrawn or not self.has_own_test))
            groups.record(rows, np.where(held_out, TEST, TRAINING))
            paths = np.array([image.path for image in images], object)
            for is_test in (False, True):
                if (chosen := held_out == is_test).any():
                    yield ClientPart(
                        client,
                        is_test,
                        x if chosen.all() else x[chosen],
                        y[chosen],
                        files=paths[chosen],
                        sources=groups.list_sources(rows[chosen]),
                    )
        self.tests_latest = groups.tests_latest
        notes, self.caveats = groups.describe()
        self.notes = [*self.notes, *sides.describe_copies(), *notes]

    def _group_images(self) -> ImageGroups:
        """Find the copies and the sources of all images, in the order of their clients."""
        owned = (
            OwnedImage(
                client,
                image.path.read_bytes,
                image.path,
                image.named if self._finds_sources else None,
                label,
                TEST if image.split is Split.TEST else TRAINING,
            )
            for client, images in sorted(self._by_client.items())
            for image, label in zip(images, self._number_classes(images).tolist(), strict=True)
        )
        return ImageGroups(owned, self._hold_out, has_owners=self.has_owners, decoded=self._decoded)

    def _find_earlier_sides(self, x: npt.NDArray[Any], owner: str | None) -> npt.NDArray[Any]:
        """Return the sides that these images had. An imported data set has only their scaled pixels."""
        if not len(self.earlier_sides):
            return np.full(len(x), UNKNOWN)
        return self.earlier_sides.find(hash_rows(x), [*map(fingerprint_pixels, x)], owner)["side"]

    def _read_into(self, row: npt.NDArray[Any], path: Path, seen: Remarks) -> None:
        """Write an image into its row of the examples.

        That row is what `decoded` keeps, so that no image is in memory twice.
        """

        def place(example: Example) -> Example:
            row[...] = example[0]
            return row, example[1]

        shape = self._task.x.shape
        decode = partial(example_of, path, shape)
        with name_image_in_errors(path):
            # `has_levels`: the decoded pixels still have more than 8 bits. If only the file's header shows such a
            # depth, decoding has kept the upper 8 bits.
            _, has_levels = place(decode()) if self._decoded is None else self._decoded.get(path, shape, decode, place)
        with path.open("rb") as file:
            if has_levels or is_deep(file.read(HEADER)):
                seen.add(DEEP if has_levels else UPPER_BITS, path.name)
