"""Count how much of SageMaker's serverless quotas an update of the endpoints needs at its peak (docs/adr/0011).

There are two quotas: the number of endpoints, and the sum of their concurrency. CloudFormation deletes an endpoint only
after it has created and changed all others, in an update and in its rollback alike. So an update can exceed a quota
although the endpoints fit both before and after it. `count_peak` finds that out, and `find_steps` proposes intermediate
deployments that avoid it.

`edgetrain doctor` uses both (`cli/doctor/serverless.py`); nothing here calls AWS. A task either has its *own* endpoint,
or is served by the *shared* one. An endpoint's *share* is its concurrency, the most requests that it answers at once.
Endpoints on instances count towards neither quota. A *step* is an intermediate deployment.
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
        """Return whether this usage is within `free` in both quotas."""
        return self.concurrency <= free.concurrency and self.endpoints <= free.endpoints


@dataclass(frozen=True, kw_only=True)
class EndpointChoice:
    """The endpoints that a deployment's settings ask for: one for each of the `tasks`, and the shared one.

    `concurrency` is the share of every serverless endpoint, or None for the defaults of `choose_shares`.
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
        # With many tasks, the shared endpoint is lowered first, to make room for the tasks' own endpoints.
        return [shared, own] if is_shared_updated_first(len(self.tasks)) else [own, shared]

    def allocate(self) -> Allocation:
        """Return the serverless endpoints after the update."""
        return {name: share for phase in self.list_phases() for name, share in phase.items()}


def count_peak(deployed: Allocation, wanted: EndpointChoice, *, with_rollback: bool = True) -> Usage:
    """Return the most that the update from `deployed` to `wanted` needs at any moment.

    While a phase changes its endpoints, each counts with the larger of its old and new shares. A rollback restores the
    old shares while the new endpoints still exist, so `with_rollback` counts all endpoints as a single phase.
    """
    # `current` has the shares at the start of each phase. `a | b` merges two dicts, and the shares of `b` win.
    current = dict(deployed)
    concurrency = 0
    phases = [wanted.allocate()] if with_rollback else wanted.list_phases()
    for phase in phases:
        larger = {name: max(share, current.get(name, 0)) for name, share in phase.items()}
        concurrency = max(concurrency, sum((current | larger).values()))
        current |= phase
    # `current` still has the endpoints that the update removes, because those are deleted last.
    return Usage(concurrency, len(current))


def find_steps(deployed: Allocation, tasks: Iterable[str], wanted: EndpointChoice, free: Usage) -> list[EndpointChoice]:
    """Return one or two intermediate deployments after which the `wanted` one fits; none if there is no way.

    Each step fits with its rollback, except one that has to lower all endpoints to make room for a new shared one.

    Args:
        deployed: The serverless endpoints that exist.
        tasks: The tasks that have their own endpoint in that deployment.
        wanted: The endpoints that the user asks for.
        free: The part of the quotas that this deployment may use.
    """
    # First try one step that removes endpoints or lowers their shares. Otherwise lower all existing endpoints to 1, and
    # see whether the wanted deployment fits after that, directly or with one more step.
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
    """Return a step that fits, and after which `wanted` fits; None if there is none.

    The step adds no serverless endpoint for a task, and lowers the concurrency only as far as needed.
    """
    # A task is kept if its serverless endpoint exists already, or if its endpoint runs on an instance.
    staying = tuple(task for task in wanted.tasks if endpoint_id(task) in deployed or not wanted.are_own_serverless)
    highest = max(wanted.allocate().values(), default=1)
    # Try the wanted setting first, and then each uniform share from the highest down to 1.
    for concurrency in (wanted.concurrency, *range(highest, 0, -1)):
        step = replace(wanted, tasks=staying, concurrency=concurrency)
        if count_peak(deployed, step).fits(free) and count_peak(step.allocate(), wanted).fits(free):
            return step
    return None
