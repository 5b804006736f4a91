"""Make the yardsticks by which the gate judges versions, and carry them from one version to the next (ADR 86).

A *yardstick* is what a new version must reach to go live without a person: the metrics, how many examples of each class
were found, and the amount of training data. Comparing only with the live version would let many small losses add up, so
`raise_yardstick` keeps the best level that earlier versions have reached.
"""

from collections.abc import Mapping
from math import sqrt
from typing import Final

from edgetrain.contracts import DataIndex
from edgetrain.contracts.assessment import Assessment, ClassCounts
from edgetrain.contracts.metrics import BASELINES, choose_shared_score, metric_of
from edgetrain.contracts.quality import BoxCounts
from edgetrain.contracts.results import ModelResults, find_effective
from edgetrain.contracts.yardsticks import FoundExamples, ReleaseTerms, TrainingData, Yardstick
from edgetrain.models.evaluation.chance import estimate_chance, scale_deviation
from edgetrain.models.evaluation.comparison import is_worse

#: The most classes of a yardstick that is stored or sent.
MAX_CLASSES: Final = 100
#: A class is expected of all later versions once this many independent examples were found. Fewer may be luck.
MIN_LASTING_FINDS: Final = 10


def make_yardstick(metrics: Mapping[str, float], results: ModelResults | None, training: TrainingData) -> Yardstick:
    """Return the yardstick of one version."""
    # `BASELINES` are stored among the metrics, but score a trivial answer, such as a constant box, and not the model.
    model_metrics = {name: value for name, value in metrics.items() if name not in BASELINES}
    if results is None:
        return Yardstick(metrics=model_metrics, training=training)
    # A detector's results are not an `Assessment`, and count images.
    examples = results.examples if isinstance(results, Assessment) else results.test.pictures
    effective = find_effective(results)
    return Yardstick(
        metrics=model_metrics,
        test_examples=examples,
        effective_examples=effective,
        classes=count_finds(results.classes, examples, effective),
        training=training,
    )


def count_finds(
    classes: Mapping[str, ClassCounts | BoxCounts], tested: int, effective: float | None
) -> dict[str, FoundExamples]:
    """Return what a classifier or a detector has found of each class that has test examples.

    All `tested` examples are worth `effective` independent ones, unless that is None.
    """
    worth = compute_worth(tested, effective)
    found = {}
    for name, counts in classes.items():
        examples = counts.examples if isinstance(counts, ClassCounts) else counts.objects
        if examples:
            found[name] = FoundExamples(examples=examples, right=counts.right, worth=worth)
    return found


def compute_worth(examples: int, effective: float | None) -> float:
    """Return how many independent examples one of these is worth."""
    return effective / examples if effective and effective < examples else 1


def count_imported(index: DataIndex) -> TrainingData:
    """Return the clients, the training examples and the classes of an import."""
    # If the examples are not counted, each client has the placeholder 1, so their number is unknown, and given as 0.
    examples = sum(client.num_examples for client in index.clients) if index.is_counted else 0
    labels = index.encoding.labels if index.encoding else ()
    classes = tuple(name for name, count in zip(labels, index.examples_per_label, strict=False) if count)
    return TrainingData(clients=len(index.clients), min_examples=examples, max_examples=examples, classes=classes)


def shorten(yardstick: Yardstick) -> Yardstick:
    """Return a yardstick with at most `MAX_CLASSES` classes, those that were found most often."""
    commonest = sorted(yardstick.classes.items(), key=lambda entry: -entry[1].right)[:MAX_CLASSES]
    training = yardstick.training.model_copy(update={"classes": yardstick.training.classes[:MAX_CLASSES]})
    return yardstick.model_copy(update={"classes": dict(commonest), "training": training})


def find_shared_metric(new: Yardstick, old: Yardstick) -> str | None:
    """Return the score by which two yardsticks are compared, if they have one in common."""
    return choose_shared_score(new.metrics, old.metrics)


def raise_yardstick(terms: ReleaseTerms, new: Yardstick) -> Yardstick:
    """Return what later versions have to reach once `new` has passed the gate, and is live.

    It never falls, so small losses cannot add up.
    It rises only by what chance does not explain, so a lucky result refuses no successor.
    """
    # `earlier` covers all versions since a person last chose the live one. Without it, the live version is the level.
    old = terms.earlier or terms.live
    if old is None:
        return shorten(new)
    best = _discount_chance(new)
    if (metric := find_shared_metric(new, old)) is not None:
        # A later version may fall short of a yardstick by at least the chance of that yardstick's test set. The
        # stricter one is therefore the one with the better floor, which is why `best` is discounted a second time here.
        new_floor, old_floor = (_discount_chance(one).metrics[metric] for one in (best, old))
        if is_worse(metric, new_floor, old_floor):
            best = old
    # The metrics are taken whole from one of the two. The classes and the amount of data are raised one by one.
    classes = dict(old.classes)
    for name, found in new.classes.items():
        if found.independent_finds >= MIN_LASTING_FINDS:
            classes[name] = max(classes.get(name, found), found, key=_compute_sure_recall)
    examples = max(old.training.min_examples, new.training.min_examples)
    clients = max(old.training.clients, new.training.clients)
    # The names of the trained classes are not carried on; only the test set's `classes` are.
    training = TrainingData(clients=clients, min_examples=examples, max_examples=examples)
    return shorten(best.model_copy(update={"classes": classes, "training": training}))


def _discount_chance(yardstick: Yardstick) -> Yardstick:
    """Return a yardstick whose metrics are worse by as much as chance may have improved them, if that is known."""
    examples = yardstick.independent_examples
    metrics = {}
    for name, value in yardstick.metrics.items():
        chance = estimate_chance(examples, scale_deviation(name, value, yardstick.deviation)) if examples else 0
        # An error has the unit of what is predicted, so its chance is a fraction of its value.
        metrics[name] = value + chance * abs(value) if metric_of(name).is_error else value - chance
    return yardstick.model_copy(update={"metrics": metrics})


def _compute_sure_recall(found: FoundExamples) -> float:
    """Return a class's recall, less what chance may have added on so few examples."""
    return found.recall - 1 / sqrt(found.examples * found.worth)
