"""Show a site's log and the check of its data to its owner."""

from collections import defaultdict
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.common.text.figures import counted
from edgetrain.common.text.printable import shortened
from edgetrain.server.reports import numbers

if TYPE_CHECKING:
    from edgetrain.contracts import AuditRecord, SiteColumns, SiteComparison
    from edgetrain.sdk.sites.documents import LogEntry, SiteCheckDocument, SiteLogDocument

#: Digits of an update's SHA-256 that are shown.
DIGITS = 12
KINDS = {"other": "whose values are not described", "empty": "with too few values"}
#: What work has cost whose result has not left.
CHARGED = {"work": "counted for rounds_per_day", "budget": "charged as if its result had left"}


def show_check(checked: "SiteCheckDocument") -> None:
    """Print each task's examples, and what would leave."""
    for task in checked.tasks:
        found = (
            ("tables" if task.program is None else "files")
            if task.examples is None
            else f"{task.examples:,} examples for training and {task.test_examples:,} for testing"
        )
        found += "" if task.people is None else f", of {task.people:,} and {task.test_people:,} people"
        console.result(f"Task {task.task}: {task.data} has {found}. This can leave site {checked.site}:")
        for sentence in task.leaves:
            console.result(f"  - {sentence}")
        for sentence in task.exposure:
            console.result(f"{sentence}.")
        if task.columns is not None:
            console.result("These are all the words that would leave:")
            for line in _words_of(task.columns):
                console.result(f"  - {line}")
        if task.program is not None:
            console.note(f"The {'check is' if task.examples is None else 'data were read'} for program {task.program}.")
        for note in task.notes:
            console.note(f"{shortened(note).removesuffix('.')}.")
    cores = "all cores of its instance" if checked.cores is None else counted(checked.cores, "core")
    console.note(f"The site works on {cores}.")


def _words_of(said: "SiteColumns") -> list[str]:
    """Return a line for each column with words, a unit or a notation, and one for the other columns of each kind."""
    lines = []
    plain = defaultdict[str, list[str]](list)
    for column in said.columns:
        notation = {
            "unit": column.unit,
            "zone": None if column.zone == "local" else column.zone,
            "decimal mark": column.decimal,
            "thousands mark": column.thousands,
        }
        if told := [*map(repr, column.words), *(f"the {name} {value!r}" for name, value in notation.items() if value)]:
            lines.append(f"the column {column.name!r} with {', '.join(told)}")
        else:
            plain[KINDS.get(column.kind, f"with {column.kind}")].append(repr(column.name))
    for kind, names in plain.items():
        noun = "columns" if len(names) > 1 else "column"
        lines.append(f"{noun} {kind}: {', '.join(names)}")
    return lines


def show_log(document: "SiteLogDocument") -> None:
    """Print the entries, and the site's state."""
    for entry in document.entries:
        show_entry(entry)
    if not document.entries:
        console.note("The log is empty.")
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
    about = entry.record.about
    work = (
        ""
        if about is None
        else f" {about.run_id}" + (f", round {about.round}" if about.work == "train" else f", {about.work}")
    )
    details = "; ".join(
        filter(
            None,
            [_sent(record), _declared(record), *_own_values(record), record.reason, CHARGED.get(record.charged or "")],
        )
    )
    event = f"{record.at[:19].replace('T', ' ')}  {record.event}{work}"
    console.result(f"{event}: {details}" if details else event)
    for note in (*entry.notes, *([] if entry.comparison is None else [compared(entry.comparison)])):
        for line in note.splitlines():
            console.result(f"    {line}")


def compared(comparison: "SiteComparison") -> str:
    """Return a sentence about the shared model and the site's own."""
    names = [name for name in comparison.together if name in comparison.alone and name != "loss"] or ["loss"]
    pairs = [
        (
            f"{name} {numbers.metric(name, comparison.together.get(name))} together, "
            f"{numbers.metric(name, comparison.alone.get(name))} alone"
        )
        + (
            ""
            if comparison.personal is None
            else f", {numbers.metric(name, comparison.personal.get(name))} personalised"
        )
        for name in names
    ]
    short = (
        ""
        if comparison.rounds_alone == comparison.rounds
        else f" (alone, only {comparison.rounds_alone} of {comparison.rounds} rounds)"
    )
    return f"On this site's {comparison.examples:,} test examples: {'; '.join(pairs)}{short}."


def _own_values(record: "AuditRecord") -> list[str]:
    """Return the values of a trainer's own settings in this work, and its own figures that were sent."""
    terms = record.about and record.about.training
    update = record.output and record.output.update
    values = {"settings": terms and terms.settings.tunable, "figures": update and update.train_metrics}
    return [
        f"{what} {', '.join(f'{name}={value}' for name, value in own.items())}" for what, own in values.items() if own
    ]


def _declared(record: "AuditRecord") -> str:
    """Return what an update by a trainer's own DP-SGD is charged for."""
    terms = None if record.about is None or record.output is None or not record.output.update else record.about.training
    if terms is None or terms.trainer is None or (privacy := terms.settings.example_privacy) is None:
        return ""
    return (
        f"the trainer's code declares at most {terms.settings.steps:,} steps of DP-SGD with noise "
        f"{privacy.noise_multiplier:g} at sampling rate {privacy.sampling_rate:g}"
    )


def _sent(record: "AuditRecord") -> str:
    output = record.output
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
    parts = {
        f"code {result.refusal}": result.refusal,
        f"{kind} {update.sha256[:DIGITS]} of {update.size:,} bytes, {update.examples:,} examples"
        if update
        else "": update,
        "loss": None if update is None else update.loss,
        "masked tally" if result.tally and (result.tally.seed or result.tally.context) else "tally": result.tally,
        "counts of left-out examples": result.tally and result.tally.omissions,
        "own metrics": result.own,
        "names of columns and categories": result.columns,
        "checksum of the columns' order": result.input_order,
    }
    return ", ".join(words for words, value in parts.items() if value is not None) or "an empty answer"
