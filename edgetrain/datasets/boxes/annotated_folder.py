"""Check and yield the images of a data set with boxes, whichever format its annotations have.

`coco.py`, `voc.py` and `yolo.py` each read their annotations into `Subset`s, and pass them to `AnnotatedFolder`. It
finds the images' files, assigns classes, splits and clients, and converts the boxes to pixels of the upright image.
Unusable images and boxes are skipped with a remark. `images.ImageSource` then makes examples of the result.

A *subset* has the annotations of one split: training, validation or test. An *object* is one annotated box, and a row
of the structured array `Annotations`. A *category* is a class as the files name it. *Remarks* are counted, and become
the notes for the user.

An image is *upright* after the rotation that its EXIF tag asks for. The `Frame` says whether the annotated sizes and
boxes refer to the image after that rotation (`UPRIGHT`) or before it (`STORED`). In a `MIXED` frame, the sizes are from
before it, and the boxes from after it.
"""

import hashlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Any, ClassVar, Final

import numpy as np
import numpy.typing as npt

from edgetrain.common.cores import usable_cores
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.annotations import Annotations
from edgetrain.datasets.boxes.checks import BOX, Boxes, cut
from edgetrain.datasets.boxes.classes import match_categories, own_classes
from edgetrain.datasets.boxes.coco_file import Category
from edgetrain.datasets.boxes.image_splits import NO_TRAINING, NOT_THERE, FoundImage, check_clients, find_images
from edgetrain.datasets.boxes.images import THREADS, AnnotatedImage, ImageCollection
from edgetrain.datasets.boxes.orientation import Frame, is_size_before_turn, upright_boxes, upright_size
from edgetrain.datasets.boxes.subsets import Subset, join_subsets
from edgetrain.datasets.decoded import read_version
from edgetrain.datasets.source_counts import SourceCounts
from edgetrain.datasets.sources import MAX_EXAMPLES
from edgetrain.datasets.splits import Split
from edgetrain.errors import DataFileInvalid, PictureInvalid
from edgetrain.inputs.images.decoding import UNREADABLE, UPPER_BITS, OwnImage, fitting, read_thumbnail
from edgetrain.inputs.images.photographs import Header, read_header, scale
from edgetrain.limits import DETECTION_SIDE

#: The number of images whose headers are handed to the threads at a time.
AT_ONCE: Final = 256
#: Headers that are remembered, because an import goes through its images several times, and a device after each change.
MAX_HEADERS: Final = 500_000
#: A box that extends beyond the recorded size by more than this fraction shows a `MIXED` frame (see `_find_frame`).
BEYOND: Final = 0.02
#: This share of the turned images has to have such a box, so that one wrong box does not decide for thousands.
MIN_BEYOND_SHARE: Final = 0.01

OTHER_SHAPE: Final = "Skipped images whose shape differs from the annotation file"
SCALED: Final = f"Scaled large images to {DETECTION_SIDE:,} pixels"
TURNED: Final = "Rotated images whose annotated size ignores the EXIF orientation"
NO_AREA: Final = "Skipped boxes without area in their image"
UPRIGHT: Final = "Images with an EXIF orientation, whose boxes are applied to the upright image"


class AnnotatedFolder(ImageCollection):
    """The images with boxes that a format's reader has found. The constructor checks which of them exist.

    Args:
        source: The file or folder that the user has named, for errors.
        folder: The folder to which the images' paths are relative.
        subsets: The annotations of each split.
        left_out: The reader's remarks, to which more are added.
        clients: If given, the images are spread evenly over that many clients. Otherwise an image's client is its
            `camera` (an extension of COCO), or the first folder that not all paths share. Images with neither are
            spread.
        classes: The task's classes, if it defines its own. Otherwise the categories are the classes.
        most_images: The most images that a client may have.
    """

    #: What a data set without boxes is refused with.
    no_boxes: ClassVar[str]
    #: The remark about objects that are neither learned nor counted as errors.
    ignored: ClassVar[str] = "Crowd regions, which are ignored in training"
    #: The remarks about images that are left out because they have no annotations.
    unlabelled: ClassVar[tuple[str, ...]] = ()
    #: Whether boxes are fractions of the upright image, and not pixels.
    in_fractions: ClassVar[bool] = False
    #: The name of the public data set that the files belong to, if `--dataset` found them.
    dataset: str = ""

    def __init__(
        self,
        source: Path,
        folder: Path,
        subsets: Sequence[Subset],
        left_out: Remarks,
        *,
        clients: int | None,
        classes: Sequence[str],
        most_images: int = MAX_EXAMPLES,
    ) -> None:
        self._folder = folder
        # `_left_out` has the remarks of this constructor. `_seen` has those of reading the images, and begins anew with
        # each pass over them.
        self._left_out = left_out
        self._seen = Remarks()
        try:
            if not any(len(subset.content.annotations) for subset in subsets):
                raise DataFileInvalid(". ".join([self.no_boxes, *left_out.sentences()]))
            self.labels, annotations = self._assign_classes(*join_subsets(subsets), classes)
            self._images, self._annotations = find_images(subsets, annotations, folder, clients, left_out)
            if not len(self._annotations):
                raise DataFileInvalid(f"the images in {folder} have no boxes. {'; '.join(left_out.sentences())}")
            check_clients(self._images, most_images)
            self._check_boxes()
        except DataFileInvalid as error:
            raise DataFileInvalid(f"{source}: {error}") from error
        splits = {image.split for image in self._images}
        #: Whether the data set has its own test images.
        self.has_test = Split.TEST in splits
        self.has_validation = Split.VALIDATION in splits
        # A box is (x, y, width, height), and `image` is a position in `_images`.
        has_area = (self._annotations["box"][:, 2:] > 0).all(1)
        objects = np.bincount(self._annotations["image"][has_area], minlength=len(self._images))
        #: The largest number of boxes in one image.
        self.most_objects = int(objects.max())
        self._without_boxes = int((objects == 0).sum())
        # The objects are sorted by image, so those of image i are between the entries i and i + 1 of this list.
        self._ends = np.searchsorted(self._annotations["image"], np.arange(len(self._images) + 1)).tolist()
        self._from_label_studio, self._frame = self._find_frame()

    @property
    def notes(self) -> Sequence[str]:
        """Return what was left out or changed when the images were last read, and how many have no box."""
        counted = _describe_empty(self._without_boxes, len(self._images))
        return [*self._left_out.sentences(), *self._seen.sentences(), *counted]

    def count_omissions(self) -> SourceCounts:
        """Return the objects that are used, those of other classes, and the images that are left out."""
        return SourceCounts(
            used=len(self._annotations),
            other=self._other_objects,
            unlabelled=self._left_out.count(*self.unlabelled),
            unreadable=self._left_out.count(NOT_THERE) + self._seen.count(UNREADABLE, OTHER_SHAPE),
        )

    def description(self) -> Mapping[str, Any]:
        """Return the annotations by their hash, and the images by their names, sizes, clients and splits.

        The description identifies the data set, so it has to change whenever the yielded images would.
        """
        annotated = hashlib.sha256(f"{self._frame.name} {self._from_label_studio}".encode())
        annotated.update(np.ascontiguousarray(self._annotations).view(np.uint8).data)
        listed = hashlib.sha256()
        for image, header in zip(self._images, self._read_headers(), strict=True):
            listed.update(ascii(image).encode())
            if isinstance(header, PictureInvalid):  # an intact copy may have the same size
                listed.update(b"damaged")
        return {
            "kind": self.kind,
            "annotations": annotated.hexdigest(),
            "pictures": listed.hexdigest(),
            "own_splits": self.has_test,
            **({"dataset": self.dataset} if self.dataset else {}),
        }

    def clients(self) -> Sequence[str]:
        """Return the clients in alphabetical order."""
        return sorted({image.client for image in self._images})

    def __iter__(self) -> Iterator[AnnotatedImage]:
        """Yield the usable images, client by client, sorted by split and id.

        If a client has no usable training image, its other images go to the previous client that has one, or else to
        the first such client.
        """
        self._seen = Remarks()
        client = ""
        waiting = list[AnnotatedImage]()
        for image in self._usable():
            # `client` is that of the latest training image. Each client's training images come first, so another
            # client's image here means that it has none. Images wait only until the very first training image.
            if not image.held_out and not image.validation:
                client = image.client
            elif image.client != client:
                self._seen.add(NO_TRAINING, image.client)
            waiting.append(image)
            if client:
                yield from (one if one.client == client else replace(one, client=client) for one in waiting)
                waiting.clear()

    # --- what depends on the format ---------------------------------------------------------------------------

    def _check_boxes(self) -> None:
        """Refuse boxes that seem to have another meaning than the format's, if its reader cannot see that.

        A subclass raises `DataFileInvalid` here. By default, all boxes are accepted.
        """

    def _is_from_label_studio(self) -> bool:
        """Return whether Label Studio wrote the file. It records sizes before EXIF's rotation, and boxes after it."""
        return False

    # --- reading ----------------------------------------------------------------------------------------------

    def _usable(self) -> Iterator[AnnotatedImage]:
        for place, header in enumerate(self._read_headers()):
            image = self._annotate_image(place, header)
            if image is not None:
                yield image

    def _read_headers(self) -> Iterator[Header | PictureInvalid]:
        """Yield for each of `_images`, in order, its header or the reason why it cannot be read."""
        with ThreadPoolExecutor(usable_cores(THREADS), thread_name_prefix="headers") as pool:
            yield from pool.map(self._header, self._images, buffersize=AT_ONCE)

    def _assign_classes(
        self, categories: Sequence[Category], annotations: Annotations, classes: Sequence[str]
    ) -> tuple[tuple[str, ...], Annotations]:
        """Return the classes, and the objects that have one, with its number as their category.

        This also counts objects by their category's name: all of them in `objects_by_class`, and in `_other_objects`
        those that are dropped because they match none of the task's `classes`.
        """
        counts = np.bincount(annotations["category"], minlength=len(categories))
        self.objects_by_class = Counter[str]()
        for at in np.flatnonzero(counts).tolist():
            self.objects_by_class[categories[at].name] += int(counts[at])
        # `numbers` has the class of each category, or -1. This call is needed even if the task has its own classes,
        # because it refuses ambiguous categories and notes those that are not classes.
        labels, numbers = own_classes(categories, counts > 0, self._left_out)
        if classes:
            labels = tuple(classes)
            numbers = match_categories(classes, categories, counts, self._left_out)
        self._other_objects = Counter[str]()
        if classes:
            for at in np.flatnonzero((numbers < 0) & (counts > 0)).tolist():
                self._other_objects[categories[at].name] += int(counts[at])
        annotations["category"] = numbers[annotations["category"]]
        if (known := annotations["category"] >= 0).sum() < len(annotations):
            annotations = annotations[known]
        return labels, annotations

    def _header(self, image: FoundImage) -> Header | PictureInvalid:
        path = self._folder / image.path
        try:
            return _read_checked_header(str(path.absolute()), read_version(path))
        except PictureInvalid as error:
            return error
        except OSError as error:
            return PictureInvalid(error.strerror or str(error))

    def _find_frame(self) -> tuple[bool, Frame]:
        """Return whether Label Studio wrote the annotations, and the `Frame` to which their sizes and boxes refer.

        If the images' sizes are from before the rotation, but boxes reach beyond these sizes, the boxes must be from
        after it.
        """
        turned = 0
        beyond = 0
        for place, (image, header) in enumerate(zip(self._images, self._read_headers(), strict=True)):
            if isinstance(header, Header) and is_size_before_turn((image.width, image.height), header):
                boxes = self._get_annotations(place)["box"]
                turned += 1
                ends = (boxes[:, :2] + boxes[:, 2:]) / (image.width, image.height)
                beyond += bool((ends > 1 + BEYOND).any())
        if not turned:
            return False, Frame.UPRIGHT
        from_label_studio = self._is_from_label_studio()
        is_mixed = from_label_studio or beyond >= MIN_BEYOND_SHARE * turned
        return from_label_studio, Frame.MIXED if is_mixed else Frame.STORED

    def _get_annotations(self, place: int) -> Annotations:
        return self._annotations[self._ends[place] : self._ends[place + 1]]

    def _annotate_image(self, place: int, header: Header | PictureInvalid) -> AnnotatedImage | None:
        """Return the upright image with its objects; None, with a remark, if it is useless for training."""
        image = self._images[place]
        annotations = self._get_annotations(place)
        if isinstance(header, PictureInvalid):
            self._seen.add(UNREADABLE, f"{image.path}: {header}")
            return None
        size = upright_size(header)
        recorded_size = (image.width, image.height) if image.width and image.height else size
        # `drawn` marks the objects that were annotated as an outline. Label Studio computes those as fractions of the
        # recorded size, so they need scaling in a `MIXED` frame. For other programs, `drawn` is all false.
        drawn = annotations["drawn"] & self._from_label_studio
        # `size * 2` repeats the tuple as (width, height, width, height), one factor for each number of a box.
        pixels = annotations["box"] * np.array(size * 2) if self.in_fractions else annotations["box"]
        # EXIF's orientation 1 means that the image is stored upright.
        if self.in_fractions and header.orientation != 1:
            self._seen.add(UPRIGHT, image.path)
        boxes = upright_boxes(pixels, recorded_size, header, self._frame, drawn)
        if boxes is None:
            self._seen.add(
                OTHER_SHAPE, f"{image.path}: {size[0]} x {size[1]}, not {recorded_size[0]} x {recorded_size[1]}"
            )
            return None
        if is_size_before_turn(recorded_size, header):
            self._seen.add(TURNED, image.path)
        if header.is_deep:  # it has 16 bits per channel, of which only the upper 8 are used
            self._seen.add(UPPER_BITS, image.path)
        # `cut` clips the boxes to the image, so one that is outside it has no area afterwards.
        boxes = cut(boxes, *size)
        path = self._folder / image.path
        read = path.read_bytes
        if header.is_large:
            self._seen.add(SCALED, image.path)
            small = fitting(size, DETECTION_SIDE)
            boxes = boxes * (np.array(small * 2) / np.array(size * 2))
            size = small
            read = partial(_scale_file, path)
        return AnnotatedImage(
            id=image.id,
            name=image.name,
            client=image.client,
            # None lets `ImageSource` draw the test images.
            held_out=image.split is Split.TEST if self.has_test else None,
            width=size[0],
            height=size[1],
            boxes=self._boxes(image, annotations, boxes),
            where=f"{path} (image {image.id})",
            read=read,
            validation=image.split is Split.VALIDATION,
            file=path,
        )

    def _boxes(self, image: FoundImage, annotations: Annotations, boxes: npt.NDArray[np.float64]) -> Boxes:
        """Return the boxes that have an area. `boxes` [objects, 4] are those of `annotations`, in the final pixels."""
        has_area = (boxes[:, 2:] > 0).all(1)
        for remark, is_concerned in ((NO_AREA, ~has_area), (self.ignored, has_area & annotations["crowd"])):
            if is_concerned.any():
                self._seen.add(remark, image.path, int(is_concerned.sum()))
        rows = np.empty(int(has_area.sum()), BOX)
        for box_field, annotation_field in (("id", "id"), ("label", "category"), ("crowd", "crowd")):
            rows[box_field] = annotations[annotation_field][has_area]
        rows["box"] = boxes[has_area]
        return Boxes(rows)


def _describe_empty(empty: int, images: int) -> list[str]:
    """Return the note on the images without a box, if there are any. It is a warning if they are the majority."""
    if 2 * empty > images:
        return [
            f"Warning: {empty:,} of {images:,} images have no box, and so teach that nothing is in them. "
            "If nobody has annotated them, as in an export of all frames of a video, remove them"
        ]
    return [f"Images without a box, which count as background: {empty:,} of {images:,}"] if empty else []


@lru_cache(MAX_HEADERS)
def _read_checked_header(path: str, _version: tuple[int, ...]) -> Header:
    """Return an image's header, or raise `PictureInvalid`.

    The image is also decoded, because only that shows damage in the middle of a file. `_version` is part of the cache's
    key, so that a changed file is read again.
    """
    body = Path(path).read_bytes()
    header = read_header(body)
    # The thumbnail of one pixel is discarded: the call is there to raise for a damaged file.
    read_thumbnail(OwnImage(body), 1)
    return header


def _scale_file(path: Path) -> bytes:
    return scale(path.read_bytes())
