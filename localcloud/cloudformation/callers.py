"""Choose the identity that creates a stack's resources: the caller, or the role of the stack.

The embedded cloud's CloudFormation creates resources by calling the other services. Inside the context managers
returned here, IAM checks those calls against that identity's permissions.
"""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from typing import Any, Final

from localcloud.cloudformation.errors import invalid
from localcloud.cloudformation.operations import Stacks
from localcloud.iam.acting import Caller, acting_as, authorised
from localcloud.iam.authoriser import NotAuthorised
from localcloud.wsgi import Request

SERVICE: Final = "cloudformation.amazonaws.com"
#: Assumes a role by its ARN, or raises `NotAuthorised`.
TakeRole = Callable[[str], Caller]


def as_caller(request: Request) -> AbstractContextManager[None]:
    """Act as the sender of the request, or as the cloud itself if IAM has not checked it.

    `via` gives the calls the condition keys `aws:CalledVia` and `aws:ViaAWSService`.
    """
    known = authorised(request)
    return acting_as(None if known is None else replace(known.caller, via=SERVICE))


def as_role(params: Mapping[str, Any], stacks: Stacks, take_role: TakeRole | None) -> AbstractContextManager[None]:
    """Act as the role in the request, or else the last role of the stack. Without one, keep the current identity.

    `params` are the parameters of the CloudFormation request. Without `take_role`, roles are ignored.

    Raises:
        StackError: the role does not exist or does not trust CloudFormation.
    """
    arn = params.get("RoleARN") or _role_of_stack(params, stacks)
    if arn is None or take_role is None:
        return nullcontext()
    try:
        return acting_as(replace(take_role(arn), via=SERVICE))
    except NotAuthorised as error:
        raise invalid(f"Role {arn} is invalid or cannot be assumed") from error


def _role_of_stack(params: Mapping[str, Any], stacks: Stacks) -> str | None:
    """Return the ARN of the role of the change set that the request names, or else of its stack, if it has one.

    `wanted` has the template and the settings that were requested for either.
    """
    if name := params.get("ChangeSetName"):
        change_set = stacks.find_change_set(name, params.get("StackName"))
        return None if change_set is None else change_set.wanted.role_arn
    stack = stacks.find(params.get("StackName", ""))
    return None if stack is None or stack.wanted is None else stack.wanted.role_arn
