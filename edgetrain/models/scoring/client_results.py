"""Compute a model's results for each client, and rank the clients from the weakest.

A good mean can hide clients for which the model fails, so reports also list the weakest clients
(docs/adr/0053-judging-every-model.md). There are two ways to get there:

- Code that measures a whole test set, and knows each example's client, calls `average_by_client` and `rank_clients`.
- If each client was measured separately, there is a `ClientEvaluation` of each, and `rank_evaluations` takes these.
"""

from collections.abc import Sequence
from statistics import quantiles
from typing import TYPE_CHECKING, Final

from edgetrain.contracts.assessment import MAX_LISTED_CLIENTS, ClientResult, ClientResults
from edgetrain.contracts.metrics import metric_of
from edgetrain.contracts.round_metrics import ClientEvaluation

if TYPE_CHECKING:  # functions that only read results start without NumPy
    from edgetrain.common.array_types import Array

#: The metrics by which clients are ranked if possible, in this order. They are defined even for a client with one
#: example or one class.
PREFERRED_METRICS: Final = ("accuracy", "mean_absolute_error", "root_mean_squared_error")
#: Clients are never ranked by these. They divide by the variation of a client's labels, so a client with uniform labels
#: would look weak.
UNFIT_METRICS: Final = frozenset({"r2", "r2_score", "pearson_correlation", "concordance_correlation"})


def average_by_client(
    owners: Sequence[str], sums: "Array", counts: "Array", errors: "Array | None" = None
) -> list[ClientResult]:
    """Return each client's mean of a metric, in the order of the clients' names.

    The mean is the client's total of `sums`, divided by its total of `counts`. All arrays have one number for each
    example.

    Args:
        owners: The client of each example. An example whose owner is "" belongs to no client.
        sums: For each example, the sum of the metric over its labels.
        counts: For each example, the number of labels in that sum. A client whose total is 0 is left out.
        errors: For each example, the sum of its signed errors. If given, their mean is the client's bias.
    """
    rows: dict[str, list[int]] = {}
    for row, owner in enumerate(owners):
        rows.setdefault(owner, []).append(row)
    results = []
    for client, client_rows in sorted(rows.items()):
        count = counts[client_rows].sum()
        if not client or not count:
            continue
        value = float(sums[client_rows].sum() / count)
        bias = None if errors is None else float(errors[client_rows].sum() / count)
        results.append(ClientResult(client=client, examples=len(client_rows), value=value, bias=bias))
    return results


def rank_clients(metric: str, results: Sequence[ClientResult]) -> ClientResults | None:
    """Return the weakest clients by the `metric` of this name, and the percentiles of all; None for fewer than two.

    Of equally weak clients, the one with more examples is first.
    """
    if len(results) < 2:
        return None
    kind = metric_of(metric)
    # The weakest client has the highest error, or the lowest value of any other metric.
    sign = -1 if kind.is_error else 1
    ranked = sorted(results, key=lambda result: (sign * result.value, -result.examples, result.client))
    # Of the nine deciles, these are the first, the fifth and the ninth.
    p10, p50, p90 = quantiles([result.value for result in results], n=10, method="inclusive")[::4]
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
    """Rank clients that were measured one by one, by the first suitable metric that all of them have.

    `PREFERRED_METRICS` are tried first, then the first client's other metrics, and the loss last. The result is None if
    there is no such metric, or if there are fewer than two clients.
    """
    measured = sorted(evaluations[0].metrics if evaluations else (), key=lambda name: name == "loss")
    for metric in (*PREFERRED_METRICS, *measured):
        if metric not in UNFIT_METRICS and all(metric in evaluation.metrics for evaluation in evaluations):
            return rank_clients(
                metric,
                [
                    ClientResult(
                        client=evaluation.client, examples=evaluation.examples, value=evaluation.metrics[metric]
                    )
                    for evaluation in evaluations
                ],
            )
    return None
