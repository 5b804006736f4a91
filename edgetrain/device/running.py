"""Run a device's two loops: its input in one thread, the API in another."""

import math
import random
import re
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final

from edgetrain import limits
from edgetrain.device.device import Device, Seen
from edgetrain.device.inputs import LOOK_SECONDS, Input, Instances, Notice, Picture, Source
from edgetrain.errors import (
    ApiRefused,
    ApiUnavailable,
    DeviceRefused,
    InputInvalid,
    ModelDiverged,
    PictureInvalid,
    UsageError,
)

#: The most instances that are answered at once.
BATCH: Final = 256
#: Notes that are remembered, so that each is printed once.
NOTES: Final = 100
#: How a predictor's message names an instance that is not a table's row.
UNNAMED: Final = re.compile(r"^the input(, \w+ 0)?")


@dataclass
class Pauses:
    """Computes the pauses between requests to the API: about `seconds`, growing while it does not answer, with random variation."""

    seconds: float = limits.DEVICE_POLL_SECONDS
    longest: float = limits.DEVICE_AWAY_SECONDS
    chance: Callable[[float, float], float] = random.uniform
    failed: int = 0

    def after(self, *, answered: bool) -> float:
        """Return the next pause."""
        self.failed = 0 if answered else self.failed + 1
        if answered:
            return self.seconds * self.chance(1 - limits.DEVICE_JITTER, 1 + limits.DEVICE_JITTER)
        longest = min(self.seconds * 2**self.failed, max(self.longest, self.seconds))
        return self.chance(longest / 2, longest)

    def requested(self, seconds: float) -> float:
        """Return the next pause if the API requested one: at least `seconds`, and at random slightly more."""
        self.failed = 0
        return seconds * self.chance(1, 1 + limits.DEVICE_JITTER)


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
        """`tell` receives each instance's answer with its origin, time and version, `say` messages for people."""
        self._device, self._source, self._pauses = device, source, pauses
        self._tell, self._say = tell, say
        self._stopped = threading.Event()
        self._clock, self._poll_at = clock, -math.inf
        self._notes: set[str] = set()
        self._refusal, self._is_cut_short = "", False
        #: The number of lines, and of times that some input got no answer.
        self.answered = self.unanswered = 0

    def once(self) -> None:
        """Synchronise with the API, answer the available input, synchronise again, and end."""
        self._answers(self._device.sync)
        try:
            self._look(is_last=True)
        finally:
            self._close()
        self._answers(self._device.sync)

    def run(self) -> None:
        """Run until `stop`, or until the input ends. Nothing is read before a version runs."""
        speaking, source = threading.Thread(target=self._speak, name="api", daemon=True), self._source
        speaking.start()
        try:
            while not self._stopped.is_set():
                self._look(is_last=False)
                if source is not None and source.has_ended:
                    self.stop()
                    speaking.join()
                    self._answers(self._device.send_news)
                self._stopped.wait(
                    LOOK_SECONDS if source is None or self._device.models.running is None else source.pause
                )
        finally:
            self.stop()
            self._close()

    def check_answered(self, *, once: bool) -> None:
        """After `once` or `run`, raise if no input could be answered, or if a part of an input that has an end was not.

        Raises:
            UsageError: no version runs, so that nothing was read.
            InputInvalid: see above.
        """
        source = self._source
        if source is None:
            return
        if once and self._device.models.running is None:
            raise UsageError(
                f"no version of task {self._device.task} runs on this device, so its input was not answered: roll one out first"
            )
        if self.unanswered and not self.answered:
            raise InputInvalid("none of the input was answered: see the messages above")
        if self.unanswered and not source.is_live and (once or source.has_ended):
            raise InputInvalid("some of the input was not answered: see the messages above")

    def _close(self) -> None:
        if self._source is not None:
            self._source.close()

    def stop(self) -> None:
        """End `run` after the current input. A request to the API may be interrupted, which is safe."""
        self._stopped.set()

    def turn(self) -> float:
        """Synchronise, and return the seconds until the next turn. During a requested pause, only news and images are sent."""
        if self._clock() < self._poll_at:
            answered = self._answers(self._device.send_news)
        else:
            answered = self._answers(partial(self._device.sync, self._pauses.seconds))
            if self._device.requested_pause:
                self._poll_at = self._clock() + self._pauses.requested(self._device.requested_pause)
        pause, left = self._pauses.after(answered=answered), self._poll_at - self._clock()
        return min(pause, left) if left > 0 else pause

    def _speak(self) -> None:
        while not self._stopped.is_set():
            self._stopped.wait(self.turn())

    def _answers(self, requests: Callable[[], None]) -> bool:
        """Make the requests, and return whether the API answered."""
        try:
            requests()
        except (ApiUnavailable, ApiRefused, DeviceRefused) as error:
            self._say(str(error))
            return False
        return True

    def _look(self, *, is_last: bool) -> None:
        predictor = self._device.predictor()
        if self._source is None or predictor is None:
            return
        for part in self._source.read(predictor, is_last=is_last):
            if self._stopped.is_set():
                return
            self._refusal, self._is_cut_short = "", False
            self._answer(part)
            if self._is_cut_short:  # the source must not take it for answered
                return
        self._refusal = ""

    def _answer(self, part: Input) -> None:
        if isinstance(part, InputInvalid):
            self._refuse(str(part))
        elif isinstance(part, Notice):
            self._say(part.text)
        elif isinstance(part, Picture):
            frame = {} if part.frame is None else {"frame": part.frame}
            try:
                self._tell_all(self._device.look(part.image), [{"picture": part.name, **frame}], part.time)
            except (PictureInvalid, InputInvalid, ModelDiverged) as error:
                self._refuse(f"{part.name}{f', frame {part.frame}' if frame else ''}: {error}")
        else:
            for begin in range(0, len(part.numbers) or 1, BATCH):
                self._answer_instances(part.part(begin, begin + BATCH))

    def _answer_instances(self, part: Instances) -> None:
        """Answer instances together. If that fails, answer each half, until the failing ones are found."""
        if self._stopped.is_set():
            self._is_cut_short = True
            return
        try:
            seen = self._device.predict(part.inputs)
        except (InputInvalid, ModelDiverged) as error:
            if half := len(part.numbers) // 2:
                self._answer_instances(part.part(0, half))
                self._answer_instances(part.part(half, len(part.numbers)))
                return
            where = ", ".join([part.file, *(f"{part.unit} {number}" for number in part.numbers)])
            message = UNNAMED.sub(lambda _: where, str(error))
            self._refuse(message if message.startswith(part.file) else f"{where}: {message}")
        else:
            self._tell_all(seen, [{"file": part.file, part.unit: number} for number in part.numbers])

    def _tell_all(self, seen: Seen | None, origins: list[dict[str, Any]], arrived: float | None = None) -> None:
        if seen is None:
            self._is_cut_short = True
            self._refuse("no version runs any more: some input was not answered")
            return
        for note in seen.answers.notes:
            if note not in self._notes and len(self._notes) < NOTES:
                self._notes.add(note)
                self._say(note)
        found = seen.answers.detections
        moment = datetime.fromtimestamp(arrived or time.time(), UTC).isoformat(timespec="milliseconds")
        for at, (origin, document) in enumerate(zip(origins, seen.answers.to_documents(), strict=True)):
            rows = {} if found is None else {"detections": [detection.row() for detection in found[at]]}
            self._tell({**origin, "time": moment, "version": seen.version, **rows, **document})
            self.answered += 1

    def _refuse(self, message: str) -> None:
        """Report input that got no answer. A fault of all rows, such as a missing column, is reported once."""
        self.unanswered += 1
        if message != self._refusal:
            self._say(message)
        self._refusal = message
