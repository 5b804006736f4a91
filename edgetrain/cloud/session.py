"""`Session`: what all parts of a `Deployment` share.

`Deployment` creates one, and passes it to its parts, such as `Models`, and to each `Run`. It connects on first use, and
remembers the tasks whose data this program has imported. Its *federation* gives access to the deployment's buckets,
state table and state machine. A task is given as the user has *typed* it: by its name or by its file.

Most imports are inside the methods, so that a command loads only the modules that it needs.
"""

import os
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from edgetrain.cloud.clouds import poll_interval
from edgetrain.common.reporter import Reporter
from edgetrain.errors import TaskNotFound, UsageError

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.federation import Federation
    from edgetrain.server.state.central.endpoints import SageMakerEndpoints
    from edgetrain.tasks.base import Task


def format_task_argument(task: object) -> str:
    """Return a task's name or file as it would be typed. A path is always a file.

    Raises:
        UsageError: it is neither.
    """
    if isinstance(task, os.PathLike):
        # The leading `./` keeps a relative path from being taken for a task's name.
        return os.path.join(".", task)  # noqa: PTH118 (Path would drop the dot)
    if not isinstance(task, str):
        raise UsageError(
            f"the task is {type(task).__name__}: expected its name or file. Import a Keras model first, as in "
            'deployment.import_data(keras_model, name="mine", data=parts), and then use "mine"'
        )
    return task


class Session:
    """A connection to a cloud, and the `reporter` that shows notes and progress to the user.

    `connect` is called once, when the connection is first needed.
    """

    def __init__(self, connect: "Callable[[], Connection]", reporter: Reporter) -> None:
        self._connect = connect
        self.reporter = reporter
        # The tasks that this program has imported or offered to sites, by name. Such a task may have no file.
        self.imported: dict[str, Task] = {}

    @cached_property
    def connection(self) -> "Connection":
        """The cloud's connection, which makes the clients of AWS's services."""
        return self._connect()

    @cached_property
    def federation(self) -> "Federation":
        """The deployment's stores, which are found from the outputs of its stacks."""
        from edgetrain.cloud.federation import connect

        return connect(self.connection)

    @cached_property
    def endpoints(self) -> "SageMakerEndpoints":
        """The client of the SageMaker endpoints that answer with the live versions."""
        from edgetrain.server.state.central.endpoints import SageMakerEndpoints

        outputs = self.federation.outputs
        client = self.connection.client("sagemaker-runtime")
        return SageMakerEndpoints(client, outputs.endpoints, outputs.shared_endpoint)

    @property
    def poll_interval(self) -> float:
        """The seconds between two polls. They are longer on AWS, where requests cost money."""
        return poll_interval(self.connection.is_local)

    @cached_property
    def caller(self) -> str:
        """The name under which the record of changes shows this program."""
        from edgetrain.cloud.changes import name_caller

        return name_caller(self.connection)

    def record(self, action: str, **facts: object) -> AbstractContextManager[None]:
        """Return the context in which a change is made, so that it goes into the record of changes with its `Facts`."""
        from edgetrain.cloud.changes import record_command

        if (store := self.federation.changes) is None:
            return nullcontext()
        return record_command(store, self.caller, self.reporter, action, facts)

    def open_federation(self, task: str | None) -> "Federation":
        """Return the federation, after checking a task's name or file.

        Raises:
            CloudNotRunning, NotDeployed, TaskNotFound: the cloud, the application or the task is missing.
        """
        federation = self.federation
        if task is not None:
            self.check_task(task)
        return federation

    def check_task(self, task: str) -> None:
        """Raise `TaskNotFound` if a task is neither installed here nor known to the deployment."""
        from edgetrain.cloud.task_names import check_deployed, is_installed

        if not is_installed(task):
            check_deployed(self.federation.models, task)

    def resolve_task_name(self, task: str | Path) -> str:
        """Return the name in the deployment of a task that exists, given by its name or file."""
        from edgetrain.tasks.registry import read_task_name

        self.open_federation(format_task_argument(task))
        return read_task_name(format_task_argument(task))

    def find_task(self, typed: str) -> "Task":
        """Return a task that this program has imported, or else the task with this name or file.

        Raises:
            TaskNotFound: there is no such task on this machine.
        """
        from edgetrain.tasks.registry import load_task

        return self.imported.get(typed) or load_task(typed, self.reporter.note)

    def task(self, typed: str) -> "Task":
        """Return a task as `find_task` does, for a caller that needs its Keras model. The error adds advice.

        Raises:
            TaskNotFound: only the deployment knows it.
        """
        try:
            return self.find_task(typed)
        except TaskNotFound as error:
            raise TaskNotFound(f"{error}; for a task of your own, give its file or its Keras model") from error


def open_offline_session(reporter: Reporter) -> Session:
    """Return a session for saved folders, which finds tasks but has no cloud. It raises if it is asked to connect."""
    return Session(_refuse_cloud, reporter)


def _refuse_cloud() -> NoReturn:
    raise AssertionError("a saved folder is converted without a cloud")
