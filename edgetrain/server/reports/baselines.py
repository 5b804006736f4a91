"""Show what federating is worth: its table and its conclusion, as text and as a section of the report."""

from typing import Final

from edgetrain.common.text.brevity import Detail
from edgetrain.common.text.figures import counted, format_metric
from edgetrain.contracts import metric_of
from edgetrain.contracts.assessment import AnswerResults
from edgetrain.contracts.baselines import INTERRUPTED, Baseline, Baselines, PersonalBaseline
from edgetrain.models.evaluation.assessments import name_first_metric
from edgetrain.models.evaluation.personal_words import describe_choices
from edgetrain.server.reports.markup import Markup, element, table
from edgetrain.server.reports.sections import section
from edgetrain.server.reports.work import command

TITLE: Final = "What federating is worth"
#: Further advice is only in the report, and shown with `--verbose`.
MAX_ADVICE: Final = 3
#: A row's field -> its name in the conclusion, and the words if it is better than the run, worse, or similar.
ROWS: Final = {
    "pooled": (
        "all data in one place",
        "pooling the data would give a better model",
        "pooling the data gave a worse model",
        "federating is about as good as pooling the data",
    ),
    "alone": (
        "each client alone",
        "clients do better alone",
        "clients gain by federating",
        "clients do about as well alone",
    ),
    "new_client": (
        "a new client",
        "new clients do better than known ones",
        "the model is worse for new clients",
        "the model is about as good for new clients",
    ),
}
#: The rows' headings.
WAYS_TO_TRAIN: Final = {
    "pooled": "all data in one place",
    "alone": "each client alone",
    "personal": "personal models",
    "new_client": "without the tested clients",
}
#: How personal models compare with another kind.
COMPARED: Final = {
    "better": "better than",
    "worse": "worse than",
    "similar": "about as good as",
    "unclear": "not clearly different from",
}


def conclude(baselines: Baselines) -> str:
    """Return the sentences that follow from the rows."""
    clauses, unclear = [], []
    for name, (heading, *words) in ROWS.items():
        if (outcome := getattr(baselines, name).outcome) == "unclear":
            unclear.append(heading)
        elif getattr(baselines, name).is_due_to_size:
            clauses.append("with fewer clients the model is worse for new and known ones, so more data may help")
        elif outcome is not None:
            clauses.append(words[("better", "worse", "similar").index(outcome)])
    if unclear:
        clauses.append(f"chance can explain the difference for {' and for '.join(unclear)}")
    sentences = [f"{'; '.join(clauses).capitalize()}."] if clauses else []
    if baselines.personal is not None:
        sentences += _conclude_for_personal(baselines.personal, is_strategy_personal=baselines.is_personal)
    return " ".join(sentences) or "Nothing could be compared with this run."


def _conclude_for_personal(row: PersonalBaseline, *, is_strategy_personal: bool) -> list[str]:
    """Return how the personal models compare, and which models the measured clients keep."""
    sentences = []
    if row.outcome is not None:
        of_run = "those of the strategy" if is_strategy_personal else "the shared one"
        alone = "" if row.against_alone is None else f", and {COMPARED[row.against_alone]} training alone"
        sentences.append(f"Personal models are {COMPARED[row.outcome]} {of_run}{alone}.")
    if row.choices:
        sentences.append(f"Of {counted(sum(row.choices.values()), 'tested client')}, {describe_choices(row.choices)}.")
    return sentences


def compare_for_new_clients(baselines: Baselines, folds: AnswerResults | None) -> list[str]:
    """Return a sentence on what federating is worth for new clients, if the run has the results of `folds`."""
    if folds is None or baselines.alone.for_others is None:
        return []
    sentence = (
        f"For new clients, a single client's model scores {format_metric(baselines.metric, baselines.alone.for_others)}"
    )
    if (federated := folds.scores.get(name_first_metric(folds))) is not None:
        sentence += f", and a federated one {format_metric(baselines.metric, federated)}"
    return [f"{sentence}."]


def list_lines(baselines: Baselines) -> list[str]:
    """Return the lines for a terminal."""
    if all(row.reason == INTERRUPTED.reason for row in _list_rows(baselines).values()):
        return []
    rows = _list_cells(baselines)
    first, second, third = (max(len(row[column]) for row in rows) for column in range(3))
    advice = [line for one in baselines.advice for line in (one.text, f"  {one.command}")]
    return [
        f"{TITLE} ({_describe_metric(baselines.metric)}):",
        *(f"  {way:<{first}}  {own:>{second}}  {run:>{third}}  {about}" for way, own, run, about in rows),
        baselines.conclusion,
        *baselines.caveats,
        *advice[: 2 * MAX_ADVICE],
        *map(Detail, advice[2 * MAX_ADVICE :]),
    ]


def build_section(baselines: Baselines | None) -> Markup | None:
    """Build the report's section; None without baselines."""
    if baselines is None:
        return None
    columns, *rows = _list_cells(baselines)
    return section(
        "worth",
        TITLE,
        element("p", baselines.conclusion, class_="lead"),
        table(f"Other ways to train ({_describe_metric(baselines.metric)})", columns, rows, numbers=(1, 2)),
        [element("p", caveat, class_="note") for caveat in baselines.caveats],
        [(element("p", advice.text), command(advice.command)) for advice in baselines.advice],
    )


def _list_rows(baselines: Baselines) -> dict[str, Baseline]:
    """Return the table's rows by their fields. Only a run with `personal` has that one."""
    return {name: row for name in WAYS_TO_TRAIN if (row := getattr(baselines, name)) is not None}


def _list_cells(baselines: Baselines) -> list[tuple[str, ...]]:
    """Return the table's headings and its rows."""
    metric = baselines.metric
    of_run = "strategy's" if baselines.is_personal else "shared"
    column = "strategy's models" if baselines.is_personal else "shared model"
    rows: list[tuple[str, ...]] = [("another way to train", "that way", column, "both tested on")]
    for name, row in _list_rows(baselines).items():
        figures = (format_metric(metric, one[metric]) if metric in one else "-" for one in (row.metrics, row.federated))
        test = _describe_test(row, baselines.clients)
        if row.gaining is not None:
            test += f"; {name} is better for {row.losing}, {of_run} for {row.gaining}"
        rows.append((WAYS_TO_TRAIN[name], *figures, test))
    return rows


def _describe_metric(name: str) -> str:
    metric = metric_of(name)
    return f"{name.replace('_', ' ')}, {'lower' if metric.is_error else 'higher'} is better"


def _describe_test(row: Baseline, clients: int) -> str:
    if row.reason is not None:
        return f"not measured: {row.reason}"
    words = counted(row.examples, "example")
    if row.clients:
        words += (
            f" of {len(row.clients)} of the {clients:,} clients"
            if len(row.clients) < clients
            else f" of all {clients} clients"
        )
    return words
