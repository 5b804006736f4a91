"""Show what federating is worth: its table and its conclusion, as text and as a section of the report.

A simulation also trains *baselines* (ADR 72): one model on the pooled data, each client's model alone, and the shared
model without some clients, to see how it does for new ones. Each baseline is a *row* of `Baselines`, with its scores,
the run's scores on the same examples, and the outcome of that comparison. This module only puts them into words.

In a row, `metrics` are the baseline's scores and `federated` the run's, and `reason` is set if it was not measured. The
*shared model* is the run's. A run with the option `personal` has a further row for *personal models*, which each client
makes from the run's model and its own examples; that is the *local step*. The row's `choices` count the clients by the
kind of model that they keep, with `shared` for no change. `Baselines.is_personal` is something else: the run's strategy
itself gives each client a model, so the run's scores are those of these models.
"""

from typing import Final, NamedTuple

from edgetrain.common.text.brevity import Detail
from edgetrain.common.text.figures import counted
from edgetrain.contracts import metric_of
from edgetrain.contracts.assessment import AnswerResults
from edgetrain.contracts.baselines import INTERRUPTED, Baseline, Baselines, PersonalBaseline
from edgetrain.models.evaluation.assessments import name_first_metric
from edgetrain.models.evaluation.personal_words import describe_choices
from edgetrain.models.scoring.metric_words import format_metric
from edgetrain.server.reports.markup import Markup, element, table
from edgetrain.server.reports.sections import section
from edgetrain.server.reports.work import command

TITLE: Final = "What federating is worth"
#: Further advice is only in the report, and shown with `--verbose`.
MAX_ADVICE: Final = 3
#: For each baseline, the words of the conclusion if it is better than the run, if it is worse, and if it is similar;
#: then the open question if the test cannot tell.
ROWS: Final = {
    "pooled": (
        "pooling the data would give a better model",
        "pooling the data gave a worse model",
        "federating is about as good as pooling the data",
        "whether pooling the data would be better",
    ),
    "alone": (
        "clients do better alone",
        "clients gain by federating",
        "clients do about as well alone",
        "whether clients gain by federating",
    ),
    "new_client": (
        "new clients do better than known ones",
        "the model is worse for new clients",
        "the model is about as good for new clients",
        "whether the model is as good for new clients",
    ),
}
#: The model of each row.
MODELS: Final = {
    "pooled": "a model trained on all data in one place",
    "alone": "each client's model, trained alone",
    "personal": "personal models",
    "new_client": "the shared model if the client had not joined",
}
#: Each row's name if it has no figures.
TOPICS: Final = {
    "pooled": "pooled data",
    "alone": "each client alone",
    "personal": "personal models",
    "new_client": "new clients",
}
CHOSEN_AGAIN: Final = (
    "For a fair score, each client has chosen its model again without the tested example. "
    "So the score can also differ at clients that keep the shared model."
)
#: How personal models compare with another kind.
COMPARED: Final = {
    "better": "better than",
    "worse": "worse than",
    "similar": "about as good as",
    "unclear": "not clearly different from",
}


class Line(NamedTuple):
    """A line of the table."""

    model: str
    score: str
    remark: str = ""


def conclude(baselines: Baselines) -> str:
    """Return the sentences that follow from the rows."""
    clauses = []
    unclear = []
    # The keys of `ROWS` are fields of `Baselines`. A row that was not measured has no outcome.
    for name, (*words, question) in ROWS.items():
        if (outcome := getattr(baselines, name).outcome) == "unclear":
            unclear.append(question)
        # Only the row of new clients can have this: its model has trained on less data, which explains why it is worse.
        elif getattr(baselines, name).is_due_to_size:
            clauses.append("with fewer clients the model is worse for new and known ones, so more data may help")
        elif outcome is not None:
            clauses.append(words[("better", "worse", "similar").index(outcome)])
    sentences = [f"{'; '.join(clauses).capitalize()}."] if clauses else []
    if unclear:
        sentences.append(f"The test is too small to tell {', or '.join(unclear)}.")
    if baselines.personal is not None:
        sentences += _conclude_for_personal(baselines.personal, is_strategy_personal=baselines.is_personal)
    return " ".join(sentences) or "Nothing could be compared with this run."


def _conclude_for_personal(row: PersonalBaseline, *, is_strategy_personal: bool) -> list[str]:
    """Return how the personal models compare."""
    if row.choices.keys() == {"shared"}:
        return ["No tested client has gained clearly from a personal model."]
    if row.outcome is None:
        return []
    of_run = "those of the strategy" if is_strategy_personal else "the shared one"
    alone = "" if row.against_alone is None else f", and {COMPARED[row.against_alone]} training alone"
    sentences = [f"Personal models are {COMPARED[row.outcome]} {of_run}{alone}."]
    if row.outcome == "worse":
        sentences.append(f"Use {of_run} instead.")
    return sentences


def explain_personal_score(baselines: Baselines) -> list[str]:
    """Return a note if personal models score worse than the run although some clients keep the run's model."""
    row = baselines.personal
    name = baselines.metric
    if row is None or "shared" not in row.choices or row.outcome not in ("worse", "unclear"):
        return []
    # `worsening(a, b)` is positive if the score `a` is worse than `b`.
    return [CHOSEN_AGAIN] if metric_of(name).worsening(row.metrics[name], row.federated[name]) > 0 else []


def compare_for_new_clients(baselines: Baselines, folds: AnswerResults | None) -> list[str]:
    """Return a sentence on what federating is worth for new clients.

    `folds` are the run's results on clients that were held out of its training. Without them there is no sentence.
    """
    # `for_others` is the score of the clients' own models on each other's test examples.
    if folds is None or baselines.alone.for_others is None:
        return []
    sentence = (
        f"For new clients, a single client's model scores {format_metric(baselines.metric, baselines.alone.for_others)}"
    )
    # `name_first_metric` returns the key under which these results have the task's score.
    if (federated := folds.scores.get(name_first_metric(folds))) is not None:
        sentence += f", and a federated one {format_metric(baselines.metric, federated)}"
    return [f"{sentence}."]


def list_lines(baselines: Baselines) -> list[str]:
    """Return the lines for a terminal."""
    # The user has interrupted the measurements before any row was finished.
    if all(row.reason == INTERRUPTED.reason for row in _list_rows(baselines).values()):
        return []
    tests = _group_by_test(baselines)
    measured = [line for lines in tests.values() for line in lines]
    model_width = max((len(line.model) for line in measured), default=0)
    score_width = max((len(line.score) for line in measured), default=0)
    shown = []
    for test, lines in tests.items():
        shown.append(f"  Tested on {test}:")
        shown += [
            f"    {line.model:<{model_width}}  {line.score:>{score_width}}  {line.remark}".rstrip() for line in lines
        ]
    advice = [line for hint in baselines.advice for line in (hint.text, f"  {hint.command}")]
    return [
        f"{TITLE} ({_describe_metric(baselines.metric)}):",
        *shown,
        *(f"  {sentence}" for sentence in _explain_missing_rows(baselines)),
        baselines.conclusion,
        *baselines.caveats,
        # Each piece of advice has two lines. A `Detail` is shown only with `--verbose`.
        *advice[: 2 * MAX_ADVICE],
        *map(Detail, advice[2 * MAX_ADVICE :]),
    ]


def build_section(baselines: Baselines | None) -> Markup | None:
    """Build the report's section; None without baselines."""
    if baselines is None:
        return None
    columns = ("model", _describe_metric(baselines.metric), "by client")
    return section(
        "worth",
        TITLE,
        element("p", baselines.conclusion, class_="lead"),
        [table(f"Tested on {test}", columns, lines, numbers=(1,)) for test, lines in _group_by_test(baselines).items()],
        [element("p", note, class_="note") for note in (*_explain_missing_rows(baselines), *baselines.caveats)],
        [(element("p", advice.text), command(advice.command)) for advice in baselines.advice],
    )


def _list_rows(baselines: Baselines) -> dict[str, Baseline]:
    """Return the table's rows by their fields' names. The row `personal` exists only in a run with that option."""
    return {name: row for name in MODELS if (row := getattr(baselines, name)) is not None}


def _group_by_test(baselines: Baselines) -> dict[str, list[Line]]:
    """Return the table's lines, grouped under a description of the examples on which they were tested.

    Baselines are tested on different examples, and only scores on the same ones are comparable. So each group begins
    with the run's own score on its examples.
    """
    metric = baselines.metric
    of_run = "the strategy's personal models" if baselines.is_personal else "the shared model"
    groups: dict[tuple[int, str], list[Line]] = {}
    tests: dict[tuple[int, str], str] = {}
    for name, row in _list_rows(baselines).items():
        if row.reason is not None:
            continue
        score = format_metric(metric, row.metrics[metric]) if metric in row.metrics else "-"
        run_score = format_metric(metric, row.federated[metric]) if metric in row.federated else "-"
        # Rows count as tested on the same examples if they agree in their number and in the run's score on them.
        key = (row.examples, run_score)
        if key not in groups:
            test = _describe_test(row, baselines.clients)
            tests[key] = f"other {test}" if test in tests.values() else test
            groups[key] = [Line(of_run, run_score)]
        model = MODELS[name]
        if name == "personal" and baselines.is_personal:
            model = "those models after the local step"
        groups[key].append(Line(model, score, _count_clients(row)))
    return {tests[key]: lines for key, lines in groups.items()}


def _count_clients(row: Baseline) -> str:
    """Return which models the row's clients have chosen, or else for how many its model beats the run's."""
    if isinstance(row, PersonalBaseline):
        return describe_choices(row.choices, noun="tested client")
    if row.gaining is None or row.losing is None:
        return ""
    # `losing` and `gaining` count clients by what federating does for them, so the baseline is better for the former.
    return f"better for {counted(row.losing, 'client')}, worse for {row.gaining:,}"


def _explain_missing_rows(baselines: Baselines) -> list[str]:
    """Return a sentence for each reason why rows have no figures."""
    missing: dict[str, list[str]] = {}
    for name, row in _list_rows(baselines).items():
        if row.reason is not None:
            missing.setdefault(row.reason, []).append(TOPICS[name])
    return [f"Not measured for {' or '.join(topics)}: {reason}." for reason, topics in missing.items()]


def _describe_metric(name: str) -> str:
    metric = metric_of(name)
    return f"{name.replace('_', ' ')}, {'lower' if metric.is_error else 'higher'} is better"


def _describe_test(row: Baseline, clients: int) -> str:
    """Describe a row's test examples. `clients` is the number of all clients with training examples."""
    words = counted(row.examples, "example")
    # The row names no clients if it was measured on the run's whole test set.
    if not row.clients:
        return words
    if len(row.clients) < clients:
        return f"{words} of {len(row.clients)} of the {clients:,} clients"
    return f"{words} of all {clients} clients"
