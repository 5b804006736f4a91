"""Manage the versions of a task on this device: update them, test them before use, and fall back if one fails.

A *release* is a version's folder on the disk. The device keeps the running release, and a *fallback* to return to. A
new release first has to pass its self-test. It is then *on trial* until it has answered enough input: repeated crashes
of the program during that time count against it.

The state on the disk (`edgetrain.clients.device.state`) decides what runs. It changes in one write, after the release
that it names is complete and before the one that it no longer names is removed. So a version can run after an
interruption at any moment.

A rollback must also work on a full disk, so a return to a release that the state already names needs no write. The
withdrawn release is removed, which keeps a restart from running it again.

Each task on a device has one `Models`. `device.py` calls its `update` with the API's answer to each poll, and its
`predict` for the input. Further terms:

- The *publisher* is the key that signs orders and manifests. The device trusts it, and not the API.
- An *order* is the signed part of a roll-out. It names the new `version` and the `previous` one, and the API assigns
  one of the two to this device. Its `sequence` number rises with each order, so that old ones cannot be replayed.
- An *offer* is the assigned version after verification: its manifest, and the URLs of its files.
- The state's `etag` identifies the API's last answer. Clearing it makes the API send its full answer again.
- The state's `testing` counts the starts of a release's self-test, and its `trial` those of the trial.
"""

import threading
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from edgetrain import limits
from edgetrain.clients.device.api import Told
from edgetrain.clients.device.doubts import Doubts
from edgetrain.clients.device.files import Download
from edgetrain.clients.device.offers import Offer, verify_offer, verify_offered_order
from edgetrain.clients.device.releases import Releases
from edgetrain.clients.device.state import State, StateFile, Trial
from edgetrain.common.memory import usable_memory
from edgetrain.common.p256 import PublicKey
from edgetrain.contracts import GoldenTest, RolloutOrder, VersionFailure
from edgetrain.errors import (
    EdgetrainError,
    InputInvalid,
    ModelDiverged,
    ReleaseRefused,
    RolloutOutdated,
    SelfTestFailed,
)
from edgetrain.inputs.encoders import Inputs
from edgetrain.inputs.refusals import name_instances
from edgetrain.models.detection.detections import Detection
from edgetrain.models.inference.answers import Answers
from edgetrain.models.inference.predictor import Predictor

#: The reason that is reported for a version whose self-test or trial was started too often without ending.
CRASHED: Final = f"the program crashed {limits.DEVICE_TRIAL_STARTS} times while testing this version"


#: Loads a release's folder and runs its self-test, or raises `SelfTestFailed`. A `GoldenTest` is the manifest's record
#: of what a detector must find in a test image.
Load = Callable[[Path, GoldenTest | None], Predictor]


@dataclass(frozen=True)
class Running:
    """A loaded version: the one that runs, or the fallback.

    `release` is the name of its folder. `doubts` finds the answers of which the model is unsure.
    """

    version: int
    release: str
    predictor: Predictor
    doubts: Doubts

    def answer(self, inputs: Inputs) -> tuple[int, Answers, tuple[Detection, ...]]:
        """Return the version, its answers, and the doubtful detections in the first image.

        Raises:
            InputInvalid: an instance is invalid.
            ModelDiverged: the model failed; its cause is the model's own error.
        """
        try:
            return self.version, *self.doubts.answer(self.predictor, inputs)
        except InputInvalid:
            raise
        except (EdgetrainError, RuntimeError, ValueError, MemoryError) as error:
            raise ModelDiverged(f"version {self.version} failed: {error}") from error


class Models:
    """The versions of one task. One thread may update them while another asks for predictions."""

    def __init__(self, folder: Path, task: str, publisher: PublicKey, load: Load) -> None:
        """Start the version that ran last, or the previous one if that is damaged or fails.

        Only this task may use `folder`.
        """
        self._task = task
        self._publisher = publisher
        self._load = load
        self._lock = threading.RLock()
        self.releases = Releases(folder / "versions")
        self._file = StateFile(folder)
        # For the running version: its failures in a row, and the instances that it has answered since it was loaded.
        self._errors = self._successes = 0
        #: The version that answers. Only `_run` and `_fall_back` replace it.
        self.running: Running | None = None
        #: The loaded fallback, by the name of its release, once input had to be tried with it. The value is None if it
        #: cannot be loaded.
        self._compared: dict[str, Running | None] = {}
        self._start()

    @property
    def state(self) -> State:
        """Return the stored state."""
        return self._file.state

    # --- updating

    def update(self, assigned: Told, download: Download) -> str | None:
        """Install the version that the API has `assigned`, and return a message for the owner if something changed.

        If the order is valid but its version is refused, the failure is stored for the next report, and the running
        version continues.

        Raises:
            ReleaseRefused: the order is not signed by the publisher, or is out of date; nothing changes.
            ApiUnavailable: a download failed; try again later.
            OSError: the disk is full or broken. The running version continues.
        """
        self._remember()  # retries a write of the state that a full disk has refused earlier
        if assigned.model is None:
            return None
        seen = self.state.sequence, self.state.order_sha256
        order = verify_offered_order(assigned.model, self._task, self._publisher, seen)
        followed = {
            "sequence": order.body.sequence,
            "order_sha256": order.sha256,
            "etag": assigned.etag,
            "testing": None,
        }
        try:
            offer = verify_offer(assigned.model, order, self._publisher, usable_memory())
            return self._install(order.body, followed, offer, download)
        # This subclass of `ReleaseRefused` means a replayed offer, and must not be recorded as the version's failure.
        except RolloutOutdated:
            raise
        except ReleaseRefused as error:
            version = assigned.model.version
            failure = self._describe_failure(version, order.body.sequence, str(error))
            self._remember(**followed, failure=failure)
            self._sweep()
            return f"rejected version {version}: {error}"

    def _install(self, order: RolloutOrder, followed: dict[str, Any], offer: Offer, download: Download) -> str | None:
        """Make the offered version the running one, and return a message; None if it runs already.

        `followed` has the fields of the state which record that this order was handled.
        """
        version = offer.manifest.version
        running = self.running
        # The version runs already, but without its reference for drift detection: download that, and load it again.
        if running is not None and running.release == offer.release and self.releases.lacks_reference(offer.release):
            self.releases.fetch(offer, download)
            with self._lock:
                if self.running is running:
                    self._load_or_fall_back(offer.release)
        with self._lock:
            if self.running is not None and self.running.release == offer.release:
                self._remember(**followed)
                self._sweep()
                return None
        # From here on another release replaces the running one: download it, test it, switch, and remove the rest.
        self._refuse_lost_version(order, offer)
        # A return to the fallback must work on a full disk. Any other version runs only after the state is stored.
        change = self._remember if offer.release == self.state.fallback else self._change
        self.releases.fetch(offer, download)
        self._compared = {}  # at most two models are in memory
        predictor = self._load_and_test(offer.release, offer.manifest.golden, change)
        with self._lock:
            change(
                **followed,
                running=offer.release,
                fallback=self._choose_fallback(order, offer),
                trial=Trial(release=offer.release, starts=1),
                failure=None,
            )
            if not self._file.is_stored:
                # The disk still names the replaced release. Without it in the state, the sweep below removes it, so
                # that a restart cannot run it again.
                self._remember(fallback=None)
            self._run(Running(version, offer.release, predictor, Doubts.read(offer.manifest)))
        self._sweep()
        self._remember()  # the sweep may have made room for a state that could not be written
        return f"version {version} runs"

    def _refuse_lost_version(self, order: RolloutOrder, offer: Offer) -> None:
        """Raise `RolloutOutdated` if an older version with the running one's number is offered under the same order.

        After a deployment is restored from a backup, two signed manifests may have the same number.
        """
        running = self.running
        if running is not None and (running.version, self.state.sequence) == (offer.manifest.version, order.sequence):
            installed = self.releases.manifest(running.release)
            if installed is not None and offer.manifest.created_at < installed.created_at:
                raise RolloutOutdated(
                    f"this device runs a newer version {installed.version}: the offer may be a replay"
                )

    def _choose_fallback(self, order: RolloutOrder, offer: Offer) -> str | None:
        """Return the release to keep in addition to the offered one, or None.

        That is the one which a rollback would need, but never one which a rollback has withdrawn.
        """
        before = self.running
        kept = self.state.fallback
        version = offer.manifest.version
        if before is None:
            return None
        # The device gets the order's new version, so a rollback would go to `order.previous`. If that is the present
        # fallback and not the running version, it stays.
        if version == order.version and order.previous is not None:
            is_needed = kept is not None and _parse_version(kept) == order.previous != before.version
            return kept if is_needed else before.release
        # In a rollback, the running release is the withdrawn one, and is not kept.
        is_rollback = before.version > version or offer.release == kept
        return None if is_rollback else before.release

    def _load_and_test(self, release: str, golden: GoldenTest | None, change: Callable[..., None]) -> Predictor:
        """Load a release and run its self-test.

        A model may crash the whole program, so each start of the test is counted on the disk first. After
        `limits.DEVICE_TRIAL_STARTS` of them the version is refused.

        `change` stores that count. It is `_change`, or `_remember` if a full disk must not prevent the test.
        """
        testing = self.state.testing
        starts = testing.starts + 1 if testing is not None and testing.release == release else 1
        if starts > limits.DEVICE_TRIAL_STARTS:
            raise SelfTestFailed(CRASHED)
        change(testing=Trial(release=release, starts=starts))
        return self._load(self.releases.path(release), golden)

    def _sweep(self, *, keeps_download: bool = False) -> None:
        """Remove the releases that the state does not name, and an unfinished download unless `keeps_download`."""
        with self._lock:
            state = self.state
            tested = None if state.testing is None else state.testing.release
            self.releases.sweep([state.running, state.fallback, tested], keeps_download=keeps_download)

    # --- predictions

    def predict(
        self, inputs: Inputs, cut_for: Running | None = None
    ) -> tuple[int, Answers, tuple[Detection, ...]] | None:
        """Answer with the running version, and count the success or failure for it.

        Args:
            inputs: rows, arrays or images.
            cut_for: the version for which windows were cut. It answers them, even if another has just replaced it.

        Returns:
            The version's number, its answers, and the doubtful detections in the first image; None if no version runs.

        Raises:
            InputInvalid: an instance is invalid. Only `fall_back_if` counts that against the version.
            ModelDiverged: the model failed.
                After repeated failures on single instances the previous version takes over.
        """
        running = cut_for or self.running
        if running is None:
            return None
        try:
            answer = running.answer(inputs)
        except ModelDiverged as failure:
            error = failure.__cause__
            # Only single instances count, because the caller halves a failing batch. A lack of memory always counts
            # against the version; another error only if the fallback does not share it.
            if len(inputs) == 1 and (isinstance(error, MemoryError) or not self._fails_fallback_too(inputs)):
                # The reason is sent to the API, and the error's message may describe the input.
                self._record_error(running, type(error).__name__)
            raise
        self._record_success(running, len(inputs))
        return answer

    def close(self) -> None:
        """Record a regular end of the program, so that it does not count against a version on trial."""
        with self._lock:
            trial = self.state.trial
            if trial is not None and trial.starts:
                self._remember(trial=trial.model_copy(update={"starts": 0}))

    def _record_success(self, running: Running, instances: int) -> None:
        """Count answered instances, and end the trial when the version has answered enough of them."""
        with self._lock:
            if self.running is not running:  # another version replaced it meanwhile
                return
            self._errors = 0
            self._successes += instances
            if self.state.trial is not None and self._successes >= limits.DEVICE_TRIAL_IMAGES:
                self._remember(trial=None)

    def _record_error(self, running: Running, reason: str) -> None:
        """Count a failure of the version, and fall back after `limits.DEVICE_ERRORS_IN_ROW` of them in a row."""
        with self._lock:
            if self.running is not running:
                return
            self._errors += 1
            if self._errors >= limits.DEVICE_ERRORS_IN_ROW:
                self._fall_back(
                    f"{self._errors} {name_instances(running.predictor.interface)} in a row failed: {reason}"
                )

    # --- falling back

    def fall_back_if(self, answers: Callable[[Running], bool], running: Running, cause: str) -> str | None:
        """Return to the previous version if it can answer input that the running one has refused.

        Args:
            answers: tries the input with the previous version, and returns whether that worked.
            running: the version that has refused it. Nothing happens if it has been replaced meanwhile.
            cause: the reason for the API, which must contain nothing of the input.

        Returns:
            A message for the owner, or None if nothing has changed.
        """
        if (previous := self.open_fallback()) is None or not answers(previous):
            return None
        reason = f"it refuses input that version {previous.version} answers: {cause}"
        with self._lock:
            if self.running is not running:
                return None
            self._fall_back(reason)
        return f"version {previous.version} runs again, because version {running.version} failed: {reason}"

    def open_fallback(self) -> Running | None:
        """Return the previous version, if there is one that works. It is loaded when it is first needed."""
        release = self.state.fallback
        compared = self._compared
        if release is None:
            return None
        if release not in compared:
            try:
                compared[release] = self._open(release)
            except SelfTestFailed:
                compared[release] = None
        return compared[release]

    def _fails_fallback_too(self, inputs: Inputs) -> bool:
        """Return whether the previous version fails on an input as well, so that the input is at fault."""
        try:
            if (previous := self.open_fallback()) is not None:
                previous.answer(inputs)
        except ModelDiverged, InputInvalid:
            return True
        return False

    def _start(self) -> None:
        """Load the version that ran when the program ended."""
        state = self.state
        trial = state.trial
        # `close` resets `starts`, so it counts the starts in a row that have not ended regularly.
        if trial is not None and trial.starts >= limits.DEVICE_TRIAL_STARTS and state.fallback is not None:
            self._fall_back(CRASHED)
        elif state.running is not None:
            if trial is not None:
                again = trial.model_copy(update={"starts": trial.starts + 1})
                self._remember(trial=again)
            self._load_or_fall_back(state.running)
        if self.running and self.state.failure is None and self.releases.lacks_reference(self.running.release):
            self._remember(etag="")  # the API then offers its files again
        self._sweep(keeps_download=True)

    def _open(self, release: str) -> Running | None:
        """Load a stored release, or raise `SelfTestFailed`. Return None if its files are damaged."""
        manifest = self.releases.manifest(release)
        if manifest is None:
            return None
        predictor = self._load(self.releases.path(release), manifest.golden)
        return Running(manifest.version, release, predictor, Doubts.read(manifest))

    def _load_or_fall_back(self, release: str) -> None:
        """Make a stored release the running one, or fall back if it is damaged or fails its self-test."""
        try:
            running = self._compared.get(release) or self._open(release)
        except SelfTestFailed as error:
            self._fall_back(str(error))
            return
        if running is None:  # a disk error: the release is downloaded again
            self._remember(etag="")
            self._fall_back(None)
        else:
            self._run(running)

    def _fall_back(self, reason: str | None) -> None:
        """Run the fallback in place of the current version.

        Without a fallback, a version that is loaded keeps running. If none is loaded, none runs until the API assigns
        one.

        `reason` is reported to the API as the cause of the version's failure. None means that the version is not at
        fault.
        """
        state = self.state
        changes: dict[str, Any] = {}
        # A failure names the order that was followed. `sequence` is 0 if there was none yet.
        if reason is not None and state.running is not None and state.sequence:
            changes["failure"] = self._describe_failure(_parse_version(state.running), state.sequence, reason)
        if state.fallback is not None:
            self.running = None
            changes |= {"running": state.fallback, "fallback": None, "trial": None}
        elif self.running is None:
            changes |= {"running": None, "trial": None, "etag": ""}
        self._remember(**changes)
        self._errors = 0
        if state.fallback is not None:
            self._load_or_fall_back(state.fallback)

    def _describe_failure(self, version: int, sequence: int, reason: str) -> VersionFailure:
        """Return the report of a failure without the device's folder, whose path may have its owner's name."""
        return _failure(version, sequence, reason.replace(f"{self.releases.path('')}/", ""))

    def _run(self, running: Running) -> None:
        """Let a loaded version answer from now on, with fresh counts, and unload the fallback."""
        self._errors = self._successes = 0
        self.running = running
        self._compared = {}

    def _change(self, **changes: Any) -> None:
        """Change the state on the disk. If that raises `OSError`, the old state stays in force."""
        with self._lock:
            self._file.write(self.state.model_copy(update=changes))

    def _remember(self, **changes: Any) -> None:
        """Change the state even if the disk is full. It then stays in memory, and a later call writes it."""
        with self._lock:
            self._file.remember(self.state.model_copy(update=changes))


def _parse_version(release: str) -> int:
    """Return the version's number, with which the name of a release begins: `000012-HASH`."""
    return int(release.partition("-")[0])


def _failure(version: int, sequence: int, reason: str) -> VersionFailure:
    """Return the report of a failure. A long reason loses its middle, because libraries end with what they expected."""
    if len(reason) > limits.DEVICE_REASON_CHARACTERS:
        half = (limits.DEVICE_REASON_CHARACTERS - len(" ... ")) // 2
        reason = f"{reason[:half]} ... {reason[-half:]}"
    return VersionFailure(version=version, sequence=sequence, reason=reason)
