"""Build the report's section about the privacy loss of a private run."""

from edgetrain.reporting.charts import Chart, Line, draw
from edgetrain.reporting.facts import RunFacts
from edgetrain.reporting.markup import Markup, element
from edgetrain.reporting.sections import section


def privacy(facts: RunFacts) -> Markup | None:
    """Build the curve of epsilon over the rounds, or return None if the run is not private."""
    settings = facts.record.input.privacy
    points = [(finished.number, finished.epsilon) for finished in facts.rounds if finished.epsilon is not None]
    if settings is None or not points:
        return None
    number, epsilon = points[-1]
    by_whom = "its clients" if settings.where == "client" else "the service"
    text = f"After round {number}, epsilon is {epsilon:.3g} at delta {settings.delta:g}."
    chart = Chart(
        title="Epsilon",
        description=f"Maximum privacy loss per client after each round. {text}",
        lines=[Line("epsilon", points)],
        from_zero=True,
    )
    return section(
        "privacy",
        "Privacy",
        element(
            "p",
            f"{text} The smaller epsilon is, the less the models reveal about the participation and the data of any client. "
            f"The noise is added by {by_whom}.",
            class_="lead",
        ),
        element("div", draw(chart, "chart-epsilon"), class_="charts"),
    )
