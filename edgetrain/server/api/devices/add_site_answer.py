"""`POST /device/site/answers`: accept a site's answer to its work in a round.

The state machine gives each site of a round a *job*, a row with a secret ticket. The site answers with its result, and
after training also with an offer of its update. A small update comes inside the answer; for a large one the site gets
an upload URL, and answers again afterwards. The last site's answer ends the round's wait.

The site's courier calls this route, which `routes.py` in this folder declares. An *offer* has the update's size and
SHA-256. Work other than training, such as an evaluation, is answered here too, without an offer.

`rounds` has the tickets, the buckets, the clock, and the executions that wait. `sites` stores the jobs. `devices`
records used tokens, because a site authenticates as a device does.
"""

import base64
import binascii
import hashlib
import hmac
from functools import partial

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import OpenRound, Refusal, SiteAnswer, SiteJob, TicketRow, UpdateOffer, UpdateReply, Upload
from edgetrain.errors import RequestRefused
from edgetrain.server.api.callers import changing, check_not_suspended, site_of
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters, read_body
from edgetrain.server.api.rounds.contributions import Rounds
from edgetrain.server.api.rounds.offered_updates import judge_update, refused, stored_update
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.site_work import changed, end_wait_if_done
from edgetrain.server.state.fleet.sites import SiteStore


def add_site_answer(rounds: Rounds, sites: SiteStore, devices: DeviceStore, request: Request) -> Response:
    """Store the first answer for a ticket, unless its update has yet to be uploaded. A repeat changes nothing.

    Raises:
        RequestRefused: the caller is not a site, the ticket is not that of its latest work in the run, or its update is
            late or invalid. An answer with an invalid update is still stored, so that the round does not wait for the
            site.
    """
    # This route has no query parameters, so the call only refuses any that were sent.
    parameters(request)
    check_not_suspended(request)
    site = site_of(request)
    answer = read_body(request, SiteAnswer, limits.SITE_ANSWER_BYTES)
    body = _decode_inline_update(answer)
    # This uses up the request's token, which is valid for one change.
    changing(devices, request)
    job = _check_ticket(answer, sites.job(site, answer.run_id))
    reply = UpdateReply(counted=False)
    if answer.offer is not None:
        opened = _round_of(job, rounds.now())
        try:
            reply = _count(rounds, opened, site, answer.offer, request, body)
        except RequestRefused:
            # The update does not count, but the site has answered, so the round must not wait for it any longer.
            _end_job(rounds, sites, job, answer)
            raise
    # With an upload URL the job stays open, because the site answers again after its upload.
    if reply.upload is None:
        _end_job(rounds, sites, job, answer)
    return Response(200, reply, {"Cache-Control": NO_STORE})


def _decode_inline_update(answer: SiteAnswer) -> bytes | None:
    """Return the update's bytes, checked against the offer, or None if they are not inside the answer.

    Raises:
        RequestRefused: they are not base64, or do not match the offer.
    """
    if answer.update is None:
        return None
    try:
        body = base64.b64decode(answer.update, validate=True)
    except (binascii.Error, ValueError) as error:
        raise RequestRefused("update is not base64", code="body_invalid") from error
    offer = answer.offer
    if offer is None or len(body) != offer.size or hashlib.sha256(body).hexdigest() != offer.sha256:
        raise RequestRefused("update does not have the size and the SHA-256 in offer", code="body_invalid")
    return body


def _round_of(job: SiteJob, now: float) -> OpenRound:
    """Return the round that waits for the job's update, or refuse an offer that is late or has no round.

    The answer of a late site is not stored. Its job thus stays open, and a resumed run wakes it again.
    """
    if job.terms.work != "train" or job.training is None:
        raise RequestRefused(f"the work {job.terms.work} has no update: expected no offer", code="body_invalid")
    if now >= job.deadline and job.outcome.result is None:
        raise RequestRefused(f"round {job.terms.round} of {job.terms.run_id} is past its deadline", code="update_late")
    return job.training


def _count(
    rounds: Rounds, opened: OpenRound, site: str, offer: UpdateOffer, request: Request, body: bytes | None
) -> UpdateReply:
    """Check an offered update and store its receipt, or return an upload URL if the update is not in S3 yet.

    `body` is the update if it came inside the answer. Devices compete for a round's limited seats, but each site has
    its own ticket row, so no counter of updates is needed here.

    Raises:
        RequestRefused: the update is invalid, or the site has already stored another one.
    """
    stored = stored_update(rounds, opened, site, offer, request, body)
    if isinstance(stored, Upload):
        return UpdateReply(counted=False, upload=stored)
    row = TicketRow(client=site, kind="site", given_at=opened.opened_at)
    verdict = judge_update(rounds, opened, row, offer, stored, body)
    fields = (
        {"state": "REFUSED", "refusal": verdict}
        if isinstance(verdict, Refusal)
        else {"state": "COUNTED", "receipt": verdict}
    )
    # This returns the row that was stored first, so a repeated answer gets the same verdict.
    row = rounds.tickets.add_ticket(
        opened.run_id, opened.round, row_keys.site_ticket(site), row.model_copy(update=fields)
    )
    if row.refusal is not None:
        raise refused(row.refusal)
    return UpdateReply(counted=True)


def _end_job(rounds: Rounds, sites: SiteStore, known: SiteJob, answer: SiteAnswer) -> None:
    """Store the answer's result in the job, and tell the state machine to continue if all sites have ended.

    `known` is the job as this request has read it, which saves reading it again.
    """
    job = sites.change_job(known.outcome.site, answer.run_id, partial(_add_result, answer), known)
    end_wait_if_done(sites, rounds.waiting, job)


def _add_result(answer: SiteAnswer, stored: SiteJob | None) -> SiteJob:
    """Return the stored job with the answer's result. A job that has a result keeps it."""
    # The ticket is checked again, because the site may have got new work since this request read its job.
    job = _check_ticket(answer, stored)
    return job if job.outcome.result is not None else changed(job, result=answer.result)


def _check_ticket(answer: SiteAnswer, job: SiteJob | None) -> SiteJob:
    """Return the job, after checking that it exists and that the answer has its ticket."""
    if job is None or not hmac.compare_digest(job.ticket, answer.ticket):
        raise RequestRefused(
            f"the ticket is not that of the site's latest work in {answer.run_id}", code="ticket_unknown"
        )
    return job
