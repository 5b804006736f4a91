"""Find out from a site's audit log with which tasks it has trained before it had a record of its examples (ADR 61).

The worker keeps that record, but cannot read the log. So the courier looks once for each task, before the first order
that the record will cover, and hands the answer over with every order.
"""

import hashlib
from collections.abc import Callable
from itertools import islice
from typing import Final

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.shared.handing_over import parse_spec
from edgetrain.contracts import AuditedWork, StoredFile, TaskSpec
from edgetrain.contracts.sites.divisions import UnrecordedTraining
from edgetrain.errors import DataInvalid
from edgetrain.storage.base import ObjectStore, find_record, write_record

#: The most records of the log that are read, so that the courier's function finishes in time.
MAX_RECORDS: Final = 2_000


def hand_over_unrecorded(
    store: ObjectStore, log: AuditLog, task: str, find_spec: Callable[[AuditedWork], TaskSpec | None]
) -> StoredFile | None:
    """Return a file with the task's `UnrecordedTraining` that the worker can read, or None if there was none.

    `find_spec` is asked for the `task.json` of earlier work if the site's own copy has expired.
    """
    key = layout.unrecorded_training(task)
    training = find_record(store, key, UnrecordedTraining) or write_record(
        store, key, search_log(store, log, task, find_spec)
    )
    if training == UnrecordedTraining():
        return None
    body = training.model_dump_json().encode()
    sha256 = hashlib.sha256(body).hexdigest()
    copy = layout.copied(log.today(), sha256)
    store.put_once(copy, body)
    return StoredFile(key=copy, sha256=sha256, size=len(body))


def search_log(
    store: ObjectStore, log: AuditLog, task: str, find_spec: Callable[[AuditedWork], TaskSpec | None]
) -> UnrecordedTraining:
    """Return the tasks with which the log says that the site has trained."""
    # The newest work with each `task.json`, whose copy is the last to expire.
    works: dict[str, tuple[AuditedWork, StoredFile]] = {}
    is_damaged = False
    try:
        for record in islice(log.records(), MAX_RECORDS):
            work = record.about
            if record.event == "sent" and work and work.spec and (work.task, work.work) == (task, "train"):
                works.setdefault(work.spec.sha256, (work, work.spec))
    except DataInvalid:
        is_damaged = True
    specs = [
        parse_spec(store.get(file.key)) if store.find(file.key) else find_spec(work) for work, file in works.values()
    ]
    return UnrecordedTraining(specs=tuple(filter(None, specs)), has_others=is_damaged or None in specs)
