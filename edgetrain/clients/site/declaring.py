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
from edgetrain.clients.site.peers import public_key
from edgetrain.contracts import MIN_MASKED, DeclaredBudget, DeclaredTask, SiteDeclaration, SitePolicy, Spent
from edgetrain.federated.privacy.site_budgets import get_metrics_noise
from edgetrain.storage.base import ObjectStore, find_record


def declaration_of(policy: SitePolicy, spent: Spent, key: str | None = None) -> SiteDeclaration:
    """Return what a site with this policy and this ledger declares. `key` is its public key, if it has peers."""
    # A policy can have two budgets. That for single examples is declared in full, with the steps of DP-SGD that it has
    # paid for. Of `max_epsilon`, the budget for the site as a whole, only its existence is declared.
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
        key=key,
        peers=policy.peers,
    )


class Declaring:
    """Sends a site's declaration when it changes, and keeps a copy of the last one that the operator has accepted.

    `store` is the site's own bucket or folder, and `spent` reads the ledger.
    """

    def __init__(self, store: ObjectStore, spent: Callable[[], Spent]) -> None:
        self._store = store
        self._spent = spent
        # The last declaration that this object has handled, even if the operator could not accept it.
        self._offered: SiteDeclaration | None = None

    def keep_current(self, policy: SitePolicy, send: Callable[[SiteDeclaration], bool], *, again: bool = False) -> None:
        """Send the declaration if it has changed, or in any case with `again`.

        `send` returns False if the deployment is too old for declarations. This object then does not try the same one
        again, but it is not stored as sent.
        """
        key = public_key(self._store) if policy.peers else None
        # Only the spending of the budget for single examples is declared, so without that the ledger is not read.
        current = declaration_of(policy, Spent() if policy.max_example_epsilon is None else self._spent(), key)
        if current == self._offered and not again:
            return
        # The stored copy keeps a new process from sending the same declaration again.
        if (again or current != find_record(self._store, layout.DECLARATION, SiteDeclaration)) and send(current):
            self._store.put(layout.DECLARATION, current.model_dump_json().encode())
        self._offered = current
