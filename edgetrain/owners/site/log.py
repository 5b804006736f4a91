"""Read a site's audit log together with the owner's notes, for `edgetrain site log` and the owner's other commands.

The log has a record of everything that the site was asked, has sent or has refused. Each record has the hash of the one
before it, and the totals of privacy spent so far. A record's `about` describes its work, and is None for an event
without work, such as a pause.

An *attempt* is the id of one try at a piece of work. Its *notes* are sentences for the owner only, which may quote the
data, and perhaps a comparison of the run's model with one trained only on the site's data. They are stored separately,
and are joined to the attempt's records here. `store` is the site's bucket or folder, and `layout` names its keys.
"""

import itertools

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.contracts import AuditedWork, AuditRecord, SiteNotes, SitePolicy, TaskSpec
from edgetrain.documents.sites import LogEntry, SiteLogDocument
from edgetrain.federated.privacy.examples import compute_rdp_epsilon
from edgetrain.federated.privacy.gaussian import compute_gaussian_epsilon
from edgetrain.storage.base import ObjectStore, find_record

#: How many of the newest records are searched for a task's program.
LOOKED_AT = 200


def read_log(store: ObjectStore, policy: SitePolicy, last: int | None) -> SiteLogDocument:
    """Return the newest `last` records, or all for None, oldest first, with the privacy that the site has spent.

    Raises:
        DataInvalid: a record was changed or deleted.
    """
    log = AuditLog(store)
    noted = set(store.keys(layout.NOTES))
    # There are two budgets. `example_steps` are the noisy steps that count towards the epsilon per example. `cost` is
    # the total of the updates that count towards the epsilon of the whole site.
    spent = log.spent()
    return SiteLogDocument(
        site=policy.name or "",
        is_paused=store.find(layout.PAUSED) is not None,
        example_epsilon=compute_rdp_epsilon(spent.example_steps, policy.delta) if spent.example_steps else None,
        epsilon=compute_gaussian_epsilon(spent.cost, policy.delta) if spent.cost else None,
        has_noisy_metrics=any("noisy_metrics" in rules.shares for rules in policy.tasks.values()),
        has_trainers=any(rules.trainers for rules in policy.tasks.values()),
        delta=policy.delta,
        entries=tuple(reversed([read_entry(store, record, noted) for record in itertools.islice(log.records(), last)])),
    )


def read_entry(store: ObjectStore, record: AuditRecord, noted: set[str] | None = None) -> LogEntry:
    """Return a record of the log with the notes on its attempt.

    `noted` may have the keys of all stored notes, which saves a request for each record without any.
    """
    # The empty name finds no notes. It is used for a record without work, and for the event `not accepted`: the
    # operator has then refused an answer, and the earlier record of that answer shows the notes already.
    attempt = "" if record.about is None or record.event == "not accepted" else record.about.attempt
    found = [
        find_record(store, key, SiteNotes) or SiteNotes()
        for key in (layout.notes(attempt), layout.comparison(attempt))
        if noted is None or key in noted
    ]
    comparison = next((one.comparison for one in found if one.comparison is not None), None)
    return LogEntry(record=record, notes=tuple(note for one in found for note in one.notes), comparison=comparison)


def newest_programs(store: ObjectStore, after: int = 0) -> dict[str, tuple[AuditedWork, TaskSpec | None]]:
    """Return for each task the latest work that came with a program, and that program's `task.json`.

    The owner's commands use this to show and approve the program that the operator has last offered. The `task.json` is
    None if the site's copy has expired. Only the records with a number above `after` count.
    """
    newest: dict[str, AuditedWork] = {}
    # The log is read newest first. Records of a device's shared counts are skipped, so that they cannot fill the limit.
    records = itertools.takewhile(lambda record: record.number > after, AuditLog(store).records())
    for record in itertools.islice((one for one in records if one.counts is None), LOOKED_AT):
        if record.about is not None and record.about.program is not None and record.event != "not accepted":
            newest.setdefault(record.about.task, record.about)
    return {
        task: (work, None if work.spec is None else find_record(store, work.spec.key, TaskSpec))
        for task, work in newest.items()
    }
