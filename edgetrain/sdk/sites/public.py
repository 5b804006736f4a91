"""`Deployment.sites`: the operator's side of sites. The commands `edgetrain sites ...` call these methods, too.

The operator *invites* a site for some tasks, and the site's owner *joins* with the invitation's code. The site then has
a row in the state table (`SiteRow`), and a key for the API, which is stored like a device's. The operator sees no
examples, so a task for the sites' tables is generated from their joint statistics (`describe`, `write_task`), or from
public values (`write_public_task`).

The methods import what they need when they are called, so that importing this module loads little. `word_for_python`
makes their messages name Python's keywords in place of the commands' options. The docstrings of the class and of its
public methods are published in the Python reference.
"""

import time
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from edgetrain import limits
from edgetrain.arguments.calls import word_for_python
from edgetrain.errors import SiteInvalid, TaskNotFound
from edgetrain.ids import is_id

if TYPE_CHECKING:
    from edgetrain.cloud.session import Session
    from edgetrain.contracts import Description, Invitation, SiteRow
    from edgetrain.documents.sites import SitesDocument
    from edgetrain.server.state.fleet.devices import DeviceStore
    from edgetrain.server.state.fleet.sites import SiteStore
    from edgetrain.server.state.waiting import WaitingTasks
    from edgetrain.tasks.base import Task


@word_for_python()
class Sites:
    """Data owners that train in their own accounts, or on their own servers (docs/sites.md).

    `federate(task, sites=[...])` starts a run at them.
    """

    def __init__(self, session: "Session") -> None:
        """Create `Deployment.sites`. Programs use that attribute, and do not call this.

        Args:
            session: The connection to the deployment.
        """
        self._session = session

    def invite(
        self,
        name: str,
        *,
        task: "str | Path | Task | Sequence[str | Path | Task]",
        account: str | int | None = None,
        server: bool = False,
        epsilon: float | None = None,
    ) -> "Invitation":
        """Return an invitation for `edgetrain.new_site`.

        It can be used once, within 14 days, and cancels earlier ones of its name.

        Its `code` is a secret. A site that has joined is invited to further tasks in the same way, without a code,
        and needs neither `account` nor `server`.

        Args:
            name: The site's name in runs and reports.
            task: One task or several, each by its name or file, or as a `Task`. They are built if necessary.
                A new name is allowed, for a task that `describe` will generate.
            account: The number of the site's AWS account.
            server: True in place of an account, for a site on a server of its owner.
            epsilon: Propose this privacy budget for each example. The owner decides.

        Raises:
            UsageError: An argument is invalid, or a site with this name has joined from another place,
                or for these tasks.
        """
        from edgetrain.operating.sites.inviting import invite

        tasks = task if isinstance(task, Sequence) and not isinstance(task, str) else [task]
        return invite(self._session, name, account, tasks, datetime.now(UTC), epsilon, server=server)

    def program(self, task: "str | Path | Task") -> str:
        """Return the hash by which owners approve a task's current program.

        The task is built if it is new or has changed.

        Args:
            task: The task's name or file, or a `Task`.

        Raises:
            TaskNotFound: The task has no program, and is not known here.
        """
        from edgetrain.operating.sites.inviting import prepare_task
        from edgetrain.operating.sites.need_words import describe_approval

        name, invited = prepare_task(self._session, task)
        if invited.program is None or invited.spec is None:
            # If the task is unknown altogether, this raises first, with its own message.
            self._session.check_task(name)
            raise TaskNotFound(
                f"task {name} has no program: expected its file, which `edgetrain sites describe` can write"
            )
        # These notes explain how the owners approve the program.
        for sentence in describe_approval(name, invited.program, invited.spec):
            self._session.reporter.note(sentence)
        return invited.program

    def list(self) -> "SitesDocument":
        """Return the `sites` that have joined, also those that have left."""
        from edgetrain.documents.sites import SitesDocument
        from edgetrain.operating.sites.inviting import site_store

        return SitesDocument(sites=tuple(site_store(self._session).sites()))

    def remove(self, name: str) -> None:
        """Revoke a site's key, and cancel its unused invitations.

        No round waits for it. Its name can then be invited again.

        Args:
            name: The site's name.

        Raises:
            SiteInvalid: No site and no unused invitation has this name.
        """
        from edgetrain.cloud.publisher import connect_publisher
        from edgetrain.server.state.fleet.removals import revoke_site

        try:
            found = self._find(name)
        except SiteInvalid:
            # No site of this name has joined, but it may have an invitation. Invitations are kept with the codes of the
            # device store, which is the second value that `connect_publisher` returns.
            codes = connect_publisher(self._session.connection)[1].codes
            if not is_id(name) or not codes.has_unused(name, time.time(), is_site=True):
                raise
            with self._session.record("RevokeSite", site=name, is_only_code=True):
                codes.cancel(name, time.time(), is_site=True)
            self._session.reporter.note(f"Site {name} had not joined: its invitation is cancelled.")
        else:
            with self._session.record("RevokeSite", site=name):
                revoke_site(*found, time.time())

    def suspend(self, name: str) -> None:
        """Give a site no work until `restore`.

        New runs that name it are refused, and runs in progress go without it if they may.

        Args:
            name: The site's name.

        Raises:
            SiteInvalid: No site has this name.
        """
        from edgetrain.server.state.fleet.suspensions import suspend_site

        found = self._find(name)
        with self._session.record("SuspendSite", site=name):
            suspend_site(*found, datetime.now(UTC).isoformat(timespec="seconds"))

    def restore(self, name: str) -> None:
        """Lift a site's suspension.

        Args:
            name: The site's name.

        Raises:
            SiteInvalid: No site has this name.
        """
        from edgetrain.server.state.fleet.suspensions import suspend_site

        found = self._find(name)
        with self._session.record("ResumeSite", site=name):
            # The last argument is the time of the suspension, and None lifts it.
            suspend_site(*found, None)

    def _find(self, name: str) -> "tuple[SiteStore, DeviceStore, WaitingTasks, SiteRow]":
        """Return the first arguments of `suspend_site` and `revoke_site` for a site, or raise `SiteInvalid`."""
        from edgetrain.cloud.publisher import connect_publisher
        from edgetrain.operating.sites.inviting import site_store
        from edgetrain.server.state.waiting import StepFunctionsTasks

        store = site_store(self._session)
        row = next((row for row in store.sites() if row.name == name), None)
        if row is None:
            raise SiteInvalid(f"no site is named {name!r}: `edgetrain sites list` lists all sites")
        connection = self._session.connection
        return store, connect_publisher(connection)[1], StepFunctionsTasks(connection.client("stepfunctions")), row

    def describe(
        self,
        task: str | Path,
        sites: str | Sequence[str] | None = None,
        *,
        by: str | None = None,
        label_column: str | None = None,
        event_column: str | None = None,
        time_step: float | None = None,
        save: str | Path | None = None,
        wait: float = limits.SITE_WAIT_SECONDS,
        secure_aggregation: bool = True,
    ) -> "Description":
        """Return counts, means, deviations, quartiles and survival curves of the sites' tables.

        The figures are those of all sites together. Each is exact, or else hidden or bounded (docs/sites.md).

        Args:
            task: The name or the file of the task that the sites were invited for.
            sites: Their names. Default: all that have accepted an invitation for the task and are not suspended.
            by: Also describe each group of rows with the same word or code in this column.
            label_column: For Kaplan-Meier curves, the column of times. Default: that of a survival task.
            event_column: The column that says whether the event has happened. Default: that of a survival task.
            time_step: The distance of the curves' times. Default: a round one, which gives at most about 20.
            save: A folder for the table and the curves, as CSV, JSON and SVG.
            wait: The most seconds to wait for the answers to each of a few questions.
            secure_aggregation: Whether the sites mask their sums. False lets you read those of each site.

        Raises:
            SiteInvalid: A site has not joined for the task, is suspended, or has other peers than these sites; or
                their sums cannot be masked.
            SitesFailed: A site has refused, or has not answered.
            UsageError: A column cannot give groups, times or events.
        """
        from edgetrain.cloud.session import format_task_argument
        from edgetrain.common.text.paths import from_home
        from edgetrain.common.whole_folders import check_folder
        from edgetrain.datasets.tables.descriptions import describe
        from edgetrain.operating.sites.asking import Questions, choose_sites
        from edgetrain.operating.sites.description_files import save_description
        from edgetrain.operating.sites.inviting import find_keeper, name_to_be, site_store
        from edgetrain.operating.sites.tasks import choose_follow_up, list_expected_words
        from edgetrain.server.state.fleet.enrolling import task_for_sites
        from edgetrain.server.state.fleet.sites import region_of, waking

        session = self._session
        # The task need not exist yet, so its name may come from the name of a file that will be written.
        name = name_to_be(format_task_argument(task))
        spec = task_for_sites(session.federation.data, session.federation.models, name).spec
        follow_up = choose_follow_up(spec, label_column, event_column, time_step)
        folder = None if save is None else from_home(save)
        if folder is not None:  # before the sites are asked, who would remember the description
            check_folder(folder)
        store = site_store(session)
        connection = session.connection
        chosen = choose_sites(
            store,
            name,
            [site.strip() for site in sites.split(",")] if isinstance(sites, str) else sites,
            session.reporter.note,
        )
        # A site in an AWS account has a function that wakes it for a question, and `row.wake` is its ARN. Invoking that
        # takes a Lambda client for its region. A site on a server has no such function.
        regions = {region_of(row.wake) for row in store.sites() if row.wake}
        wake = waking({region: connection.in_region(region).client("lambda") for region in regions}.__getitem__)
        questions = Questions(
            store,
            wake,
            find_keeper(connection),
            name,
            chosen,
            seconds=wait,
            pause=partial(time.sleep, session.poll_interval),
            is_masked=secure_aggregation is not False,
        )
        session.reporter.note(f"Asking {', '.join(chosen)}, {questions.visibility} ...")
        # `describe` asks the sites through these two methods: for their columns, and for tallies of their values. Each
        # call waits for the answers.
        description = describe(
            questions.columns, questions.tally, chosen, by=by, follow_up=follow_up, expected=list_expected_words(spec)
        )
        for note in description.notes:
            session.reporter.note(f"{note}.")
        if folder is not None:
            session.reporter.note(f"Saved {', '.join(save_description(description, folder))} in {folder}.")
        return description

    def write_task(
        self,
        task: str | Path,
        description: "Description",
        *,
        label_column: str,
        learn: Literal["classes", "numbers", "counts"] | None = None,
        model: Literal["trees", "regression", "network"] | None = None,
    ) -> Path:
        """Generate a task for the described tables, as an import does for its files, and return its file.

        Args:
            task: The task's name, for `NAME.py` in the current folder; or the file, which must not exist.
            description: The result of `describe`.
            label_column: The column to predict. If it has the times of the description's curves, the model is Cox's.
            learn: What its values are. Default: classes for words and for a few whole numbers.
            model: Boosted trees, a regression or a network. Default: trees if all sites share `sums`.

        Raises:
            UsageError: The task exists, or the column cannot be learned.
        """
        from edgetrain.cloud.session import format_task_argument
        from edgetrain.operating.sites.tasks import choose_task_file, write_task
        from edgetrain.tasks.files.new_task import note_hidden_module

        file = choose_task_file(format_task_argument(task))
        # The function `write_task` writes the file, and returns sentences that explain its choices.
        for reason in write_task(description, file, label_column, learn, model):
            self._session.reporter.note(reason)
        note_hidden_module(file, self._session.reporter.note)
        return file

    def write_public_task(
        self,
        task: str | Path,
        *,
        label_column: Sequence[str] | str,
        classes: Sequence[str] | None = None,
        bounds: Mapping[str, tuple[float, float]] | None = None,
        categories: Mapping[str, Sequence[str]] | None = None,
        text_column: Sequence[str] | str = (),
        missing: Sequence[str] = (),
        model: Literal["trees", "regression", "network", "minilm", "multilingual", "hashing"] | None = None,
    ) -> Path:
        """Generate a task for tables from public values, and return its file.

        Use this for sites with a privacy budget, which do not answer `describe`.

        Args:
            task: The task's name, for `NAME.py` in the current folder; or the file, which must not exist.
            label_column: The column to predict, or several.
            classes: Its classes. A label that is a number has `bounds` instead.
            bounds: The usual range of each column of numbers.
            categories: The values of each column of words.
            text_column: The columns of free text.
            missing: Further texts that stand for a gap, such as `-999`.
            model: Boosted trees, a regression or a network. Default: a network, which private runs need.
                For free text also a sentence encoder, by default `minilm`, or `hashing`.

        Raises:
            UsageError: The task exists, or the values do not describe the labels and at least one input.
        """
        from edgetrain.cloud.session import format_task_argument
        from edgetrain.datasets.options import DataOptions
        from edgetrain.datasets.tables.propose import propose_from_bounds
        from edgetrain.operating.sites.tasks import choose_task_file
        from edgetrain.tasks.files.new_task import note_hidden_module, write_new

        # A single string is passed on whole, because unpacking it would give its characters.
        texts = text_column if isinstance(text_column, str) else [*text_column]
        gaps = missing if isinstance(missing, str) else [*missing]
        options = DataOptions(
            label_column=label_column if isinstance(label_column, str) else [*label_column],
            classes=classes,
            bounds=bounds,
            categories=categories,
            missing=gaps,
            text_column=texts,
        )
        file = choose_task_file(format_task_argument(task))
        proposal = propose_from_bounds(options, model, self._session.reporter.note)
        write_new(file, proposal.source)
        for reason in proposal.reasons:
            self._session.reporter.note(reason)
        note_hidden_module(file, self._session.reporter.note)
        return file
