"""`Deployment.users`: people who sign in to the web app, and machine users with tokens for the API.

`Deployment` creates `Users`, which `edgetrain users` calls too. The methods only convert their arguments:
`operating/users/` and `cloud/changes.py` do the work, and are imported on use. People are users of the deployment's
Cognito user pool, and a role is one of its groups. A machine user is an app client of that pool.

`word_for_python` makes the errors for a Python caller name keywords and not the options of commands. The
public docstrings are published in docs/reference/python.md.
"""

from collections.abc import Collection, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Literal

from edgetrain.arguments.calls import word_for_python
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.cloud.session import Session
    from edgetrain.contracts.changes import ChangesDocument
    from edgetrain.documents.users import InvitedDocument, MachineDocument, ResetDocument, UsersDocument
    from edgetrain.operating.users.sign_in import SignIn

Role = Literal["reviewer", "admin", "operator"]


@word_for_python()
class Users:
    """The accounts of the web app and the API (docs/api.md).

    A person can have roles: a `reviewer` reviews feedback, an `admin` starts and stops runs, and an `operator` manages
    runs, models, devices and sites. A machine user has scopes instead.

    Every method raises `NotDeployed` if the API is not deployed.
    """

    def __init__(self, session: "Session") -> None:
        """Create `Deployment.users`. Programs use that attribute, and do not call this.

        Args:
            session: The connection to the deployment.
        """
        self._session = session

    def add(self, name: str, scopes: str | Sequence[str] = "detect") -> "MachineDocument":
        """Add a machine user for a script, which gets its tokens from `token`.

        Args:
            name: Letters, digits, dots, hyphens and underscores.
            scopes: Its permissions, as a list or separated by commas: detect, predict, contribute, review, runs,
                release, fleet, admin.

        Raises:
            UsageError: The name is invalid, or a scope is unknown.
            UserExists: The name is taken.
        """
        from edgetrain.operating.users.accounts import add_machine

        return add_machine(self._sign_in, name, _names(scopes))

    def token(self, name: str) -> str:
        """Return a new bearer token of a machine user, with all its scopes. It is valid for one hour.

        Args:
            name: The machine user's name.

        Raises:
            UserNotFound: No user has this name.
            UsageError: The name belongs to a person.
        """
        from edgetrain.operating.users.tokens import fetch_token

        return fetch_token(self._session.connection, name)

    def invite(
        self, name: str, *, email: str | None = None, password: str | None = None, roles: Role | Collection[Role] = ()
    ) -> "InvitedDocument":
        """Create a person's account.

        No mail is sent. The result has the `web` app's URL, and the `password` if it was generated.

        Args:
            name: Letters, digits, dots, hyphens and underscores.
            email: An address with which the person can sign in, too.
            password: Default: a generated one, which is not stored.
            roles: Any of `reviewer`, `admin` and `operator`.

        Raises:
            UsageError: The name, the address, the password or a role is invalid.
            UserExists: The name or the address is taken.
        """
        from edgetrain.operating.users.accounts import invite

        groups = [_get_role_group(role) for role in _names(roles)]
        return invite(self._sign_in, name, email=email, password=password, groups=groups)

    def reset_password(self, name: str, *, password: str | None = None) -> "ResetDocument":
        """Give a person a new password, and end their sessions within five minutes.

        No mail is sent, so the account needs no address. The result has the `password` if it was generated.

        Args:
            name: The person's name or e-mail address.
            password: Default: a generated one, which is not stored.

        Raises:
            UserNotFound: No user has this name.
            UsageError: The password is invalid, or the name belongs to a machine user.
        """
        from edgetrain.operating.users.accounts import reset_password

        return reset_password(self._sign_in, name, password)

    def set_role(self, name: str, role: Role, *, enabled: bool = True) -> None:
        """Give a person a role, or take it away. That takes effect at the next sign-in.

        Args:
            name: The person's name.
            role: `reviewer`, `admin` or `operator`.
            enabled: False takes the role away.

        Raises:
            UserNotFound: No user has this name.
            UsageError: The role is unknown, or the name belongs to a machine user.
        """
        from edgetrain.operating.users.accounts import change_group

        group = _get_role_group(role)
        change_group(self._sign_in, name, group, wanted=enabled)

    def list(self) -> "UsersDocument":
        """Return the `people` with their roles, and the `machines` with their scopes."""
        from edgetrain.operating.users.accounts import list_users

        return list_users(self._sign_in)

    def remove(self, name: str) -> None:
        """Remove a person or a machine user. A person who is signed in keeps access for up to five minutes.

        Args:
            name: The name of the person or of the machine user.

        Raises:
            UserNotFound: No user has this name.
        """
        from edgetrain.operating.users.accounts import remove

        remove(self._sign_in, name)

    def changes(self, last: int | None = None) -> "ChangesDocument":
        """Return who has changed what, newest first. Each change has a `sentence`.

        Args:
            last: The number of changes to return. Default: all.

        Raises:
            UsageError: `last` is not a positive whole number.
        """
        from edgetrain.cloud.changes import read_changes
        from edgetrain.server.state.changes import ChangeStore
        from edgetrain.storage.rows import TableRows

        session = self._session
        # The changes are rows of the state table, which the stack's outputs call the ledger table.
        rows = TableRows(session.connection.client("dynamodb"), session.federation.outputs.ledger_table)
        return read_changes(ChangeStore(rows), last)

    def sync(self) -> Sequence[str]:
        """Restore the access of machine users after a deployment has reset the API's authoriser.

        Returns the names of these users.
        """
        from edgetrain.operating.users.accounts import sync

        return sync(self._sign_in)

    @cached_property
    def _sign_in(self) -> "SignIn":
        """The access to the user pool and to the API's authoriser, which is connected at its first use."""
        from edgetrain.operating.users.sign_in import connect_sign_in

        return connect_sign_in(self._session.connection)


def _names(given: str | Collection[str]) -> tuple[str, ...]:
    """Return the names in a list, or in a text with commas."""
    return tuple(filter(None, map(str.strip, given.split(",")))) if isinstance(given, str) else tuple(given)


def _get_role_group(role: str) -> str:
    """Return the user pool's group of a role."""
    from edgetrain.contracts.feedback import REVIEWERS
    from edgetrain.contracts.run_input import ADMINS
    from edgetrain.contracts.scopes import OPERATORS

    groups = {"reviewer": REVIEWERS, "admin": ADMINS, "operator": OPERATORS}
    if role not in groups:
        raise UsageError(f"the role is {role!r}: expected one of {', '.join(groups)}")
    return groups[role]
