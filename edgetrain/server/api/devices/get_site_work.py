"""The two routes with which a site reads what it is asked to do.

`GET /device/site/work` returns its next job as a ticket. `GET /device/site/program` describes a training program, so
that the site's owner can inspect it before approving it.

A *site* is an organisation that trains where its data are. A *job* is the state table's row of its latest work in a
run, and the job's `ticket` is the secret with which the site answers. Work with a model has `training`, the open round,
from which a second ticket is built, in the form that devices get. *Features* are the names of those parts of the
protocol that a client understands.
"""

from functools import partial
from typing import Final

from edgetrain import limits
from edgetrain.contracts import SiteJob, SiteTicket
from edgetrain.contracts.sites.at_operator import SiteVisit
from edgetrain.federated.fleet.software import software_of
from edgetrain.federated.protocol.features import PERSONAL, would_count_otherwise
from edgetrain.migrations.protocol.features import read_site_features
from edgetrain.server.api.callers import site_of
from edgetrain.server.api.http import NO_STORE, Request, Response, read_query
from edgetrain.server.api.queries import SiteProgramQuery, SiteWorkQuery
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.get_next_task import file_of, ticket_of
from edgetrain.server.state.current_task import find_spec_by_hash
from edgetrain.server.state.fleet.site_work import changed
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.storage.base import ObjectStore

#: For a job that is younger than this, it is not worth asking Step Functions whether its run was stopped.
FRESH_SECONDS: Final = 2


def get_site_work(rounds: Rounds, sites: SiteStore, request: Request) -> Response:
    """Return the site's job in the run that the parameter `run` names, or else its oldest; 204 if it has none.

    A job is over once the site has answered it, or its run no longer waits. A suspended site gets none.

    Raises:
        RequestRefused: the caller is not a site, or a parameter is wrong.
    """
    site = site_of(request)
    run_id = read_query(request, SiteWorkQuery).run
    now = rounds.now()
    jobs = sites.jobs_of(site) if run_id is None else filter(None, [sites.job(site, run_id)])
    # A site gets its work whatever that requires, and refuses it if it lacks a feature. So its owner learns of it, too.
    features = read_site_features(request.headers)
    # The caller has this field only while the operator has suspended the site.
    if "suspended_at" in request.caller:
        jobs = []
    for job in sorted(jobs, key=lambda job: job.opened_at):
        if job.outcome.result is None and _is_awaited(rounds, job, now):
            visit = SiteVisit(at=now, software=software_of(request.headers))
            # A site that ignores the model's class thresholds would measure other predictions, so it is asked for no
            # metrics.
            lacks_thresholds = job.training is not None and would_count_otherwise(job.training, features)
            sites.change_job(site, job.terms.run_id, partial(_asked, job, visit, lacks_thresholds), job)
            training = None
            if job.training is not None:
                # `last_update` is the site's last update that has counted.
                training = ticket_of(rounds, job.training, site, now, features, job.last_update)
            terms = job.terms.model_copy(update={"wants_metrics": False}) if lacks_thresholds else job.terms
            # `alone` asks the site also to train on only its own data, for comparison. It may include a *local step*,
            # which adapts the run's model to the site. A site without `PERSONAL` would refuse the whole work for it.
            if terms.alone is not None and PERSONAL not in features:
                terms = terms.model_copy(update={"alone": terms.alone.drop_local_step()})
            ticket = SiteTicket(
                terms=terms,
                ticket=job.ticket,
                seconds=job.deadline - now,
                # A site answers with its job's ticket, so that replaces the id that `ticket_of` has derived.
                training=None if training is None else training.model_copy(update={"ticket": job.ticket}),
                # The run's initial model, from which the training for `alone` starts.
                first=None if job.first is None else file_of(rounds.runs, job.first),
            )
            return Response(200, ticket, {"Cache-Control": NO_STORE})
    return Response(204, None, {"Cache-Control": NO_STORE, "Retry-After": str(limits.LIVE_PAUSE_SECONDS)})


def get_site_program(models: ObjectStore, request: Request) -> Response:
    """Return the `task.json` of a task's current program to a site that knows its hash.

    Raises:
        RequestRefused: the caller is not a site, or a parameter is wrong.
    """
    site_of(request)  # raises if the caller is a device
    query = read_query(request, SiteProgramQuery)
    spec = find_spec_by_hash(models, query.task, query.program)
    return Response(204 if spec is None else 200, spec, {"Cache-Control": NO_STORE})


def _is_awaited(rounds: Rounds, job: SiteJob, now: float) -> bool:
    """Return whether the job's time is not over, and its run was not stopped."""
    if now >= job.deadline:
        return False
    if job.task_token is None or now < job.opened_at + FRESH_SECONDS:
        return True
    # A heartbeat for the waiting state of Step Functions returns false if the execution no longer waits.
    return rounds.waiting.beat(job.task_token)


def _asked(job: SiteJob, visit: SiteVisit, lacks_thresholds: bool, stored: SiteJob | None) -> SiteJob:
    """Return the job's row with a record of the site's first request for this work.

    `job` is the row as this request has read it, and `stored` the current one. That is returned unchanged if it has
    newer work, or already records a request, and then needs no write.
    """
    row = stored or job
    if row.ticket != job.ticket or row.outcome.has_asked:
        return row
    return changed(row.model_copy(update={"visit": visit}), has_asked=True, lacks_thresholds=lacks_thresholds)
