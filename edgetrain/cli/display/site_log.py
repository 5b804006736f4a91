"""Print what a site's owner sees: the check of the data (`edgetrain site check`), and the log (`edgetrain site log`).

A site keeps its data, and its owner has to be able to tell what *leaves* it for the operator. The check shows that
before any work. The audit log has a record for each event, with what was sent. `cli/commands/site.py` calls the `show_`
functions with documents from the Python API.

The *policy* is the owner's rules for what the site may do and send. *Work* is one job for the operator: to train in a
round, to evaluate a model, or to answer a question about the site's tables. In an `AuditRecord`, `about` describes that
work, and `about.training` has the round's terms if the work needs a model. `output` is the site's answer. *Notes* are
messages that only the owner can read.

A *trainer* is a task's own training code, and its *figures* are numbers that it reports about a training. A *learner*,
such as boosted trees, sends sums over the examples in place of changed weights. DP-SGD is training with noise that
protects each example.
"""

from collections import defaultdict
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.common.text.figures import counted
from edgetrain.common.text.printable import shortened
from edgetrain.server.reports import numbers

if TYPE_CHECKING:
    from edgetrain.contracts import AuditRecord, SiteColumns, SiteComparison, TallyQuestion
    from edgetrain.documents.sites import LogEntry, SiteCheckDocument, SiteLogDocument

#: Digits of an update's SHA-256 that are shown.
DIGITS = 12
#: Columns are listed by kind, as "columns with KIND". These kinds need another phrase.
KINDS = {"other": "whose values are not described", "empty": "with too few values"}
#: Work can count against the policy's limits although its result was never sent. This maps `AuditRecord.charged` to the
#: log's text: the work has counted only for the daily limit, or also for the privacy budgets.
CHARGED = {"work": "counted for rounds_per_day", "budget": "charged as if its result had left"}


def show_check(checked: "SiteCheckDocument") -> None:
    """Print how many examples each task has, and what the policy lets leave the site."""
    for task in checked.tasks:
        # `examples` is None if the files were not read as examples. `program` is the hash of the task's training
        # program, if the check was made for one.
        if task.examples is None:
            contents = "tables" if task.program is None else "files"
        else:
            contents = f"{task.examples:,} examples for training and {task.test_examples:,} for testing"
        # People are counted only if the policy names a `person_column`.
        if task.people is not None:
            contents += f", of {task.people:,} and {task.test_people:,} people"
        console.result(f"Task {task.task}: {task.data} has {contents}. This can leave site {checked.site}:")
        for sentence in task.leaves:
            console.result(f"  - {sentence}")
        # `exposure` describes what the operator can learn from that, given the noise and the masks.
        for sentence in task.exposure:
            console.result(f"{sentence}.")
        if task.columns is not None:
            console.result("These are all the words that would leave:")
            for line in _describe_columns(task.columns):
                console.result(f"  - {line}")
        if task.program is not None:
            console.note(f"The {'check is' if task.examples is None else 'data were read'} for program {task.program}.")
        for note in task.notes:
            console.note(f"{shortened(note).removesuffix('.')}.")
    cores = "all cores of its instance" if checked.cores is None else counted(checked.cores, "core")
    console.note(f"The site works on {cores}.")


def _describe_columns(description: "SiteColumns") -> list[str]:
    """Return lines that show what the site would disclose about its tables' columns.

    A column has its own line if more than its name and kind would leave: its *words*, which are the categories that
    enough rows share, or its unit, time zone or number format. The other columns share one line for each kind.
    """
    lines = []
    plain = defaultdict[str, list[str]](list)
    for column in description.columns:
        notation = {
            "unit": column.unit,
            "zone": None if column.zone == "local" else column.zone,
            "decimal mark": column.decimal,
            "thousands mark": column.thousands,
        }
        disclosed = [repr(word) for word in column.words]
        disclosed += [f"the {name} {value!r}" for name, value in notation.items() if value]
        if disclosed:
            lines.append(f"the column {column.name!r} with {', '.join(disclosed)}")
        else:
            plain[KINDS.get(column.kind, f"with {column.kind}")].append(repr(column.name))
    for kind, names in plain.items():
        noun = "columns" if len(names) > 1 else "column"
        lines.append(f"{noun} {kind}: {', '.join(names)}")
    return lines


def show_log(document: "SiteLogDocument") -> None:
    """Print the entries, the privacy that the site has spent, and whether it is paused."""
    for entry in document.entries:
        show_entry(entry)
    if not document.entries:
        console.note("The log is empty.")
    # There are two separate guarantees: `example_epsilon` protects each example, and `epsilon` the site as a whole.
    if document.example_epsilon is not None:
        summary = (
            f"Updates by DP-SGD have spent epsilon {document.example_epsilon:.3g} for each example, "
            f"at delta {document.delta:g}."
        )
        if document.has_noisy_metrics:
            summary += " That includes metrics with noise."
        if document.has_trainers:
            summary += " For a task's own trainer, that trusts what its approved code declares."
        console.result(summary)
    if document.epsilon is not None:
        console.result(
            f"Updates with noise have spent epsilon {document.epsilon:.3g} for the site, at delta {document.delta:g}."
        )
    if document.is_paused:
        console.result("The site is paused.")


def show_entry(entry: "LogEntry") -> None:
    """Print a record in one line, and its notes below."""
    record = entry.record
    # The first 19 characters of the ISO time are the date and the time to the second, in UTC.
    event = f"{record.at[:19].replace('T', ' ')}  {record.event}"
    if (about := record.about) is not None:
        work = f"round {about.round}" if about.work == "train" else about.work
        event += f" {about.run_id}, {work}"
    facts = [
        _describe_sent(record),
        _describe_declared_noise(record),
        *_describe_trainer_values(record),
        record.reason,
        CHARGED.get(record.charged or ""),
    ]
    details = "; ".join(filter(None, facts))
    console.result(f"{event}: {details}" if details else event)
    notes = list(entry.notes)
    if entry.comparison is not None:
        notes.append(compared(entry.comparison))
    for note in notes:
        for line in note.splitlines():
            console.result(f"    {line}")


def compared(comparison: "SiteComparison") -> str:
    """Return a sentence that compares the run's model with one that the site has trained on only its own data.

    The sentence calls them "together" and "alone". A personalised run adds the site's personal model.
    """
    # Show the metrics that both models have. The loss is shown only if there is no other.
    names = [name for name in comparison.together if name in comparison.alone and name != "loss"] or ["loss"]
    pairs = []
    for name in names:
        together = numbers.metric(name, comparison.together.get(name))
        alone = numbers.metric(name, comparison.alone.get(name))
        pair = f"{name} {together} together, {alone} alone"
        if comparison.personal is not None:
            pair += f", {numbers.metric(name, comparison.personal.get(name))} personalised"
        pairs.append(pair)
    # The site trains its own model for fewer rounds than the run had if its time does not suffice.
    short = ""
    if comparison.rounds_alone != comparison.rounds:
        short = f" (alone, only {comparison.rounds_alone} of {comparison.rounds} rounds)"
    return f"On this site's {comparison.examples:,} test examples: {'; '.join(pairs)}{short}."


def _describe_trainer_values(record: "AuditRecord") -> list[str]:
    """Return up to two phrases: the values of a trainer's custom settings in this work, and the figures it sent."""
    terms = None if record.about is None else record.about.training
    update = None if record.output is None else record.output.update
    groups = {
        "settings": None if terms is None else terms.settings.tunable,
        "figures": None if update is None else update.train_metrics,
    }
    return [
        f"{title} {', '.join(f'{name}={value}' for name, value in values.items())}"
        for title, values in groups.items()
        if values
    ]


def _describe_declared_noise(record: "AuditRecord") -> str:
    """Describe the DP-SGD that a trainer's code declares, or return "" if the record has no update of that kind.

    The update is charged to the privacy budget according to this declaration, so the owner has to see it.
    """
    if record.about is None or record.output is None or record.output.update is None:
        return ""
    terms = record.about.training
    if terms is None or terms.trainer is None or (privacy := terms.settings.example_privacy) is None:
        return ""
    return (
        f"the trainer's code declares at most {terms.settings.steps:,} steps of DP-SGD with noise "
        f"{privacy.noise_multiplier:g} at sampling rate {privacy.sampling_rate:g}"
    )


def _describe_question(question: "TallyQuestion | None") -> list[str]:
    """Return phrases for what a tally of the site's tables has."""
    if question is None:
        return []
    columns = question.columns
    figures = {
        "counts": bool(columns),
        "sums": any(column.sums for column in columns),
        "ranks": any(column.probes for column in columns),
        "histograms": any(column.edges for column in columns),
    }
    phrases = [name for name, is_asked in figures.items() if is_asked]
    if phrases:
        phrases[-1] += f" of {counted(len({column.name for column in columns}), 'column')}"
    if (survival := question.survival) is not None:
        phrases.append(f"events of {survival.event!r} over {survival.time!r} in intervals of {survival.ends[0]:g}")
    if question.by is not None:
        phrases.append(f"by {question.by!r}")
    if question.is_pooled:
        phrases.append("with small counts")
    return phrases


def _describe_sent(record: "AuditRecord") -> str:
    """List what has left the site with this record: the answer to some work, or counts of a model's predictions."""
    output = record.output
    # Without an answer, the record may have counts for monitoring, by task. `part.counts` is None if a part only
    # marks the end of a day.
    if output is None:
        return "; ".join(
            f"counts of {part.counts.answers if part.counts else 0:,} answers of {task}, version {part.version}"
            for task, part in (record.counts or {}).items()
        )
    result = output.result
    update = output.update
    kind = "update"
    terms = None if record.about is None else record.about.training
    if terms is not None and terms.learner is not None:
        kind = (
            f"{terms.learner.sums:,} {'masked' if terms.masks else 'unmasked'} sums for {terms.learner.name} in update"
        )
    parts = []
    # A site that refuses work sends only a code for the reason.
    if result.refusal is not None:
        parts.append(f"code {result.refusal}")
    if update is not None:
        parts.append(f"{kind} {update.sha256[:DIGITS]} of {update.size:,} bytes, {update.examples:,} examples")
        if update.loss is not None:
            parts.append("loss")
    if result.tally is not None:
        # A masked tally has a `seed` for the mask keeper, or the `context` of its masks among peers.
        parts.append("masked tally" if result.tally.seed or result.tally.context else "unmasked tally")
        if record.about is not None and record.about.terms is not None and record.about.terms.groups is not None:
            parts.append(f"tallies by {record.about.terms.groups.column}")
        parts += _describe_question(record.about.terms.question if record.about and record.about.terms else None)
        if result.tally.omissions is not None:
            parts.append("counts of left-out examples")
        if result.tally.supplement is not None:
            parts.append("sums over sources and weights")
        if result.tally.histogram is not None:
            parts.append("score histogram")
    # Unlike a tally, which is meant to be added to those of other sites, these are the metrics at this one site.
    if result.own is not None:
        parts.append("own metrics")
    if result.columns is not None:
        parts.append("names of columns and categories")
    if result.input_order is not None:
        parts.append("checksum of the columns' order")
    return ", ".join(parts) or "an empty answer"
