"""Give a program the version that a device runs: by running the task, or by reading what another process installs.

To *run* a task is to poll the API for its versions and install them. A *release* is the folder of one installed
version, and `Running` is that version with its loaded predictor. *Counts* are the histograms of a device's input and
answers, from which drift is detected.
"""

import threading
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path

from edgetrain.clients.device.background import STOP_SECONDS
from edgetrain.clients.device.device import Device
from edgetrain.clients.device.doubts import Doubts
from edgetrain.clients.device.greeting import skip_greeting
from edgetrain.clients.device.installed import find_installed, read_running_release
from edgetrain.clients.device.models import Running
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.starting import alone
from edgetrain.clients.device.threads import WatchedThreads
from edgetrain.errors import DeviceBusy, SelfTestFailed
from edgetrain.models.inference.self_test import load_tested


class Versions:
    """The versions of one task on a device, whichever process installs them.

    Only one process at a time runs a task, and holds its lock. If this object does, `device` is set, and it polls the
    API itself. Otherwise it loads what the other process has installed, and takes over when that process has gone.

    Args:
        own: The task's folder on the device.
        open_device: Starts to run the task, or raises `DeviceBusy`.
        pauses: The times between polls.
        say: Gets notes for the user.
    """

    def __init__(
        self,
        own: Path,
        open_device: Callable[[], AbstractContextManager[Device]],
        pauses: Pauses,
        say: Callable[[str], None],
    ) -> None:
        self._own = own
        self._open_device = open_device
        self._pauses = pauses
        self._say = say
        self.device: Device | None = None
        self._runner: Runner | None = None
        self._opened = ExitStack()
        #: Held while this object talks to the API, so that `update` and the polling thread take turns.
        self._speaking = threading.Lock()
        self._stopped = threading.Event()
        self._thread: threading.Thread | None = None
        # Whether the task's lock was free at the last call of `_is_abandoned`.
        self._was_free = False
        #: The version that was read from the other process's files.
        self._read: Running | None = None

    def take_over(self) -> bool:
        """Run the task from now on, unless another process does. Return whether this object runs it."""
        if self.device is None:
            try:
                self.device = self._opened.enter_context(self._open_device())
            except DeviceBusy:
                return False
            # It gets no source of input and reports no answers, because it is used only for polling.
            self._runner = Runner(self.device, None, pauses=self._pauses, tell=lambda _: None, say=self._say)
            self._read = None
        return True

    def find_running(self) -> Running | None:
        """Return the version that answers now."""
        if self.device is not None:
            return self.device.models.running
        # The other process may install a version at any moment. So the name of the running release, which is that of
        # its folder, is read again after a failure, and the load is repeated if it has changed.
        while True:
            release = read_running_release(self._own)
            try:
                running = self._load_installed(release)
            except SelfTestFailed:
                if release == read_running_release(self._own):
                    raise
            else:
                # None counts only if the release is unchanged. Otherwise its files were replaced while they were read.
                if running is not None or release == read_running_release(self._own):
                    self._read = running
                    return running

    def _load_installed(self, release: str | None) -> Running | None:
        """Return the version that the other process has installed, or None. It is loaded only if it has changed."""
        read = self._read
        if read is not None and read.release == release:
            return read
        if (installed := find_installed(self._own)) is None:
            return None
        folder, manifest = installed
        if read is not None and read.release == folder.name:
            return read
        # LiteRT prints a line when it loads its first model. This keeps it out of the program's output.
        skip_greeting()
        # `golden` has the expected answers for the self-test, and `Doubts` the score below which a detection is
        # doubtful.
        return Running(manifest.version, folder.name, load_tested(folder, manifest.golden), Doubts.read(manifest))

    def update(self) -> None:
        """Synchronise with the API now, unless another process runs the task. Raises as `Device.sync` does."""
        with self._speaking:
            if not self._stopped.is_set() and self.take_over() and self.device is not None:
                self.device.sync()

    def start_polling(self, threads: WatchedThreads) -> None:
        """Poll in one of the `threads` until `close`. Without a version, wait for the first poll."""
        pause = self.poll() if self.find_running() is None else 0
        self._thread = threads.start("api", lambda: self._poll_until_closed(pause))

    def poll(self) -> float:
        """Do what `device run` does in each interval, and return the seconds until the next one."""
        with self._speaking:
            if self._runner is None and self._is_abandoned():
                self.take_over()
            return self._pauses.seconds if self._runner is None else self._runner.turn()

    def _is_abandoned(self) -> bool:
        """Return whether no process ran the task at this call and at the previous one.

        A single look is not enough, because a service may only be restarting.
        """
        was_free = self._was_free
        try:
            # The lock is taken only to see whether it is free, and is released at once.
            with alone(self._own / "lock", "the task runs"):
                self._was_free = True
        except DeviceBusy:
            self._was_free = False
        return was_free and self._was_free

    def _poll_until_closed(self, pause: float) -> None:
        try:
            # `wait` raises OverflowError for a longer time than `TIMEOUT_MAX`.
            while not self._stopped.wait(min(pause, threading.TIMEOUT_MAX)):
                pause = self.poll()
        finally:
            self._release()

    def _release(self) -> None:
        # Leaving `_opened` closes the device, and so frees the task's lock.
        with self._speaking, self._opened:
            if self.device is not None:
                # This stores the summary of the refused input for the next start.
                self.device.sum_up_refusals()

    def close(self) -> None:
        """Store the counts, and release the task. During a slow request, its thread does that afterwards."""
        self._stopped.set()
        if self._thread is None:
            self._release()
            return
        self._thread.join(STOP_SECONDS)
        if self._thread.is_alive() and self.device is not None:
            # The thread may not finish before the program ends. This records a regular end, which would otherwise count
            # as a crash of a newly installed version.
            self.device.models.close()
