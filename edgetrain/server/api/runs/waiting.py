"""Find out for which devices or sites a round in progress waits, and until when, for `GET /runs/{run}`.

`watched_rounds.py` calls this while a round is training. A run has either sites, for each of which the state table has
a *job*, the row of its latest work; or devices and browsers, which join an *opened* round by taking tickets. In the
result, `places` is the number of updates with which the round ends.
"""

from edgetrain.contracts import RunRecord
from edgetrain.server.api.http import utc
from edgetrain.server.api.runs.messages import Waiting
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.fleet.tickets import TicketStore


def waiting_of(run: RunRecord, number: int, tickets: TicketStore, sites: SiteStore, now: float) -> Waiting | None:
    """Return what the round with this `number` waits for, or None. The round must not be sealed yet.

    The result is None if no device or site is awaited, as after the deadline. `now` is in seconds since 1970.

    For a private run the result does not depend on who has answered, because its epsilon does not cover that.
    """
    if run.input.sites:
        return _for_sites(run, number, sites, now)
    opened = tickets.opened(run.task, run.run_id) if run.input.devices else None
    if opened is None or opened.round.round != number or now >= opened.round.deadline:
        return None
    is_private = run.input.privacy is not None
    # `waits` is False once the round has all its updates. A private run must not reveal when that happens.
    if not is_private and not opened.waits(now):
        return None
    received = None if is_private else opened.received
    return Waiting(kind="device", places=opened.round.goal, received=received, until=utc(opened.round.deadline))


def _for_sites(run: RunRecord, number: int, sites: SiteStore, now: float) -> Waiting | None:
    """Return the sites for which the round waits, or None after its deadline, and before they have any job in it.

    Unless the run is private, the result is also None once no site is awaited.
    """
    jobs = [job for job in sites.jobs_in(run.run_id, run.input.sites) if job.terms.round == number]
    deadline = max((job.deadline for job in jobs), default=now)
    if now >= deadline:
        return None
    places = len(run.input.sites)
    until = utc(deadline)
    if run.input.privacy is not None:
        return Waiting(kind="site", places=places, received=None, until=until)
    # A site has ended if it has answered, also with a refusal, or if it cannot be reached.
    ended = {job.outcome.site for job in jobs if job.outcome.has_ended}
    missing = tuple(site for site in run.input.sites if site not in ended)
    # `failure` is None only for a site that has done its work, and not for one that has yet to answer.
    received = sum(job.outcome.failure is None for job in jobs)
    return Waiting(kind="site", places=places, received=received, until=until, sites=missing) if missing else None
