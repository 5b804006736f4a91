"""The remark that names a stronger model, with its price, for a weak detector or classifier of images.

The *price* is not money: it is the size of the model's file, and its time for an image. `verdicts.py` adds the remark
to a model's verdict, unless the run was private. A detector's results are a `Quality`, and those of any other model an
`Assessment`.
"""

from typing import Final

from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.quality import Quality
from edgetrain.contracts.results import ModelResults
from edgetrain.models.evaluation.detectors import TASK

#: The value of `--model` that the remark proposes.
STRONGER: Final = "dinov2"
Prices = dict[str, tuple[float, float]]
#: A model -> the megabytes of its file, and its milliseconds for an image on one core.
#: A test compares them with docs/central.md.
DETECTORS: Final[Prices] = {"mobilenet": (4.6, 18), "mobilenet-large": (3.8, 42), STRONGER: (26, 1000)}
CLASSIFIERS: Final[Prices] = {
    "small": (0.7, 0.4),
    "mobilenet": (4.6, 13),
    "efficientnet": (8.3, 22),
    STRONGER: (23, 116),
}
#: From these scores on, a model does not count as weak.
GOOD_AP50: Final = 0.7
GOOD_ACCURACY: Final = 0.85


def suggest_stronger_model(results: ModelResults | None) -> tuple[str, ...]:
    """Return a remark if these are weak results of a small model that `--model` has chosen; otherwise nothing.

    The tuple has one sentence, or is empty. Among detectors, only those of the built-in task (`TASK`) get the remark.
    """
    if isinstance(results, Quality) and results.task == TASK and results.test.objects and results.test.ap50 < GOOD_AP50:
        return _compare_prices(DETECTORS, results.model, "import or build")
    # Results without an accuracy, such as a regression's, never count as weak. `image_model` is None unless the model
    # classifies colour images.
    if isinstance(results, Assessment) and results.scores.get("accuracy", 1) < GOOD_ACCURACY:
        return _compare_prices(CLASSIFIERS, results.image_model, "generate a new task")
    return ()


def _compare_prices(prices: Prices, model: str | None, action: str) -> tuple[str, ...]:
    """Return the remark that compares `model` with the stronger one in size and speed.

    Return nothing if `model` is the stronger one, or is not in `prices`. `action` says what the user has to do with
    `--model`, such as "import or build".
    """
    if model is None or model == STRONGER or model not in prices:
        return ()
    size, time = prices[STRONGER]
    own_size, own_time = prices[model]
    remark = (
        f"For a model that is often more accurate, {action} with `--model {STRONGER}`. "
        f"It takes about {time:,} ms for an image on one core instead of {own_time}, "
        f"and has {size:g} MB instead of {own_size:g} (docs/central.md#which-model)."
    )
    return (remark,)
