"""Run a device's two loops: the caller's thread answers the input, and a second thread talks to the API.

The second thread polls for versions, reports, and sends images. A slow or absent network therefore delays no answer.

To *synchronise* (`Device.sync`) is to do all three. To send *news* (`Device.send_news`) is to report a changed state
and send queued images, without a poll. The API may answer a poll with a *requested pause*, the time until the next one.
"""

import math
import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, Self

from edgetrain import limits
from edgetrain.clients.device.answering import Answerer
from edgetrain.clients.device.device import Device
from edgetrain.clients.device.inputs import LOOK_SECONDS, Source
from edgetrain.clients.device.threads import WatchedThreads
from edgetrain.errors import (
    ApiRefused,
    ApiUnavailable,
    DeviceRefused,
    InputInvalid,
    UsageError,
)

#: Bounds the exponent of the backoff. This number of doublings turns even a millisecond into more than a month.
MAX_DOUBLINGS: Final = 32


@dataclass
class Pauses:
    """Computes the pauses between requests to the API.

    A pause is about `seconds`, and doubles up to `longest` while the API does not answer. Random jitter keeps the
    devices of a fleet from all asking at the same moment.
    """

    seconds: float = limits.DEVICE_POLL_SECONDS
    longest: float = limits.DEVICE_AWAY_SECONDS
    chance: Callable[[float, float], float] = random.uniform
    #: The number of requests in a row that got no answer.
    failed: int = 0
    #: Whether `seconds` is only a default, which the API may extend while nothing is happening.
    may_sleep: bool = False

    @classmethod
    def choose(cls, every: float | None) -> Self:
        """Return the pauses for the owner's interval; without one, the device may sleep."""
        return cls(every) if every else cls(may_sleep=True)

    def after(self, *, answered: bool) -> float:
        """Return the next pause."""
        self.failed = 0 if answered else min(self.failed + 1, MAX_DOUBLINGS)
        if answered:
            return self.seconds * self.chance(1 - limits.DEVICE_JITTER, 1 + limits.DEVICE_JITTER)
        longest = min(self.seconds * 2**self.failed, max(self.longest, self.seconds))
        return self.chance(longest / 2, longest)

    def follow_request(self, seconds: float) -> float:
        """Return the next pause if the API requested one: `seconds` up to a day, and at random slightly more."""
        self.failed = 0
        return min(seconds, limits.DEVICE_MAX_POLL_SECONDS) * self.chance(1, 1 + limits.DEVICE_JITTER)


class Runner:
    """Runs a device until `stop`."""

    def __init__(
        self,
        device: Device,
        source: Source | None,
        *,
        pauses: Pauses,
        tell: Callable[[dict[str, Any]], None],
        say: Callable[[str], None],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Prepare the loops without starting them.

        Args:
            device: Has the model versions, and makes the requests to the API.
            source: The input, or None if there is none to answer.
            pauses: Computes the pauses between requests.
            tell: Gets the answer for each image, row or window, with its origin, time and version.
            say: Gets messages for people.
            clock: Returns seconds, for timing a requested pause.
        """
        self._device = device
        self._source = source
        self._pauses = pauses
        self._say = say
        self._stopped = threading.Event()
        #: The background threads. If one of them raises, `stop` is called, and `run` raises too.
        self.threads = WatchedThreads(self.stop)
        self._clock = clock
        # The end of the pause that the API has requested: no poll is made before it.
        self._poll_at = -math.inf
        self._answerer = Answerer(device, tell, say, self._stopped.is_set)

    @property
    def unanswered(self) -> int:
        """Return the number of times that some input got no answer."""
        return self._answerer.unanswered

    def once(self, prepare: Callable[[], None] | None = None) -> None:
        """Synchronise with the API, call `prepare`, answer the available input, and synchronise again.

        `prepare` makes the device's personal model, which adapts the running version to its own data. Before that,
        `check_personal` raises `UsageError` if the version cannot have one.
        """
        self._try_requests(self._device.sync)
        try:
            if prepare is not None:
                self._device.check_personal()
                prepare()
            self._answer_input(is_last=True)
            self._device.end_input()
        finally:
            self._close()
        self._try_requests(self._device.sync)

    def run(self) -> None:
        """Run until `stop`, or until the input ends. Nothing is read before a version runs.

        Raises:
            ThreadDied: a background thread has died. This is noticed even if no input arrives, because no source
                blocks for more than a moment.
        """
        if self._source is not None and self._device.models.running is None:
            self._say(f"the input waits until a version of task {self._device.task} is rolled out to this device")
        api_thread = self.threads.start("api", self._sync_until_stopped)
        source = self._source
        try:
            while not self._stopped.is_set():
                self._answer_input(is_last=False)
                if source is not None and source.has_ended:
                    # The API thread ends first, because this thread sends the last news itself. `end_input` checks a
                    # large input for drift, and may make a last report due.
                    self.stop()
                    api_thread.join()
                    self.threads.check()
                    self._device.end_input()
                    self._try_requests(self._device.send_news)
                if source is None or self._device.models.running is None:
                    self._stopped.wait(LOOK_SECONDS)
                else:
                    self._stopped.wait(source.pause)
        finally:
            self.stop()
            self._close()
        self.threads.check()

    def check_answered(self, *, once: bool) -> None:
        """Raise an error if input was left unanswered. The argument says whether `once` was called, or else `run`.

        A source that `is_live`, such as a camera, skips input by design, so it fails only if nothing was answered.

        Raises:
            UsageError: no version runs, so that nothing was read.
            InputInvalid: nothing was answered, or a part of a finite input was not.
        """
        source = self._source
        if source is None:
            return
        if once and self._device.models.running is None:
            raise UsageError(
                f"no version of task {self._device.task} runs on this device, so its input was not answered: "
                "roll one out first"
            )
        if self.unanswered and not self._answerer.answered:
            raise InputInvalid("none of the input was answered: see the messages above")
        if self.unanswered and not source.is_live and (once or source.has_ended):
            raise InputInvalid("some of the input was not answered: see the messages above")

    def _close(self) -> None:
        # Called for its side effect: it stores serious refusals, so that the next start reports them.
        self._device.sum_up_refusals()
        if self._source is not None:
            self._source.close()

    def stop(self) -> None:
        """End `run` after the current input. A request to the API may be interrupted, which is safe."""
        self._stopped.set()

    def turn(self) -> float:
        """Synchronise, and return the seconds until the next turn.

        During a requested pause, only news and images are sent.
        """
        if self._clock() < self._poll_at:
            answered = self._try_requests(self._device.send_news)
        else:
            answered = self._try_requests(
                partial(self._device.sync, self._pauses.seconds, may_sleep=self._pauses.may_sleep)
            )
            if self._device.requested_pause:
                self._poll_at = self._clock() + self._pauses.follow_request(self._device.requested_pause)
        pause = self._pauses.after(answered=answered)
        left = self._poll_at - self._clock()
        return min(pause, left) if left > 0 else pause

    def _sync_until_stopped(self) -> None:
        while not self._stopped.is_set():
            self._stopped.wait(min(self.turn(), threading.TIMEOUT_MAX))

    def _try_requests(self, requests: Callable[[], None]) -> bool:
        """Make the requests, and return whether the API answered."""
        try:
            requests()
        except (ApiUnavailable, ApiRefused, DeviceRefused) as error:
            self._say(str(error))
            return False
        return True

    def _answer_input(self, *, is_last: bool) -> None:
        """Answer what is new in the source. `is_last` means that the source will not be read again."""
        # This call is made even without a source. It checks that the version fits the owner's options, and otherwise
        # falls back to the previous version or raises.
        predictor = self._device.predictor(has_camera=self._source is not None and self._source.is_live)
        if self._source is None or predictor is None:
            return
        for part in self._source.read(predictor, is_last=is_last):
            # False means that the work was cut short. The source counts a part as answered when the next one is
            # requested, so the loop must end here.
            if not self._answerer.answer(part):
                return
