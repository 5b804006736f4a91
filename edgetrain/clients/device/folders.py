"""Read a device's input from one file, or from a folder that is watched for new and changed files.

Images, arrays and workbooks are read whole, and again if they change. Texts and recordings are *followed* while they
grow (`growing.py`), so that only their new part is answered. No file is skipped silently: it is answered, or a message
names it or its kind.

`sources.py` creates `Files` for `--input` and `--camera`, and `Runner` (`running.py`) calls its `read` repeatedly. To
*answer* input is to run the model on it, which the caller does with each thing that `read` yields:

- An `InputImage`.
- A `Chunk`, which is a piece of a file with a function that turns it into *parts*, such as rows. The function is called
  again if another version of the model takes over, because that may expect other columns.
- A `Notice` for the device's owner, or an error. Errors are yielded and not raised, so that reading continues.

The `Predictor` is the running version. A *recording* is a sensor's log or a sound, which the version's *follower* cuts
into *windows* that are answered one by one. A file's `Progress` has its modification time and size, and for a followed
file how many bytes were answered. With `--resume`, `Answered` stores that on the disk.
"""

import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from edgetrain import limits
from edgetrain.clients.device import video
from edgetrain.clients.device.answered import Answered, Progress
from edgetrain.clients.device.growing import GrowingFile
from edgetrain.clients.device.inputs import LOOK_SECONDS, Chunk, Input, InputImage, Notice, Part, Source
from edgetrain.clients.device.lines import parse_instance
from edgetrain.clients.device.recordings import CompleteInput, check_options, find_follower, follows_bytes
from edgetrain.common.text.decoding import HEAD_BYTES
from edgetrain.common.text.folders import files_below
from edgetrain.errors import DataFileInvalid, InputInvalid
from edgetrain.inputs.declarations import find_served_kind
from edgetrain.inputs.encoders import ARRAY_ENDINGS
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.images.decoding import own_formats
from edgetrain.inputs.images.examples import TrustedImage
from edgetrain.inputs.refusals import as_input_invalid
from edgetrain.inputs.tables import sheets
from edgetrain.inputs.tables.endings import COMPRESSED_ENDINGS, JSON_ENDINGS, JSON_LINES_ENDINGS, find_table_ending
from edgetrain.inputs.tables.file_bytes import read_beginning
from edgetrain.inputs.tables.reading import Reading
from edgetrain.inputs.tables.spec import TABLES
from edgetrain.inputs.tables.table_files import select_tables
from edgetrain.inputs.tables.table_logs import find_log
from edgetrain.inputs.tables.text_encoding import is_binary
from edgetrain.inputs.tables.warehouse_files import gather_tables, is_table
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_file, read_json_instances

IMAGE_ENDINGS: Final = frozenset(own_formats())
#: The files of a folder that are read. A `.txt` file is more often a description than a table.
ENDINGS: Final = IMAGE_ENDINGS | {*ARRAY_ENDINGS, *JSON_ENDINGS, *TABLES.endings} - {".txt"}
#: Files that are read only whole.
WHOLE_ENDINGS: Final = frozenset({".json", *ARRAY_ENDINGS, ".xlsx", ".xls", ".xlsm", ".ods", ".parquet"})
#: Files that their writer renames when they are complete. They are skipped without a notice.
UNFINISHED_ENDINGS: Final = frozenset({".part", ".partial", ".tmp", ".temp", ".crdownload"})
#: A file is *quiet* after this many seconds without a change. Its last line may then be answered without a line end.
QUIET_SECONDS: Final = 5.0
#: A file that was seen growing is expected to grow again within this many seconds (one day).
GROWING_SECONDS: Final = 86_400
#: The maximum number of messages about skipped files and unreadable folders, over the life of a source.
MAX_NOTICES: Final = 100


class Files(Source):
    """A file, or the files below a folder in the order of their names. A file that is written again counts as new."""

    def __init__(
        self,
        path: Path,
        endings: frozenset[str] = ENDINGS,
        *,
        is_watched: bool = True,
        answered: Answered | None = None,
        pause: float = LOOK_SECONDS,
        reading: Reading | None = None,
        options: Mapping[str, str] | None = None,
        excluded: Collection[Path] = (),
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Create the source. Nothing is read yet.

        Args:
            path: the file or folder.
            endings: the endings of the files to read in a folder.
            is_watched: whether to keep looking for changes, or to end after one pass.
            answered: stores the progress, so that a later start continues where this one has stopped.
            pause: the seconds between two looks.
            reading: how tables are written.
            options: the options for the version's kind of input, such as a log's `rate`.
            excluded: folders that are not looked into.
            clock: returns seconds, and must be monotonic.
        """
        self._path = path
        self._endings = endings
        self._is_watched = is_watched
        self._answered = answered
        self._reading = reading or Reading()
        self._excluded = {folder.resolve() for folder in excluded}
        self._clock = clock
        self._options = options or {}
        # By a file's name: its state when it was last read.
        self._seen: dict[str, Progress] = {}
        #: By a file's name: the reader that follows it, and the `clock`'s time at which its last change was seen.
        self._growing: dict[str, tuple[GrowingFile, float]] = {}
        #: What has had its message already: skipped endings, the names of binary files, and the errors of folders.
        self._named: set[str] = set()
        self._is_first = True
        self.pause = pause
        self.ends_by_itself = not is_watched

    def read(self, predictor: Predictor, *, is_last: bool = False) -> Iterator[Input]:
        """Look at the files once, and yield what is new in them, in the order of their names.

        `is_last` means that no further call follows.
        """
        check_options(predictor, self._options)
        files = {self._path.name: self._path}
        if self._path.is_dir():
            files, problems = self._list(predictor)
            yield from problems
        if self._is_first:
            self._is_first = False
            self._seen = {} if self._answered is None else self._answered.load(files)
        # Files that no longer exist are forgotten.
        self._seen = {name: progress for name, progress in self._seen.items() if name in files}
        self._growing = {name: file for name, file in self._growing.items() if name in files}
        if self._answered is not None:
            self._answered.keep_only(files)
        for name, path in sorted(files.items()):
            try:
                yield from self._read_changes(predictor, name, path, is_last=is_last)
            except OSError as error:
                if not (self._is_watched and isinstance(error, FileNotFoundError)):  # else it was deleted meanwhile
                    yield InputInvalid(f"{name} cannot be read: {error.strerror or error}")
        self.has_ended = not self._is_watched

    def _list(self, predictor: Predictor) -> tuple[dict[str, Path], list[Input]]:
        """Return the files to read, by their paths relative to the folder, and messages about what is not read.

        There is one message for each skipped ending and each error of listing, and only when it first occurs.
        """
        files = dict[str, Path]()
        faults = list[DataFileInvalid]()
        problems = dict[str, Input]()
        endings = self._endings
        # The default endings are extended by those of the version's kind of input, such as sound. A camera's folder has
        # other `endings`, and keeps them.
        if endings == ENDINGS:
            endings |= {*find_served_kind(predictor.interface).endings} - {".txt"}
        found = [*files_below(self._path, excluded=self._excluded, faults=faults)]
        takes_tables = self._endings == ENDINGS and find_served_kind(predictor.interface).reads_tables
        compressed = _select_compressed_tables(found) if takes_tables else ()
        # Each part is answered when it arrives. A table with a log is one input.
        for path in gather_tables(self._path, found, joins_parts=False) if takes_tables else found:
            name = path.relative_to(self._path).as_posix() if path != self._path else path.resolve().name
            ending = path.suffix.lower()
            is_input = takes_tables and find_table_ending(path) != ".txt" and is_table(path)
            if ending in endings or is_input or path in compressed:
                files[name] = path
            elif ending in video.ENDINGS:
                problems.setdefault(
                    ending, InputInvalid(str(video.not_mjpeg(f"{name} is a video file", str(path), then="--input")))
                )
            elif ending not in UNFINISHED_ENDINGS:
                kind = f"that end in {ending}" if ending else "without an ending"
                problems.setdefault(ending, Notice(f"{name} is skipped, like all files {kind}"))
        problems |= {str(fault): InputInvalid(str(fault)) for fault in faults}
        new = [key for key in problems if key not in self._named][: MAX_NOTICES - len(self._named)]
        self._named.update(new)
        return files, [problems[key] for key in new]

    def _read_changes(self, predictor: Predictor, name: str, path: Path, *, is_last: bool) -> Iterator[Input]:
        """Yield the new input in one file, and record its progress.

        There is new input if the file has changed, or if its last line or window has waited long enough for more bytes.
        """
        # A table with a log has changed if its log has.
        status = (log.folder if path.is_dir() and (log := find_log(path)) else path).stat()
        before = self._seen.get(name)
        now = Progress(status.st_mtime_ns, status.st_size)
        # The first two fields are the time of change and the size.
        is_new = before is None or before[:2] != now[:2]
        if is_new:
            self._seen[name] = now
            # A text counts as complete in the only pass over a file, and in the last pass over a watched folder. The
            # exception is a folder with `--resume`: its texts may still grow before the next start continues them.
            is_finished = (is_last and self._answered is None) or not self._is_watched
            try:
                with as_input_invalid():
                    yield from self._read(predictor, name, path, before, is_last=is_finished)
            except InputInvalid as error:
                yield error
        # A file that is read whole is done here. The rest is for one that is followed while it grows.
        if name not in self._growing:
            if is_new:
                self._record(name, now)
            return
        growing, changed_at = self._growing[name]
        was_waiting = growing.is_waiting
        # A single pass cannot watch the file for a while, so it relies on the file's own time.
        unchanged_seconds = time.time() - status.st_mtime if is_last else self._clock() - changed_at
        is_quiet = unchanged_seconds >= QUIET_SECONDS
        if was_waiting and (is_quiet or is_last):
            yield from growing.settle(predictor, is_quiet=is_quiet)
        # The time and the size are recorded only when nothing waits, because they mark the file as completely answered.
        if not growing.is_waiting and (is_new or was_waiting):
            self._record(name, growing.progress._replace(changed_ns=now.changed_ns, size=now.size))
        # Each followed file takes memory. Above the limit, one at rest is reduced to its progress, from which it is
        # reopened if it changes.
        is_at_rest = not growing.has_grown or self._clock() - changed_at >= GROWING_SECONDS
        if len(self._growing) > limits.MAX_FOLLOWED_FILES and is_at_rest and growing.can_be_reopened:
            self._seen[name] = growing.progress._replace(changed_ns=now.changed_ns, size=now.size)
            del self._growing[name]

    def _record(self, name: str, progress: Progress) -> None:
        if self._answered is not None:
            self._answered.record(name, progress)

    def _read(
        self, predictor: Predictor, name: str, path: Path, before: Progress | None, *, is_last: bool
    ) -> Iterator[Input]:
        """Yield the input in a new or changed file, in the way that its ending and the version require."""
        ending = find_table_ending(path)
        # This gives the readers the file's name for their messages, and the user's options.
        origin = InputOrigin(name, self._reading, self._options)
        if path.suffix.lower() in IMAGE_ENDINGS:
            if (size := path.stat().st_size) > limits.PHOTOGRAPH_BYTES:
                raise InputInvalid(f"{name} has {size:,} bytes: expected at most {limits.PHOTOGRAPH_BYTES:,}")
            yield InputImage(name, TrustedImage(path.read_bytes()))
        # The *baseline* kinds of input are arrays, images and tables, whose JSON files list single instances. Each
        # instance becomes a separate chunk, so that an invalid one does not cost the others their answers.
        elif ending == ".json" and find_served_kind(predictor.interface).is_baseline:
            for row, instance in enumerate(read_json_instances(path)):
                yield Chunk(partial(self._read_instance, name, row, instance), predictor)
        elif ending in JSON_LINES_ENDINGS or (
            ending not in WHOLE_ENDINGS and not path.is_dir() and _can_follow(predictor, path, origin)
        ):
            # Binary content is expected if the version takes recordings such as sound, or if the user names the text's
            # encoding.
            if not (follows_bytes(predictor) or self._reading.encoding) and _is_binary_file(path):
                yield from self._skip_binary(name)
                return
            known = self._growing.get(name)
            file = (
                known[0]
                if known
                else GrowingFile(path, origin, predictor, before, lambda done: self._record(name, done))
            )
            self._growing[name] = file, self._clock()
            # The file stays empty as long as its chunks have nothing but notices. That is an error only if this one
            # reading is both the first and the last, because the file may otherwise still grow.
            is_empty = True
            for part in file.read(predictor, is_last=is_last):
                yield part
                if isinstance(part, Chunk):
                    is_empty = is_empty and all(isinstance(one, Notice) for one in part.parts)
            if is_last and known is None and (is_empty or file.lacks_windows):
                lack = "rows" if find_follower(predictor) is None else "whole window"
                raise InputInvalid(f"{name} has no {lack}: expected at least one")
        else:
            # The file is read whole. It may have been followed before: a workbook with a text file's ending looks like
            # text while it is empty.
            self._growing.pop(name, None)
            read = partial(read_file, path=path, reading=self._reading, options=self._options)
            yield Chunk(partial(CompleteInput, name, read), predictor)

    def _skip_binary(self, name: str) -> Iterator[Notice]:
        """Skip a binary file in a folder, with one notice however often it changes. As the only input it is refused."""
        self._growing.pop(name, None)
        if not self._path.is_dir():
            raise InputInvalid(f"{name} is a binary file: expected text")
        if name not in self._named and len(self._named) < MAX_NOTICES:
            self._named.add(name)
            yield Notice(f"{name} is skipped, because it is a binary file")

    def _read_instance(self, name: str, row: int, instance: object, predictor: Predictor) -> list[Part]:
        """Return the parts of the chunk for one instance of a JSON file: the parsed instance, or its error."""
        return [parse_instance(predictor, instance, self._reading, name, "row", row)]


def _is_binary_file(path: Path) -> bool:
    return is_binary(read_beginning(path, HEAD_BYTES), None)


def _select_compressed_tables(paths: Sequence[Path]) -> set[Path]:
    """Return the compressed files of a folder that are read."""
    compressed = [path for path in paths if path.suffix.lower() in COMPRESSED_ENDINGS]
    return {path for path in select_tables(compressed) if find_table_ending(path) != ".txt"}


def _can_follow(predictor: Predictor, path: Path, origin: InputOrigin) -> bool:
    """Return whether a version reads a file while it grows."""
    if (follower := find_follower(predictor)) is not None:
        return follower.can_follow(path, origin)
    # `form` has the columns of a version that takes tables. Those are followed if they are text, such as CSV.
    return predictor.form is not None and sheets.is_text(path)
