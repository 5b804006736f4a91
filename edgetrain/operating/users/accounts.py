"""Manages users of the API: people, who sign in with a browser, and machine users, which have a secret.

A machine user is an app client of the user pool. The API accepts its tokens if the audience of the API's authoriser
contains its id. The template contains only the web app's id, so a deployment that changes the authoriser removes the
others. `list_users` shows machine users without access, and `sync` restores it.

`SignIn` is the access to the deployment's Cognito user pool, and `idp` its boto3 client. `admit` adds clients to the
audience, and `dismiss` removes one. A machine user's permissions are its *scopes*, and a person's are its groups.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from botocore.exceptions import ClientError

from edgetrain.aws.accounts import EMAIL, new_password
from edgetrain.contracts.feedback import REVIEWERS
from edgetrain.contracts.run_input import ADMINS
from edgetrain.contracts.scopes import OPERATORS, written
from edgetrain.documents.users import InvitedDocument, MachineDocument, PersonDocument, ResetDocument, UsersDocument
from edgetrain.errors import NotDeployed, UsageError, UserExists, UserNotFound
from edgetrain.operating.users.sign_in import MACHINE_FLOW, Machine, SignIn
from edgetrain.storage.failures import code_of

if TYPE_CHECKING:
    from mypy_boto3_cognito_idp.type_defs import UserTypeTypeDef

#: Names cannot contain `@`, because people can also sign in with their e-mail address.
NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
#: Cognito's errors for an invalid password, and for a name or an address that is taken.
BAD_PASSWORD: Final = frozenset({"InvalidPasswordException", "InvalidParameterException"})
TAKEN: Final = frozenset({"UsernameExistsException", "AliasExistsException"})
#: Cognito's error for a missing group.
NO_GROUP: Final = "ResourceNotFoundException"


def add_machine(sign_in: SignIn, name: str, scopes: Sequence[str]) -> MachineDocument:
    """Create a machine user and let the API accept its tokens. After a failure, the user is removed.

    Raises:
        UsageError: the name is invalid, or a scope is unknown.
        UserExists: the name is taken.
    """
    check_name(name)
    known = sign_in.scopes()
    if not scopes or (unknown := sorted(set(scopes) - set(known))):
        problem = f"unknown scopes {', '.join(unknown)}" if scopes else "no scopes are given"
        raise UsageError(f"{problem}: expected one or more of {', '.join(known)}, separated by commas")
    _check_free(sign_in, name)
    client = sign_in.idp.create_user_pool_client(
        UserPoolId=sign_in.pool_id,
        ClientName=name,
        GenerateSecret=True,
        AllowedOAuthFlows=[MACHINE_FLOW],
        AllowedOAuthFlowsUserPoolClient=True,
        # `written` adds the resource server's prefix, as in `edgetrain/detect`.
        AllowedOAuthScopes=[written(scope) for scope in dict.fromkeys(scopes)],
        # Cognito's default would also let users sign in through this client, with their passwords.
        ExplicitAuthFlows=["ALLOW_REFRESH_TOKEN_AUTH"],
        SupportedIdentityProviders=["COGNITO"],
        EnableTokenRevocation=True,
        PreventUserExistenceErrors="ENABLED",
    )["UserPoolClient"]
    try:
        sign_in.admit(client["ClientId"])
    except BaseException:
        with suppress(ClientError):
            sign_in.idp.delete_user_pool_client(UserPoolId=sign_in.pool_id, ClientId=client["ClientId"])
        raise
    return MachineDocument(name=name, client_id=client["ClientId"], scopes=tuple(dict.fromkeys(scopes)), admitted=True)


def invite(
    sign_in: SignIn, name: str, *, email: str | None = None, password: str | None = None, groups: Collection[str] = ()
) -> InvitedDocument:
    """Create a person's account with a permanent password, by default a generated one. No mail is sent.

    The person joins the `groups`, which are any of `REVIEWERS`, `ADMINS` and `OPERATORS`. The result has the password
    only if it was generated.

    Raises:
        UsageError: the name, the address or the password is invalid.
        UserExists: the name or the address is taken.
    """
    check_person(sign_in, name)
    if email is not None and not EMAIL.fullmatch(email):
        raise UsageError(f"the e-mail address is {email!r}: expected one like ann@example.org")
    # Cognito accepts an address as a sign-in name only if it is marked as verified.
    attributes = {} if email is None else {"email": email, "email_verified": "true"}
    try:
        sign_in.idp.admin_create_user(
            UserPoolId=sign_in.pool_id,
            Username=name,
            MessageAction="SUPPRESS",
            UserAttributes=[{"Name": attribute, "Value": value} for attribute, value in attributes.items()],
        )
    except ClientError as error:
        if code_of(error) not in TAKEN:
            raise
        if code_of(error) == "AliasExistsException":
            raise UserExists(f"another user has the address {email} (`edgetrain users list`)") from error
        raise _make_name_taken_error(name) from error
    chosen = new_password() if password is None else password
    # An account without its password or its groups would only block the name, so any failure deletes it again.
    try:
        sign_in.idp.admin_set_user_password(UserPoolId=sign_in.pool_id, Username=name, Password=chosen, Permanent=True)
        for group in groups:
            change_group(sign_in, name, group)
    except BaseException as error:
        with suppress(ClientError):
            sign_in.idp.admin_delete_user(UserPoolId=sign_in.pool_id, Username=name)
        if isinstance(error, ClientError) and code_of(error) in BAD_PASSWORD:
            reason = _read_reason(error)
            raise UsageError(f"the password was rejected, and no account was created for {name}: {reason}") from error
        raise
    return InvitedDocument(
        name=name,
        email=email,
        password=None if password is not None else chosen,
        web=sign_in.web_url,
        reviewer=REVIEWERS in groups,
        admin=ADMINS in groups,
        operator=OPERATORS in groups,
    )


def reset_password(sign_in: SignIn, name: str, password: str | None = None) -> ResetDocument:
    """Give a person another permanent password, by default a generated one, and revoke their tokens. No mail is sent.

    Raises:
        UserNotFound: there is no user of this name.
        UsageError: the password is invalid, or the name belongs to a machine user.
    """
    if not EMAIL.fullmatch(name):
        check_name(name)
    if sign_in.find_machine(name) is not None:
        raise UsageError(f"{name!r} is a machine user, which has no password: for a new secret, remove and add it")
    chosen = new_password() if password is None else password
    try:
        sign_in.idp.admin_set_user_password(UserPoolId=sign_in.pool_id, Username=name, Password=chosen, Permanent=True)
    except ClientError as error:
        if code_of(error) == "UserNotFoundException":
            raise not_found(name) from error
        if code_of(error) not in BAD_PASSWORD:
            raise
        raise UsageError(f"the password was rejected, and {name} keeps the old one: {_read_reason(error)}") from error
    # This comes second, so that the old password cannot begin another session in between.
    sign_in.idp.admin_user_global_sign_out(UserPoolId=sign_in.pool_id, Username=name)
    return ResetDocument(name=name, password=chosen if password is None else None, web=sign_in.web_url)


def _read_reason(error: ClientError) -> str:
    return error.response["Error"].get("Message", "").rstrip(".")


def check_person(sign_in: SignIn, name: str) -> None:
    """Check that a person has this name, or can get it.

    Raises:
        UsageError: the name is invalid.
        UserExists: it belongs to a machine user.
    """
    check_name(name)
    if sign_in.find_machine(name) is not None:
        raise _make_name_taken_error(name)


def change_group(sign_in: SignIn, name: str, group: str, *, wanted: bool = True) -> None:
    """Add a person to REVIEWERS, ADMINS or OPERATORS, or remove them.

    It takes effect with their next token, within five minutes.

    Raises:
        UserNotFound: there is no user of this name.
        UsageError: the name belongs to a machine user, which needs a scope instead.
        NotDeployed: the user pool lacks the group.
    """
    if sign_in.find_machine(name) is not None:
        # These scopes give a machine user the permissions of the group.
        scope = {REVIEWERS: "review", OPERATORS: "runs,release,fleet"}.get(group, "admin")
        raise UsageError(
            f"{name!r} is a machine user: "
            f"create one with the same permission with `edgetrain users add NAME --scopes {scope}`"
        )
    change = sign_in.idp.admin_add_user_to_group if wanted else sign_in.idp.admin_remove_user_from_group
    try:
        change(UserPoolId=sign_in.pool_id, Username=name, GroupName=group)
    except ClientError as error:
        if code_of(error) == NO_GROUP:
            raise NotDeployed(
                f"the user pool has no group {group}",
                remedy="deploy this version with `edgetrain up` or `edgetrain deploy`",
            ) from error
        if code_of(error) != "UserNotFoundException":
            raise
        raise not_found(name) from error


def list_users(sign_in: SignIn) -> UsersDocument:
    """List all people and machine users."""
    audience = sign_in.audience()
    pages = sign_in.idp.get_paginator("list_users").paginate(UserPoolId=sign_in.pool_id)
    members = {group: _members(sign_in, group) for group in (REVIEWERS, ADMINS, OPERATORS)}
    people = [_person(user, members) for page in pages for user in page["Users"]]
    return UsersDocument(
        people=tuple(sorted(people, key=lambda person: person.name)),
        machines=tuple(
            MachineDocument(
                name=machine.name,
                client_id=machine.client_id,
                scopes=machine.scopes,
                admitted=machine.client_id in audience,
            )
            for machine in sign_in.machines()
        ),
    )


def operators_without_second_factor(sign_in: SignIn) -> list[str]:
    """Return the names of the operators who can sign in with only a password.

    This takes one request for each operator, because Cognito lists factors only for one user at a time.
    """
    # `ON` means that the pool requires a second factor of everyone.
    if sign_in.idp.get_user_pool_mfa_config(UserPoolId=sign_in.pool_id).get("MfaConfiguration") == "ON":
        return []
    people = (
        sign_in.idp.admin_get_user(UserPoolId=sign_in.pool_id, Username=name) for name in _members(sign_in, OPERATORS)
    )
    return sorted(person["Username"] for person in people if person["Enabled"] and not person.get("UserMFASettingList"))


def remove(sign_in: SignIn, name: str) -> None:
    """Delete a machine user or a person.

    The API rejects a machine user's tokens at once. A person's access tokens remain valid until they expire,
    for up to five minutes.

    Raises:
        UserNotFound: there is no user of this name.
        UsageError: both a person and a machine user have this name, which this program never creates.
    """
    machine = sign_in.find_machine(name)
    person = has_person(sign_in, name)
    if machine is not None and person:
        raise UsageError(
            f"both a person and a machine user are named {name!r}: "
            "remove one of them with the AWS console or the `aws` command"
        )
    if machine is not None:
        # In this order, the command can be repeated if the second request fails.
        sign_in.dismiss(machine.client_id)
        sign_in.idp.delete_user_pool_client(UserPoolId=sign_in.pool_id, ClientId=machine.client_id)
    elif person:
        sign_in.idp.admin_delete_user(UserPoolId=sign_in.pool_id, Username=name)
    else:
        raise not_found(name)


def sync(sign_in: SignIn) -> tuple[str, ...]:
    """Let the API accept the machine users that a deployment has removed from its audience. Return their names."""
    audience = sign_in.audience()
    lost = [machine for machine in sign_in.machines() if machine.client_id not in audience]
    sign_in.admit(*(machine.client_id for machine in lost))
    return tuple(machine.name for machine in lost)


def require_machine(sign_in: SignIn, name: str) -> Machine:
    """Return the machine user of this name.

    Raises:
        UserNotFound: there is no user of this name.
        UsageError: the name belongs to a person.
    """
    machine = sign_in.find_machine(name)
    if machine is not None:
        return machine
    if NAME.fullmatch(name) and has_person(sign_in, name):
        raise UsageError(
            f"{name!r} is a person, who signs in at {sign_in.web_url}/: only machine users have tokens for scripts"
        )
    raise not_found(name)


def has_person(sign_in: SignIn, name: str) -> bool:
    """Return True if there is a person of this name."""
    try:
        sign_in.idp.admin_get_user(UserPoolId=sign_in.pool_id, Username=name)
    except ClientError as error:
        if code_of(error) != "UserNotFoundException":
            raise
        return False
    return True


def not_found(name: str) -> UserNotFound:
    """Return the error for an unknown user name."""
    return UserNotFound(f"no user is named {name!r}: `edgetrain users list` lists all users")


def check_name(name: str) -> None:
    """Raise `UsageError` if no user can have this name."""
    if not NAME.fullmatch(name):
        raise UsageError(
            f"the name is {name!r}: expected 1 to 64 letters, digits, dots, hyphens and underscores, "
            "starting with a letter or digit"
        )


def _check_free(sign_in: SignIn, name: str) -> None:
    """Raise `UserExists` if a person or a machine user has this name. Cognito allows equal names of app clients."""
    if sign_in.find_machine(name) is not None or has_person(sign_in, name):
        raise _make_name_taken_error(name)


def _make_name_taken_error(name: str) -> UserExists:
    return UserExists(
        f"user {name} exists already: choose another name, or remove the user with `edgetrain users remove {name}`"
    )


def _members(sign_in: SignIn, group: str) -> set[str]:
    """Return the names of the people in a group; none if the user pool lacks the group."""
    pages = sign_in.idp.get_paginator("list_users_in_group").paginate(UserPoolId=sign_in.pool_id, GroupName=group)
    try:
        return {user["Username"] for page in pages for user in page["Users"]}
    except ClientError as error:
        if code_of(error) != NO_GROUP:
            raise
        return set()


def _person(user: "UserTypeTypeDef", members: Mapping[str, Collection[str]]) -> PersonDocument:
    """Convert a user of Cognito. `members` has the names of each group's people."""
    attributes = {attribute["Name"]: attribute.get("Value", "") for attribute in user.get("Attributes", [])}
    return PersonDocument(
        name=user["Username"],
        email=attributes.get("email"),
        status=user["UserStatus"],
        enabled=user["Enabled"],
        reviewer=user["Username"] in members[REVIEWERS],
        admin=user["Username"] in members[ADMINS],
        operator=user["Username"] in members[OPERATORS],
    )
