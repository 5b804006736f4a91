"""What Edgetrain knows about a metric from its name: whether higher is better, and how its values are shown.

The known metrics are in `METRICS`. A task's own metric declares its nature by the end of its name (`ENDINGS`).

One of a task's metrics is its *score*, which decides whether a model is better than another (`choose_score`). It must
be one that a constant answer cannot make perfect: recall, for example, is 100 % for a model that always says yes.

A version's *lineage* is the part of its manifest that records how it was made. A *trainer* is a task's own
training code, which reports its own metrics. A *share* is a fraction that is shown in percent.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True)
class Metric:
    """The nature of a metric.

    Attributes:
        title: Its name for readers.
        is_error: Lower values are better.
        is_share: Its values are from 0 to 1, and are shown in percent.
    """

    title: str
    is_error: bool = False
    is_share: bool = False

    def worst_of(self, values: Sequence[float]) -> int:
        """Return the position of the worst value, of equally bad ones the first."""
        return values.index(max(values) if self.is_error else min(values))

    def is_reached(self, value: float, wanted: float) -> bool:
        """Return whether a value is at least as good as the wanted one."""
        return value <= wanted if self.is_error else value >= wanted

    def worsening(self, new: float, old: float) -> float:
        """Return how much worse the new value is than the old one; below 0 it is better.

        An error has the unit of what is predicted, so its difference is given as a fraction of the old value, unless
        that is 0 or the error is a share. For all other metrics, it is the plain difference.
        """
        if not self.is_error:
            return old - new
        if self.is_share or not old:
            return new - old
        return (new - old) / abs(old)


def _titled(names: str, *, is_error: bool = False, is_share: bool = False) -> dict[str, Metric]:
    """Return metrics whose titles follow from their names, which are separated by spaces."""
    return {
        name: Metric(name.replace("_", " ").capitalize(), is_error=is_error, is_share=is_share)
        for name in names.split()
    }


#: How well a segmentation's predicted and true pixels overlap, without the background class. These are Edgetrain's own
#: metrics, and not Keras's loss `dice` or its metric IoU.
OVERLAPS: Final = {"dice": Metric("Dice"), "iou": Metric("IoU")}
#: By name, which is Keras's if Keras has the metric. `ap50` and `ap` are COCO's average precision. Some metrics from 0
#: to 1, such as the F1 score, are not marked as shares, and so are shown as plain numbers.
METRICS: Final[dict[str, Metric]] = {
    "loss": Metric("Loss", is_error=True),
    **_titled("accuracy binary_accuracy categorical_accuracy sparse_categorical_accuracy", is_share=True),
    "top_k_categorical_accuracy": Metric("Top-5 accuracy", is_share=True),
    "sparse_top_k_categorical_accuracy": Metric("Top-5 accuracy", is_share=True),
    **_titled("balanced_accuracy precision recall", is_share=True),
    "ap50": Metric("Average precision (AP50)", is_share=True),
    "ap": Metric("Average precision", is_share=True),
    "f1_score": Metric("F1 score"),
    "auc": Metric("AUC"),
    **_titled("micro_precision micro_recall", is_share=True),
    "micro_f1_score": Metric("Micro F1 score"),
    "micro_auc": Metric("Micro AUC"),
    "pr_auc": Metric("PR AUC"),
    **_titled("true_positives true_negatives"),
    **_titled("false_positives false_negatives", is_error=True),
    "mean_io_u": Metric("Mean IoU"),
    **OVERLAPS,
    "r2_score": Metric("R²"),
    "concordance": Metric("Concordance"),
    **_titled("pearson_correlation concordance_correlation cosine_similarity"),
    **_titled("binary_crossentropy categorical_crossentropy sparse_categorical_crossentropy", is_error=True),
    "kl_divergence": Metric("KL divergence", is_error=True),
    **_titled("hinge squared_hinge categorical_hinge poisson log_cosh_error", is_error=True),
    **_titled("mean_absolute_error mean_squared_error root_mean_squared_error", is_error=True),
    **_titled("mean_absolute_percentage_error mean_squared_logarithmic_error", is_error=True),
}
#: Harrell's C, the score of a survival model.
CONCORDANCE: Final = "concordance"
MAE: Final = "mean_absolute_error"
MSE: Final = "mean_squared_error"
RMSE: Final = "root_mean_squared_error"
#: The names of the share of examples that get the right class.
ACCURACIES: Final = frozenset({"accuracy", "sparse_categorical_accuracy", "categorical_accuracy"})
#: The description of each field `client_means` in the JSON documents.
ABOUT_MEANS: Final = (
    "Those of a trainer's `metrics` that are means of the clients' own values. "
    "For an F1 score or an AUC, such a mean differs from the value for all test examples together."
)
#: The name of the AP50 that a detector would get by answering every image with each class's median box.
CONSTANT_AP50: Final = "constant_ap50"
#: Scores that a model is compared with. They are stored among its metrics.
BASELINES: Final = {CONSTANT_AP50: Metric("AP50 of a constant box", is_share=True)}
#: Short names of metrics -> their names in `METRICS`.
SHORT_METRICS: Final = {
    "acc": "accuracy",
    "f1": "f1_score",
    "r2": "r2_score",
    "bce": "binary_crossentropy",
    "mae": "mean_absolute_error",
    "mse": "mean_squared_error",
    "rmse": "root_mean_squared_error",
    "mape": "mean_absolute_percentage_error",
    "msle": "mean_squared_logarithmic_error",
}
#: The name of a metric that a task defines ends in one of these, which determines how its values are interpreted.
ENDINGS: Final = {
    "_score": Metric(""),
    "_share": Metric("", is_share=True),
    "_error": Metric("", is_error=True),
    "_loss": Metric("", is_error=True),
}
#: Words in the names of metrics that count only one kind of mistake, also of those that a task defines.
ONE_SIDED: Final = re.compile(
    r"(^|_)(precision|recall|sensitivity|specificity|(true|false)_(positives?|negatives?)|false_alarms?|miss_rate"
    r"|[tf][pn]r?|[pn]pv)(_|$)"
)
#: Words that make such a metric a score, as in `average_precision` and `recall_at_precision`.
TWO_SIDED: Final = re.compile(r"(^|_)(average_precision|at|auc|area|f1)(_|$)")
#: Finds a top-k accuracy by its name, which has either the letter k or its value.
TOP_K: Final = re.compile(r"(^|_)top_?(?P<k>k|\d+)(_|$)")
#: Keras's default in `top_k_categorical_accuracy`.
TOP: Final = 5


def find_metric(name: str) -> Metric | None:
    """Return the metric of this name, or None if no metric can have it."""
    found = METRICS.get(SHORT_METRICS.get(name, name))
    if found is not None:
        return found
    kind = next((kind for ending, kind in ENDINGS.items() if name.endswith(ending) and name != ending), None)
    return None if kind is None else Metric(_title_own_metric(name), kind.is_error, kind.is_share)


def _title_own_metric(name: str) -> str:
    """Return the title of a metric that a task defines.

    After one of Keras's names, the ending is left out: `acc_share` is "Accuracy".
    """
    words = name.split("_")[:-1]
    # Find the longest known name at the end. The words before it stay as they are.
    for begin in range(len(words)):
        last = "_".join(words[begin:])
        if (known := METRICS.get(SHORT_METRICS.get(last, last))) is not None:
            return " ".join([*words[:begin], known.title.lower()]).capitalize() if begin else known.title
    return name.replace("_", " ").capitalize()


def is_score(name: str, *, value: float | None = None, classes: int | None = None) -> bool:
    """Return whether a metric may decide between models. It may not if a constant answer can make it perfect.

    Args:
        name: The metric's name.
        value: A measured value. It matters only for a top-k accuracy whose k or `classes` are unknown: a perfect value
            is then taken as the sign that the metric is trivial.
        classes: The task's number of classes. A top-k accuracy is always perfect with at most k classes.
    """
    if (top := TOP_K.search(name)) is None:
        return ONE_SIDED.search(name) is None or TWO_SIDED.search(name) is not None
    # The top-k accuracies in `METRICS` have the default k.
    if classes and name in METRICS:
        return classes > TOP
    if classes and top["k"].isdigit():
        return classes > int(top["k"])
    return value != 1


def choose_score(metrics: Iterable[str], classes: int | None = None) -> str:
    """Return the metric that decides which model is better: the first that `is_score`, or else the loss.

    Args:
        metrics: The names in the task's order, or a mapping with their values. They may lack the loss.
        classes: The task's number of classes, if it is known.
    """
    values = metrics if isinstance(metrics, Mapping) else {}
    candidates = (name for name in metrics if name != "loss" and name not in BASELINES)
    return next((name for name in candidates if is_score(name, value=values.get(name), classes=classes)), "loss")


def choose_shared_score(*results: Mapping[str, float]) -> str | None:
    """Return the metric that decides between the results of several models. None: they have no score in common."""
    shared = [name for name in results[0] if all(name in result for result in results)]
    # With the lowest value of each metric, a top-k accuracy counts as trivial only if it is perfect in all results.
    score = choose_score({name: min(result[name] for result in results) for name in shared})
    return score if score in shared else None


def main_metric(metrics: Collection[str], classes: int | None = None) -> str:
    """Return the metric that is shown for measured results: their score, or the first metric if they have none."""
    score = choose_score(metrics, classes)
    return score if score in metrics else next(iter(metrics), score)


def metric_of(name: str) -> Metric:
    """Return the metric of this name. For an unknown name, higher values count as better."""
    return find_metric(name) or BASELINES.get(name) or Metric(name.replace("_", " ").capitalize())


def noise_words(metric: str, deviation: float | None) -> str:
    """Return what follows a metric whose noise has this standard deviation; nothing if it is exact."""
    if deviation is None:
        return ""
    amount = f"{100 * deviation:.1f} points" if metric_of(metric).is_share else f"{float(f'{deviation:.2g}'):,g}"
    return f" (noise ± {amount})"


def means_words(shown: Iterable[str], means: Collection[str], form: str = " ({})") -> str:
    """Return a remark such as " (mean over clients)" to follow some metrics, or "" if none of them is such a mean.

    Args:
        shown: The names of the metrics that the text shows.
        means: The names of all metrics that are means of the clients' own values.
        form: The remark's frame, with `{}` for its words.
    """
    names = list(shown)
    among = [name for name in names if name in means]
    if not among:
        return ""
    which = "" if among == names else f"{', '.join(among)}: "
    noun = "means" if len(among) > 1 else "mean"
    return form.format(f"{which}{noun} over clients")


def heading_of(name: str, means: Collection[str]) -> str:
    """Return a metric's name, with a remark if it is one of the `means` over clients."""
    return name + means_words([name], means)


def choose_naive_metric(first_metric: str) -> str:
    """Return the error in which a task with this first metric is compared with naive answers.

    A naive answer is a simple rule for predicting a number, such as repeating the last value.
    """
    return MAE if SHORT_METRICS.get(first_metric, first_metric) == MAE else RMSE
