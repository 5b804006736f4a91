"""The methods of `Deployment` for runs, evaluations and central trainings.

The methods import their implementations when they are called, so that importing `Deployment` does not load them all.
Their docstrings are the reference of the Python API.
"""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, Unpack

from edgetrain.cloud.session import Session, format_task_argument
from edgetrain.sdk.runs.public import Run, Training
from edgetrain.server.validation.run_options import RunOptions

if TYPE_CHECKING:
    from edgetrain.arguments.argument_types import LabelledLike, ThresholdsLike
    from edgetrain.arguments.keywords import EvaluateOptions
    from edgetrain.contracts.estimates import PlanDocument
    from edgetrain.contracts.evaluations import EvaluationDocument
    from edgetrain.contracts.verdicts import InterfaceChange
    from edgetrain.documents.comparison import ComparisonDocument
    from edgetrain.documents.general import (
        TrainingSummary,
    )
    from edgetrain.documents.runs import RunSummary, VerifiedRunDocument


class RunMethods:
    """A base class of `Deployment`."""

    _session: Session

    def plan(
        self, task: str | Path | None = None, run_input: Mapping[str, Any] | None = None, **options: Unpack[RunOptions]
    ) -> "PlanDocument":
        """Estimate the time, the data transfer and the cost on AWS of a run, without starting it.

        Args:
            task: The task's name or file, as for `federate`.
            run_input: A whole input of the state machine, whose fields `task` and the options override.
            **options: The run's options, such as `rounds`, `strategy` and `epochs`.
        """
        from edgetrain.sdk.runs.federating import compose_run, plan_run

        return plan_run(self._session, compose_run(self._session, task, run_input, options))

    def federate(
        self,
        task: str | Path | None = None,
        run_input: Mapping[str, Any] | None = None,
        *,
        require_enrolled: bool = False,
        confirm: "Callable[[InterfaceChange], bool | None] | None" = None,
        **options: Unpack[RunOptions],
    ) -> Run:
        """Start a federated run on a task's imported data, on `devices` or at `sites`, and return at once.

        Args:
            task: The task's name. If it is its file, changes since the import are built first.
            run_input: A whole input of the state machine, whose fields `task` and the options override.
            require_enrolled: Refuse a run that needs more devices than are enrolled.
                By default it starts with a note, and waits for them.
            confirm: Called before the start if the result would go live with another interface.
                Returns `accept_interface_change`.
            **options: The run's options, such as `rounds`, `strategy` and `epochs`.

        Raises:
            InvalidRunInput: An option is invalid, or no client could take part.
            PrivacyBudgetSpent: The budgets of its sites have no room for the run.
            TaskNotFound: The task does not exist.
        """
        from edgetrain.sdk.runs.federating import check_and_start, compose_run

        wanted = compose_run(self._session, task, run_input, options)
        return check_and_start(self._session, wanted, confirm, require_enrolled=require_enrolled)

    def evaluate(
        self,
        task: str | Path,
        *,
        version: int | Literal["live"] | Sequence[int | Literal["live"]] | None = None,
        data: "LabelledLike | None" = None,
        sites: str | Sequence[str] | None = None,
        devices: int | None = None,
        secure_aggregation: bool | None = None,
        device_wait_seconds: int | None = None,
        thresholds: "ThresholdsLike | None" = None,
        by: str | None = None,
        force: bool = False,
        **options: "Unpack[EvaluateOptions]",
    ) -> "EvaluationDocument":
        """Measure a version without training it, by default on the imported test set, and wait for the results.

        Args:
            task: The task's name or file.
            version: A version's number or `live`, or two to compare on the same examples. Default: the newest.
            data: Labelled data of this machine: a folder, a file, DataFrames or `DataOptions`.
            sites: The sites that measure it on their test sets.
            devices: The number of devices that do.
            secure_aggregation: Whether sites or devices mask their counts. Default: for a learner's version, one that
                was trained with masks, and if policies require it. Only False then lets them measure without.
            device_wait_seconds: How long the run waits for them.
            thresholds: As in `edgetrain.predict`.
            by: A column, for the result's `subgroups`. `"age=50,65"` names bands of numbers.
                Without `data`, it has to be an input of the model.
            force: Measure a private version on the clients' examples without noise. It has no epsilon afterwards.
            **options: The data options of `edgetrain.evaluate`.

        Raises:
            ModelNotFound: The version does not exist.
            UsageError: The files do not fit the version, or it cannot be measured in this place.
            InvalidRunInput: The version's epsilon would not cover the results, and `force` is not set.
            QuorumNotReached: No site or device has measured it.
        """
        from edgetrain.arguments.data_options import attach_options
        from edgetrain.sdk.runs.evaluating import evaluate_versions

        where = {"sites": sites, "devices": devices, "secure_aggregation": secure_aggregation}
        where |= {"device_wait_seconds": device_wait_seconds, "force": force or None}
        given = {name: value for name, value in where.items() if value is not None}
        return evaluate_versions(self._session, task, version, attach_options(data, options), given, thresholds, by)

    def run(self, run_id: str) -> Run:
        """Return a run that was started before, in any way.

        Args:
            run_id: The run's id, as `runs` lists it.
        """
        from edgetrain.runs.records import find_run

        return Run(self._session, find_run(self._session.federation, run_id))

    def runs(self) -> "Sequence[RunSummary]":
        """Return all runs, newest first."""
        from edgetrain.runs.records import list_runs

        return tuple(list_runs(self._session.federation))

    def verify(
        self, run_id: str, *, noise: bool = False, allow_code: str | Path | None = None
    ) -> "VerifiedRunDocument":
        """Recompute every round of a run from its updates, bit for bit.

        This also checks the hash chain of the run's records (docs/security.md).

        A difference raises no error: the result is not `verified`, and its `findings` name each missing or altered
        object. It is also not `verified` if updates have expired or were erased; each such round has the reason in
        `deleted`.

        Args:
            run_id: The run's id.
            noise: Also recompute the noise of a private run.
                This needs permission to assume the role that reads its secret.
            allow_code: Your copy of the run's custom strategy, which is executed with your rights: read it first.
                By default, a copy is looked for in the current folder.

        Raises:
            RunNotFound: The run does not exist.
            UsageError: The run has a custom strategy, and there is no copy of it.
        """
        from edgetrain.runs.verifying import verify

        return verify(self._session, run_id, noise=noise, allow_code=allow_code)

    def compare(
        self,
        run_id: str,
        *,
        large_batch: int = 4,
        warm_up_epochs: float = 5.0,
        central_epochs: float | None = None,
        instance: str = "ml.m5.large",
        force: bool = False,
    ) -> "ComparisonDocument":
        """Train a finished run's model centrally, on this machine, and compare score, time, data transfer and cost.

        Central training starts from the run's initial weights, and keeps all clients' examples in memory.
        The result has three `ways`:
        `central`, `large_batch` and `federated`.

        Args:
            run_id: A run on imported data.
            large_batch: The factor for the clients' batch size and learning rate in large-batch training.
            warm_up_epochs: Epochs over which the large-batch learning rate ramps up.
            central_epochs: Epochs of central training. Default: as many as the run has trained.
            instance: The SageMaker instance type whose price is used for central training.
            force: Do so for a private run, too. Its versions have no epsilon afterwards.

        Raises:
            RunNotFound: The run does not exist.
            UsageError: A setting is invalid, the run has no evaluated round, or its data are at sites.
            InvalidRunInput: The data have a privacy budget, or the run is private and `force` is not set.
        """
        from edgetrain.simulation.comparing import Settings, compare

        settings = Settings(large_batch, warm_up_epochs, instance, central_epochs, force)
        federation = self._session.federation
        with self._session.reporter.counting("Training centrally") as counted:
            # The progress bar counts whole numbers, so epochs are given in hundredths.
            return compare(
                federation, run_id, settings, lambda _way, done, total: counted(round(100 * done), round(100 * total))
            )

    def report(self, first: str, /, *others: str, with_examples: bool = False) -> str:
        """Return the HTML report of a run or a central training, or one that compares several runs.

        Args:
            first: The id of a run or of a training.
            *others: The ids of further runs to compare it with.
            with_examples: Also show the worst examples with their inputs, and rank the clients. Do not hand that on.

        Raises:
            RunNotFound: A run does not exist.
        """
        from edgetrain.runs.reports import is_training, write_page, write_training_page
        from edgetrain.server.state.central.jobs import SageMakerJobs

        federation = self._session.federation
        if not others and is_training(federation, first):
            jobs = SageMakerJobs(self._session.connection.client("sagemaker"))
            return write_training_page(federation, jobs, first, with_examples=with_examples)
        return write_page(federation, [first, *others], with_examples=with_examples)

    def train(
        self, task: str | Path, *, confirm: "Callable[[InterfaceChange], bool | None] | None" = None, **settings: Any
    ) -> Training:
        """Start a central training on all of a task's imported data, and return at once. A good enough model goes live.

        Args:
            task: The task's name or file.
            confirm: Called before the start if the result would go live with another interface.
                Returns `accept_interface_change`.
            **settings: Fields of a training's input (docs/central.md), such as `epochs`,
                `learning_rate` and `base_version`.

        Raises:
            InvalidRunInput: A setting is invalid.
            NotDeployed: The deployment has no central training, or is of another release.
        """
        from edgetrain.importing.imports import note_model
        from edgetrain.operating.versions.comparing import announce_change
        from edgetrain.runs.task_files import prepare_job
        from edgetrain.runs.trainings import connect_trainings, start_training

        session = self._session
        typed = format_task_argument(task)
        session.check_task(typed)
        session.federation.outputs.require_release()
        trainings = connect_trainings(session.connection)
        # If the task is given as a file, that is uploaded for the job. With a name, the job gets the last upload.
        name = prepare_job(lambda: session.federation, typed, session.reporter.note)
        note_model(session.federation, name, session.reporter.note)
        # An interface is what a model takes and answers. If it would change, this calls `confirm`.
        training_input = announce_change(session.federation, {**settings, "task": name}, confirm, session.reporter.note)
        with session.record("StartTraining", task=name, base_version=training_input.get("base_version")):
            return Training(session, trainings, start_training(trainings, training_input))

    def training(self, training_id: str) -> Training:
        """Return a central training that was started before, in any way.

        Args:
            training_id: The training's id, as `trainings` lists it.

        Raises:
            TrainingNotFound: The training does not exist.
        """
        from edgetrain.runs.trainings import TrainingExecution, connect_trainings, read_training

        trainings = connect_trainings(self._session.connection)
        found = read_training(trainings, training_id)
        return Training(self._session, trainings, TrainingExecution(training_id, found.execution_arn))

    def trainings(self) -> "Sequence[TrainingSummary]":
        """Return all central trainings, newest first."""
        from edgetrain.runs.trainings import connect_trainings, list_trainings

        return tuple(list_trainings(connect_trainings(self._session.connection)))
