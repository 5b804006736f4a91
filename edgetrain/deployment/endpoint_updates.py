"""Count what an update of the endpoints takes of SageMaker's serverless quotas at its worst moment (docs/adr/0011).

CloudFormation deletes an endpoint only after it has created and changed all others,
in an update and in its rollback alike.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple

from edgetrain.deployment.endpoint_settings import choose_shares, is_shared_updated_first
from edgetrain.deployment.naming import SHARED_ENDPOINT, endpoint_id

#: The id of each serverless endpoint -> its concurrency.
Allocation = Mapping[str, int]


class Usage(NamedTuple):
    """An amount of both quotas."""

    concurrency: int
    endpoints: int

    def fits(self, free: "Usage") -> bool:
        return self.concurrency <= free.concurrency and self.endpoints <= free.endpoints


@dataclass(frozen=True, kw_only=True)
class EndpointChoice:
    """The endpoints that some settings give: one for each of the `tasks`, and the shared one.
    `concurrency` is None for the defaults.
    """

    tasks: tuple[str, ...]
    concurrency: int | None = None
    are_own_serverless: bool = True
    is_shared_serverless: bool = True

    def list_phases(self) -> list[Allocation]:
        """Return the serverless endpoints in the groups that the template changes one after the other."""
        shares = choose_shares(len(self.tasks))
        own = {endpoint_id(task): self.concurrency or shares.own for task in self.tasks if self.are_own_serverless}
        shared = {SHARED_ENDPOINT: self.concurrency or shares.shared} if self.is_shared_serverless else {}
        return [shared, own] if is_shared_updated_first(len(self.tasks)) else [own, shared]

    def allocate(self) -> Allocation:
        """Return the serverless endpoints after the update."""
        return {name: share for phase in self.list_phases() for name, share in phase.items()}


def count_peak(deployed: Allocation, wanted: EndpointChoice, *, with_rollback: bool = True) -> Usage:
    """Return the most that the update takes at once.

    A rollback restores the old shares while the new endpoints still exist.
    """
    now = dict(deployed)
    concurrency = 0
    for phase in [wanted.allocate()] if with_rollback else wanted.list_phases():
        larger = {name: max(share, now.get(name, 0)) for name, share in phase.items()}
        concurrency = max(concurrency, sum((now | larger).values()))
        now |= phase
    return Usage(concurrency, len(now))


def find_steps(deployed: Allocation, tasks: Iterable[str], wanted: EndpointChoice, free: Usage) -> list[EndpointChoice]:
    """Return the deployments after which the `wanted` one fits into what is `free`; none if there is no way.

    `tasks` are served now.

    Each fits with its rollback, except one that has to lower all endpoints to make room for a new shared one.
    """
    if step := _find_smaller(deployed, wanted, free):
        return [step]
    serverless = tuple(task for task in tasks if endpoint_id(task) in deployed)
    lowered = replace(wanted, tasks=serverless, concurrency=1, are_own_serverless=True)
    if not count_peak(deployed, lowered, with_rollback=False).fits(free):
        return []
    if count_peak(lowered.allocate(), wanted).fits(free):
        return [lowered]
    step = _find_smaller(lowered.allocate(), wanted, free)
    return [lowered, step] if step else []


def _find_smaller(deployed: Allocation, wanted: EndpointChoice, free: Usage) -> EndpointChoice | None:
    """Return a step that adds no task's serverless endpoint, and lowers the concurrency only as far as needed;
    None if none helps.
    """
    staying = tuple(task for task in wanted.tasks if endpoint_id(task) in deployed or not wanted.are_own_serverless)
    highest = max(wanted.allocate().values(), default=1)
    for concurrency in (wanted.concurrency, *range(highest, 0, -1)):
        step = replace(wanted, tasks=staying, concurrency=concurrency)
        if count_peak(deployed, step).fits(free) and count_peak(step.allocate(), wanted).fits(free):
            return step
    return None
