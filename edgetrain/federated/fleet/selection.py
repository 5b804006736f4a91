"""Select the devices that get a roll-out's version (ADR 18).

A *roll-out* gives a new version to a percentage of a task's devices. Its `Selection` says which these are. In a small
fleet it lists them, because chance could select all or none. In a large one, a hash gives each device a *place*, and
the selection is a limit for these places. The hash covers the task, the device's id and the sequence of the roll-out's
first order, so each roll-out begins with other devices.
"""

import hashlib
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from edgetrain import limits
from edgetrain.contracts import Rollout, RolloutOrder
from edgetrain.contracts.devices import Selection

#: A place has one of `PARTS` coarse values, and then one of `FINE_PARTS`.
PARTS: Final = 10_000
FINE_PARTS: Final = 2**24
PLACES: Final = PARTS * FINE_PARTS


class Candidates(NamedTuple):
    """The devices that a roll-out can select: the ids of all or of a random sample, and the number of all."""

    ids: Sequence[str]
    total: int
    #: Those that have not reported lately, or cannot take a version.
    idle: frozenset[str] = frozenset()
    #: Those that share counts of their answers.
    sharing: frozenset[str] = frozenset()


def count_share(total: int, percent: int) -> int:
    """Return how many of `total` devices a percentage is: the nearest number, but below 100 never all, and never none.

    A fleet of one cannot have both, and gets the version.
    """
    if percent == 100 or total <= 1:
        return total
    return min(max((total * percent + 50) // 100, 1), total - 1)


def compute_place(order: RolloutOrder, device: str) -> int:
    """Return a device's place in a roll-out, below `PLACES`. `order` has to be the roll-out's `first_order`."""
    digest = hashlib.sha256(f"{order.task}/{order.sequence}/{device}".encode()).digest()
    return int.from_bytes(digest[:8]) % PARTS * FINE_PARTS + int.from_bytes(digest[8:11])


def get_selection(rollout: Rollout) -> Selection:
    """Return a roll-out's selection. One to all devices has only its percentage."""
    return rollout.selection or Selection(below=PLACES * rollout.percent // 100)


def make_selector(rollout: Rollout) -> Callable[[str], bool]:
    """Return a function that tells whether a roll-out selects a device."""
    order = rollout.first_order
    selection = get_selection(rollout)
    return lambda device: device in selection.devices or compute_place(order, device) < selection.below


def count_selected(rollout: Rollout, candidates: Candidates) -> int:
    """Return how many devices a roll-out selects. Those outside a sample count with their expected share."""
    unseen = candidates.total - len(candidates.ids)
    return sum(map(make_selector(rollout), candidates.ids)) + round(unseen * get_selection(rollout).below / PLACES)


def select(rollout: Rollout, percent: int, candidates: Candidates) -> Selection | None:
    """Return the selection for a percentage, or None for all. No device leaves it unless the percentage falls."""
    if percent == 100:
        return None
    before = get_selection(rollout)
    is_selected = make_selector(rollout)
    is_falling = percent < rollout.percent
    wanted = count_share(candidates.total, percent)
    is_whole = len(candidates.ids) == candidates.total
    if is_whole and candidates.total <= limits.SMALL_FLEET_DEVICES:
        listed = [device for device in before.devices if device in candidates.ids]
        others = sorted(rank(rollout, candidates, {*candidates.ids} - {*listed}), key=lambda one: not is_selected(one))
        kept = 0 if is_falling else sum(map(is_selected, candidates.ids))
        return Selection(devices=(*listed, *others)[: max(wanted, kept)])
    listed = [] if is_falling else [*before.devices]
    # Few devices of a large fleet may share counts, so one of them is listed if the limit might miss them all.
    order = rollout.first_order
    limit = PLACES * percent // 100
    if not any(device in listed or compute_place(order, device) < limit // 2 for device in candidates.sharing):
        listed += rank(rollout, candidates, candidates.sharing)[:1]
    places = sorted(compute_place(order, device) for device in candidates.ids if device not in listed)
    # With all ids, the limit lies right after the wanted number of places. With a sample, it only has to have a device
    # on each side. Within these bounds it is the percentage, which is the right share of later devices, too.
    missing = max(wanted - (len(candidates.ids) - len(places)), 0)
    if is_whole:
        fewest = missing
        most = missing
    else:
        fewest = 0 if listed else 1
        most = len(places) - 1
    if places:
        limit = max(min(limit, places[most]), places[fewest - 1] + 1 if fewest else 0)
    return Selection(devices=tuple(listed), below=limit if is_falling else max(limit, before.below))


def rank(rollout: Rollout, candidates: Candidates, devices: set[str] | frozenset[str]) -> list[str]:
    """Return these devices in the order in which they are selected: first those that can tell most about a version."""
    order = rollout.first_order
    return sorted(
        devices, key=lambda one: (one in candidates.idle, one not in candidates.sharing, compute_place(order, one))
    )
