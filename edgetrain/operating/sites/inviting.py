"""Invite sites, with the programs of their tasks. The methods of `Sites` call this for the operator.

An *invitation* is a document that the operator gives to a site's owner, who creates the site from it. It has a code
unless the site has joined, the API's URL, and the public key of the mask keeper if there is one. For each task it has
an `InvitedTask`: the checksum of its training `program`, which the owner approves, and its `task.json` (`spec`). Both
are None if the task has no program yet.

`session.federation` gives access to the deployment's buckets and its stacks' outputs, and `session.reporter` shows
notes to the user.
"""

from collections.abc import Sequence
from datetime import datetime
from pathlib import Path

from edgetrain.clients.site.policy_file import check_epsilon
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import read_outputs
from edgetrain.cloud.publisher import connect_publisher
from edgetrain.cloud.session import Session, format_task_argument
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.contracts import Invitation, InvitedTask
from edgetrain.errors import NotDeployed, UsageError
from edgetrain.ids import is_id
from edgetrain.operating.sites.need_words import describe_budget_needs
from edgetrain.runs.task_files import build_without_import
from edgetrain.server.state.fleet.enrolling import Invitations, check_invitation, task_for_sites
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.mask_keeper import DeployedKeeper
from edgetrain.storage.rows import TableRows
from edgetrain.tasks.base import Task
from edgetrain.tasks.files.loading import is_file
from edgetrain.tasks.registry import read_task_name


def site_store(session: Session) -> SiteStore:
    """Return the store that reads and writes the sites' rows in the state table."""
    return SiteStore(TableRows(session.connection.client("dynamodb"), session.federation.outputs.ledger_table))


def find_keeper(connection: Connection) -> DeployedKeeper | None:
    """Return the deployment's mask keeper, or None if it has none."""
    function = read_outputs(connection).get("MaskKeeper")
    return None if function is None else DeployedKeeper(connection.client("lambda"), function)


def invite(
    session: Session,
    name: str,
    account: str | int | None,
    tasks: "Sequence[str | Path | Task]",
    now: datetime,
    epsilon: float | None,
    *,
    server: bool,
) -> Invitation:
    """Create an invitation, and store its code. Nothing is stored if an argument is invalid.

    Args:
        session: The operator's session.
        name: The site's name.
        account: The site's AWS account, if it is given.
        tasks: The tasks that the site is to train, each as its name, its file or an object.
        now: The time from which the invitation's expiry is counted.
        epsilon: The privacy budget for each example that the operator proposes to the site, if any.
        server: Whether the site is said to be on a server.

    Raises:
        UsageError: an argument is invalid, or a site with this name has joined from another place, or for these tasks.
        NotDeployed: the deployment has no API.
    """
    check_epsilon(epsilon)
    sites = site_store(session)
    joined = sites.find_joined(name) if is_id(name) else None
    if joined is not None and account is None and not server:
        account = joined.account
    elif server == (account is not None):
        raise UsageError(
            f"expected either the site's AWS account ({option('account', '111122223333')}), "
            f"or {option('server')} for a site on a server"
        )
    names = [task.name if isinstance(task, Task) else read_task_name(format_task_argument(task)) for task in tasks]
    # This checks the arguments, and returns the account's number.
    number = check_invitation(sites, name, account, names)
    # A site that has joined keeps its budget, whatever is proposed.
    has_budget = epsilon is not None if joined is None else bool(joined.declared and joined.declared.budget)
    api = session.federation.outputs.api_url
    if api is None:
        raise NotDeployed(
            "sites get their work from the API, which is not deployed", remedy="deploy the stack EdgetrainEdge"
        )
    invited = dict(prepare_task(session, task) for task in tasks)
    # A task without a program can be written later: from the site's statistics of its tables, or, if the site is to
    # have a privacy budget, from bounds of the columns that are public.
    for task in (task for task, offer in invited.items() if offer.program is None):
        how = "`edgetrain tasks new` writes it from public bounds" if has_budget else "The site can describe its tables"
        session.reporter.note(f"Task {task} has no program yet. {how}; its owner approves the program later.")
    # The operator learns now what a task will not be able to do at a site with a privacy budget.
    for task, offer in invited.items():
        if offer.spec is not None and has_budget:
            for sentence in describe_budget_needs(task, offer.spec):
                session.reporter.note(sentence)
    connection = session.connection
    # `publisher` is the deployment's signing key in KMS. Sites are enrolled like devices, so `devices` stores the code.
    publisher, devices = connect_publisher(connection)
    keeper = find_keeper(connection)
    invitations = Invitations(
        devices=devices,
        sites=sites,
        publisher=publisher,
        keeper=keeper,
        keeper_account=None if keeper is None else keeper.account,
        operator=connection.account,
        api=api,
    )
    with session.record("InviteSite", name=name, tasks=tuple(invited)):
        return invitations.invite(name, number, invited, now, epsilon)


def name_to_be(typed: str) -> str:
    """Return a task's name, given its name or file as the user has typed it.

    A file that does not exist yet gives its own name without the ending.
    """
    return Path(typed).stem if is_file(typed) and not from_home(typed).exists() else read_task_name(typed)


def prepare_task(session: Session, task: "str | Path | Task") -> tuple[str, InvitedTask]:
    """Return a task's name, and the task as an invitation describes it.

    Its program is first built and uploaded, if that is necessary and possible.

    Raises:
        UsageError: the name is invalid.
    """
    federation = session.federation
    if isinstance(task, Task):
        # A task that is given as an object may have no file, so the session remembers it by its name.
        session.imported[name := task.name] = task
        build_without_import(session, name, task)
    else:
        name = read_task_name(format_task_argument(task))
        if not is_id(name):
            raise UsageError(f"the task is {name!r}: expected a task's file, or a name of 1 to 64 of A-Z a-z 0-9 - _")
        build_without_import(session, format_task_argument(task))
    return name, task_for_sites(federation.data, federation.models, name)
