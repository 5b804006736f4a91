"""Convert images with boxes into a detector's examples, with one client for each camera.

An `ImageCollection` yields the images with their boxes: from annotation files (`annotated_folder.py`), or generated
(`synthetic/scenes.py`). `ImageSource` divides each client's images into training, validation and test images, and
chooses the pretrained model that suits them. The validation images later choose the detector's threshold.

Pixels are decoded only when a part's `x` is read, so that a data set need not fit into memory.

An import calls `ImageSource.fit`, and then iterates over the source (`datasets/sources.py` has the interface). Sites
and devices read their own folders with it too, as the `owner` of all images. The terms:

- A *part* is one client's training, validation or test examples.
- An image's *side* is which of these three it belongs to. It keeps its side in later imports (ADR 61).
- A *hold-out* is the rule that chooses the test images. An image is *drawn* for a side pseudo-randomly, either by its
  position or by a hash of its file's content.
- Clients are *made up* if the data name none, and Edgetrain has spread the images over `client-000` and so on.
- A task has *room* for a fixed number of objects in an image: the number of rows of its label.
"""

import hashlib
import heapq
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, replace
from functools import cached_property
from itertools import groupby
from pathlib import Path, PurePosixPath
from typing import Any, ClassVar, Final, overload

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.cores import usable_cores
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.boxes.checks import Box, encode_objects
from edgetrain.datasets.decoded import Decoded
from edgetrain.datasets.holdout.file_names import NamedFile, refuse_source_column
from edgetrain.datasets.holdout.image_sides import ImageGroups, OwnedImage
from edgetrain.datasets.holdout.known_sides import TEST, TRAINING, UNKNOWN, VALIDATION
from edgetrain.datasets.holdout.sides import Sides
from edgetrain.datasets.holdout.sources import NO_SOURCES
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut, own_test_set
from edgetrain.datasets.holdout.whole_clients import without_owners
from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.source_counts import SourceCounts
from edgetrain.datasets.sources import ClientPart, ClientSource, SourceImage
from edgetrain.datasets.splits import recognise_split
from edgetrain.errors import DataFileInvalid, PictureInvalid, UsageError
from edgetrain.federated.privacy.origins import PUBLIC_CLASSES
from edgetrain.inputs.images.decoding import read_image, resize
from edgetrain.models.detection.model_choice import PRETRAINED, THUMBNAIL, ModelChoice, Survey, choose, keep
from edgetrain.tasks.base import Task
from edgetrain.tasks.example_identity import hash_contents

#: The most images that are decoded concurrently: Pillow releases Python's lock meanwhile.
THREADS: Final = 4
#: Remarks for the notes at the end of an import. `Remarks` appends a count and the images' names.
BEYOND: Final = "Skipped all objects of an image except the {most} largest"
BELOW_A_PIXEL: Final = (
    "Objects that are smaller than a pixel at the model's {width} x {height}, so cut such images into tiles"
)
TRAINED_SOURCE: Final = "Skipped validation images whose clip or photograph trains"
#: The `kind` of a collection of generated images.
GENERATED: Final = "generated"
#: The key in `ImageSource.description` for the name of the model that the user has chosen.
MODEL: Final = "model"
#: The kind of `ImageClassFolders`. It is here because importing that class loads all of Pillow's formats.
IMAGE_FOLDERS: Final = "pictures"
#: Room for objects in an image, if it must not depend on the data.
PUBLIC_OBJECTS: Final = 64
#: The size of the sample of training images by which the model is chosen, and how many of them are also decoded.
SURVEYED: Final = 1000
THUMBNAILS: Final = 100


@dataclass(frozen=True, slots=True)
class AnnotatedImage:
    """An image with its boxes.

    Attributes:
        id: Its id in the data set.
        name: Its name in the data set.
        client: Its client's id.
        held_out: Whether it is a test image. None leaves that to the import.
        width: The width of the upright image, in pixels.
        height: Its height.
        boxes: Its objects.
        where: What error messages call it.
        read: Returns the bytes of its file.
        validation: Whether it is in the data set's own validation split. It is then not held out.
        file: Its path, unless it is generated.
    """

    id: int
    name: str
    client: str
    held_out: bool | None
    width: int
    height: int
    boxes: Sequence[Box]
    where: str
    read: Callable[[], bytes]
    validation: bool = False
    file: Path | None = None


Images = list[AnnotatedImage]
#: A client's images of one side, by their positions in the whole collection.
Side = dict[int, AnnotatedImage]


class ImageCollection(ABC):
    """The images of one data set, grouped by client."""

    #: The name of this kind of collection, and the names of its classes in the order of `Box.label`.
    kind: ClassVar[str]
    labels: tuple[str, ...]
    #: The largest number of boxes in one image, or 0 if it is unknown.
    most_objects: int = 0
    #: Whether the set has its own validation split.
    has_validation: bool = False
    #: Whether it has its own test images.
    has_test: bool = False

    def count_omissions(self) -> SourceCounts | None:
        """Return what was used and left out when the images were last read; None if none can be left out."""
        return None

    @property
    def notes(self) -> Sequence[str]:
        """Return a sentence about each kind of omission, once the images were read."""
        return ()

    @abstractmethod
    def description(self) -> Mapping[str, Any]:
        """Return everything that determines the images, as JSON."""

    @abstractmethod
    def clients(self) -> Sequence[str]:
        """Return the clients, in the order in which their images are yielded."""

    @abstractmethod
    def __iter__(self) -> Iterator[AnnotatedImage]:
        """Yield the images, client by client.

        Raises:
            DataFileInvalid: something does not match the collection's layout.
        """


class ImageSource(ClientSource):
    """The clients' examples from a collection: each image as bytes at the size of the task's input, with its objects.

    If an image has more objects than the task has room for, the largest are kept.

    Args:
        task: A detector.
        collection: The images.
        hold_out: Chooses the test images, unless the collection has its own. Its seed also draws validation images.
        is_whole: If so, no validation images are drawn, and a client may have any size.
        is_public: Whether the user has named the classes, as private runs need. Nothing of the task, or of one client's
            parts, then depends on other clients' images.
        owner: If given, all images are this client's, however many there are.
        decoded: The images that an earlier reading has decoded.
    """

    def __init__(
        self,
        task: Task,
        collection: ImageCollection,
        hold_out: HoldOut,
        *,
        is_whole: bool = False,
        is_public: bool = False,
        owner: str | None = None,
        decoded: Decoded | None = None,
    ) -> None:
        if task.kind != "detection":
            raise UsageError(f"task {task.name} is not a detector: only detectors can use images with boxes")
        self.kind = collection.kind  # type: ignore[misc]  # of this source, and not of its class
        self.labels = collection.labels
        self._task = task
        self._collection = collection
        self._is_whole = is_whole
        self._hold_out = replace(hold_out, clients=len(collection.clients()))
        self._is_public = is_public
        self._owner = owner
        self._decoded = decoded
        # The entry of the `description` for a model that the user has named. `fit` sets it.
        self._named: dict[str, str] = {}
        # The threads that decode the images of all parts.
        self._pool = ThreadPoolExecutor(usable_cores(THREADS), thread_name_prefix="images")

    def fit(self, task: Task, model: str | None = None) -> Task:
        """Return the task with room for the objects of the fullest image, and with its model.

        Unless the user names a `model`, a sample of the images chooses among the pretrained ones.
        """
        # `usual` is the task's default model for such data, or None if its model does not depend on the data. Only in
        # the first case does a named model become part of the `description`.
        usual = task.model_for(is_generated=self.kind == GENERATED)
        self._named = {} if model is None or usual is None else {MODEL: model}
        most = PUBLIC_OBJECTS if self._is_public else self._collection.most_objects
        self._task = super().fit(task, model or usual).with_objects(most)
        self.model_reason = ""
        # `PRETRAINED` is the small pretrained detector. The images may call for the large one.
        if model is None and usual == PRETRAINED and (choice := self._choice()) is not None:
            self._task = self._task.with_model(choice.model)
            self.model_reason = choice.reason
        return self._task

    def description(self) -> Mapping[str, Any]:
        """Return the collection's description, how test and validation images are chosen, and any named model."""
        chosen: dict[str, Any] = {"hold_out": asdict(self._hold_out)}
        if self._validation_share:
            chosen["validation_share"] = self._validation_share
        chosen |= self._named
        if self._is_public:
            chosen[PUBLIC_CLASSES] = True
        return {**self._collection.description(), **chosen, "labels": self.labels}

    def __len__(self) -> int:
        """Return the largest number of parts: two for each client, or three if there are validation images."""
        return (3 if self._collection.has_validation or self._validation_share else 2) * len(self._collection.clients())

    def __iter__(self) -> Iterator[ClientPart]:
        """Yield the parts, client by client. Images are decoded when a part's `x` is read."""
        remarks = Remarks()
        # A detector's label has one row for each object that the task has room for.
        most = self._task.y[0].shape[0]
        has_images = False
        height, width = self._task.x.shape[:2]
        sides = Sides(self.earlier_sides)
        for client, images, (training, validation, test) in self._by_client(sides):
            has_images = True
            if left_out := len(images) - len(training) - len(validation) - len(test):
                remarks.add(TRAINED_SOURCE, client, left_out)
            for image in images:
                if len(image.boxes) > most:
                    remarks.add(BEYOND.format(most=most), image.name, len(image.boxes) - most)
                # This counts the boxes that are less than one pixel wide or high after scaling to the model's input.
                tiny = sum(box.width * width < image.width or box.height * height < image.height for box in image.boxes)
                if tiny:
                    remarks.add(BELOW_A_PIXEL.format(width=width, height=height), image.name, tiny)
            self._check_size(client, len(training))
            for side in filter(None, (training, validation, test)):
                chosen = [*side.values()]
                objects = np.stack([encode_objects(image.boxes, image.width, image.height, most) for image in chosen])
                # `objects` is [images, most, 6], and a row is (class, xmin, ymin, xmax, ymax, crowd). `scaled` and
                # `_Files` read an image only on access.
                scaled = _Resized(chosen, self._task.x.shape, self._pool, self._decoded)
                files = np.array([image.file for image in chosen], object)
                yield ClientPart(
                    client,
                    side is test,
                    scaled,
                    objects,
                    _Files(chosen),
                    side is validation,
                    files=files,
                    sources=None if self._groups is None else self._groups.list_sources(np.array([*side])),
                )
        # The notes are complete only now. Caveats warn of test images that are copies of training images.
        notes: Sequence[str] = []
        if self._groups is None:
            self.caveats = []
        else:
            notes, self.caveats = self._groups.describe()
            self.tests_latest = self._groups.tests_latest
        self.has_own_test = self._collection.has_test
        self._counts = self._collection.count_omissions()
        self.notes = [*self._collection.notes, *remarks.sentences(), *sides.describe_copies(), *notes]
        if not has_images:
            raise DataFileInvalid(f"no image is usable for training. {'; '.join(self.notes)}")

    def list_clients(self) -> set[str]:
        """Return the clients that have usable images. Raise `UsageError` if Edgetrain has made them up."""
        if self._is_spread:
            raise without_owners()
        return {image.client for image in self._collection}

    @cached_property
    def _is_spread(self) -> bool:
        """Return whether Edgetrain has made up the clients."""
        first = format_client_id(0)
        paths = {image.client: image.where for image in self._collection}
        # A real folder may be called client-000 too, but then that name is in its images' paths.
        return first in paths and first not in paths[first]

    def _choice(self) -> ModelChoice | None:
        """Choose between the pretrained models; None if no training image has an object."""
        if self._survey is None:
            return None
        # `keep` returns the given model whatever the images are. The survey then serves only to word the reason.
        if self.earlier_version is not None:
            version, model = self.earlier_version
            return keep(model, f"version {version} has it", self._survey)
        if self._is_public:
            return keep(PRETRAINED, "with --classes nothing of the task may depend on the images", self._survey)
        return choose(self._survey)

    @cached_property
    def _survey(self) -> Survey | None:
        """Measure a sample of the training images that have objects; None if the sample has only crowds, or is empty.

        The sample has the images with the lowest hashes of their names, so it does not depend on their order.
        """
        # `parts[0]` is a client's training images.
        training = (
            image for _, _, parts in self._by_client(Sides()) for image in parts[0].values() if len(image.boxes)
        )
        sample = heapq.nsmallest(SURVEYED, training, key=lambda one: hashlib.sha256(ascii(one.name).encode()).digest())
        # Each object's area as a fraction of its image. A `crowd` is a region that training ignores.
        areas = [
            box.width * box.height / (one.width * one.height) for one in sample for box in one.boxes if not box.crowd
        ]
        if not areas:
            return None
        thumbnails = _Resized(sample[:THUMBNAILS], (THUMBNAIL, THUMBNAIL, 3), self._pool, None)
        return Survey.of(thumbnails[:], areas, len(self.labels))

    def _by_client(self, sides: Sides) -> Iterator[tuple[str, Images, tuple[Side, Side, Side]]]:
        """Yield each client with all its images, and with its training, validation and test images."""
        # Totals over the clients so far: their training and validation images, and all their images.
        trained = seen = 0
        # With `is_apart` no client may affect another, so each looks up only its own earlier sides. Made-up clients
        # look up those of all, because images move between them (ADR 61).
        by_owner = len(sides.known) and self._groups is not None and self._groups.is_apart and not self._is_spread
        for client, group in groupby(self._collection, key=lambda image: self._owner or image.client):
            images = list(group)
            training, validation, test = self._split_images(
                client, images, trained, sides, seen, client if by_owner else None
            )
            seen += len(images)
            # None of a test client's images may choose the threshold. `read_parts` turns its training part into a test
            # part.
            if client in self.test_clients:
                training = training | validation
                validation = {}
            trained += len(training) + len(validation)
            yield client, images, (training, validation, test)

    @cached_property
    def _groups(self) -> ImageGroups | None:
        """The images' copies and sources, which stay on one side of the split. Generated images have no sources."""
        is_generated = self.kind == GENERATED
        if is_generated and not isinstance(self._hold_out, ImportHoldOut):
            return None
        finds_sources = not is_generated and self._hold_out.sources != NO_SOURCES
        owned = (
            OwnedImage(
                self._owner or image.client,
                image.read,
                image.file,
                _name_image(image, has_owner=self._owner is not None) if finds_sources else None,
                side=VALIDATION if image.validation else TEST if image.held_out else TRAINING,
                objects=frozenset(box.label for box in image.boxes),
            )
            for image in self._collection
        )
        has_owners = self._owner is None and not self._is_spread
        return ImageGroups(owned, self._hold_out, has_owners=has_owners, decoded=self._decoded)

    @property
    def _validation_share(self) -> float:
        """The share of validation images that is drawn from the training images."""
        if self._is_whole or self._is_public or self._collection.has_validation:
            return 0.0
        return self._task.validation_share

    def _split_images(
        self, client: str, images: Sequence[AnnotatedImage], before: int, sides: Sides, seen: int, owner: str | None
    ) -> tuple[Side, Side, Side]:
        """Return a client's training, validation and test images.

        The data set's own splits decide first, then the side that an image had in earlier imports, and then a draw.

        Args:
            client: The client's id.
            images: All of its images.
            before: The number of training and validation images of the clients before it. Validation images that are
                drawn by position are counted over all clients, so that many small clients together give only the task's
                share.
            sides: Has the sides of earlier imports.
            seen: The number of all images of the clients before it.
            owner: If given, only this client's own earlier images are looked up.
        """
        groups = self._groups
        # `rows` are the positions of the client's images in the whole collection, by which `groups` knows them.
        rows = seen + np.arange(len(images))
        share = self._validation_share
        if groups is not None and not (self._is_whole or self._is_public) and groups.lacks_new_sources(VALIDATION):
            share = self._task.validation_share
        files = (image.read() for image in images)
        # First the test images are drawn: by sources or copies, and generated ones by the hold-out's own rule.
        # For each image, `earlier` has its earlier side or `UNKNOWN`, and `drawn` whether it is drawn for the test.
        if groups is not None:
            earlier = sides.known.find(groups.keys[rows], groups.fingerprints[seen : seen + len(images)], owner)["side"]
            drawn = groups.choose_test(sides, client, rows, earlier)
        else:
            drawn = self._hold_out.mark_by_content(client, len(images), files)
            earlier = np.full(len(images), UNKNOWN)
            # With `last`, the last images test, whatever sides they had.
            if len(sides.known) and not self._hold_out.last:
                earlier = sides.known.find(hash_contents(image.read() for image in images))["side"]
                drawn = np.where(earlier == UNKNOWN, drawn, earlier == TEST)
        # The data set's own splits override the draw. `chosen` has each image's side.
        is_drawn = [one.held_out is None or (groups is not None and groups.is_redrawn) for one in images]
        tested = np.array([bool(one.held_out) for one in images]) | (drawn & is_drawn)
        chosen = np.where([image.validation for image in images], VALIDATION, np.where(tested, TEST, TRAINING))
        # Then validation images are drawn from the rest. If the draws by content would give none or all, an import
        # draws by position.
        rest = np.flatnonzero(chosen == TRAINING)
        is_import = isinstance(self._hold_out, ImportHoldOut)
        if groups is not None and groups.can_validate(share):
            validates = groups.draw_validation(rows[rest], share)
        else:
            rule = HoldOut(seed=self._hold_out.seed) if is_import else self._hold_out
            places = rule.for_validation(client, len(rest), (images[at].read() for at in rest.tolist()), share, before)
            validates = np.isin(np.arange(len(rest)), [*places])
        # The sides below `TEST` are training and validation: an image that had one of them keeps it.
        validates = np.where(earlier[rest] < TEST, earlier[rest] == VALIDATION, validates)
        # An import does not let validation take all of a client's training images, unless that would part a source.
        has_sources = groups is not None and groups.list_sources(rows) is not None
        if share and (has_sources or not is_import or not validates.all()):
            chosen[rest[validates]] = VALIDATION
        if groups is not None:
            # One of the data's own validation images is left out if its source trains.
            chosen[groups.find_trained(rows, share) & [image.validation for image in images]] = UNKNOWN
            groups.record(rows, chosen)
        training, validation, test = (
            {seen + at: images[at] for at in np.flatnonzero(chosen == side).tolist()}
            for side in (TRAINING, VALIDATION, TEST)
        )
        return training, validation, test

    def _check_size(self, client: str, images: int) -> None:
        """Refuse a client whose scaled training images would not fit into the memory of the Lambda function for it.

        The limit does not apply with `is_whole`, or to the images of an `owner`.
        """
        # A scaled image takes one byte for each number of the input.
        most = limits.CLIENT_IMAGES_BYTES // self._task.x.size
        if images > most and not self._is_whole and self._owner is None:
            raise DataFileInvalid(
                f"client {client} has {images:,} training images: expected at most {most:,} for this model; "
                "split them over more clients with --clients, or name a model for smaller images with --model"
            )


def _name_image(image: AnnotatedImage, *, has_owner: bool) -> NamedFile:
    """Return what an image's source is found from. Its camera or its folder may name a clip, unless it is a client."""
    path = PurePosixPath(image.name)
    folders = [name for name in path.parent.parts if name.lower() != "images" and recognise_split(name) is None]
    origin = image.client if not has_owner and image.client in folders else ""
    return NamedFile(path.stem, "", origin, "/".join(name for name in folders if name != origin))


def open_box_source(
    task: Task,
    read: Callable[[tuple[str, ...]], ImageCollection],
    hold_out: HoldOut,
    classes: tuple[str, ...],
    *,
    has_share: bool,
    owner: str | None = None,
    decoded: Decoded | None = None,
) -> ImageSource:
    """Return the source of a data set with boxes.

    Args:
        task: The task.
        read: Opens the data set with the given classes. If none are given, the data set's categories are the classes.
        hold_out: The rule for the test set.
        classes: The value of `--classes`. Without it, `read` gets the task's classes, unless the task takes the data's.
        has_share: Whether the user has chosen the share of the test set.
        owner: If given, all images are this client's.
        decoded: The images that an earlier reading has decoded, which need not be decoded again.

    Raises:
        UsageError: the task is not a detector, or the user chose a share for a data set with its own test set.
    """
    if task.kind != "detection":  # before anything is downloaded or read
        raise UsageError(f"task {task.name} is not a detector: for images with boxes, use --task detection")
    refuse_source_column(hold_out.sources, "images with boxes have no columns")
    collection = read(classes or (() if task.takes_labels() else task.labels))
    if collection.has_test and has_share:
        raise own_test_set()
    return ImageSource(task, collection, hold_out, is_public=bool(classes), owner=owner, decoded=decoded)


class _Resized:
    """Images in the network's format, uint8 [n, height, width, 3]; each is read and decoded on access."""

    dtype: Final = np.dtype(np.uint8)

    def __init__(
        self,
        images: Sequence[AnnotatedImage],
        shape: Sequence[int],
        pool: ThreadPoolExecutor,
        decoded: Decoded | None,
    ) -> None:
        self._images = images
        self._pool = pool
        self._decoded = decoded
        self.shape = (len(images), *shape)

    def __len__(self) -> int:
        return len(self._images)

    def __getitem__(self, rows: slice | npt.NDArray[np.int64]) -> npt.NDArray[np.uint8]:
        chosen = [self._images[row] for row in np.arange(len(self))[rows].tolist()]
        scaled = np.empty((len(chosen), *self.shape[1:]), np.uint8)
        # Each thread writes into one row of `scaled`. `list` waits for them all, and raises their errors.
        list(self._pool.map(self._fill, chosen, scaled))
        return scaled

    def _fill(self, image: AnnotatedImage, row: npt.NDArray[np.uint8]) -> None:
        """Write a scaled image into `row`, from the cache `decoded` if that has it."""

        def place(resized: npt.NDArray[np.uint8]) -> npt.NDArray[np.uint8]:
            row[...] = resized
            return row  # the cache keeps this view, and not a second copy of the pixels

        if self._decoded is None or image.file is None:
            place(self._read(image))
        else:
            self._decoded.get(image.file, row.shape, lambda: self._read(image), place)

    def _read(self, image: AnnotatedImage) -> npt.NDArray[np.uint8]:
        """Decode an image, check that it has the size to which its boxes refer, and scale it to the model's input."""
        try:
            read = read_image(image.read())
        except PictureInvalid as error:
            raise DataFileInvalid(f"{image.where}: {error}") from error
        if (read.width, read.height) != (image.width, image.height):
            raise DataFileInvalid(
                f"{image.where} has {read.width} x {read.height} pixels upright: "
                f"expected {image.width} x {image.height}"
            )
        return resize(read.rgb, *self.shape[1:3])


class _Files(Sequence[SourceImage]):
    """The original image files with their entries in COCO's format, for an import that stores them too.

    Each `SourceImage` is created on access.
    """

    def __init__(self, images: Sequence[AnnotatedImage]) -> None:
        self._images = images

    def __len__(self) -> int:
        return len(self._images)

    @overload
    def __getitem__(self, place: int) -> SourceImage: ...
    @overload
    def __getitem__(self, place: slice) -> Sequence[SourceImage]: ...
    def __getitem__(self, place: int | slice) -> SourceImage | Sequence[SourceImage]:
        return _Files(self._images[place]) if isinstance(place, slice) else _make_source_image(self._images[place])


def _make_source_image(image: AnnotatedImage) -> SourceImage:
    """Describe an image and its boxes in COCO's format. `camera` is an added field for its client."""
    entry = {
        "id": image.id,
        "file_name": image.name,
        "width": image.width,
        "height": image.height,
        "camera": image.client,
    }
    objects = tuple(
        {
            "id": box.id,
            "image_id": image.id,
            # Classes count from 0, and COCO's categories from 1.
            "category_id": box.label + 1,
            "bbox": [box.xmin, box.ymin, box.width, box.height],
            "area": box.width * box.height,
            "iscrowd": int(box.crowd),
        }
        for box in image.boxes
    )
    return SourceImage(entry, objects, image.read)
