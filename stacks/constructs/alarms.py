"""The alarms: the metric of each, its threshold, and the section of the runbook with the response.

`watched` has the metrics of three stacks: `federation` those of federated runs, `central` those of central trainings,
and `api` those of the stack Edge. It also has those of each task's own endpoint, and of the endpoint that tasks share.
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

from edgetrain.common.telemetry import TICKS
from edgetrain.deployment.naming import SHARED_ENDPOINT, endpoint_id
from stacks.constructs.metrics import (
    PERIOD,
    ApiMetrics,
    EndpointMetrics,
    FederationMetrics,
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
#: Functions of which a single failure is too many: nothing retries FailRun and FailTraining,
#: and the caller of Predictions waits.
NOT_RETRIED: Final = ("FailRun", "FailTraining", "Predictions")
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


class Alarms(Construct):
    """All alarms of the application. They notify `topic`, if there is one."""

    def __init__(
        self, scope: Construct, construct_id: str, *, watched: MonitoredResources, topic: sns.ITopic | None
    ) -> None:
        super().__init__(scope, construct_id)
        specs = {
            **_define_run_alarms(watched.federation),
            **_define_training_alarms(watched.central),
            **_define_function_alarms(watched),
            **_define_api_alarms(watched.api),
            **_define_fleet_alarms(watched.api),
        }
        for task, endpoint in watched.endpoints.items():
            specs |= _define_endpoint_alarms(endpoint_id(task), f"the endpoint of {task}", endpoint)
        if watched.shared_endpoint is not None:
            specs |= _define_endpoint_alarms(SHARED_ENDPOINT, "the shared endpoint", watched.shared_endpoint)
        # The dashboard shows these.
        self.all = [self._create_alarm(name, spec, topic) for name, spec in specs.items()]

    def _create_alarm(self, name: str, spec: AlarmSpec, topic: sns.ITopic | None) -> cloudwatch.Alarm:
        """Create an alarm that notifies `topic`, and ignores missing data."""
        operators = cloudwatch.ComparisonOperator
        operator = (
            operators.LESS_THAN_OR_EQUAL_TO_THRESHOLD if spec.below else operators.GREATER_THAN_OR_EQUAL_TO_THRESHOLD
        )
        alarm = cloudwatch.Alarm(
            self,
            name,
            metric=spec.metric,
            threshold=spec.threshold,
            comparison_operator=operator,
            evaluation_periods=spec.periods,
            treat_missing_data=cloudwatch.TreatMissingData.NOT_BREACHING,
            alarm_description=f"Edgetrain: {spec.about}. What to do: {RUNBOOK}#{spec.section}",
        )
        if topic is not None and spec.notifies:
            alarm.add_alarm_action(actions.SnsAction(topic))
        return alarm


def _define_run_alarms(federation: FederationMetrics) -> Mapping[str, AlarmSpec]:
    """Return the alarms, by name, for a failed run, a nearly missed quorum, and many refused updates."""
    return {
        "RunFailed": AlarmSpec(
            metric=federation.get_execution_metric("ExecutionsFailed"),
            threshold=1,
            about="a run failed",
            section="a-run-failed",
        ),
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
    """Return the alarm, by name, for a failed central training."""
    return {
        "TrainingFailed": AlarmSpec(
            metric=central.get_execution_metric("ExecutionsFailed"),
            threshold=1,
            about="a central training failed",
            section="a-training-failed",
        )
    }


def _define_function_alarms(watched: MonitoredResources) -> Mapping[str, AlarmSpec]:
    """Return the alarms, by name, for Lambda functions that come near their timeout, are throttled, or fail."""
    federation = watched.federation
    central = watched.central
    api = watched.api
    # A *tick* is a function that a rule calls each minute. The stacks Central and Edge both have the tick RunSchedules,
    # so the alarm of the central one gets a prefix.
    errors = {
        f"{prefix}{state}" if state in TICKS else state: workflow.get_lambda_metric(state, "Errors", "Sum")
        for prefix, workflow in (("", federation), ("Central", central))
        for state in workflow.functions
    }
    # Of the stack Edge, only these get their own alarm. The other routes' failures count as the API's 5xx.
    errors |= {
        name: api.get_lambda_metric(name, "Errors", "Sum") for name in api.functions if name in ("Predictions", *TICKS)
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


def _define_api_alarms(api: ApiMetrics) -> Mapping[str, AlarmSpec]:
    """Return the API's alarms.

    Of the API's functions, only Predictions has its own alarm. A failure of any other counts here, as a 5xx response.
    """
    return {
        "ApiServerErrors": AlarmSpec(
            metric=api.get_gateway_metric("5xx", "Sum"),
            threshold=SERVER_ERRORS,
            about=f"the API returned 5xx {SERVER_ERRORS} times or more within five minutes",
            section="the-api-answers-with-server-errors",
        ),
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
