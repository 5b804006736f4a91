"""Keep doubtful images and windows on the device, for their owner to correct and then train on (`--keep`).

An answer is *doubtful* if the model was unsure of it (see `doubts.py`). The input is stored with that answer as its
proposed label, in a layout that the readers of training data understand:

- A detector's images have YOLO's layout: `NAME.jpg`, the boxes in `NAME.txt`, and `classes.txt`.
- A classifier's images are `CLASS/NAME.jpg`. Clips of sound are also in the folder of their class.
- A window of a log is `NAME.csv`, with the class in a column.

The folder belongs to the owner: no visible file in it is ever changed or deleted.

A *window* is the stretch of a log or a sound that the model answers at once, and a `Follower` reads and writes windows
of one kind of input. A *sight* is a doubtful box with a tiny copy of its pixels; `Scenes` remembers the sights of
recently kept images. `scale` converts an image into an upright JPEG of limited size.
"""

import os
import re
import shutil
import time
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.clients.device.files import UNFINISHED
from edgetrain.clients.device.inputs import Instances
from edgetrain.clients.device.kept_apart import mark
from edgetrain.clients.device.kept_windows import KeptWindows
from edgetrain.clients.device.scenes import Scenes, compute_sights
from edgetrain.common.scratch_folders import remove_abandoned
from edgetrain.common.text.folders import HIDDEN, METADATA
from edgetrain.common.text.names import listed, plain
from edgetrain.common.text.printable import FORMULA
from edgetrain.common.whole_files import remove_path, sync_names, sync_to_disk
from edgetrain.datasets.splits import splits_among_classes
from edgetrain.errors import PictureInvalid, UsageError
from edgetrain.inputs.classes import Classes
from edgetrain.inputs.following import Follower
from edgetrain.inputs.images.decoding import JPEG, OwnImage, Rgb, media_type, read_pixels
from edgetrain.inputs.images.photographs import scale
from edgetrain.inputs.tables.cells import is_number
from edgetrain.models.detection.detections import DIGITS, Detection

CLASSES_FILE: Final = "classes.txt"
#: The beginning of the names of unfinished files, which hides them from labelling tools and from `device train`.
DRAFT: Final = ".edgetrain-"
#: A name that the usual file systems accept, also those of memory cards.
FOLDER_NAME: Final = re.compile(r'[^\x00-\x1f/\\:*?"<>|]{1,60}(?<![. ])')
MEGABYTE: Final = 1_000_000


@dataclass(frozen=True)
class KeepOptions:
    """The `folder` for doubtful images, and the `megabytes` that its files may have.

    `source` is the file or folder that the images come from; None: they are the frames of a live camera.
    """

    folder: Path
    megabytes: float = limits.DEVICE_KEEP_MEGABYTES
    source: Path | None = None

    @classmethod
    def parse(cls, folder: Path | None, megabytes: float | None, source: str | None) -> "KeepOptions | None":
        """Return the options for `--keep`, `--keep-mb`, and `--camera` or `--input`; None without `--keep`.

        Raises:
            UsageError: they do not fit together.
        """
        if folder is None:
            if megabytes is not None:
                raise UsageError("--keep-mb is given without a folder: expected --keep DIR, too")
            return None
        if megabytes is not None and not megabytes > 0:
            raise UsageError(f"--keep-mb is {megabytes:g}: expected a positive number of megabytes")
        if source is None:
            raise UsageError("--keep is given without images: expected --camera or --input, too")
        folder = folder.expanduser().resolve()
        path = Path(os.path.expanduser(source))  # noqa: PTH111  # it may be a URL
        if not os.path.exists(path):  # noqa: PTH110  # a URL may be too long for a path
            return cls(folder, megabytes or cls.megabytes)
        if path.resolve() == folder:
            raise UsageError(f"--keep is {folder}, from which the images are read: expected another folder")
        return cls(folder, megabytes or cls.megabytes, path)


class Keeper:
    """Writes doubtful images into the folder of `KeepOptions`. Only one process may use a folder."""

    def __init__(
        self,
        options: KeepOptions,
        own: Path,
        say: Callable[[str], None],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Complete or remove what an interrupted process has left. The task's folder `own` remembers what was kept.

        Raises:
            OSError: the folder cannot be changed.
        """
        self._options = options
        self._folder = options.folder
        self._scenes = Scenes(own / "scenes")
        self._windows = KeptWindows(own / "windows")
        self._say = say
        self._clock = clock
        self._next_at = clock()
        self._obstacle = ""
        remove_abandoned(self._folder)
        for draft in self._folder.glob(f"{DRAFT}*{UNFINISHED}"):
            path = draft.with_name(draft.name.removeprefix(DRAFT).removesuffix(UNFINISHED))
            # If the labels are in place, only the image's last rename was missing: see `_store`.
            if path.suffix == ".jpg" and path.with_suffix(".txt").exists() and not path.exists():
                draft.replace(path)
            else:
                remove_path(draft)

    def offer(
        self,
        body: bytes,
        rgb: Rgb,
        *,
        detections: Sequence[Detection] | None,
        doubtful: Sequence[Detection],
        labels: Sequence[str],
    ) -> None:
        """Keep an image if it has a doubtful detection that no recently kept image had.

        An obstacle, such as a full disk, is reported once and is not an error.

        Args:
            body: the image's file.
            rgb: its upright pixels.
            detections: the reported detections; None for a classifier.
            doubtful: the doubtful detections, or a classifier's doubtful class. They are proposed in addition to the
                reported ones, because deleting a wrong box is faster than drawing a missing one.
            labels: the names of the model's classes.
        """
        if not doubtful or self._clock() < self._next_at:
            return
        self._pause(limits.DEVICE_KEEP_LOOK_SECONDS)
        sights = compute_sights(rgb, doubtful)
        if self._scenes.has_all(sights):
            return
        self._pause(limits.DEVICE_KEEP_SECONDS)
        with self._report_obstacles("images"):
            self._folder.mkdir(exist_ok=True)  # the owner may have moved all of it
            if detections is None:
                self._store_in_class(body, doubtful[0].label, labels)
            else:
                boxes = "".join(map(format_yolo_line, dict.fromkeys([*detections, *doubtful]))).encode()
                self._store_with_boxes(scale(body), boxes, labels)
            self._scenes.add(sights)

    def offer_window(
        self, follower: Follower, window: Instances, label: int, labels: Sequence[str], label_column: str
    ) -> None:
        """Keep one doubtful window with its proposed `label`, unless it is close to the previous one.

        Failures are as in `offer`.
        """
        # `window` has exactly one instance.
        x = np.asarray(window.inputs)[0]
        if not self._windows.choose(follower, window.file, window.numbers[0], x):
            return
        with self._report_obstacles("windows"):
            self._folder.mkdir(exist_ok=True)
            # A recording without columns, such as sound, is labelled by its folder. A log has its class in a column.
            if follower.form is None:
                folder = self._make_class_folders(labels)[label]
                name = labels[label]
            else:
                folder = self._folder
                name = _name_class_in_cell(label, labels, label_column)
            body = follower.write_example(x, (label_column, name))
            # The window's start, as a number or a date. Some file systems allow no colon in a name.
            start = str(window.spans[0][0]).replace(":", "")
            tag = follower.tag_example(label_column)
            self._store(folder / _new_name(f"-{tag}at-{start}{follower.ending}"), body, {})
            self._windows.add(x)

    @contextmanager
    def _report_obstacles(self, noun: str) -> Iterator[None]:
        """Say once why a block cannot store its file, and say when it can again."""
        try:
            yield
        except PictureInvalid as error:
            self._report_obstacle(f"a doubtful image is not kept: {error}")
        except UsageError as error:
            self._report_obstacle(f"doubtful {noun} are not kept: {error}")
        except OSError as error:
            self._report_obstacle(
                f"doubtful {noun} are not kept: {self._folder} cannot be written ({error.strerror or error})"
            )
        else:
            if self._obstacle:
                self._obstacle = ""
                self._say(f"doubtful {noun} are kept in {self._folder} again")

    def _pause(self, seconds: float) -> None:
        """Skip the next frames of a live camera. Files are all looked at, however fast they are read."""
        if self._options.source is None:
            self._next_at = self._clock() + seconds

    def _report_obstacle(self, obstacle: str) -> None:
        if obstacle != self._obstacle:
            self._obstacle = obstacle
            self._say(obstacle)

    def _make_class_folders(self, labels: Sequence[str]) -> list[Path]:
        """Create and return a folder for every class, so that the owner can move a file to the right one."""
        folders = [self._folder / name for name in name_class_folders(labels)]
        for folder in folders:
            folder.mkdir(exist_ok=True)
        return folders

    def _store_in_class(self, body: bytes, label: int, labels: Sequence[str]) -> None:
        """Write an image into the folder of its class."""
        image = self._make_class_folders(labels)[label] / _new_name()
        # An image with more than 8 bits a channel is kept as it is, because a JPEG would lose its lower bits.
        if media_type(body) != JPEG and read_pixels(OwnImage(body)).dtype == np.float32:
            # `media_type` recognises only JPEG and PNG, so any other such image is taken for a TIFF.
            self._store(image.with_suffix(".png" if media_type(body) else ".tif"), body, {})
        else:
            self._store(image, scale(body), {})

    def _store_with_boxes(self, body: bytes, boxes: bytes, labels: Sequence[str]) -> None:
        image = self._folder / _new_name()
        classes = {self._folder / name: body for name, body in self._classes(labels).items()}
        self._store(image, body, {**classes, image.with_suffix(".txt"): boxes})

    def _store(self, image: Path, body: bytes, labels: Mapping[Path, bytes]) -> None:
        """Write an image and the files with its labels, first as hidden drafts and then under their names.

        The image is renamed last, because a detector's image without labels would count as one without objects.
        """
        files = {**labels, image: body}
        self._require_room(sum(map(len, files.values())))
        # The mark keeps `device train` from using this folder. It is renewed here, because the folder may be new.
        mark(self._folder)
        drafts = {self._folder / f"{DRAFT}{file.name}{UNFINISHED}": file for file in files}
        try:
            for draft, file in drafts.items():
                draft.write_bytes(files[file])
                sync_to_disk(draft)
            for draft, file in drafts.items():
                draft.replace(file)
                sync_names(file.parent)
        except OSError:
            # Once the image has its name, all files are in place, and a failure of the last sync is ignored.
            if not image.exists():
                for path in (image.with_suffix(".txt"), *drafts):
                    remove_path(path)
                raise

    def _classes(self, labels: Sequence[str]) -> dict[str, bytes]:
        """Return the list of classes if the folder lacks it. The owner's tool may have added classes at its end."""
        path = self._folder / CLASSES_FILE
        names = [" ".join(label.split()) for label in labels]
        try:
            there = path.read_bytes().decode(errors="replace").splitlines()
        except FileNotFoundError:
            return {CLASSES_FILE: "".join(f"{name}\n" for name in names).encode()}
        if [*map(plain, there[: len(names)])] != [*map(plain, names)]:
            raise UsageError(
                f"{path} does not begin with the model's classes ({listed(names)}): "
                "move it and its images to another folder"
            )
        return {}

    def _require_room(self, size: int) -> None:
        """Raise `UsageError` if `size` more bytes exceed `--keep-mb`, or if the disk is nearly full."""
        for folder, _, names in os.walk(self._folder):
            for name in names:
                with suppress(FileNotFoundError):  # the owner has moved it meanwhile
                    size += Path(folder, name).stat().st_size
        if size > self._options.megabytes * MEGABYTE:
            raise UsageError(
                f"{self._folder} has reached its limit of {self._options.megabytes:g} MB: "
                "move or delete files, or raise --keep-mb"
            )
        if shutil.disk_usage(self._folder).free < limits.DEVICE_KEEP_FREE_MEGABYTES * MEGABYTE:
            raise UsageError(
                f"the disk of {self._folder} has less than {limits.DEVICE_KEEP_FREE_MEGABYTES} MB free, "
                "which are left for new versions and training: delete some files"
            )


def name_class_folders(labels: Sequence[str]) -> list[str]:
    """Return a folder name for each class: its name if possible, and otherwise its number.

    The reader of images must map each folder name back to the same class.

    Raises:
        UsageError: neither is possible.
    """
    classes = Classes(labels)
    # A folder with a name such as `test` would be read as a split of the data, and not as a class.
    splits = splits_among_classes(labels)
    names = []
    for number, label in enumerate(labels):
        is_usable = FOLDER_NAME.fullmatch(label) and not label.startswith(HIDDEN) and label not in METADATA
        names.append(label if is_usable and label not in splits else str(number))
        if classes.number_of(names[-1]) != number:
            raise UsageError(f"the class {label!r} cannot be the name of a folder: ask the operator to rename it")
    return names


def _name_class_in_cell(label: int, labels: Sequence[str], column: str) -> str:
    """Return a class for a table's column: its name, or its number if a spreadsheet would run the name as a formula.

    Raises:
        UsageError: the number would be read as another class, or the column's name looks like a formula.
    """
    name = str(label) if FORMULA.search(labels[label]) and not is_number(labels[label]) else labels[label]
    if FORMULA.search(column) or Classes(labels).number_of(name) != label:
        raise UsageError(
            f"{column!r} or its class {labels[label]!r} looks like a formula: ask the operator to rename it"
        )
    return name


def _new_name(ending: str = ".jpg") -> str:
    return f"{time.strftime('%Y%m%d-%H%M%S')}-{uuid.uuid4().hex[:8]}{ending}"


def format_yolo_line(one: Detection) -> str:
    """Return YOLO's line: the class, and the box's centre, width and height as fractions of the image."""
    box = ((one.xmin + one.xmax) / 2, (one.ymin + one.ymax) / 2, one.xmax - one.xmin, one.ymax - one.ymin)
    return f"{one.label} {' '.join(f'{number:.{DIGITS}f}' for number in box)}\n"
