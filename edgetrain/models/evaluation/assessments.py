"""Write the verdict on a model that answers with classes, labels or numbers (ADR 53).

A model is judged against the *constant answer*: always the commonest class, or always the same number. It is poor if it
does not beat that. A model of numbers must also beat its *naive answers*, such as repeating the last reading.

The figures come from an `Assessment` (`models/runtime/metrics/assessing.py`). This module only turns them into a
summary, a warning and advice.

`found` is always such a set of results, and these are its main fields:

- `metric` is the task's *score*, by which its models are compared. `scores` has the model's values of the usual
  metrics, `baseline` those of the constant answer, and `intervals` their confidence intervals.
- `constant` is the constant answer if that is a class. `classes` counts each class's test `examples`, the model's
  `answers` with that class, and the `right` ones. A model of numbers has errors for each output in `numbers` instead.
- `never_given` are classes that the model never answers, and `untrained` those without training examples.
- `sources` is set if the test examples have any, and `clients` if these are whole clients. The intervals are over them.

`metrics` are the task's own metrics, with which the version is published. `remedy` names settings that may train the
model better, in words that follow "Try". A class is *rare* with less than `RARE` times the commonest one's examples.
"""

from collections.abc import Mapping
from typing import Final

from edgetrain.common.text.figures import counted, format_percent
from edgetrain.common.text.names import listed
from edgetrain.common.text.warning_label import WARNING
from edgetrain.contracts import SHORT_METRICS, metric_of
from edgetrain.contracts.assessment import LAST_VALUE, AnswerResults, Assessment, ClassCounts
from edgetrain.contracts.metrics import ACCURACIES, CONCORDANCE, RMSE, is_score, main_metric, noise_words
from edgetrain.contracts.probabilities import RARE
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.chance import scale_deviation
from edgetrain.models.evaluation.detectors import TESTED_BY, describe_sources, name_source
from edgetrain.models.evaluation.heads import combine_head_verdicts
from edgetrain.models.evaluation.naive_answers import NaiveComparison, compare_with_naive
from edgetrain.models.evaluation.probabilities import write_thresholds_line
from edgetrain.models.scoring.metric_words import format_metric, name_metric

#: The metrics by which a model is compared with the constant answer if the task's score is not among them,
#: in this order.
STANDARD: Final = ("balanced_accuracy", "accuracy", "root_mean_squared_error")
#: Differences below this are rounding.
ROUNDING: Final = 1e-9
#: With at least this many independent test examples, a model of numbers is poor if its confidence interval includes
#: the constant answer's error.
MANY_EXAMPLES: Final = 500
#: The same for a survival model, with this many test examples that have the event.
MANY_EVENTS: Final = 100
NO_PAIRS: Final = "Too few of them have the event to compare any pair: test on more examples."
FORECAST: Final = (
    "If the rows are readings over time, forecast them from their past: use a new task name and, "
    "for example, `--ahead 1h`."
)
PRIVATE: Final = "A private run publishes no results by class, and not the constant answer's score."
#: A score says next to nothing if its noise has a larger standard deviation, by `scale_deviation`.
MAX_TELLING_DEVIATION: Final = 0.15
TOO_NOISY: Final = "With that much noise, the test examples are too few to tell how good it is."


def judge_metrics(metrics: Mapping[str, float], deviation: float | None, remedy: str, *, is_private: bool) -> Verdict:
    """Return the verdict on a model of which nothing but its metrics is known.

    `deviation` is the standard deviation of the privacy noise in them, if they have any.
    """
    metric = main_metric(metrics)
    result = f"Its {name_metric(metric)} is {format_metric(metric, metrics[metric])}{noise_words(metric, deviation)}."
    if deviation is not None and scale_deviation(metric, metrics[metric], deviation) > MAX_TELLING_DEVIATION:
        result += f" {TOO_NOISY}"
    unknown = PRIVATE if is_private else "It has no results by class; `edgetrain evaluate` measures them."
    return _judge_by_r2(metrics, result, unknown, remedy)


def _judge_by_r2(
    metrics: Mapping[str, float], result: str, unknown: str, remedy: str, subject: str = "this model"
) -> Verdict:
    """Return a verdict for a model whose constant answer was not measured.

    The best constant answer has an R² of 0 by definition, so the model's R² can take its place. Without an R², the
    summary ends with the sentence `unknown`.
    """
    r2 = next((value for name, value in metrics.items() if SHORT_METRICS.get(name, name) == "r2_score"), None)
    if r2 is None:
        return Verdict(is_poor=False, summary=f"{result} {unknown}")
    summary = f"{result} R² is {r2:.3f}, where the best constant answer has 0."
    if r2 > ROUNDING:
        return Verdict(is_poor=False, summary=summary)
    return Verdict(
        is_poor=True,
        summary=summary,
        warning=f"{WARNING}{subject} is no better than the best constant answer.",
        advice=f"Try {remedy}.",
    )


def judge_assessment(metrics: Mapping[str, float], found: Assessment, remedy: str, *, is_private: bool) -> Verdict:
    """Return the verdict on an assessed model. `remedy` names the settings that may train it better."""
    if metrics and not is_score(found.metric):  # a constant answer can make it perfect, so it may not decide
        found = found.model_copy(update={"metric": main_metric(metrics)})
    # Each of a model's several outputs is a head, and has its own results.
    if found.heads:
        return _judge_heads(metrics, found, remedy).model_copy(update={"assessment": found})
    on_known_clients = _judge_results(metrics, found, remedy, is_private=is_private).model_copy(
        update={"assessment": found}
    )
    if found.new_clients is None:
        return on_known_clients
    # The model was also tested on clients that it had not learned from. That result leads the summary.
    on_new_clients = _judge_results(
        {}, found.new_clients, "more clients", is_private=is_private, subject="for new clients, this model"
    )
    sentences = [f"For new clients, {_uncapitalise(on_new_clients.summary)}"]
    sentences += found.new_clients.caveats
    sentences.append("Each client was tested by a model that was solved without it.")
    metric = name_main_score(found)
    sentences.append(
        "For the clients that it has learned from, "
        f"its {name_metric(metric)} is {format_metric(metric, found.scores[metric])}."
    )
    verdict = on_known_clients.model_copy(
        update={"summary": " ".join(sentences), "is_poor": on_known_clients.is_poor or on_new_clients.is_poor}
    )
    # The warning about known clients has precedence. That about new ones is used only if the model is not poor for the
    # known.
    if on_new_clients.warning is None or on_known_clients.is_poor:
        return verdict
    return verdict.model_copy(
        update={"warning": on_new_clients.warning, "advice": on_known_clients.advice or on_new_clients.advice}
    )


def _judge_heads(metrics: Mapping[str, float], found: Assessment, remedy: str) -> Verdict:
    """Return the verdict on a model with several outputs, each of which is compared with its own constant answer."""
    verdicts = {}
    for name, results in found.heads.items():
        head_results = results.model_copy(update={"tested_by": found.tested_by})
        verdicts[name] = _judge_results({}, head_results, remedy, is_private=False, subject=f'head "{name}"')
    summary = f"It was measured on {_describe_examples(found)}."
    if found.metric in metrics:
        value = format_metric(found.metric, metrics[found.metric])
        summary = f"Its {name_metric(found.metric)} is {value} on {_describe_examples(found)}."
    return combine_head_verdicts(summary, verdicts, remedy)


def _describe_examples(found: AnswerResults) -> str:
    examples = counted(found.examples, "weighted test example" if found.is_weighted else "test example")
    return examples + TESTED_BY[found.tested_by] + describe_sources(found)


def name_main_score(found: AnswerResults) -> str:
    """Return the name of the score that stands for a model: its task's own, or else a usual one."""
    return next(one for one in (name_first_metric(found), *STANDARD) if one in found.scores)


def name_first_metric(found: AnswerResults) -> str:
    """Return the name that the task's score would have among the `scores`."""
    # `SHORT_METRICS` expands short names such as `r2`. Keras's several names for accuracy are stored as one.
    name = SHORT_METRICS.get(found.metric, found.metric)
    return "accuracy" if name in ACCURACIES else name


def _uncapitalise(sentence: str) -> str:
    return sentence[0].lower() + sentence[1:]


def _judge_results(
    metrics: Mapping[str, float], found: AnswerResults, remedy: str, *, is_private: bool, subject: str = "this model"
) -> Verdict:
    """Return the verdict on the results of one test. Its warning begins with the `subject`."""
    # This has three parts: word the result, find the faults against the constant and the naive answers, and join both.
    name = name_first_metric(found)
    value = metrics.get(found.metric, found.scores.get(name))
    examples = _describe_examples(found)
    result = f"It was measured on {examples}"
    if value is not None:
        result = (
            f"Its {name_metric(name)} is {format_metric(name, value)} on {examples}{_describe_interval(found, name)}"
        )
    # The comparison uses the task's own score if the constant answer's is known, and otherwise a standard one.
    judged_metric = next((one for one in (name, *STANDARD) if one in found.baseline), None)
    if judged_metric is None and found.events is not None:
        return Verdict(is_poor=False, summary=f"It was measured on {examples}. {NO_PAIRS}")
    if judged_metric is None:
        unknown = PRIVATE if is_private else _explain_missing_counts(found)
        return _judge_by_r2(metrics, f"{result}.", unknown, remedy, subject)
    model_score, constant_score = (
        format_metric(judged_metric, scores[judged_metric]) for scores in (found.scores, found.baseline)
    )
    answer = "the best constant answer" if found.constant is None else f'always answering "{found.constant}"'
    if judged_metric == CONCORDANCE:
        answer = "chance"
    if judged_metric != name or value is None:
        result += f", and its {name_metric(judged_metric)} is {model_score}{_describe_interval(found, judged_metric)}"
    # `worsening` is negative if the model is better than the constant answer.
    is_no_better = (
        metric_of(judged_metric).worsening(found.scores[judged_metric], found.baseline[judged_metric]) > -ROUNDING
    )
    low, high = found.intervals.get(judged_metric, (1, 0))  # without an interval, an empty one
    is_in_doubt = not is_no_better and low <= found.baseline[judged_metric] <= high
    if judged_metric == RMSE and "r2_score" in found.intervals:  # it compares both errors on the same examples
        is_in_doubt = not is_no_better and found.intervals["r2_score"][0] <= 0
    # An interval that includes the constant answer is a fault only for numbers on many sources. With few, the summary
    # only mentions it.
    sources = found.sources or found.clients
    independent = min(filter(None, (sources, found.effective_examples)), default=found.examples)
    has_many_numbers = (bool(found.numbers) and independent >= MANY_EXAMPLES) or (found.events or 0) >= MANY_EVENTS
    scores = found.scores if value is None else {name: value, **found.scores}
    naive = compare_with_naive(scores, found)

    faults: list[str] = []
    figures = f"({name_metric(judged_metric)} {model_score} and {constant_score})"
    if is_no_better:
        faults.append(f"is no better than {answer} {figures}")
    elif is_in_doubt and has_many_numbers:
        faults.append(f"is not clearly better than {answer} {figures}")
    # `is_lost` means that the model does not beat a naive answer.
    if naive is not None and naive.is_lost:
        faults.append(naive.describe_loss())
    is_poor = bool(faults)
    # This gets a warning, but does not make the model poor.
    if found.never_given:
        faults.append(f"never answers {listed(found.never_given)}")

    result += f"; {answer} gives {constant_score}"
    if is_in_doubt and not has_many_numbers:
        noun = name_source(found) if sources else "example"
        result += f", which so few {'event' if found.events else noun}s cannot rule out"
    if naive is not None:
        result += f", and {naive.describe(judged_metric)}"
    if found.events:
        result += f". That rests on {counted(found.events, 'event')}"
    return Verdict(
        is_poor=is_poor,
        summary=f"{result}.{_describe_weakest(found)}",
        advice=_advise(found, judged_metric, remedy, naive) if faults else None,
        warning=f"{WARNING}{subject} {', and '.join(faults)}." if faults else None,
    )


def _describe_interval(found: AnswerResults, metric: str) -> str:
    """Return a metric's confidence interval in brackets, after a space; "" if it has none."""
    # Results without `scores` may have the interval only under the task's own name for the metric. The key "" finds
    # none.
    interval = found.intervals.get(metric) or found.intervals.get(found.metric if not found.scores else "")
    if interval is None:
        return ""
    low, high = (format_metric(metric, end) for end in interval)
    confidence = "95 % confidence"
    if found.sources or found.clients:
        confidence += f", over {name_source(found)}s"
    return f" ({low.removesuffix(' %')} to {high} with {confidence})"


def _describe_weakest(found: AnswerResults) -> str:
    """Describe the model's weakest point, in a text that begins with a space unless it is empty.

    For classes, that is the one with the lowest recall, and any rare class with many false alarms. For numbers, it is
    the output with the largest relative error. `found` lists both with the weakest first.
    """
    if len(found.numbers) > 1:
        name, errors = next(iter(found.numbers.items()))
        rmse, deviation = (format_metric("rmse", one) for one in (errors.rmse, errors.deviation))
        return (
            f' The weakest of its outputs is "{name}": the RMSE there is {rmse}, '
            f"and always answering the mean gives {deviation}."
        )
    name, counts = next(iter(found.classes.items()), ("", None))
    if counts is None or counts.right == counts.examples:
        return ""
    weakest = f' The weakest class is "{name}": it finds {describe_finds(counts)}'
    rare = _find_class_of_false_alarms(found)
    if rare is None:
        return f"{weakest}."
    counts = found.classes[rare]
    alarms = describe_alarms(counts)
    if rare == name:
        return f"{weakest}, with {alarms}."
    return f'{weakest}. Of the rare class "{rare}", it finds {describe_finds(counts)}, with {alarms}.'


def describe_finds(counts: ClassCounts) -> str:
    """Return how many of a class's examples the model finds, such as "40 of 50"."""
    if counts.weights is None:
        return f"{counts.right:,} of {counts.examples:,}"
    return f"{format_percent(counts.recall or 0, 0)} by weight"


def describe_alarms(counts: ClassCounts, noun: str = "false alarm") -> str:
    """Return how often a class is answered wrongly, such as "3 false alarms". With weights, a count would mislead."""
    if counts.weights is None or counts.precision is None:
        return counted(counts.answers - counts.right, noun)
    return f"a precision of {format_percent(counts.precision, 0)}"


def _find_class_of_false_alarms(found: AnswerResults) -> str | None:
    """Return the rare class with the lowest precision, among those that are given too often and are mostly wrong."""
    amounts = {name: counts.amounts for name, counts in found.classes.items()}
    commonest = max(counts.examples for counts in amounts.values())
    precisions = {}
    for name, counts in amounts.items():
        # Its answers outnumber its examples, and more than half of them are wrong.
        if 0 < counts.examples < RARE * commonest and counts.answers > max(2 * counts.right, counts.examples):
            precisions[name] = counts.right / counts.answers
    return min(precisions, key=precisions.__getitem__, default=None)


def _explain_missing_counts(found: AnswerResults) -> str:
    if found.tested_by in ("cloud", "files"):
        return "The constant answer's score is unknown: it needs the answers of a trainer's `predict`."
    return (
        f"The constant answer's score is unknown, because {found.tested_by} share only what the task's `metrics` need: "
        "add `balanced_accuracy` for classes, or `r2` for numbers."
    )


def _advise(found: AnswerResults, judged: str, remedy: str, naive: NaiveComparison | None) -> str:
    """Return the advice for a model with a warning. The most specific cause that applies comes first."""
    if found.events is not None:
        return "Check that the event's values are read as you mean them, and add rows or more telling columns."
    if found.untrained:
        return (
            f"Add training examples of {listed(found.untrained)}, or check the spelling: "
            "longer training cannot replace them."
        )
    if found.constant is not None and found.baseline.get("accuracy") == 1:
        return (
            "All test examples have the same class, so no model can beat the constant answer: choose another test set."
        )
    # The model predicts numbers from rows that have dates.
    if found.has_dates:
        return f"{FORECAST} Otherwise try {remedy}."
    if naive is not None and naive.is_lost:
        return f"Try {remedy}, or use that answer in place of a model."
    # Only a forecast has this naive answer.
    if LAST_VALUE in found.naive:
        return "Try longer logs, more clients, or a new task with a shorter `--ahead`."
    if found.numbers:
        return f"Try {remedy}, and check that the inputs say something about the labels; a network needs them scaled."
    scores = found.scores
    baseline = found.baseline
    # The model loses in accuracy, but wins in balanced accuracy (`STANDARD[0]`).
    if judged == "accuracy" and not found.never_given and scores.get(STANDARD[0], 0) > baseline.get(STANDARD[0], 1):
        return (
            f"Its balanced accuracy is {format_metric(STANDARD[0], scores[STANDARD[0]])}. "
            "If the rare classes matter most, make `balanced_accuracy` the first of the task's `metrics`."
        )
    # These are the sizes of the classes that the model never answers. If all are rare, lower thresholds may help.
    missed = [found.classes[name].amounts.examples for name in found.never_given if name in found.classes]
    # The constant answer's accuracy is the share of its class.
    total = sum(one.amounts.examples for one in found.classes.values()) if found.is_weighted else found.examples
    constant_class_size = 0 if found.constant is None else total * baseline.get("accuracy", 0)
    if missed and max(missed) < RARE * constant_class_size:
        return (
            f"Give the rare classes lower thresholds, as by `{write_thresholds_line(found)}` in the task's file, "
            f"or try {remedy}."
        )
    return f"Try {remedy}, and check that the labels are right, and that the inputs say something about them."
