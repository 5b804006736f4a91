"""Build one run's report as a self-contained HTML file without scripts or requests.

`report` redacts the run's facts, asks the other modules of this package for their sections, and puts them below a
heading with the key figures. A section that does not apply is None, and is left out of the contents too.

There are two kinds of report. The usual one shows no single example, so that it can be handed on with the model, and be
kept when a client's data are erased. On request, a report also shows the worst examples, the ranking of clients and the
import's notes. The code tells them apart by `images`, which is None for the usual one.

WriteReport (`rounds/write_report.py`), the API, `edgetrain report` and simulations call `report`. The pages for central
trainings and for comparisons share `document`, `figures` or `badges`.

`RunFacts` has everything that is known of a run: its `record` (`run.json`, with the run's `input`), its `row` in the
state table, its task's `spec`, the index of its `data`, and its closed `rounds`. `last` is the last measured round, or
the best one if the run has published that. Its `verdict` says in sentences how good the model is. To *redact* the facts
is to remove what a private run must not reveal. An *evaluation* is a run without rounds, which only measures a version.

`element` builds an HTML element as `Markup`. It escapes plain text, flattens lists, and leaves out None.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from edgetrain import __version__
from edgetrain.common.text.printable import shortened
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.baselines import Baselines
from edgetrain.contracts.metrics import heading_of, means_words, noise_words
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.federated.privacy.conditions import AS_DECLARED
from edgetrain.federated.privacy.example_origins import compute_run_example_epsilon
from edgetrain.models.evaluation.assessments import name_main_score
from edgetrain.models.scoring.metric_words import spell_metric
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.history.redaction import redact_run
from edgetrain.server.reports import (
    baselines,
    client_tests,
    coefficients,
    importance,
    model_card,
    numbers,
    sections,
    seen_images,
    verdict,
    work,
)
from edgetrain.server.reports.assessment import SUBGROUPS_TITLE, build_subgroups, title_of_examples, worst_examples
from edgetrain.server.reports.costs import bytes_out_of_clients, cost_of
from edgetrain.server.reports.devices import device_metrics
from edgetrain.server.reports.markup import Markup, element
from edgetrain.server.reports.privacy import drawn_clients, privacy
from edgetrain.server.reports.reproduce import evaluate_command
from edgetrain.server.reports.seen_images import ShownInput, select_images
from edgetrain.server.reports.sites import sites
from edgetrain.server.reports.style import STYLE, policy

#: The sections in their order: each one's HTML id, and its title in the table of contents.
CONTENTS: Final = {
    "coefficients": coefficients.TITLE,
    "card": model_card.TITLE,
    "verdict": verdict.TITLE,
    "worth": baselines.TITLE,
    "clients": client_tests.TITLE,
    "importance": importance.TITLE,
    "learning": "Training results",
    "pictures": seen_images.TITLE,
    "privacy": "Privacy",
    "sites": "Sites",
    "devices": "Devices' metrics",
    "participation": "Participation",
    "refused": "Refused updates",
    "steps": "Time and data transfer",
    "cost": "Cost",
    "notes": "Notes on the data",
    "settings": "Settings",
    "lineage": "Origin",
    "again": "Reproduce",
}
#: The content type of a stored report.
HTML: Final = "text/html; charset=utf-8"
# The style sheet's classes for the badges.
GOOD = "good"
BAD = "bad"
ODD = "odd"


def report(
    facts: RunFacts,
    images: Mapping[int, ShownInput] | None = None,
    *,
    worth: Baselines | None = None,
    notes: Sequence[str] = (),
    examples_command: str | None = None,
) -> str:
    """Return the HTML of a run's report. All names and texts from outside are escaped.

    Args:
        facts: The run's facts. They are redacted here.
        images: The inputs of the worst examples by row. None makes a report without single examples.
        worth: The baselines that show what federating is worth, if they were measured.
        notes: The notes of the import, which may quote cells. They need `images`, and a run that is not private.
        examples_command: The command that writes the report with examples, if it is not `edgetrain report`.
    """
    facts = redact_run(facts)
    command = work.command(examples_command or f"edgetrain report {facts.run_id} --with-examples")
    if facts.record.input.is_evaluation:
        return _report_evaluation(facts, images, command)
    cost = cost_of(facts)
    # `is_private` is privacy for whole clients, which hides all that shows who has sent an update. `is_protected` is
    # either that or privacy for single examples, and hides what comes from the data without noise.
    is_plain = not facts.is_private
    # One entry for each key of `CONTENTS`, in the same order.
    body = [
        coefficients.build_section(facts.coefficients),
        model_card.build_for_run(facts),
        _how_good(facts, images),
        None if facts.record.is_protected else baselines.build_section(worth),
        _results_by_client(facts, images, command),
        importance.build_section(facts.importance),
        sections.learning(facts),
        _images(facts, images, command),
        privacy(facts),
        sites(facts),
        device_metrics(facts),
        sections.participation(facts) if is_plain else drawn_clients(facts),
        sections.refusals(facts) if is_plain else None,
        work.steps(facts) if is_plain else None,
        work.money(cost) if is_plain else None,
        _list_notes(notes) if notes and images is not None and not facts.record.is_protected else None,
        work.settings(facts),
        work.lineage(facts),
        work.again(facts),
    ]
    absent = {name for name, part in zip(CONTENTS, body, strict=True) if part is None}
    titles = CONTENTS | {"pictures": title_of_examples(facts.verdict)}
    present = {name: title for name, title in titles.items() if name not in absent}
    heading = [
        element("h1", f"Run {facts.run_id}"),
        element("p", f"{facts.spec.title}: {_summarize_run(facts)}", class_="lead"),
        element("ul", badges(facts), class_="badges"),
        _failure(facts),
        _note_deletion(facts),
        coefficients.warning(facts.coefficients),
        verdict.warning(facts.verdict),
        figures(_figures(facts, cost.dollars)),
    ]
    return document(f"Run {facts.run_id}", heading, present, body, has_images=bool(select_images(images or {})))


def _list_notes(notes: Sequence[str]) -> Markup:
    return sections.section(
        "notes", CONTENTS["notes"], element("ul", [element("li", shortened(note)) for note in notes])
    )


def _note_deletion(facts: RunFacts) -> Markup | None:
    """Return a note if `edgetrain prune` has deleted the run, and otherwise None."""
    if (deleted_at := facts.row.deleted_at) is None:
        return None
    words = (
        f"This run was deleted on {deleted_at[:10]}. Only its records are left, so it cannot be resumed or verified."
    )
    return element("p", words, class_="note")


def _report_evaluation(facts: RunFacts, images: Mapping[int, ShownInput] | None, command: Markup) -> str:
    """Return the report of a run without rounds."""
    run_input = facts.record.input
    evaluation = facts.evaluation
    if run_input.sites:
        where = f"at {', '.join(run_input.sites)}"
    elif run_input.devices:
        where = f"on {numbers.counted(run_input.devices, 'device')}"
    else:
        where = "on the imported test set"
    started = facts.record.created_at[:19].replace("T", " ")
    heading = [
        element("h1", f"Run {facts.run_id}"),
        element(
            "p",
            f"{facts.spec.title}: version {run_input.base_version}, measured {where}, started {started} UTC",
            class_="lead",
        ),
        element("ul", badges(facts), class_="badges"),
        _failure(facts),
        _note_deletion(facts),
        verdict.warning(facts.verdict),
    ]
    if evaluation is not None:
        deviation = evaluation.metrics_deviation
        heading += [
            figures(
                (
                    heading_of(name, facts.client_means),
                    numbers.metric(name, evaluation.metrics[name]),
                    noise_words(name, deviation),
                )
                for name in numbers.metrics_in([evaluation.metrics])
            ),
            *(element("p", f"{note}.", class_="note") for note in evaluation.notes),
        ]
    again = sections.section("again", "Measure again", work.command(evaluate_command(run_input)))
    parts = {
        "verdict": _how_good(facts, images),
        "subgroups": build_subgroups(None if evaluation is None else evaluation.subgroups),
        "clients": _results_by_client(facts, images, command),
        "pictures": _images(facts, images, command),
        "again": again,
    }
    titles = CONTENTS | {
        "pictures": title_of_examples(facts.verdict),
        "subgroups": SUBGROUPS_TITLE,
        "again": "Measure again",
    }
    contents = {name: titles[name] for name, part in parts.items() if part is not None}
    has_images = bool(select_images(images or {}))
    return document(f"Run {facts.run_id}", heading, contents, [*parts.values()], has_images=has_images)


def _how_good(facts: RunFacts, images: Mapping[int, ShownInput] | None) -> Markup | None:
    """Return the verdict's section. Without `images`, it lacks all fields that come from single examples."""
    judgement = facts.verdict
    if judgement is not None and images is None:
        judgement = drop_examples(judgement)
    return verdict.how_good(judgement)


def _results_by_client(facts: RunFacts, images: Mapping[int, ShownInput] | None, command: Markup) -> Markup | None:
    """Return the section with the results by client.

    A client may be one person, and may be erased. So in place of their ranking, the usual report shows the `command`
    that writes one with it.
    """
    is_withheld = images is None and not facts.record.input.sites  # an erasure does not concern sites
    personal = _locate_personal_models(facts)
    return client_tests.results_by_client(facts.verdict, facts.rounds, command if is_withheld else None, personal)


def _locate_personal_models(facts: RunFacts) -> list[Markup]:
    """Return a subsection on where clients get their personal models; nothing unless the input has `personal`."""
    run_input = facts.record.input
    if not run_input.personal:
        return []
    # The clients are devices, unless the run has sites, or imported clients that Lambda `functions` train.
    where = "Each device makes its own with"
    command = "edgetrain device run --personal"
    if run_input.sites:
        where = "Each site has made its own, and saves it with"
        command = f"edgetrain site model {facts.run_id}"
    elif run_input.functions:
        where = "A saved simulation has these models beside its folder, in DIR-clients. In a deployment, one is made by"
        command = f"edgetrain models download {run_input.task} --version VERSION --client NAME"
    lead = (
        "Each client keeps the best of the shared model, a personal model made from it and its own examples, and one "
        f"trained alone. The other results in this section are those of the shared model. {where}:"
    )
    return [element("h3", "Personal models"), element("p", lead), work.command(command)]


def _images(facts: RunFacts, images: Mapping[int, ShownInput] | None, command: Markup) -> Markup | None:
    """Return the section with the worst examples, or with the `command` that shows them; None if there are none."""
    # `worst.quality` is an `Assessment` for any model but a detector, whose worst images are in `worst.pictures`.
    worst = facts.quality
    if worst is not None and isinstance(worst.quality, Assessment):
        if images is None:
            return withhold_examples(title_of_examples(facts.verdict), command) if worst.quality.worst else None
        return worst_examples(worst.quality, images, facts.data.test_row_owners)
    if worst is None or not worst.pictures:
        return None
    if images is not None:
        return seen_images.seen(worst.pictures, worst.images_of, select_images(images), facts.spec.labels)
    return withhold_examples(seen_images.TITLE, command)


def withhold_examples(title: str, command: Markup) -> Markup:
    """Return the section that stands for the worst examples, with the `command` that writes a report with them."""
    lead = "This report shows no single example, so that it can be handed on. To write one with the worst examples:"
    return sections.section("pictures", title, element("p", lead, class_="lead"), command)


def document(title: str, heading: object, contents: dict[str, str], body: object, *, has_images: bool = False) -> str:
    """Build a whole page, with its content security policy and a link that skips the table of contents.

    Args:
        title: The page's title.
        heading: The markup above the table of contents.
        contents: The title of each section by its id.
        body: The sections.
        has_images: Whether the policy has to allow embedded images.
    """
    links = [element("li", element("a", text, href=f"#{name}")) for name, text in contents.items()]
    head = element(
        "head",
        element("meta", charset="utf-8"),
        element("meta", http_equiv="Content-Security-Policy", content=policy(has_images=has_images)),
        element("meta", name="viewport", content="width=device-width, initial-scale=1"),
        element("meta", name="generator", content=f"edgetrain {__version__}"),
        element("meta", name="referrer", content="no-referrer"),
        element("title", f"{title} - Edgetrain"),
        Markup(f"<style>{STYLE}</style>"),
    )
    page = element(
        "body",
        element("a", "Skip to the report", href="#report", class_="skip"),
        element("header", heading, element("nav", element("ul", links), aria_label="On this page")),
        element("main", body, id="report", tabindex=-1),
        element("footer", element("p", f"Written by edgetrain {__version__} from the records. Times are UTC.")),
    )
    return "<!DOCTYPE html>\n" + element("html", head, page, lang="en") + "\n"


def badges(facts: RunFacts) -> list[Markup]:
    """Return the run's status, and a warning if its data were generated."""
    kind = {"SUCCEEDED": GOOD, "RUNNING": ODD}.get(facts.status, BAD)
    labels = [element("li", facts.status.replace("_", " ").lower(), class_=kind)]
    if facts.is_generated:
        labels.append(element("li", "generated data", class_=ODD))
    return labels


def _summarize_run(facts: RunFacts) -> str:
    """Return the line below the title: the run's method, its rounds, its clients, and its start."""
    run_input = facts.record.input
    clients = f"{run_input.clients_per_round} of {len(facts.data.clients):,} clients in each round"
    if run_input.sites:
        clients = numbers.counted(len(run_input.sites), "site")
    elif not run_input.functions:
        clients = f"up to {numbers.counted(run_input.devices, 'device')} in each round"
    local = f" with the local layers {', '.join(run_input.local_layers)}" if run_input.local_layers else ""
    rounds = f"{numbers.counted(len(facts.rounds), 'round')} of {run_input.rounds}"
    if facts.coefficients is not None and facts.coefficients.status == "converged":
        rounds = f"converged in {numbers.counted(len(facts.rounds), 'round')}"
    return (
        f"{facts.record.method}{local}, {rounds}, {clients}, "
        f"started {facts.record.created_at[:19].replace('T', ' ')} UTC"
    )


def _failure(facts: RunFacts) -> Markup | None:
    """Return the run's error and the round that it left unfinished, as far as it has these; otherwise None."""
    open_round = None if facts.status == "SUCCEEDED" else sections.open_round(facts)
    if facts.error is None:
        return open_round
    return element(
        "div",
        element("p", element("strong", facts.error), ": ", facts.cause or "it ended without an error message"),
        open_round,
        class_="alert",
    )


def figures(shown: Iterable[tuple[str, str, str]]) -> Markup:
    """Build the key figures: each has a term, a value, and a short remark."""
    return element(
        "dl",
        [
            element("div", element("dt", term.replace("_", " ")), element("dd", value, element("small", beside)))
            for term, value, beside in shown
        ],
        class_="figures",
    )


def _figures(facts: RunFacts, dollars: float) -> list[tuple[str, str, str]]:
    """Return the key figures at the top of the report, each as (term, value, remark)."""
    last = facts.last
    metrics = {} if last is None else last.metrics
    remark = "" if last is None else f"after round {last.number}"
    deviation = None if last is None else last.metrics_deviation
    shown: list[tuple[str, str, str]] = []
    # If the model was also measured on clients that it has not trained on, that score comes first.
    if (judged := facts.verdict) is not None and (new := judged.new_clients) is not None:
        score = name_main_score(new)
        shown.append((heading_of(score, ()), numbers.metric(score, new.scores[score]), "for new clients"))
        remark = "for known clients"
    shown += [
        (
            spell_metric(name) + means_words([name], facts.client_means),
            numbers.metric(name, metrics[name]),
            remark + noise_words(name, deviation),
        )
        for name in numbers.metrics_in([metrics])
    ]
    accepted = sum(round_.accepted for round_ in facts.rounds)
    refused = facts.refused
    time = ("time", numbers.duration(facts.seconds), f"of {numbers.counted(len(facts.rounds), 'round')}")
    cost = ("cost", numbers.dollars(dollars), "on AWS, by list prices")
    # A run with DP-SGD has an epsilon for single examples. If a trainer, the task's own code, does the DP-SGD,
    # Edgetrain has only its word for it.
    if facts.rounds and (per_example := compute_run_example_epsilon(facts.record, facts.rounds[-1].number)) is not None:
        note = "for each training example" if facts.record.trainer is None else AS_DECLARED
        shown.append(("epsilon per example", f"{per_example:.3g}", note))
    if facts.is_private:
        model_privacy = facts.rounds[-1].model_privacy if facts.rounds else None
        if model_privacy is not None and (loss := model_privacy.loss) is not None:
            # The report says who was drawn, so the larger of the two epsilons applies to its readers.
            shown.append(("epsilon", f"{loss.epsilon:.3g}", f"{loss.cohort_epsilon:.3g} for readers of this report"))
        return [*shown, time, cost]
    return [
        *shown,
        ("updates accepted", f"{accepted:,}", f"from {numbers.counted(len(facts.participation), 'client')}"),
        ("updates refused", f"{len(refused):,}", sections.reasons_in_short(refused) or "none"),
        time,
        ("sent by clients", numbers.size(bytes_out_of_clients(facts.rounds)), "updates"),
        cost,
    ]
