"""Wait only once for an absent device (ADR 19).

A round that ends with too few updates marks the devices that have not come. Later rounds and evaluations of the task do
not wait for them, but keep their seats. A device's next request for work removes its mark.

The mark is `is_absent` in the device's `CheckIn` row. Keeping its seat means that it may still join a round if it
returns in time. A round's *goal* is the number of updates that it waits for, and the *quorum* is the fewest with which
it counts. A run may also have clients that are Lambda functions; `run.input.functions` is their number.
"""

from collections.abc import Collection
from functools import partial

from edgetrain import limits
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import CheckIn, OpenRound, RunRecord
from edgetrain.server.rounds.participants.base import choose_concurrency
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.fleet.missing_devices import find_missing, name_missing, read_awaited_clients
from edgetrain.server.state.fleet.reachable import needed_devices


def count_enough(stores: RoundStores, run: RunRecord, row: OpenRound, now: float) -> int | None:
    """Return how many updates suffice to end a round early because devices are absent.

    Returns None if the round has to wait for its full goal. That is the case if no absence lowers the goal, or if the
    remaining devices are too few for the quorum or for secure aggregation.
    """
    clients = read_awaited_clients(stores.tickets, row, row.only_devices)
    absent = sum(client.is_absent for client in clients)
    present = sum(not client.is_absent and _may_come(client, row, now) for client in clients)
    # Each absent device lowers the goal by one, but not below the number of clients that may still come.
    enough = max(present, row.goal - absent)
    if enough >= row.goal or enough < _count_needed(run, row):
        return None
    # Without any device, the first round waits for new ones.
    return enough if enough or row.round > 1 else None


def mark_absent(stores: RoundStores, row: OpenRound, now: float, among: Collection[str] | None) -> tuple[str, ...]:
    """Mark the devices that the round has waited for in vain, and return their names.

    `among` restricts this to some devices, if it is not None.
    """
    missing = find_missing(stores.tickets, row, now, among)

    def mark(known: CheckIn) -> None:
        stores.tickets.check_in(row.task, known.client, partial(_marked, known))

    map_at_once(mark, [one for one in missing if not one.is_absent], choose_concurrency(stores))
    return name_missing(stores.devices, missing)


def _marked(known: CheckIn, current: CheckIn | None) -> CheckIn:
    """Return a device's `current` row with the mark. `known` replaces a row that has expired since it was read."""
    return (current or known).model_copy(update={"is_absent": True})


def _may_come(client: CheckIn, row: OpenRound, now: float) -> bool:
    """Return whether a client without a mark is expected. A browser is, while its page asks for work."""
    # `seen_at` is stored only every `CHECK_IN_KEPT_SECONDS`, so it may be that old for an open page.
    if client.kind == "browser" and (row.is_evaluation or client.seen_at < now - 2 * limits.CHECK_IN_KEPT_SECONDS):
        return False
    # `set_aside_at` is set while a client is suspended for refused updates.
    return client.set_aside_at is None and client.may_join(row.run_id, row.round, row.device_rounds)


def _count_needed(run: RunRecord, row: OpenRound) -> int:
    """Return the fewest devices with which a round counts."""
    masked = 0 if run.masks is None else run.masks.fewest
    if row.is_evaluation:
        return max(run.input.min_clients or 1, masked)
    # A private round draws a random number of the functions' clients, and may draw none.
    functions = run.input.functions if run.input.privacy is None else 0
    # Devices have to supply what the functions' clients leave of secure aggregation's minimum and of the quorum.
    return max(needed_devices(run.input), masked - functions, run.input.quorum_of(functions) - functions)
