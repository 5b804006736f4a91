"""Build a report's *model card*: what the model is, its data, population, scores, privacy and limits, in a few lines.

It is for people who get the model and decide whether it suits them (M. Mitchell and others, 2019). A run's facts have
to be redacted first (`history/redaction.py`). Those of a private run then have placeholders for its counts.
"""

from collections.abc import Iterator, Mapping, Sequence
from statistics import median
from typing import TYPE_CHECKING, Final

from edgetrain import limits
from edgetrain.common.text.figures import counted, format_percent
from edgetrain.common.text.names import listed
from edgetrain.contracts import DataIndex, TaskSpec
from edgetrain.contracts.metrics import main_metric, means_words
from edgetrain.contracts.verdicts import Verdict
from edgetrain.federated.privacy.conditions import describe_example_epsilon, describe_privacy_loss, list_caveats
from edgetrain.federated.privacy.example_origins import compute_run_example_epsilon
from edgetrain.models.scoring.metric_words import name_metric
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.reports import numbers
from edgetrain.server.reports.markup import Markup, element, facts_list, mark_code
from edgetrain.server.reports.sections import name_test_data, section

if TYPE_CHECKING:
    from edgetrain.server.reports.trainings.facts import TrainingFacts

TITLE: Final = "Model card"
#: The most classes whose shares are listed.
MAX_CLASSES: Final = 10
#: By a task's kind: what its model answers. The placeholder takes the labels.
ANSWERS: Final = {
    "classification": "one of the classes ({})",
    "multilabel": "any of the labels ({})",
    "regression": "numbers ({})",
    "detection": "boxes around objects ({})",
    "survival": "the relative hazard of an event",
}
NO_EPSILON: Final = "It has no differential privacy, so the model may reveal something about its training examples."


def build_for_run(facts: RunFacts) -> Markup | None:
    """Build the card from a run's redacted facts, or return None if it has published no model."""
    if facts.row.model_version is None:
        return None
    verdict = facts.verdict
    last = facts.last
    scores = "Its quality was not measured."
    if last is not None:
        score = _describe_score(last.metrics, verdict, last.metrics_deviation, facts.client_means)
        scores = f"On {name_test_data(facts)}: {score}."
    limitations = [*_list_limits(facts.data, verdict), *list_caveats(facts.conditions)]
    if facts.coefficients is not None:
        if facts.coefficients.warnings:
            limitations.insert(0, "Its table of coefficients has warnings.")
        limitations.append("A coefficient shows an association, and not a cause.")
    return _build(
        _describe_model(facts.spec, facts.row.model_version, "federated learning"),
        " ".join(_list_run_data(facts)),
        " ".join(_list_population(facts)),
        scores,
        " ".join(_list_privacy(facts)),
        limitations,
    )


def build_for_training(facts: "TrainingFacts") -> Markup | None:
    """Build the card of a central training, or return None if it has published no model."""
    if facts.spec is None or facts.manifest is None:
        return None
    scores = "Its quality was not measured."
    if facts.manifest.metrics:
        scores = f"On the test set: {_describe_score(facts.manifest.metrics, facts.verdict, None, ())}."
    return _build(
        _describe_model(facts.spec, facts.manifest.version, "central training"),
        _count_examples(facts.data),
        " ".join(_describe_clients(facts.data, facts.spec)),
        scores,
        f"All examples were in one place. {NO_EPSILON}",
        [*_list_limits(facts.data, facts.verdict)],
    )


def _build(model: str, data: str, population: str, scores: str, privacy: str, limitations: Sequence[str]) -> Markup:
    lines = {
        "model": model,
        "data": data,
        "population": population,
        "scores": scores,
        "privacy": privacy,
        "limits": " ".join(dict.fromkeys(limitations)),
    }
    listing = facts_list((name, mark_code(text) if text else None) for name, text in lines.items())
    return section("card", TITLE, element("div", listing, class_="card"))


def _describe_model(spec: TaskSpec, version: int, method: str) -> str:
    if spec.is_standalone:
        kind = "a regression" if spec.is_regression else "boosted trees"
    elif spec.trainer is not None:
        kind = "a model of the task's own code"
    else:
        kind = f"a network with {counted(spec.parameters + spec.constants, 'parameter')}"
    text = f"Version {version} of {spec.task}: {kind}, from {method}."
    if spec.heads:
        answer = f"several outputs ({listed([head.name for head in spec.heads])})"
    elif spec.labels and spec.kind in ANSWERS:
        answer = ANSWERS[spec.kind].format(listed(spec.labels))
    else:
        return text
    columns = [one["name"] for one in (spec.input_spec.columns or {}).get("columns", ())] or spec.input_spec.names
    inputs = f" from {counted(len(columns), 'column')} ({listed(columns)})" if columns else ""
    return f"{text} It predicts {answer}{inputs}."


def _list_run_data(facts: RunFacts) -> Iterator[str]:
    run_input = facts.record.input
    if run_input.functions:
        yield "Imported examples, whose number is private." if facts.is_private else _count_examples(facts.data)
    if facts.record.trains_at_owners:
        yield f"Examples that have stayed {'at the sites' if run_input.sites else 'on devices or in browsers'}."
        if not facts.is_private and facts.rounds and facts.rounds[-1].examples:
            yield f"The last round had {counted(facts.rounds[-1].examples, 'example')}."
    if facts.coefficients is not None:
        yield f"It is fitted to {counted(facts.coefficients.rows, 'row')}."
    if run_input.base_version is not None:
        yield f"It began as version {run_input.base_version}, and so has also learned from that one's data."


def _count_examples(data: DataIndex) -> str:
    if not data.is_counted:
        return "The task's own code has read the examples."
    origin = f" of the public data set {data.source['dataset']}" if data.source.get("kind") == "public" else ""
    training = sum(client.num_examples for client in data.clients)
    test = f"{data.test_examples:,}" if data.test_examples else "none"
    return f"{counted(training, 'example')}{origin} for training, and {test} for testing."


def _list_population(facts: RunFacts) -> Iterator[str]:
    run_input = facts.record.input
    if run_input.sites:
        yield f"{counted(len(run_input.sites), 'site')}: {listed(run_input.sites)}."
    elif facts.is_private:
        yield f"{counted(len(facts.participation), 'client was', 'clients were')} drawn."
    else:
        if run_input.functions:
            yield from _describe_clients(facts.data, facts.spec)
        trained = sum(one.accepted > 0 for one in facts.participation.values())
        if run_input.devices or trained != len(facts.data.clients):
            yield f"{counted(trained, 'client has', 'clients have')} trained it."


def _describe_clients(data: DataIndex, spec: TaskSpec) -> Iterator[str]:
    """Yield the number and the usual size of the imported clients, and the shares of their classes."""
    if not (sizes := [client.num_examples for client in data.clients]):
        return
    has_sizes = data.is_counted and len(sizes) > 1
    size = f", with a median of {counted(round(median(sizes)), 'training example')}" if has_sizes else ""
    yield f"{counted(len(sizes), 'client')}{size}."
    counts = data.examples_per_label
    labels = () if data.encoding is None or spec.kind != "classification" else data.encoding.labels
    # The other shares would reveal the size of a small group.
    if 1 < len(counts) == len(labels) <= MAX_CLASSES and min(counts) >= limits.MIN_GROUP:
        shares = (
            f"{label} ({format_percent(one / sum(counts), 0)})" for label, one in zip(labels, counts, strict=True)
        )
        yield f"The classes in training: {', '.join(shares)}."


def _describe_score(
    metrics: Mapping[str, float], verdict: Verdict | None, deviation: float | None, means: Sequence[str]
) -> str:
    """Return the main score, with its interval and that of the constant answer if they are known."""
    results = None if verdict is None else verdict.assessment
    name = main_metric(metrics) if results is None or results.metric not in metrics else results.metric
    text = f"{name_metric(name)} {numbers.metric(name, metrics.get(name), deviation)}{means_words([name], means)}"
    if results is None:
        return text
    if name in results.intervals:
        low, high = (numbers.metric(name, end) for end in results.intervals[name])
        text += f" (95 % interval: {low} to {high})"
    if name in results.baseline:
        text += f"; a constant answer has {numbers.metric(name, results.baseline[name])}"
    if results.new_clients is not None and name in results.new_clients.scores:
        text += f"; for new clients it is {numbers.metric(name, results.new_clients.scores[name])}"
    return text


def _list_privacy(facts: RunFacts) -> Iterator[str]:
    record = facts.record
    last = facts.rounds[-1] if facts.rounds else None
    loss = None if last is None or last.model_privacy is None else last.model_privacy.loss
    if last is not None and (wanted := record.input.example_privacy) is not None:
        epsilon = compute_run_example_epsilon(record, last.number)
        yield f"It has {describe_example_epsilon(epsilon, wanted.delta, is_declared=record.trainer is not None)}."
    elif loss is not None:
        yield f"It protects whole clients with {describe_privacy_loss(loss)}."
    elif facts.is_private:
        yield "It was trained with noise, but no epsilon is known to cover the whole model."
    else:
        yield NO_EPSILON
    if record.masks is not None:
        yield "Secure aggregation has hidden each client's updates from the server."


def _list_limits(data: DataIndex, verdict: Verdict | None) -> Iterator[str]:
    if data.source.get("kind") == "generated":
        yield "Its data were generated, so the scores say nothing about real ones."
    if verdict is not None:
        if verdict.is_poor or verdict.warning is not None:
            yield "The verdict below warns of its quality."
        if verdict.caveats:
            yield f"The verdict gives {counted(len(verdict.caveats), 'reason')} why the scores may not hold."
    yield "Nothing is known about other populations or later data: measure it there before you rely on it."
