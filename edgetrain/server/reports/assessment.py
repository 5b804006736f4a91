"""Build the tables of a model's results by class or by number, and the section of its worst examples.

An `Assessment` holds the detailed results of a classifier or a regression on its test set. The reports of runs and of
central trainings both show it with these functions.

The functions return `Markup`, which is HTML. `element` builds a tag, and the argument `numbers` of `table` names the
columns that are aligned right. The module `numbers` formats figures.

`AnswerResults` is the base class of `Assessment`, and also holds the results of one head or of new clients. A *truth*
is an example's label, and an *answer* is the model's prediction. `results.numbers` has a regression's errors for each
number that it predicts. *Naive* answers need no model, such as a forecast's earlier reading. A *timeline* has a
forecaster's latest answers with their times.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from edgetrain.common.text.figures import NO_BREAK, format_percent
from edgetrain.contracts.assessment import AnswerResults, Assessment, PlottedAnswers, Timeline, WorstExample
from edgetrain.contracts.metrics import MAE, RMSE
from edgetrain.contracts.probabilities import Trade
from edgetrain.contracts.subgroups import Subgroups
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.evaluation.probabilities import TRADE_COLUMNS, list_trade_cells, name_trade
from edgetrain.models.evaluation.subgroup_tables import tabulate_subgroups
from edgetrain.server.reports import numbers, seen_images
from edgetrain.server.reports.charts import Chart, Line, draw, draw_answers
from edgetrain.server.reports.markup import Markup, element, table
from edgetrain.server.reports.sections import section, shown_of
from edgetrain.server.reports.seen_images import ShownInput

WORST_TITLE: Final = "Worst examples"
SUBGROUPS_TITLE: Final = "Results by subgroup"
#: The most rows in a table of classes or numbers, and the most input columns in the table of the worst examples.
MAX_ROWS: Final = 250


def assessment_tables(results: Assessment) -> list[Markup]:
    """Build the tables and plots of a model's results.

    If it was also measured on clients that it has not trained on, those results come first.
    """
    # A *trade* shows how a class's results change with its threshold. A *head* is one of a model's several outputs.
    trades = [*map(_tabulate_trade, results.trades)]
    if results.heads and not (results.classes or results.numbers):  # otherwise all heads fit into one table
        parts = list[Markup]()
        for name, head in results.heads.items():
            parts += [element("h3", f"Head {name}"), *_build_tables(head, {})]
        return parts
    if results.new_clients is None:
        return [*_build_tables(results, results.plotted, results.timeline), *trades]
    return [
        element("h3", "New clients"),
        *_build_tables(results.new_clients, {}),
        element("h3", "Known clients"),
        *_build_tables(results, results.plotted),
        *trades,
    ]


def _build_tables(
    results: AnswerResults, plotted: Mapping[str, PlottedAnswers], timeline: Timeline | None = None
) -> list[Markup]:
    """Build whatever these results have: tables of classes, a confusion matrix, or plots and errors of numbers."""
    # Each pair is the content of a table, and the function that builds it. A table without content is left out.
    parts = (
        (results.classes, _tabulate_classes),
        (results.confusion, _tabulate_confusion),
        (results.numbers, _tabulate_errors),
        (len(results.naive) > 1, _tabulate_naive),
    )
    tables = [build(results) for rows, build in parts if rows]
    plots = [
        draw_answers(name, points.truths, points.answers, f"chart-answers-{number}")
        for number, (name, points) in enumerate(plotted.items())
    ]
    if timeline is not None:
        return [
            element("div", _draw_timeline(timeline), plots, class_="charts"),
            element("div", tables, class_="charts"),
        ]
    if len(plots) == 1:  # its narrow table fits next to it
        return [element("div", plots, tables, class_="charts")]
    return [element("div", plots, class_="charts"), *tables] if plots else tables


def _draw_timeline(timeline: Timeline) -> Markup:
    """Draw the forecasts and the true values over time."""
    times = timeline.times
    truths = timeline.truths
    whose = "" if timeline.client is None else f" of {timeline.client}"
    chart = Chart(
        title=f"The latest forecasts{whose}",
        description=(
            f"{len(times)} forecasts over time, for true values from {numbers.plain(min(truths))} to "
            f"{numbers.plain(max(truths))}."
        ),
        lines=[
            Line("true value", [*zip(times, truths, strict=True)]),
            Line("forecast", [*zip(times, timeline.answers, strict=True)]),
        ],
        x_title=timeline.unit,
    )
    return element("div", draw(chart, "chart-timeline"), class_="timeline")


def build_subgroups(results: Subgroups | None) -> Markup | None:
    """Build the section of an evaluation's results by subgroup, if it has any."""
    if results is None:
        return None
    text = tabulate_subgroups(results)
    figures = [place for place, name in enumerate(text.columns) if place and name not in ("of", "remark")]
    notes = [element("p", note, class_="note") for note in text.notes]
    return section("subgroups", SUBGROUPS_TITLE, table(text.title, text.columns, text.rows, numbers=figures), *notes)


def title_of_examples(verdict: Verdict | None) -> str:
    """Return the title of the section with single examples: the worst ones, or without an assessment the images."""
    return seen_images.TITLE if verdict is None or verdict.assessment is None else WORST_TITLE


def worst_examples(results: Assessment, inputs: Mapping[int, ShownInput], owners: Sequence[str] = ()) -> Markup | None:
    """Build the section of the worst examples, or return None if there are none.

    Args:
        results: The results, which name the examples by their rows in the test set.
        inputs: What to show of each row, as far as it is known: an image file, or a table's cells.
        owners: The client of each row of the test set, if that may be shown.
    """
    if not results.worst:
        return None
    caption = "The test examples whose right answers the model is furthest from"
    ending = ", as it receives them." if inputs else "."
    lead = element("p", caption + ending, class_="lead")
    clients = {example.row: owners[example.row] for example in results.worst if owners}
    if files := seen_images.select_images(inputs):
        figures = [
            _draw_example(example, files[example.row], clients.get(example.row))
            for example in results.worst
            if example.row in files
        ]
        return section("pictures", WORST_TITLE, lead, element("div", figures, class_="charts seen"))
    # Without images, the examples are the rows of a table. All have the same columns, so the first gives their names.
    cells = {row: shown for row, shown in inputs.items() if not isinstance(shown, bytes)}
    all_names = [*next(iter(cells.values()), ())]
    names = all_names[:MAX_ROWS]
    rows = [
        [
            clients.get(example.row, f"{example.row:,}"),
            example.truth,
            element("strong", example.answer),
            *(cells.get(example.row, {}).get(name) for name in names),
        ]
        for example in results.worst
    ]
    columns = ["client" if clients else "row of the test set", "correct", "answer", *names]
    title = "The worst first"
    if names != all_names:
        title += f", with {len(names)} of {len(all_names):,} columns"
    return section("pictures", WORST_TITLE, lead, element("div", table(title, columns, rows), class_="inputs"))


def _draw_example(example: WorstExample, file: bytes, client: str | None) -> Markup:
    """Build the figure of one test image, with its label, the model's answer and its client. `file` is a PNG file."""
    side = seen_images.SIDE
    label = f"Test image {example.row}"
    image = element("image", href=seen_images.embed_png(file), width=side, height=side)
    drawing = element("svg", image, viewBox=f"0 0 {side} {side}", role="img", aria_label=label, class_="example")
    caption = ["Correct: ", example.truth, element("br"), "Answer: ", element("strong", example.answer)]
    if client:
        caption += [element("br"), "Client: ", client]
    return element("figure", drawing, element("figcaption", caption))


def _tabulate_classes(results: AnswerResults) -> Markup:
    def share(value: float | None) -> str:
        return "-" if value is None else format_percent(value, space=NO_BREAK)

    rows = [
        [name, f"{result.examples:,}", share(result.recall), share(result.precision), f"{result.answers:,}"]
        for name, result in [*results.classes.items()][:MAX_ROWS]
    ]
    caption = "Results by class, the weakest first" + shown_of(len(results.classes), MAX_ROWS)
    if results.is_weighted:
        caption += "; recall and precision are weighted"
    return table(caption, ["class", "examples", "recall", "precision", "answers"], rows, numbers=range(1, 5))


def _tabulate_trade(trade: Trade) -> Markup:
    """Build the table of how a class's results change with its decision threshold. The row in use is bold."""
    rows = [
        [element("strong", cell) if row.is_current else cell for cell in cells]
        for row, cells in zip(trade.rows, list_trade_cells(trade, space=NO_BREAK), strict=True)
    ]
    columns = [*TRADE_COLUMNS[:-1], "in use"]
    return element("div", table(name_trade(trade), columns, rows, numbers=range(1, 4)), class_="trade")


def _tabulate_confusion(results: AnswerResults) -> Markup:
    """Build the confusion matrix. Right answers are bold, and wrong ones are emphasised."""
    # The columns: first the true classes in the order of the rows, and then classes that occur only as answers.
    names = [*dict.fromkeys([*results.confusion, *results.classes])]

    def cell(truth: str, answer: str) -> Markup | str:
        count = results.confusion.get(truth, {}).get(answer)
        return "0" if count is None else element("strong" if truth == answer else "em", f"{count:,}")

    rows = [[truth, *(cell(truth, answer) for answer in names)] for truth in results.confusion]
    caption = "Confusion matrix: the answers (columns) for each correct class (rows)"
    if results.is_weighted:
        caption += ", without weights"
    return element(
        "div", table(caption, ["correct", *names], rows, numbers=range(1, len(names) + 1)), class_="confusion"
    )


def _tabulate_naive(results: AnswerResults) -> Markup:
    rows = [[name, numbers.plain(errors[MAE]), numbers.plain(errors[RMSE])] for name, errors in results.naive.items()]
    return table("Errors of the naive answers", ["answer", "MAE", "RMSE"], rows, numbers=range(1, 3))


def _tabulate_errors(results: AnswerResults) -> Markup:
    """Build the table of a regression's labels and errors, with a row for each predicted number."""
    columns = [
        "number",
        "mean of the labels",
        "their standard deviation",
        "RMSE",
        "mean error",
        "mean absolute error",
        "9 of 10 errors within",
    ]
    rows = [
        [name, *map(numbers.plain, (errors.mean, errors.deviation, errors.rmse, errors.bias, errors.mae, errors.p90))]
        for name, errors in [*results.numbers.items()][:MAX_ROWS]
    ]
    caption = "Labels and errors of each number" + shown_of(len(results.numbers), MAX_ROWS)
    if len(rows) == 1:  # as a column, it fits on a phone
        # This turns the table on its side. Each title is paired with its value, and the first pair is the new header.
        columns, *rows = ([*pair] for pair in zip(columns, rows[0], strict=True))
    return table(caption, columns, rows, numbers=range(1, len(columns)))
