"""Charge work to the audit log, which is the only privacy ledger of a site or a device.

`admit` checks the budgets before the work begins. Afterwards, `release` records and charges a result before it is sent,
or `withhold` does so for work whose result is not sent: even a failure can reveal something about the data. The totals
remember the latest results and attempts, so that a repeated step is not charged twice.

- The *policy* has the owner's rules. Its budgets are a number of pieces of work a day, and limits on epsilon.
- An *order* is one piece of work, such as training in a round. `order.result` is the name of its result, a hash that is
  the same whenever the work is the same. An *attempt* is one try at an order, and has a separate id.
- The *output* is what the work has produced for the operator. It waits in the *outbox* until it is sent.
- `about` describes the work in the log's record, and `Spent` has the *totals* that were charged so far.
- The *control keys* are the objects with which the owner pauses all work or approves a program.
"""

import hashlib
import time
from collections.abc import Callable
from functools import partial
from typing import Final

from edgetrain.clients.shared import layout, rules
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.contracts import AuditedWork, AuditRecord, SiteOrder, SiteOutput, SitePolicy, SiteResult, Spent, TaskSpec
from edgetrain.errors import WorkRefused
from edgetrain.federated.privacy.noisy_scores import can_measure_with_noise
from edgetrain.storage.base import ObjectStore

#: How many results and attempts the ledger remembers, and how many hex digits of their names and hashes it keeps.
RECENT: Final = 16
DIGITS: Final = 24


class Ledger:
    """Checks and charges the budgets in the audit log that `store` holds.

    In all methods, `spec` is the `task.json` of the order's program, or None for work without a model.
    """

    #: Whether a program needs the owner's approval. It is False for a device without a policy file.
    checks_programs = True

    def __init__(self, store: ObjectStore, clock: Callable[[], float] = time.time) -> None:
        self._store = store
        self.log = AuditLog(store, clock)

    def spent(self) -> Spent:
        """Return the totals."""
        return self.log.spent()

    def admit(self, policy: SitePolicy, order: SiteOrder, spec: TaskSpec | None, outbox: ObjectStore) -> bool:
        """Check that the budgets have room for an order, without recording anything.

        Returns:
            Whether its result is charged already and still in the `outbox`, so that it can be sent again for free.

        Raises:
            WorkRefused: it would have to be charged, and the budgets have no room for it.
        """
        spent = self.spent()
        if order.result[:DIGITS] in spent.recent and outbox.find(layout.output(order.result)) is not None:
            return True
        self._charge(policy, order, spec, None, spent)  # a trial: it raises if there is no room, and stores nothing
        return False

    def release(
        self, policy: SitePolicy, order: SiteOrder, spec: TaskSpec | None, about: AuditedWork, output: SiteOutput
    ) -> None:
        """Record and charge an output that is about to leave.

        Raises:
            WorkRefused: the budgets have no room for it,
                or the owner has paused the work or withdrawn its program meanwhile.
        """
        self.check_allowed(policy, about)
        record = AuditRecord(event="sent", policy=policy.sha256, about=about, output=output)
        self._append(record, partial(self._charge, policy, order, spec, output))

    def check_allowed(self, policy: SitePolicy, about: AuditedWork) -> None:
        """Raise `WorkRefused` if the owner has paused the work, or has withdrawn its program."""
        control = set(self._store.keys(layout.CONTROL))
        allowed = rules.require_task_policy(policy, about.task, control)
        if self.checks_programs and about.program is not None:
            rules.check_program(allowed, about.task, about.program, control)

    def withhold(
        self,
        policy: SitePolicy,
        order: SiteOrder,
        spec: TaskSpec | None,
        record: AuditRecord,
        *,
        has_begun: bool,
        result: SiteOutput | None = None,
    ) -> SiteOutput | None:
        """Record and charge work that had access to the data, but whose `result`, if it has one, does not leave now.

        `has_begun` says whether the work got as far as the computation that the privacy budgets cover. If so, they are
        charged, and otherwise the work only counts against `rounds_per_day`. A `result` that is sent later is not
        charged again.

        Returns:
            What the operator may be told, which is normally the `record`'s output. If the budgets have no room for the
            charge, their refusal replaces that output, so that the answer does not reveal how the work ended.
        """
        attempt = (record.about.attempt if record.about else "")[:DIGITS]
        task = order.terms.task

        # The log calls one of these two functions with its current totals, and stores what it returns. `count_only`
        # counts against `rounds_per_day`, and `charge_in_full` also against the privacy budgets.
        def count_only(spent: Spent) -> Spent:
            if attempt in spent.recent:
                return spent
            return _remember_result(rules.count_work(spent, self.log.today(), task), attempt)

        def charge_in_full(spent: Spent) -> Spent:
            if attempt in spent.recent:
                return spent
            # This only checks that the policy still has the task. No control keys are passed, so paused work is
            # charged, too.
            rules.require_task_policy(policy, task, ())
            if result is not None:
                return _remember_result(self._charge(policy, order, spec, result, spent), attempt)
            # There is no result, so the charge is remembered under the attempt's id.
            charged = self._charge(policy, order.model_copy(update={"result": attempt}), spec, None, spent)
            # `sums` has, for each run whose noise a mask keeper adds, the last round in which an update was sent. No
            # update was sent here, so it keeps its old value.
            return charged.model_copy(update={"sums": spent.sums})

        if has_begun:
            try:
                return self._append(record.model_copy(update={"charged": "budget"}), charge_in_full).output
            except WorkRefused as refusal:
                # A record without an output sends nothing to the operator, and so stays without one.
                output = record.output and SiteOutput(result=SiteResult(refusal=refusal.code))
                record = record.model_copy(update={"output": output, "reason": str(refusal)})
        return self._append(record.model_copy(update={"charged": "work"}), count_only).output

    def has_charged(self, name: str) -> bool:
        """Return whether one of the latest records has charged the attempt or the result with this name."""
        return name[:DIGITS] in self.spent().recent

    def refuse(self, policy: SitePolicy, about: AuditedWork | None, reason: str, output: SiteOutput | None) -> None:
        """Record a refusal, with the `output` that tells the operator."""
        self.log.append(
            AuditRecord(event="refused", policy=policy.sha256, about=about, output=output, reason=reason or None)
        )

    def _append(self, record: AuditRecord, charge: Callable[[Spent], Spent]) -> AuditRecord:
        """Record and charge in one step. `DeviceLedger` overrides this, to carry a device's totals between logs."""
        return self.log.append(record, charge)

    def _charge(
        self, policy: SitePolicy, order: SiteOrder, spec: TaskSpec | None, output: SiteOutput | None, spent: Spent
    ) -> Spent:
        """Return the totals after an order's output, or raise `WorkRefused` if the budgets have no room.

        Sending the same output again reveals nothing new, and is free. Another output under the same name is charged.
        """
        name = order.result[:DIGITS]
        model = order.model if order.terms.work == "train" else None
        # `spent.recent` maps a result's name to the hash of its charged output, or to "" if there was none.
        digest = "" if output is None else hashlib.sha256(output.model_dump_json().encode()).hexdigest()[:DIGITS]
        if spent.recent.get(name) == digest:
            return spent
        # Only training makes an update, whose privacy cost follows from the round's terms and the program.
        update = None if model is None or spec is None else (model.terms, spec)
        charged = rules.charge_work(policy, spent, self.log.today(), order.terms.task, update)
        if spec is not None and can_measure_with_noise(spec, wants_histogram=order.wants_histogram):
            charged = rules.charge_metrics(policy, charged, order.terms, spec)
        return _remember_result(charged, name, digest)


def _remember_result(spent: Spent, name: str, digest: str = "") -> Spent:
    """Return the totals with this name in `recent`, which keeps only its last `RECENT` entries."""
    return spent.model_copy(update={"recent": dict([*spent.recent.items(), (name, digest)][-RECENT:])})
