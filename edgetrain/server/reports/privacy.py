"""Build the sections of a run's HTML report about differential privacy: the privacy loss, and who was drawn.

`page.py` calls `privacy` for every run, and `drawn_clients` for a private run, in place of the usual section on
participation. `RunFacts` has everything that the report shows: `record` is the run's `run.json`, `rounds` are its
closed rounds, and `conditions` say what its epsilon covers. `Markup` is text that is already HTML.

A run protects either whole clients (`privacy`) or single examples (`example_privacy`), and each has its own section.
The former has two epsilons. Clients are *drawn* for a round at random, which strengthens the guarantee against
observers who do not know the result. The larger `cohort_epsilon` holds for those who know it, as a report's readers do.
"""

from edgetrain.federated.privacy.conditions import describe_example_epsilon, describe_privacy_loss
from edgetrain.federated.privacy.example_origins import compute_run_example_epsilon
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.reports import numbers
from edgetrain.server.reports.charts import Chart, Line, draw
from edgetrain.server.reports.markup import Markup, element, folded, table
from edgetrain.server.reports.sections import MAX_CLIENTS, section


def privacy(facts: RunFacts) -> Markup | None:
    """Build the section with the curves of epsilon over the rounds, and with its conditions.

    Returns None if the run is not private, or has no closed round.
    """
    if facts.record.input.example_privacy is not None and facts.rounds:
        return _of_examples(facts, facts.record.input.example_privacy.delta)
    settings = facts.record.input.privacy
    if settings is None or not facts.rounds:
        return None
    last = facts.rounds[-1]
    # A round's `model_privacy.loss` covers the run so far and all earlier uses of the data. It is None if the model has
    # no epsilon.
    losses = [
        (round_.number, round_.model_privacy.loss)
        for round_ in facts.rounds
        if round_.model_privacy and round_.model_privacy.loss
    ]
    text = "The model has no epsilon."
    lines = []
    if losses:
        # These words name both epsilons. "The second" is the one for those who know which clients were drawn.
        loss = describe_privacy_loss(losses[-1][1])
        text = f"After round {last.number} the model has {loss}. The second applies to readers of this report."
        lines = [
            Line("epsilon", [(number, loss.epsilon) for number, loss in losses]),
            Line("cohort known", [(number, loss.cohort_epsilon) for number, loss in losses]),
        ]
    elif last.model_privacy is None:  # the record has only the run's own epsilon
        text = (
            f"After round {last.number}, epsilon is {last.epsilon:.3g} at delta {settings.delta:g}. "
            "See what it leaves out."
        )
        lines = [Line("epsilon", [(round_.number, round_.epsilon or 0.0) for round_ in facts.rounds])]
    description = f"Maximum privacy loss per client after each round. {text}"
    chart = Chart(title="Epsilon", description=description, lines=lines, from_zero=True)
    # `where` says who adds the noise. If that is not the clients, it is the mask keeper in a run with secure
    # aggregation, and otherwise the operator's functions.
    if settings.where == "client":
        by_whom = "its clients"
    elif facts.record.masks:
        by_whom = "the mask keeper"
    else:
        by_whom = "the service"
    return section(
        "privacy",
        "Privacy",
        element(
            "p",
            f"{text} The smaller epsilon is, the less the models reveal about the data of any client. "
            f"The noise is added by {by_whom}.",
            class_="lead",
        ),
        element("div", draw(chart, "chart-epsilon"), class_="charts") if lines else None,
        _conditions(facts),
        element(
            "p",
            "This report leaves out numbers of examples, refused updates and checksums of the data. "
            "The operator finds them with ",
            element("code", f"edgetrain runs show {facts.run_id}"),
            ". Epsilon does not cover times and costs.",
            class_="note",
        ),
    )


def _of_examples(facts: RunFacts, delta: float) -> Markup:
    """Build the section of a run that protects single examples."""
    epsilons = [(round_.number, compute_run_example_epsilon(facts.record, round_.number)) for round_ in facts.rounds]
    # With a trainer, the task's own code runs DP-SGD, so the epsilon is only declared by that code.
    words = describe_example_epsilon(epsilons[-1][1], delta, is_declared=facts.record.trainer is not None)
    text = f"After round {epsilons[-1][0]} the model has {words}."
    points = [(number, epsilon) for number, epsilon in epsilons if epsilon is not None]
    description = f"Maximum privacy loss per example after each round. {text}"
    # A sentence on what one example is for this kind of input, such as a window of a log. None if it is a row or a
    # file.
    protection = find_encoding_settings(facts.spec).describe_protection(by_owners=not facts.record.input.functions)
    chart = Chart(title="Epsilon per example", description=description, lines=[Line("epsilon", points)], from_zero=True)
    return section(
        "privacy",
        "Privacy",
        element(
            "p",
            f"{text} The smaller epsilon is, the less the updates and models reveal about any one training example. "
            "It says nothing about a client's data as a whole. Each client adds its own noise.",
            class_="lead",
        ),
        element("p", protection, class_="lead") if protection else None,
        element("div", draw(chart, "chart-epsilon"), class_="charts") if points else None,
        _conditions(facts),
        element(
            "p",
            "This report leaves out checksums of the data. "
            "Epsilon does not cover times, costs, or failures that invalid examples cause.",
            class_="note",
        ),
    )


def _conditions(facts: RunFacts) -> Markup:
    """Build the table of the parts of the run that epsilon has to cover, each with its state and the reason."""
    rows = [[condition.name, condition.state, condition.why] for condition in facts.conditions]
    return table("What epsilon has to cover", ["part", "state", "why"], rows)


def drawn_clients(facts: RunFacts) -> Markup:
    """Build the section about how often each client was drawn."""
    counts = sorted(
        ((client, taken.drawn) for client, taken in facts.participation.items()), key=lambda row: (-row[1], row[0])
    )
    title = "Clients, the most often drawn first"
    if len(counts) > MAX_CLIENTS:
        title += f" ({MAX_CLIENTS} of {len(counts):,})"
    return section(
        "participation",
        "Participation",
        element(
            "p",
            f"{numbers.counted(len(counts), 'client')} took part"
            + (f"; the data have {len(facts.data.clients):,}." if facts.data.clients else "."),
            class_="lead",
        ),
        folded("Table of the clients", table(title, ["client", "selected"], counts[:MAX_CLIENTS], numbers=[1])),
    )
