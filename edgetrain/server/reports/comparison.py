"""Compare several runs in one HTML file: their curves in one chart, and the differences between them.

`RunFacts` has all that was read about a run. For a private run, *redaction* removes whatever could reveal something
about a single client, and the report shows `PRIVATE` in place of such figures. The argument `numbers` of `table` has
the positions of the columns with numbers, and is unrelated to the module `numbers`.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from edgetrain.contracts import metric_of
from edgetrain.contracts.metrics import means_words
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.history.redaction import redact_run
from edgetrain.server.reports import numbers, prices
from edgetrain.server.reports.charts import DASHES, Chart, Line, Point, draw
from edgetrain.server.reports.costs import bytes_out_of_clients, cost_of
from edgetrain.server.reports.differences import differences
from edgetrain.server.reports.markup import Markup, element, folded, table
from edgetrain.server.reports.page import badges, document
from edgetrain.server.reports.sections import section

#: As many lines as there are different dashes and marks.
MAX_RUNS: Final = len(DASHES)
PASSES: Final = "epochs over all data"
PRIVATE: Final = "private"
CONTENTS: Final = {"curves": "Curves", "results": "Results", "differ": "Differences", "cost": "Cost"}


def comparison(runs: Sequence[RunFacts]) -> str:
    """Return the HTML of a report that compares these runs. Private runs are redacted first."""
    runs = [redact_run(run) for run in runs]
    names = ", ".join(run.run_id for run in runs)
    heading = [
        element("h1", f"Comparison of {numbers.counted(len(runs), 'run')}"),
        element("p", names, class_="lead"),
        _warning(runs),
    ]
    body = [_curves(runs), _results(runs), _differences(runs), _costs(runs)]
    return document(f"Runs {names}", heading, CONTENTS, body)


def _warning(runs: Sequence[RunFacts]) -> Markup | None:
    """Return a warning if the runs were tested on different data, so that their curves are not comparable."""
    tests = {run.data.test.sha256 for run in runs}
    if len(tests) == 1:
        return None
    return element(
        "p",
        element("strong", "The runs have different test sets"),
        ": differences between the curves may come from the data.",
        class_="alert",
    )


def _curves(runs: Sequence[RunFacts]) -> Markup:
    metrics = numbers.metrics_in(round_.metrics for run in runs for round_ in run.rounds)
    charts = []
    for index, name in enumerate(metrics):
        by_round = [Line(_named(run, [name]), _points(run, name)) for run in runs]
        by_examples = [Line(_named(run, [name]), _by_examples(run, name)) for run in runs]
        charts.append(draw(_chart(name, by_round, "round"), f"chart-{index}"))
        charts.append(draw(_chart(name, by_examples, PASSES), f"chart-{index}-passes"))
    rows = [
        [
            _named(run, round_.metrics),
            round_.number,
            *(numbers.metric(name, round_.metrics.get(name), round_.metrics_deviation) for name in metrics),
        ]
        for run in runs
        # A run of 100 rounds or more is thinned out to between 50 and 75 rows.
        for round_ in run.rounds[:: max(1, len(run.rounds) // 50)]
    ]
    return section(
        "curves",
        "Curves",
        element("div", charts, class_="charts pairs"),
        folded("Table of the curves", table("Metrics after rounds", ["run", "round", *metrics], rows)),
    )


def _named(run: RunFacts, metrics: Iterable[str]) -> str:
    """Return the label of a run's line or row: its id, with a remark if these metrics are means over its clients."""
    return run.run_id + means_words(metrics, run.client_means)


def _points(run: RunFacts, name: str) -> list[Point]:
    return [(round_.number, round_.metrics[name]) for round_ in run.rounds if name in round_.metrics]


def _by_examples(run: RunFacts, name: str) -> list[Point]:
    """Return the points of a metric over the passes through all examples, which measure work better than rounds.

    A round counts its clients' examples once for each epoch, or once if it trains by `steps` or takes a single
    step on all examples (`full_batch`). There are no points if the numbers of examples are private or unknown.
    """
    if run.is_private or not run.data.clients or not run.data.is_counted:
        return []
    all_examples = sum(client.num_examples for client in run.data.clients)
    settings = run.record.client
    epochs = 1 if settings.full_batch or settings.steps is not None else settings.epochs
    points = []
    trained = 0
    for round_ in run.rounds:
        trained += epochs * round_.examples
        if name in round_.metrics:
            points.append((trained / all_examples, round_.metrics[name]))
    return points


def _chart(name: str, lines: Sequence[Line], x_title: str) -> Chart:
    ends = "; ".join(f"{line.name} ends at {numbers.metric(name, line.points[-1][1])}" for line in lines if line.points)
    return Chart(
        title=f"{metric_of(name).title} by {x_title}",
        description=f"{name} on the test set, one line for each run. {ends}.",
        lines=lines,
        x_title=x_title,
        percent=metric_of(name).is_share,
    )


def _results(runs: Sequence[RunFacts]) -> Markup:
    metrics = numbers.metrics_in(run.last.metrics for run in runs if run.last)
    columns = ["run", "status", "rounds", *metrics, "accepted", "refused", "time", "sent by clients"]
    rows = []
    for run in runs:
        last = {} if run.last is None else run.last.metrics
        rows.append(
            [
                _named(run, last),
                element("ul", badges(run), class_="badges"),
                f"{len(run.rounds)} of {run.record.input.rounds}",
                *(
                    numbers.metric(name, last.get(name), None if run.last is None else run.last.metrics_deviation)
                    for name in metrics
                ),
                PRIVATE if run.is_private else f"{sum(round_.accepted for round_ in run.rounds):,}",
                PRIVATE if run.is_private else f"{len(run.refused):,}",
                numbers.duration(run.seconds),
                PRIVATE if run.is_private else numbers.size(bytes_out_of_clients(run.rounds)),
            ]
        )
    return section("results", "Results", table("Results by run", columns, rows, numbers=range(2, len(columns))))


def _differences(runs: Sequence[RunFacts]) -> Markup:
    differing = differences([run.record for run in runs])
    if not differing:
        return section(
            "differ", "Differences", element("p", "None: the runs have the same settings, data and program.")
        )
    columns = ["setting", *(run.run_id for run in runs)]
    rows = [[name, *(values.get(run.run_id, "-") for run in runs)] for name, values in differing.items()]
    return section("differ", "Differences", table("Settings that differ", columns, rows))


def _costs(runs: Sequence[RunFacts]) -> Markup:
    costs = [cost_of(run) for run in runs]
    # A *line* is one item of a run's estimate, and runs need not have the same ones: that of a function names its
    # processor architecture. A run that was resumed with other memory has it twice, so equal lines are added.
    items = dict.fromkeys(line.what for cost in costs for line in cost.lines)
    rows: list[list[object]] = []
    for item in items:
        row: list[object] = [item]
        for run, cost in zip(runs, costs, strict=True):
            dollars = sum(line.dollars for line in cost.lines if line.what == item)
            row.append(PRIVATE if run.is_private else numbers.dollars(dollars))
        rows.append(row)
    # A private run's total can be shown, because it is estimated from the redacted rounds, in which every drawn client
    # seems to have sent an update.
    rows.append([element("strong", "total"), *(element("strong", numbers.dollars(cost.dollars)) for cost in costs)])
    columns = ["item", *(run.run_id for run in runs)]
    return section(
        "cost",
        "Cost",
        table(
            f"Dollars on AWS, by the list prices of {prices.REGION} on {prices.DATE}",
            columns,
            rows,
            numbers=range(1, len(columns)),
        ),
        element("p", "The report of each run has the calculation.", class_="note"),
    )
