"""A state machine that calls one function, so that the call is retried and outlasts its caller."""

from aws_cdk import Duration
from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn
from constructs import Construct

from edgetrain.deployment.constructs.access import (
    NO_RESOURCE_REASON,
    STATE_MACHINE_TRACES_AND_LOGS,
    allow_without_resource,
)
from edgetrain.deployment.constructs.delivered_logs import create_vended_log_group
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.nag import acknowledge_resources
from edgetrain.deployment.constructs.storage import Storage


def create_single_step_machine(
    scope: Construct,
    function: LeastPrivilegeFunction,
    states: sfn.IChainable,
    *,
    comment: str,
    timeout: Duration,
    storage: Storage,
) -> sfn.StateMachine:
    """Create the state machine, its log group, and a role that may call only this function.

    `states` is the machine's whole definition, which the caller builds with the call of `function` and its retries.
    `storage` provides the key that encrypts the logs, if the deployment has its own.
    """
    statements = [
        iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=[function.function.function_arn]),
        # These actions for tracing and for the delivery of logs cannot be limited to a resource.
        allow_without_resource(*STATE_MACHINE_TRACES_AND_LOGS),
    ]
    role = iam.Role(
        scope,
        "Role",
        assumed_by=iam.ServicePrincipal("states.amazonaws.com"),
        inline_policies={"Grants": iam.PolicyDocument(statements=statements)},
    )
    # This accepts cdk-nag's finding about the `*` in that statement.
    acknowledge_resources(role, ["*"], NO_RESOURCE_REASON)
    # A *vended* log group is one to which an AWS service delivers its own logs.
    log_group = create_vended_log_group(scope, "Logs", service="states", key=storage.key)
    return sfn.StateMachine(
        scope,
        "Machine",
        comment=comment,
        definition_body=sfn.DefinitionBody.from_chainable(states),
        # The role is passed as immutable, so that the CDK adds no grants to it.
        role=role.without_policy_updates(),
        timeout=timeout,
        tracing_enabled=True,
        logs=sfn.LogOptions(destination=log_group, level=sfn.LogLevel.ALL, include_execution_data=False),
    )
