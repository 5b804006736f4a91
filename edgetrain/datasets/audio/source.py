"""Read sound in folders of classes as clients' data.

`edgetrain.datasets.opening` imports this module by the name of the kind of input, `audio`. Imports, sites and devices
then call `open_source`. `ClassFolders` finds each file's class and client, and holds out the test set; `SoundFolders`
adds how a file is identified and encoded.

The task's `Sound` settings say how a file becomes examples. An example is a *window* of `window` samples, at `RATE`
samples a second. A *clip* gives one example, and a longer *recording* gives one every `hop` samples. Each training
example is followed by a number of `copies`, which are shifted and have noise.
"""

import hashlib
from collections import deque
from pathlib import Path
from typing import ClassVar, Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.common.text.durations import parse_duration
from edgetrain.common.text.option_words import option
from edgetrain.common.text.remarks import Remarks
from edgetrain.datasets.audio.augmenting import add_copies
from edgetrain.datasets.class_folders import ClassFolders, find_class_growth
from edgetrain.datasets.class_layout import ClassFiles
from edgetrain.datasets.growth import Growth
from edgetrain.datasets.opening import Folder, FolderOptions
from edgetrain.errors import DataFileInvalid, InputInvalid, UsageError
from edgetrain.inputs.audio.decoding import decode_file
from edgetrain.inputs.audio.encode import encode_file
from edgetrain.inputs.audio.spec import AUDIO, FORMATS, OTHER_ENDINGS, RATE, Sound
from edgetrain.inputs.declarations import require_settings
from edgetrain.inputs.examples import InputOrigin
from edgetrain.tasks.base import Task


def find_damage(path: Path) -> str | None:
    """Return why a sound file cannot be decoded to its end, or None."""
    try:
        with path.open("rb") as file:
            # Decode all blocks, and keep none. The error's message calls the file "it".
            deque(decode_file(file, "it"), maxlen=0)
    except InputInvalid as error:
        return str(error)
    except OSError as error:
        return error.strerror or str(error)
    return None


#: Which files in the folders are sounds, and what messages call them. `OTHER_ENDINGS` are formats without a decoder.
FILES: Final = ClassFiles(
    noun="recordings",
    example="clip.wav",
    endings=AUDIO.endings,
    find_damage=find_damage,
    unsupported={
        ending: f"Skipped {ending} files, which cannot be read; convert them to {FORMATS}, as with ffmpeg"
        for ending in OTHER_ENDINGS
    },
)


def count_samples(name: str, duration: object) -> int:
    """Return the number of samples in a duration such as `1.5s`, or raise `UsageError` about the option `name`."""
    return round(parse_duration(duration, option(name)) * RATE)


class SoundFolders(ClassFolders):
    """Clips and longer recordings, each of one class."""

    kind: ClassVar[str] = "audio"
    files: ClassVar[ClassFiles] = FILES

    def __init__(self, task: Task, folder: Path, options: FolderOptions) -> None:
        """Find each file's class and client.

        Raises:
            UsageError: the options give a window or a hop that is not the task's.
        """
        self._settings = require_settings(task, Sound)
        for name, samples in (("window", self._settings.window), ("hop", self._settings.hop)):
            if (given := options.input_options.get(name)) is not None and count_samples(name, given) != samples:
                raise UsageError(
                    f"{option(name)} is {given}, but task {task.name} has {samples / RATE:g}s: "
                    "leave it out, or change `input_kind` in the task's file"
                )
        super().__init__(task, folder, options)
        self.overlap = (self._settings.window - 1) // self._settings.hop

    def measure_file(self, path: Path) -> tuple[bytes, int]:
        """Return the digest of a file's samples, which decides its side, and about its number of windows.

        The digest does not depend on the window or the hop, so changing these moves no file.
        """
        digest = hashlib.sha256()
        samples = 0.0
        with path.open("rb") as file:
            for block in decode_file(file, str(path)):
                digest.update(block.samples.tobytes())
                samples += len(block.samples) * RATE / block.rate
        return digest.digest(), 1 + max(0, round(samples) - self._settings.window) // self._settings.hop

    def encode_file(self, path: Path, remarks: Remarks) -> Array:
        """Return a file's examples, [examples, window].

        `remarks` collects notes for the user.

        Raises:
            DataFileInvalid: the examples would take more than `limits.RECORDING_EXAMPLES_BYTES`.
        """
        settings = self._settings
        examples = list[Array]()
        # The most windows that fit into the limit, as float32 and with their copies.
        most = limits.RECORDING_EXAMPLES_BYTES // (4 * settings.window * (1 + settings.copies))
        with path.open("rb") as file:
            for batch in encode_file(settings, file, InputOrigin(str(path))):
                examples.extend(batch.x)
                if len(examples) > most:
                    raise DataFileInvalid(
                        f"{path} is too long for a labelled recording: "
                        f"expected at most {most * settings.hop // RATE:,} s; split it, or give the task a longer hop"
                    )
        if len(examples) > 1:
            remarks.add(
                "Long recordings, in which every window gets the file's class", f"{path.parent.name}/{path.name}"
            )
        return np.stack(examples)

    def add_copies(self, x: Array, remarks: Remarks) -> Array:
        """Return training examples, each followed by its shifted and noisy copies."""
        copies = self._settings.copies
        if not copies:
            return x
        remarks.state(
            f"The numbers of training examples include shifted, noisy copies, {copies} for each original. "
            "Test sets have none"
        )
        return add_copies(x, copies)


def open_source(task: Task, folder: Folder) -> SoundFolders:
    """Return the source of clients' examples for a folder with sound files."""
    return SoundFolders(task, folder.path, folder.options)


def find_growth(task: Task, folder: Folder) -> Growth:
    """Return the classes that the folder has and the task lacks, so that they can be added to the task."""
    return find_class_growth(task, folder, FILES)
