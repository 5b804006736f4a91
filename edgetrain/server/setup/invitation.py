"""Give the owner of an e-mail address an account with the operator role, when a deployment is set up.

Both the stack's custom resource (`deployment/handlers/setup_resources.py`) and `edgetrain setup`
(`operating/setup/finishing.py`) use it, so the same address may be invited many times. Cognito mails the first
password, so that no log or output has it.

An *account* here is a user in the deployment's Cognito user pool, and the role is membership in its group `OPERATORS`.
`idp` is boto3's client for Cognito.
"""

import hashlib
import logging
import re
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any, Final, cast

from botocore.exceptions import ClientError

from edgetrain.aws.accounts import MAILBOX, TEMPORARY_PASSWORD_DAYS, new_password
from edgetrain.aws.invitation_mail import insert_page
from edgetrain.contracts.scopes import OPERATORS
from edgetrain.errors import UsageError, UserExists
from edgetrain.storage.failures import code_of

if TYPE_CHECKING:
    from botocore.model import StructureShape
    from mypy_boto3_cognito_idp import CognitoIdentityProviderClient
    from mypy_boto3_cognito_idp.type_defs import AttributeTypeTypeDef, UserTypeTypeDef

logger = logging.getLogger(__name__)

#: The longest user name that is taken from an address. It leaves room for a suffix within the 64 characters of a name.
MAX_NAME_CHARACTERS: Final = 50
#: The status of a person who has not signed in yet.
INVITED: Final = "FORCE_CHANGE_PASSWORD"


def check_address(address: str) -> None:
    """Raise `UsageError` unless the text is one e-mail address."""
    if not MAILBOX.fullmatch(address):
        raise UsageError(f"the operator's e-mail address is {address!r}: expected one like ada@example.org")


class OperatorInvitation:
    """The invitation of one address to a user pool."""

    def __init__(self, idp: "CognitoIdentityProviderClient", pool_id: str, address: str, web_url: str) -> None:
        """Raises `UsageError` if the address is invalid. The mail links to `web_url`."""
        check_address(address)
        self._idp = idp
        self._pool_id = pool_id
        self._address = address.lower()
        self._web_url = web_url
        #: Whether Cognito has mailed a password. It stays true if a later request fails and `send` is repeated.
        self.is_mailed = False

    def send(self) -> None:
        """Create the account unless the address has one, and add it to the operators.

        An existing account keeps its password. Only an invitation that has expired unused is mailed again, with a new
        temporary password.

        Raises:
            UserExists: other accounts have all names that the address could get.
        """
        try:
            self._put_page_into_mail()
        except ClientError as error:
            if code_of(error) not in ("AccessDeniedException", "InvalidParameterException"):
                raise
            logger.warning("The invitation has no link to the web app, because the user pool refuses it: %s", error)
        person = self._find_person()
        name = self._create_person() if person is None else person["Username"]
        if person is not None and _has_expired(person):
            self._idp.admin_create_user(
                UserPoolId=self._pool_id,
                Username=name,
                MessageAction="RESEND",
                TemporaryPassword=new_password(),
                DesiredDeliveryMediums=["EMAIL"],
            )
            self.is_mailed = True
        self._idp.admin_add_user_to_group(UserPoolId=self._pool_id, Username=name, GroupName=OPERATORS)

    def _put_page_into_mail(self) -> None:
        """Add the web app's address to the pool's template, unless it is there.

        CloudFormation removes it whenever it updates the pool, so this is done for each invitation (docs/adr/0011).
        """
        pool: dict[str, Any] = dict(self._idp.describe_user_pool(UserPoolId=self._pool_id)["UserPool"])
        admin_settings = pool.get("AdminCreateUserConfig", {})
        template = admin_settings.get("InviteMessageTemplate", {})
        before = template.get("EmailMessage", "")
        after = insert_page(before, self._web_url)
        if after == before:
            return
        template["EmailMessage"] = after
        # Cognito reports this former name of the password's validity, but refuses it in an update.
        admin_settings.pop("UnusedAccountValidityDays", None)
        # Tags with this prefix are AWS's own, and cannot be set.
        if tags := pool.get("UserPoolTags"):
            pool["UserPoolTags"] = {key: value for key, value in tags.items() if not key.startswith("aws:")}
        # An update resets every setting that it is not given.
        request = self._idp.meta.service_model.shape_for("UpdateUserPoolRequest")
        settings = {name: pool[name] for name in cast("StructureShape", request).members if name in pool}
        self._idp.update_user_pool(UserPoolId=self._pool_id, **settings)

    def _find_person(self) -> "UserTypeTypeDef | None":
        """Return the account that has this address, or None. An unverified address proves nothing, and is ignored."""
        pages = self._idp.get_paginator("list_users").paginate(
            UserPoolId=self._pool_id, Filter=f'email = "{self._address}"'
        )
        people = (person for page in pages for person in page["Users"])
        return next((person for person in people if self._is_owner(person.get("Attributes", []))), None)

    def _is_owner(self, attributes: "list[AttributeTypeTypeDef]") -> bool:
        """Return whether an account with these attributes has the invited address, and the address is verified."""
        values = {attribute["Name"]: attribute.get("Value", "").lower() for attribute in attributes}
        return values.get("email") == self._address and values.get("email_verified") == "true"

    def _create_person(self) -> str:
        """Create the account, and return its name.

        A name that belongs to someone else is skipped, so that this other person does not become an operator.
        """
        pages = self._idp.get_paginator("list_user_pool_clients").paginate(UserPoolId=self._pool_id)
        # Programs sign in as app clients, whose names count as user names too.
        machine_users = {client["ClientName"] for page in pages for client in page["UserPoolClients"]}
        names = list_names(self._address)
        for name in names:
            if name not in machine_users and self._claim_name(name):
                return name
        raise UserExists(f"other users have the names {' and '.join(names)}: remove one with `edgetrain users remove`")

    def _claim_name(self, name: str) -> bool:
        """Create the account under a name, and return whether that name now belongs to this address."""
        try:
            self._idp.admin_create_user(
                UserPoolId=self._pool_id,
                Username=name,
                UserAttributes=[{"Name": "email", "Value": self._address}, {"Name": "email_verified", "Value": "true"}],
                TemporaryPassword=new_password(),
                DesiredDeliveryMediums=["EMAIL"],
            )
        except ClientError as error:
            if code_of(error) != "UsernameExistsException":
                raise
            # The list of users is eventually consistent, so `_find_person` may have missed an account that an earlier
            # attempt has just created for this address.
            return self._is_owner(self._idp.admin_get_user(UserPoolId=self._pool_id, Username=name)["UserAttributes"])
        self.is_mailed = True
        return True


def list_names(address: str) -> tuple[str, str]:
    """Return the two user names that an address can get, the preferred one first.

    The first is the part before the `@`, and the second adds a hash of the whole address, in case the first is taken.
    The name cannot be the address itself, because the user pool uses addresses as aliases.
    """
    name = re.sub(r"[^a-z0-9._-]", "-", address.partition("@")[0]).lstrip("._-")[:MAX_NAME_CHARACTERS] or "operator"
    return name, f"{name}-{hashlib.sha256(address.encode()).hexdigest()[:6]}"


def _has_expired(person: "UserTypeTypeDef") -> bool:
    """Return whether a person was invited, has never signed in, and no longer can."""
    age = datetime.now(UTC) - person["UserLastModifiedDate"]
    return person["UserStatus"] == INVITED and age >= timedelta(days=TEMPORARY_PASSWORD_DAYS)
