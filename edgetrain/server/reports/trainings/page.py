"""Build a central training's report as a self-contained HTML file without scripts or requests.

In the facts, `scored` has the trained model's results, and `outcome` says how the training has ended. Either is None if
the training has not come that far. The *verdict* is the model's quality in words.
"""

from typing import Final

from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.server.reports import client_tests, model_card, numbers, seen_images, verdict
from edgetrain.server.reports.assessment import title_of_examples, worst_examples
from edgetrain.server.reports.markup import Markup, element
from edgetrain.server.reports.page import BAD, GOOD, ODD, document, figures, withhold_examples
from edgetrain.server.reports.trainings import sections
from edgetrain.server.reports.trainings.cost import cost_of_training
from edgetrain.server.reports.trainings.facts import TrainingFacts
from edgetrain.server.reports.work import command

BADGES: Final = {"PROMOTED": GOOD, "REJECTED": ODD, "RUNNING": ODD, "STOPPED": BAD, "FAILED": BAD}


def training_report(facts: TrainingFacts, *, with_examples: bool) -> str:
    """Return the file's text. All names and texts from outside are escaped.

    Only `with_examples` does it show single examples, and the ranking of clients.
    """
    cost = cost_of_training(facts)
    judgement = facts.verdict
    withheld = None
    images = _images(facts)
    if judgement is not None and not with_examples:
        judgement = drop_examples(judgement)
        withheld = command(f"edgetrain report {facts.record.training_id} --with-examples")
        images = images and withhold_examples(title_of_examples(judgement), withheld)
    # Each key is the id of its section, to which the page's navigation links. A section that is None is left out.
    parts = {
        "card": (model_card.TITLE, model_card.build_for_training(facts)),
        "verdict": (verdict.TITLE, verdict.how_good(judgement)),
        "clients": (client_tests.TITLE, client_tests.results_by_client(facts.verdict, command=withheld)),
        "decision": ("Decision", sections.decision(facts)),
        "learning": ("Training", sections.learning(facts)),
        "classes": ("Results by class", sections.classes(facts)),
        "pictures": (title_of_examples(judgement), images),
        "cost": ("Cost", sections.money(facts, cost)),
        "settings": ("Settings", sections.settings(facts)),
        "lineage": ("Origin", sections.lineage(facts)),
        "again": ("Reproduce", sections.again(facts)),
    }
    present = {name: (title, body) for name, (title, body) in parts.items() if body is not None}
    heading = [
        element("h1", f"Training {facts.record.training_id}"),
        element("p", _lead(facts), class_="lead"),
        element("ul", _badges(facts), class_="badges"),
        _failure(facts),
        verdict.warning(facts.verdict),
        figures(_figures(facts, cost.dollars if cost.lines else None)),
    ]
    return document(
        f"Training {facts.record.training_id}",
        heading,
        {name: title for name, (title, _) in present.items()},
        [body for _, body in present.values()],
        has_images=with_examples,
    )


def _images(facts: TrainingFacts) -> Markup | None:
    scored = facts.scored
    if scored is None:
        return None
    # Only a model that is not a detector has an `Assessment`. A detector's images are drawn with their boxes.
    if isinstance(scored.quality, Assessment):
        return worst_examples(scored.quality, facts.images, facts.data.test_row_owners)
    files = seen_images.select_images(facts.images)
    return seen_images.seen(scored.pictures, scored.images_of, files, facts.labels, scored.image_choice)


def _lead(facts: TrainingFacts) -> str:
    """Return the line below the heading. The first 19 characters of the time are its date and whole seconds."""
    what = facts.spec.title if facts.spec else f"Task {facts.record.task}"
    return f"{what}: central training, started {facts.record.created_at[:19].replace('T', ' ')} UTC"


def _badges(facts: TrainingFacts) -> list[Markup]:
    labels = [element("li", facts.status.lower(), class_=BADGES[facts.status])]
    if facts.is_generated:
        labels.append(element("li", "generated data", class_=ODD))
    return labels


def _failure(facts: TrainingFacts) -> Markup | None:
    outcome = facts.outcome
    if outcome is None or outcome.error is None:
        return None
    return element("div", element("p", element("strong", outcome.error), ": ", outcome.why), class_="alert")


def _figures(facts: TrainingFacts, dollars: float | None) -> list[tuple[str, str, str]]:
    """Return the key figures at the top of the report, each as (term, value, remark)."""
    scored = facts.scored
    outcome = facts.outcome
    shown = []
    if scored is not None:
        live = scored.live_metrics or {}
        for name, value in scored.metrics.items():
            remark = f"{numbers.metric(name, live[name])} before" if name in live else "test set"
            shown.append((name, numbers.metric(name, value), remark))
    if outcome is not None and outcome.version is not None:
        shown.append(("version", str(outcome.version), outcome.status.lower()))
    if scored is not None:
        shown.append(("epochs", str(len(scored.history)), f"of {facts.record.input.epochs}"))
    if facts.seconds is not None:
        shown.append(("time", numbers.duration(facts.seconds), "from start to end"))
    if dollars is not None:
        shown.append(("cost", numbers.dollars(dollars), "on AWS, by list prices"))
    return shown
