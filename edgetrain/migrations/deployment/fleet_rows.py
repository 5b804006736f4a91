"""Bring roll-outs, enrolment codes and the rows of monitoring to today's format."""

import json
import re
from collections.abc import Iterator
from datetime import datetime
from functools import partial
from typing import Final

from edgetrain import keys
from edgetrain.aws import row_keys
from edgetrain.common.p256 import is_signed
from edgetrain.contracts import EnrolmentRow, SiteRow
from edgetrain.errors import DataInvalid
from edgetrain.federated.fleet.selection import PLACES
from edgetrain.migrations.deployment.stored_rows import Json, list_tasks, read_pages, rewrite
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.server.state.fleet.codes import NewestCode, compute_created_at
from edgetrain.server.state.fleet.rollouts import list_signed_manifests

#: The sort key under which the size of a task's fleet was stored among its open rounds.
FLEET_SIZE: Final = "#FLEET"
#: How the summary of a judgement of a single device began, before `only_device` named it.
ONE_DEVICE: Final = re.compile(r"Device (\S+) ")


def renew_rollouts(stores: Stores, _position: str | None) -> None:
    """Write out the number and the selection of each roll-out, and the percentage of a stage that was widened."""
    rewrite(stores.rows, row_keys.DYNAMO_ROLLOUTS, _renew_rollout)


def _renew_rollout(rollout: Json) -> None:
    percent = rollout["percent"]
    # Operators have known it by the sequence of its first order.
    rollout.setdefault("ordinal", rollout.get("first_sequence") or json.loads(rollout["order"]["body"])["sequence"])
    if percent < 100:
        # A place begins with the hash by which devices were selected, so the same ones stay selected.
        rollout.setdefault("selection", {"devices": [], "below": PLACES * percent // 100})
    if stages := rollout.get("stages"):
        if stages.get("waits_for"):
            # The next tick stores the true code.
            stages.setdefault("waits_code", "devices")
        # A stage's percentage was raised if none of its devices gave evidence. Stages that it has overtaken go.
        planned = stages["plan"]["percents"]
        if percent > planned[stages["index"]]:
            stages["plan"]["percents"] = [
                *planned[: stages["index"]],
                percent,
                *(one for one in planned if one > percent),
            ]


def name_codes(stores: Stores, position: str | None) -> Iterator[str]:
    """Make the newest code of each name its valid one. Releases before 0.4 did not record which that is."""
    rows = stores.rows
    for digest, code in rows.by_key(row_keys.DYNAMO_ENROLMENTS, EnrolmentRow, after=position or ""):
        created_at = compute_created_at(code)
        # Removing a site did not cancel its invitations.
        site = None if code.site is None else rows.get(row_keys.DYNAMO_SITES, code.name, SiteRow)
        if site is None or site.left_at is None or created_at >= datetime.fromisoformat(site.left_at).timestamp():
            name = row_keys.dynamo_newest_code(code.name, is_site=code.site is not None)
            rows.change(row_keys.DYNAMO_NEWEST_CODES, name, NewestCode, partial(_name_code, digest, created_at))
        yield digest


def _name_code(digest: str, created_at: float, stored: NewestCode | None) -> NewestCode:
    newest = stored or NewestCode()
    return newest.model_copy(update={"digest": digest, "at": created_at}) if created_at > newest.at else newest


def renew_task_rows(stores: Stores, position: str | None) -> Iterator[str]:
    """Name the device of each judgement, so that an erasure finds it. Delete the fleet's size, which is estimated."""
    for task in list_tasks(stores, position):
        stores.rows.delete(row_keys.dynamo_open(task), FLEET_SIZE)
        prefix = keys.models_prefix(task)
        folders = {key.removeprefix(prefix).partition("/")[0] for key in stores.models.keys(prefix)}
        for version in map(int, filter(str.isdigit, folders)):
            rewrite(stores.rows, row_keys.dynamo_drift(task, version), _name_device)
        yield task


def _name_device(point: Json) -> None:
    if not point.get("only_device") and (match := ONE_DEVICE.match(point["summary"])):
        point["only_device"] = match[1]


def sign_for_devices(stores: Stores, position: str | None) -> Iterator[str]:
    """Sign the rolled-out manifests as devices get them: without the names of sites. Only the full ones were signed."""
    for page, last in read_pages(stores.rows, row_keys.DYNAMO_ROLLOUTS, position):
        for order in (json.loads(rollout["order"]["body"]) for rollout in page):
            for version in filter(None, (order["version"], order["previous"])):
                try:
                    _sign_version(stores, order["task"], version)
                except DataInvalid as error:
                    stores.warn(f"Devices do not get version {version} of task {order['task']}: {error}.")
        yield last


def _sign_version(stores: Stores, task: str, version: int) -> None:
    models = stores.models
    key = partial(keys.model_file, task, version)
    # Without its first signature, nothing shows that the stored manifest is the one that was rolled out.
    if not (models.find(key(keys.MANIFEST_FILE)) and models.find(key(keys.SIGNATURE_FILE))):
        return
    stored = models.get(key(keys.MANIFEST_FILE))
    for name, body in list_signed_manifests(stored, models).items():
        if models.find(key(name)) is not None:
            continue
        publisher = stores.get_publisher()
        if not is_signed(publisher.public_key(), models.get(key(keys.SIGNATURE_FILE)), stored):
            raise DataInvalid("it was changed after it was signed, so roll out another version")
        models.put_once(key(name), publisher.sign(body))
