"""Give work to sites, wake them, and end a round's wait for them.

A round (`server/rounds/participants/site_rounds.py`) or an operator's question (`operating/sites/asking.py`) calls
`hand_out`. The API calls `end_wait_if_done` after each site's answer, and the removal or suspension of a site calls
`stop_waiting_for`.

A *job* is the state table's row with a site's current work in a run. Its `terms` say what is asked, and of which sites,
and its `outcome` what has happened so far. An outcome *has ended* if the site has answered, or cannot be reached. A
site in an AWS account is woken by a call to its function, and a site on a server polls. The state machine waits with a
task token, which is returned to Step Functions when no site is left to wait for.

*Peers* are sites that mask their updates against each other, so that the masks cancel only in the sum of all.
"""

from collections.abc import Collection, Iterable, Mapping
from functools import partial
from typing import Final

from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import PeerMasks, SiteJob, SiteOutcome, SiteTerms, Tally, WakeMessage
from edgetrain.server.state.fleet.sites import SiteStore, Wake, region_of
from edgetrain.server.state.waiting import WaitingTasks

#: The number of threads that store jobs and wake sites.
AT_ONCE: Final = 16


def hand_out(store: SiteStore, wake: Wake, jobs: Mapping[str, SiteJob]) -> bool:
    """Record each site's job in one run, and wake the site. `jobs` is by site.

    A site that has done the same work before keeps its result, so the call can be repeated. `wake` calls a site's
    function, and returns None, or else the *obstacle* that has prevented that.

    Returns:
        Whether all sites are now at work. The last answer will then end the wait; otherwise the caller has to check.

    Raises:
        TransientError: the state table does not answer.
    """
    run_id = next(iter(jobs.values())).terms.run_id
    earlier = {job.outcome.site: job for job in store.jobs_in(run_id, jobs)}

    def record(site: str) -> SiteJob:
        """Store a site's job, merged with the one that is stored already, and return it."""
        return store.change_job(site, run_id, partial(_given, jobs[site]), earlier.get(site))

    def give(job: SiteJob) -> bool:
        """Wake a site, and return whether it is now at work.

        A site that is gone, or cannot be woken, is recorded as not reachable. `details` then has further fields of its
        outcome, and is empty for the default obstacle, `gone`.
        """
        site = job.outcome.site
        row = rows.get(site)
        if job.outcome.has_ended:
            return False
        message = WakeMessage(run_id=run_id, round=job.terms.round, opened_at=job.opened_at)
        # The site has left, or is suspended. (`rows` and `is_in_vain` are set below, before this function is called.)
        if row is None:
            details: dict[str, str] = {}
        elif is_in_vain:
            return False
        # A site on a server has no function to wake, and finds its job when it polls.
        elif row.wake is None or (obstacle := wake(row.wake, message)) is None:
            return True
        else:
            details = {} if obstacle == "gone" else {"obstacle": obstacle, "region": region_of(row.wake)}
        store.change_job(site, run_id, lambda stored: changed(stored or job, is_reachable=False, **details))
        return False

    recorded = map_at_once(record, jobs, AT_ONCE)
    # The sites are read after the jobs are stored. So a concurrent removal either shows in these rows, or finds
    # the job and ends it.
    rows = {row.name: row for row in store.named(jobs) if row.left_at is None and row.suspended_at is None}
    # If one of the peers is gone, their masks cannot cancel: the others would spend time and privacy for nothing.
    is_in_vain = any(_needs_all(job) and not job.outcome.has_ended and job.outcome.site not in rows for job in recorded)
    return all(map_at_once(give, recorded, AT_ONCE))


def outcomes_of(store: SiteStore, terms: SiteTerms) -> tuple[SiteOutcome, ...]:
    """Return the outcome of this work at each of its sites, in the order of `terms.sites`.

    A site whose job is missing, or is for other work, gets an empty outcome, which has not ended.
    """
    found = {
        other.outcome.site: other.outcome
        for other in store.jobs_in(terms.run_id, terms.sites)
        if other.terms.has_same_work(terms)
    }
    return tuple(found.get(site) or SiteOutcome(site=site) for site in terms.sites)


def is_over(job: SiteJob, outcomes: Collection[SiteOutcome]) -> bool:
    """Return whether the wait is over: all sites have ended their work, or one of the peers is gone for good."""
    return all(outcome.has_ended for outcome in outcomes) or (
        _needs_all(job) and any(outcome.is_gone for outcome in outcomes)
    )


def _needs_all(job: SiteJob) -> bool:
    """Return whether the work is useless unless all sites deliver: updates that are masked among peers."""
    return job.terms.work == "train" and job.training is not None and isinstance(job.training.masks, PeerMasks)


def end_wait_if_done(store: SiteStore, waiting: WaitingTasks, job: SiteJob) -> None:
    """Send back the job's task token, if it has one and no site is left to wait for, so that its round continues."""
    if job.task_token is not None and is_over(job, outcomes_of(store, job.terms)):
        waiting.succeed(job.task_token)


def stop_waiting_for(store: SiteStore, waiting: WaitingTasks, site: str, now: float) -> None:
    """End the unanswered work of a site whose row says that it has left or is suspended.

    The row has to be written before this call, because `hand_out` relies on that order. `now` is in seconds since 1970.
    After a failure, repeat the call.
    """

    def gone(known: SiteJob, stored: SiteJob | None) -> SiteJob:
        """Return the job as not reachable, unless it has ended meanwhile. `stored` is its latest state, if any."""
        job = stored or known
        return job if job.outcome.has_ended else changed(job, is_reachable=False)

    for job in store.jobs_of(site):
        if job.outcome.result is None and now < job.deadline:
            end_wait_if_done(store, waiting, store.change_job(site, job.terms.run_id, partial(gone, job), job))


def changed(job: SiteJob, **outcome: object) -> SiteJob:
    """Return a copy of the job in which these fields of its outcome are replaced."""
    return job.model_copy(update={"outcome": job.outcome.model_copy(update=outcome)})


def _given(fresh: SiteJob, stored: SiteJob | None) -> SiteJob:
    """Return the job to store when work is handed out, possibly for the second time.

    `fresh` is the job that is handed out, and `stored` the site's present job in this run, if it has one. New work
    replaces the stored job. The same work stays as it is unless it has failed: then it begins again, with the same
    ticket, and `wakes` counts the attempts.
    """
    # The site's latest visit in this run is kept, even if it was for earlier work.
    fresh = fresh.model_copy(update={"visit": None if stored is None else stored.visit})
    if stored is None or stored.terms != fresh.terms:
        return changed(fresh, wakes=1)
    if stored.outcome.failure is None:
        return stored
    return changed(fresh.model_copy(update={"ticket": stored.ticket}), wakes=stored.outcome.wakes + 1)


def tallies_in(outcomes: Iterable[SiteOutcome]) -> dict[str, Tally]:
    """Return the tallies that sites have sent, by site."""
    return {one.site: one.result.tally for one in outcomes if one.result is not None and one.result.tally is not None}
