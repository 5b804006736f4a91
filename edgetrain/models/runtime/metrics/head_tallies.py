"""The parts of a tally for a model with several outputs, or *heads*.

A tally is a vector of counts and sums that clients can add up, and from which the metrics follow (`tallies.py`). Each
head is counted as if it were a separate model, in parts that are named `HEAD/PART`.

A `Part` is a named section of a tally; its `count` returns the numbers for a sample of labels and answers, with a given
number of bins in each histogram. A `Formula` computes a metric from a part's sums, the number of rows, and
`only_defined`, which leaves out what would divide by 0. A metric's *recipe* is the pair of both. The *verdict* on a
model compares each head with its *constant answer*, the best one that ignores the input.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from math import prod

from edgetrain.contracts import TaskSpec
from edgetrain.contracts.heads import Head
from edgetrain.models.runtime.metrics.class_metrics import Counts
from edgetrain.models.runtime.metrics.heads import describe_as_task
from edgetrain.models.runtime.metrics.tally_parts import Formula, Part, recipe_of


def find_head_recipe(spec: TaskSpec, metric: str) -> tuple[Part, Formula] | None:
    """Return what clients count for a metric of one head, and its formula; None for any other metric."""
    head = next((one for one in spec.heads if metric in one.metrics), None)
    # `head.metrics` maps a metric's name in the task to its plain name, such as `accuracy`.
    return None if head is None else _adapt_recipe(spec, head, head.metrics[metric])


def list_verdict_parts(spec: TaskSpec) -> Iterator[Part]:
    """Yield for each head the part from which its constant answer follows."""
    for head in spec.heads:
        # A head without a loss has no labels, and is not judged.
        if head.has_loss:
            # Only the part is wanted: that of R² has the sums of each number, and that of the balanced accuracy the
            # counts of each class.
            yield _adapt_recipe(spec, head, "r2_score" if head.kind == "regression" else "balanced_accuracy")[0]


def select_head_sums(head: Head, sums: Mapping[str, Counts]) -> dict[str, Counts]:
    """Return a head's parts of a tally, under the names that they have for a model with one output."""
    prefix = f"{head.name}/"
    return {name.removeprefix(prefix): part for name, part in sums.items() if name.startswith(prefix)}


def _adapt_recipe(spec: TaskSpec, head: Head, metric: str) -> tuple[Part, Formula]:
    """Return a metric's part and formula for one head: the usual ones, applied to only that head's answers."""
    part, formula = recipe_of(describe_as_task(spec, head), metric)
    adapted = replace(
        part, name=f"{head.name}/{part.name}", count=lambda sample, bins: part.count(sample.heads[head.name], bins)
    )
    # The tally's rows are examples. A head with a class for each step or pixel counts each of these as a row;
    # `head.steps` is their shape, and () for any other head.
    return adapted, lambda sums, rows, only_defined: formula(sums, rows * prod(head.steps), only_defined)
