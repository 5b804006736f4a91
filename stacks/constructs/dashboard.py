"""The CloudWatch dashboard: the alarms, and then one row of graphs for each part of the application.

`watched` describes the metrics of the federated runs (`federation`), the central trainings (`central`), the API and the
SageMaker endpoints. A custom metric's name begins with that of the function that writes it, as in `SealRoundSpare`;
docs/reference/metrics.md explains each. `by_reason` and `by_task` give one line for each reason or task.
"""

from collections.abc import Sequence
from typing import Final

from aws_cdk import Duration
from aws_cdk import aws_cloudwatch as cloudwatch
from constructs import Construct

from edgetrain.deployment.endpoint_settings import OWN_ENDPOINT_TASKS
from stacks.constructs.metrics import PERIOD, MonitoredResources

DEFAULT_TIME_RANGE: Final = Duration.hours(3)
#: CloudWatch's grid has 24 columns.
WIDTH: Final = 24
HEIGHT: Final = 6


class Dashboard(Construct):
    """One dashboard of the whole application."""

    def __init__(
        self, scope: Construct, construct_id: str, *, watched: MonitoredResources, alarms: Sequence[cloudwatch.IAlarm]
    ) -> None:
        super().__init__(scope, construct_id)
        status = cloudwatch.AlarmStatusWidget(title="Alarms", width=WIDTH, height=4, alarms=list(alarms))
        self.dashboard = cloudwatch.Dashboard(
            self,
            "Dashboard",
            default_interval=DEFAULT_TIME_RANGE,
            widgets=[
                [status],
                _build_runs_row(watched),
                _build_clients_row(watched),
                _build_trainings_row(watched),
                _build_functions_row(watched),
                _build_api_row(watched),
                _build_devices_row(watched),
                _build_drift_row(watched),
            ],
        )


def _build_runs_row(watched: MonitoredResources) -> list[cloudwatch.IWidget]:
    """Return the graphs of runs: outcomes, duration of rounds, updates beyond the quorum, and failures by error."""
    federation = watched.federation
    ended = [
        federation.get_execution_metric(f"Executions{status}")
        for status in ("Started", "Succeeded", "Failed", "Aborted", "TimedOut")
    ]
    seconds = [
        federation.get_state_metric("EvaluateModelRoundSeconds", statistic=statistic, label=statistic)
        for statistic in ("Average", "Maximum")
    ]
    # The quorum is the least number of updates that a round needs. The value is negative if a round has missed it.
    spare = federation.get_state_metric("SealRoundSpare", statistic="Minimum", label="updates beyond the quorum")
    return _build_row(
        _build_graph("Runs", [*ended, federation.get_state_metric("FailRunRefused", label="refused at the start")]),
        _build_graph("Seconds of a round", seconds),
        _build_graph("Spare updates (0: exactly the quorum)", [spare]),
        _build_graph("Runs that failed, by error", [federation.by_reason("FailRunFailed")]),
    )


def _build_clients_row(watched: MonitoredResources) -> list[cloudwatch.IWidget]:
    """Return the graphs of clients: outcomes, refusals by reason, training time, and the bytes of their updates."""
    federation = watched.federation
    trained = [
        federation.get_state_metric("TrainClientTrained", label="trained"),
        federation.get_state_metric("TrainClientRefused", label="refused"),
        federation.get_state_metric("TrainClientFailed", label="failed, tried again"),
    ]
    seconds = [
        federation.get_state_metric("TrainClientSeconds", statistic=statistic, label=statistic)
        for statistic in ("p50", "p99")
    ]
    moved = [
        federation.get_state_metric("TrainClientBytes", label="updates stored"),
        federation.get_state_metric("AggregateTileBytes", label="updates summed"),
    ]
    return _build_row(
        _build_graph("Clients", trained),
        _build_graph("Updates that do not count, by reason", [federation.by_reason("CloseRoundRefused")]),
        _build_graph("Seconds of a client", seconds),
        _build_graph("Bytes", moved),
    )


def _build_trainings_row(watched: MonitoredResources) -> list[cloudwatch.IWidget]:
    """Return the graphs of central trainings: outcomes, versions, rejections by reason, and failures by error."""
    central = watched.central
    ended = [
        central.get_execution_metric(f"Executions{status}") for status in ("Started", "Succeeded", "Failed", "Aborted")
    ]
    versions = [
        central.get_state_metric("RegisterModelRegistered", label="registered"),
        central.get_state_metric("PromoteModelPromoted", label="promoted"),
    ]
    return _build_row(
        _build_graph("Central trainings", ended),
        _build_graph("Versions of central trainings", versions),
        _build_graph("Versions that did not become live, by reason", [central.by_reason("RejectModelRejected")]),
        _build_graph("Central trainings that failed, by error", [central.by_reason("FailTrainingFailed")]),
    )


def _build_functions_row(watched: MonitoredResources) -> list[cloudwatch.IWidget]:
    """Return the graphs of Lambda functions: errors, throttles, duration as a share of the timeout, and cold starts."""
    federation = watched.federation
    central = watched.central
    groups = (federation, central, watched.api)
    longest = [*federation.build_duration_percents(), *central.build_duration_percents()]
    return _build_row(
        _build_graph("Errors", [metric for group in groups for metric in group.list_lambda_metrics("Errors", "Sum")]),
        _build_graph(
            "Throttles", [metric for group in groups for metric in group.list_lambda_metrics("Throttles", "Sum")]
        ),
        _build_graph("Longest invocation, % of its function's limit", longest),
        _build_graph("Cold starts", [metric for group in groups for metric in group.list_cold_start_metrics()]),
    )


def _build_api_row(watched: MonitoredResources) -> list[cloudwatch.IWidget]:
    """Return the graphs of requests, errors and latency, for the API and for the endpoints."""
    api = watched.api
    answers = [api.get_gateway_metric(metric, "Sum") for metric in ("Count", "4xx", "5xx")]
    deployed = [
        endpoint_metrics
        for endpoint_metrics in (*watched.endpoints.values(), watched.shared_endpoint)
        if endpoint_metrics is not None
    ]
    endpoints = [
        endpoint.metric(metric, "Sum")
        for endpoint in deployed
        for metric in ("Invocations", "Invocation4XXErrors", "Invocation5XXErrors")
    ]
    latencies = [endpoint.metric("ModelLatency", "p99") for endpoint in deployed]
    return _build_row(
        _build_graph("Requests to the API", answers),
        _build_graph(
            "Milliseconds of a request", [api.get_gateway_metric("Latency", statistic) for statistic in ("p50", "p99")]
        ),
        _build_graph("Requests to endpoints", endpoints),
        _build_graph("Microseconds of an endpoint's container, p99", latencies),
    )


def _build_drift_row(watched: MonitoredResources) -> list[cloudwatch.IWidget]:
    """Return the graphs of drift, evaluations, and what needs attention.

    Drift is the share of a day's values that have moved since the first days (`WatchFleetDistance`), or compared with
    the version's test data (`WatchFleetReferenceDistance`). It is computed from counts that devices and endpoints send,
    and the backlog is the age of the oldest counts that still wait to be processed. Worsening is how much worse than
    expected a version is in a run that only measures it. The last graph has the number of alarming entries in the
    operator's list *Needs attention*, and the number of their causes that are new.
    """
    api = watched.api
    return _build_row(
        _build_graph("Drift, %", [api.by_task("WatchFleetDistance"), api.by_task("WatchFleetReferenceDistance")]),
        _build_graph("Backlog of counts, seconds", [api.get_state_metric("WatchFleetBacklog", statistic="Maximum")]),
        _build_graph("Worsening in evaluations, %", [watched.federation.by_task("EvaluateModelWorsening")]),
        _build_graph(
            "Needs attention",
            [
                api.get_state_metric(name, statistic="Maximum")
                for name in ("WatchFleetAlarming", "WatchFleetNewFindings")
            ],
        ),
    )


def _build_devices_row(watched: MonitoredResources) -> list[cloudwatch.IWidget]:
    """Return the graphs of detection scores, roll-outs, and reports of stalled roll-outs."""
    api = watched.api
    # Without any task that has its own endpoint, the built-in detectors are shown.
    tasks = tuple(watched.endpoints) or OWN_ENDPOINT_TASKS
    return _build_row(
        _build_graph("Score of an image's best detection, %", [api.get_best_score_metric(task) for task in tasks]),
        _build_graph("Roll-outs to devices", list(api.get_rollout_metrics().values())),
        _build_graph("Reports of a stalled roll-out, %", [api.get_stalled_metric()]),
    )


def _build_graph(title: str, metrics: Sequence[cloudwatch.IMetric]) -> cloudwatch.GraphWidget | None:
    """Return a graph, or None if the deployment has none of its metrics."""
    return cloudwatch.GraphWidget(title=title, left=list(metrics), period=PERIOD, height=HEIGHT) if metrics else None


def _build_row(*widgets: cloudwatch.GraphWidget | None) -> list[cloudwatch.IWidget]:
    """Return one row of the dashboard, without the graphs that are None because their metrics do not exist."""
    return [widget for widget in widgets if widget is not None]
