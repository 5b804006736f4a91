"""The shared state of one training job, between the thread that runs it (`life`) and the threads of the API.

The job's `Record` is immutable. Every change replaces it under a lock, saves it, and wakes the job's thread. That is
how the thread learns that the job has to stop, or that the cloud ends.

The embedded cloud imitates SageMaker's training jobs. `jobs.py` answers the API and creates each `Job`, and `life.py`
runs it. The `plan` is the parsed request, and `metrics` collects the values that the job's program prints. A *secondary
status* is SageMaker's detailed status, such as Downloading, Training or Uploading. A record's `ending` is set once the
job was asked to stop or has reached a time limit, and names the status in which it will end.
"""

import threading
from collections.abc import Callable

from localcloud.sagemaker.training.metrics import Metrics
from localcloud.sagemaker.training.plan import Plan, read_plan
from localcloud.sagemaker.training.record import Record


class Job:
    """A job's record, with notifications of its changes. `keep` saves each record before it becomes visible."""

    def __init__(self, record: Record, keep: Callable[[Record], None], clock: Callable[[], float]) -> None:
        self.plan: Plan = read_plan(record.asked)
        self.metrics = Metrics(self.plan.metrics, record.metrics)
        self._record = record
        self._keep = keep
        self._clock = clock
        self._changed = threading.Condition()
        #: True if the cloud ends: the thread that runs the job leaves its state unchanged.
        self.is_left = False

    @property
    def record(self) -> Record:
        return self._record

    # --- changes

    def change(self, change: Callable[[Record, float], Record]) -> Record:
        """Replace the record by `change(record, time)`, and return the result. The time is in epoch seconds.

        If `change` returns the same object, nothing is saved and no thread is woken.
        """
        with self._changed:
            new = change(self._record, self._clock())
            if new is not self._record:
                self._keep(new)
                self._record = new
                self._changed.notify_all()
            return new

    def enter(self, status: str, message: str) -> None:
        """Enter another secondary status, and record the latest metrics.

        A job that is being stopped keeps its status, except that it may still proceed to its upload.
        """

        def entered(record: Record, now: float) -> Record:
            stays = record.ending is not None and status != "Uploading"
            return (record if stays else record.entering(status, message, now)).measured(self.metrics.latest())

        self.change(entered)

    def end(self, failure: str | None) -> None:
        """End the job: as failed if there is a `failure` reason, otherwise by its `ending`, or else as completed."""
        self.change(lambda record, now: record.at_its_end(failure, now))

    def leave(self) -> None:
        """Tell the thread that runs the job that the cloud ends."""
        with self._changed:
            self.is_left = True
            self._changed.notify_all()

    # --- waiting

    def notify(self) -> None:
        """Wake up waiting threads after an event outside the record, such as the end of the job's process."""
        with self._changed:
            self._changed.notify_all()

    def wait(self, condition: Callable[[], bool], seconds: float) -> bool:
        """Wait for a condition, at most for the given time. Return whether it is true."""
        with self._changed:
            return self._changed.wait_for(condition, min(seconds, threading.TIMEOUT_MAX))

    @property
    def must_end(self) -> bool:
        """Return True if the job must stop, or is left because the cloud ends."""
        return self.is_left or self._record.ending is not None

    def limit(self) -> tuple[float, str]:
        """Return the seconds until the next time limit, and the way in which the job then ends."""
        now = self._clock()
        # MaxRuntimeInSeconds counts only the time on instances. MaxWaitTimeInSeconds counts from the job's creation.
        limits = [(self.plan.most_running - self._record.seconds_at_work(now), "MaxRuntimeExceeded")]
        if self.plan.most_waiting is not None:
            limits.append((self._record.created + self.plan.most_waiting - now, "MaxWaitTimeExceeded"))
        # The pairs are compared by their seconds, so the earlier limit wins. Negative seconds mean that it has passed.
        return min(limits)
