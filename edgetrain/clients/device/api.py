"""Call the API's routes below `/device`, for a device or for a site's courier.

A device first calls `enrol`, which registers its public key. `DeviceApi` then has a method for each request: those for
running models (`device.py`), for training (`training.py`), and for a site (`clients/site/courier.py`). Requests carry a
short-lived token that the device signs with its private key.

A deployment is upgraded before its clients. If it was not, its refusals say so.

- An *offer* announces an update by its size and SHA-256. The API replies with URLs for the upload, and the offer is
  repeated until the API replies that the update *counts*, which means that it is accepted for the round.
- A *feature* is the name of an ability of this release. The API gives a client only work that it has the features for.
- The *counts* in a report are histograms of a model's inputs and answers, for monitoring. A device sends them in parts.
- The *owner* is the person who runs the device or the site.
"""

import base64
import json
import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from functools import partial
from importlib.util import find_spec
from itertools import chain, repeat
from typing import Final
from urllib.parse import quote, urlencode

from pydantic import AliasPath, ConfigDict, Field, ValidationError

from edgetrain import limits
from edgetrain.clients.device.http import Http
from edgetrain.clients.device.identity import Identity
from edgetrain.clients.device.queue import Sighting
from edgetrain.clients.device.transfers import Transfers
from edgetrain.common.http import Reply
from edgetrain.common.p256 import PrivateKey, public_pem
from edgetrain.contracts import (
    Availability,
    Contract,
    DeviceModel,
    DeviceReport,
    Enrolment,
    EnrolmentRequest,
    EvaluationAnswer,
    Heartbeat,
    Identifier,
    SharedModel,
    SiteAnswer,
    SiteDeclaration,
    SiteTicket,
    Tally,
    TaskSpec,
    Ticket,
    UpdateOffer,
    UpdateReply,
)
from edgetrain.contracts.declines import OfferedTicket
from edgetrain.contracts.sites.declarations import Spending
from edgetrain.contracts.tickets import TicketId
from edgetrain.errors import ApiRefused, ApiUnavailable, DeviceRefused, WorkUnknown
from edgetrain.federated.fleet.purposes import Purpose
from edgetrain.federated.fleet.software import USER_AGENT
from edgetrain.federated.fleet.tokens import new_token
from edgetrain.federated.headers import ByteSource, MemorySource
from edgetrain.federated.protocol.features import (
    CODE,
    FEATURES,
    METRICS,
    OMISSIONS,
    ONNX_RUNTIME,
    PACKAGES,
    SITE_FEATURES,
    SUPPLEMENT,
)
from edgetrain.migrations.protocol.features import FEATURES_HEADER, explain_outdated_deployment

JSON: Final = {"Content-Type": "application/json"}
# The statuses of a request whose token is not accepted.
REFUSED: Final = frozenset({401, 403})
#: A token is replaced this long before it expires.
SPARE_SECONDS: Final = limits.DEVICE_TOKEN_SECONDS / 5
#: If a refused token's time is off by at least this, the API's clock is used from then on. Many devices have no battery
#: for their own clock.
TRUSTED_SECONDS: Final = limits.DEVICE_CLOCK_SECONDS / 2
CONFLICT: Final = 409
#: The API's error code, with the status `CONFLICT`, if the same token has changed something before.
TOKEN_USED: Final = "token_used"  # noqa: S105 - a code


@dataclass(frozen=True)
class Stage:
    """The API's settings for sharing counts during a staged roll-out, which brings a version to ever more devices."""

    #: The shortest time between two parts of counts.
    share_seconds: float
    #: The previous version, if the device should also run it on the same input, so that the two can be compared.
    compared_version: int | None


@dataclass(frozen=True)
class Told:
    """The API's answer to a poll: the version that the device should run, and when it should ask again.

    `model` is None if the version is unchanged, or if there is none yet. In the second case `etag` is empty.
    """

    model: DeviceModel | None
    etag: str
    #: The seconds that the API requests before the next poll; 0 if the device's own interval is long enough.
    seconds: float = 0
    #: Why the device gets no version, in the API's words.
    refusal: str = ""
    #: The seconds between two reports without news, if the API names them.
    report_seconds: float | None = None
    #: Set during a staged roll-out.
    stage: Stage | None = None


@dataclass(frozen=True)
class NextTask:
    """The API's answer to a request for work: a ticket, or the `seconds` until the next request.

    `waits_for` names the condition that the device does not meet, if there is one: power, network or idle.
    """

    ticket: Ticket | None
    seconds: float = 0
    waits_for: str = ""


class _NamedWork(Contract):
    """The fields of a site's ticket that every release has, so that a site can refuse a ticket it cannot read."""

    model_config = ConfigDict(extra="ignore")

    run_id: Identifier = Field(validation_alias=AliasPath("terms", "run_id"))
    ticket: TicketId


class DeviceApi:
    """The API as seen by one device."""

    def __init__(
        self,
        identity: Identity,
        key: PrivateKey,
        http: Http,
        *,
        clock: Callable[[], float] = time.time,
        transfers: Transfers | None = None,
    ) -> None:
        """Prepare the calls, without sending a request.

        Args:
            identity: the device's enrolment, with the API's URL and the device's id.
            key: the private key that signs its tokens.
            http: sends the requests.
            clock: returns the seconds since the epoch.
            transfers: uploads and downloads files over links that may break. By default it uses `http`.
        """
        self.transfers = transfers or Transfers(http)
        self._identity = identity
        self._key = key
        self._http = http
        self._clock = clock
        self._ahead = 0.0  # how far the API's clock is ahead of ours
        self._kept: tuple[str, float] = ("", 0.0)  # the token for reading requests, and the time until which it is used

    def model(self, task: str, etag: str, every: float | None = None, *, may_sleep: bool = False) -> Told:
        """Return the version that the device should run for a task.

        Args:
            task: the task's name.
            etag: the ETag of the previous answer, or an empty string.
            every: the caller's polling interval in seconds, if it also waits for the answer's `seconds`.
            may_sleep: whether that interval is only a default, which the API may extend.

        Raises:
            ApiUnavailable: there is no answer now.
            DeviceRefused: the device is not accepted.
            ApiRefused: a device cannot interpret the answer.
        """
        known = {"If-None-Match": etag} if etag else {}
        paced = _describe_interval(every) | ({"X-May-Sleep": "yes"} if may_sleep else {})
        headers = known | paced | {FEATURES_HEADER: _list_features()}
        reply = self._call("GET", f"/device/models/{quote(task, safe='')}", None, headers)
        # These fields come from headers, and apply whatever the status is.
        told = partial(
            Told,
            seconds=reply.read_seconds("retry-after", 0),
            report_seconds=reply.read_seconds("x-report-seconds", 0) or None,
            stage=_read_stage(reply),
        )
        # 304: the assignment still has this ETag. 404: the device has no version, and the error's message says why.
        if reply.status == 304:
            return told(None, etag)
        if reply.status == 404:
            return told(None, "", refusal=_explain_refusal(reply))
        return told(self._read(DeviceModel, _require_success(reply)), reply.headers.get("etag", ""))

    def report(self, report: DeviceReport) -> None:
        """Report the device's state. Raises as `model` does."""
        headers = JSON | {FEATURES_HEADER: _list_features()}
        _require_success(self._call("POST", "/device/reports", report.model_dump_json().encode(), headers))

    def feedback(self, sighting: Sighting, image: bytes) -> None:
        """Send an image with the model's detections, so that a reviewer can correct them. Raises as `model` does."""
        body = {
            "file": base64.b64encode(image).decode(),
            "task": sighting.task,
            "version": str(sighting.version),
            "objects": sighting.objects,
        }
        _require_success(self._call("POST", "/device/feedback", json.dumps(body).encode(), JSON))

    # --- training

    def next_task(
        self,
        task: str,
        availability: Availability,
        codes: Collection[str] = (),
        *,
        shares_metrics: bool = False,
        every: float | None = None,
        data_changed_at: float | None = None,
        declined: Mapping[OfferedTicket, str] | None = None,
    ) -> NextTask:
        """Ask for training work. Raises as `model` does.

        Args:
            task: the task's name.
            availability: the device's current conditions, by which the API decides whether it gets work.
            codes: the SHA-256 of each Python file that the owner allows to run here.
            shares_metrics: whether the owner allows metrics to be sent.
            every: the device's polling interval in seconds.
            data_changed_at: when the device's files last changed, in seconds since the epoch. A schedule uses it to
                find out whether there are new data.
            declined: the cause of each ticket that the device has refused.
        """
        values = {name: json.dumps(value) for name, value in availability.model_dump(exclude_none=True).items()}
        # The owner's permissions are sent as features too, next to those that this release supports.
        allowed = [*(CODE + code for code in codes), *([METRICS, OMISSIONS, SUPPLEMENT] if shares_metrics else [])]
        query = urlencode({"task": task, **values, "features": _list_features(allowed)})
        headers = _describe_interval(every)
        if data_changed_at is not None:
            headers["X-Data-Changed"] = f"{data_changed_at:.3f}"
        if declined:
            headers["X-Declined"] = ",".join(
                f"{offered.ticket} {offered.deadline} {cause}" for offered, cause in declined.items()
            )
        reply = _require_success(self._call("GET", f"/device/tasks/next?{query}", None, headers))
        # 204 (No Content) means that there is no work now.
        if reply.status != 204:
            return NextTask(self._read(Ticket, reply))
        return NextTask(
            None, reply.read_seconds("retry-after", limits.DEVICE_POLL_SECONDS), reply.headers.get("x-waits-for", "")
        )

    def heartbeat(self, ticket: Ticket, *, has_stopped: bool = False) -> None:
        """Report that training continues, or with `has_stopped` hand the ticket back. Raises as `model` does."""
        body = Heartbeat(ticket=ticket.ticket, has_stopped=has_stopped).model_dump_json().encode()
        _require_success(self._call("POST", f"/device/rounds/{quote(ticket.round_id, safe='')}/heartbeat", body, JSON))

    def offer(self, ticket: Ticket, offer: UpdateOffer, part_bytes: int | None = None) -> UpdateReply:
        """Offer an update: the answer says that it counts, or where to upload it first. Raises as `model` does.

        `part_bytes` is the size of the parts in which the device wants to upload it.
        """
        return self._offer(f"/device/rounds/{quote(ticket.round_id, safe='')}/updates", offer, part_bytes)

    def send_update(self, ticket: Ticket, offer: UpdateOffer, update: bytes) -> None:
        """Offer and upload an update until it counts. The call can be repeated. Raises as `model` does."""
        # The API stores the tally from the first offer, so the offers after each upload leave it out.
        offers = chain([offer], repeat(offer.model_copy(update={"tally": None})))
        self.transfers.upload(lambda size: self.offer(ticket, next(offers), size), MemorySource(update))

    def send_evaluation(self, ticket: Ticket, tally: Tally | None) -> None:
        """Answer a ticket whose work is `evaluate`. `tally` is None if the device cannot measure the model.

        The call can be repeated. Raises as `model` does.
        """
        body = EvaluationAnswer(ticket=ticket.ticket, tally=tally).model_dump_json().encode()
        _require_success(self._call("POST", f"/device/rounds/{quote(ticket.round_id, safe='')}/evaluation", body, JSON))

    # --- sites

    def site_work(self, run_id: str | None) -> SiteTicket | None:
        """Return the site's work in the run `run_id`, or without a run its oldest work. Return None if there is none.

        Raises `WorkUnknown` if this release cannot read the ticket. That error has the ids with which the site can
        refuse the work. It also raises the errors of `model`.
        """
        path = "/device/site/work" + (f"?{urlencode({'run': run_id})}" if run_id else "")
        reply = _require_success(self._call("GET", path, None, {FEATURES_HEADER: ",".join(sorted(SITE_FEATURES))}))
        if reply.status == 204:
            return None
        try:
            return SiteTicket.model_validate_json(reply.body)
        except ValidationError as error:
            named = self._read(_NamedWork, reply)
            field = ".".join(map(str, error.errors()[0]["loc"]))
            message = f"this version of Edgetrain does not understand the ticket's {field}: upgrade the site"
            raise WorkUnknown(message, named.run_id, named.ticket) from error

    def describe_program(self, task: str, program: str) -> TaskSpec | None:
        """Return the spec of a task's current program if its hash is `program`, else None. Raises as `model` does."""
        query = urlencode({"task": task, "program": program})
        reply = _require_success(self._call("GET", f"/device/site/program?{query}", None, {}))
        return None if reply.status == 204 else self._read(TaskSpec, reply)

    def fetch_shared_model(self, run_id: str) -> SharedModel:
        """Return the version that the site has helped to train in a run. Raises as `model` does."""
        reply = self._call("GET", f"/device/site/model?{urlencode({'run': run_id})}", None, {})
        return self._read(SharedModel, _require_success(reply))

    def site_answer(self, answer: SiteAnswer, update: bytes | ByteSource = b"") -> None:
        """End the site's work, with the update that the answer offers.

        The call can be repeated. Raises as `model` does.
        """
        # A small update travels in the answer itself, which saves the upload.
        if isinstance(update, bytes) and 0 < len(update) <= limits.INLINE_UPDATE_BYTES:
            answer = answer.model_copy(update={"update": base64.b64encode(update).decode()})
        offer = partial(self._offer, "/device/site/answers", answer)
        # An answer without an update is only posted. The argument None is the size of the upload's parts.
        if answer.offer is None:
            offer(None)
        else:
            self.transfers.upload(offer, MemorySource(update) if isinstance(update, bytes) else update)

    def site_declare(self, declaration: SiteDeclaration) -> Spending:
        """Tell the operator what the site's policy requires of a run. Raises as `model` does.

        Returns:
            What the site has declared as spent before, if the declaration lacks some of it, and otherwise an empty
                spending.
        """
        reply = self._call("POST", "/device/site/declaration", declaration.model_dump_json().encode(), JSON)
        return Spending() if _require_success(reply).status == 204 else self._read(Spending, reply)

    def site_leave(self) -> None:
        """Leave the federation. Raises as `model` does."""
        _require_success(self._call("POST", "/device/site/leave", b"", {}))

    # --- shared by all requests

    def _offer(self, path: str, message: Contract, part_bytes: int | None) -> UpdateReply:
        """Post an offer or a site's answer, and return the API's reply."""
        headers = JSON | ({} if part_bytes is None else {"X-Part-Bytes": str(part_bytes)})
        return self._read(
            UpdateReply, _require_success(self._call("POST", path, message.model_dump_json().encode(), headers))
        )

    def _read[Body: Contract](self, kind: type[Body], reply: Reply) -> Body:
        """Parse an answer's body as the contract `kind`, or raise `ApiRefused`."""
        try:
            return kind.model_validate_json(reply.body)
        except ValidationError as error:
            raise ApiRefused(f"{self._identity.api} is not an Edgetrain API") from error

    def _call(self, method: str, path: str, body: bytes | None, headers: dict[str, str]) -> Reply:
        """Send a request, and repeat it once if this device's clock was wrong or its token had been used.

        A request may reach the API twice, by accident or because an attacker replays it. The API then refuses the
        second copy's token, which must not stop the device: with a new token it learns the outcome of the first copy.

        Raises `DeviceRefused` if the device itself is rejected. Other error statuses are returned to the caller.
        """
        reply = self._send(method, path, body, headers)
        if (reply.status in REFUSED and self._set_clock(reply)) or _was_used(reply):
            reply = self._send(method, path, body, headers)
        if reply.status in REFUSED and not reply.read_problem()[0]:  # API Gateway's own errors have no code
            raise DeviceRefused(
                f"the API rejects this device ({reply.status}): "
                f"it was revoked, or {self._identity.api} belongs to another deployment"
            )
        return reply

    def _send(self, method: str, path: str, body: bytes | None, headers: dict[str, str]) -> Reply:
        """Send a request once, with a token. Every method but GET counts as a change, and gets a new token."""
        identifying = {"Authorization": f"Bearer {self._token(fresh=method != 'GET')}", "User-Agent": USER_AGENT}
        return self._http.request(method, self._identity.api + path, {**headers, **identifying}, body)

    def _token(self, *, fresh: bool) -> str:
        """Return a signed token.

        The API accepts a token for only one change, so each changing request needs a `fresh` one. Reading requests
        share a token until shortly before it expires.
        """
        now = self._clock() + self._ahead
        if not fresh and now < self._kept[1]:
            return self._kept[0]
        purpose: Purpose = "change" if fresh else "read"
        token = new_token(self._key, self._identity.device, self._identity.audience, now, purpose)
        if not fresh:
            self._kept = token, now + limits.DEVICE_TOKEN_SECONDS - SPARE_SECONDS
        return token

    def _set_clock(self, reply: Reply) -> bool:
        """Adopt the time in an answer's `Date` header, and return whether it did.

        Tokens carry the time, so a wrong clock gets them refused. A difference below `TRUSTED_SECONDS` is ignored.
        """
        try:
            ahead = parsedate_to_datetime(reply.headers.get("date", "")).timestamp() - self._clock()
        except ValueError:
            return False
        if abs(ahead - self._ahead) < TRUSTED_SECONDS:
            return False
        self._ahead = ahead
        self._kept = ("", 0.0)
        return True


def enrol(
    http: Http, api: str, code: str, key: PrivateKey, wake: str | None = None, *, is_site: bool = False
) -> Enrolment:
    """Register the device's public key, and return the API's enrolment of this device.

    `api` is the API's URL, and `code` the enrolment code from the operator. `wake` is the Lambda function through which
    the operator wakes a site. With `is_site`, the message of a refusal has the advice for a site's owner.

    Raises:
        ApiRefused: the code is not valid.
        ApiUnavailable: there is no answer now.
    """
    body = EnrolmentRequest(code=code, public_key=public_pem(key.public_key()), wake=wake).model_dump_json().encode()
    headers = {**JSON, "X-Enrolling": "site"} if is_site else JSON
    reply = _require_success(http.request("POST", f"{api}/device/enrolment", headers, body))
    try:
        return Enrolment.model_validate_json(reply.body)
    except ValidationError as error:
        raise ApiRefused(f"{api} is not an Edgetrain API") from error


def _describe_interval(every: float | None) -> dict[str, str]:
    """Return the header that names a polling interval, if there is one."""
    return {} if every is None else {"X-Poll-Seconds": f"{min(every, limits.DEVICE_MAX_POLL_SECONDS):g}"}


def _list_features(allowed: Collection[str] = ()) -> str:
    """Return a device's features with commas between them, including those that its owner has `allowed`."""
    # This is not cached, because a package may be installed while the device runs.
    absent = {feature for feature, package in PACKAGES.items() if find_spec(package) is None}
    return ",".join(sorted({*FEATURES, ONNX_RUNTIME, *allowed} - absent))


def _require_success(reply: Reply) -> Reply:
    """Return the answer if the request succeeded, otherwise raise its error."""
    if 200 <= reply.status < 300:
        return reply
    reason = _explain_refusal(reply)
    if reply.status == 429 or reply.status >= 500:
        raise ApiUnavailable(f"the API is temporarily unavailable ({reply.status}: {reason})")
    raise ApiRefused(f"the API refused the request ({reply.status}): {reason}", code=reply.read_problem()[0])


def _read_stage(reply: Reply) -> Stage | None:
    """Return the settings of a staged roll-out from an answer's headers, or None if the roll-out is not staged."""
    if reply.headers.get("x-staged") != "yes":
        return None
    compared = reply.headers.get("x-compared-version", "")
    return Stage(reply.read_seconds("x-share-seconds", 0), int(compared) if compared.isdecimal() else None)


def _was_used(reply: Reply) -> bool:
    """Return whether the request's token has changed something before."""
    return reply.status == CONFLICT and reply.read_problem()[0] == TOKEN_USED


def _explain_refusal(reply: Reply) -> str:
    """Return the reason for an error status: the API's message, unless the deployment is behind this client."""
    code, message = reply.read_problem()
    return explain_outdated_deployment(code, reply.headers) or message
