"""Build the report's section about the metrics that devices have reported.

Its table shows how many devices have measured each round's model, and why a round has no metrics.
"""

from edgetrain.server.history.facts import RunFacts
from edgetrain.server.reports.charts import thinned
from edgetrain.server.reports.markup import Markup, element, table
from edgetrain.server.reports.sections import MAX_ROUNDS, section, shown_of


def device_metrics(facts: RunFacts) -> Markup | None:
    """Build the section with a row for each model; None if the run does not ask devices."""
    if not facts.record.devices_report:
        return None
    reports = [round_.reported for round_ in facts.rounds if round_.reported is not None]
    rows: list[list[object]] = []
    # A long run gets about `MAX_ROUNDS` evenly spaced rows, including its first and its last.
    for report in thinned(reports, MAX_ROUNDS):
        counts = (len(report.devices), f"{report.examples:,}") if report.metrics else ("", "")
        rows.append([report.round, *counts, "; ".join(report.remarks())])
    lead = (
        "Devices measure each model on examples that they have held out, and send "
        f"{'masked ' if facts.record.masks else ''}counts and sums. "
        "The figures cannot be recomputed here, and rounds with other devices have other test examples."
    )
    columns = ["round", "devices", "test examples", "remarks"]
    caption = "Devices' metrics" + shown_of(len(reports), MAX_ROUNDS)
    return section(
        "devices",
        "Devices' metrics",
        element("p", lead if rows else "No device has reported metrics yet.", class_="lead"),
        table(caption, columns, rows, numbers=range(len(columns) - 1)) if rows else None,
    )
