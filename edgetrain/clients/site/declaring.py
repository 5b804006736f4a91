"""Tell the operator what a site's policy requires of a run, whenever that changes.

The *declaration* has requirements such as masks, a minimum of steps, and the privacy budget with what is spent of it.
With it, the operator can choose a run's settings so that the site will not refuse them.
"""

from collections.abc import Callable

from edgetrain.clients.shared import layout
from edgetrain.clients.site.peers import public_key
from edgetrain.contracts import MIN_MASKED, DeclaredBudget, DeclaredTask, SiteDeclaration, SitePolicy, Spent
from edgetrain.federated.privacy.site_budgets import get_metrics_noise
from edgetrain.storage.base import ObjectStore, find_record


def declaration_of(policy: SitePolicy, spent: Spent, key: str | None = None) -> SiteDeclaration:
    """Return what a site with this policy and this ledger declares. `key` is its public key, if it has peers."""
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
    """Keeps the last declaration that the operator has stored, so that it is sent only once.
    `spent` reads the ledger.
    """

    def __init__(self, store: ObjectStore, spent: Callable[[], Spent]) -> None:
        self._store = store
        self._spent = spent
        self._offered: SiteDeclaration | None = None

    def keep_current(self, policy: SitePolicy, send: Callable[[SiteDeclaration], bool], *, again: bool = False) -> None:
        """Send the declaration if it has changed, or in any case with `again`.

        `send` returns False if the deployment is too old for declarations. This object then does not try the same one
        again, but it is not stored as sent.
        """
        key = public_key(self._store) if policy.peers else None
        # Only the spending of this budget is declared, so the ledger is not read without it.
        current = declaration_of(policy, Spent() if policy.max_example_epsilon is None else self._spent(), key)
        if current == self._offered and not again:
            return
        if (again or current != find_record(self._store, layout.DECLARATION, SiteDeclaration)) and send(current):
            self._store.put(layout.DECLARATION, current.model_dump_json().encode())
        self._offered = current
