"""A site's state machine: ask for work, train, and send the result; after a run's last round, also compare models.

    Trial? -> Ask -> Work? -> Train -> Send -> LastRound? -> Compare
           -> Read

Ask and Send call SiteCourier, which talks to the operator. Train and Compare read the owner's data, in SiteTrain or in
a SageMaker job. One piece of work is called an *attempt*, and its files are in the site's bucket. The definition
contains the site's *policy*, the owner's rules, and passes it to each step as a constant, so that no execution's input
can change it.

The construct `Site` (`construct.py`) creates this machine in the owner's account. The function SiteWake starts an
execution when the operator has work. The owner can also start a *trial*, which only checks that the data can be read.
Compare trains a model on only the site's own data, to show the owner what federating is worth.

The `acknowledge_` functions record the reasons for exceptions to cdk-nag's rules.
"""

import json
from typing import Final

from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn
from aws_cdk import aws_stepfunctions_tasks as tasks
from constructs import Construct

from edgetrain import limits
from edgetrain.contracts import SitePolicy
from edgetrain.deployment.constructs.access import (
    NO_RESOURCE_REASON,
    STATE_MACHINE_TRACES_AND_LOGS,
    allow_without_resource,
)
from edgetrain.deployment.constructs.delivered_logs import create_vended_log_group
from edgetrain.deployment.constructs.invocation import create_invoke_state
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.nag import acknowledge_resources
from edgetrain.deployment.constructs.retries import INSTANCE_QUOTA_RETRIERS, TRANSFER_RETRIERS
from edgetrain.deployment.constructs.sites.job import JOB_PREFIX, SiteTrainingJob
from edgetrain.deployment.constructs.training_job import (
    acknowledge_jobs,
    build_job_grants,
    create_job_state,
    wait_for_instance,
)

#: The request of a step for one attempt: the field's name, and the JSONPath of its value in the state's input.
ATTEMPT: Final = {"attempt": "$.attempt"}
#: A state that reads the data: it invokes a function, or runs a SageMaker job.
WorkState = tasks.LambdaInvoke | sfn.CustomState


class SiteWorkflow(Construct):
    """The state machine, its role and its log group. The states pass on only the name of an attempt."""

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        policy: SitePolicy,
        courier: LeastPrivilegeFunction,
        train: LeastPrivilegeFunction | SiteTrainingJob,
    ) -> None:
        """`train` is what reads the data: the function SiteTrain, or the definition of a SageMaker job."""
        super().__init__(scope, construct_id)
        # A state's constants must be plain JSON values, so the policy's text is parsed again.
        self._policy = json.loads(policy.as_deployed())
        self._courier = courier
        self._train = train
        functions = [
            part.function.function_arn for part in (courier, train) if isinstance(part, LeastPrivilegeFunction)
        ]
        grants = [iam.PolicyStatement(actions=["lambda:InvokeFunction"], resources=functions)]
        if isinstance(train, SiteTrainingJob):
            grants += build_job_grants(self, train.role, JOB_PREFIX)
        role = iam.Role(
            self,
            "Role",
            assumed_by=iam.ServicePrincipal("states.amazonaws.com"),
            inline_policies={
                "Grants": iam.PolicyDocument(
                    statements=[*grants, allow_without_resource(*STATE_MACHINE_TRACES_AND_LOGS)]
                )
            },
        )
        acknowledge_resources(role, ["*"], NO_RESOURCE_REASON)
        if isinstance(train, SiteTrainingJob):
            acknowledge_jobs(role, JOB_PREFIX)
        self.state_machine = sfn.StateMachine(
            self,
            "SiteWork",
            comment="One piece of a site's work: ask for it, do it, and send what the policy allows.",
            definition_body=sfn.DefinitionBody.from_chainable(self._build_definition()),
            # The CDK must not add its own grants to those above.
            role=role.without_policy_updates(),
            tracing_enabled=True,
            logs=sfn.LogOptions(
                # Not "states": `FederatedTraining` in the same stack has that name.
                destination=create_vended_log_group(self, "Logs", service="site", key=None),
                level=sfn.LogLevel.ALL,
            ),
        )

    def _build_definition(self) -> sfn.IChainable:
        """Create and connect the states that the module's docstring shows, and return the first."""
        failed = sfn.Fail(self, "Failed", error_path="$.failure.Error", cause_path="$.failure.Cause")
        ask = self._create_transfer_state("Ask", {"run_id": "$.run_id"}, failed, keeps_reply=True)
        send = self._create_transfer_state("Send", ATTEMPT, failed, keeps_reply=False)
        training, compare = self._create_work_states(send)
        for state in training:
            # After any error, Send finds no result, and reports that the work has failed. The error's text is
            # discarded, so that it cannot reach the courier and the operator.
            state.add_catch(send, errors=[sfn.Errors.ALL], result_path=sfn.JsonPath.DISCARD)
            state.next(send)
        done = sfn.Succeed(self, "Done")
        compares = sfn.Choice(self, "LastRound?")
        # `compares` and `attempt` are fields of Ask's reply, which the later states pass on unchanged. The reply has no
        # `attempt` if there is nothing to train.
        compares.when(sfn.Condition.boolean_equals("$.compares", True), compare.next(done)).otherwise(done)
        send.next(compares)
        has_work = sfn.Choice(self, "Work?").when(sfn.Condition.is_present("$.attempt"), training[0])
        # Only the owner can start an execution with an attempt: SiteWake passes on only a run's id.
        is_trial = sfn.Choice(self, "Trial?").when(
            sfn.Condition.is_present("$.attempt"), self._create_read_state().next(done)
        )
        return is_trial.otherwise(ask.next(has_work.otherwise(done)))

    def _create_transfer_state(
        self, state: str, request: dict[str, str], failed: sfn.Fail, *, keeps_reply: bool
    ) -> tasks.LambdaInvoke:
        """Create a state that invokes SiteCourier.

        The courier's step is the state's name in lower case. If all retries fail, a further state (GiveUpAsk or
        GiveUpSend) reports that to the operator, so that the round does not wait. The execution then ends in `failed`.
        """
        step = {"step": state.lower(), "policy": self._policy}
        fail_step = {"step": "fail", "policy": self._policy}
        task = create_invoke_state(
            self, state, self._courier, request, retriers=TRANSFER_RETRIERS, keeps_reply=keeps_reply, constants=step
        )
        report_failure = create_invoke_state(
            self, f"GiveUp{state}", self._courier, request, keeps_reply=False, constants=fail_step
        )
        task.add_catch(report_failure.next(failed), errors=[sfn.Errors.ALL], result_path="$.failure")
        return task

    def _create_read_state(self) -> WorkState:
        """Create the state of an owner's trial, which only opens the data with the role that trains."""
        if isinstance(self._train, LeastPrivilegeFunction):
            return self._create_function_state(self._train, "Read", "read")
        return create_job_state(self, "Read", self._train.build_state_fields("read", limits.SITE_JOB_SECONDS))

    def _create_work_states(self, send: sfn.IChainable) -> tuple[list[WorkState], WorkState]:
        """Create the states that read data.

        Return those that train, with the entry state first, and the one that compares models. The execution continues
        at `send` if no job can be started.
        """
        train = self._train
        if isinstance(train, LeastPrivilegeFunction):
            train_state = self._create_function_state(train, "Train", "work")
            compare_state = self._create_function_state(train, "Compare", "compare")
            return [train_state], compare_state
        # Ask's reply has the job's time limit in `seconds`.
        work = train.build_state_fields("work", "$.seconds")
        first = create_job_state(self, "Train", work)
        later = create_job_state(self, "TrainWhenFree", work, INSTANCE_QUOTA_RETRIERS)
        # If all instances are in use, TrainWhenFree retries for a while. If the account's quota is zero, Send reports
        # the failure at once.
        wait_for_instance(self, first, later=later, never=send)
        # A comparison trains all of the run's rounds again, and no round waits for it, so it has a fixed time limit.
        compare = train.build_state_fields("compare", limits.SITE_JOB_SECONDS + limits.SITE_JOB_SLACK_SECONDS)
        return [first, later], create_job_state(self, "Compare", compare, INSTANCE_QUOTA_RETRIERS)

    def _create_function_state(self, function: LeastPrivilegeFunction, state: str, step: str) -> tasks.LambdaInvoke:
        """Create a state that invokes `function` for one `step` of the attempt, and discards its reply."""
        constants = {"step": step, "policy": self._policy}
        return create_invoke_state(self, state, function, ATTEMPT, keeps_reply=False, constants=constants)
