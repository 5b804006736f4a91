"""`Deployment`: Edgetrain in a cloud, for programs and for the commands."""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, Never, Unpack

from edgetrain.common.reporter import Reporter
from edgetrain.common.text.paths import from_home
from edgetrain.common.text.printable import shortened
from edgetrain.deployment.naming import DEPLOY_ENDPOINTS
from edgetrain.errors import DataNotFound, NotDeployed, UsageError
from edgetrain.sdk.cloud.web import Web
from edgetrain.sdk.feedback.public import Feedback
from edgetrain.sdk.fleet.public import Devices
from edgetrain.sdk.models.public import Models
from edgetrain.sdk.privacy.public import Privacy
from edgetrain.sdk.runs.public import Run, Training
from edgetrain.sdk.schedules.public import Schedules
from edgetrain.sdk.session import Session, format_task_argument
from edgetrain.sdk.sites.public import Sites
from edgetrain.sdk.users.public import Users
from edgetrain.server.validation.run_options import RunOptions

if TYPE_CHECKING:
    import numpy.typing as npt

    from edgetrain.contracts.estimates import PlanDocument
    from edgetrain.contracts.evaluations import EvaluationDocument
    from edgetrain.contracts.learners import Linear
    from edgetrain.contracts.quality import InterfaceChange
    from edgetrain.datasets.options import DataOptions
    from edgetrain.inputs.base import InputSettings
    from edgetrain.sdk.argument_types import DataLike, RowsLike, TaskLike, TestLike
    from edgetrain.sdk.cloud.connection import Connection
    from edgetrain.sdk.documents import (
        BuildDocument,
        DoctorDocument,
        DoctorFinding,
        ErasedDocument,
        HoldOutDocument,
        ImportDocument,
        LogLine,
        SetupDocument,
        TrainingSummary,
    )
    from edgetrain.sdk.models.documents import DetectedDocument
    from edgetrain.sdk.models.predictions import Predictions
    from edgetrain.sdk.pruning.documents import PruneDocument
    from edgetrain.sdk.runs.comparison_documents import ComparisonDocument
    from edgetrain.sdk.runs.documents import RunSummary, VerifiedRunDocument
    from edgetrain.tasks.base import Task


class Deployment:
    """Edgetrain in a cloud, embedded or on AWS. `edgetrain.connect` and `edgetrain.up` return it.

    Attributes:
        models: Published model versions: list, download, promote, roll out.
        privacy: The spent epsilon and the budget of a task's data.
        devices: The fleet: enrol, list, revoke.
        schedules: Unattended retraining: set, list, run, remove.
        sites: Data owners that train in their own accounts: invite, list, describe, remove.
        users: People and machine users of the web app and the API: invite, add, token, remove.
        feedback: Corrected images: list, show, accept, reject.
        web: The web app's files: publish, remove.

    Examples:
        >>> imported = deployment.import_data(keras_model, name="mine", data=parts, test=(test_x, test_y))
        >>> result = deployment.federate("mine", rounds=2).wait()
        >>> deployment.models.show("mine").version == result.run.model.version
        True
    """

    def __init__(self, connect: "Callable[[], Connection]", reporter: Reporter) -> None:
        self._session = Session(connect, reporter)
        self.models: Models = Models(self._session)
        self.privacy: Privacy = Privacy(self._session)
        self.devices: Devices = Devices(self._session)
        self.schedules: Schedules = Schedules(self._session)
        self.sites: Sites = Sites(self._session)
        self.users: Users = Users(self._session)
        self.feedback: Feedback = Feedback(self._session)
        self.web: Web = Web(self._session)

    def outputs(self, *, check: bool = False) -> Mapping[str, str]:
        """Return the outputs of the stacks, such as `StateMachineArn` and `ApiUrl`.

        Raises:
            NotDeployed: With `check`, if the storage or the federation is not deployed.
        """
        from edgetrain.sdk.cloud.outputs import Outputs, read_outputs

        flat = read_outputs(self._session.connection)
        if check:
            Outputs.parse(flat, self._session.connection)
        return flat

    def api_url(self) -> str:
        """Return the URL of the HTTP API (docs/api.md), for which `users.token` returns a token.

        Raises:
            NotDeployed: The API is not deployed.
        """
        from edgetrain.sdk.cloud.outputs import require

        flat = self.outputs()
        require(flat, ("ApiUrl",), "the API is", self._session.connection)
        return flat["ApiUrl"]

    def logs(self, function: str | None = None, *, minutes: float = 60, follow: bool = False) -> "Iterator[LogLine]":
        """Return the log lines of the Lambda functions by time, each with its `function`, `timestamp` and `message`.

        Args:
            function: The name of a function's state or route, such as `TrainClient`. Default: all functions.
            minutes: How far the lines go back.
            follow: Whether new lines follow, without end.

        Raises:
            UsageError: No function has this name.
        """
        from edgetrain.sdk.cloud.logs import LogReader, choose, follow_logs, log_groups

        connection = self._session.connection
        groups = choose(log_groups(connection), function)
        reader = LogReader(connection.client("logs"), groups, since=time.time() - 60 * minutes)
        return follow_logs(reader, interval=self._session.poll_interval) if follow else iter(reader.read())

    def setup(self, operator: str | None = None) -> "SetupDocument":
        """Finish a deployment: register the first detector, import the sample digits, publish the web app, and invite an operator.

        It leaves out what is not deployed, and never replaces data, versions or passwords, so it can be repeated.

        Args:
            operator: The name of a person who may manage the deployment in the console. The result has the generated password.

        Raises:
            UsageError: The operator's name is invalid, or belongs to a machine user.
            NotDeployed: An operator is given, but the web app is not deployed.
        """
        from edgetrain.sdk.cloud.setup import set_up

        return set_up(self._session.connection, self._session.reporter.note, operator)

    def doctor(self, on_finding: "Callable[[DoctorFinding], None] | None" = None) -> "DoctorDocument":
        """Use the deployment as its people and devices do, and return whether it is `healthy`, with the `findings` of all checks.

        It deletes the machine user, the device and the image that it needs. The findings contain no account number and no secret.

        Args:
            on_finding: Is called with each finding as soon as it is known.
        """
        from edgetrain.sdk.doctor.examination import examine

        return examine(self._session.connection, on_finding, self._session.reporter.note)

    def import_data(
        self,
        task: "TaskLike",
        *_unnamed: Never,
        name: str | None = None,
        data: "DataLike | None" = None,
        test: "TestLike | None" = None,
        test_clients: str | float | Sequence[str] | None = None,
        clients: int | None = None,
        alpha: float | None = None,
        labels: Sequence[str] | None = None,
        kind: Literal["classification", "multilabel", "regression"] | None = None,
        class_weight: Mapping[Any, float] | Literal["balanced"] | None = None,
        learner: "Linear | None" = None,
        input_kind: "InputSettings | None" = None,
        label_column: str | Sequence[str] | None = None,
        client_column: str | None = None,
        text_column: Sequence[str] | str | None = None,
        window: str | None = None,
        hop: str | None = None,
        rate: str | float | None = None,
        time_column: str | None = None,
        model: str | None = None,
        seed: int = 0,
    ) -> "ImportDocument":
        """Upload the clients' data and the task's training program. New runs and trainings of the task use them.

        A Keras model needs a `name`, which becomes that of its task. The other arguments are those of `edgetrain.simulate`.

        Raises:
            UsageError: An argument is invalid; the message shows a right one.
            EdgetrainError: The task cannot be built, or the data do not fit it.
        """
        from edgetrain.common.random_state import random_state_kept
        from edgetrain.sdk.arguments import Given, is_model, refuse_unnamed, task_and_data
        from edgetrain.sdk.data.client_data import columns_now
        from edgetrain.sdk.data.importing import import_task

        session, reporter = self._session, self._session.reporter
        refuse_unnamed(_unnamed, 'import_data(keras_model, name="mine"')
        if name is None and is_model(task):
            raise UsageError('a Keras model needs a name: expected import_data(keras_model, name="mine", data=parts)')
        tables: dict[str, Any] = {"labels": labels, "label_column": label_column, "client_column": client_column}
        tables |= {"kind": kind, "class_weight": class_weight, "test_clients": test_clients, "text_column": text_column}
        tables |= {"learner": learner, "input_kind": input_kind}
        tables["input_options"] = {"window": window, "hop": hop, "rate": rate, "time_column": time_column}
        tables["earlier_columns"] = lambda known: columns_now(session.federation.data, known)
        given = Given(
            task=task, name=name, data=data, test=test, clients=clients, alpha=alpha, seed=seed, model=model, **tables
        )
        with random_state_kept(), task_and_data(given, reporter) as (chosen, source):
            counting = reporter.counting("Importing the clients' data")
            document = import_task(
                session.federation, chosen, source, seed=seed, model=model, progress=reporter.note, counting=counting
            )
        session.imported[chosen.name] = chosen
        for note in document.notes:
            reporter.note(shortened(note))
        return document

    def task(self, task: str | Path) -> "Task":
        """Return a task by its name or file, like `edgetrain.get_task`; also one that `import_data` has made in this program."""
        from edgetrain.tasks.files.stand_ins import for_users

        return for_users(self._session.find_task(format_task_argument(task)))

    def build(
        self,
        task: str | Path,
        folder: str | Path | None = None,
        *,
        model: str | None = None,
        classes: str | Sequence[str] | None = None,
        max_objects: int | None = None,
        fresh: bool = False,
    ) -> "BuildDocument":
        """Build a task's training program with TensorFlow, and upload it for new runs. `import_data` does this if it is missing.

        If the task no longer fits its imported data, only the files are written, and the result's `not_uploaded` says why.

        Args:
            task: The task's name or file.
            folder: For the program's files. Default: `build/tasks/TASK/MODEL` in the project.
            model: The task's model to build. Default: the first; for `detection` with `classes`, the pretrained one.
            classes: The classes of a detector that has no imported data, for devices or sites. Later builds keep them.
            max_objects: The most objects in one image of such a detector. Default: 64.
            fresh: Execute a task's file and build its model, even if nothing that they depended on has changed.
        """
        from edgetrain.sdk.tasks.building import build_task, forget_task

        if fresh:
            forget_task(format_task_argument(task))
        session, place = self._session, None if folder is None else from_home(folder)
        chosen = session.find_task(format_task_argument(task))
        return build_task(
            session.federation,
            chosen,
            format_task_argument(task),
            model=model,
            folder=place,
            note=session.reporter.note,
            classes=classes,
            max_objects=max_objects,
        )

    def hold_out(self, task: str | Path, share: float = 0.2, *, seed: int = 0) -> "HoldOutDocument":
        """Give each client its own test set: this `share` of its imported examples. Runs use them with `evaluation_clients`.

        Raises:
            UsageError: The share is not between 0 and 1, or the clients have test sets already.
            DataNotFound: The task has no imported data.
        """
        from edgetrain.sdk.data.client_tests import hold_out
        from edgetrain.sdk.documents import HoldOutDocument

        name = self._session.resolve_task_name(task)
        with self._session.reporter.counting("Dividing the clients' data") as stored:
            index = hold_out(self._session.federation, name, share, seed, stored)
        return HoldOutDocument(
            task=name,
            dataset_id=index.dataset_id,
            clients=len(index.clients),
            examples=sum(client.num_examples for client in index.clients),
            tested_clients=len(index.client_tests),
            tested_examples=sum(client.num_examples for client in index.client_tests),
        )

    def examples(self, task: str | Path, client: str | None = None) -> "tuple[npt.NDArray[Any], npt.NDArray[Any]]":
        """Return `(x, y)` of a task's imported test set, or of one client's training data, as the model gets them."""
        from edgetrain.federated.weights import decode
        from edgetrain.server.state.current_task import read_index
        from edgetrain.storage.base import read_verified

        data = self._session.federation.data
        index = read_index(data, self._session.resolve_task_name(task))
        file = index.test if client is None else next((one for one in index.clients if one.client == client), None)
        if file is None:
            raise DataNotFound(
                f"task {index.task!r} has no client {client!r}: expected one such as {index.clients[0].client!r}"
            )
        tensors = decode(read_verified(data, file.key, file.sha256))
        return tensors["x"], tensors["y"]

    def erase(self, task: str | Path, client: str, *, confirm: Callable[[], None] = lambda: None) -> "ErasedDocument":
        """Delete one client's examples from all data sets of a task, and its updates from all runs. This cannot be undone.

        Models keep what they have learned from the client (docs/privacy.md#erase-a-client). If the call is interrupted, repeat it.

        Args:
            task: The task's name or file.
            client: The client's name in the imported data, or the id of a device or browser.
            confirm: Called after the checks and before the first change. If it raises an error, nothing is deleted.

        Raises:
            DataNotFound: The task has never had this client.
            UsageError: A run or a training of the task is in progress.
        """
        from edgetrain.sdk.data.erasure.erase import erase_client
        from edgetrain.sdk.fleet.publisher import connect_publisher

        session = self._session
        return erase_client(
            session.federation,
            session.resolve_task_name(task),
            client,
            confirm,
            lambda: connect_publisher(session.connection)[0],
        )

    def prune(
        self,
        task: str | Path | None = None,
        *,
        older_than: float | None = None,
        keep: int | None = None,
        only: str | Sequence[str] | None = None,
        confirm: "bool | Callable[[PruneDocument], bool]" = False,
    ) -> "PruneDocument":
        """Return which old runs, evaluations, trainings, versions and data sets can go, and with `confirm` delete them for good.

        What is in use stays, and so do all records (docs/runbook.md#delete-what-is-old). If the call is interrupted, repeat it.

        Args:
            task: The task's name or file; by default all tasks.
            older_than: Delete only what is older than this number of days.
            keep: Keep this number of a task's newest items of each kind.
            only: Some of `runs`, `evaluations`, `trainings`, `versions` and `datasets`; by default all.
            confirm: True to delete, or a function that gets the preview and returns whether to delete.
        """
        from edgetrain.sdk.pruning.prune import prune
        from edgetrain.sdk.pruning.releases import list_released
        from edgetrain.sdk.pruning.selection import KINDS, Selection

        if not (isinstance(confirm, bool) or callable(confirm)):
            raise UsageError(f"confirm is {confirm!r}: expected True, False or a function")
        kinds = KINDS if only is None else [only] if isinstance(only, str) else only
        selection, session = Selection(datetime.now(UTC), older_than, keep, kinds), self._session
        name = None if task is None else session.resolve_task_name(task)
        released = partial(list_released, session.connection, session.federation)
        return prune(
            session.federation, name, selection, released, confirm if callable(confirm) else lambda _: confirm is True
        )

    def plan(
        self, task: str | Path | None = None, run_input: Mapping[str, Any] | None = None, **options: Unpack[RunOptions]
    ) -> "PlanDocument":
        """Estimate the time, the data transfer and the cost on AWS of the run that `federate` would start with these arguments."""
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
            require_enrolled: Refuse a run that needs more devices than are enrolled. By default it starts with a note, and waits for them.
            confirm: Called before the start if the result would go live with another interface. Returns `accept_interface_change`.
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
        data: "str | Path | DataOptions | None" = None,
        sites: str | Sequence[str] | None = None,
        devices: int | None = None,
        secure_aggregation: bool | None = None,
        device_wait_seconds: int | None = None,
    ) -> "EvaluationDocument":
        """Measure a version without training it, by default on the imported test set, and wait for the results.

        Args:
            task: The task's name or file.
            version: A version's number or `live`, or two to compare on the same examples. Default: the newest.
            data: Labelled files of this machine: a folder, a file or `DataOptions`.
            sites: The sites that measure it on their test sets.
            devices: The number of devices that do.
            secure_aggregation: Whether sites or devices mask their counts. Default: if their policies require it.
            device_wait_seconds: How long the run waits for them.

        Raises:
            ModelNotFound: The version does not exist.
            UsageError: The files do not fit the version, or it cannot be measured in this place.
            QuorumNotReached: No site or device has measured it.
        """
        from edgetrain.sdk.runs.evaluating import evaluate_versions

        where = {"sites": sites, "devices": devices, "secure_aggregation": secure_aggregation}
        where |= {"device_wait_seconds": device_wait_seconds}
        given = {name: value for name, value in where.items() if value is not None}
        return evaluate_versions(self._session, task, version, data, given)

    def run(self, run_id: str) -> Run:
        """Return a run that was started before, in any way."""
        from edgetrain.sdk.runs.records import find_run

        return Run(self._session, find_run(self._session.federation, run_id))

    def runs(self) -> "Sequence[RunSummary]":
        """Return all runs, newest first."""
        from edgetrain.sdk.runs.records import list_runs

        return tuple(list_runs(self._session.federation))

    def verify(self, run_id: str, *, noise: bool = False) -> "VerifiedRunDocument":
        """Recompute every round of a run from its updates, bit for bit, and check the hash chain of its records (docs/security.md).

        A difference raises no error: the result is not `verified`, and its `findings` name each missing or altered object. It is also
        not `verified` if updates have expired or were erased; each such round has the reason in `deleted`.

        Args:
            run_id: The run's id.
            noise: Also recompute the noise of a private run. This needs permission to assume the role that reads its secret.

        Raises:
            RunNotFound: The run does not exist.
        """
        from edgetrain.sdk.runs.verifying import verify

        return verify(self._session, run_id, noise=noise)

    def compare(
        self,
        run_id: str,
        *,
        large_batch: int = 4,
        warm_up_epochs: float = 5.0,
        central_epochs: float | None = None,
        instance: str = "ml.m5.large",
    ) -> "ComparisonDocument":
        """Train a finished run's model centrally, on this machine, and compare score, time, data transfer and cost.

        Central training starts from the run's initial weights, and keeps all clients' examples in memory. The result has three `ways`:
        `central`, `large_batch` and `federated`.

        Args:
            run_id: A run on imported data.
            large_batch: The factor for the clients' batch size and learning rate in large-batch training.
            warm_up_epochs: Epochs over which the large-batch learning rate ramps up.
            central_epochs: Epochs of central training. Default: as many as the run has trained.
            instance: The SageMaker instance type whose price is used for central training.

        Raises:
            RunNotFound: The run does not exist.
            UsageError: A setting is invalid, the run has no evaluated round, or its data are at sites.
            InvalidRunInput: The data have a privacy budget.
        """
        from edgetrain.sdk.runs.comparing import Settings, compare

        settings = Settings(large_batch, warm_up_epochs, instance, central_epochs)
        federation = self._session.federation
        with self._session.reporter.counting("Training centrally") as counted:
            return compare(
                federation, run_id, settings, lambda _way, done, total: counted(round(100 * done), round(100 * total))
            )

    def report(self, first: str, /, *others: str) -> str:
        """Return the HTML report of a run or a central training, by its id. With the ids of several runs, it compares them.

        Raises:
            RunNotFound: A run does not exist.
        """
        from edgetrain.sdk.runs.reports import is_training, write_page, write_training_page
        from edgetrain.server.state.central.jobs import SageMakerJobs

        federation = self._session.federation
        if not others and is_training(federation, first):
            return write_training_page(federation, SageMakerJobs(self._session.connection.client("sagemaker")), first)
        return write_page(federation, [first, *others])

    def train(
        self, task: str | Path, *, confirm: "Callable[[InterfaceChange], bool | None] | None" = None, **settings: Any
    ) -> Training:
        """Start a central training on all of a task's imported data, and return at once. A good enough model goes live.

        Args:
            task: The task's name or file.
            confirm: Called before the start if the result would go live with another interface. Returns `accept_interface_change`.
            **settings: Fields of a training's input (docs/central.md), such as `epochs`, `learning_rate` and `base_version`.

        Raises:
            InvalidRunInput: A setting is invalid.
            NotDeployed: The deployment has no central training.
        """
        from edgetrain.sdk.data.importing import note_model
        from edgetrain.sdk.models.comparing import announce_change
        from edgetrain.sdk.runs.trainings import connect_trainings, start_training
        from edgetrain.sdk.tasks.task_files import prepare_job

        session, typed = self._session, format_task_argument(task)
        session.check_task(typed)
        trainings = connect_trainings(session.connection)
        name = prepare_job(lambda: session.federation, typed, session.reporter.note)
        note_model(session.federation, name, session.reporter.note)
        given = announce_change(session.federation, {**settings, "task": name}, confirm, session.reporter.note)
        return Training(session, trainings, start_training(trainings, given))

    def training(self, training_id: str) -> Training:
        """Return a central training that was started before, in any way.

        Raises:
            TrainingNotFound: The training does not exist.
        """
        from edgetrain.sdk.runs.trainings import TrainingExecution, connect_trainings, read_training

        trainings = connect_trainings(self._session.connection)
        found = read_training(trainings, training_id)
        return Training(self._session, trainings, TrainingExecution(training_id, found.execution_arn))

    def trainings(self) -> "Sequence[TrainingSummary]":
        """Return all central trainings, newest first."""
        from edgetrain.sdk.runs.trainings import connect_trainings, list_trainings

        return tuple(list_trainings(connect_trainings(self._session.connection)))

    def detect(
        self, image: Any, task: str = "objects", *, min_score: float | None = None, max_detections: int | None = None
    ) -> "Sequence[DetectedDocument]":
        """Return the objects that a task's live version finds in an image, best first.

        This calls the endpoint with your AWS permissions, so it needs no user of the API, and the image is not stored.

        Args:
            image: A JPEG or PNG file, its bytes, a Pillow image, or an array uint8 [height, width, 3].
            task: A detector with a live version.
            min_score: The lowest score to report, from 0 to 1. Default: the version's.
            max_detections: The most objects to report.

        Raises:
            NotDeployed: The deployment has no endpoint for the task.
            RequestRefused: No version has been promoted, or the task is not a detector.
            PictureInvalid: The image cannot be read.
        """
        from edgetrain.sdk.detection.endpoint import detect_at_endpoint
        from edgetrain.sdk.detection.public import read_image_bytes

        self._check_endpoint(task)
        return detect_at_endpoint(self._session, task, read_image_bytes(image), min_score, max_detections)

    def predict(self, task: str | Path, data: "RowsLike") -> "Predictions":
        """Return the answers of a task's live version, as `edgetrain.predict` does on this machine, and its `version`.

        This calls the endpoint with your AWS permissions, so it needs no user of the API. A large input is sent in several requests.

        Args:
            task: The task's name or file.
            data: A table's file, a DataFrame, a dict of columns, a list of dicts, an array, images' files or bytes, or a folder.

        Raises:
            NotDeployed: The deployment has no endpoint for the task.
            ModelNotFound: No version has been promoted.
            UsageError: The model does not take such input, or a column is missing or has an invalid cell.
        """
        from edgetrain.sdk.models.at_endpoint import predict_at_endpoint

        name = self._session.resolve_task_name(task)
        self._check_endpoint(name)
        return predict_at_endpoint(self._session.federation.models, self._session.endpoints, name, data)

    def _check_endpoint(self, task: str) -> None:
        if not self._session.federation.outputs.has_endpoint(task):
            raise NotDeployed(f"task {task!r} has no endpoint in this cloud: {DEPLOY_ENDPOINTS}")
