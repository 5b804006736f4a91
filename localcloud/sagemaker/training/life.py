"""Run a training job from its first instance to its end, including interruptions.

An *instance* is a new folder and one run of the program: download the input and the checkpoints, run, and upload the
results. If a spot job's program is killed, the job starts again on a new instance, from its checkpoints. So does any
job after a restart of the cloud.

A job is *left* when the cloud shuts down, so that the next start can continue it. Its record has an `ending` once it
was asked to stop or has reached a time limit.
"""

import logging
import shutil
import signal
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from localcloud.ecr import Images
from localcloud.functions import Credentials
from localcloud.functions.logs import Event
from localcloud.sagemaker.image import CannotRun, find_program
from localcloud.sagemaker.image_process import ImageProcess, Program
from localcloud.sagemaker.storage import RoleRefused, Storage
from localcloud.sagemaker.training.inputs import HOST, InputFailed, fetch_channels, write_configuration
from localcloud.sagemaker.training.job import Job
from localcloud.sagemaker.training.outputs import Checkpoints, OutputFailed, store_archive
from localcloud.sagemaker.training.record import REASON_CHARACTERS

logger = logging.getLogger(__name__)

#: The argument that SageMaker appends to `docker run IMAGE`.
TRAIN: Final = "train"
LOG_GROUP: Final = "/aws/sagemaker/TrainingJobs"
#: Seconds between SIGTERM and SIGKILL.
GRACE_SECONDS: Final = 120.0
#: Seconds until an interrupted job gets another instance.
PAUSE_SECONDS: Final = 0.5


class StartsProcess(Protocol):
    """Starts a program: `ImageProcess` itself."""

    def __call__(
        self, program: Program, write_log: Callable[[Sequence[Event]], None], when_ended: Callable[[], None]
    ) -> ImageProcess: ...


@dataclass(frozen=True, kw_only=True)
class Surroundings:
    """Services of the cloud for training jobs.

    `credentials` and `storage` take the ARN of a job's role; `storage` raises RoleRefused.
    A program has `grace` seconds after SIGTERM.
    """

    images: Images
    credentials: Callable[[str], Credentials]
    storage: Callable[[str], Storage]
    write_log: Callable[[str, str, Sequence[Event]], None]
    scratch: Path
    endpoint_url: str
    start: StartsProcess = ImageProcess
    grace: float = GRACE_SECONDS


class _Interrupted(Exception):
    """The instance was interrupted, or the cloud ends."""


class _StoppedEarly(Exception):
    """The job was stopped before its program started."""


class _Failed(Exception):
    """The job has failed; the text is the reason."""


class Life:
    """Runs one job in the calling thread."""

    def __init__(self, job: Job, around: Surroundings) -> None:
        self._job = job
        self._plan = job.plan
        self._around = around

    def play(self) -> None:
        """Run until the job or the cloud ends."""
        while not self._job.record.has_ended:
            try:
                failure = self._on_an_instance()
            except _Interrupted:
                self._job.enter("Interrupted", "Training job interrupted")
                # The pause before the next instance ends early if the job is stopped or the cloud ends.
                self._job.wait(lambda: self._job.must_end, PAUSE_SECONDS)
                if self._job.is_left:
                    return
            else:
                self._job.end(failure)

    def _on_an_instance(self) -> str | None:
        """Run the job on a new instance, from an empty folder to the outputs in S3. Return the failure reason, or None.

        Raises:
            _Interrupted: the job must be run again.
        """
        if self._job.record.ending is not None:  # it was interrupted while it was being stopped
            return None
        self._around.scratch.mkdir(parents=True, exist_ok=True)
        scratch = Path(tempfile.mkdtemp(dir=self._around.scratch, prefix=f"{self._plan.name[:32]}-"))
        try:
            self._train(scratch)
        except _StoppedEarly:
            return None
        except _Failed as failed:
            return str(failed)
        except (CannotRun, RoleRefused, InputFailed, OutputFailed) as error:
            return f"ClientError: {error}"
        finally:
            shutil.rmtree(scratch, ignore_errors=True)
        return None

    def _train(self, scratch: Path) -> None:
        # The phases are SageMaker's secondary statuses: Starting, Downloading, Training and Uploading.
        self._job.enter("Starting", "Preparing the instances for training")
        storage = self._around.storage(self._plan.role_arn)
        # With network isolation, the program gets no credentials. Its input and output are still copied for it.
        credentials = None if self._plan.is_isolated else self._around.credentials(self._plan.role_arn)
        named = {"TRAINING_JOB_NAME": self._plan.name, "TRAINING_JOB_ARN": self._job.record.arn}
        # This is the local equivalent of `docker run IMAGE train`. In it, the folder `ml` of `scratch` stands for
        # /opt/ml.
        program = find_program(self._plan.image, self._around.images).with_word(
            TRAIN,
            scratch,
            {**self._plan.variables, **named},
            credentials=credentials,
            endpoint_url=self._around.endpoint_url,
        )
        base = scratch / "ml"
        checkpoints = Checkpoints(self._plan, base, storage)
        self._job.enter("Downloading", "Downloading input data")
        write_configuration(self._plan, base)
        checkpoints.fetch()
        fetch_channels(self._plan, base, storage, self._check_continue)
        self._check_continue()
        self._job.enter("Training", "Training image download completed. Training in progress.")
        status = self._run(program, checkpoints)
        self._job.enter("Uploading", "Uploading generated training model")
        # A program that was asked to stop has not failed, whatever its exit status, and its model is uploaded.
        has_failed = status != 0 and self._job.record.ending is None
        try:
            checkpoints.finish()
            store_archive(base / "output" / "data", "output.tar.gz", self._plan, storage)
            if not has_failed:
                store_archive(base / "model", "model.tar.gz", self._plan, storage)
        except OutputFailed as error:
            # If the program has failed, its own reason is reported instead of the upload's.
            if not has_failed:
                raise
            logger.warning("training job %s, which has failed: %s", self._plan.name, error)
        if has_failed:
            raise _Failed(_reason(base / "output" / "failure", status))

    def _check_continue(self) -> None:
        """Raise if the job must stop, is left, or has reached a time limit, before its program runs."""
        seconds, ending = self._job.limit()
        if seconds <= 0:
            self._job.change(lambda record, now: record.asked_to_end(ending, now))
        if self._job.is_left:
            raise _Interrupted
        if self._job.must_end:
            raise _StoppedEarly

    def _run(self, program: Program, checkpoints: Checkpoints) -> int:
        """Run the program to its end, and return its exit status.

        Raises:
            _Interrupted: it was killed, as with a spot interruption, or the cloud ends.
        """
        job = self._job
        # The stream's name ends with the start of the status Training, so that a later instance gets its own stream.
        stream = f"{self._plan.name}/{HOST}-{int(job.record.transitions[-1].started)}"
        process = self._around.start(program, lambda events: self._printed(stream, events), job.notify)
        checkpoints.start()
        try:
            # Wait for the program's end, a request to stop, or the next time limit. A program that still runs then gets
            # SIGTERM and a grace period, unless the cloud ends, in which case it is killed at once.
            seconds, ending = job.limit()
            if not job.wait(lambda: process.has_ended() or job.must_end, max(0.0, seconds)):
                job.change(lambda record, now: record.asked_to_end(ending, now))
            if not process.has_ended() and not job.is_left:
                process.terminate()
                job.wait(lambda: process.has_ended() or job.is_left, self._around.grace)
        finally:
            process.kill()
        status = process.wait()
        # Any SIGKILL of a spot job that was not asked to end counts as an interruption: `kill -9` simulates one.
        is_spot_interruption = status == -signal.SIGKILL and self._plan.is_spot and job.record.ending is None
        if job.is_left or is_spot_interruption:
            checkpoints.leave()
            raise _Interrupted
        return status

    def _printed(self, stream: str, events: Sequence[Event]) -> None:
        self._job.metrics.read(events)
        self._around.write_log(LOG_GROUP, stream, events)


def _reason(file: Path, status: int) -> str:
    """Return the content of `output/failure`, and the exit status in the form that containers report."""
    reason = file.read_text(errors="replace") if file.is_file() else ""
    # Python reports a signal as its negative number, and containers as 128 plus that number.
    code = f", exit code: {status if status >= 0 else 128 - status}"
    return f"AlgorithmError: {reason}"[: REASON_CHARACTERS - len(code)] + code
