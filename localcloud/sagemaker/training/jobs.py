"""Manage the embedded cloud's SageMaker training jobs: create, stop, list, and save them across restarts.

A `Record` is an immutable snapshot of a job's request and status. A `Job` holds the current record, and saves each
change through `_keep`. A `Life` runs one job to its end, in a separate thread, with the cloud's services in
`Surroundings`. The `Store` is the cloud's database on disk. The module `records` connects the jobs to moto.
"""

import logging
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, Final

from localcloud.durable import Row, Store, StoreFailed
from localcloud.sagemaker import records
from localcloud.sagemaker.training.job import Job
from localcloud.sagemaker.training.life import Life, Surroundings
from localcloud.sagemaker.training.record import Record

logger = logging.getLogger(__name__)

#: Kind of the jobs' rows in the store.
KIND: Final = "training-job"


class NameTaken(Exception):
    """The name of a new job was already used."""


class TrainingJobs:
    """Training jobs by name. Thread-safe."""

    def __init__(self, around: Surroundings, store: Store, clock: Callable[[], float] = time.time) -> None:
        self._around = around
        self._store = store
        self._clock = clock
        self._lock = threading.Lock()
        self._jobs: dict[str, Job] = {}
        #: Jobs that were running when the cloud ended, until they are resumed.
        self._interrupted: list[Job] = []
        self._threads: list[threading.Thread] = []
        self._is_closed = False

    def create(self, asked: Mapping[str, Any]) -> Record:
        """Start a job from the parameters of CreateTrainingJob.

        Raises:
            NameTaken: the name was already used.
            ValueError: the embedded cloud does not support the job.
        """
        now = self._clock()
        without_tags = {name: value for name, value in asked.items() if name != "Tags"}
        record = Record(asked=without_tags, created=now, tags=tuple(asked.get("Tags") or ()))
        job = Job(record.entering("Starting", "Starting the training job", now), self._keep, self._clock)
        with self._lock:
            if job.record.name in self._jobs:
                raise NameTaken(job.record.arn)
            self._put(job.record)
            self._add(job)
        self._start_thread(job)
        return job.record

    def find(self, name: str) -> Record | None:
        """Return the record of a job, with the latest metrics that it has reported, or None."""
        job = self._jobs.get(name)
        return None if job is None else job.record.measured(job.metrics.latest())

    def all(self) -> list[Record]:
        """Return all jobs in order of creation."""
        return sorted((job.record for job in list(self._jobs.values())), key=lambda record: record.created)

    def stop(self, name: str) -> None:
        """Stop an existing job. If it has ended, nothing changes."""
        self._jobs[name].change(lambda record, now: record.asked_to_end("Stopped", now))

    def keep_tags(self, name: str) -> None:
        """Save a job's tags after moto has changed them."""
        tags = tuple(records.tags_of_job(name))
        self._jobs[name].change(lambda record, _: replace(record, tags=tags))

    # --- restarts of the cloud

    def restore(self) -> int:
        """Load the jobs from the store, before requests are answered. Return their number."""
        for row in self._store.rows(KIND):
            self._add(Job(Record.of_json(row.text), self._keep, self._clock))
        self._interrupted = [job for job in self._jobs.values() if not job.record.has_ended]
        return len(self._jobs)

    def resume(self) -> None:
        """Resume the jobs that were running when the cloud ended.

        This is separate from `restore`, because the stacks' resources, such as the jobs' roles, have to be restored
        first.
        """
        interrupted = self._interrupted
        self._interrupted = []
        for job in interrupted:
            # The status in which the cloud left the job is closed, so that the downtime does not count as running time.
            job.change(lambda record, now: record.cut_off(now))
            self._start_thread(job)

    def close(self) -> None:
        """Interrupt all jobs when the cloud shuts down, and wait until their processes have ended.

        The jobs themselves do not end, so the next start resumes them.
        """
        with self._lock:
            self._is_closed = True
            threads = list(self._threads)
        for job in list(self._jobs.values()):
            job.leave()
        for thread in threads:
            thread.join()

    # --- helpers
    def _add(self, job: Job) -> None:
        self._jobs[job.record.name] = job
        # moto handles the operations on tags, and needs a record of the job for them.
        records.know_job(job.record.name, job.record.arn, job.record.tags)

    def _put(self, record: Record) -> None:
        """Save a record, and return once it is on disk. Raises `StoreFailed`."""
        self._store.put(Row(KIND, record.name, "", record.to_json()))
        self._store.settle()

    def _keep(self, record: Record) -> None:
        """Save a running job's changed record. Unlike `_put`, this only logs a failure."""
        try:
            self._put(record)
        except StoreFailed as error:  # the next change writes it; the job continues
            logger.warning("training job %s: %s", record.name, error)

    def _start_thread(self, job: Job) -> None:
        """Run a job in a new thread, unless the cloud is shutting down. An unexpected error there fails the job."""

        def play() -> None:
            try:
                Life(job, self._around).play()
            except Exception:
                logger.exception("training job %s cannot run", job.record.name)
                job.end("InternalServerError: We encountered an internal error. Please try again.")

        thread = threading.Thread(target=play, name=f"job-{job.record.name}", daemon=True)
        with self._lock:
            if self._is_closed:  # it is resumed when the cloud starts again
                return
            self._threads = [*(thread for thread in self._threads if thread.is_alive()), thread]
            thread.start()
