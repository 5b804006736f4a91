"""The results of `edgetrain users` and of the Python API for users, which the commands print with `--json`.

`operating/users/accounts.py` builds them. The API has two kinds of users, both in Cognito. A *person* signs in with a
browser, and has the permissions of their groups: reviewer, admin and operator. A *machine user* is an app client with a
secret, and its permissions are its *scopes*.

The classes' docstrings and the fields' descriptions are published in the JSON Schemas, which `documents/schemas.py`
writes.
"""

from pydantic import Field

from edgetrain.contracts.base import Document
from edgetrain.contracts.changes import ChangesDocument


class PersonDocument(Document):
    """A person who signs in to the web app."""

    name: str
    email: str | None
    status: str = Field(description="Status in Cognito: CONFIRMED, FORCE_CHANGE_PASSWORD, ...")
    enabled: bool
    reviewer: bool = Field(description="True if the person may review feedback (docs/central.md#feedback).")
    admin: bool = Field(description="True if the person may start and stop runs in the web app.")
    operator: bool = Field(description="True if the person may do that, and manage models, devices and sites.")


class MachineDocument(Document):
    """A machine user for a script, which gets its tokens with `edgetrain token NAME`."""

    name: str
    # The id of its app client in Cognito.
    client_id: str
    scopes: tuple[str, ...] = Field(description="detect, predict, contribute, review, runs, release, fleet, admin")
    admitted: bool = Field(
        description=(
            "True if the API accepts its tokens. "
            "After a deployment, `edgetrain users sync` may be needed to restore access."
        )
    )


class UsersDocument(Document):
    """`users list`."""

    people: tuple[PersonDocument, ...]
    machines: tuple[MachineDocument, ...]


class InvitedDocument(Document):
    """`users invite`."""

    name: str
    email: str | None
    password: str | None = Field(
        description="The generated password, which is not stored; null if the password was given."
    )
    web: str = Field(description="URL for signing in.")
    reviewer: bool
    admin: bool
    operator: bool


class ResetDocument(Document):
    """`users reset-password`."""

    name: str
    password: str | None = Field(
        description="The generated password, which is not stored; null if the password was given."
    )
    web: str = Field(description="URL for signing in.")


# A deployment that changes the API's authoriser removes the machine users from the clients that it accepts.
# `edgetrain users sync` adds them again.
class SyncedDocument(Document):
    """`users sync`."""

    admitted: tuple[str, ...] = Field(description="Names of the machine users whose access was restored.")


#: Name of the schema's file -> the document.
USER_DOCUMENTS: dict[str, type[Document]] = {
    "users": UsersDocument,
    "machine": MachineDocument,
    "invited": InvitedDocument,
    "reset": ResetDocument,
    "changes": ChangesDocument,
    "synced": SyncedDocument,
}
