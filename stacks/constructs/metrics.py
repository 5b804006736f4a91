"""The CloudWatch metrics that the alarms and the dashboard use.

Some are AWS's own. The functions write the others, which `edgetrain.aws.telemetry` lists. The classes here only
describe metrics, and create no resources. The stacks Edge and Observability fill them with names.

`alarms.py` and `dashboard.py` get the result as `MonitoredResources`. A function is known here by the name of its state
or route, such as `CloseRound`. Its *custom* metrics begin with that name, as `CloseRoundRefused` does, and have its
folder, `close_round`, as the dimension `service`. Some also have the dimension `reason` or `task`. *Ticks* are the two
functions that run each minute.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Self

from aws_cdk import Duration
from aws_cdk import aws_cloudwatch as cloudwatch

from edgetrain import limits
from edgetrain.aws.telemetry import COLD_START, KINDS, REASON, SERVICE, TASK, TICKS
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction, to_folder_name
from edgetrain.deployment.constructs.served_endpoint import VARIANT
from edgetrain.server.api.routes import ROUTES

PERIOD: Final = Duration.minutes(5)
HOUR: Final = Duration.hours(1)


@dataclass(frozen=True, kw_only=True)
class MonitoredFunction:
    """A function with its physical name and its time-out."""

    name: str
    timeout_seconds: float

    @classmethod
    def of(cls, function: LeastPrivilegeFunction, name: str | None = None) -> Self:
        """Describe a function. Another stack than its own has to give the `name` that it has looked up."""
        return cls(name=name or function.function.function_name, timeout_seconds=function.timeout.to_seconds())


@dataclass(frozen=True, kw_only=True)
class FunctionMetrics:
    """The metrics of one stack's functions.

    `functions` are keyed by their state or route. `namespace` is that of the custom metrics that they write.
    """

    namespace: str
    functions: Mapping[str, MonitoredFunction]

    def get_lambda_metric(self, name: str, metric: str, statistic: str, label: str | None = None) -> cloudwatch.Metric:
        """Return one of Lambda's own metrics, such as `Duration`, for the function of the state or route `name`."""
        return cloudwatch.Metric(
            namespace="AWS/Lambda",
            metric_name=metric,
            dimensions_map={"FunctionName": self.functions[name].name},
            statistic=statistic,
            period=PERIOD,
            label=label,
        )

    def list_lambda_metrics(self, metric: str, statistic: str) -> list[cloudwatch.IMetric]:
        """Return one of Lambda's metrics for each function."""
        return [self.get_lambda_metric(name, metric, statistic, name) for name in self.functions]

    def list_cold_start_metrics(self) -> list[cloudwatch.IMetric]:
        """Return the cold starts of each function.

        Ticks, the functions that run each minute, do not count theirs, because each metric has a monthly price.
        """
        return [
            self._get_custom_metric(f"{name}{COLD_START}", name, "Sum", name)
            for name in self.functions
            if name not in TICKS
        ]

    def get_state_metric(
        self, name: str, *, statistic: str = "Sum", label: str | None = None, period: Duration = PERIOD
    ) -> cloudwatch.Metric:
        """Return a custom metric of `edgetrain.aws.telemetry.KINDS`.

        Its `name` begins with that of the function or the route that writes it.

        Raises:
            KeyError: there is no such metric.
        """
        KINDS[name]  # only for the KeyError, so that a misspelt name fails the synthesis
        functions = {route: one.needs.function for route, one in ROUTES.items()} | {one: one for one in self.functions}
        # One name may begin with another (`GetRun`, `GetRunDetails`), so the longest match is taken.
        writer = max(filter(name.startswith, functions), key=len)
        return self._get_custom_metric(name, functions[writer], statistic, label, period)

    def by_reason(self, name: str) -> cloudwatch.MathExpression:
        """Return a metric with one line for each reason. It is only for dashboards: alarms do not support searches."""
        assert KINDS[name].by_reason  # noqa: S101
        return self._search_metric(name, REASON, "Sum")

    def by_task(self, name: str) -> cloudwatch.MathExpression:
        """Return the maximum of a metric that has tasks, with one line for each task, for a dashboard."""
        assert KINDS[name].by_task  # noqa: S101
        return self._search_metric(name, TASK, "Maximum")

    def _search_metric(self, name: str, dimension: str, statistic: str) -> cloudwatch.MathExpression:
        # This finds the metric for all values of `dimension`, which are not known when the stack is deployed. The
        # braces list the namespace and all of the metric's dimensions.
        search = f'{{"{self.namespace}","{dimension}","{SERVICE}"}} MetricName="{name}"'
        return cloudwatch.MathExpression(
            expression=f"SEARCH('{search}', '{statistic}', {PERIOD.to_seconds()})",
            label="",
            period=PERIOD,
            using_metrics={},
        )

    def _get_custom_metric(
        self, metric: str, name: str, statistic: str, label: str | None, period: Duration = PERIOD
    ) -> cloudwatch.Metric:
        """Return a custom metric that the function `name` writes."""
        return cloudwatch.Metric(
            namespace=self.namespace,
            metric_name=metric,
            dimensions_map={SERVICE: to_folder_name(name)},
            statistic=statistic,
            period=period,
            label=label,
        )


@dataclass(frozen=True, kw_only=True)
class WorkflowMetrics(FunctionMetrics):
    """The metrics of a state machine, and of the functions that it calls."""

    state_machine_arn: str

    def get_execution_metric(self, metric: str) -> cloudwatch.Metric:
        """Return one of Step Functions' metrics of the state machine."""
        return cloudwatch.Metric(
            namespace="AWS/States",
            metric_name=metric,
            dimensions_map={"StateMachineArn": self.state_machine_arn},
            statistic="Sum",
            period=PERIOD,
        )

    def build_duration_percents(self) -> list[cloudwatch.MathExpression]:
        """Return the longest invocation as a percentage of its function's time-out.

        There is one expression for each group of functions, because an alarm supports only a limited number of metrics.
        """
        # Ticks run each minute by themselves, and are not states of the state machine.
        names = [name for name in self.functions if name not in TICKS]
        starts = range(0, len(names), limits.ALARM_METRICS)
        return [self._build_duration_percent(names[start : start + limits.ALARM_METRICS]) for start in starts]

    def _build_duration_percent(self, names: Sequence[str]) -> cloudwatch.MathExpression:
        """Return the highest percentage of its time-out that an invocation of any of these functions took."""
        # The ids in a metric expression have to begin with a lower-case letter.
        metrics = {f"{name[0].lower()}{name[1:]}": name for name in names}
        # Lambda's durations are in milliseconds.
        parts = ", ".join(f"{key} / {self.functions[name].timeout_seconds * 1000:g}" for key, name in metrics.items())
        return cloudwatch.MathExpression(
            expression=f"100 * MAX([{parts}])",
            label="of the limit, %",
            period=PERIOD,
            using_metrics={key: self.get_lambda_metric(name, "Duration", "Maximum") for key, name in metrics.items()},
        )


@dataclass(frozen=True, kw_only=True)
class FederationMetrics(WorkflowMetrics):
    """The metrics of the state machine `FederatedTraining`."""

    def build_failed_runs(self) -> cloudwatch.MathExpression:
        """Return the number of failed executions, without those whose request was refused.

        The failures are Step Functions' own count, because some never reach FailRun. A stopped run is not among them.
        """
        return cloudwatch.MathExpression(
            expression="failed - FILL(refused, 0)",
            label="failed runs",
            period=PERIOD,
            using_metrics={
                "failed": self.get_execution_metric("ExecutionsFailed"),
                "refused": self._get_custom_metric("FailRunRefused", "FailRun", "Sum", None),
            },
        )

    def build_refused_percent(self, period: Duration) -> cloudwatch.MathExpression:
        """Return the percentage of refused updates among the refused and the counted ones of closed rounds.

        `FILL` lets a period without any data on refusals count as zero refusals.
        """
        return cloudwatch.MathExpression(
            expression="100 * FILL(refused, 0) / (FILL(refused, 0) + updates)",
            label="refused, %",
            period=period,
            using_metrics={
                "refused": self.get_state_metric("CloseRoundRefused", period=period),
                "updates": self.get_state_metric("CloseRoundUpdates", period=period),
            },
        )


@dataclass(frozen=True, kw_only=True)
class ApiMetrics(FunctionMetrics):
    """The metrics of the HTTP API, and of its routes' functions."""

    api_id: str
    stage: str

    def get_best_score_metric(self, task: str) -> cloudwatch.Metric:
        """Return the confidence of the best detection in an image, averaged over an hour."""
        return cloudwatch.Metric(
            namespace=self.namespace,
            metric_name="DetectObjectsBestScore",
            dimensions_map={SERVICE: to_folder_name(ROUTES["DetectObjects"].needs.function), TASK: task},
            statistic="Average",
            period=HOUR,
            label=task,
        )

    def get_stalled_metric(self) -> cloudwatch.Metric:
        """Return the percentage of devices' reports about a stalled roll-out, over an hour."""
        # Each report writes 100 if its roll-out has stalled, and otherwise 0, so the average is the percentage.
        return self.get_state_metric("AddDeviceReportStalled", statistic="Average", period=HOUR)

    def get_rollout_metrics(self) -> dict[str, cloudwatch.IMetric]:
        """Return the metrics `failed` (devices on which a version failed) and `halted` (roll-outs that have halted)."""
        # A roll-out halts because its version failed on devices, or because it did not pass a stage.
        causes = {"failures": "AddDeviceReportHalted", "stages": "WatchFleetHalted"}
        halted = cloudwatch.MathExpression(
            expression="failures + stages",  # a missing value counts as 0
            label="halted",
            period=PERIOD,
            using_metrics={cause: self.get_state_metric(name) for cause, name in causes.items()},
        )
        return {"failed": self.get_state_metric("AddDeviceReportFailed"), "halted": halted}

    def get_gateway_metric(self, metric: str, statistic: str) -> cloudwatch.Metric:
        """Return one of API Gateway's metrics of the stage."""
        return cloudwatch.Metric(
            namespace="AWS/ApiGateway",
            metric_name=metric,
            dimensions_map={"ApiId": self.api_id, "Stage": self.stage},
            statistic=statistic,
            period=PERIOD,
        )


@dataclass(frozen=True, kw_only=True)
class EndpointMetrics:
    """The metrics of the SageMaker endpoint with this physical name."""

    name: str

    def metric(self, metric: str, statistic: str) -> cloudwatch.Metric:
        """Return one of SageMaker's metrics of the endpoint's only variant."""
        return cloudwatch.Metric(
            namespace="AWS/SageMaker",
            metric_name=metric,
            dimensions_map={"EndpointName": self.name, "VariantName": VARIANT},
            statistic=statistic,
            period=PERIOD,
        )


@dataclass(frozen=True, kw_only=True)
class MonitoredResources:
    """Everything that is monitored.

    `federation` and `central` are the state machines of runs and of central trainings. `endpoints` has the tasks' own
    endpoints by task, and `shared_endpoint` serves all other tasks, if it is deployed.
    """

    federation: FederationMetrics
    central: WorkflowMetrics
    api: ApiMetrics
    endpoints: Mapping[str, EndpointMetrics]
    shared_endpoint: EndpointMetrics | None
