"""Tell the operator what a site's policy requires of a run, whenever that changes.

The *declaration* has requirements such as masks, a minimum of steps, and the privacy budget with what is spent of it.
With it, the operator can choose a run's settings so that the site will not refuse them.

The site's courier calls `Declaring.keep_current` when it joins, before it asks for work, and before it sends a result.
The *policy* (`SitePolicy`) has the rules that the site's owner has set. The *ledger* is the site's own account of its
privacy spending, and `Spent` has its totals. Masks for secure aggregation are either for the *mask keeper*, or are
shared with *peers*: other sites whose public keys the policy pins.
"""

from collections.abc import Callable

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.site.confirming import hold_back
from edgetrain.clients.site.peers import public_key
from edgetrain.contracts import MIN_MASKED, DeclaredBudget, DeclaredTask, SiteDeclaration, SitePolicy, Spent
from edgetrain.contracts.sites.declarations import Spending
from edgetrain.federated.privacy.site_budgets import get_metrics_noise
from edgetrain.storage.base import ObjectStore, find_record


def declaration_of(policy: SitePolicy, spent: Spent, key: str | None = None) -> SiteDeclaration:
    """Return what a site with this policy and this ledger declares. `key` is its public key, if it has peers."""
    # A policy can have two budgets. That for single examples is declared in full, with the steps of DP-SGD that it has
    # paid for. Of `max_epsilon`, the budget for the site as a whole, only the cost so far is declared.
    budget = None
    if policy.max_example_epsilon is not None:
        budget = DeclaredBudget(epsilon=policy.max_example_epsilon, delta=policy.delta, spent=spent.example_steps)
    return SiteDeclaration(
        tasks={
            name: DeclaredTask(
                # Masks among peers replace those for the keeper.
                needs_keeper=rules.mask_keeper is not None and not policy.peers,
                # Every masked sum has at least `MIN_MASKED` sites, so only a higher minimum is declared.
                min_sites=rules.min_sites if rules.min_sites > MIN_MASKED else None,
                min_steps=rules.min_steps,
                metrics_noise=get_metrics_noise(policy, name),
            )
            for name, rules in policy.tasks.items()
        },
        budget=budget,
        has_site_budget=policy.max_epsilon is not None,
        site_cost=(spent.cost or None) if policy.max_epsilon is not None else None,
        confirmations=spent.confirmations or None,
        key=key,
        peers=policy.peers,
    )


class Declaring:
    """Sends a site's declaration when it changes, and keeps a copy of the last one that the operator has accepted.

    `store` is the site's own bucket or folder. If that copy or the operator remembers more spent privacy than the `log`
    has, the site's budgets are held back.
    """

    def __init__(self, store: ObjectStore, log: AuditLog) -> None:
        self._store = store
        self._log = log
        # The last declaration that this object has handled.
        self._offered: SiteDeclaration | None = None

    def keep_current(
        self, policy: SitePolicy, send: Callable[[SiteDeclaration], Spending], *, again: bool = False
    ) -> None:
        """Send the declaration if it has changed, or in any case with `again`.

        `send` returns what the operator remembers as spent.
        """
        key = public_key(self._store) if policy.peers else None
        has_budget = policy.max_example_epsilon is not None or policy.max_epsilon is not None
        current = declaration_of(policy, self._log.spent() if has_budget else Spent(), key)
        if current == self._offered and not again:
            return
        stored = find_record(self._store, layout.DECLARATION, SiteDeclaration)
        if stored is not None:
            self._compare(policy, current, stored.complete_spending(Spending()))
        # The stored copy keeps a new process from sending the same declaration again. But a backup has an old copy next
        # to its old log, so a site with a budget has to ask.
        is_first = has_budget and self._offered is None
        if again or is_first or current != stored:
            self._compare(policy, current, send(current))
            self._store.put(layout.DECLARATION, current.model_dump_json().encode())
        self._offered = current

    def _compare(self, policy: SitePolicy, current: SiteDeclaration, earlier: Spending) -> None:
        # The log is read again, because another process may have charged and declared meanwhile.
        if current.has_forgotten(earlier) and declaration_of(policy, self._log.spent()).has_forgotten(earlier):
            hold_back(self._log, policy, earlier)
