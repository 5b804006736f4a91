"""`edgetrain users`: manage the accounts of people and of machine users.

People sign in to the web app, and have *roles*. Machine users are for scripts: they get API tokens with *scopes*.

The group (`cli/groups.py`) fills in two parameters of each command: `deployment` is the Python API for the chosen
cloud, and `as_json` is the option `--json`. A command's docstring is its help text.
"""

import sys
from typing import TYPE_CHECKING, Annotated, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.groups import new_group
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.documents.users import InvitedDocument, PersonDocument, ResetDocument
    from edgetrain.sdk.deployment import Deployment
    from edgetrain.sdk.users.public import Role

group = new_group("Manage accounts: people who sign in to the web app, and machine users with API tokens for scripts.")

#: Cognito's limit.
MAX_PASSWORD_CHARACTERS: Final = 256

Name = Annotated[str, typer.Argument(metavar="NAME", help="Name of the user.", show_default=False)]
PasswordStdin = Annotated[
    bool, typer.Option("--password-stdin", help="Read the password from standard input instead of generating one.")
]


@group.command()
def add(
    name: Name,
    *,
    scopes: Annotated[
        str,
        typer.Option(
            help=(
                "Permissions, separated by commas: detect, predict, contribute, review, runs, release, fleet, "
                "or admin, which unlike the role of that name allows everything."
            )
        ),
    ] = "detect",
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Add a machine user for a script, which gets its API tokens from `edgetrain token NAME`."""
    machine = deployment.users.add(name, scopes)
    if as_json:
        console.emit(machine)
        return
    console.result_with_advice(
        f"Added machine user {name} with scopes {', '.join(machine.scopes)}. To get a token: `edgetrain token {name}`"
    )


@group.command()
def invite(
    name: Name,
    *,
    email: Annotated[
        str | None,
        typer.Option(help="E-mail address as an alternative sign-in name. No mail is sent.", show_default=False),
    ] = None,
    password_stdin: PasswordStdin = False,
    reviewer: Annotated[bool, typer.Option("--reviewer", help="Also allow reviewing feedback.")] = False,
    admin: Annotated[
        bool, typer.Option("--admin", help="Also allow starting and stopping runs; less than --operator.")
    ] = False,
    operator: Annotated[
        bool, typer.Option("--operator", help="Also allow changing runs, models, devices and sites; includes --admin.")
    ] = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Create a web app account for a person. The generated password is printed only once."""
    password = _read_password() if password_stdin else None
    wanted: dict[Role, bool] = {"reviewer": reviewer, "admin": admin, "operator": operator}
    roles = [role for role, is_wanted in wanted.items() if is_wanted]
    invited = deployment.users.invite(name, email=email, password=password, roles=roles)
    _show_access(invited, as_json=as_json)


@group.command("reset-password")
def reset_password(
    name: Name, *, password_stdin: PasswordStdin = False, deployment: "Deployment", as_json: bool
) -> None:
    """Give a person a new password, and end their sessions within five minutes.

    The generated password is printed only once. No mail is sent, so the account needs no e-mail address.
    """
    password = _read_password() if password_stdin else None
    _show_access(deployment.users.reset_password(name, password=password), as_json=as_json)


@group.command()
def reviewer(
    name: Name,
    *,
    stop: Annotated[bool, typer.Option("--stop", help="Remove the reviewer role.")] = False,
    deployment: "Deployment",
) -> None:
    """Give a person the reviewer role, to review feedback in the web app. It takes effect at the next sign-in."""
    _change_role(deployment, name, "reviewer", "a reviewer", wanted=not stop)


@group.command()
def admin(
    name: Name,
    *,
    stop: Annotated[bool, typer.Option("--stop", help="Remove the administrator role.")] = False,
    deployment: "Deployment",
) -> None:
    """Let a person change only runs in the web app: start, stop and resume them. This role may do less than `operator`.

    An administrator also sees the runs' reports, with the names of clients and sites, but cannot change models,
    devices or sites. The role is not the scope `admin` of machine users, which allows everything.
    It takes effect at the next sign-in.
    """
    _change_role(deployment, name, "admin", "an administrator", wanted=not stop)


@group.command()
def operator(
    name: Name,
    *,
    stop: Annotated[bool, typer.Option("--stop", help="Remove the operator role.")] = False,
    deployment: "Deployment",
) -> None:
    """Let a person change runs, models, devices and sites in the web app. This role includes `admin`.

    An operator also promotes models, rolls them out and back, and admits, suspends and removes devices and sites.
    Reviewing feedback needs the role `reviewer`. A role takes effect at the next sign-in.
    """
    _change_role(deployment, name, "operator", "an operator", wanted=not stop)


@group.command("list")
def list_(*, deployment: "Deployment", as_json: bool) -> None:
    """List people and machine users, with the state of their access."""
    users = deployment.users.list()
    if as_json:
        console.emit(users)
        return
    if not users.people and not users.machines:
        console.note(
            "There are no users yet: add a person with `edgetrain users invite NAME`, "
            "a script with `edgetrain users add NAME`."
        )
        return
    people = [
        (person.name, _kind(person), person.email, person.status if person.enabled else "disabled")
        for person in users.people
    ]
    # A machine user is `admitted` if the API's authoriser accepts its tokens. A deployment can reset that.
    machines = [
        (machine.name, "machine", ", ".join(machine.scopes), "active" if machine.admitted else "rejected by the API")
        for machine in users.machines
    ]
    console.table(("name", "kind", "e-mail or scopes", "state"), [*people, *machines])
    if any(not machine.admitted for machine in users.machines):
        console.note("A deployment has reset the API's authoriser: restore access with `edgetrain users sync`.")


@group.command()
def changes(
    *,
    last: Annotated[int, typer.Option(min=0, help="Number of changes; 0 shows all.")] = 30,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Show who has changed or downloaded what, and what the deployment has done by itself, newest first."""
    record = deployment.users.changes(last or None)
    if as_json:
        console.emit(record)
        return
    if not record.changes:
        console.note("Nothing has been changed yet.")
        return
    has_scripts = any(change.kind == "script" for change in record.changes)
    # The record names a script by its client id, which is replaced by the machine user's name if that still exists.
    scripts = {machine.client_id: machine.name for machine in deployment.users.list().machines} if has_scripts else {}
    rows = [
        (
            # `at` is in ISO 8601, and is cut after the seconds.
            change.at[:19].replace("T", " "),
            f"{scripts.get(change.who, change.who)} ({change.kind})",
            change.sentence,
        )
        for change in record.changes
    ]
    console.table(("time (UTC)", "who", "what"), rows)
    if record.next is not None:
        console.note("There are earlier changes: `--last 0` shows all.")


@group.command()
def remove(name: Name, *, deployment: "Deployment") -> None:
    """Remove a person or a machine user. A person who is signed in keeps access for up to five minutes."""
    deployment.users.remove(name)
    console.result(f"{name} is removed.")


@group.command()
def sync(*, deployment: "Deployment", as_json: bool) -> None:
    """Restore access of machine users after a deployment has reset the API's authoriser."""
    from edgetrain.documents.users import SyncedDocument

    names = tuple(deployment.users.sync())
    if as_json:
        console.emit(SyncedDocument(admitted=names))
    elif names:
        console.result(f"access restored: {', '.join(names)}")
    else:
        console.note("All machine users have access already.")


def _show_access(account: "InvitedDocument | ResetDocument", *, as_json: bool) -> None:
    """Print where a person signs in, and the password if it was generated."""
    if as_json:
        console.emit(account)
    elif account.password is None:
        console.result(f"{account.name} can sign in at {account.web}/")
    else:
        console.result(f"{account.name} can sign in at {account.web}/ with the password {account.password}")


def _kind(person: "PersonDocument") -> str:
    """Return a person's roles, or `person` if there are none."""
    roles = {"reviewer": person.reviewer, "admin": person.admin, "operator": person.operator}
    return ", ".join(role for role, has_it in roles.items() if has_it) or "person"


def _read_password() -> str:
    """Read the password from the first line of standard input.

    Raises:
        UsageError: the line is empty or too long.
    """
    # One character more than the limit is read, which shows whether the line is too long.
    password = sys.stdin.readline(MAX_PASSWORD_CHARACTERS + 1).rstrip("\r\n")
    if len(password) > MAX_PASSWORD_CHARACTERS:
        raise UsageError(
            f"the first line of standard input has more than {MAX_PASSWORD_CHARACTERS} characters: "
            "expected the password"
        )
    if not password:
        raise UsageError("the first line of standard input is empty: expected the password")
    return password


def _change_role(deployment: "Deployment", name: str, role: "Role", title: str, *, wanted: bool) -> None:
    """Give a person a role or take it away, and print the result."""
    deployment.users.set_role(name, role, enabled=wanted)
    if wanted:
        console.result(f"{name} is {title}, from the next sign-in on.")
    else:
        console.result(f"{name} is no longer {title}. An open page loses the role within five minutes.")
