"""Build the sections of a run's report about learning, participation and refused updates.

Each is a pure function from the run's redacted facts to markup, and `page.py` puts them together. The helpers `section`
and `shown_of` also serve the other modules of this package.

The facts are *redacted* by `history/redaction.py`, which removes what a private run's epsilon does not cover. A
*trainer* is a user's own training code, and its *figures* are further numbers that it reports while it trains. `means`
always names the metrics that are only means of the clients' values, instead of being computed from all examples.
`facts.last` is the last evaluated round, or the best one if the run has published that.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from edgetrain.contracts import Refusal, metric_of
from edgetrain.contracts.metrics import CONSTANT_AP50, heading_of, means_words
from edgetrain.server.history.facts import Participation, RoundFacts, RunFacts, TicketOutcomes
from edgetrain.server.reports import numbers
from edgetrain.server.reports.bars import MAX_BARS, Bars, draw_bars
from edgetrain.server.reports.charts import Chart, Line, draw, thinned
from edgetrain.server.reports.markup import Markup, element, facts_list, folded, table

#: The most rows of a table. The report says how many it leaves out; the records have them.
MAX_ROUNDS: Final = 250
MAX_CLIENTS: Final = 250
#: The report warns that slow devices hardly ever count if devices that were late once have had at least `MIN_RETRIED`
#: further tickets, and at most the share `HARDLY_EVER` of those has counted.
HARDLY_EVER = 0.2
MIN_RETRIED = 5
#: The most rows of the table of refused updates.
MAX_REFUSALS: Final = 100
MEANS: Final = (
    "A mean over clients is the weighted mean of what the trainer's evaluate has returned for each client. "
    "For an F1 score or an AUC, it differs from the value for all test examples together, "
    "which a trainer gets by returning its answers from predict."
)


def section(identity: str, heading: str, *children: object) -> Markup:
    """Build a section with a heading. `identity` becomes the heading's HTML id."""
    return element("section", element("h2", heading, id=identity), *children, aria_labelledby=identity)


def learning(facts: RunFacts) -> Markup:
    """Build the section with the global model's metrics after each round, and the clients' own losses."""
    rounds = facts.rounds
    means = facts.client_means
    # A private run without a public test set gets no curves, only its last scores and the reason. Only private runs
    # have `origins`, which say whether the metrics are from public data, have noise, or are left out. `conditions` are
    # the things that the epsilon has to cover, each with a sentence on how it does.
    if facts.record.origins is not None and facts.record.origins.metrics != "public":
        why = next(condition.why for condition in facts.conditions if condition.name == "metrics")
        scores = "" if facts.last is None else f"After round {facts.last.number}: {_scores(facts.last, means)}. "
        return section("learning", "Training results", element("p", scores + why, class_="lead"))
    metrics = [name for name in numbers.metrics_in(round_.metrics for round_ in rounds) if name != "loss"]
    charts = [
        draw(_metric_chart(name, rounds, name_test_data(facts), means), f"chart-{index}")
        for index, name in enumerate(metrics)
        # This baseline gets no chart: it is a second line in the chart of ap50.
        if name != CONSTANT_AP50
    ]
    if facts.last is not None or any(round_.train_loss is not None for round_ in rounds):
        charts.append(draw(_loss_chart(rounds, name_test_data(facts), means), "chart-loss"))
    # The names of a trainer's own figures, each once and in the order in which they first appear.
    figures = dict.fromkeys(name for round_ in rounds for name in round_.train_metrics)
    charts += [draw(_figure_chart(name, rounds), f"chart-own-{index}") for index, name in enumerate(figures)]
    headings = [heading_of(name, means) for name in (*metrics, "loss")]
    columns = ["round", *headings, "training loss", "clients", "refused", "examples", "rate", "seconds"]
    rows = [_round_row(round_, metrics) for round_ in thinned(rounds, MAX_ROUNDS)]
    if facts.is_private:  # only the round's number, the metrics and the loss
        columns = columns[: len(metrics) + 2]
        rows = [row[: len(metrics) + 2] for row in rows]
    elif not facts.spec.has_learning_rate:
        del columns[-2]  # "rate"
        rows = [[*row[:-2], row[-1]] for row in rows]
    return section(
        "learning",
        "Training results",
        element("p", _learned(facts), class_="lead"),
        element("p", MEANS, class_="note") if set(means) & set(metrics) else None,
        element("div", charts, class_="charts"),
        folded(
            "Table of the rounds",
            table(
                "Rounds" + shown_of(len(rounds), MAX_ROUNDS),
                columns,
                rows,
                numbers=range(len(columns)),
            ),
        ),
    )


def _learned(facts: RunFacts) -> str:
    """Return the section's first sentence: the last scores and where they were measured, or why there are none."""
    last = facts.last
    if last is None:
        # `reported` is the result of asking sites or devices to measure the model, and `why` says why it has no
        # metrics.
        reasons = (round_.reported.why for round_ in reversed(facts.rounds) if round_.reported is not None)
        if not facts.rounds:
            return "No round has been evaluated yet."
        why = next(reasons, None) or "no round's model was measured"
        return f"There are no metrics: {why}."
    if last.has_reported_metrics:
        return (
            f"After round {last.number}: {_scores(last, facts.client_means)}, on {name_test_data(facts)}, "
            "as they have reported it."
        )
    examples = ""
    if facts.data.is_counted and not facts.is_private:
        examples = f"{numbers.counted(facts.data.test_examples, 'example')} in "
    return f"After round {last.number}: {_scores(last, facts.client_means)}, on {examples}{name_test_data(facts)}."


def name_test_data(facts: RunFacts) -> str:
    """Name the examples on which the run's models were measured."""
    if not any(round_.has_reported_metrics for round_ in facts.rounds):
        # A task that reads its own data may have no common test file. Each client then has its own test set.
        is_divided = facts.spec.reads_own_data and not facts.data.test.size
        return "the clients' own test sets" if is_divided else "the test set"
    # `metrics_deviation` is the standard deviation of the noise that was added to the metrics for privacy.
    noise = ", with noise" if any(round_.metrics_deviation is not None for round_ in facts.rounds) else ""
    return f"the {'sites' if facts.record.input.sites else 'devices'}' own test sets{noise}"


def _scores(round_: RoundFacts, means: Sequence[str]) -> str:
    """List a round's metrics in words. `means` names the metrics that are only means of the clients' values."""
    names = numbers.metrics_in([round_.metrics])
    scores = (f"{name} {numbers.metric(name, round_.metrics[name], round_.metrics_deviation)}" for name in names)
    return ", ".join(scores) + means_words(names, means)


def _metric_chart(name: str, rounds: Sequence[RoundFacts], test_data: str, means: Sequence[str]) -> Chart:
    """Describe the chart of one metric. A detector's ap50 is shown next to that of always answering the same box."""

    def points_of(metric: str) -> list[tuple[int, float]]:
        return [(round_.number, round_.metrics[metric]) for round_ in rounds if metric in round_.metrics]

    points = points_of(name)
    lines = [Line("test set", points)]
    if name == "ap50" and (constant := points_of(CONSTANT_AP50)):
        lines.append(Line("constant box", constant))
    return Chart(
        title=metric_of(name).title + means_words([name], means),
        description=f"{name} of the global model on {test_data} after each round. {_course(points, name)}",
        lines=lines,
        percent=metric_of(name).is_share,
    )


def _figure_chart(name: str, rounds: Sequence[RoundFacts]) -> Chart:
    """Describe the chart of one of a trainer's own figures."""
    points = [(round_.number, round_.train_metrics[name]) for round_ in rounds if name in round_.train_metrics]
    return Chart(
        title=f"{name}, during training",
        description=(
            f"Mean of {name} over each round's clients. It is {numbers.plain(points[-1][1])} in round {points[-1][0]}."
        ),
        lines=[Line("clients", points)],
        percent=False,
    )


def _loss_chart(rounds: Sequence[RoundFacts], test_data: str, means: Sequence[str]) -> Chart:
    """Describe the chart of the loss on the test set, and of the clients' training loss if they have reported one."""
    held_out = [(round_.number, round_.metrics["loss"]) for round_ in rounds if "loss" in round_.metrics]
    training = [(round_.number, round_.train_loss) for round_ in rounds if round_.train_loss is not None]
    return Chart(
        title="Loss" + means_words(["loss"], means),
        description=(
            f"Loss of the global model on {test_data} after each round, "
            "and the mean training loss of the round's clients. "
            f"On {test_data}: {_course(held_out, 'loss')}"
        ),
        lines=[Line("test set", held_out), *([Line("clients, during training", training)] if training else [])],
    )


def _course(points: Sequence[tuple[float, float]], name: str) -> str:
    """Describe a line in words."""
    if not points:
        return "No round has been evaluated."
    first, first_value = points[0]
    last, last_value = points[-1]
    return (
        f"It is {numbers.metric(name, first_value)} after round {first:g} and {numbers.metric(name, last_value)} after "
        f"round {last:g}."
    )


def _round_row(round_: RoundFacts, metrics: Sequence[str]) -> list[object]:
    """Return a round's cells in the order of the `columns` in `learning`, which removes some by their position."""
    return [
        round_.number,
        *(numbers.metric(name, round_.metrics.get(name), round_.metrics_deviation) for name in metrics),
        numbers.plain(round_.metrics.get("loss")),
        numbers.plain(round_.train_loss),
        f"{round_.accepted} of {round_.clients}",
        len(round_.refused),
        f"{round_.examples:,}",
        numbers.plain(round_.client_rate),
        f"{round_.seconds:.2f}",
    ]


def participation(facts: RunFacts) -> Markup:
    """Build the section about participation: which clients were selected, how often, and with which result."""
    by_name = facts.participation
    # Devices are not listed in advance, so the population of a run with only devices is 0, and is not shown.
    population = len(facts.record.input.sites or facts.data.clients)
    never_selected = population - len(by_name)
    by_round = Bars(
        title="Updates by round",
        description=f"Accepted and refused updates of each round. {_describe_totals(facts)}",
        values=[(round_.accepted, len(round_.refused)) for round_ in thinned(facts.rounds, MAX_BARS)],
        x_title="rounds",
    )
    by_client = Bars(
        title="Updates by client",
        description=f"Accepted and refused updates of each client, in descending order. {_describe_totals(facts)}",
        values=_by_client(by_name),
        x_title="clients, the most active first",
    )
    columns = ["client", "selected", "accepted", "refused", "examples", "seconds"]
    return section(
        "participation",
        "Participation",
        element(
            "p",
            f"{numbers.counted(len(by_name), 'client')}{f' of {population:,}' if population else ''} took part"
            + (f"; {never_selected:,} were never selected." if never_selected > 0 else "."),
            class_="lead",
        ),
        *ticket_paragraphs(facts.tickets),
        element("div", draw_bars(by_round, "chart-rounds"), draw_bars(by_client, "chart-clients"), class_="charts"),
        folded(
            "Table of the clients",
            table(
                "Clients, those with refused updates first" + shown_of(len(by_name), MAX_CLIENTS),
                columns,
                [_client_row(*entry) for entry in _worst_first(by_name.items())],
                numbers=range(1, 6),
            ),
        ),
    )


def ticket_paragraphs(tickets: TicketOutcomes) -> list[Markup]:
    """Say how many tickets brought no update, and warn if the same devices are late again and again."""
    if not tickets.lost + tickets.late:
        return []
    counts = (
        f"Tickets of devices and browsers: {tickets.given:,}. "
        f"Lost, because their client failed, stopped or fell silent: {tickets.lost:,}. "
        f"Late, because it was still working when its round ended: {tickets.late:,}."
    )
    warning = (
        f"Slow devices hardly ever count: those that had been late once counted in {tickets.caught_up:,} of their next "
        f"{tickets.retried:,} rounds, so the model learns little from their data. "
        "Lower over_select, raise --device-wait, or limit the clients' work with --steps."
    )
    is_biased = tickets.retried >= MIN_RETRIED and tickets.caught_up <= HARDLY_EVER * tickets.retried
    paragraphs = [element("p", counts)]
    if is_biased:
        paragraphs.append(element("div", element("p", warning), class_="alert"))
    return paragraphs


def _describe_totals(facts: RunFacts) -> str:
    accepted = sum(round_.accepted for round_ in facts.rounds)
    refused = sum(len(round_.refused) for round_ in facts.rounds)
    return f"{accepted:,} were accepted and {refused:,} refused."


def _by_client(taken: Mapping[str, Participation]) -> list[tuple[int, int]]:
    """Return (accepted, refused) for each client, the most active first. Of too many, an even sample is kept."""
    counts = sorted(
        ((participation.accepted, participation.refused) for participation in taken.values()),
        key=lambda pair: (-sum(pair), pair),
    )
    # The step is the number of clients for each bar, rounded up.
    return counts[:: max(1, -(-len(counts) // MAX_BARS))]


def _worst_first(clients: Iterable[tuple[str, Participation]]) -> list[tuple[str, Participation]]:
    """Return at most `MAX_CLIENTS` clients, those with the most refused updates first, and then by name."""
    return sorted(clients, key=lambda entry: (-entry[1].refused, entry[0]))[:MAX_CLIENTS]


def _client_row(client: str, participation: Participation) -> list[object]:
    return [
        client,
        participation.drawn,
        participation.accepted,
        participation.refused,
        f"{participation.examples:,}",
        f"{participation.seconds:.2f}",
    ]


def refusals(facts: RunFacts) -> Markup:
    """Build the section about refused updates and the reasons."""
    refused = facts.refused
    if not refused:
        return section("refused", "Refused updates", element("p", "None: all updates were accepted.", class_="lead"))
    reasons = Counter(refusal.error for refusal in refused)
    columns = ["round", "client", "reason", "message"]
    return section(
        "refused",
        "Refused updates",
        element(
            "p",
            f"{numbers.counted(len(refused), 'update')} did not count. "
            "A round continues as long as it has enough other updates.",
            class_="lead",
        ),
        facts_list((error, numbers.counted(count, "update")) for error, count in reasons.most_common()),
        table(
            "Refused updates with reasons" + shown_of(len(refused), MAX_REFUSALS),
            columns,
            [
                [refusal.round, refusal.client, element("code", refusal.error), refusal.message]
                for refusal in refused[:MAX_REFUSALS]
            ],
            numbers=[0],
        ),
    )


def open_round(facts: RunFacts) -> Markup | None:
    """Build the section about the round that was begun and not closed, which shows where a failed run stopped."""
    open_round = facts.open_round
    if open_round is None:
        return None
    # `functions` counts the imported clients, which Lambda functions train. Each device or browser has a ticket.
    clients = numbers.counted(open_round.functions + len(open_round.tickets), "client")
    return element(
        "p",
        f"Round {open_round.number} was started but not closed: of {clients}, {len(open_round.receipts)} have sent an "
        f"update, and {len(open_round.refused)} were refused.",
    )


def reasons_in_short(refused: Sequence[Refusal]) -> str:
    """List the three most frequent error classes of the refusals, each with its count."""
    return ", ".join(
        f"{error} {count}" for error, count in Counter(refusal.error for refusal in refused).most_common(3)
    )


def shown_of(count: int, most: int) -> str:
    """Return the end of a caption for a table that may lack rows."""
    return "" if count <= most else f" (about {most} of {count:,}; the others are in the records)"
