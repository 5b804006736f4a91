"""Check a run before its start, with what StartRun does not know: the enrolled devices.

A *learner*, such as boosted trees, trains from sums over the clients' examples. *Masks* (secure aggregation) hide each
client's sums, so that only their total can be read. The *keeper* holds the masks, and removes them only from a total of
enough clients.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol

from edgetrain.contracts import MIN_MASKED
from edgetrain.server.state.current_task import find_current_spec
from edgetrain.server.state.fleet import default_devices
from edgetrain.server.state.fleet.reachable import Enrolled, lack_of_devices
from edgetrain.server.state.fleet.tickets import TicketStore
from edgetrain.server.validation.default_masks import warn_of_plain_sums
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.places import FindSite
from edgetrain.server.validation.run import CheckedRun


class RunCheckStores(default_devices.TaskStores, Protocol):
    """Where a task's data, program and devices are recorded, and who asks for its work."""

    @property
    def tickets(self) -> TicketStore: ...


@dataclass(frozen=True)
class RunChecker:
    """A deployment as a command or a route sees it. `check` is `check_run` with that caller's rights.

    `enrolled` lists the enrolled devices, and `find_site` looks up a site.
    """

    stores: RunCheckStores
    check: Callable[[Mapping[str, Any]], CheckedRun]
    enrolled: Enrolled
    find_site: FindSite


def settle_default_masks(checker: RunChecker, run_input: dict[str, Any], say: Callable[[str], None]) -> dict[str, Any]:
    """Decide whether a learner's new run masks its sums by default, tell the user, and return the run's input.

    Masks need a minimum of clients. If the fleet is large enough only without them, they are turned off with a warning.
    """
    wanted = parse_input(run_input)
    spec = find_current_spec(checker.stores.models, wanted.task)
    if spec is None or spec.learner is None:
        return run_input
    checked = checker.check(run_input)
    # There is no note if nothing was left to decide, for example because the input itself asks for masks.
    if checked.masks_note is None:
        return run_input
    if checked.input.secure_aggregation and wanted.devices:
        # Compare two runs: one with the minimum of clients that masks need, and one as the user gave it. `find_lack`
        # returns a sentence if the fleet is too small for a run, and otherwise None.
        fewest = MIN_MASKED if checked.keeper is None else checked.keeper.fewest
        masked = checked.input.model_copy(update={"min_clients": max(checked.input.quorum, fewest)})
        find_lack = partial(lack_of_devices, checker.enrolled, checker.stores.tickets, spec=spec)
        if (lack := find_lack(masked)) is not None and find_lack(wanted) is None:
            say(warn_of_plain_sums(f"with masks, {lack}"))
            return run_input | {"secure_aggregation": False}
    # The input stays as it was given, because StartRun arrives at the same default.
    say(checked.masks_note)
    return run_input
