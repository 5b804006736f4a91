"""Convert a model's answers to the classes of examples that were labelled for another version.

Two versions are compared on the same examples, although one may lack a class, or have its classes in another order. A
class that the model lacks gets the logit `NEVER_LOGIT`, so it is never predicted. Classes that only the model has come
after those of the examples. `measure_answers` in `models/runtime/frozen.py` calls both functions.

*Answers* are the model's logits, with the classes on the last axis.
"""

from collections.abc import Sequence

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import Kind
from edgetrain.limits import NEVER_LOGIT
from edgetrain.models.runtime.metrics.task_metrics import complete_logits, is_single_logit
from edgetrain.models.scoring.decisions import decide_classes


def move_answers(kind: Kind, answers: Array, places: Sequence[int], width: int) -> Array:
    """Return the model's logits rearranged for `width` classes. The model's class i moves to position `places[i]`.

    `kind` is the task's kind, such as `classification` or `multilabel`.
    """
    # A model of two classes may have only one logit. It is first expanded to one for each class.
    if is_single_logit(kind, len(places), answers.shape[-1]):
        answers = complete_logits(answers)
    # This changes no probability, and makes the best logit 0, so that `NEVER_LOGIT` is far below it.
    if kind == "classification":
        answers = answers - answers.max(-1, keepdims=True)
    moved = np.full((*answers.shape[:-1], width), NEVER_LOGIT, answers.dtype)
    moved[..., [*places]] = answers
    return moved


def reduce_to_two(answers: Array, labels: Array, thresholds: Sequence[float] | None) -> Array:
    """Return logits for only the first two classes. If the model predicts a further class, they predict the wrong one.

    This is for a task of two classes whose model knows more. Precision, recall and AUC count only the second of two
    classes, so a third class would change their meaning.

    `labels` has each example's true class, 0 or 1. `thresholds` decide the predicted class, if the model has any.
    """
    # For each example, two logits that rule out its true class.
    wrong = np.where(labels[..., None] == np.arange(2), NEVER_LOGIT, 0).astype(answers.dtype)
    return np.where(decide_classes(answers, thresholds, are_logits=True)[..., None] > 1, wrong, answers[..., :2])
