"""`edgetrain.Device`: an enrolled device in its owner's program.

It opens the same parts as `edgetrain device run` (`clients/device/`), and runs them in background threads: one installs
versions, one takes part in runs, and one makes the personal model. Only one process at a time can run a task on a
device. If another one does, `Versions.device` is None, and this object only reads the versions that it installs.

The *shared* model is the version that is rolled out. A *personal* model is that version, trained further on the
device's own examples. *Counts* are histograms of the input and the answers, which the owner may share with the
operator. *Terms* are here what the owner allows, from a policy's file or by default.
"""

import atexit
import math
import threading
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self, Unpack

from edgetrain import limits
from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.data_options import attach_options
from edgetrain.clients.device import http
from edgetrain.clients.device.background import Background
from edgetrain.clients.device.home import choose_folder
from edgetrain.clients.device.installed import make_no_version_error
from edgetrain.clients.device.kept_apart import read_claimed_data
from edgetrain.clients.device.outcomes import describe_contribution
from edgetrain.clients.device.personal_store import PersonalStore
from edgetrain.clients.device.running import Pauses
from edgetrain.clients.device.sharing import Sharing
from edgetrain.clients.device.starting import (
    choose_personal_options,
    create_personaliser,
    load_enrolment,
    open_device,
    open_training,
)
from edgetrain.clients.device.terms import Terms, terms_of_options
from edgetrain.clients.device.threads import WatchedThreads
from edgetrain.cloud.s3_copies import S3Copies
from edgetrain.common.reporter import Reporter, choose_reporter
from edgetrain.common.text.addresses import find_address
from edgetrain.common.text.paths import from_home, parse_place
from edgetrain.errors import ApiUnavailable, DeviceBusy, UsageError
from edgetrain.owners.device.adding import ExampleFolder
from edgetrain.owners.device.answering import answer_or_fall_back, answer_personally, answer_rows
from edgetrain.owners.device.versions import Versions
from edgetrain.owners.site.device_policy import read_device_terms, terms_of_policy
from edgetrain.predicting.predictions import Predictions

if TYPE_CHECKING:
    from edgetrain.arguments.argument_types import RowsLike
    from edgetrain.arguments.keywords import PredictOptions


@word_for_python()
class Device:
    """One task on an enrolled device: `edgetrain device run` in your program (docs/devices.md). Threads may share it.

    Until it is closed, it installs new versions and reports its health in the background. It never uploads an input.
    While another process runs the task, it answers with that process's version, and its answers are not counted.

    Args:
        task: The task's name.
        folder: That of `edgetrain device enrol`. The default is `EDGETRAIN_DEVICE_DIR`, or else `~/.edgetrain-device`.
        train: Take part in the task's runs in the background, with the examples in this folder or `s3://` prefix.
            A folder is created if it is missing.
        personal: Continue each version on the device's labelled examples in the background,
            and answer with the result if it is clearly better. That model never leaves the device.
        examples: The folder for `personal` and `add` on a device that takes no part in runs.
            It is created if it is missing.
        policy: Only train and share counts within this policy (docs/site_policy.md).
        sources: For `train`: the column that says whose each row is, so that none of them trains if one is tested; or
            "none" to test on single examples. By default ids, order and similar images are recognised.
        share_counts: Send histograms of the input and the answers to the operator.
        updates: If False, only read the versions that `edgetrain device run` installs, and never take its place.
        every: The seconds between two polls. By default the API sets the pace.
        api: The API's URL, if it has changed since the enrolment.
        progress: Whether to print new versions, rounds and warnings to standard error.

    Raises:
        DeviceNotEnrolled: The folder has no device.
        DeviceBusy: Another process trains the task although `train` is given, or runs it although `share_counts` or
            `personal` is.
    """

    def __init__(
        self,
        task: str,
        folder: str | Path | None = None,
        *,
        train: str | Path | None = None,
        personal: bool = False,
        examples: str | Path | None = None,
        policy: str | Path | None = None,
        sources: str | None = None,
        share_counts: bool = False,
        updates: bool = True,
        every: float | None = None,
        api: str | None = None,
        progress: bool | Reporter = True,
    ) -> None:
        _check_arguments(every, folder=folder, train=train, examples=examples, policy=policy)
        _check_personal(personal, examples, updates=updates)
        if share_counts and not updates:
            raise UsageError("with updates=False, no answers are counted: leave out share_counts=True")
        self._task = task
        self._home = choose_folder(folder)
        self._updates = updates
        # This only checks the enrolment, the task's name and the URL, before anything is created.
        load_enrolment(self._home, task, api)
        # The task's folder for answering, with its installed versions and personal models.
        self._own = self._home / "tasks" / task
        self._say = choose_reporter(progress).note
        self._lock = threading.RLock()
        self._threads = WatchedThreads()
        self._is_closed = False
        self._examples = ExampleFolder()
        place, terms = _choose_terms(task, train, policy, sources, share_counts=share_counts)
        copies = S3Copies(choose_reporter(progress))
        data = None if place is None else copies.follow(place, is_examples=True)
        given = None if examples is None else copies.follow(parse_place(examples), is_examples=True)
        # The folder to which `add` writes, and the settings with which its files are read.
        self._trained_on = None if data is None else (data.resolve(), terms.rules.read)
        self._personal = PersonalStore(self._own, self._say)
        # The options for making personal models, if they are wanted.
        for_personal = None
        if data is not None:
            _create_folder(data, "train")
        elif given is not None:
            _create_folder(given, "examples")
        if personal:
            training = None if data is None else (data, terms)
            for_personal = choose_personal_options(self._home, task, training, given, every=every)
            self._trained_on = for_personal.data.resolve(), for_personal.settings
        # `start` is called whenever this object tries to take the task over. `send="none"` keeps all images on the
        # device.
        sharing = Sharing(terms) if share_counts else None
        start = partial(
            open_device,
            self._home,
            task,
            send="none",
            api=api,
            http=http.UrllibHttp(),
            say=self._say,
            sharing=sharing,
            is_personal=personal,
        )
        self._versions = Versions(self._own, start, Pauses.choose(every), self._say)
        # If a part fails to start, the earlier ones are closed. Otherwise `pop_all` leaves them open until `close`.
        with ExitStack() as opened:
            opened.callback(copies.close)
            opened.enter_context(copies.keep_current(every))
            opened.callback(self._versions.close)
            if updates:
                self._start_updates(share_counts=share_counts, personal=personal)
            if data is not None:
                self._start_training(opened, data, terms, api, every)
            if for_personal is not None and (device := self._versions.device) is not None:
                maker = create_personaliser(
                    self._home, device, for_personal, api=api, http=http.UrllibHttp(), say=self._say
                )
                opened.enter_context(Background(maker.run, self._say, threads=self._threads, name="personalising"))
            self._opened = opened.pop_all()
        atexit.register(self.close)

    @property
    def version(self) -> int | None:
        """The version that answers now; None until the first one has arrived."""
        with self._lock:
            self._check_open()
            running = self._versions.find_running()
        return None if running is None else running.version

    def predict(self, rows: "RowsLike", **options: "Unpack[PredictOptions]") -> Predictions:
        """Answer raw input with the version that is rolled out. This needs no network.

        The result's `model` says whether the shared model has answered, or the device's personal one.

        Args:
            rows: Any input that `edgetrain.predict` takes.
            **options: The data options of `edgetrain.predict`.

        Raises:
            UsageError: No version has arrived yet, or the input is invalid.
        """
        if "explain" in options:
            raise UsageError(
                "explain= needs a model's weights, which a device does not install: "
                "leave it out, or give `edgetrain.predict` the folder of a downloaded version"
            )
        if options:
            rows = attach_options(rows, options)
        with self._lock:
            self._check_open()
            device = self._versions.device
            if (running := self._versions.find_running()) is None:
                raise make_no_version_error(self._own)
            if device is None:  # the other process decides whether the device has personal models
                personal = answer_personally(self._personal, running, rows) if self._personal.is_in_use else None
                return answer_rows(running, rows) if personal is None else personal
            # The shared model always answers first, because the counts and the health are about it. If the version has
            # changed since that answer, no personal model is asked.
            shared = answer_or_fall_back(device, running, rows, self._say)
            running = device.models.running
            if device.personal is None or running is None or running.version != shared.version:
                return shared
            personal = answer_personally(device.personal, running, rows)
            return shared if personal is None else personal

    def update(self) -> int | None:
        """Ask for a new version now, and return `version`.

        Without a network, it prints a warning and keeps its version.

        Raises:
            DeviceRefused: The device was revoked.
        """
        self._check_open()
        try:
            if self._updates:
                self._versions.update()
        except ApiUnavailable as error:
            self._say(str(error))
        return self.version

    def add(self, rows: "RowsLike", labels: Any = None) -> tuple[Path, ...]:
        """Store labelled examples for training, and return the files that have them. They never leave the device.

        They go to the folder on which the device trains the task, or last did: that of `train`, or of a command.
        Without training, they go to `examples`.

        Args:
            rows: Rows by column name, which for a task of logs are one recording; the file of a table or a log; arrays;
                or the files or bytes of images or sounds.
            labels: One for each example, or one for all. Rows may have theirs in the task's columns instead. For a
                detector, give one image, and its objects as `(class, xmin, ymin, xmax, ymax)` in fractions of its size.

        Raises:
            UsageError: There is no such folder, or training could not use all of the examples. None is stored then.
        """
        with self._lock:
            self._check_open()
            running = self._versions.find_running()
        # If this object does not train, the folder is the one that the last training has noted on the device.
        claimed = self._trained_on or read_claimed_data(self._home / "training" / self._task)
        if claimed is None:
            raise UsageError(f'this device has no folder for examples of task {self._task}: expected train="FOLDER"')
        if (address := find_address(claimed[0])) is not None:
            raise UsageError(f"this device's examples are in {address}, which it only reads: upload the new ones there")
        return self._examples.add(*claimed, None if running is None else running.predictor, rows, labels)

    def close(self) -> None:
        """Stop the updates and the training. The end of a `with` block or of the program does this, too."""
        with self._lock:
            self._is_closed = True
            opened = self._opened.pop_all()
        atexit.unregister(self.close)
        opened.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _check_open(self) -> None:
        if self._is_closed:
            raise UsageError("this device is closed: open it again with edgetrain.Device")
        # This raises if a background thread has died.
        self._threads.check()

    def _start_updates(self, *, share_counts: bool, personal: bool) -> None:
        if not self._versions.take_over():
            other = f"another process or object runs task {self._task} on this device"
            if share_counts:
                raise DeviceBusy(f"{other}, and only its answers are counted: stop it, or leave out share_counts=True")
            if personal:
                raise DeviceBusy(
                    f"{other}, and only that can make a personal model: stop it, or leave out personal=True"
                )
            self._say(f"{other}: this one uses the same versions, and its answers are not counted")
        self._versions.start_polling(self._threads)

    def _start_training(
        self, opened: ExitStack, data: Path, terms: Terms, api: str | None, every: float | None
    ) -> None:
        training = open_training(
            self._home,
            data.absolute(),
            terms,
            api=api,
            every=every,
            also_answers=True,
            http=http.UrllibHttp(),
            tell=lambda done: self._say(describe_contribution(done)),
            say=self._say,
        )
        try:
            take_part = opened.enter_context(training)
        except DeviceBusy as error:
            raise DeviceBusy(
                f"{error}: leave out train and policy. `add` then uses the folder of that training"
            ) from error
        # The seconds after which a failed training is started again, as when its folder is still empty.
        pause = min(every or math.inf, limits.DEVICE_POLL_SECONDS)
        opened.enter_context(Background(take_part, self._say, pause, threads=self._threads))


def _check_arguments(every: object, **paths: object) -> None:
    if every is not None and not (isinstance(every, int | float) and 1 <= every < math.inf):
        raise UsageError(f"every is {every!r}: expected a number of seconds from 1")
    for name, path in paths.items():
        if path == "" or not isinstance(path, str | Path | None):
            raise UsageError(f"{name} is {path!r}: expected a path")


def _check_personal(personal: object, examples: object, *, updates: bool) -> None:
    if not isinstance(personal, bool):
        raise UsageError(f"personal is {personal!r}: expected True or False. A folder is given as examples or train")
    if examples is not None and not personal:
        raise UsageError("examples is for a personal model: add personal=True, or use train to take part in runs")
    if personal and not updates:
        raise UsageError(
            "with updates=False, this object answers with the personal model of the process that runs the task, "
            "if that makes one: leave out personal=True"
        )


def _create_folder(folder: Path, argument: str) -> None:
    try:
        if not folder.exists():
            folder.mkdir(parents=True)
    except OSError as error:
        raise UsageError(
            f"{folder} cannot be created ({error.strerror}): expected another folder as {argument}"
        ) from error


def _choose_terms(
    task: str, train: str | Path | None, policy: str | Path | None, sources: str | None, *, share_counts: bool
) -> tuple[Path | str | None, Terms]:
    """Return the folder or the address to train on, if there is one, and what the owner allows."""
    data = None if train is None else parse_place(train)
    if sources is not None and (data is None or policy is not None):
        raise UsageError("sources is for training without a policy: give train, or write person_column in the policy")
    if policy is None:
        return data, terms_of_options(task, sources=sources)
    terms = read_device_terms(from_home(policy), task)
    if share_counts and data is None and terms.rules.data is None:  # a policy may be only for counts
        return None, terms
    return terms_of_policy(from_home(policy), task, data, option="train")
