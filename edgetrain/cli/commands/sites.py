"""`edgetrain sites`: the operator's commands for sites, which train on data that stay with their owners.

The commands of a site's owner are `edgetrain site`, in `site.py`.

`edgetrain.cli.groups` fills the parameters `deployment` and `as_json` from the options that commands share. Other
modules are imported inside the commands, so that the command line starts quickly.
"""

import shlex
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from edgetrain import limits
from edgetrain.cli import console
from edgetrain.cli.groups import new_group
from edgetrain.cli.options import TaskOption
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.contracts import SiteRow
    from edgetrain.sdk.deployment import Deployment

group = new_group(
    "Work with sites, which train on data that stay in their owners' accounts: invite, list, describe and remove them."
)

Name = Annotated[str, typer.Argument(metavar="NAME", help="Name of the site.", show_default=False)]


@group.command()
def invite(
    name: Name,
    *,
    task: Annotated[
        list[str],
        typer.Option(
            "--task", help="Name or file of a task that the site may train. Repeat it for several.", show_default=False
        ),
    ],
    account: Annotated[
        str | None, typer.Option(metavar="NUMBER", help="The site's AWS account.", show_default=False)
    ] = None,
    server: Annotated[
        bool, typer.Option("--server", help="The site is a server of its owner, without an AWS account.")
    ] = False,
    epsilon: Annotated[
        float | None,
        typer.Option(help="Propose this privacy budget for each example; the owner decides.", show_default="none"),
    ] = None,
    deployment: "Deployment",
) -> None:
    """Print an invitation as JSON. Send it to the site's owner like a password: it can be used once, within 14 days.
    A site that has joined is invited to a further task in the same way.
    """
    invitation = deployment.sites.invite(name, task=task, account=account, server=server, epsilon=epsilon)
    console.emit(invitation)
    if invitation.code is None:
        console.note(
            f"Site {name} has joined already. Its owner accepts with `edgetrain site new FILE --data PLACE`, "
            f"in the folder of its policy, before {invitation.expires_at:%Y-%m-%d}."
        )
        return
    budget = "NUMBER" if epsilon is None else f"{epsilon:g}"
    console.note(
        f"The owner continues with `edgetrain site new FILE --data PLACE --epsilon {budget}` "
        f"before {invitation.expires_at:%Y-%m-%d}."
    )


@group.command("list")
def list_(*, deployment: "Deployment", as_json: bool) -> None:
    """List the sites that have joined."""
    from edgetrain.server.state.fleet.sites import region_of

    listed = deployment.sites.list()
    if as_json:
        console.emit(listed)
    elif not listed.sites:
        console.note("No site has joined: `edgetrain sites invite NAME` prints an invitation for one.")
    else:
        rows = [
            (
                row.name,
                row.account or "a server",
                # `wake` names the function that wakes a site in an AWS account. A server has none.
                row.wake and region_of(row.wake),
                _list_tasks(row),
                _budget(row),
                # `declared` is what the site has said that it requires of runs, if it has said so yet.
                "unknown" if row.declared is None else row.declared.masks,
                row.joined_at,
                row.left_at or (row.suspended_at and f"suspended {row.suspended_at}"),
            )
            for row in listed.sites
        ]
        console.table(("name", "account", "region", "tasks", "epsilon spent", "masks", "joined", "left"), rows)


def _list_tasks(row: "SiteRow") -> str:
    """Return a site's tasks for the list, and mark those that only its owner or only the operator has chosen."""
    offered = [task if row.is_member_of(task) else f"{task} (offered)" for task in row.tasks]
    return ", ".join([*offered, *(f"{task} (invited)" for task in row.invited_tasks if task not in row.tasks)])


def _budget(row: "SiteRow") -> str:
    """Return how much of its privacy budget a site has declared as spent, for the list."""
    from edgetrain.federated.privacy.site_budgets import compute_site_epsilon

    if row.declared is None:
        return "unknown"
    budget = row.declared.budget
    return "no budget" if budget is None else f"{compute_site_epsilon(budget):.3g} of {budget.epsilon:g}"


@group.command()
def describe(
    *,
    task: TaskOption,
    sites: Annotated[
        str | None, typer.Option(metavar="A,B,...", help="The sites to ask.", show_default="all of the task")
    ] = None,
    by: Annotated[
        str | None,
        typer.Option(metavar="NAME", help="Also describe each group of this column.", show_default=False),
    ] = None,
    label_column: Annotated[
        list[str] | None,
        typer.Option(
            metavar="NAME",
            help="Also write the task's file, TASK.py, which predicts this column. "
            "With --event-column, it has the times, and only --model regression writes a task.",
            show_default=False,
        ),
    ] = None,
    event_column: Annotated[
        str | None,
        typer.Option(
            metavar="NAME",
            help="Show Kaplan-Meier curves. This column says whether a time has ended with the event; "
            "NAME=VALUE names the value that means so.",
            show_default="that of a survival task",
        ),
    ] = None,
    time_step: Annotated[
        float | None,
        typer.Option(metavar="TIME", help="The distance of the curves' times.", show_default="a round one"),
    ] = None,
    save: Annotated[
        Path | None,
        typer.Option(metavar="DIR", help="Save the table and the curves as CSV, JSON and SVG.", show_default=False),
    ] = None,
    learn: Annotated[
        Literal["classes", "numbers", "counts"] | None,
        typer.Option(help="Content of that column.", show_default="classes for words and a few whole numbers"),
    ] = None,
    model: Annotated[
        Literal["trees", "regression", "network"] | None,
        typer.Option(help="The model of that task.", show_default="trees if all sites share sums"),
    ] = None,
    wait: Annotated[
        int, typer.Option(min=1, metavar="SECONDS", help="Time to wait for the answers to each question.")
    ] = limits.SITE_WAIT_SECONDS,
    secure_aggregation: Annotated[
        bool, typer.Option(help="The sites mask their sums, so that only the total can be read.")
    ] = True,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Show counts, means, deviations, quartiles and survival curves of the sites' tables,
    over all sites and without small groups.
    """
    from edgetrain.cli.display.description_table import show_description
    from edgetrain.operating.sites.tasks import choose_task_file, require_one_label

    label = require_one_label(label_column) if label_column else None
    time = None
    if event_column is not None:
        time = label
        if learn or model not in (None, "regression"):
            raise UsageError(
                f"--{'learn' if learn else 'model'} does not suit a time to an event: "
                "expected --model regression for a survival task, or neither for only the curves"
            )
        label = label if model else None
    if label is not None:
        choose_task_file(task)  # refuses a task that exists already, before the sites are asked
    elif learn or model:
        raise UsageError(f"--{'learn' if learn else 'model'} is given without a column: expected --label-column, too")
    operator = deployment.sites
    description = operator.describe(
        task,
        sites,
        by=by,
        label_column=time,
        event_column=event_column,
        time_step=time_step,
        save=save,
        wait=wait,
        secure_aggregation=secure_aggregation,
    )
    if as_json:
        console.emit(description)
    else:
        show_description(description)
    if label is not None:
        file = operator.write_task(task, description, label_column=label, learn=learn, model=model)
        console.note(
            f"Wrote {file}. `edgetrain sites program --task {shlex.quote(str(file))}` builds it, and prints the hash "
            "that the owners approve."
        )


@group.command()
def program(*, task: TaskOption, deployment: "Deployment") -> None:
    """Build a task if it has changed, and print the hash with which owners approve its program."""
    console.result(deployment.sites.program(task))


@group.command()
def suspend(name: Name, *, deployment: "Deployment") -> None:
    """Give a site no work for now. New runs that name it are refused."""
    deployment.sites.suspend(name)
    # Unlike `console.result`, this adds to the advised command the options with which the user chose the deployment.
    console.result_with_advice(f"Site {name} is suspended until `edgetrain sites restore {name}`.")


@group.command()
def restore(name: Name, *, deployment: "Deployment") -> None:
    """Lift a site's suspension."""
    deployment.sites.restore(name)
    console.result(f"Site {name} is not suspended.")


@group.command()
def remove(name: Name, *, deployment: "Deployment") -> None:
    """Revoke a site's key, and cancel its invitations. Runs can no longer use it, and no round waits for it."""
    deployment.sites.remove(name)
    console.result(f"Site {name} is removed.")
