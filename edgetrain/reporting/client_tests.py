"""Build the report's section about the clients' own test sets: the global model on them, and the clients' own models."""

from collections.abc import Sequence

from edgetrain.contracts import MetricSpread, metric_of
from edgetrain.history.facts import RoundFacts, RunFacts
from edgetrain.reporting import numbers
from edgetrain.reporting.charts import Band, Chart, Line, draw, thinned
from edgetrain.reporting.markup import Markup, element, folded, table
from edgetrain.reporting.sections import MAX_ROUNDS, section, shown_of

PERSONAL = " Each client also has a model of its own; the charts with bands are those of the global model."


def clients_own(facts: RunFacts) -> Markup | None:
    """Build the section with the model's metrics on clients' own test sets; None if there are none."""
    measured = [round_ for round_ in facts.rounds if round_.spread]
    if not measured:
        return None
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
    clients = numbers.counted(max(spread.clients + spread.undefined for spread in last.spread.values()), "client")
    return section(
        "clients",
        "Results on the clients' own data",
        element(
            "p",
            f"Measured on the clients' own test sets: the same {clients} after every round. A mean hides clients with bad results, "
            "so the band shows the range of eight out of ten clients." + (PERSONAL if last.personal_spread else ""),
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
    )


def _spread_chart(name: str, rounds: Sequence[RoundFacts]) -> Chart:
    spreads = [(round_.number, round_.spread[name]) for round_ in rounds if name in round_.spread]
    _, last = spreads[-1]
    return Chart(
        title=f"{metric_of(name).title} over clients",
        description=f"{name} on the clients' own test sets after each round: the median, the band from the 10th to the 90th percentile, "
        "and the worst client. "
        f"At the end, the median is {numbers.metric(name, last.p50)}, the 10th percentile "
        f"{numbers.metric(name, last.p10)}, the 90th {numbers.metric(name, last.p90)}, the worst {numbers.metric(name, last.worst)}.",
        lines=[
            Line("median", [(number, spread.p50) for number, spread in spreads]),
            Line("worst client", [(number, spread.worst) for number, spread in spreads]),
        ],
        bands=[Band("10th to 90th percentile", [(number, spread.p10, spread.p90) for number, spread in spreads])],
        percent=metric_of(name).is_share,
    )


def _personal_chart(name: str, rounds: Sequence[RoundFacts]) -> Chart:
    own = [(round_.number, round_.personal_spread[name].mean) for round_ in rounds if name in round_.personal_spread]
    shared = [(round_.number, round_.spread[name].mean) for round_ in rounds if name in round_.spread]
    return Chart(
        title=f"{metric_of(name).title} of own models",
        description=f"The mean {name} over the clients after each round. At the end, it is {numbers.metric(name, own[-1][1])} with their "
        f"own models, and {numbers.metric(name, shared[-1][1])} with the global one.",
        lines=[Line("own models", own), Line("global model", shared)],
        percent=metric_of(name).is_share,
    )


def _rows(name: str, round_: RoundFacts) -> list[list[object]]:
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
