"""Create the codes with which devices enrol, and the invitations with which sites join.

A *code* has the form SECRET-FINGERPRINT. The secret admits its holder, and the fingerprint lets that holder recognise
the key of the *publisher*, which signs the deployment's models. A *fleet's* code can be used by several devices. An
*invitation* is a file for a site's owner, with the proposed tasks, and with a code unless the site has joined. The
*mask keeper* is the party in secure aggregation that can decrypt the seeds of the clients' masks, so a site wants to
know whether the operator controls it.
"""

import hashlib
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta

from edgetrain import limits
from edgetrain.common.p256 import public_pem
from edgetrain.contracts import DataIndex, EnrolmentRow, Invitation, InvitedSite, InvitedTask, SiteRow
from edgetrain.contracts.devices import EnrolmentDocument
from edgetrain.errors import NameTaken, UsageError
from edgetrain.federated.fleet.codes import new_code, secret_of
from edgetrain.federated.masking.asking import MaskKeeper
from edgetrain.ids import is_id
from edgetrain.server.state.current_task import find_index, hash_stored_program, read_program
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.name_checks import check_name, check_name_is_free
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.trained_tasks import is_trained
from edgetrain.storage.base import ObjectStore


def enrol(
    devices: DeviceStore, publisher: Publisher, name: str, api: str | None, now: datetime, count: int | None = None
) -> EnrolmentDocument:
    """Create a code with which a device can enrol within an hour. Only the SHA-256 of its secret is stored.

    Args:
        devices: the deployment's devices.
        publisher: the key that the device will trust.
        name: the device's name, or that of a fleet.
        api: the API's URL, for the returned document.
        now: the current time.
        count: for a fleet, how many devices can use the code. Each gets the name, followed by the start of its id.

    Raises:
        UsageError: the name or the count is invalid.
        NameTaken: an enrolled device has this name.
    """
    check_name(name)
    if count is not None:
        _check_fleet(name, count)
    check_name_is_free(devices, name)
    expires_at = now + timedelta(seconds=limits.ENROLMENT_SECONDS)
    code = add_code(devices, publisher, name, expires_at, count=count)
    return EnrolmentDocument(name=name, code=code, api=api, expires_at=expires_at.isoformat(timespec="seconds"))


def add_code(
    devices: DeviceStore,
    publisher: Publisher,
    name: str,
    expires_at: datetime,
    site: InvitedSite | None = None,
    *,
    count: int | None = None,
) -> str:
    """Create and store the code of a device or a `site`, and cancel the earlier codes of that name.

    `count` is the number of devices that can use a fleet's code.
    """
    key = publisher.public_key()
    code = new_code(key)
    row = EnrolmentRow(
        name=name,
        expires_at=expires_at.timestamp(),
        # The device will name the deployment by this in its tokens.
        audience=publisher.key_id,
        publisher_key=public_pem(key),
        site=site,
        count=count,
    )
    devices.codes.add(hashlib.sha256(secret_of(code).encode()).hexdigest(), row)
    return code


@dataclass(frozen=True, kw_only=True)
class Invitations:
    """Invites sites to one deployment. `operator` is the number of its AWS account, and `api` the API's URL.

    `keeper_account` is the AWS account of the mask keeper. It and `keeper` are None if the deployment has none.
    """

    devices: DeviceStore
    sites: SiteStore
    publisher: Publisher
    keeper: MaskKeeper | None
    operator: str
    api: str
    keeper_account: str | None = None

    def invite(
        self,
        name: str,
        account: str | None,
        tasks: Mapping[str, InvitedTask],
        now: datetime,
        epsilon: float | None = None,
    ) -> Invitation:
        """Store a code, and return the invitation with it. The arguments have passed `check_invitation`.

        `account` is the site's AWS account, or None for a site on a server. `epsilon` is the privacy budget for each
        example that the operator proposes to the site.

        A site that has joined gets no code: it accepts with its own key, by declaring the tasks of its policy.
        """
        key = None if self.keeper is None else self.keeper.terms().key
        expires_at = now.replace(microsecond=0) + timedelta(days=limits.INVITATION_DAYS)
        code = None
        if (joined := self.sites.find_joined(name)) is None:
            invited = InvitedSite(account=account, tasks=tuple(tasks))
            code = add_code(self.devices, self.publisher, name, expires_at, invited)
        else:

            def add_tasks(stored: SiteRow | None) -> SiteRow:
                row = stored or joined
                return row.with_tasks(row.tasks, (*row.invited_tasks, *tasks))

            self.sites.change_site(name, add_tasks)
        return Invitation(
            name=name,
            account=account,
            operator=self.operator,
            api=self.api.rstrip("/"),
            code=code,
            expires_at=expires_at,
            tasks=dict(tasks),
            mask_keeper=key,
            keeper_is_operators=None if self.keeper_account is None else self.keeper_account == self.operator,
            epsilon=epsilon,
        )


def check_invitation(sites: SiteStore, name: str, account: str | int | None, tasks: Collection[str]) -> str | None:
    """Check a site's name, its account and the number of its tasks. Return the account's digits.

    Raises:
        UsageError: one of them is invalid.
        NameTaken: a site with this name has joined from another place, or has these tasks already.
    """
    check_name(name)
    number = None if account is None else re.sub(r"[\s-]", "", str(account))  # AWS's console shows 1111-2222-3333
    if number is not None and not re.fullmatch("[0-9]{12}", number):
        raise UsageError(f"the account is {account!r}: expected the 12 digits of the site's AWS account")
    if not 1 <= len(tasks) <= limits.MAX_SITE_TASKS:
        raise UsageError(f"there are {len(tasks)} tasks: expected 1 to {limits.MAX_SITE_TASKS}")
    if (row := sites.find_joined(name)) is None:
        return number
    otherwise = f"For another site, choose another name, or remove this one with `edgetrain sites remove {name}`"
    if row.account != number:
        place = "on a server" if row.account is None else f"in account {row.account}"
        raise NameTaken(f"site {name} has joined already, {place}: invite it there. {otherwise}")
    if all(map(row.is_member_of, tasks)):
        raise NameTaken(f"site {name} has joined already, for {', '.join(row.tasks)}: name a further task. {otherwise}")
    return number


def task_for_sites(data: ObjectStore, models: ObjectStore, task: str) -> InvitedTask:
    """Return a task as an invitation describes it: with its current program, if it has one."""
    if not is_trained(models, task):
        return InvitedTask()
    # A task whose data are all at sites has no index of imported data, so an empty one stands in for it.
    program, spec = read_program(models, find_index(data, task) or DataIndex.without_data(task))
    return InvitedTask(program=hash_stored_program(program, spec), spec=spec)


def _check_fleet(name: str, count: object) -> None:
    """Check a fleet's size, and that its name is still valid with the start of a device's id after it."""
    if not isinstance(count, int) or not 1 <= count <= limits.MAX_DEVICES_PER_CODE:
        raise UsageError(
            f"the count is {count!r}: expected 1 to {limits.MAX_DEVICES_PER_CODE:,} devices. "
            "For more, create codes with other names"
        )
    if not is_id(f"{name}-{'0' * limits.FLEET_NAME_DIGITS}"):
        raise UsageError(f"the name {name} leaves no room for the digits that each device adds: expected a shorter one")
