"""The times for which a round has stood still, because its run was stopped or had failed."""

from collections.abc import Iterable, Sequence

from edgetrain.contracts.base import Contract


class Pause(Contract):
    """From the round's last record before a stop until the run was resumed, in seconds since 1970.

    An aborted execution records nothing, so the step that it has interrupted counts from the resumption.
    """

    since: float
    until: float


def find_pauses(recorded_at: Sequence[float], resumed_at: Iterable[float]) -> tuple[Pause, ...]:
    """Return the pauses of a round whose steps have ended at the times `recorded_at`.

    `resumed_at` has the times at which its run was resumed.
    """
    until = {
        max(at for at in recorded_at if at < resumed): resumed
        for resumed in sorted(resumed_at)
        if resumed > min(recorded_at)
    }
    return tuple(Pause(since=since, until=resumed) for since, resumed in until.items())


def skip_pauses(at: float, pauses: Iterable[Pause]) -> float:
    """Return a time of a round, moved past its later pauses. Differences of such times are times of work."""
    return at + sum(pause.until - pause.since for pause in pauses if at <= pause.since)
