"""STS: sessions of roles, with the tags and policies that moto ignores.

https://docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRole.html.
IAM has checked a request's permissions before it arrives here, and has stored the caller in its environment under
`AUTHORISED`. A *transitive* tag is passed on when a role's session assumes another role, which is called *chaining*.
"""

import re
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any, Final

from localcloud.iam import refusals
from localcloud.iam.acting import AUTHORISED, Caller
from localcloud.iam.authoriser import session_principal
from localcloud.iam.credentials import claim_of
from localcloud.iam.identities import Identities, Role
from localcloud.iam.operations import form_of
from localcloud.iam.policies import Policy, PolicyMalformed
from localcloud.iam.sessions import Session, Sessions
from localcloud.iam.sts_needs import listed, tags_of
from localcloud.moto_internals import ServiceException, get_serializer_class, get_service_model
from localcloud.place import ACCOUNT
from localcloud.wsgi import Application, Reply, Request, call

XML: Final = "text/xml"
NAME: Final = re.compile(r"[\w+=,.@-]{2,64}", re.ASCII)
TAG_KEY: Final = re.compile(r"[\w\s.:/=+\-@]{1,128}")
TAG_VALUE: Final = re.compile(r"[\w\s.:/=+\-@]{0,256}")
MAX_TAGS: Final = 50
MAX_POLICY_CHARACTERS: Final = 2048
MAX_POLICIES: Final = 10
#: The limits on the duration of a role's session. A user's session may last up to `MAX_USER_SECONDS`.
MIN_SECONDS: Final = 900
MAX_SECONDS: Final = 43_200
#: Maximum duration of a session in seconds when one role assumes another.
CHAINED_SECONDS: Final = 3600
MAX_USER_SECONDS: Final = 129_600
#: Operations for which moto would issue credentials to anyone.
NOT_HERE: Final = ("AssumeRoleWithWebIdentity", "AssumeRoleWithSAML", "GetFederationToken", "AssumeRoot")


class StsError(ServiceException):  # type: ignore[misc] # moto is untyped
    """An error of STS's API, with AWS's message."""


class Denied(Exception):
    """AccessDenied, an error that all services share."""


class StsApi:
    """Answers requests to STS."""

    def __init__(self, moto: Application, identities: Identities, sessions: Sessions) -> None:
        self._moto = moto
        self._identities = identities
        self._sessions = sessions
        self._operations: dict[str, Callable[[Caller, Request, Mapping[str, str]], dict[str, Any]]] = {
            "AssumeRole": self._assume_role,
            "GetCallerIdentity": self._caller_identity,
            "GetSessionToken": self._session_token,
        }

    def answer(self, request: Request) -> Reply:
        """Answer the operations that are implemented here, refuse those in `NOT_HERE`, and pass others to moto."""
        form = form_of(request)
        action = form.get("Action", "")
        model = get_service_model("sts")
        if action not in self._operations and action not in NOT_HERE:
            return call(self._moto, request.environ)
        operation_model = model.operation_model(action)
        try:
            if action in NOT_HERE:
                raise Denied(f"{action} is refused: the embedded cloud has no identity providers")
            result: Any = self._operations[action](request.environ[AUTHORISED].caller, request, form)
        except Denied as error:
            return refusals.reply("sts", request, refusals.access_denied(str(error)))
        except StsError as error:
            # moto's serializer also takes an error, and writes it with its status code.
            result = error
        answer = get_serializer_class("sts", "query")(operation_model).serialize(result)
        return Reply.of(int(answer["status_code"]), str(answer["body"]).encode(), XML)

    # --- operations

    def _assume_role(self, caller: Caller, request: Request, form: Mapping[str, str]) -> dict[str, Any]:
        role = self._identities.role(form.get("RoleArn", ""))
        if role is None:  # it was deleted after the permission check
            raise Denied(f"the role {form.get('RoleArn')} is gone")
        name = form.get("RoleSessionName", "")
        if NAME.fullmatch(name) is None:
            raise _invalid(name, "roleSessionName", "Member must satisfy regular expression pattern: [\\w+=,.@-]{2,64}")
        calling_session = self._session_of(request)
        tags, transitive = _tags(form, calling_session)
        session = self._sessions.create(
            session_principal(role, name, tags),
            _seconds(form, role, is_chained=bool(caller.principal.role_arn)),
            tags=tags,
            transitive=transitive,
            policies=self._policies(form),
        )
        identity = {"AssumedRoleId": session.principal.user_id, "Arn": session.principal.arn}
        # On AWS, PackedPolicySize is the used percentage of the room for policies and tags. Here it is a constant.
        return {"Credentials": _credentials(session), "AssumedRoleUser": identity, "PackedPolicySize": 6}

    def _caller_identity(self, caller: Caller, _: Request, __: Mapping[str, str]) -> dict[str, Any]:
        who = caller.principal
        return {"UserId": who.user_id, "Account": ACCOUNT, "Arn": who.arn}

    def _session_token(self, caller: Caller, _: Request, form: Mapping[str, str]) -> dict[str, Any]:
        if caller.principal.role_arn:
            raise Denied("Cannot call GetSessionToken with session credentials")
        # AWS's default for a user's session is 12 hours, which is also the maximum for a role's.
        seconds = _between(form, MAX_SECONDS, MAX_USER_SECONDS)
        return {"Credentials": _credentials(self._sessions.create(caller.principal, seconds))}

    def _session_of(self, request: Request) -> Session | None:
        """Return the session whose credentials have signed the request, or None if they are not temporary."""
        return self._sessions.find(claim_of(request).access_key)

    def _policies(self, form: Mapping[str, str]) -> tuple[Policy, ...]:
        """Return the session policies: an inline document and managed policies, whose permissions are combined.

        The result has one policy with all their statements, or is empty if the request does not restrict the session.
        """
        arns = []
        index = 1
        while (arn := form.get(f"PolicyArns.member.{index}.arn")) is not None:
            arns.append(arn)
            index += 1
        document = form.get("Policy")
        if len(arns) > MAX_POLICIES or len(document or "") > MAX_POLICY_CHARACTERS:
            raise StsError(
                "PackedPolicyTooLarge",
                f"a session takes {MAX_POLICIES} policies and a document of {MAX_POLICY_CHARACTERS} characters",
            )
        if not arns and document is None:
            return ()
        try:
            inline = () if document is None else Policy.parse(document, "Session").statements
        except PolicyMalformed as error:
            raise StsError("MalformedPolicyDocument", str(error)) from error
        managed = [statement for arn in arns for statement in self._identities.managed(arn).statements]
        return (Policy([*inline, *managed]),)


def _tags(form: Mapping[str, str], calling_session: Session | None) -> tuple[dict[str, str], frozenset[str]]:
    """Return the new session's tags, and the transitive ones among them. Inherited tags are always transitive."""
    tags = tags_of(form)
    keys = [form[name] for name in form if re.fullmatch(r"Tags\.member\.\d+\.Key", name)]
    if len(keys) > MAX_TAGS:
        raise _invalid(str(len(keys)), "tags", f"Member must have length less than or equal to {MAX_TAGS}")
    if len({key.lower() for key in keys}) != len(keys):
        raise StsError(
            "InvalidParameterValue",
            "Duplicate tag keys found. Please note that Tag keys are case insensitive.",
        )
    for key, value in tags.items():
        if TAG_KEY.fullmatch(key) is None or TAG_VALUE.fullmatch(value) is None or key.lower().startswith("aws:"):
            raise _invalid(f"{key}={value}", "tags", "Member must be a tag's key and value")
    inherited = (
        {} if calling_session is None else {key: calling_session.tags[key] for key in calling_session.transitive}
    )
    taken = {key.lower() for key in inherited}
    for key in tags:
        if key.lower() in taken:
            raise StsError(
                "InvalidParameterValue",
                "One of the specified transitive tag keys can't be set because it conflicts with a transitive tag key "
                "from the calling session.",
            )
    transitive = listed(form, "TransitiveTagKeys")
    if missing := [key for key in transitive if key not in tags]:
        raise StsError(
            "InvalidParameterValue",
            f"The specified transitive tag key {missing[0]} must be included in the requested tags.",
        )
    return {**inherited, **tags}, frozenset({*inherited, *transitive})


def _seconds(form: Mapping[str, str], role: Role, *, is_chained: bool) -> int:
    """Return the duration of a role's session: by default one hour. Raise `StsError` if it is not allowed."""
    seconds = _between(form, min(3600, role.max_session_seconds), MAX_SECONDS)
    if is_chained and seconds > CHAINED_SECONDS:
        raise StsError(
            "ValidationError",
            "The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining",
        )
    if seconds > role.max_session_seconds:
        raise StsError(
            "ValidationError", "The requested DurationSeconds exceeds the MaxSessionDuration set for this role."
        )
    return seconds


def _between(form: Mapping[str, str], default: int, longest: int) -> int:
    """Return the request's DurationSeconds or `default`. Raise `StsError` outside `MIN_SECONDS` to `longest`."""
    written = form.get("DurationSeconds", str(default))
    if not written.isdecimal() or not MIN_SECONDS <= int(written) <= longest:
        raise _invalid(written, "durationSeconds", f"Member must have value between {MIN_SECONDS} and {longest}")
    return int(written)


def _invalid(value: str, member: str, constraint: str) -> StsError:
    return StsError(
        "ValidationError",
        f"1 validation error detected: Value '{value}' at '{member}' failed to satisfy constraint: {constraint}",
    )


def _credentials(session: Session) -> dict[str, Any]:
    return {
        "AccessKeyId": session.access_key,
        "SecretAccessKey": session.secret_key,
        "SessionToken": session.token,
        "Expiration": datetime.fromtimestamp(session.expires, UTC),
    }
