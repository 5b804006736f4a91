"""Deliver events to targets: start executions of state machines, and invoke functions asynchronously.

This is the part of EventBridge that acts once a rule has matched. A *target* is an entry of the rule, as PutTargets
takes it.
"""

import logging
import uuid
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, Final

from botocore.exceptions import ClientError

from localcloud.events.inputs import input_of
from localcloud.events.rules import MACHINE
from localcloud.functions import InvocationError
from localcloud.iam.acting import Caller, acting_as
from localcloud.iam.authoriser import Authoriser, NotAuthorised
from localcloud.iam.evaluator import Permissions
from localcloud.iam.principals import Principal
from localcloud.iam.requests import invocation_need
from localcloud.lambda_api import Invoker
from localcloud.place import ACCOUNT

logger = logging.getLogger(__name__)

EVENTS: Final = "events.amazonaws.com"
# EventBridge as a caller. It has no policies of its own, so only a function's policy can allow its call.
ITSELF: Final = Caller(Principal(service=EVENTS), Permissions())


class Deliveries:
    """Starts the targets of rules with EventBridge's permissions.

    A state machine is started with the target's role. A function has to admit EventBridge in its own policy.
    """

    def __init__(self, client: Callable[[str], Any], executor: Invoker, authoriser: Authoriser) -> None:
        """`client` returns a boto3 client for a service, `executor` runs functions, and `authoriser` is IAM's check."""
        self._client = client
        self._executor = executor
        self._authoriser = authoriser

    def deliver(self, rule_arn: str, target: Mapping[str, Any], event: Mapping[str, Any]) -> None:
        """Start a target of a rule. On failure, drop the event and log the reason."""
        # This is the event itself, unless the target has `Input`, `InputPath` or `InputTransformer`.
        payload = input_of(target, event, rule_arn)
        try:
            if MACHINE.fullmatch(target["Arn"]):
                self._start_execution(target, payload, str(event["id"]), rule_arn)
            else:
                self._invoke(target["Arn"], payload, rule_arn)
        except (ClientError, InvocationError, NotAuthorised) as error:
            logger.warning("rule %s does not start %s: %s", rule_arn, target["Arn"], error)

    def _start_execution(self, target: Mapping[str, Any], payload: str, event_id: str, rule_arn: str) -> None:
        # This assumes the target's role under a random session name, if the role trusts EventBridge for this rule.
        # Within `acting_as`, this thread's requests have that role's permissions.
        role = self._authoriser.role_of_service(target["RoleArn"], EVENTS, uuid.uuid4().hex, rule_arn)
        with acting_as(role):
            # The random part keeps the name unique if one event starts a machine through several targets.
            self._client("stepfunctions").start_execution(
                stateMachineArn=target["Arn"], name=f"{event_id}_{uuid.uuid4()}", input=payload
            )

    def _invoke(self, function: str, payload: str, rule_arn: str) -> None:
        # The keys by which a function's policy can limit EventBridge to one rule or account.
        context = {"aws:sourcearn": rule_arn, "aws:sourceaccount": ACCOUNT}
        self._authoriser.require(ITSELF, replace(invocation_need(function), context=context))
        self._executor.invoke(function, payload.encode(), invocation_type="Event", client_context=None)
