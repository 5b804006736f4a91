"""`Run` and `Training`: handles of a federated run and of a central training in a deployment.

Step Functions does the work. A handle only knows the execution, and reads its state from the cloud at each call.

`word_for_python` makes a class's errors and notes name `rounds=5` for Python users, and not `--rounds 5`. The
session's `federation` gives access to the deployment's buckets, table and state machine, and its `reporter` shows notes
and progress. Methods import what they need when they run, which keeps importing this module cheap. A *trainer* is a
task's own training code, which is also needed to export its model.
"""

from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from edgetrain import keys
from edgetrain.arguments.calls import word_for_python
from edgetrain.common.reporter import note_verdict
from edgetrain.common.text.paths import from_home
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.cloud.session import Session
    from edgetrain.documents.general import TrainingDocument
    from edgetrain.documents.runs import RoundDocument, RunDocument
    from edgetrain.errors import EdgetrainError
    from edgetrain.exporting.saving import FormatName
    from edgetrain.runs.following import RunProgress
    from edgetrain.runs.trainings import TrainingExecution, Trainings
    from edgetrain.sdk.runs.results import Result
    from edgetrain.server.state.starting import StartedRun


@word_for_python()
class Run:
    """A federated run in a deployment. It continues if your program ends; `Deployment.run` finds it again.

    Attributes:
        run_id: Its id.
        execution_arn: Its execution in Step Functions.
        how: What `federate` or `resume` has found: they `started` it, or `attached` to its running execution,
            or it was `complete`.
    """

    def __init__(self, session: "Session", started: "StartedRun", task: str | None = None) -> None:
        """Wrap a started run. Programs get one from `Deployment.federate` or `Deployment.run`.

        Args:
            session: The connection to the deployment.
            started: The run's id and execution.
            task: The task's name or file as the caller gave it, so that the result can find its Keras model or trainer.
        """
        self._session = session
        self._started = started
        self._task = task
        self.run_id: str = started.run_id
        self.execution_arn: str = started.execution_arn
        self.how: Literal["started", "attached", "complete"] = started.how

    def __repr__(self) -> str:
        return f"<Run {self.run_id}>"

    def wait(self, on_round: "Callable[[RoundDocument], None] | None" = None) -> "Result":
        """Wait until the run has ended, with a progress bar, and return its result.

        Args:
            on_round: Called with each finished round.

        Raises:
            EdgetrainError: The run failed or was stopped. The class is that of the run's error.
        """
        seen = 0
        with self._session.reporter.counting("rounds") as count:
            for progress in self.follow():
                for round_ in progress.done[seen:]:
                    if on_round is not None:
                        on_round(round_)
                seen = len(progress.done)
                count(seen, progress.rounds or 0)
        # A `complete` run had succeeded before this handle was made, so no new execution was started for it.
        if progress.status != "SUCCEEDED" and self.how != "complete":
            raise self.error()
        result = self._result()
        promotion = result.run.model.promotion
        note_verdict(
            self._session.reporter, result.verdict, is_promoted=promotion is not None and promotion.is_promoted
        )
        return result

    def follow(self) -> "Iterator[RunProgress]":
        """Poll the run until it has ended, and yield its `status`, the rounds that are `done`, and the `live` one.

        Unlike `wait`, this prints nothing.
        """
        from edgetrain.runs.following import RunWatcher, follow_run

        return follow_run(RunWatcher(self._session.federation, self._started), interval=self._session.poll_interval)

    def error(self) -> "EdgetrainError":
        """Return the error that `wait` raises, for a run that has ended without success."""
        from edgetrain.runs.following import why_it_failed

        return why_it_failed(self._session.federation, self._started)

    def read(self) -> "RunDocument":
        """Return the run as it is now: its status, its input and its finished rounds."""
        from edgetrain.runs.records import read_run

        return read_run(self._session.federation, self.run_id)

    def stop(self) -> bool:
        """Stop the run. It keeps its finished rounds. Returns False if it has already succeeded.

        Raises:
            UsageError: It has failed, or was stopped before.
        """
        from edgetrain.runs.recorded import stop_recorded

        return stop_recorded(self._session, self.run_id)

    def resume(self, rounds: int | None = None, *, secure_aggregation: bool | None = None) -> "Run":
        """Continue the run after its last finished step.

        Args:
            rounds: A larger total number of rounds. By default the run keeps its total.
            secure_aggregation: False lets a learner's run that began without masks continue on devices or sites.
        """
        from edgetrain.runs.planning import describe_resumption
        from edgetrain.runs.recorded import resume_recorded

        for sentence in describe_resumption(self._session.federation, self.run_id):
            self._session.reporter.note(sentence)
        started = resume_recorded(self._session, self.run_id, rounds, secure_aggregation)
        return Run(self._session, started, self._task)

    def _result(self) -> "Result":
        """Download the version that the finished run has published, and return it as a `Result`."""
        from edgetrain.cloud.registry import find_model, version_file
        from edgetrain.contracts import TaskSpec
        from edgetrain.exporting.exports import open_exporter
        from edgetrain.exporting.sources import open_version
        from edgetrain.federated.weights import decode
        from edgetrain.runs.reports import write_page
        from edgetrain.sdk.runs.results import Result
        from edgetrain.server.state.deleted_versions import refuse_deleted_version
        from edgetrain.simulation.personal_models import own_models
        from edgetrain.storage.base import read_record, read_verified

        federation = self._session.federation
        run = self.read()
        if run.input.is_evaluation:
            raise UsageError(f"run {run.run_id} has only measured a version: its results are in read().evaluation")
        spec = read_record(
            federation.models, keys.program_file(run.model.task, run.program_id, keys.SPEC_FILE), TaskSpec
        )
        # A finished run has a version. Here and below, `or 0` is only for the type.
        refuse_deleted_version(federation.models.get, run.model.task, run.model.version or 0)
        published = keys.model_file(run.model.task, run.model.version or 0, keys.SPEC_FILE)
        # The version's thresholds may be an operator's, and then differ from the program's.
        spec = spec.with_thresholds(read_record(federation.models, published, TaskSpec).thresholds)
        # A finished run also has its model's key and checksum, so `str` is only for the type.
        weights = decode(read_verified(federation.models, str(run.model.key), str(run.model.sha256)))
        exporter = None
        if spec.trainer is not None:
            manifest = find_model(federation, run.model.task, run.model.version)
            exporter = open_exporter(self._session, manifest, self._task or run.model.task)
        # After `spec` follow: the task, the report, `model.tflite`, the personal models, a detector's description, a
        # trainer's exporter, the reference for outliers, and the version's files for saving.
        return Result(
            run,
            weights,
            spec,
            lambda: self._session.task(self._task or run.model.task),
            lambda with_examples: write_page(federation, [run.run_id], with_examples=with_examples),
            version_file(federation.models, run.model.task, run.model.version or 0, keys.MODEL_FILE),
            cache(lambda: own_models(federation, run.run_id, len(run.rounds))),
            version_file(federation.models, run.model.task, run.model.version or 0, keys.DETECTOR_FILE),
            exporter,
            version_file(federation.models, run.model.task, run.model.version or 0, keys.REFERENCE_FILE),
            lambda: open_version(
                self._session, find_model(federation, run.model.task, run.model.version), self._task or run.model.task
            ),
        )


@word_for_python()
class Training:
    """A central training in a deployment. It continues if your program ends.

    Attributes:
        training_id: Its id.
        execution_arn: Its execution in Step Functions.
    """

    def __init__(self, session: "Session", trainings: "Trainings", started: "TrainingExecution") -> None:
        """Wrap a started training. Programs get one from `Deployment.train` or `Deployment.training`.

        Args:
            session: The connection to the deployment.
            trainings: Access to the deployment's central trainings.
            started: The training's id and execution.
        """
        self._session = session
        self._trainings = trainings
        self._started = started
        self.training_id: str = started.training_id
        self.execution_arn: str = started.execution_arn

    def __repr__(self) -> str:
        return f"<Training {self.training_id}>"

    def read(self) -> "TrainingDocument":
        """Return the training as it is now.

        The result has its `status`, the reason for that, and its metrics next to those of the live version.
        """
        from edgetrain.runs.trainings import read_training

        return read_training(self._trainings, self.training_id)

    def save(
        self,
        folder: str | Path,
        format: "FormatName | None" = None,  # noqa: A002 (as in `Result.save`)
        *,
        columns: bool | None = None,
        images: str | Path | None = None,
    ) -> Path:
        """Write the training's version into a folder, as `Result.save` does, and return the folder.

        Args:
            folder: It is created if it is missing.
            format: `keras`, `onnx` or `int8`, as in `Result.save`.
            columns: Whether `model.onnx` has one input for each column of a table. Default: if the model allows that.
            images: For `int8`: a folder of typical images. Default: the task's.

        Raises:
            UsageError: The training has published no version; or as `Result.save`.
        """
        from edgetrain.cloud.registry import find_model
        from edgetrain.exporting.saving import Format, save_model
        from edgetrain.exporting.sources import open_version

        wanted = Format(format or "files", columns, None if images is None else from_home(images))
        training = self.read()
        if training.version is None:
            raise UsageError(f"training {self.training_id} is {training.status}, and has published no model to save")
        manifest = find_model(self._session.federation, training.task, training.version)
        save_model(open_version(self._session, manifest, training.task), from_home(folder), wanted)
        return from_home(folder)

    def wait(self) -> "TrainingDocument":
        """Show the job's log until the training has ended, and return the finished training.

        The result has its `status`, `version`, `metrics`, `history` and `verdict`, and the method `save`.

        Raises:
            EdgetrainError: The training failed. The class is that of its error.
        """
        from edgetrain.runs.trainings import ended, follow, parse_epoch

        reporter = self._session.reporter
        epochs = 0
        with reporter.counting("epochs") as count:
            for line in follow(self._trainings, self._started, self._session.poll_interval):
                reporter.note(line)
                # The total for the progress bar is read only once.
                epochs = epochs or self.read().input.epochs  # with the task's defaults
                if (epoch := parse_epoch(line)) is not None:
                    count(epoch, epochs)
        document = ended(self._trainings, self._started)
        note_verdict(reporter, document.verdict, is_promoted=document.status == "PROMOTED")
        # This lets the caller write `training.wait().save(folder)`.
        return document.with_saver(self.save)
