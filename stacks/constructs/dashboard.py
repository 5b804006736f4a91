"""The dashboard: runs and rounds on top, then clients, functions, the API and the endpoints."""

from collections.abc import Sequence
from typing import Final

from aws_cdk import Duration
from aws_cdk import aws_cloudwatch as cloudwatch
from constructs import Construct

from stacks.constructs.metrics import PERIOD, Watched

SHOWN: Final = Duration.hours(3)
#: CloudWatch's grid has 24 columns.
WIDTH: Final = 24
HEIGHT: Final = 6


class Dashboard(Construct):
    """One dashboard of the whole application."""

    def __init__(
        self, scope: Construct, construct_id: str, *, watched: Watched, alarms: Sequence[cloudwatch.IAlarm]
    ) -> None:
        super().__init__(scope, construct_id)
        status = cloudwatch.AlarmStatusWidget(title="Alarms", width=WIDTH, height=4, alarms=list(alarms))
        self.dashboard = cloudwatch.Dashboard(
            self,
            "Dashboard",
            default_interval=SHOWN,
            widgets=[
                [status],
                _runs(watched),
                _clients(watched),
                _trainings(watched),
                _functions(watched),
                _api(watched),
                _devices(watched),
            ],
        )


def _runs(watched: Watched) -> list[cloudwatch.IWidget]:
    federation = watched.federation
    ended = [
        federation.executions(f"Executions{status}")
        for status in ("Started", "Succeeded", "Failed", "Aborted", "TimedOut")
    ]
    seconds = [
        federation.measure("EvaluateModelRoundSeconds", statistic=statistic, label=statistic)
        for statistic in ("Average", "Maximum")
    ]
    spare = federation.measure("SealRoundSpare", statistic="Minimum", label="updates beyond the quorum")
    return _row(
        _graph("Runs", ended),
        _graph("Seconds of a round", seconds),
        _graph("Spare updates (0: exactly the quorum)", [spare]),
        _graph("Runs that failed, by error", [federation.by_reason("FailRunFailed")]),
    )


def _clients(watched: Watched) -> list[cloudwatch.IWidget]:
    federation = watched.federation
    trained = [
        federation.measure("TrainClientTrained", label="trained"),
        federation.measure("TrainClientRefused", label="refused"),
        federation.measure("TrainClientFailed", label="failed, tried again"),
    ]
    seconds = [
        federation.measure("TrainClientSeconds", statistic=statistic, label=statistic) for statistic in ("p50", "p99")
    ]
    moved = [
        federation.measure("TrainClientBytes", label="updates stored"),
        federation.measure("AggregateTileBytes", label="updates summed"),
    ]
    return _row(
        _graph("Clients", trained),
        _graph("Updates that do not count, by reason", [federation.by_reason("CloseRoundRefused")]),
        _graph("Seconds of a client", seconds),
        _graph("Bytes", moved),
    )


def _trainings(watched: Watched) -> list[cloudwatch.IWidget]:
    central = watched.central
    ended = [central.executions(f"Executions{status}") for status in ("Started", "Succeeded", "Failed", "Aborted")]
    versions = [
        central.measure("RegisterModelRegistered", label="registered"),
        central.measure("PromoteModelPromoted", label="promoted"),
    ]
    return _row(
        _graph("Central trainings", ended),
        _graph("Versions of central trainings", versions),
        _graph("Versions that did not become live, by reason", [central.by_reason("RejectModelRejected")]),
        _graph("Central trainings that failed, by error", [central.by_reason("FailTrainingFailed")]),
    )


def _functions(watched: Watched) -> list[cloudwatch.IWidget]:
    federation, central = watched.federation, watched.central
    groups = (federation, central, watched.api)
    longest = [*federation.duration_percents(), *central.duration_percents()]
    return _row(
        _graph("Errors", [metric for group in groups for metric in group.every("Errors", "Sum")]),
        _graph("Throttles", [metric for group in groups for metric in group.every("Throttles", "Sum")]),
        _graph("Longest invocation, % of its function's limit", longest),
        _graph("Cold starts", [metric for group in groups for metric in group.cold_starts()]),
    )


def _api(watched: Watched) -> list[cloudwatch.IWidget]:
    api = watched.api
    answers = [api.answers(metric, "Sum") for metric in ("Count", "4xx", "5xx")]
    deployed = [one for one in (*watched.endpoints.values(), watched.shared_endpoint) if one is not None]
    endpoints = [
        endpoint.metric(metric, "Sum")
        for endpoint in deployed
        for metric in ("Invocations", "Invocation4XXErrors", "Invocation5XXErrors")
    ]
    slow = [endpoint.metric("ModelLatency", "p99") for endpoint in deployed]
    return _row(
        _graph("Requests to the API", answers),
        _graph("Milliseconds of a request", [api.answers("Latency", statistic) for statistic in ("p50", "p99")]),
        _graph("Requests to endpoints", endpoints),
        _graph("Microseconds of an endpoint's container, p99", slow),
    )


def _devices(watched: Watched) -> list[cloudwatch.IWidget]:
    api = watched.api
    return _row(
        _graph("Score of an image's best detection, %", [api.best_score(task) for task in watched.endpoints]),
        _graph("Roll-outs to devices", list(api.rollouts().values())),
        _graph("Reports of a stalled roll-out, %", [api.stalled()]),
    )


def _graph(title: str, metrics: Sequence[cloudwatch.IMetric]) -> cloudwatch.GraphWidget | None:
    """Return a graph, or None if the deployment has none of its metrics."""
    return cloudwatch.GraphWidget(title=title, left=list(metrics), period=PERIOD, height=HEIGHT) if metrics else None


def _row(*widgets: cloudwatch.GraphWidget | None) -> list[cloudwatch.IWidget]:
    return [widget for widget in widgets if widget is not None]
