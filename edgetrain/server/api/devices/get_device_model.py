"""`GET /device/models/{task}`: return the version that the task's roll-out assigns to this device.

Devices poll this route. The answer has the roll-out's *order* and the version's manifest, both signed with the
publisher's key, so that a device can check what it downloads. Its headers tell the device when to poll and to report.

A *roll-out* assigns a version to a task's devices, all at once or in *stages* with growing shares of the fleet. Its
`order` is the signed text, and `ordered` is that text parsed. `Pace` counts the polling clients by group, and computes
the pause that keeps their requests below a limit; `MODELS` is this route's group. A device's *counts* are histograms of
its inputs and answers.
"""

import base64
import hashlib
import math
from collections.abc import Callable
from datetime import datetime, timedelta
from functools import partial

from edgetrain import keys, limits
from edgetrain.contracts import DeviceModel, Rollout, Signed
from edgetrain.errors import ObjectNotFound, RequestRefused
from edgetrain.federated.fleet.pace import MODELS
from edgetrain.federated.fleet.rollouts import advise_upgrade, find_lack, version_for
from edgetrain.federated.fleet.sleep import REPORTS_PER_STAGE, compute_stage_report_seconds, is_rollout_recent
from edgetrain.federated.privacy.site_names import anonymize_manifest, choose_signature_file
from edgetrain.migrations.protocol.features import read_features
from edgetrain.models.inference.versions import add_attached_files
from edgetrain.server.api.http import NO_STORE, Request, Response, parameters
from edgetrain.server.api.models.catalogue import Catalogue, checked_task
from edgetrain.server.api.models.get_latest_model import names
from edgetrain.server.api.ports import VersionStore
from edgetrain.server.api.rounds.pacing import Pace, read_poll_seconds
from edgetrain.server.state.fleet.devices import DeviceStore


def get_device_model(
    devices: DeviceStore,
    pace: Pace,
    store: VersionStore,
    now: Callable[[], datetime],
    request: Request,
) -> Response:
    """Return the version with its signed manifest and the URLs of its files; 304 if the caller has this answer already.

    The ETag depends on the roll-out's order and the version, so it changes only if something changes for this device.
    A caller that names its interval in `X-Poll-Seconds` gets `Retry-After` if the fleet is too large for that interval,
    or if it may sleep.

    Raises:
        RequestRefused: no version of the task that it can run was rolled out to this device,
            or the interval is invalid.
    """
    parameters(request)  # refuses any query parameter
    task = checked_task(request.path["task"])
    rollout = devices.rollout(task)
    version = None if rollout is None else version_for(rollout, request.caller["device"])
    pause, reporting = _choose_pace(pace, request, rollout, now().timestamp())
    refusal = partial(RequestRefused, code="not_rolled_out", retry_after=pause, headers=reporting)
    if (lack := find_lack(rollout, request.caller["device"], read_features(request.headers))) is not None:
        # The device cannot run its version. After this status it still sends its report, so the operator learns of
        # that, and the answer to the report tells the device's owner what to do.
        raise refusal(advise_upgrade(version, lack))
    if rollout is None or version is None:
        raise refusal(f"no version of task {task} has been rolled out to this device yet")
    digest = hashlib.sha256(f"{version} {rollout.order.model_dump_json()}".encode()).hexdigest()
    headers = {"ETag": f'"{digest}"', "Cache-Control": NO_STORE, **reporting}
    if pause is not None:
        headers["Retry-After"] = str(pause)
    # `names` tells whether the header lists this ETag.
    if names(request.headers.get("if-none-match", ""), headers["ETag"]):
        return Response(304, None, headers)
    catalogue = Catalogue(store)  # not cached, because a version's number may be used again after a restore
    expires_at = now() + timedelta(seconds=limits.DOWNLOAD_SECONDS)
    reply = DeviceModel(
        version=version,
        order=rollout.order,
        manifest=_signed_manifest(catalogue, store, task, version),
        files={
            entry.name: store.presigned(entry.key, seconds=limits.DOWNLOAD_SECONDS)
            for entry in catalogue.with_attached(task, version).files
        },
        expires_at=expires_at.isoformat(timespec="seconds"),
    )
    return Response(200, reply, headers)


def _choose_pace(
    pace: Pace, request: Request, rollout: Rollout | None, now: float
) -> tuple[int | None, dict[str, str]]:
    """Count the poll, and decide how often the device should ask and report.

    Returns:
        The device's pause in seconds, or None if its own interval is long enough; and the headers about its reports.
    """
    task = request.path["task"]
    poll_seconds = read_poll_seconds(request)
    reporting = {}
    # A roll-out in stages advances by what devices report, so these headers ask for reports and counts in time for each
    # stage. With `X-Compared-Version`, the device also counts the previous version's answers to the same inputs.
    if rollout is not None and rollout.stages is not None and rollout.is_staged:
        seconds = compute_stage_report_seconds(rollout.stages.plan.wait_seconds, pace.count_clients(now))
        reporting = {"X-Staged": "yes", "X-Report-Seconds": str(seconds)}
        # This is the shortest time between two uploads of counts.
        reporting["X-Share-Seconds"] = str(rollout.stages.plan.wait_seconds // REPORTS_PER_STAGE)
        order = rollout.ordered
        is_selected = version_for(rollout, request.caller["device"]) == order.version
        if is_selected and order.previous is not None and rollout.stages.plan.compares_answers:
            reporting["X-Compared-Version"] = str(order.previous)
    # Without a roll-out the task is left out, so that a device cannot count more than once by inventing names.
    client = f"{request.caller['device']}/{'' if rollout is None else task}"
    # A device that names no interval does not follow `Retry-After`. It still adds to the fleet's load.
    if poll_seconds is None:
        pace.count_unpaced(client, now)
        return None, reporting
    # The pause is the longer of two: `least`, which lets a device sleep while no roll-out is recent, and the one that
    # keeps the whole fleet below its rate of requests.
    least = poll_seconds
    if request.headers.get("x-may-sleep") == "yes" and (rollout is None or not is_rollout_recent(rollout, now)):
        least = pace.choose_idle_pause(task, poll_seconds, now)
    # A sleeping device also reports rarely. This replaces any headers about stages.
    if least > poll_seconds:
        reporting = {"X-Report-Seconds": str(limits.IDLE_REPORT_SECONDS)}
    pause = max(least, pace.pause(MODELS, now))
    pace.count(MODELS, client, now, pause=pause, every=poll_seconds)
    return (math.ceil(pause) if pause > poll_seconds else None), reporting


def _signed_manifest(catalogue: Catalogue, store: VersionStore, task: str, version: int) -> Signed:
    """Return the manifest as devices get it, with the signature that the roll-out has stored next to it.

    That manifest lacks the names of sites, and lists the files that were attached after publishing.

    Raises:
        RequestRefused: the version has no signature for that manifest.
    """
    stored = catalogue.manifest_bytes(task, version, cached=False)  # as new as its signature
    public = add_attached_files(anonymize_manifest(stored), store.get)
    try:
        signature = store.get(keys.model_file(task, version, choose_signature_file(stored, public)))
    except ObjectNotFound as error:
        raise RequestRefused(
            f"version {version} of task {task} is not signed for devices: its operator has to roll out a version again",
            code="not_rolled_out",
        ) from error
    return Signed(body=public.decode(), signature=base64.b64encode(signature).decode())
