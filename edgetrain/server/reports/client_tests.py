"""Build the report's section "Results by client".

A model that is good on average can be bad for some clients. The section ranks the clients by the published model's
result on their own test examples. If clients were measured after each round, it also charts the spread of their
results, for the global model and for their personal models.

A round's `spread` has a `MetricSpread` for each metric of the global model: its mean, percentiles and worst value over
the clients. `personal_spread` has the same for the models that clients keep for themselves. The parts of the section
are HTML; `element` flattens lists of them and skips None. A table's `numbers` are the columns to align right.
"""

from collections.abc import Sequence
from typing import Final

from edgetrain.contracts import MetricSpread, metric_of
from edgetrain.contracts.assessment import ClientResult, ClientResults
from edgetrain.contracts.verdicts import Verdict
from edgetrain.models.scoring.metric_words import name_metric
from edgetrain.server.history.facts import RoundFacts
from edgetrain.server.reports import numbers
from edgetrain.server.reports.bars import draw_shares
from edgetrain.server.reports.charts import Band, Chart, Line, draw, thinned
from edgetrain.server.reports.markup import Markup, element, folded, table
from edgetrain.server.reports.sections import MAX_ROUNDS, section, shown_of

TITLE: Final = "Results by client"
#: The number of weakest clients in the open table. The others are in a folded one, which the reader can open.
FIRST_CLIENTS: Final = 10
#: With fewer test examples, a client's result is called uncertain.
MIN_EXAMPLES: Final = 10
#: It stands for the ranking in a report without single examples, and is followed by the command for a full report.
WITHHELD: Final = "This report does not rank the clients, who may be single people. To write one that does:"
PERSONAL = " Each client also has a model of its own; the charts with bands are those of the global model."


def results_by_client(
    verdict: Verdict | None,
    rounds: Sequence[RoundFacts] = (),
    command: Markup | None = None,
    personal: Sequence[Markup] = (),
) -> Markup | None:
    """Build the section, or return None if it would be empty.

    Args:
        verdict: The judgement of the published model, which has the ranking of clients.
        rounds: The run's rounds. Those with results by client are charted.
        command: If the ranking has to be withheld, the command that writes a report with it.
        personal: The part about personal models, which ends the section.
    """
    results = None if verdict is None else verdict.by_client
    parts = list[object]()
    if results is not None:
        parts += _describe_ranking(results) if command is None else [element("p", WITHHELD, class_="lead"), command]
    if measured := [round_ for round_ in rounds if round_.spread]:
        parts += [element("h3", "Round by round") if parts else None, *_describe_rounds(measured)]
    parts += personal
    return section("clients", TITLE, *parts) if parts else None


def _describe_ranking(results: ClientResults) -> list[object]:
    """Build a sentence on the clients' results, and the tables of the weakest ones."""
    low, middle, high = (numbers.metric(results.metric, value) for value in (results.p10, results.p50, results.p90))
    lead = (
        f"On their own test examples, the {results.clients:,} clients have a median "
        f"{name_metric(results.metric)} of {middle}."
    )
    first = results.weakest[:FIRST_CLIENTS]
    rest = results.weakest[FIRST_CLIENTS:]
    if rest:
        lead += f" Eight of ten are between {low} and {high}."
    if any(result.examples < MIN_EXAMPLES for result in first):
        lead += f" A result on fewer than {MIN_EXAMPLES} examples is uncertain."
    # `weakest` has a limited length, so its rest is either all other clients or only the next ones.
    others = (
        f"The {'other' if len(results.weakest) == results.clients else 'next'} {numbers.counted(len(rest), 'client')}"
    )
    return [
        element("p", lead, class_="lead"),
        _tabulate_clients("The weakest first", results, first),
        folded(others, _tabulate_clients(f"From rank {FIRST_CLIENTS + 1} on", results, rest)) if rest else None,
    ]


def _tabulate_clients(caption: str, results: ClientResults, clients: Sequence[ClientResult]) -> Markup:
    """Build a table of some `clients` of the ranking, with bars on one scale for the whole ranking."""
    largest = max(result.value for result in results.weakest)
    # An error has no upper limit, so the largest one fills its bar. Other metrics fill theirs at 1.
    full_bar = largest if metric_of(results.metric).is_error and largest > 0 else max(largest, 1)
    # The bias is the mean of answer minus true value. It exists only if the model predicts one number.
    has_bias = clients[0].bias is not None
    rows = [
        [
            result.client,
            f"{result.examples:,}",
            # A negative value gets an empty bar.
            [numbers.metric(results.metric, result.value), draw_shares([max(result.value, 0) / full_bar])],
            *([numbers.plain(result.bias)] if has_bias else []),
        ]
        for result in clients
    ]
    columns = ["client", "examples", name_metric(results.metric)]
    if has_bias:
        columns.append("mean error")
    return element("div", table(caption, columns, rows, numbers=range(1, 4)), class_="ranking")


def _describe_rounds(measured: Sequence[RoundFacts]) -> list[object]:
    """Build the charts and tables of the clients that were measured after each round."""
    last = measured[-1]
    metrics = numbers.metrics_in([last.spread])
    charts = [
        draw(_personal_chart(name, measured), f"chart-personal-{index}")
        for index, name in enumerate(metrics)
        if name in last.personal_spread
    ]
    charts += [draw(_spread_chart(name, measured), f"chart-spread-{index}") for index, name in enumerate(metrics)]
    columns = [
        "metric",
        "mean",
        "weighted mean",
        "10th percentile",
        "median",
        "90th percentile",
        "worst",
        "worst client",
    ]
    # A spread's `clients` leaves out those for which its metric is `undefined`, so the sum is all measured clients.
    clients = numbers.counted(max(spread.clients + spread.undefined for spread in last.spread.values()), "client")
    return [
        element(
            "p",
            f"Measured on the clients' own test sets: the same {clients} after every round. "
            "A mean hides clients with bad results, so the band shows the range of eight out of ten clients."
            + (PERSONAL if last.personal_spread else ""),
            class_="lead",
        ),
        element("div", charts, class_="charts"),
        table(
            f"After round {last.number}, over {clients}",
            columns,
            [row for name in metrics for row in _rows(name, last)],
            numbers=range(1, 7),
        ),
        [folded(f"{metric_of(name).title} over clients (table)", _spread_table(name, measured)) for name in metrics],
    ]


def _spread_chart(name: str, rounds: Sequence[RoundFacts]) -> Chart:
    """Describe the chart of one metric of the global model: its median, its worst client and a band, by round."""
    spreads = [(round_.number, round_.spread[name]) for round_ in rounds if name in round_.spread]
    _, last = spreads[-1]
    return Chart(
        title=f"{metric_of(name).title} over clients",
        description=(
            f"{name} on the clients' own test sets after each round: "
            "the median, the band from the 10th to the 90th percentile, and the worst client. "
            f"At the end, the median is {numbers.metric(name, last.p50)}, the 10th percentile "
            f"{numbers.metric(name, last.p10)}, the 90th {numbers.metric(name, last.p90)}, "
            f"the worst {numbers.metric(name, last.worst)}."
        ),
        lines=[
            Line("median", [(number, spread.p50) for number, spread in spreads]),
            Line("worst client", [(number, spread.worst) for number, spread in spreads]),
        ],
        bands=[Band("10th to 90th percentile", [(number, spread.p10, spread.p90) for number, spread in spreads])],
        percent=metric_of(name).is_share,
    )


def _personal_chart(name: str, rounds: Sequence[RoundFacts]) -> Chart:
    """Describe the chart that compares one metric's mean for the clients' own models and for the global one."""
    personal = [
        (round_.number, round_.personal_spread[name].mean) for round_ in rounds if name in round_.personal_spread
    ]
    shared = [(round_.number, round_.spread[name].mean) for round_ in rounds if name in round_.spread]
    return Chart(
        title=f"{metric_of(name).title} of own models",
        description=(
            f"The mean {name} over the clients after each round. "
            f"At the end, it is {numbers.metric(name, personal[-1][1])} "
            f"with their own models, and {numbers.metric(name, shared[-1][1])} with the global one."
        ),
        lines=[Line("own models", personal), Line("global model", shared)],
        percent=metric_of(name).is_share,
    )


def _rows(name: str, round_: RoundFacts) -> list[list[object]]:
    """Return a metric's rows for a round's table: one for the global model, after one for any personal models."""
    if name not in round_.personal_spread:
        return [_spread_row(name, round_.spread[name])]
    return [
        _spread_row(name, round_.personal_spread[name], ", own models"),
        _spread_row(name, round_.spread[name], ", global model"),
    ]


def _spread_row(name: str, spread: MetricSpread, whose: str = "") -> list[object]:
    values = (spread.mean, spread.weighted_mean, spread.p10, spread.p50, spread.p90, spread.worst)
    left_out = f" (undefined for {numbers.counted(spread.undefined, 'client')})" if spread.undefined else ""
    return [name + whose + left_out, *(numbers.metric(name, value) for value in values), spread.worst_client]


def _spread_table(name: str, rounds: Sequence[RoundFacts]) -> Markup:
    """Build the table with the numbers of `_spread_chart`. A long run shows only evenly spaced rounds."""
    columns = ["round", "10th percentile", "median", "90th percentile", "worst", "worst client"]
    rows = [
        [
            round_.number,
            *(numbers.metric(name, value) for value in (spread.p10, spread.p50, spread.p90, spread.worst)),
            spread.worst_client,
        ]
        for round_ in thinned(rounds, MAX_ROUNDS)
        if (spread := round_.spread.get(name)) is not None
    ]
    return table(f"{name} over clients{shown_of(len(rounds), MAX_ROUNDS)}", columns, rows, numbers=range(5))
