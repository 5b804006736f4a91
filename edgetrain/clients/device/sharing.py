"""Decide whether counts of a device's input and answers may leave it, and record those that do (ADR 84).

The counts are histograms from which the operator detects drift. `Terms` has the rules of the device's owner, which come
from a policy file or from options: `terms.policy` is the whole policy, and `terms.rules` its part for this task, whose
`shares` list what may leave the device.
"""

from edgetrain.clients.device.terms import Terms
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.common.text.option_words import option
from edgetrain.contracts import AuditRecord, TaskPolicy
from edgetrain.contracts.drift import CountsPart
from edgetrain.errors import UsageError
from edgetrain.federated.small_groups import compute_min_answers
from edgetrain.storage.folder import DurableFolder


class Sharing:
    """The owner's permission to send the histograms that `Watcher` in `watching.py` counts (`--share-counts`).

    They are sent in parts. A part covers at least `min_answers` answers, and no count in it is below `min_group`.
    """

    def __init__(self, terms: Terms) -> None:
        """Raise `UsageError` if the owner's other options or its policy forbid it."""
        # `terms.home` is the folder of the policy's file. Without such a file it is None, and there is no audit log.
        if terms.home is not None and "counts" not in terms.rules.shares:
            raise UsageError(
                f'--share-counts is given, but the policy does not allow it: add "counts" to tasks.{terms.task}.shares'
            )
        if terms.policy.max_epsilon is not None:
            raise UsageError(
                f"{option('share_counts')} sends counts without noise, which --max-epsilon does not cover: "
                "leave one out"
            )
        if terms.no_metrics:
            raise UsageError(
                f"{option('share_counts')} sends counts of a model's answers, which --no-metrics forbids: leave one out"
            )
        self.terms = terms
        # The id of the last part that was written to the audit log.
        self._logged = ""
        self._log: AuditLog | None = None
        # Nothing is reported about fewer examples than this. Without a policy file, a policy's default applies.
        self.min_group = TaskPolicy().min_group if terms.home is None else terms.rules.min_group
        self.min_answers = compute_min_answers(self.min_group)

    def release(self, part: CountsPart) -> bool:
        """Return whether a part may leave now, and if so, first record it in the policy's audit log.

        It may not while the owner has paused the policy.

        Raises:
            OSError, DataInvalid: the log cannot be written, or is damaged.
        """
        terms = self.terms
        if terms.home is None:
            return True
        store = DurableFolder(terms.home)
        if store.find(layout.PAUSED) is not None:
            return False
        # A part is offered again until the API has answered, and needs only one record.
        if part.id != self._logged:
            self._log = self._log or AuditLog(store)
            self._log.append(AuditRecord(event="sent", policy=terms.policy.sha256, counts={terms.task: part}))
            self._logged = part.id
        return True
