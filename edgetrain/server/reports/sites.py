"""Build the report's section about sites: the metrics that they have reported, and the rounds that they have missed.

`page.py` puts it into a run's HTML report. `RunFacts` has all that is known about the run. Sites measure a round's
model on their own test sets, and the round's `reported` has the results: `metrics` over all these sites together, and
in `clients` those of each site that also shares its own.
"""

from collections import Counter

from edgetrain.contracts import SiteNeeds
from edgetrain.contracts.metrics import means_words
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.reports import numbers
from edgetrain.server.reports.markup import Markup, element, table
from edgetrain.server.reports.sections import section

#: The word in the column `events`, by the name of the error with which a site missed a round. Any other error is an
#: invalid update.
STATES = {"SiteRefused": "refused", "SiteUnreachable": "gone", "UpdateLate": "slow", "UpdateMissing": "silent"}


def sites(facts: RunFacts) -> Markup | None:
    """Build the section with a row for each site; None if the run has no sites, or is private."""
    names = facts.record.input.sites
    if not names or facts.is_private:
        return None
    # The metrics are those of the last round for which sites have reported any.
    last = next((round_.reported for round_ in reversed(facts.rounds) if round_.reported is not None), None)
    by_site = {} if last is None else {client.client: client.metrics for client in last.clients}
    metrics = numbers.metrics_in([*by_site.values(), *([] if last is None else [last.metrics])])
    rows: list[list[object]] = [
        [
            site,
            # A site without an entry has had no update accepted.
            f"{getattr(facts.participation.get(site), 'accepted', 0)} of {len(facts.rounds)}",
            *(numbers.metric(name, by_site[site].get(name)) if site in by_site else "not shared" for name in metrics),
            _events(facts, site),
        ]
        for site in names
    ]
    lead = (
        "No site has reported metrics yet."
        if last is None
        else "Too few sites share metrics for a figure over all of them."
    )
    # The last row has the metrics over all sites. `means_words` names those that are only means of the sites' values,
    # and `deviation` is that of the noise, if sites have added any for privacy.
    if last is not None and last.metrics:
        rows.append(
            [
                element("strong", "together" + means_words(metrics, facts.client_means)),
                "",
                *(numbers.metric(name, last.metrics.get(name), last.deviation) for name in metrics),
                "",
            ]
        )
        examples = numbers.counted(last.examples, "example")
        if last.deviation is not None:
            examples = f"about {examples}"
        lead = (
            f"The model of round {last.round} on {examples} that {', '.join(last.sites)} have held "
            "out. The sites have reported these figures, and they cannot be recomputed here."
        )
    columns = ["site", "rounds", *metrics, "events"]
    return section(
        "sites",
        "Sites",
        element("p", lead, class_="lead"),
        # These sentences say what the run got because its sites require it, such as secure aggregation.
        [element("p", sentence) for sentence in (facts.record.site_needs or SiteNeeds()).sentences()],
        table("Sites", columns, rows, numbers=range(1, len(columns) - 1)),
    )


def _events(facts: RunFacts, site: str) -> str:
    """Say in how many rounds a site's update did not count, by cause, and in how many it had to be woken again.

    The operator *wakes* a site to tell it that a round has work for it.
    """
    events = Counter(STATES.get(refusal.error, "invalid update") for refusal in facts.refused if refusal.client == site)
    events.update("woken again" for round_ in facts.rounds if site in round_.woken_again)
    return ", ".join(f"{event} in {numbers.counted(count, 'round')}" for event, count in events.items())
