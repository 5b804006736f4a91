"""Authorise requests before they reach a service, according to the caller's policies.

The signatures of sessions and of IAM's users are verified. Any unknown key belongs to the account's administrator,
because the cloud has a single user. docs/security.md describes the consequences.

A `Need` is one action on one resource that a request requires, with its condition keys; `Requests` derives them from a
request. A `Caller` is a principal with its policies, and its `via` is the AWS service that calls on its behalf. The
cloud's own requests carry their caller in the WSGI environment, under `CALLER`. A *forwarded* request comes from
another emulated account, and carries its caller in a header.
"""

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from localcloud.iam import credentials, refusals
from localcloud.iam.acting import AUTHORISED, CALLER, Caller
from localcloud.iam.delays import RoleDelays
from localcloud.iam.evaluator import Decision, Permissions, Question, decide
from localcloud.iam.forwarded import forwarded_caller, is_forwarded
from localcloud.iam.identities import EVERYTHING, Identities, Role
from localcloud.iam.needs import Need, iam_arn
from localcloud.iam.principals import Principal
from localcloud.iam.requests import Requests, function_place
from localcloud.iam.resource_policies import is_opened_by_resource, resource_policy
from localcloud.iam.sessions import Session, Sessions
from localcloud.iam.signatures import verify_signature
from localcloud.place import ACCOUNT, HERE, PARTITION
from localcloud.wsgi import Reply, Request

NOBODY: Final = Caller(Principal(), Permissions())


class NotAuthorised(Exception):
    """The caller is not allowed to do something; the text is AWS's message."""


@dataclass(frozen=True)
class Observed:
    """The record of one decision.

    `principal` is the caller's ARN or a service's name, and `role_arn` is empty unless the caller has assumed a role.
    `statements` names the matching statements by policy and position, as in `Grants[2]`.
    """

    principal: str
    role_arn: str
    action: str
    resource: str
    allowed: bool
    statements: tuple[str, ...]
    #: What the decision was made from, so that another program can repeat it. It is None in the records that
    #: `read_observations` (`composed.py`) reads back from a file.
    inputs: tuple[Question, Permissions] | None = field(default=None, compare=False, repr=False)


class Authoriser:
    """Authorises requests, and calls that the cloud makes for somebody. `observe` receives every decision."""

    def __init__(
        self,
        identities: Identities,
        sessions: Sessions,
        requests: Requests,
        observe: Callable[[Observed], None] | None = None,
    ) -> None:
        self.delays = RoleDelays()
        self._identities = identities
        self._sessions = sessions
        self._requests = requests
        self._observe = observe
        self._trusting_roles: dict[tuple[str, str, str], Role] = {}

    # --- requests

    def refuse(self, service: str, request: Request) -> Reply | None:
        """Return an error response if the request is not allowed, else None.

        `service` is the service's name in signatures.
        """
        if request.method == "OPTIONS":
            return None  # browsers send preflight requests without a signature
        try:
            caller = self.caller_of(request)
        except credentials.Rejected as rejected:
            return refusals.reply(service, request, rejected.refusal)
        known = KnownRequest(self, caller, request)
        # Services find the caller here, for permissions that they learn of later, such as that for an object's key.
        request.environ[AUTHORISED] = known
        needs = self._requests.needs(service, request)
        # Only S3 serves anonymous callers, if a bucket's policy allows it. Public operations have no `needs`.
        if needs and caller.principal.is_anonymous and service != "s3":
            return refusals.reply(service, request, refusals.unsigned())
        # The function of a custom resource is refused for a moment after its role has changed (`delays.py`). The
        # cloud's own calls for that role, such as writing the log, have `CALLER` and are exempt.
        if needs and CALLER not in request.environ and self.delays.holds_back(caller.principal):
            return refusals.reply(service, request, refusals.access_denied(_denial_without_policies(caller, needs[0])))
        for need in needs:
            if (message := known.denial(need)) is not None:
                return refusals.reply(service, request, refusals.access_denied(message))
        if service == "iam":
            self.delays.note_changes(needs)
        return None

    def answered(self, service: str) -> None:
        """Call this after a service has answered. A request to IAM may have changed the cached roles and policies."""
        if service == "iam":
            self._identities.forget()
            self._trusting_roles = {}

    def caller_of(self, request: Request) -> Caller:
        """Return the caller of a request: an internal or forwarded identity, a session, a user, or the administrator.

        Raises:
            credentials.Rejected: the credentials are unknown or expired, or the signature is wrong.
        """
        internal: Caller | None = request.environ.get(CALLER)
        if internal is not None:
            return internal
        if is_forwarded(request):
            return forwarded_caller(request)
        claim = credentials.claim_of(request)
        if not claim.access_key:
            return NOBODY
        session = credentials.session_of(claim, self._sessions)
        if session is not None:
            verify_signature(request, session.secret_key, time.time())
            return self.caller_of_session(session)
        user = self._identities.user_of_key(claim.access_key)
        if user is not None:
            verify_signature(request, user.secret_keys[claim.access_key], time.time())
            return Caller(user.principal, user.permissions)
        return administrator(claim.access_key)

    def caller_of_session(self, session: Session) -> Caller:
        """Return the caller of a session, with the role's current permissions."""
        principal = session.principal
        # A session without a role comes from GetSessionToken. If IAM has no such user, it is the administrator's.
        if not principal.role_arn:
            user = self._identities.user_of_arn(principal.arn)
            return Caller(principal, EVERYTHING if user is None else user.permissions)
        role = self._identities.role(principal.role_arn)
        # The session of a deleted role has no permissions.
        permissions = Permissions() if role is None else role.permissions
        if session.policies:
            permissions = replace(permissions, sessions=session.policies)
        return Caller(principal, permissions)

    # --- decisions

    def decide(self, caller: Caller, need: Need, request: Request | None = None) -> Decision:
        """Decide whether a caller may do something. `request` is the external request, if there is one."""
        context = {**_caller_context(caller), **_resource_context(need), **credentials.about(request), **need.context}
        is_foreign = caller.principal.account not in {"", ACCOUNT}
        # The need was built with this account's id as the caller's.
        if is_foreign and "kms:calleraccount" in context:
            context["kms:calleraccount"] = caller.principal.account
        policy = resource_policy(need, self._identities)
        question = Question(
            need.action,
            need.resource,
            context,
            policy,
            needs_resource_policy=is_opened_by_resource(need, policy),
            across_accounts=is_foreign,
        )
        decision = decide(question, caller.principal, caller.permissions)
        if self._observe is not None:
            names = tuple(statement.name for statement in decision.statements)
            principal = caller.principal
            arn = principal.arn or principal.service
            inputs = (question, caller.permissions)
            self._observe(
                Observed(arn, principal.role_arn, need.action, need.resource, decision.allowed, names, inputs)
            )
        return decision

    def require(self, caller: Caller, need: Need) -> None:
        """Raise `NotAuthorised` if the caller may not do something."""
        decision = self.decide(caller, need)
        if not decision.allowed:
            raise NotAuthorised(denial(caller, need, decision))

    # --- AWS services, and the roles that they assume

    def role_of_service(self, role_arn: str, service: str, name: str, source_arn: str = "") -> Caller:
        """Assume a role for an AWS service such as `states.amazonaws.com`.

        `source_arn` is the resource for which the service acts. The role's trust policy may have a condition on it.

        Raises:
            NotAuthorised: the role does not exist or does not trust the service.
        """
        role = self._get_trusting_role(role_arn, service, source_arn)
        return Caller(session_principal(role, name), role.permissions)

    def session_for_service(self, role_arn: str, service: str, name: str, seconds: float) -> Session:
        """Return credentials of a role for a process that a service runs: a function or a container.

        Raises:
            NotAuthorised: the role does not exist or does not trust the service.
        """
        return self._sessions.create(session_principal(self._get_trusting_role(role_arn, service), name), seconds)

    def _get_trusting_role(self, role_arn: str, service: str, source_arn: str = "") -> Role:
        """Return the role if it trusts the service.

        The result is cached until IAM changes. Raises as `role_of_service`.
        """
        # `answered` replaces the dictionary when IAM changes, so a result from before that goes into the old one.
        cache = self._trusting_roles
        key = (role_arn, service, source_arn)
        if key not in cache:
            context = {"aws:sourceaccount": ACCOUNT, **({"aws:sourcearn": source_arn} if source_arn else {})}
            self.require(Caller(Principal(service=service), Permissions()), Need("sts:AssumeRole", role_arn, context))
            role = self._identities.role(role_arn)
            assert role is not None, "its trust was just read"  # noqa: S101
            cache[key] = role
        return cache[key]


@dataclass(frozen=True)
class KnownRequest:
    """A request with its caller, through which a service checks further permissions (`acting.Authorised`)."""

    authoriser: Authoriser
    caller: Caller
    request: Request

    # This returns AWS's message if the caller lacks the permission, and otherwise None.
    def denial(self, need: Need) -> str | None:
        decision = self.authoriser.decide(self.caller, need, self.request)
        return None if decision.allowed else denial(self.caller, need, decision)


def denial(caller: Caller, need: Need, decision: Decision) -> str:
    """Format a denial as AWS does."""
    principal = caller.principal
    if principal.is_anonymous:
        return "Access Denied"
    resource = f'"{need.resource}"' if need.action.startswith("s3:") else need.resource
    user = principal.arn or principal.service
    return f"User: {user} is not authorized to perform: {need.action} on resource: {resource} {decision.reason}"


def _denial_without_policies(caller: Caller, need: Need) -> str:
    """Format the denial that a caller gets while no policy has an effect.

    It is not observed, as no policy has decided it.
    """
    return denial(caller, need, decide(Question(need.action, need.resource, {}, None), caller.principal, Permissions()))


def administrator(access_key: str) -> Caller:
    """Return the caller for an access key that IAM does not know: the account's administrator, under the key's name."""
    return Caller(Principal(arn=iam_arn(f"user/{access_key}"), account=ACCOUNT, user_id=access_key), EVERYTHING)


def session_principal(role: Role, name: str, tags: Mapping[str, str] | None = None) -> Principal:
    """Return the principal of a role's session called `name`, with its session tags."""
    return Principal(
        arn=f"arn:{PARTITION}:sts::{ACCOUNT}:assumed-role/{role.name}/{name}",
        account=ACCOUNT,
        role_arn=role.arn,
        tags={**role.tags, **(tags or {})},
        user_id=f"{role.role_id}:{name}",
    )


def _resource_context(need: Need) -> dict[str, str]:
    """Return the condition keys that describe where the resource is.

    Only functions are looked for in other accounts here.
    """
    place = function_place(need.resource) if need.action.startswith("lambda:") else HERE
    return {"aws:requestedregion": place.region, "aws:resourceaccount": place.account}


def _caller_context(caller: Caller) -> dict[str, str | tuple[str, ...]]:
    """Return the condition keys that describe the caller."""
    principal = caller.principal
    context: dict[str, str | tuple[str, ...]] = {
        "aws:securetransport": "true",  # loopback traffic cannot be intercepted
        "s3:tlsversion": "1.3",
        "s3:resourceaccount": ACCOUNT,
        "aws:principalisawsservice": str(bool(principal.service)).lower(),
        "aws:viaawsservice": str(bool(caller.via)).lower(),
    }
    if principal.arn:
        context |= {
            "aws:principalarn": principal.lasting_arn,
            "aws:principalaccount": principal.account,
            "aws:userid": principal.user_id,
        }
        context["aws:principaltype"] = "AssumedRole" if principal.role_arn else "User"
        context |= {f"aws:principaltag/{key.lower()}": value for key, value in principal.tags.items()}
    if principal.service:
        context["aws:principalservicename"] = principal.service
    if caller.via:
        context["aws:calledvia"] = (caller.via,)
    if principal.arn and not principal.role_arn:
        context["aws:username"] = principal.arn.rpartition("/")[2]
    return context
