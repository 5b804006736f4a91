"""Read a device's training data, and keep them current while the owner adds or removes files.

All files below one folder are the data of one client, and they never leave the device. `starting.py` opens a
`DataFolder`, and `Trainer` (`training.py`) asks it for the examples in each round. Whether a test set is held out
depends on the run, so the files are read *undivided*, and a second time as at a site if a run needs one.

- The *owner* runs the device. The *settings* (`SiteData`, as at a site) are the part of the owner's policy that says
  how to read the files, and which share of the examples is for testing.
- A `spec` is the task's description, `task.json`. The *readers* in `edgetrain.datasets` turn files into its examples.
- A task's *trainer*, in lower case, is a user's own training code. Its function `read` may replace our readers.
- A file's *version* is its size and its time of modification.
- *People* are counted in place of examples if several examples belong to one person or come from one file.
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Final

from edgetrain import limits
from edgetrain.clients.device.unrecorded import divide_by_inputs
from edgetrain.clients.shared.data import (
    choose_division,
    format_as_setting,
    name_test_unit,
    number_items,
    open_owner_folder,
    read_by_trainer,
    read_opened_examples,
)
from edgetrain.clients.shared.kept_sides import Divided, KeptSides
from edgetrain.clients.shared.results import check_nothing_removed, find_last_change, hash_versions, list_versions
from edgetrain.common.cores import limited_to
from edgetrain.common.memory import usable_memory
from edgetrain.common.recent import remember_recent
from edgetrain.common.text.option_words import as_flag
from edgetrain.common.text.printable import shortened
from edgetrain.contracts import SiteData, TaskSpec
from edgetrain.contracts.sites.divisions import Division
from edgetrain.datasets.decoded import Decoded
from edgetrain.datasets.holdout.train_test_split import own_test_set
from edgetrain.datasets.one_client import ClientExamples, NothingToTrain, for_the_owner, make_reader_task
from edgetrain.datasets.opening import Folder, load_source_module
from edgetrain.errors import DataFileInvalid, TicketDeclined
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.registry import list_readers
from edgetrain.inputs.tables.table_files import select_files
from edgetrain.models.runtime.own_data import OwnData
from edgetrain.models.runtime.programs import Program
from edgetrain.notes import has_code

# The name of the one client to which the readers assign all examples.
OWNER: Final = "device"
#: Images are in memory undivided and divided, and once more while their folder is read.
COPIES: Final = 3
#: The beginning of the notes that say why no test set is held out.
NO_METRICS: Final = "No metrics are sent, and all examples are trained on"
#: Endings of files that are most likely meant for our own readers. An error about a folder with such a file gets no
#: advice to allow a trainer's code.
USUAL: Final = (".npz", ".csv")


def as_in_a_policy(name: str, value: str) -> str:
    """Return how a message names a setting to an owner without a policy file: `totals = "skip" (in a --policy)`."""
    if name in ("sources", "person_column"):
        return as_flag("sources", value)
    return f"{format_as_setting(name, value)} (in a --policy)"


def _open_divided(path: Path, settings: SiteData, sources: str | None = None, decoded: Decoded | None = None) -> Folder:
    """Open a device's data. `decoded` is a cache of the images that an earlier reading has decoded."""
    folder = open_owner_folder(path, settings, OWNER, sources)
    # `validates=False` keeps a detector's reader from drawing validation images.
    folder.options = replace(folder.options, validates=False, decoded=decoded)
    return folder


def open_undivided(path: Path, settings: SiteData, decoded: Decoded | None = None) -> Folder:
    """Open a device's data without holding out any examples, because that depends on the run.

    A test set that the folder itself has, such as a subfolder `test`, is still read as one.
    """
    return _open_divided(path, settings.model_copy(update={"test_share": 0.0}), None, decoded)


def _undo_draw(read: ClientExamples) -> ClientExamples:
    """Return all items of a trainer's `read` as training examples, if some were held out by their numbers."""
    if not isinstance(read.x, OwnData) or read.x.numbers is None:
        return read
    whole = replace(read.x, numbers=None)
    return replace(read, x=whole, test_x=whole[:0])


def _has_class_folders(folder: Folder, spec: TaskSpec) -> bool:
    """Return whether the most likely format of the files is that of images with one class each."""
    return folder.formats(make_reader_task(spec))[:1] == ["images"]


class DataFolder:
    """The examples in a folder.

    `refresh` reads the files again if one has changed, and decodes only the new images. The task's description arrives
    with the first ticket. Until then, the files are checked and counted as far as that is possible without it.

    Its length is the number of examples, or of files as long as that is unknown. `changed_at` is the time of the last
    change of the files, in seconds since 1970.
    """

    def __init__(
        self,
        folder: Path,
        say: Callable[[str], None],
        settings: SiteData | None = None,
        *,
        has_policy: bool = True,
        may_be_own: bool = False,
        cores: int | None = None,
    ) -> None:
        """Open and check the files.

        Args:
            folder: the folder or file with the examples.
            say: receives notes about the data, for the owner.
            settings: how to read the files.
            has_policy: whether these are from a policy's file, and not from options.
            may_be_own: whether an allowed trainer may read the files with its own code. They can then have any format,
                so they are only counted until there is a ticket.
            cores: the most cores that reading may use.

        Raises:
            DataFileInvalid: there is no file with examples, or one is invalid.
        """
        self._path = folder
        self._say = say
        self._settings = settings or SiteData()
        # How the readers' messages spell a setting that the owner could change.
        self._words = as_in_a_policy if settings is None or not has_policy else format_as_setting
        # The notes that were shown, as an ordered set.
        self._told = dict[str, None]()
        self._decoded = Decoded()
        # The cached undivided examples, with the task for which they were read.
        self._read: tuple[TaskSpec, ClientExamples] | None = None
        # The cached examples with a test set, or the reason why there is none, after their division.
        self._divided: tuple[Division, ClientExamples | str] | None = None
        # The last result of `divide`, after the drawn examples and the arguments that it is for.
        self._kept: tuple[ClientExamples, object, Divided] | None = None
        self._may_be_own = may_be_own
        # Whether a trainer's own `read` has succeeded on these files.
        self._is_own = False
        self._cores = cores
        #: The files as they were last listed. `_versions` has those that were last read without an error.
        self._listed = list_versions(self._path)
        try:
            with limited_to(cores):
                self._open(None)
        except DataFileInvalid as error:
            if not self._listed or any(file.suffix.lower() in USUAL for file in self._listed):
                raise
            raise DataFileInvalid(f"{error}. For a trainer that reads its own data, allow its code") from error

    def __len__(self) -> int:
        return self._count

    @property
    def sha256(self) -> str:
        """The hash of the versions of the files that the examples come from."""
        return hash_versions(self._versions)

    def check_current(self) -> None:
        """Raise `WorkRefused` if a file that the examples come from has since been deleted or shortened."""
        check_nothing_removed(self._versions, list_versions(self._path))

    def refresh(self) -> None:
        """Read the files again if one has changed.

        An invalid file is reported once. Training then continues with the previous data, as long as none of their files
        is deleted or shortened (`check_current`).
        """
        try:
            listed = list_versions(self._path)
            if listed != self._listed:
                self._listed = listed
                with limited_to(self._cores):
                    self._open(None if self._read is None else self._read[0])
        except (DataFileInvalid, OSError) as error:  # a file may be deleted meanwhile
            self._say(f"{error}; training continues with the previous data")

    def divide(
        self,
        spec: TaskSpec,
        sides: KeptSides,
        least_tests: int | None,
        *,
        is_private: bool = False,
        trainer: tuple[Program, str] | None = None,
        before: float = math.inf,
    ) -> Divided:
        """Return the `examples` with the sides that they have to keep.

        `trainer` has the program and the device's name, if the program reads the files itself. For `before`, see
        `KeptSides.divide`. Raises as `examples` and `_read_with_trainer` do.
        """
        division = Division(spec=spec, settings=self._settings, is_private=is_private)
        own = None if trainer is None else self._read_with_trainer(*trainer)
        if own is None:
            drawn = self.examples(spec, least_tests, is_private=is_private)
            if self._divided is not None and self._divided[1] is drawn:
                division = self._divided[0]
        else:
            drawn = self._for_run(_undo_draw(own), own, least_tests)
            division = division.model_copy(update={"numbering": number_items(self._path, own)})
        if not len(drawn.test_x):
            division = division.without_tests()
        wanted = (sides, division, least_tests, before)
        if self._kept is None or self._kept[0] is not drawn or self._kept[1] != wanted or sides.has_changed():
            self._kept = None
            read = self._read_as if own is None else lambda _: own
            self._kept = drawn, wanted, sides.divide(drawn, division, read, least_tests or 0, before)
        divided = self._kept[2]
        self._tell(divided.examples.notes[len(drawn.notes) :])
        return divided

    def _read_with_trainer(self, program: Program, client: str) -> ClientExamples:
        """Return the examples that an allowed trainer's own `read` finds now.

        Raises:
            DataFileInvalid: `read` fails and has never succeeded, or a setting cannot be applied.
            TicketDeclined: `read` fails after an earlier success. A file may still be incomplete, so the device only
                skips this ticket.
        """
        try:
            read = read_by_trainer(self._path, program, client, self._settings, self._words)
        except DataFileInvalid as error:
            if self._is_own:
                raise TicketDeclined(str(error)) from error
            raise
        self._tell(read.notes)
        # Without cached examples, `refresh` only lists the files, and does not give them to our readers.
        self._read = None
        self._is_own = True
        # With `counts_own_data`, the number of examples is known only from the trainer's results.
        if not program.spec.counts_own_data:
            self._count = len(_undo_draw(read).x)
        return read

    def examples(self, spec: TaskSpec, least_tests: int | None = None, *, is_private: bool = False) -> ClientExamples:
        """Return the examples in the format of the task's training program, divided as if none had trained yet.

        `least_tests` is the smallest test set that the run may use, or None if the run needs none. If it needs one and
        the folder has none of its own, the owner's share is held out as at a site, but only if that gives this many.

        Raises:
            DataFileInvalid: a file belongs to another task.
            TicketDeclined: the files have to be read again, and one of them is invalid.
        """
        # The files are read only if there are no cached examples for this task.
        whole = self._read[1] if self._read and self._read[0] == spec else self._keep(self._folder, spec)
        if least_tests is None or not self._settings.test_share:
            return self._for_run(whole, whole, least_tests)
        if self._divided is None or (self._divided[0].spec, self._divided[0].is_private) != (spec, is_private):
            self._check_unchanged()
            self._divided = None
            self._divided = self._hold_out(spec, is_private=is_private)
        divided = self._divided[1]
        if isinstance(divided, str):
            self._tell([f"{NO_METRICS}, because no test set can be held out: {divided}"])
            return whole
        return self._for_run(whole, divided, least_tests)

    def _hold_out(self, spec: TaskSpec, *, is_private: bool) -> tuple[Division, ClientExamples | str]:
        """Read the files a second time, now with a test set. If all examples would be in it, say so in their place."""
        division = choose_division(self._path, spec, self._settings, is_private=is_private)
        try:
            with limited_to(self._cores):
                folder = _open_divided(self._path, self._settings, division.sources, self._decoded)
                return division, read_opened_examples(folder, spec, self._settings, self._words)
        except NothingToTrain as error:
            return division, str(error)
        finally:
            # The cache would otherwise keep this reading's images as a further copy.
            self._decoded.begin_reading()

    def _for_run(self, whole: ClientExamples, divided: ClientExamples, least_tests: int | None) -> ClientExamples:
        """Return the `divided` examples if the run needs a test set and theirs is large enough, or else the `whole`."""
        if least_tests is None and len(whole.test_x):
            self._tell([f"Test examples, which are used only if metrics are sent: {len(whole.test_x):,}"])
        # An owner who has set `test_share` to 0 wants no test set, and gets no note.
        if least_tests is None or divided is whole:
            return whole
        if divided.test_group >= least_tests or len(whole.test_x):
            self._tell(note for note in divided.notes if has_code(note, "sources"))
            return divided
        unit = name_test_unit(self._settings, divided)
        self._tell(
            [f"{NO_METRICS}: the test set would have {divided.test_group:,} {unit}, and it needs {least_tests:,}"]
        )
        return whole

    def _read_as(self, division: Division) -> ClientExamples:
        """Return the examples under an earlier division."""
        spec = division.spec
        settings = division.settings
        if division.is_assumed and find_kind(spec).is_baseline:
            return divide_by_inputs(self._read_as(division.without_tests()), division)
        cached = None if self._read is None else Division(spec=self._read[0], settings=self._settings).encoding
        if self._read is not None and cached == division.encoding and not settings.test_share:
            return self._read[1]
        self._check_unchanged()
        with limited_to(self._cores):
            return read_opened_examples(
                _open_divided(self._path, settings, division.sources), spec, settings, self._words
            )

    def _check_unchanged(self) -> None:
        """Decline the work if the files are invalid at present. Training on all examples would use up the test set."""
        if self._listed != self._versions:
            raise TicketDeclined(f"a file in {self._path} is invalid, so no test set can be held out: correct it")

    def _open(self, spec: TaskSpec | None) -> None:
        """Open the folder. With a task's `spec` the examples are read; without one they are only counted."""
        folder = open_undivided(self._path, self._settings, self._decoded)
        if spec is not None:
            self._keep(folder, spec)
        elif not self._is_own:
            with for_the_owner(self._words):
                # Files that a trainer may read can have any format, so only the files are counted.
                self._count = len(self._listed) if self._may_be_own and self._listed else self._count_examples(folder)
        # These are set only after a success, so that an invalid file leaves the previous data in use.
        self._folder = folder
        self._versions = self._listed
        self.changed_at = find_last_change(self._path, self._listed)

    def _keep(self, folder: Folder, spec: TaskSpec) -> ClientExamples:
        """Read the examples for a task, check them, and keep them for later rounds."""
        self._check_room(folder, spec)
        self._decoded.begin_reading()
        read = read_opened_examples(folder, spec, self._settings, self._words)
        self._decoded.forget_unused()
        # Nothing was held out here, so this test set is the folder's own. A share that the owner has chosen would have
        # no effect.
        if len(read.test_x) and self._settings.test_share not in (0, SiteData().test_share):
            with for_the_owner(self._words):
                raise own_test_set()
        # `read.columns` is set for tables whose columns the task does not describe. The task must then list the same
        # names in the same order, because no run can check that all devices have the same order.
        if read.columns and (*read.columns,) != spec.input_spec.names:
            raise DataFileInvalid(
                f"task {spec.task} does not name the columns of the tables in {self._path}: "
                "expected arrays, or a task with columns"
            )
        # The test set is read at once, too, so that both are of the same files if one becomes invalid later.
        division = self._divided[0] if self._divided and self._divided[0].spec == spec else None
        self._kept = None
        self._divided = None if division is None else self._hold_out(spec, is_private=division.is_private)
        self._read = (spec, read)
        self._count = len(read.x)
        # Without a test set, nothing was done about sources.
        self._tell(note for note in read.notes if not has_code(note, "sources"))
        return read

    def _check_room(self, folder: Folder, spec: TaskSpec) -> None:
        """Raise `DataFileInvalid` before images are decoded, if they would not fit into the device's memory."""
        # `spec.x.size` is the number of values in one image, and each is counted as a byte.
        most = usable_memory() // (COPIES * spec.x.size)
        if (spec.kind == "detection" or _has_class_folders(folder, spec)) and len(folder.image_files) > most:
            raise DataFileInvalid(
                f"{self._path} has {len(folder.image_files):,} images: expected at most {most:,}, "
                f"which fit into this device's memory for model {spec.model}; move some to another folder"
            )

    def _count_examples(self, folder: Folder) -> int:
        """Return the number of examples in the folder's most likely format.

        If only the task can decide how many examples a file gives, return the number of files.
        """
        found = folder.formats()
        if not found:
            raise folder.without_data()
        # Several kinds of input may read one format, as tables and logs do. The first one counts the examples.
        kind = list_readers(found[0])[0]
        if count := getattr(load_source_module(kind), "count_examples", None):
            return int(count(folder, self._tell))
        return max(1, len(select_files(folder.files, kind.endings)))

    def _tell(self, notes: Iterable[str]) -> None:
        """Show each note about the data to the owner, unless it is among the recent notes that were shown already."""
        for note in map(shortened, notes):
            if note not in self._told:
                self._say(note)
            remember_recent(self._told, note, None, limits.MAX_REMEMBERED_NOTES)
