"""The methods of `Deployment` for tasks and their stored data.

Each method checks its arguments, and calls the module that does the work. These modules are imported inside the
methods, so that a command loads only what it uses.

`Deployment` (`sdk/deployment.py`) inherits them. Their docstrings are published in docs/reference/python.md.

`self._session` is what all parts of a `Deployment` share. Its `federation` has the deployment's buckets, such as `data`
for DataBucket, and its `reporter` shows notes and progress. `format_task_argument` turns a task's name or path into the
text that a user would type. A data set's *index* lists its files: one for each client, and the test set. The returned
*documents* are what the commands print with `--json`.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, Never, Unpack

from edgetrain.cloud.session import Session, format_task_argument
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.errors import DataNotFound, UsageError
from edgetrain.notes import Note

if TYPE_CHECKING:
    import numpy.typing as npt

    from edgetrain.arguments.argument_types import DataLike, TaskLike, TestLike
    from edgetrain.arguments.keywords import ImportOptions
    from edgetrain.contracts.learners import Linear
    from edgetrain.documents.general import (
        BuildDocument,
        ErasedDocument,
        HoldOutDocument,
        ImportDocument,
    )
    from edgetrain.documents.pruning import PruneDocument
    from edgetrain.inputs.base import InputSettings
    from edgetrain.tasks.base import Task


class DataMethods:
    """A base class of `Deployment`."""

    _session: Session

    def import_data(
        self,
        task: "TaskLike",
        *_unnamed: Never,
        name: str | None = None,
        data: "DataLike | None" = None,
        test: "TestLike | None" = None,
        test_share: float | None = None,
        test_clients: str | float | Sequence[str] | None = None,
        clients: int | None = None,
        alpha: float | None = None,
        labels: Sequence[str] | Mapping[str, Sequence[str]] | None = None,
        kind: Literal["classification", "multilabel", "regression"] | None = None,
        class_weight: Mapping[Any, float] | Literal["balanced"] | None = None,
        thresholds: Mapping[Any, float] | None = None,
        learner: "Linear | None" = None,
        input_kind: "InputSettings | None" = None,
        program_batch: int | None = None,
        label_column: str | Sequence[str] | None = None,
        event_column: str | None = None,
        client_column: str | None = None,
        text_column: Sequence[str] | str | None = None,
        window: str | None = None,
        hop: str | None = None,
        ahead: str | None = None,
        rate: str | float | None = None,
        time_column: str | None = None,
        sensors: Sequence[str] | str | None = None,
        labels_from: str | None = None,
        model: str | None = None,
        seed: int = 0,
        afresh: bool = False,
        **options: "Unpack[ImportOptions]",
    ) -> "ImportDocument":
        """Upload the clients' data and the task's training program. New runs and trainings of the task use them.

        The arguments mean what they mean for `edgetrain.simulate`, which also gives their defaults.

        Args:
            task: A Keras model or a function that builds one, a task's name or file, or a `Task`.
            name: The name of the task that is made from a Keras model, which needs one.
            data: The clients' examples: arrays or DataFrames by client, a table's file, a folder, or `DataOptions`.
            test: The test set. Default: a share of each client's examples.
            test_share: That share.
            test_clients: Test on whole clients instead: about this share of them, or those with these names.
            clients: The number of clients among which data without owners are divided.
            alpha: Dirichlet's alpha for that division.
            labels: The names of a Keras model's classes, in the order of its outputs.
            kind: What the model learns, if its loss does not show that.
            class_weight: The weights of a Keras model's classes in the loss, or `balanced`.
            thresholds: The thresholds of a Keras model's classes.
            learner: `edgetrain.Linear()` computes a Keras model's last layer from sums.
            input_kind: What a Keras model takes, such as `edgetrain.inputs.Sound()`.
            program_batch: How many examples a Keras model computes at once.
            label_column: A table's column with the labels.
            event_column: For survival: the column that says whether the label's time has ended with the event.
            client_column: A table's column with the client of each row.
            text_column: For a new task: a table's columns of free text.
            window: For a new task from logs or sound: the length of an example.
            hop: The time from one window to the next.
            ahead: For a new task from logs: forecast the label column this far ahead.
            rate: The rows per second of logs without times.
            time_column: The column with the times of logs.
            sensors: For a new task: the sensors that make one log.
            labels_from: Where the class of each image, sound or log is.
            model: One of the task's models, or the kind of model for a new task, such as `network` for a table.
            seed: The seed of the division and of the test set.
            afresh: Draw a new test set, whichever sides the examples had. Earlier versions may then not be comparable.
            **options: Further options of `DataOptions`, such as `test_last` and `ignore_column`.

        Raises:
            UsageError: An argument is invalid; the message shows a right one.
            EdgetrainError: The task cannot be built, or the data do not fit it.
        """
        from edgetrain.arguments.given import gather_arguments, refuse_unnamed, select_arguments
        from edgetrain.arguments.opening import task_and_data
        from edgetrain.arguments.tasks import is_model, is_new_task
        from edgetrain.common.phases import showing_progress
        from edgetrain.common.random_state import random_state_kept
        from edgetrain.contracts import DataIndex
        from edgetrain.importing.client_data import columns_now
        from edgetrain.importing.imports import import_task, list_import_notes
        from edgetrain.importing.tasks.growth_advice import TaskData
        from edgetrain.importing.tasks.programs import migrate_task_file
        from edgetrain.inputs.tables.parsed_files import keep_parsed_files
        from edgetrain.server.state.current_task import find_current_spec
        from edgetrain.storage.base import read_record

        # `locals()` has this method's parameters, of which those that describe the task and the data are taken.
        parameters = select_arguments(locals())
        session = self._session
        reporter = self._session.reporter
        # `_unnamed` collects data that are passed by position, as to Keras's `fit`, so that the error can show a right
        # call.
        refuse_unnamed(_unnamed, 'import_data(keras_model, name="mine"')
        if name is None and is_model(task):
            raise UsageError('a Keras model needs a name: expected import_data(keras_model, name="mine", data=parts)')
        # This returns the columns of a task's last import, by the task's name. A new import of tables keeps their
        # order.
        parameters["earlier_columns"] = lambda known: columns_now(session.federation.data, known)
        if isinstance(task, str | Path):
            migrate_task_file(lambda: session.federation.models, format_task_argument(task), reporter.note)
        given = gather_arguments(**parameters, **options)
        # Whether the task is generated from the data in this call.
        is_new = is_new_task(task)
        if is_new and (given.data is not None or given.options.given()):
            # Versions, schedules and devices may depend on the network of a task whose file is generated again.
            deployed = find_current_spec(session.federation.models, Path(str(task)).stem)
            if deployed is not None and not deployed.is_standalone:
                reason = Note(
                    f"the deployed task has one (use {option('model', 'trees')} to change it)",
                    "deployed_solved" if deployed.is_solved else "deployed_network",
                    subject=deployed.model,
                )
                given = replace(given, network_reason=reason)
        # During the import, a table that is read twice is parsed only once. Afterwards, the global random generators
        # are restored for the caller's code. `task_and_data` yields the `Task` and its clients' examples.
        with (
            random_state_kept(),
            keep_parsed_files(),
            showing_progress(reporter.note),
            task_and_data(given, reporter) as (chosen, source),
        ):
            counting = reporter.counting("Importing the clients' data")
            document = import_task(
                session.federation,
                chosen,
                source,
                seed=seed,
                model=model,
                progress=reporter.note,
                counting=counting,
                afresh=afresh,
            )
        # Later calls find the task by its name, even if it was made from a Keras model and so has no file.
        session.imported[chosen.name] = chosen
        # The notes are read from the index, because the document lacks the codes by which programs recognise them.
        index = read_record(session.federation.data, document.index_key, DataIndex)
        for note in TaskData(chosen).condense_notes(list_import_notes(index), is_new=is_new):
            reporter.note(note)
        return document

    def task(self, task: str | Path) -> "Task":
        """Return a task as `edgetrain.get_task` does, or one that `import_data` has made in this program.

        Args:
            task: The task's name or file.
        """
        return self._session.find_task(format_task_argument(task))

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
        """Build a task's training program with TensorFlow, and upload it for new runs.

        `import_data` does this if it is missing.

        If the task no longer fits its imported data, only the files are written,
        and the result's `not_uploaded` says why.

        Args:
            task: The task's name or file.
            folder: For the program's files. Default: `build/tasks/TASK/MODEL` in the project.
            model: The task's model to build. Default: the first; for `detection` with `classes`, the pretrained one.
            classes: The classes of a detector that has no imported data, for devices or sites. Later builds keep them.
            max_objects: The most objects in one image of such a detector. Default: 64.
            fresh: Replace a stored program that Edgetrain would write differently now.
        """
        from edgetrain.importing.tasks.building import build_task
        from edgetrain.importing.tasks.programs import migrate_task_file

        session = self._session
        place = None if folder is None else from_home(folder)
        migrate_task_file(lambda: session.federation.models, format_task_argument(task), session.reporter.note)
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
            fresh=fresh,
        )

    def hold_out(self, task: str | Path, share: float = 0.2, *, seed: int = 0) -> "HoldOutDocument":
        """Give each client its own test set, which runs use with `evaluation_clients`.

        Args:
            task: The task's name or file.
            share: The fraction of each client's imported examples that becomes its test set.
            seed: The seed of the draw.

        Raises:
            UsageError: The share is not between 0 and 1, or the clients have test sets already.
            DataNotFound: The task has no imported data.
        """
        from edgetrain.documents.general import HoldOutDocument
        from edgetrain.importing.client_tests import hold_out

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
        """Return `(x, y)` of a task's imported test set, or of one client's training data, as the model gets them.

        Args:
            task: The task's name or file.
            client: The client whose training data are wanted. Default: the common test set.
        """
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
        """Delete one client's examples from all data sets of a task, and its updates from all runs.

        This cannot be undone.

        The other updates and the rounds' models from which its updates could be computed go, too.
        Published models keep what they have learned from the client (docs/privacy.md#erase-a-client).
        The backups that `up` has made of an embedded cloud are deleted. If the call is interrupted, repeat it.

        Args:
            task: The task's name or file.
            client: The client's name in the imported data, or the id of a device or browser.
            confirm: Called after the checks and before the first change. If it raises an error, nothing is deleted.

        Raises:
            DataNotFound: The task has never had this client.
            UsageError: A run or a training of the task is in progress.
        """
        from edgetrain.cloud.publisher import connect_publisher
        from edgetrain.deployment.backups import delete_backups, find_backups
        from edgetrain.operating.erasure.erase import erase_client

        session = self._session

        def confirm_and_delete_backups() -> None:
            backups = find_backups(session.connection.endpoint)
            if backups is not None:
                session.reporter.note(f"Erasing also deletes {backups}, the backups from before upgrades.")
            confirm()
            if backups is not None:
                delete_backups(backups)

        return erase_client(
            session.federation,
            session.resolve_task_name(task),
            client,
            confirm_and_delete_backups,
            # Only the publisher is needed, which signs a changed version again.
            lambda: connect_publisher(session.connection)[0],
            session.reporter.note,
        )

    def prune(
        self,
        task: str | Path | None = None,
        *,
        older_than: float | None = None,
        keep: int | None = None,
        only: str | Sequence[str] | None = None,
        runs: str | Sequence[str] = (),
        confirm: "bool | Callable[[PruneDocument], bool]" = False,
    ) -> "PruneDocument":
        """Return which old runs, evaluations, trainings, versions and data sets can go,
        and with `confirm` delete them for good.

        What is in use stays, and so do all records (docs/runbook.md#delete-what-is-old).
        If the call is interrupted, repeat it.

        Args:
            task: The task's name or file; by default all tasks.
            older_than: Delete only what is older than this number of days.
            keep: Keep this number of a task's newest items of each kind.
            only: Some of `runs`, `evaluations`, `trainings`, `versions` and `datasets`; by default all.
                Or `stray-files`: files that were uploaded with a task, although its code does not name them.
            runs: Delete only these runs, even if their versions are in use. The versions stay.
            confirm: True to delete, or a function that gets the preview and returns whether to delete.
        """
        from edgetrain.operating.pruning.prune import prune
        from edgetrain.operating.pruning.releases import list_released
        from edgetrain.operating.pruning.selection import KINDS, Selection

        if not (isinstance(confirm, bool) or callable(confirm)):
            raise UsageError(f"confirm is {confirm!r}: expected True, False or a function")
        kinds = [only] if isinstance(only, str) else only
        if kinds is None:
            kinds = KINDS
        named = [runs] if isinstance(runs, str) else runs
        selection = Selection(datetime.now(UTC), older_than, keep, kinds, named)
        session = self._session
        name = None if task is None else session.resolve_task_name(task)
        # Lists a task's versions that are in use, such as the live one and those on devices. They are never deleted.
        released = partial(list_released, session.connection, session.federation)
        return prune(
            session.federation, name, selection, released, confirm if callable(confirm) else lambda _: confirm is True
        )
