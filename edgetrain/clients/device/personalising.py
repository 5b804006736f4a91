"""Make a device's personal model after each roll-out, and again when its examples have clearly changed (ADR 18).

The *local step* (`make_personal_model`) trains on the owner's labelled examples, and chooses between the shared model,
the shared model trained further, and a model trained on those examples only. This module decides when to take the step,
downloads what it needs, and pauses it while the machine has other work. It runs in a `Background` thread.
`PersonalStore` keeps the result, which never leaves the device.

`starting.py` creates the `Personaliser` for the option `--personal`. The terms:

- The *owner* is the person who runs the device. `say` prints a message for the owner.
- The *shared* model is a version as it was published.
- A *release* is the name of a version's folder on the device. `Running` has the version that answers now, with its
  release and its predictor.
- A *look* is one check of whether a new personal model is due, together with the work if it is.
- A release's *record* is the stored result of its last local step: the choice, and the examples that it was made from.
- `Keys` has a 64-bit hash for each example, of its input and its label. The module `keys`, which has names of files, is
  unrelated.
"""

import math
import shutil
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import numpy as np

from edgetrain import keys, limits
from edgetrain.clients.device import personal_inputs
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.background import Sleep
from edgetrain.clients.device.conditions import Condition
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.files import download_file
from edgetrain.clients.device.machine import Machine
from edgetrain.clients.device.models import Models, Running
from edgetrain.clients.device.own_model import can_take_weights
from edgetrain.clients.device.personal_store import FAILURES, PersonalStore
from edgetrain.clients.device.threads import describe_error
from edgetrain.clients.device.trained_examples import open_sides
from edgetrain.clients.shared.results import hash_versions, list_versions
from edgetrain.common.cores import usable_cores
from edgetrain.common.locks import is_locked
from edgetrain.common.pieces import sha256_of_file
from edgetrain.common.text.figures import counted
from edgetrain.common.text.printable import shortened
from edgetrain.common.whole_files import remove_path
from edgetrain.contracts import FileEntry, Manifest, SiteData, TaskFile, TaskSpec
from edgetrain.contracts.personal_choice import KEPT_REASONS
from edgetrain.errors import ApiUnavailable, DataFileInvalid, UsageError
from edgetrain.federated import weights
from edgetrain.migrations.folders.devices import migrate_device
from edgetrain.models.evaluation.personal_words import describe_scarce_classes
from edgetrain.models.personal.result import PersonalModel
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.runtime.programs import load_built
from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
from edgetrain.tasks.example_identity import Keys

#: A new personal model is due once the added, corrected or removed examples reach both this number and this share of
#: the examples that the last local step had.
MIN_CHANGED_EXAMPLES: Final = 10
MIN_CHANGED_SHARE: Final = 0.25
#: Looks take about this share of the time at most, even if the folder keeps changing.
MAX_TIME_SHARE: Final = 0.1
#: The longest work on one personal model, without its pauses.
MAX_STEP_SECONDS: Final = 3_600
#: The time between two checks for another version, for a round, and for the owner's conditions.
CHECK_SECONDS: Final = 1.0
#: If the process dies during this many looks in a row, for example for lack of memory, the next try waits for
#: `REST_SECONDS`.
MAX_CRASHES: Final = 2
REST_SECONDS: Final = 86_400
#: A file that grows by one byte when the work begins, and is removed when it ends.
ATTEMPTS_FILE: Final = "attempts"


@dataclass(frozen=True)
class PersonalOptions:
    """The folder with the labelled examples, the `settings` for reading it, and the owner's limits."""

    data: Path
    settings: SiteData = field(default_factory=SiteData)
    #: The states in which the machine has to be for the work to continue: charging, idle, or both.
    only_when: Collection[Condition] = ()
    #: The most cores that the work may use, or None for all.
    cores: int | None = None
    #: The shortest time between two looks at the folder.
    seconds: float = limits.DEVICE_POLL_SECONDS


class Personaliser:
    """Keeps the personal model of the running version current. It only downloads: it has no way to report anything."""

    def __init__(
        self,
        *,
        models: Models,
        store: PersonalStore,
        training: Path,
        api: DeviceApi,
        options: PersonalOptions,
        machine: Machine,
        say: Callable[[str], None],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Store the collaborators.

        Args:
            models: The task's versions on this device, of which one is running.
            store: Keeps the personal models, their records and the downloaded files.
            training: The task's training folder, which shows whether a round is in progress and which examples rounds
                have used. A device that has never trained lacks it.
            api: Downloads a version's weights and training program.
            options: The examples, and the owner's limits.
            machine: Reports the battery's state and the load.
            say: Prints a message for the owner.
            clock: Returns a time in seconds.
        """
        self._models = models
        self._store = store
        self._training = training
        self._api = api
        self._options = options
        self._machine = machine
        self._say = say
        self._clock = clock
        #: The last message of `_say_once`.
        self._said = ""
        #: After the last complete look: ((release, hash of the sizes and times of the data's files), record).
        self._looked_at: object = None
        #: The notes from the last reading of the examples, which the owner has seen.
        self._notes: tuple[str, ...] = ()

    def run(self, sleep: Sleep) -> None:
        """Call `look` whenever another version runs, and otherwise at intervals, until `sleep` raises."""
        looked_for = None
        due = -math.inf
        while True:
            running = self._models.running
            if running is not looked_for or self._clock() >= due:
                looked_for = running
                began = time.thread_time()
                self.look(sleep)
                # Only this thread's processor time is measured, so the pauses within a look do not delay the next one.
                due = self._clock() + max(self._options.seconds, (time.thread_time() - began) / MAX_TIME_SHARE)
            sleep(CHECK_SECONDS)

    def look(self, sleep: Sleep | None = None) -> None:
        """Make the running version's personal model if one is due.

        A failure is reported to the owner, and the device answers as before. Without `sleep`, the work is given up
        whenever it would have to pause.
        """
        # This removes the personal models of releases that the device no longer has.
        self._store.sweep()
        if (running := self._models.running) is None:
            return
        try:
            self._look(running, sleep)
        except FAILURES as error:
            if self._is_running(running):  # otherwise its files may be gone
                self._say_once(f"version {running.version}: no personal model is made now: {describe_error(error)}")

    def _look(self, running: Running, sleep: Sleep | None) -> None:
        """Do the work of `look`, unless the version, the files and the stored record are the same as last time."""
        release = running.release
        # The size and modification time of each file with examples. They have nothing to do with the model's version.
        versions = list_versions(self._options.data)
        state = release, hash_versions(versions)
        if self._looked_at == (state, self._store.read_record(release)):
            return
        spec = running.predictor.spec
        if (obstacle := personal_inputs.find_obstacle(running.predictor)) is not None or spec is None:
            raise UsageError(obstacle)
        if (manifest := self._models.releases.manifest(release)) is None:
            raise UsageError("the version's files are damaged: start the program again, which downloads them")
        # A version's `task.json` leaves out a learner that has solved its last layer. The manifest still names it.
        spec = personal_inputs.restore_learner(spec, manifest)
        files = self._fetch_files(release, spec, manifest)
        pacer = _Pacer(self._explain_pause, lambda: self._is_running(running), self._say_once, sleep, self._clock)
        pacer.pause_if_needed()
        if pacer.has_given_up:
            return
        with self._count_attempt(release), libraries_limited_to(self._options.cores):
            try:
                # A folder without files cannot be opened as data, and has no examples.
                data = self._open_data() if versions else None
                examples = np.empty(0, np.uint64) if data is None else personal_inputs.identify_labelled(data, spec)
            except DataFileInvalid:
                self._looked_at = state, self._store.read_record(release)  # the same files would fail again
                raise
            if self._is_due(running, examples):
                self._personalise(running, spec, manifest, files, data, examples, pacer)
        if pacer.has_given_up:
            return
        # This keeps the downloaded files and those of the current record, and removes those of earlier records.
        self._store.sweep_files(release, [entry.sha256 for entry in files.values()])
        self._looked_at = state, self._store.read_record(release)

    def _is_running(self, running: Running) -> bool:
        """Return whether this release is still the one that answers."""
        now = self._models.running
        return now is not None and now.release == running.release

    def _open_data(self) -> DataFolder:
        """Open the examples. Their notes are left out, because most are about the metrics of rounds."""
        return DataFolder(self._options.data, lambda _: None, self._options.settings, cores=usable_cores())

    def _is_due(self, running: Running, examples: Keys) -> bool:
        """Return whether a version needs a new personal model. If not, tell the owner which one it has."""
        record = self._store.read_record(running.release)
        before = None if record is None else self._store.read_examples(running.release, record)
        # No local step has finished for this release, or its files are damaged.
        if record is None or before is None:
            return True
        changes = personal_inputs.count_changes(before, examples)
        if changes >= max(MIN_CHANGED_EXAMPLES, MIN_CHANGED_SHARE * len(before)):
            return True
        self._say_once(record.summary)
        return False

    def _personalise(
        self,
        running: Running,
        spec: TaskSpec,
        manifest: Manifest,
        files: Mapping[str, FileEntry],
        data: DataFolder | None,
        examples: Keys,
        pacer: "_Pacer",
    ) -> None:
        """Take the local step, store the model that it chooses, and tell the owner.

        `files` is the result of `_fetch_files`. `data` is None if the folder has no files, and `examples` has the keys
        of its examples. Nothing is stored if the `pacer` gives up.
        """
        release = running.release
        about = f"version {running.version}, {counted(len(examples), 'labelled example')}"
        if data is None:
            summary = f"{about}: this device keeps the shared model, because {KEPT_REASONS['too_few_examples']}"
            self._store.save(release, "shared", summary, examples, None, None)
            self._say_once(summary)
            return
        self._say_once(f"{about}: making a personal model")
        self._tell_notes(data.examples(spec).notes)
        shared = weights.decode(self._store.read_file(release, files[keys.WEIGHTS_FILE].sha256))
        # A learner's own model, such as a forest, has no training program.
        program = None if spec.is_standalone else files[keys.PROGRAM_FILE].sha256
        body = b"" if program is None else self._store.read_file(release, program)
        # The comparison is fair only if the held-out examples exclude those on which the device has trained in rounds.
        migrate_device(self._training.parents[1])  # the device may have started with a full disk
        divided = personal_inputs.divide_examples(data, spec, open_sides(self._training), manifest)
        loaded = load_built(body, spec)
        loaded.use_threads(usable_cores())
        # Frozen layers, such as a pretrained backbone, take most of the time. So the work can also pause whenever they
        # are about to run, and not only when the step reads its clock.
        with loaded.guard_features(pacer.pause_if_needed):
            personal = make_personal_model(
                loaded,
                shared,
                divided.training,
                divided.held_out,
                has_taken_part=divided.has_taken_part,
                until=MAX_STEP_SECONDS,
                clock=pacer.read_time,
            )
            if pacer.has_given_up:
                return
            if personal.copies:
                about += f", of which {personal.copies:,} {'is a copy' if personal.copies == 1 else 'are copies'}"
            summary = f"{about}: {_describe_choice(personal)}"
        own_weights = None if personal.choice == "shared" else weights.encode(personal.weights)
        # Personal weights usually replace the shared ones in the version's `model.tflite`. If that file cannot take
        # them, the training program has to answer, and only then does the record name it.
        if own_weights is None or can_take_weights(self._models.releases.path(release), spec, shared):
            program = None
        self._require_room(len(own_weights or b"") + examples.nbytes, release)
        self._store.save(release, personal.choice, summary, examples, own_weights, program)
        self._say_once(summary)

    def _fetch_files(self, release: str, spec: TaskSpec, manifest: Manifest) -> dict[str, FileEntry]:
        """Download the version's weights and program if they are missing, and return their entries in the manifest.

        This happens even if the folder has no examples yet. So the download reveals nothing about them, and the step
        needs no network later.
        """
        files: dict[str, FileEntry] = {}
        folder = self._store.folder / release
        for name, entry in personal_inputs.list_training_files(spec, manifest).items():
            if entry is None:
                raise UsageError(f"the version has no {name}, so it cannot be trained further")
            files[name] = entry
        if missing := [entry for entry in files.values() if not _has_file(folder, entry)]:
            self._require_room(sum(entry.size for entry in missing), release)
            # Without an ETag the API always answers in full, with the URLs of the files.
            offered = self._api.model(manifest.task, "").model
            if offered is None or offered.version != manifest.version or not files.keys() <= offered.files.keys():
                raise ApiUnavailable("the API no longer offers this version's weights")
            folder.mkdir(parents=True, exist_ok=True)
            for entry in missing:
                file = TaskFile(url=offered.files[entry.name], sha256=entry.sha256, size=entry.size)
                download_file(folder / entry.sha256, file, self._api.transfers.download, entry.name)
        return files

    def _require_room(self, size: int, release: str) -> None:
        """Raise `UsageError` unless the disk can take these bytes, and then still the next version."""
        version = self._models.releases.path(release)
        # The next version is assumed to be as large as this one.
        needed = size + sum(file.stat().st_size for file in version.iterdir())
        if (free := shutil.disk_usage(version).free) < needed:
            raise UsageError(
                f"the disk has {math.floor(free / limits.MIB):,} MB free: "
                f"expected {math.ceil(needed / limits.MIB):,} MB, which leave room for the next version"
            )

    @contextmanager
    def _count_attempt(self, release: str) -> Iterator[None]:
        """Count a block of work on the disk until it ends, and refuse to begin one after repeated crashes.

        The work may get the whole program killed, for example for lack of memory. Without the count that would happen
        at each start. A new version is *on trial* until it has answered enough input, and these crashes would also
        count against it.
        """
        file = self._store.folder / release / ATTEMPTS_FILE
        status = file.stat() if file.exists() else None
        # The file's size is the number of crashes, and its time that of the last try. With `abs`, a clock that was set
        # far back cannot prolong the wait.
        if status is not None and status.st_size >= MAX_CRASHES and abs(time.time() - status.st_mtime) < REST_SECONDS:
            raise UsageError(
                f"the program has ended {status.st_size} times while it made one, perhaps for lack of memory. "
                f"It tries again after a day, or when you delete {file}"
            )
        try:
            with file.open("ab") as attempts:
                attempts.write(b".")
            yield
        finally:
            remove_path(file)

    def _explain_pause(self) -> str | None:
        """Return why the work has to wait now, if it has to."""
        if is_locked(self._training):  # by `mark_round`
            return "a round needs the cores"
        wanted = self._options.only_when
        # Only the battery's state is used, so any number of examples will do.
        lacking = self._machine.lacks(wanted, self._machine.availability(examples=1)) if wanted else None
        return None if lacking is None else f"this machine is not {lacking}"

    def _tell_notes(self, notes: tuple[str, ...]) -> None:
        """Print those notes about the examples that the last reading did not have."""
        for note in notes:
            if note not in self._notes:
                self._say(shortened(note))
        self._notes = notes

    def _say_once(self, text: str) -> None:
        """Print a message, unless it repeats the last one that this method has printed."""
        if text != self._said:
            self._say(text)
            self._said = text


class _Pacer:
    """The clock of the local step. Reading it waits while the work has to pause, and such pauses do not count.

    The step reads its clock to check its deadline, so this both pauses it and ends it early. `explain_pause` returns
    the reason for a pause, or None. `is_wanted` returns False once another version runs. If `sleep` is None, the work
    is given up at the first pause.
    """

    def __init__(
        self,
        explain_pause: Callable[[], str | None],
        is_wanted: Callable[[], bool],
        say: Callable[[str], None],
        sleep: Sleep | None,
        clock: Callable[[], float],
    ) -> None:
        self._explain_pause = explain_pause
        self._is_wanted = is_wanted
        self._say = say
        self._sleep = sleep
        self._clock = clock
        self._checked_at = -math.inf
        #: The clock's time at the start, plus the pauses since.
        self._origin = clock()
        #: Whether another version runs by now, or the work could not pause.
        self.has_given_up = False

    def read_time(self) -> float:
        """Return the seconds of work so far. After the work was given up, every deadline has passed."""
        self.pause_if_needed()
        return math.inf if self.has_given_up else self._clock() - self._origin

    def pause_if_needed(self) -> None:
        """Wait if the work has to, or give it up. The reasons are checked once in `CHECK_SECONDS`."""
        if not self.has_given_up and (now := self._clock()) >= self._checked_at + CHECK_SECONDS:
            self.has_given_up = not self._wait()
            self._checked_at = self._clock()
            self._origin += self._checked_at - now

    def _wait(self) -> bool:
        """Wait until the work may continue, and return whether it should."""
        while self._is_wanted():
            if (reason := self._explain_pause()) is None:
                return True
            self._say(f"the personal model waits: {reason}")
            if self._sleep is None:
                break
            self._sleep(CHECK_SECONDS)
        return False


def _has_file(folder: Path, entry: FileEntry) -> bool:
    """Return whether the folder has an undamaged copy of a manifest's file, which is stored under its SHA-256."""
    return (folder / entry.sha256).is_file() and sha256_of_file(folder / entry.sha256) == entry.sha256


def _describe_choice(made: PersonalModel) -> str:
    """Return what the step has chosen, with its reason or its figures, and the classes that it could not test."""
    origin = "one that was trained only on them" if made.choice == "alone" else "the shared model, continued on them"
    sentences = [f"this device answers with a personal model: {origin}"]
    if made.reason is not None:
        sentences = [f"this device keeps the shared model, because {KEPT_REASONS[made.reason]}"]
    if (scores := made.scores) is not None:
        sentences.append(f"Its {scores.metric} is {scores.personal:.4g}, and the shared model's {scores.shared:.4g}")
    if made.scarce:
        sentences.append(describe_scarce_classes(made.choice, made.scarce))
    return ". ".join(sentences)
