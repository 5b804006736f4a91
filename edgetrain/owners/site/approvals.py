"""The programs that a site's owner has seen, approved and withdrawn.

A site runs only programs whose hashes its owner allows: in the policy, or with `site approve`. That command may be
given without a hash. The operator could offer another program between the owner's look and the approval, so what was
shown is recorded, and `check_seen` refuses to approve anything else.
"""

import itertools
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.common.whole_files import replace_file
from edgetrain.contracts import AuditRecord, SitePolicy
from edgetrain.contracts.sites.records import ApprovedProgram
from edgetrain.documents.sites import Approval
from edgetrain.errors import SiteInvalid
from edgetrain.owners.site.homes import PRIVATE, STATE_FOLDER
from edgetrain.owners.site.log import LOOKED_AT
from edgetrain.storage.base import ObjectStore, parse_record

HASH: Final = re.compile("[0-9a-f]{64}")


class ShownPrograms:
    """For each task, the program that `check` or `log` has last shown to the owner.

    This is stored next to the policy's file, and not with the site, because it is about the person who reads it.
    """

    def __init__(self, beside: Path, policy: SitePolicy) -> None:
        self._folder = beside / STATE_FOLDER / f"{policy.name or 'device'}.shown"

    def remember(self, programs: Mapping[str, str | None]) -> None:
        """Store the programs of these tasks. Raises `OSError` if the folder cannot be written."""
        for task, program in programs.items():
            if program is not None and program != self.find(task):
                self._folder.parent.mkdir(exist_ok=True, mode=PRIVATE)
                self._folder.mkdir(exist_ok=True)
                replace_file(self._folder / task, program.encode())

    def find(self, task: str) -> str | None:
        """Return a task's program, or None if none was shown."""
        file = self._folder / task
        return file.read_text(errors="replace") if file.is_file() else None


def collect_last_programs(records: Iterable[AuditRecord]) -> dict[str, str]:
    """Return the last program of each task that these records, oldest first, are about."""
    # `not accepted` records that the operator has refused an answer. It repeats earlier work, and is not a new offer.
    offers = (record.about for record in records if record.about is not None and record.event != "not accepted")
    return {work.task: work.program for work in offers if work.program is not None}


def check_seen(store: ObjectStore, policy: SitePolicy, task: str, offered: str, shown: str | None) -> None:
    """Check that the program that was `offered` last is the one that the owner means.

    That is the one that was `shown`. If none was, it has to be the only one that waits for an approval.

    Raises:
        SiteInvalid: the owner may mean another one.
    """
    remedy = "look at it with `edgetrain site check` and approve again, or give the hash that you mean"
    if shown is not None and shown != offered:
        raise SiteInvalid(
            f"program {offered} has arrived since `edgetrain site check` or `log` showed you {shown}: {remedy}"
        )
    if shown is None:
        allowed = {one.program for one in read_approvals(store, policy) if one.task == task}
        # Only the newest `LOOKED_AT` records of the audit log are searched for other programs without an approval.
        recent = itertools.islice(AuditLog(store).records(), LOOKED_AT)
        waiting = {collect_last_programs([record]).get(task) for record in recent} - {None, *allowed}
        if others := waiting - {offered}:
            raise SiteInvalid(f"program {offered} is the last of {len(others) + 1} that were offered: {remedy}")


def read_approvals(store: ObjectStore | None, policy: SitePolicy) -> tuple[Approval, ...]:
    """Return the programs that may run: those that the policy names, and those that `approve` has stored.

    `store` is None if the site is not deployed yet.
    """
    named = [
        Approval(task=task, program=program, by="policy")
        for task, rules in policy.tasks.items()
        for program in rules.programs
    ]
    # An approval is an object whose key ends with the task and the hash, separated by a slash.
    stored = (
        key.removeprefix(layout.APPROVALS).partition("/")
        for key in (store.keys(layout.APPROVALS) if store is not None else ())
    )
    return (*named, *(Approval(task=task, program=one, by="approve") for task, _, one in stored if HASH.fullmatch(one)))


def find_last_approval(store: ObjectStore, task: str) -> ApprovedProgram | None:
    """Return a task's newest approval that is still in force, if it says when it was given."""
    bodies = {key: store.get(key) for key in store.keys(layout.approval(task, "")) if HASH.fullmatch(Path(key).name)}
    approvals = [parse_record(body, key, ApprovedProgram) for key, body in bodies.items() if body]
    return max(approvals, key=lambda approval: approval.record, default=None)


def parse_program_hash(program: object) -> str:
    """Return a program's hash in lower case.

    Raises:
        SiteInvalid: it is not one.
    """
    if not isinstance(program, str) or not HASH.fullmatch(program.strip().lower()):
        raise SiteInvalid(f"the program is {program!r}: expected its hash of 64 hex digits")
    return program.strip().lower()
