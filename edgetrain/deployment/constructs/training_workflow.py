"""The state machine `FederatedTraining`: the rounds of a run (docs/architecture.md, "A round, with its objects").

    StartRun -> MoreRounds? -> PublishModel -> Promote? -> WriteReport

    each round: [ReservePrivacy] -> SelectClients -> TrainCohort -> SealRound -> AggregateUpdates
                -> CloseRound -> EvaluateModel -> back to MoreRounds?

Start reading at `TrainingWorkflow._build_definition`. An error that is not handled on the way leads to FailRun.
docs/adr/0015 has a table of all states.

Only ids, keys, counts and metrics are passed from state to state. A task passes on its function's reply. Each state
lists the fields of its request, because contracts refuse unknown fields. In these lists, `$.field` is a field of the
state's input, and `$$.Field` one of Step Functions' context object.

A key that ends in `.$` takes its value from such a path, as do all fields that pass through `build_payload`. A *batch*
is a group of clients that one invocation of TrainClient trains. `acknowledge_access` and `acknowledge_resources` give
cdk-nag, which checks the templates, the reason for a wildcard in a policy.
"""

import json
from dataclasses import dataclass
from typing import Any, Final, cast

from aws_cdk import ArnFormat, Aws, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn
from aws_cdk import aws_stepfunctions_tasks as tasks
from constructs import Construct

from edgetrain.aws import key_patterns as patterns
from edgetrain.aws.grants import Access, Objects
from edgetrain.contracts import STARTED_BY, RunInput
from edgetrain.contracts.sample_inputs import sample_input
from edgetrain.deployment.constructs.access import (
    NO_RESOURCE_REASON,
    STATE_MACHINE_TRACES_AND_LOGS,
    acknowledge_access,
    allow_without_resource,
    build_statements,
)
from edgetrain.deployment.constructs.delivered_logs import create_vended_log_group
from edgetrain.deployment.constructs.invocation import build_payload, create_invoke_state
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.nag import acknowledge_resources
from edgetrain.deployment.constructs.retries import HAND_OVER_RETRIERS, THROTTLED, TRAINING_RETRIERS, TRANSIENT_RETRIERS
from edgetrain.deployment.constructs.sites.waking import grant_wake_sites
from edgetrain.deployment.constructs.storage import Storage

#: The state machine itself reads the list of batches, which are the items of the map TrainClients.
#: `tells_missing=False` leaves out the right to list keys, by which S3 reports a missing one as 404 instead of 403.
READS_BATCHES: Final = Access(runs=Objects(reads=(patterns.BATCHES,), tells_missing=False))
#: The rule that tells Step Functions about the end of a nested execution. AWS manages it, and defines its name.
EXECUTION_EVENTS_RULE: Final = "StepFunctionsGetEventsForStepFunctionsExecutionRule"
LAST_ROUND_REQUEST: Final = {"run_id": "$.run_id", "round": "$.last_evaluation.round"}
ROUND: Final = {"run_id": "$.run_id", "round": "$.round"}
#: These end the wait for devices or sites. Any other error means that they were not invited, and fails the run.
TIMEOUT_ERRORS: Final = [sfn.Errors.TIMEOUT, sfn.Errors.HEARTBEAT_TIMEOUT]


@dataclass(frozen=True, kw_only=True)
class StateFunctions:
    """The function of each state that calls one."""

    start_run: LeastPrivilegeFunction
    reserve_privacy: LeastPrivilegeFunction
    select_clients: LeastPrivilegeFunction
    invite_devices: LeastPrivilegeFunction
    train_client: LeastPrivilegeFunction
    seal_round: LeastPrivilegeFunction
    aggregate_tile: LeastPrivilegeFunction
    close_round: LeastPrivilegeFunction
    evaluate_model: LeastPrivilegeFunction
    publish_model: LeastPrivilegeFunction
    promote_result: LeastPrivilegeFunction
    fail_run: LeastPrivilegeFunction
    write_report: LeastPrivilegeFunction

    def all(self) -> tuple[LeastPrivilegeFunction, ...]:
        """Return the functions in the order of a run."""
        return tuple(vars(self).values())


class TrainingWorkflow(Construct):
    """The state machine, its role and its log group."""

    def __init__(self, scope: Construct, construct_id: str, *, functions: StateFunctions, storage: Storage) -> None:
        super().__init__(scope, construct_id)
        self._functions = functions
        self._storage = storage
        log_group = create_vended_log_group(self, "Logs", service="states", key=storage.key)
        role = self._create_role()
        self.state_machine = sfn.StateMachine(
            self,
            "FederatedTraining",
            comment=(
                "Edgetrain: start this state machine for a federated run, "
                f"with an input such as {json.dumps(sample_input(RunInput))}."
            ),
            definition_body=sfn.DefinitionBody.from_chainable(self._build_definition()),
            # The CDK may not add its own grants. All of them are in `_create_role` and `_allow_executions`.
            role=role.without_policy_updates(),
            tracing_enabled=True,
            # Input and output are not logged: a run's records are in RunsBucket and in the state table.
            logs=sfn.LogOptions(destination=log_group, level=sfn.LogLevel.ALL, include_execution_data=False),
        )
        self._allow_executions(role)

    # --- the definition

    def _build_definition(self) -> sfn.IChainable:
        """Build a run's state machine: start, repeat the rounds, publish and promote."""
        functions = self._functions
        # First all states are created, then their errors are routed to FailRun, and then MoreRounds? gets its rules.
        # With `keeps_reply=False`, a state passes on its input instead of its function's reply.
        start = create_invoke_state(self, "StartRun", functions.start_run, START_REQUEST)
        more = sfn.Choice(self, "MoreRounds?")
        select = create_invoke_state(
            self, "SelectClients", functions.select_clients, {"run_id": "$.run_id", "round": "$.next_round"}
        )
        reserve = create_invoke_state(
            self,
            "ReservePrivacy",
            functions.reserve_privacy,
            {"run_id": "$.run_id", "round": "$.next_round"},
            keeps_reply=False,
        )
        train = self._train_cohort()
        seal = create_invoke_state(self, "SealRound", functions.seal_round, {**ROUND, "batches": "$.trained.batches"})
        aggregate = self._aggregate_updates()
        close = create_invoke_state(self, "CloseRound", functions.close_round, ROUND, keeps_reply=False)
        evaluate = create_invoke_state(self, "EvaluateModel", functions.evaluate_model, ROUND)
        hand_over = self._hand_over()
        publish = create_invoke_state(self, "PublishModel", functions.publish_model, {"run_id": "$.run_id"})
        report = self._write_report()
        fail = self._fail_run(report)
        for state in (start, reserve, select, train, seal, aggregate, close, evaluate, publish):
            state.add_catch(fail, errors=[sfn.Errors.ALL])
        hand_over.add_catch(fail, errors=[sfn.Errors.ALL])
        select.next(train).next(seal).next(aggregate).next(close).next(evaluate).next(more)
        # MoreRounds? takes the first rule that matches, so the order of its `when` calls matters.
        # 1. The next round runs in this execution. A private run first charges it to the privacy budget.
        has_more = sfn.Condition.boolean_equals("$.more_rounds", True)
        stays_here = sfn.Condition.boolean_equals("$.hand_over", False)
        more.when(
            sfn.Condition.and_(has_more, stays_here, sfn.Condition.is_present("$.is_private")), reserve.next(select)
        )
        more.when(sfn.Condition.and_(has_more, stays_here), select)
        # 2. An execution that was started by a hand-over ends. Only the first one hands over again, or publishes.
        part_done = sfn.Succeed(self, "PartDone", comment="The execution that handed over the run continues here.")
        more.when(sfn.Condition.is_present(f"$$.Execution.Input.{STARTED_BY}"), part_done)
        more.when(has_more, hand_over.next(more))
        # 3. All rounds are done. Devices or sites may still have to measure the last model before it is published.
        collect = create_invoke_state(
            self,
            "CollectMetrics",
            functions.evaluate_model,
            LAST_ROUND_REQUEST,
            keeps_reply=False,
            constants={"is_last": True},
        )
        collect.add_catch(fail, errors=[sfn.Errors.ALL])
        ask = self._invite(
            "AskForMetrics", {**build_payload(LAST_ROUND_REQUEST), "is_last": True}, "$.last_evaluation.seconds"
        )
        # When the wait times out, the metrics that have arrived are collected.
        ask.add_catch(collect, errors=TIMEOUT_ERRORS, result_path=sfn.JsonPath.DISCARD)
        ask.add_catch(fail, errors=[sfn.Errors.ALL])
        more.when(sfn.Condition.is_present("$.last_evaluation"), ask.next(collect).next(publish))
        more.otherwise(publish.next(self._promote(report, fail)))
        return start.next(more)

    def _train_cohort(self) -> sfn.Parallel:
        """Create the state in which Lambda clients and devices train in parallel.

        It adds the batches' outcomes to its input.
        """
        # A Parallel state returns a list with each branch's output. `$[0]` is that of the Lambda clients.
        both = sfn.Parallel(self, "TrainCohort", result_selector={"batches.$": "$[0]"}, result_path="$.trained")
        return both.branch(self._train_any_clients()).branch(self._wait_for_devices())

    def _train_any_clients(self) -> sfn.Choice:
        """Skip the map if the round has no Lambda clients: on AWS, even an empty Distributed Map may take seconds."""
        wanted = sfn.Choice(self, "ClientsWanted?")
        wanted.when(
            sfn.Condition.is_present("$.no_batches"), sfn.Pass(self, "NoClients", result=sfn.Result.from_array([]))
        )
        return wanted.otherwise(self._train_clients())

    def _wait_for_devices(self) -> sfn.Choice:
        """Create the states that invite devices or sites and wait for their updates, and return the first of them.

        The wait ends when enough updates have arrived (`edgetrain.server.api.rounds.add_update` returns the task
        token), when the time is over, or when no device was seen for half of it. Step Functions requires a heartbeat
        that is shorter than the timeout. Sites send none, so they have their own state.

        The first state is a choice, which skips the wait if the round wants no device or site. A timeout is not a
        failure: SealRound checks the quorum afterwards.
        """
        invite = self._invite(
            "InviteDevices", build_payload(ROUND), "$.device_wait_seconds", "$.device_silence_seconds"
        )
        done = sfn.Pass(self, "DevicesDone", comment="SealRound decides whether there are enough updates.")
        sites = self._invite("InviteSites", build_payload(ROUND), "$.device_wait_seconds")
        for state in (invite, sites):
            state.add_catch(done, errors=TIMEOUT_ERRORS).next(done)
        wanted = sfn.Condition.number_greater_than("$.devices", 0)
        has_heartbeat = sfn.Condition.number_less_than_json_path("$.device_silence_seconds", "$.device_wait_seconds")
        choice = sfn.Choice(self, "DevicesWanted?")
        return choice.when(sfn.Condition.and_(wanted, has_heartbeat), invite).when(wanted, sites).otherwise(done)

    def _invite(
        self, state: str, request: dict[str, Any], seconds: str, silence: str | None = None
    ) -> tasks.LambdaInvoke:
        """Create a state that invokes InviteDevices, and waits until its task token is returned.

        `seconds` is the JSONPath of its timeout, and `silence` that of its heartbeat timeout.
        """
        invite = tasks.LambdaInvoke(
            self,
            state,
            lambda_function=self._functions.invite_devices.function,
            integration_pattern=sfn.IntegrationPattern.WAIT_FOR_TASK_TOKEN,
            payload=sfn.TaskInput.from_object({**request, "task_token": sfn.JsonPath.task_token}),
            retry_on_service_exceptions=False,
            task_timeout=sfn.Timeout.at(seconds),
            heartbeat_timeout=None if silence is None else sfn.Timeout.at(silence),
            result_path=sfn.JsonPath.DISCARD,
        )
        for retry in TRANSIENT_RETRIERS:
            invite.add_retry(**retry.retry_props())
        return invite

    def _train_clients(self) -> sfn.DistributedMap:
        """Create the map that trains batches of Lambda clients concurrently.

        It is a Distributed Map, because an inline map runs at most 40 items at once, and fills the execution's limited
        history (docs/adr/0004). Its items catch their errors, and end with a `BatchOutcome`. The clients' receipts are
        in the state table.
        """
        train = create_invoke_state(
            self,
            "TrainClient",
            self._functions.train_client,
            {**ROUND, "batch": "$.batch", "deadline": "$.deadline", "attempt": "$$.State.RetryCount"},
            timeout=sfn.Timeout.at("$.timeout_seconds"),
            retriers=TRAINING_RETRIERS,
            keeps_reply=False,
        )
        done = sfn.Pass(
            self,
            "BatchDone",
            comment="A small output: those of 1,000 items must fit into 256 KB.",
            output_path="$.outcome",
        )
        train.add_catch(self._wait_for_capacity(train, done), errors=[THROTTLED], result_path=sfn.JsonPath.DISCARD)
        failed = sfn.Pass(
            self,
            "BatchFailed",
            comment="An empty output: earlier throttling is not why this batch's clients are missing.",
            result=sfn.Result.from_object({}),
        )
        train.add_catch(failed, errors=[sfn.Errors.ALL])
        every_batch = sfn.DistributedMap(
            self,
            "TrainClients",
            comment="A round's quorum is decided by SealRound, so the map itself tolerates every failure.",
            label="TrainClients",
            map_execution_type=sfn.StateMachineType.STANDARD,
            item_reader=sfn.S3JsonItemReader(bucket=self._storage.runs, key=sfn.JsonPath.string_at("$.batches_key")),
            item_selector=build_payload(
                {
                    **ROUND,
                    "batch": "$$.Map.Item.Value",
                    "deadline": "$.deadline",
                    "deadline_at": "$.deadline_at",
                    "pause_seconds": "$.pause_seconds",
                    "timeout_seconds": "$.timeout_seconds",
                }
            )
            | {"outcome": {"index.$": "$$.Map.Item.Index", "throttled": False}},
            # Each item starts with the outcome "not throttled". `_wait_for_capacity` replaces it after a throttling.
            max_concurrency_path="$.max_concurrency",
            tolerated_failure_percentage=100,
        )
        every_batch.item_processor(train.next(done))
        return every_batch

    def _wait_for_capacity(self, train: sfn.IChainable, done: sfn.IChainable) -> sfn.Chain:
        """Note that a batch was throttled, pause for a random time, and retry unless the round's deadline has passed.

        A retrier cannot do this, because it counts attempts and cannot end at a deadline. Each batch is an execution
        with its own history, so the loop adds no events to the run's.
        """
        note = sfn.Pass(
            self,
            "Throttled",
            parameters={
                "index.$": "$.outcome.index",
                "throttled": True,
                "pause_seconds.$": "States.MathRandom(1, $.pause_seconds)",
            },
            result_path="$.outcome",
        )
        pause = sfn.Wait(self, "WaitForCapacity", time=sfn.WaitTime.seconds_path("$.outcome.pause_seconds"))
        in_time = sfn.Condition.timestamp_less_than_json_path("$$.State.EnteredTime", "$.deadline_at")
        return note.next(pause).next(sfn.Choice(self, "TimeLeft?").when(in_time, train).otherwise(done))

    def _aggregate_updates(self) -> sfn.Map:
        """Create the map that aggregates each tile of a round's updates. The partial sums are stored in RunsBucket."""
        every_tile = sfn.Map(
            self,
            "AggregateUpdates",
            items_path="$.tiles",
            item_selector=build_payload({**ROUND, "tile": "$$.Map.Item.Value"}),
            max_concurrency_path="$.max_concurrency",
            result_path=sfn.JsonPath.DISCARD,
        )
        tile = create_invoke_state(self, "AggregateTile", self._functions.aggregate_tile, {**ROUND, "tile": "$.tile"})
        every_tile.item_processor(tile)
        return every_tile

    def _hand_over(self) -> sfn.CustomState:
        """Create the state that lets a new execution run the next rounds, and passes on the run's position afterwards.

        Step Functions ends an execution after 25,000 history events, which a long run would exceed. The first execution
        waits for each of the others, so its status remains the run's (docs/adr/0015).
        """
        # The field `STARTED_BY` also tells the new execution that it is not the first one (see MoreRounds?).
        execution_input = {"run_id.$": "$.run_id", f"{STARTED_BY}.$": "$$.Execution.Id"}
        return self._nest_execution("HandOver", {"Input": execution_input}, {"OutputPath": "$.Output"})

    def _nest_execution(self, name: str, parameters: dict[str, Any], paths: dict[str, str]) -> sfn.CustomState:
        """Create a state that starts another execution of this state machine, and waits for it.

        The state machine reads its own ARN from the context, because a reference to itself would be circular.
        This is a `CustomState`, because the CDK's own task requires a state machine that already exists.
        """
        state = sfn.CustomState(
            self,
            name,
            state_json={
                "Type": "Task",
                # With `.sync:2`, the state waits, and gets the execution's output as JSON instead of as a string.
                "Resource": f"arn:{Aws.PARTITION}:states:::states:startExecution.sync:2",
                "Parameters": {"StateMachineArn.$": "$$.StateMachine.Id", **parameters},
                **paths,
            },
        )
        for retry in HAND_OVER_RETRIERS:
            state.add_retry(**retry.retry_props())
        return state

    def _promote(self, report: sfn.IChainable, fail: sfn.IChainable) -> sfn.Choice:
        """Create the states that promote the published version if the run asks for it, and return the first of them.

        If the promotion fails, the run records the error and still succeeds. If devices or sites have to measure
        versions first, PromoteResult replies with an `evaluation`: the input of a run without rounds. MeasureVersion
        executes that run, and PromoteResult is called again, until it asks for no more.
        """
        request = {"run_id": "$.run_id", "version": "$.version"}
        promote = create_invoke_state(self, "PromoteResult", self._functions.promote_result, request)
        give_up = create_invoke_state(
            self, "GiveUpPromotion", self._functions.promote_result, {**request, "error": "$.caught.Error"}
        )
        measure = self._nest_execution("MeasureVersion", {"Input.$": "$.evaluation"}, {"ResultPath": "$.measured"})
        unmeasured = create_invoke_state(
            self, "GiveUpComparison", self._functions.promote_result, {**request, "failed_evaluation": "$.caught"}
        )
        measure.add_catch(unmeasured, errors=[sfn.Errors.ALL], result_path="$.caught")
        wanted = sfn.Choice(self, "EvaluationWanted?")
        wanted.when(sfn.Condition.is_present("$.evaluation"), measure.next(promote)).otherwise(report)
        promote.add_catch(give_up, errors=[sfn.Errors.ALL], result_path="$.caught").next(wanted)
        unmeasured.add_catch(give_up, errors=[sfn.Errors.ALL], result_path="$.caught").next(report)
        give_up.add_catch(fail, errors=[sfn.Errors.ALL]).next(report)
        return sfn.Choice(self, "Promote?").when(sfn.Condition.is_present("$.promote"), promote).otherwise(report)

    def _write_report(self) -> sfn.Chain:
        """Create the states that write the report, and end the execution with the version or with the run's error.

        A failure to write the report does not change how the execution ends.
        """
        write = create_invoke_state(
            self, "WriteReport", self._functions.write_report, REPORT_REQUEST, keeps_reply=False
        )
        published = sfn.Choice(self, "Published?")
        write.add_catch(published, errors=[sfn.Errors.ALL], result_path=sfn.JsonPath.DISCARD)
        # Only the output of a run that has published a version has `manifest_key`. After FailRun, it has `error` and
        # `cause`.
        published.when(sfn.Condition.is_present("$.manifest_key"), sfn.Succeed(self, "RunSucceeded"))
        published.otherwise(sfn.Fail(self, "RunFailed", error_path="$.error", cause_path="$.cause"))
        return write.next(published)

    def _fail_run(self, report: sfn.IChainable) -> tasks.LambdaInvoke:
        """Record the error, write the report, and end FAILED with one error and one message.
        If even recording fails, use the error that was caught.
        """
        record = create_invoke_state(self, "FailRun", self._functions.fail_run, FAIL_REQUEST)
        record.next(report)
        unrecorded = sfn.Fail(
            self,
            "RunFailedUnrecorded",
            comment="FailRun also failed: the ledger still has the status RUNNING.",
            error_path="$.Error",
            cause_path="$.Cause",
        )
        record.add_catch(unrecorded, errors=[sfn.Errors.ALL], result_path="$.unrecorded")
        return record

    # --- the role

    def _create_role(self) -> iam.Role:
        """Create the state machine's role, which invokes the functions, reads the batches, and waits for executions."""
        role = iam.Role(
            self,
            "Role",
            assumed_by=iam.ServicePrincipal("states.amazonaws.com"),
            inline_policies={
                "Grants": iam.PolicyDocument(
                    statements=[
                        iam.PolicyStatement(
                            actions=["lambda:InvokeFunction"],
                            resources=[function.function.function_arn for function in self._functions.all()],
                        ),
                        *build_statements(READS_BATCHES, self._storage),
                        # Part of the role itself:
                        # a state machine that waits for executions cannot be created without these rights.
                        iam.PolicyStatement(
                            actions=["events:PutTargets", "events:PutRule", "events:DescribeRule"],
                            resources=[
                                Stack.of(self).format_arn(
                                    service="events", resource="rule", resource_name=EXECUTION_EVENTS_RULE
                                )
                            ],
                        ),
                        allow_without_resource(*STATE_MACHINE_TRACES_AND_LOGS),
                    ]
                )
            },
        )
        acknowledge_access(READS_BATCHES, role, self._storage)
        acknowledge_resources(role, ["*"], NO_RESOURCE_REASON)
        return role

    def _allow_executions(self, role: iam.Role) -> None:
        """Grant the rights that refer to the state machine itself, to its `role` and to two of its functions.

        A Distributed Map starts its items as executions of this state machine, and HandOver starts another one and
        waits for it. The policies are separate from the roles, because the state machine depends on those roles, and a
        reference back to it would be circular.
        """
        machine = self.state_machine
        # The CDK prepares its own policy for the role, which it cannot update. That policy would also allow redriving.
        machine.node.try_remove_child("DistributedMapPolicy")
        executions = machine.stack.format_arn(
            service="states",
            resource="execution",
            resource_name=f"{machine.state_machine_name}:*",
            arn_format=ArnFormat.COLON_RESOURCE_NAME,
        )
        policy = iam.Policy(
            self,
            "Executions",
            roles=[role],
            statements=[
                iam.PolicyStatement(actions=["states:StartExecution"], resources=[machine.state_machine_arn]),
                iam.PolicyStatement(
                    actions=["states:DescribeExecution", "states:StopExecution"], resources=[executions]
                ),
            ],
        )
        # InviteDevices returns its own task token if the round needs no more devices, so that the round does not wait.
        iam.Policy(
            self,
            "Answers",
            roles=[self._functions.invite_devices.role],
            statements=[iam.PolicyStatement(actions=["states:SendTaskSuccess"], resources=[machine.state_machine_arn])],
        )
        grant_wake_sites(self, self._functions.invite_devices.role)
        # ReservePrivacy looks up other runs' executions, so that a stopped run loses its reservation in a budget.
        other_runs = iam.Policy(
            self,
            "OtherRuns",
            roles=[self._functions.reserve_privacy.role],
            statements=[iam.PolicyStatement(actions=["states:DescribeExecution"], resources=[executions])],
        )
        # cdk-nag, which checks the templates, names the wildcard resource by the state machine's logical id.
        logical_id = machine.stack.get_logical_id(cast("sfn.CfnStateMachine", machine.node.default_child))
        for granting in (policy, other_runs):
            acknowledge_resources(
                granting,
                [f"arn:<AWS::Partition>:states:<AWS::Region>:<AWS::AccountId>:execution:<{logical_id}.Name>:*"],
                "an execution's name is generated when it starts",
            )


# The requests of StartRun, WriteReport and FailRun. They identify the run by the execution and its original input,
# because a run can fail before any state has returned its id.
START_REQUEST: Final = {
    "execution_arn": "$$.Execution.Id",
    "execution_name": "$$.Execution.Name",
    "input": "$$.Execution.Input",
}
REPORT_REQUEST: Final = {"execution_arn": "$$.Execution.Id", "input": "$$.Execution.Input"}
FAIL_REQUEST: Final = {
    "execution_arn": "$$.Execution.Id",
    "input": "$$.Execution.Input",
    "error": "$.Error",
    "cause": "$.Cause",
}
