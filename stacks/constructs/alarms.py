"""The alarms: the metric of each, its threshold, and the section of the runbook with the response.

The stack Edge has the *basic* alarms, so every deployment has them. They use five of the ten metrics that CloudWatch
watches for free. The stack Observability has all others. There, `watched` has the metrics of three stacks: `federation`
those of federated runs, `central` those of central trainings, and `api` those of the stack Edge. It also has those of
each task's own endpoint, and of the endpoint that tasks share.

A *tick* is a function that a rule calls each minute.
A *period* is five minutes (`PERIOD`), unless the metric has another.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from aws_cdk import Duration
from aws_cdk import aws_cloudwatch as cloudwatch
from aws_cdk import aws_cloudwatch_actions as actions
from aws_cdk import aws_sns as sns
from constructs import Construct

from edgetrain.aws.telemetry import TICKS
from edgetrain.deployment.naming import SHARED_ENDPOINT, endpoint_id
from stacks.constructs.metrics import (
    PERIOD,
    ApiMetrics,
    EndpointMetrics,
    FederationMetrics,
    FunctionMetrics,
    MonitoredResources,
    WorkflowMetrics,
)

RUNBOOK: Final = "docs/runbook.md"
#: Percentage of refused clients, over REFUSED_PERIOD. A few are late in every federation.
REFUSED_PERCENT: Final = 20
REFUSED_PERIOD: Final = Duration.minutes(15)
#: Relative to the function's own limit. A function beyond its limit is killed, and its client is retried.
NEAR_TIMEOUT_PERCENT: Final = 90
#: Failed invocations in one period. Single failures are retried.
FUNCTION_ERRORS: Final = 3
#: Functions of which a single failure is too many: nothing retries them.
NOT_RETRIED: Final = ("FailRun", "FailTraining")
#: 5xx responses in one period. A single one may come from an endpoint that has just started.
SERVER_ERRORS: Final = 5
#: Milliseconds. A serverless endpoint's first response after an idle hour takes some seconds.
SLOW_MS: Final = 10_000
#: Microseconds in the endpoint's container. Callers give up after 25 s.
SLOW_MODEL_US: Final = 5_000_000
#: The number of consecutive periods in which responses must be slow.
SLOW_PERIODS: Final = 3
#: Percentage of the devices' reports, and the number of that metric's periods, which are hours. A single device with a
#: full disk is not a stalled roll-out.
STALLED_PERCENT: Final = 5
STALLED_HOURS: Final = 3


@dataclass(frozen=True, kw_only=True)
class AlarmSpec:
    """One alarm, which is raised if `metric` reaches `threshold` in `periods` consecutive periods.
    Missing data do not raise it.

    `about` and the runbook's `section` go into its description.
    With `below`, values at or under the threshold raise it.
    """

    metric: cloudwatch.IMetric
    threshold: float
    about: str
    section: str
    periods: int = 1
    below: bool = False
    #: False if another alarm sends the mail for its cause.
    notifies: bool = True
    #: True if the metric is written all the time, so that its end notifies, too.
    expects_data: bool = False


class Alarms(Construct):
    """An alarm for each of `specs`, by name. They notify `topic`."""

    def __init__(
        self, scope: Construct, construct_id: str, *, specs: Mapping[str, AlarmSpec], topic: sns.ITopic
    ) -> None:
        super().__init__(scope, construct_id)
        self.topic = topic
        # The dashboard shows these.
        self.all = [self._create_alarm(name, spec) for name, spec in specs.items()]

    def _create_alarm(self, name: str, spec: AlarmSpec) -> cloudwatch.Alarm:
        operators = cloudwatch.ComparisonOperator
        operator = (
            operators.LESS_THAN_OR_EQUAL_TO_THRESHOLD if spec.below else operators.GREATER_THAN_OR_EQUAL_TO_THRESHOLD
        )
        treatments = cloudwatch.TreatMissingData
        alarm = cloudwatch.Alarm(
            self,
            name,
            metric=spec.metric,
            threshold=spec.threshold,
            comparison_operator=operator,
            evaluation_periods=spec.periods,
            treat_missing_data=treatments.MISSING if spec.expects_data else treatments.NOT_BREACHING,
            alarm_description=f"Edgetrain: {spec.about}. What to do: {RUNBOOK}#{spec.section}",
        )
        notify = actions.SnsAction(self.topic)
        if spec.notifies:
            alarm.add_alarm_action(notify)
        # An alarm begins in the state INSUFFICIENT_DATA, and only a change of its state notifies. So it is silent until
        # the first data have come. If missing data counted as breaching, it would ring as soon as it is created.
        if spec.expects_data:
            alarm.add_insufficient_data_action(notify)
        return alarm


def define_basic_alarms(federation: FederationMetrics, api: ApiMetrics) -> Mapping[str, AlarmSpec]:
    """Return the alarms, by name, for a failed run, the API's errors, and each tick of the stack Edge that is stuck."""
    return {
        "RunFailed": AlarmSpec(
            metric=federation.build_failed_runs(),
            threshold=1,
            about="a run failed",
            section="a-run-failed",
        ),
        # A failure of any route's function counts here.
        "ApiServerErrors": AlarmSpec(
            metric=api.get_gateway_metric("5xx", "Sum"),
            threshold=SERVER_ERRORS,
            about=f"the API returned 5xx {SERVER_ERRORS} times or more within five minutes",
            section="the-api-answers-with-server-errors",
        ),
        **{f"{name}Stuck": _define_tick_alarm(api, name) for name in TICKS},
    }


def define_further_alarms(watched: MonitoredResources) -> Mapping[str, AlarmSpec]:
    """Return all alarms but the basic ones, by name."""
    specs = {
        **_define_run_alarms(watched.federation),
        **_define_training_alarms(watched.central),
        **_define_function_alarms(watched),
        **_define_latency_alarms(watched.api),
        **_define_fleet_alarms(watched.api),
    }
    for task, endpoint in watched.endpoints.items():
        specs |= _define_endpoint_alarms(endpoint_id(task), f"the endpoint of {task}", endpoint)
    if watched.shared_endpoint is not None:
        specs |= _define_endpoint_alarms(SHARED_ENDPOINT, "the shared endpoint", watched.shared_endpoint)
    return specs


def _define_tick_alarm(stack: FunctionMetrics, name: str) -> AlarmSpec:
    """Return the alarm for a tick that keeps failing, or no longer runs."""
    return AlarmSpec(
        # Lambda writes 0 for a call that succeeds, so the metric is missing only if there was no call.
        metric=stack.get_lambda_metric(name, "Errors", "Sum"),
        threshold=FUNCTION_ERRORS,
        expects_data=True,
        about=f"{name}, which has to run each minute, keeps failing or is no longer called",
        section="a-tick-is-stuck",
    )


def _define_run_alarms(federation: FederationMetrics) -> Mapping[str, AlarmSpec]:
    """Return the alarms, by name, for a nearly missed quorum, and for many refused updates."""
    return {
        "QuorumNearlyMissed": AlarmSpec(
            # This is the number of accepted updates beyond the quorum, the fewest that a round needs.
            metric=federation.get_state_metric("SealRoundSpare", statistic="Minimum"),
            threshold=0,
            below=True,
            about="a round had no spare accepted update: with one fewer the run would fail",
            section="quorum-nearly-missed",
        ),
        "UpdatesRefused": AlarmSpec(
            metric=federation.build_refused_percent(REFUSED_PERIOD),
            threshold=REFUSED_PERCENT,
            about=f"{REFUSED_PERCENT} or more of a hundred clients had their update refused, over a quarter of an hour",
            section="updates-refused",
        ),
    }


def _define_training_alarms(central: WorkflowMetrics) -> Mapping[str, AlarmSpec]:
    """Return the alarms, by name, for a failed central training, and for the tick that starts trainings."""
    return {
        "TrainingFailed": AlarmSpec(
            metric=central.get_execution_metric("ExecutionsFailed"),
            threshold=1,
            about="a central training failed",
            section="a-training-failed",
        ),
        "CentralRunSchedulesStuck": _define_tick_alarm(central, "RunSchedules"),
    }


def _define_function_alarms(watched: MonitoredResources) -> Mapping[str, AlarmSpec]:
    """Return the alarms, by name, for Lambda functions that come near their timeout, are throttled, or fail."""
    federation = watched.federation
    central = watched.central
    errors = {
        state: workflow.get_lambda_metric(state, "Errors", "Sum")
        for workflow in (federation, central)
        for state in workflow.functions
        if state not in TICKS
    }
    return {
        **{
            # An alarm can combine only a few metrics, so the functions are divided into groups, each with one alarm.
            # The first, number 0, has no number in its name.
            f"{prefix}DurationNearLimit{number or ''}": AlarmSpec(
                metric=percent,
                threshold=NEAR_TIMEOUT_PERCENT,
                about=f"a state's function used {NEAR_TIMEOUT_PERCENT} % of its time-out or more",
                section="duration-near-the-limit",
            )
            for prefix, workflow in (("", federation), ("Training", central))
            for number, percent in enumerate(workflow.build_duration_percents())
        },
        # Without a function's name, because the limit is the account's, whichever function uses it up.
        "FunctionsThrottled": AlarmSpec(
            metric=cloudwatch.Metric(namespace="AWS/Lambda", metric_name="Throttles", statistic="Sum", period=PERIOD),
            threshold=1,
            about="functions were throttled: the account's limit of concurrent executions is reached",
            section="functions-throttled",
        ),
        **{
            f"{name}Errors": AlarmSpec(
                metric=metric,
                threshold=1 if name in NOT_RETRIED else FUNCTION_ERRORS,
                about=f"{name} failed, ran out of memory or timed out",
                section="a-function-fails",
            )
            for name, metric in errors.items()
        },
    }


def _define_latency_alarms(api: ApiMetrics) -> Mapping[str, AlarmSpec]:
    """Return the alarm, by name, for a slow API."""
    return {
        "ApiLatency": AlarmSpec(
            metric=api.get_gateway_metric("Latency", "p99"),
            threshold=SLOW_MS,
            periods=SLOW_PERIODS,
            about="one request in a hundred took longer than ten seconds, for a quarter of an hour",
            section="the-api-is-slow",
        ),
    }


def _define_fleet_alarms(api: ApiMetrics) -> Mapping[str, AlarmSpec]:
    """Return the alarms, by name, for a model that needs attention, and a roll-out that has halted or stalled."""
    return {
        "ModelNeedsAttention": AlarmSpec(
            # WatchFleet is the tick that judges devices and endpoints, and writes this metric and the next.
            metric=api.get_state_metric("WatchFleetAlarming", statistic="Maximum"),
            threshold=1,
            about=(
                "a version in use has faulty input or measures worse, a device does not do its job, "
                "or a schedule has failed"
            ),
            section="scores-drift",
            # This alarm stays raised while anything needs attention. `NewFinding` sends the mail, for each new cause.
            notifies=False,
        ),
        "NewFinding": AlarmSpec(
            metric=api.get_state_metric("WatchFleetNewFindings", statistic="Maximum"),
            threshold=1,
            about="something new needs attention, and `edgetrain devices list` names it",
            section="scores-drift",
        ),
        "RolloutHalted": AlarmSpec(
            metric=api.get_rollout_metrics()["halted"],
            threshold=1,
            about="a version failed on devices or did not pass a stage, and its roll-out halted",
            section="a-roll-out-halted",
        ),
        "RolloutStalled": AlarmSpec(
            metric=api.get_stalled_metric(),
            threshold=STALLED_PERCENT,
            periods=STALLED_HOURS,
            about=f"{STALLED_PERCENT} % or more of the devices' reports show a stalled roll-out",
            section="a-roll-out-stands-still",
        ),
    }


def _define_endpoint_alarms(name: str, description: str, endpoint: EndpointMetrics) -> Mapping[str, AlarmSpec]:
    """Return an endpoint's alarms, whose ids begin with `name`.

    They do not count 4xx responses, which are the caller's mistakes.
    """
    return {
        f"{name}EndpointErrors": AlarmSpec(
            metric=endpoint.metric("Invocation5XXErrors", "Sum"),
            threshold=SERVER_ERRORS,
            about=f"{description} answered {SERVER_ERRORS} or more requests with a server error in five minutes",
            section="an-endpoint-fails",
        ),
        f"{name}EndpointLatency": AlarmSpec(
            metric=endpoint.metric("ModelLatency", "p99"),
            threshold=SLOW_MODEL_US,
            periods=SLOW_PERIODS,
            about=f"one in a hundred requests to {description} took five seconds or longer, for a quarter of an hour",
            section="an-endpoint-is-slow",
        ),
    }
