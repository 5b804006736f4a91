"""The methods of `Deployment` for its stacks: outputs, logs, set-up, health and the state of tasks.

The methods import their modules only when they are called, so that importing `Deployment` does not load them all.
"""

import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from edgetrain.cloud.session import Session

if TYPE_CHECKING:
    from edgetrain.documents.general import (
        DoctorDocument,
        DoctorFinding,
        LogLine,
        SetupDocument,
    )
    from edgetrain.server.api.task_state.messages import TaskStates


class CloudMethods:
    """A base class of `Deployment`."""

    # `Deployment` sets this. It has the connection to the cloud, and the reporter that gets notes for the user.
    _session: Session

    def outputs(self, *, check: bool = False) -> Mapping[str, str]:
        """Return the outputs of the stacks, such as `StateMachineArn` and `ApiUrl`.

        Args:
            check: Whether to check that the storage and the federation are among them.

        Raises:
            NotDeployed: With `check`, if the storage or the federation is not deployed.
        """
        from edgetrain.cloud.outputs import Outputs, read_outputs

        flat = read_outputs(self._session.connection)
        if check:
            # Called only to raise if a required output is missing.
            Outputs.parse(flat, self._session.connection)
        return flat

    def api_url(self) -> str:
        """Return the URL of the HTTP API (docs/api.md), for which `users.token` returns a token.

        Raises:
            NotDeployed: The API is not deployed.
        """
        from edgetrain.cloud.outputs import require

        flat = self.outputs()
        # The text is the subject and verb of the error's sentence, which says that the API is not deployed.
        require(flat, ("ApiUrl",), "the API is", self._session.connection)
        return flat["ApiUrl"]

    def state(self, task: str | Path | None = None) -> "TaskStates":
        """Return the state of one task or of all, as the console shows it.

        Each of the result's `tasks` has the version that is `live`, the one that is `offered` to devices, what the
        `devices` report, what is `running`, its `schedules`, what `needs` a person, and the `next_step`. A source that
        cannot be read is named in `gaps`.

        Args:
            task: The task's name or file. Default: all tasks that have a version or a training program.

        Raises:
            TaskNotFound: The deployment has neither a version nor a training program of this task.
        """
        from edgetrain.operating.tasks.state import read_state

        return read_state(self._session, task)

    def logs(self, function: str | None = None, *, minutes: float = 60, follow: bool = False) -> "Iterator[LogLine]":
        """Return the log lines of the Lambda functions by time, each with its `function`, `timestamp` and `message`.

        Args:
            function: The name of a function's state or route, such as `TrainClient`. Default: all functions.
            minutes: How far the lines go back.
            follow: Whether new lines follow, without end.

        Raises:
            UsageError: No function has this name.
        """
        from edgetrain.cloud.logs import LogReader, choose, follow_logs, log_groups

        connection = self._session.connection
        groups = choose(log_groups(connection), function)
        reader = LogReader(connection.client("logs"), groups, since=time.time() - 60 * minutes)
        return follow_logs(reader, interval=self._session.poll_interval) if follow else iter(reader.read())

    def setup(self, operator: str | None = None, *, coco: bool = True) -> "SetupDocument":
        """Finish a new deployment, so that it is ready to use.

        This serves the pretrained detectors, imports the sample digits, publishes the web app, and invites an operator.
        It leaves out what is not deployed, and never replaces data, versions or passwords, so it can be repeated.

        Args:
            operator: The name of a person who may manage the deployment in the console.
                The result has the generated password.
                For an e-mail address, Cognito mails it.
            coco: Whether DETR is downloaded (167 MB) and served as task `coco`.
                If that fails, the result has a `coco_failure`.

        Raises:
            UsageError: The operator's name is invalid, or belongs to a machine user.
            NotDeployed: An operator is given, but the web app is not deployed.
        """
        from edgetrain.operating.setup.finishing import set_up

        return set_up(self._session.connection, self._session.reporter.note, operator, coco=coco)

    def doctor(self, on_finding: "Callable[[DoctorFinding], None] | None" = None) -> "DoctorDocument":
        """Use the deployment as its people and devices do, and return whether it is `healthy`.

        The result has the `findings` of all checks, which contain no account number and no secret. Its `release` names
        the release of Edgetrain that wrote the deployment, and the `steps` that are left of its migration.

        The checks create a machine user, a device, an image and a run, and delete them again.

        Args:
            on_finding: Is called with each finding as soon as it is known.
        """
        from edgetrain.doctor.examination import examine

        return examine(self._session.connection, on_finding, self._session.reporter.note)
