"""Check what a trainer's `predict` returns, and convert it into the logits and labels that the metrics take.

A trainer is a user's own training code, and frameworks answer in different forms: logits, probabilities, a single
probability for two classes, or class numbers. The form is recognised from the shapes and values, and anything that does
not fit raises `Misused` with a remedy.

`spec.labels` are the names of the task's classes or outputs, which messages call "the file's `labels`". Elsewhere,
*labels* are the true values. A task of the kind `classification` has one class for each row, `multilabel` has a *flag*
(0 or 1) for each class, and `regression` has a number for each output.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SHORT_METRICS, TaskSpec
from edgetrain.errors import DataInvalid
from edgetrain.models.runtime.labels import CHECKS
from edgetrain.models.runtime.metrics.class_metrics import OF_CHOICES
from edgetrain.models.runtime.trainers.arrays import array_of
from edgetrain.models.runtime.trainers.calls import Misused

#: Answers and their labels, with a row for each example, step or pixel. Answers are [rows, classes or outputs], or
#: [rows, 1] for a class number or a single probability. Labels are [rows] in a classification, and otherwise have the
#: answers' shape.
Rows = tuple[Array, Array]
#: The class of a step or pixel that does not count, as in PyTorch's losses.
IGNORED: Final = -100
#: Answers are measured in pieces of about this many numbers, whatever the size of the batches.
PIECE: Final = 2**18
#: Probabilities add up to 1 within this, also in bfloat16.
TOLERANCE: Final = 0.02
#: Smaller probabilities count as this one, so that a wrong answer has a finite loss.
MIN_PROBABILITY: Final = float(np.finfo(np.float64).eps)


def pieces_of(spec: TaskSpec, returned: Any, labels: Array | None, *, for_loss: bool) -> Iterator[Rows]:
    """Yield logits or predicted numbers [rows, labels] with their labels, in pieces of a bounded size.

    The pieces are copies. Answers that are not finite stay so.

    Args:
        spec: the task's spec.
        returned: what the trainer's `predict` has returned.
        labels: the true labels; None if the trainer reads its own data, and returns them with its answers.
        for_loss: whether the loss will be computed from the answers, for which class numbers are not enough.

    Raises:
        Misused: they are not answers to these labels, or not the kind that the metrics need.
    """
    batches = _pairs(returned) if labels is None else [(_joined(returned), labels)]
    are_probabilities: bool | None = None
    for answers, truth in _regrouped((_rows(spec, *batch) for batch in batches), max(1, PIECE // len(spec.labels))):
        # The four forms: predicted numbers, class numbers or flags, one probability for each label, and a score for
        # each class, which may be a probability or a logit.
        if spec.kind == "regression":
            yield answers.astype(np.float64), truth
        elif answers.dtype.kind != "f":
            yield _of_choices(spec, answers, for_loss=for_loss), truth
        elif answers.shape[1] == 1 or spec.kind == "multilabel":
            yield _of_single_chances(spec, answers.astype(np.float64)), truth
        else:
            scores = answers.astype(np.float64)
            if are_probabilities is None:  # the first piece decides, because a short last one may add up by chance
                are_probabilities = _add_up(scores)
            if are_probabilities and not _add_up(scores):
                raise Misused("predict returns probabilities, and later other scores: expected one of the two")
            logits = np.log(np.maximum(scores, MIN_PROBABILITY)) if are_probabilities else scores
            yield logits, truth


def _pairs(returned: Any) -> Iterator[tuple[Any, Any]]:
    """Yield the batches of a `predict` that returns one pair, or yields or lists several."""
    is_list = isinstance(returned, list) and all(isinstance(batch, tuple) for batch in returned)
    count = 0
    for batch in returned if is_list or isinstance(returned, Iterator) else [returned]:
        if not isinstance(batch, tuple | list) or len(batch) != 2:  # answers, labels
            raise Misused(
                f"predict returns {type(batch).__name__}: expected (answers, labels), or `yield answers, "
                "labels` for each batch"
            )
        count += 1
        yield batch[0], batch[1]
    if not count:
        raise Misused("predict returns no batch: expected `yield answers, labels` for each")


def _joined(returned: Any) -> Any:
    """Return the answers of a `predict` that takes arrays, and may yield them by batch."""
    if isinstance(returned, tuple):
        raise Misused("predict returns a tuple: expected only the answers, because Edgetrain has the labels")
    if not isinstance(returned, Iterator):
        return returned
    # `np.array` copies each batch, because `_numbers` may share memory that the trainer overwrites with the next one.
    batches = [np.array(_numbers("answers", batch)) for batch in returned]
    if len({batch.shape[1:] for batch in batches}) != 1 or not batches[0].ndim:
        raise Misused("predict yields no batches, or some of different shapes: expected the answers of each batch")
    return np.concatenate(batches)


def _numbers(what: str, given: Any) -> Array:
    try:
        array = array_of(given)
    except (TypeError, ValueError) as error:
        raise Misused(
            f"predict returns {what} that are not an array ({error}): expected one for each batch, "
            "or for each example if shapes differ"
        ) from error
    if array.dtype.kind not in "fiub":
        shown = "text" if array.dtype.kind in "US" else type(given).__name__
        raise Misused(f"predict returns {what} as {shown}: expected an array of numbers")
    return array


def _rows(spec: TaskSpec, given_answers: Any, given_labels: Any) -> Rows:
    """Return a batch as rows, without the ignored ones. Axes of length 1 do not matter."""
    answers = _numbers("answers", given_answers)
    labels = _numbers("labels", given_labels)
    width = len(spec.labels)
    answer_sides = _sides(answers.shape)
    label_sides = _sides(labels.shape)
    shapes = f"predict returns the answers {list(answers.shape)} for the labels {list(labels.shape)}"
    if spec.kind != "classification":
        if answer_sides != label_sides or (width > 1 and labels.shape[-1:] != (width,)):
            raise Misused(f"{shapes}: expected both in one shape, whose last axis has the file's {width} `labels`")
        answers = answers.reshape(-1, width)
        labels = labels.reshape(-1, width)
    else:
        # One number for each label is either a class number, or the probability of the second of two classes.
        is_single = answer_sides == label_sides and (width == 2 or answers.dtype.kind != "f")
        if not is_single and answer_sides != (*label_sides, width):
            is_moved = sorted(answer_sides) == sorted((*label_sides, width))
            remedy = ": in PyTorch, answers.movedim(1, -1)" if is_moved else ""
            raise Misused(
                f"{shapes}: expected a class number as each label, and answers {[*labels.shape, width]} with a score "
                f"for each of the file's {width} `labels` on the last axis{remedy}"
            )
        if is_single and _are_one_hot(answers, labels):
            raise Misused(f"{shapes}, which have a column for each class: expected class numbers, labels.argmax(-1)")
        answers = answers.reshape(-1, 1 if is_single else width)
        labels = labels.reshape(-1)
        # Whole numbers with a column for each class are scores. As floats, `pieces_of` does not take them for class
        # numbers.
        if not is_single and answers.dtype.kind != "f":
            answers = answers.astype(np.float32)
        if labels.dtype.kind in "fi" and (ignored := labels == IGNORED).any():
            answers = answers[~ignored]
            labels = labels[~ignored]
    try:
        # "one" takes the place of a name, so that the message reads "labels of which one holds 7".
        CHECKS[spec.kind]("one", labels, width)
    except DataInvalid as error:
        more = f", or {IGNORED} for one that does not count" if spec.kind == "classification" else ""
        raise Misused(f"predict returns labels of which {error}{more}") from error
    return answers, labels


def _are_one_hot(answers: Array, labels: Array) -> bool:
    """Return whether answers and labels of one shape have two classes on their last axis, and not two steps.

    The shape cannot distinguish these, so they count as classes if every pair adds up to 1.
    """
    has_pairs = labels.shape[-1:] == (2,) and labels.size > 2
    return has_pairs and all(_add_up(array.reshape(-1, 2)) for array in (labels, answers))


def _sides(shape: tuple[int, ...]) -> tuple[int, ...]:
    """Return a shape without its axes of length 1."""
    return tuple(side for side in shape if side != 1)


def _regrouped(batches: Iterable[Rows], size: int) -> Iterator[Rows]:
    """Yield copies of the rows in pieces of `size`; the last has the rest."""
    held = list[Rows]()
    count = 0
    forms = set[tuple[int, bool]]()
    for answers, labels in batches:
        # A batch's form is its number of columns, and whether it has floats.
        forms.add((answers.shape[1], answers.dtype.kind == "f"))
        if len(forms) > 1:
            raise Misused("predict returns another kind of answers than for an earlier batch: expected the same")
        begin = 0
        while begin < len(labels):
            end = begin + size - count
            rows = slice(begin, end)
            begin = end
            held.append((answers[rows].copy(), labels[rows].astype(np.float64)))
            count += len(held[-1][1])
            if count == size:
                yield _concatenated(held)
                held = []
                count = 0
    if held:
        yield _concatenated(held)


def _concatenated(pieces: list[Rows]) -> Rows:
    answers, labels = zip(*pieces, strict=True)
    return np.concatenate(answers), np.concatenate(labels)


def _add_up(scores: Array) -> bool:
    """Return whether rows of scores are probabilities. NaN does not contradict that."""
    with np.errstate(invalid="ignore"):
        return not ((scores < 0).any() or (abs(scores.sum(1) - 1) > TOLERANCE).any())


def _of_single_chances(spec: TaskSpec, chances: Array) -> Array:
    """Return the logits for a probability of each label, or of the second of two classes."""
    if (outside := chances[(chances < 0) | (chances > 1)]).size:
        raise Misused(f"predict returns the answer {outside[0]:g}: expected probabilities from 0 to 1; apply a sigmoid")
    chances = np.clip(chances, MIN_PROBABILITY, 1 - MIN_PROBABILITY)
    logits = np.log(chances) - np.log(1 - chances)
    # The softmax of [0, logit] gives the second class the original probability.
    return logits if spec.kind == "multilabel" else np.hstack([np.zeros_like(logits), logits])


def _of_choices(spec: TaskSpec, chosen: Array, *, for_loss: bool) -> Array:
    """Return logits for a `predict` that returns class numbers or flags: 1 for what it chose, and -1 for the rest.

    That serves only metrics which depend on the choices. For any other, or for the loss, `Misused` is raised.
    """
    # `own_metrics` are the task's own, which are not computed here. `SHORT_METRICS` expands names such as `acc`, and
    # `needing` has the metrics that need scores.
    computed = [name for name in spec.metrics if name not in spec.own_metrics]
    needing = [name for name in computed if SHORT_METRICS.get(name, name) not in OF_CHOICES]
    remedy = ""
    if for_loss and not needing:
        needing.append("the loss")
        remedy = ", or the loss from `evaluate`"
    if needing:
        raise Misused(
            f"predict returns whole numbers, from which {needing[0]} does not follow: "
            f"expected probabilities, such as those of predict_proba{remedy}"
        )
    try:
        CHECKS[spec.kind]("one", chosen, len(spec.labels))
    except DataInvalid as error:
        raise Misused(f"predict returns answers of which {error}") from error
    # Flags are [rows, classes] already. Class numbers are [rows, 1], and the comparison makes them one-hot.
    return np.where(chosen if spec.kind == "multilabel" else chosen == np.arange(len(spec.labels)), 1.0, -1.0)
