"""Decide whether two models differ on the same test examples by more than chance explains.

A simulation compares its run's model with *baselines*, which are other ways to train, such as on pooled data (ADR 72).
Each comparison is a *row* (`Baseline`): `metrics` are those of the baseline's model, and `federated` those of the
run's. The task's *score* is the metric that decides.

A *tally* has the counts and sums of a model's answers on a group of examples, from which its metrics follow. The margin
of a difference is half of its 95 % interval, which a jackknife finds by leaving out one group at a time. A group has
whole sources. A baseline is `better` or `worse` than the run if its lead exceeds both that margin and the amount that
is too small to matter. It is `similar` if the lead and the margin together are at most twice that amount, and otherwise
`unclear`.
"""

import math
from collections.abc import Collection, Mapping, Sequence
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import TaskSpec, metric_of
from edgetrain.contracts.baselines import Baseline
from edgetrain.models.runtime.metrics.tallies import Tally, assess_tally, examples_of, findings_at, metrics_of
from edgetrain.models.scoring.intervals import UNSEEN, estimate_score

#: The tallies of a baseline's model and of the run's, on one group of examples.
Pair = tuple[Tally, Tally]
#: Smaller differences do not matter: of a score, and as a fraction of an error.
SMALL_SCORE: Final = 0.02
SMALL_ERROR: Final = 0.05
#: With fewer test examples, the margin itself is unreliable.
MIN_EXAMPLES: Final = 30


def compare_tallies(spec: TaskSpec, pairs: Sequence[Pair]) -> Baseline:
    """Return both models' metrics over all groups.

    The margin of their difference comes from leaving out one group at a time.
    """
    name = spec.score
    # [groups, 2, numbers], with the baseline's model first and the run's second.
    tallies = np.array(pairs)
    metric = metric_of(name)
    # `tallies.sum(0)` has one tally for each of the two models.
    baseline, run = (metrics_of(spec, total) for total in tallies.sum(0))
    if name not in baseline or name not in run:
        return Baseline(reason=f"{name} cannot be computed over these test examples")

    # By how much the baseline is better on these groups, which are positions or a mask. For an error, less is better.
    def compute_lead(groups: Array) -> float:
        first, second = (metrics_of(spec, total).get(name, math.nan) for total in tallies[groups].sum(0))
        return second - first if metric.is_error else first - second

    examples = examples_of(tallies[:, 0].sum(0))
    lead = compute_lead(np.arange(len(pairs)))
    is_enough = len(pairs) > 1 and examples >= MIN_EXAMPLES
    interval = estimate_score(compute_lead, np.arange(len(pairs)), "any") if is_enough else None
    margin = math.nan if interval is None else interval[1] - lead
    # An error has the unit of the labels, so what is small depends on its size. An error rate is treated as a score.
    small = SMALL_ERROR * abs(run[name]) if metric.is_error and not metric.is_share else SMALL_SCORE
    row = Baseline(metrics=baseline, federated=run, examples=examples, outcome="unclear")
    if not math.isfinite(margin):
        # Without a margin, a conclusion is possible only for a learner, such as boosted trees. It computes its model
        # from exact sums, so equal tallies are taken to show the same model.
        is_same_model = np.array_equal(tallies[:, 0], tallies[:, 1]) and spec.learner is not None
        return row.model_copy(update={"outcome": "similar"}) if is_same_model else row
    if name == "balanced_accuracy":
        # If both models find the same few rare examples, leaving out groups shows no spread for them.
        margin = max(margin, _weigh_rarest_example(spec, tallies[:, 0].sum(0)))
    if metric.is_share and (effective := _count_effective(spec, tallies[:, 1].sum(0))) is not None:
        # Models that agree on a few sources may differ on a kind of source that the test lacks.
        margin = max(margin, UNSEEN / effective)
    if abs(lead) > max(margin, small):
        outcome = "better" if lead > 0 else "worse"
    else:
        outcome = "similar" if abs(lead) + margin <= 2 * small else "unclear"
    return row.model_copy(update={"margin": margin, "outcome": outcome})


def keep_run(by_client: Mapping[str, list[Pair]], *, except_for: Collection[str]) -> dict[str, list[Pair]]:
    """Return the clients' tallies with those of the run's model on both sides, except for some clients.

    Such a client counts as a tie: it is as if it had kept the run's model.
    """
    return {
        client: pairs if client in except_for else [(of_run, of_run) for _, of_run in pairs]
        for client, pairs in by_client.items()
    }


def compare_personal(spec: TaskSpec, found: Mapping[str, list[Pair]], switched: Collection[str]) -> Baseline:
    """Return the row that compares the clients' personal models with the run's model.

    Each client uses its test examples to decide whether it *switches* to a personal model. The row's metrics cover all
    clients, because leaving out those whose personal model has lost would flatter the result. But a client that keeps
    the run's model neither gains nor loses in practice. So the outcome is `better` or `worse` only if it stays so when
    those clients count as ties.

    Args:
        spec: The task's description.
        found: Each client's tallies. Each example is answered by the model that its client would choose without it.
        switched: The clients that have left the run's model in the end.
    """
    # `row` has all clients' personal models, and `delivered` has ties for the clients that keep the run's.
    row, delivered = (
        compare_tallies(spec, [pair for pairs in tallies.values() for pair in pairs])
        for tallies in (found, keep_run(found, except_for=switched))
    )
    outcome = row.outcome
    # The outcome is None if the score could not be computed.
    if outcome is not None and not switched:
        outcome = "similar"
    elif outcome in ("better", "worse") and delivered.outcome != outcome:
        outcome = "unclear"
    counts = count_gains(spec, [found[client] for client in switched])
    return row.model_copy(update={"clients": tuple(sorted(found)), "outcome": outcome, **counts})


def _count_effective(spec: TaskSpec, tally: Tally) -> float | None:
    """Return how many independent examples those of a tally are worth, if they have sources or weights."""
    found = findings_at(spec, tally, 0) if spec.kind == "detection" else assess_tally(spec, tally)
    return None if found is None else found.effective_examples


def _weigh_rarest_example(spec: TaskSpec, tally: Tally) -> float:
    """Return by how much one test example of the rarest class changes the balanced accuracy."""
    sizes = [counts.examples for counts in assess_tally(spec, tally).classes.values() if counts.examples]
    return 1 / (len(sizes) * min(sizes)) if sizes else 0.0


def mark_loss_from_size(spec: TaskSpec, new: Baseline, known: Sequence[Pair]) -> Baseline:
    """Return the row of new clients, with `is_due_to_size` if less training data explain its loss.

    The row's models were trained without some clients, and so on fewer examples than the run. The `known` pairs measure
    them on clients that did take part. If they lose at least half as much there, being new is not the cause.
    """
    name = spec.score
    control = compare_tallies(spec, known)
    if new.outcome != "worse" or control.reason is not None:
        return new
    # `worsening(a, b)` is by how much the score `a` is worse than `b`.
    of_new, of_known = (metric_of(name).worsening(row.metrics[name], row.federated[name]) for row in (new, control))
    return new.model_copy(update={"is_due_to_size": 2 * of_known >= of_new})


def count_gains(spec: TaskSpec, clients: Sequence[Sequence[Pair]]) -> dict[str, int]:
    """Return for how many clients the run's model is the better one, and the worse one.

    Ties and undefined metrics are neither.

    The keys are the fields `gaining` and `losing` of a row. A client's metric is undefined if it would divide by 0.
    """
    name = spec.score
    losses = []
    for pairs in clients:
        baseline, run = (
            metrics_of(spec, total, only_defined=True).get(name, math.nan) for total in np.sum(pairs, axis=0)
        )
        # By how much the run's model is worse than the baseline's at this client. NaN is neither below nor above 0.
        losses.append(metric_of(name).worsening(run, baseline))
    return {"gaining": sum(loss < 0 for loss in losses), "losing": sum(loss > 0 for loss in losses)}
