"""Count a model's results client by client, and rank the clients (docs/adr/0053)."""

from collections.abc import Sequence
from statistics import quantiles
from typing import TYPE_CHECKING, Final

from edgetrain.contracts.assessment import MAX_LISTED_CLIENTS, ClientResult, ClientResults
from edgetrain.contracts.metrics import metric_of
from edgetrain.contracts.round_metrics import ClientEvaluation

if TYPE_CHECKING:  # functions that only read results start without NumPy
    from edgetrain.common.array_types import Array

#: These are defined for a client with one example or one class.
PREFERRED_METRICS: Final = ("accuracy", "mean_absolute_error", "root_mean_squared_error")
#: These divide by the variation within a client, so they rank the most uniform clients last.
UNFIT_METRICS: Final = frozenset({"r2", "r2_score", "pearson_correlation", "concordance_correlation"})


def average_by_client(
    owners: Sequence[str], sums: "Array", counts: "Array", errors: "Array | None" = None
) -> list[ClientResult]:
    """Return each client's total of `sums` divided by its total of `counts`, unless that is 0.

    All have an entry for each example.

    Signed `errors` give the bias in the same way. An example whose owner is "" belongs to no client.
    """
    rows: dict[str, list[int]] = {}
    for row, owner in enumerate(owners):
        rows.setdefault(owner, []).append(row)
    return [
        ClientResult(
            client=name,
            examples=len(own),
            value=float(sums[own].sum() / count),
            bias=None if errors is None else float(errors[own].sum() / count),
        )
        for name, own in sorted(rows.items())
        if name and (count := counts[own].sum())
    ]


def rank_clients(metric: str, results: Sequence[ClientResult]) -> ClientResults | None:
    """Return the weakest clients and the percentiles of all; None for fewer than two.

    Of equally weak ones, the larger is first.
    """
    if len(results) < 2:
        return None
    kind = metric_of(metric)
    sign = -1 if kind.is_error else 1
    ranked = sorted(results, key=lambda one: (sign * one.value, -one.examples, one.client))
    p10, p50, p90 = quantiles([one.value for one in results], n=10, method="inclusive")[::4]
    return ClientResults(
        metric=metric,
        title=kind.title,
        is_share=kind.is_share,
        clients=len(results),
        p10=p10,
        p50=p50,
        p90=p90,
        weakest=tuple(ranked[:MAX_LISTED_CLIENTS]),
    )


def rank_evaluations(evaluations: Sequence[ClientEvaluation]) -> ClientResults | None:
    """Rank clients that were measured one by one, by a metric that all of them have;
    by the loss only if there is no other.
    """
    own = sorted(evaluations[0].metrics if evaluations else (), key=lambda name: name == "loss")
    for metric in (*PREFERRED_METRICS, *own):
        if metric not in UNFIT_METRICS and all(metric in one.metrics for one in evaluations):
            return rank_clients(
                metric,
                [
                    ClientResult(client=one.client, examples=one.examples, value=one.metrics[metric])
                    for one in evaluations
                ],
            )
    return None
