"""The codes with which devices enrol and sites join, in the state table.

Each code has a row under its SHA-256. Each name has a row (`NewestCode`), which says which of its codes is valid:
only the newest one. So one write cancels all earlier codes. That row is changed by compare-and-swap, so it also decides
between two devices that want the same name at the same time.

`DeviceStore.codes` is the `Codes` of a deployment, and `server/api/devices/enrol_device.py` calls `use`. A code is a
secret that an operator creates for a *name*, and its `digest` is its SHA-256. Its row (`EnrolmentRow`) has `site` if it
is a site's invitation. It has `count` if it is a *fleet's* code, which that many devices may use. Devices and sites
have separate names. All times are seconds since 1970.
"""

from collections.abc import Callable
from typing import Final

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.contracts import Contract, DeviceRow, EnrolmentRow, Identifier
from edgetrain.errors import CodeRefused, NameTaken
from edgetrain.server.state.change_entries import is_recording, note, read_noted
from edgetrain.storage.rows import TableRows

#: The messages of `CodeRefused`.
UNKNOWN: Final = "the code is unknown, already used, or has expired"
CANCELLED: Final = "the code was cancelled, by a newer code for its name, a removal, or the suspension of its fleet"


class NewestCode(Contract):
    """The row of a name: which of its codes is valid, and which device has claimed it."""

    #: The valid code, or None if all are cancelled, and the time of the last change to that.
    digest: str | None = None
    at: float = 0
    #: The device that last enrolled under the name or was renamed to it, and when. Sites have this in their own rows.
    device: Identifier | None = None
    claimed_at: float = 0


class Codes:
    """The codes of devices and sites, by their SHA-256. Each method raises `TransientError` if a retry may succeed."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def add(self, digest: str, row: EnrolmentRow) -> None:
        """Store a code, and cancel all others of its name."""
        self._rows.add(row_keys.DYNAMO_ENROLMENTS, digest, row, expires_at=row.expires_at)
        self._note_cancelled(row.name, compute_created_at(row), is_site=row.site is not None)
        self._change(row.name, row.site is not None, lambda newest: _replaced(newest, digest, compute_created_at(row)))

    def cancel(self, name: str, now: float, *, is_site: bool) -> None:
        """Cancel all codes of a name."""
        self._note_cancelled(name, now, is_site=is_site)
        self._change(name, is_site, lambda newest: _replaced(newest, None, now))

    def _note_cancelled(self, name: str, now: float, *, is_site: bool) -> None:
        """Add a device's or a fleet's code to the record of changes, unless it is expired or claimed."""
        if is_site or not is_recording():
            return
        newest = self._read_newest(name, is_site=False)
        is_unclaimed = newest.digest is not None and newest.claimed_at < newest.at
        if is_unclaimed and now < newest.at + limits.ENROLMENT_SECONDS:
            note(cancelled_codes=(*read_noted().cancelled_codes, name))

    def has_unused(self, name: str, now: float, *, is_site: bool) -> bool:
        """Return whether a device or site could enrol under this name. This reads all codes."""
        newest = self._read_newest(name, is_site=is_site)
        return any(
            (row.name, row.site is not None, row.device) == (name, is_site, None)
            and now < row.expires_at
            and digest == newest.digest
            for digest, row in self._rows.by_key(row_keys.DYNAMO_ENROLMENTS, EnrolmentRow)
        )

    def use(self, digest: str, device: str, now: float, check: Callable[[EnrolmentRow], None]) -> EnrolmentRow:
        """Use a code to enrol a device, and return the code's row. The same device may repeat the call.

        Args:
            digest: the SHA-256 of the code's secret.
            device: the device's id.
            now: the time in seconds since 1970.
            check: gets the code's row, and may raise to leave a valid code unused.

        Raises:
            CodeRefused: the code is unknown, expired, cancelled, or used up by other devices;
                or another device has its name.
        """

        # `change` writes the result only if the code's row is still the same, and otherwise calls this again.
        def used(row: EnrolmentRow | None) -> EnrolmentRow:
            if row is None or row.expires_at <= now:
                raise CodeRefused(UNKNOWN)
            # `device` is the one that has used the code up. A fleet's code has a `count`, and lists its users in
            # `members`.
            if row.device not in {None, device} and device not in (row.members or ()):
                raise CodeRefused(UNKNOWN)
            check(row)
            if row.count is not None:
                return self._add_member(digest, row, device)
            # The name is claimed before the code's row is written. A repetition by the same device does no harm.
            self._change(row.name, row.site is not None, lambda newest: self._claimed(newest, digest, row, device, now))
            return row.model_copy(update={"device": device})

        return self._rows.change(row_keys.DYNAMO_ENROLMENTS, digest, EnrolmentRow, used)

    def is_cancelled(self, digest: str, row: EnrolmentRow) -> bool:
        """Return whether a code is no longer the valid one of its name."""
        return digest != self._read_newest(row.name, is_site=row.site is not None).digest

    def claim_name(self, name: str, device: str, now: float) -> None:
        """Reserve a name for a device that is being renamed. If two want it at once, only one gets it.

        Raises:
            NameTaken: another device has it, or is about to get it.
        """

        def claimed(newest: NewestCode) -> NewestCode:
            if (obstacle := self._describe_holder(newest, name, device, now)) is not None:
                raise NameTaken(obstacle)
            return newest.model_copy(update={"device": device, "claimed_at": now})

        # False selects the row of a device's name, and not of a site's.
        self._change(name, False, claimed)

    def release_name(self, name: str, device: str) -> None:
        """Free the name that a device had before it was renamed."""
        # The first check saves a write. The second repeats it within the compare-and-swap.
        if self._read_newest(name, is_site=False).device == device:
            self._change(
                name,
                False,
                lambda newest: newest.model_copy(update={"device": None}) if newest.device == device else newest,
            )

    def _add_member(self, digest: str, row: EnrolmentRow, device: str) -> EnrolmentRow:
        """Return the row of a fleet's code after a device has used it."""
        if self.is_cancelled(digest, row):
            raise CodeRefused(CANCELLED)
        members = row.members or ()
        if device in members:
            return row
        is_last = len(members) + 1 == row.count
        return row.model_copy(update={"members": (*members, device), "device": device if is_last else None})

    def _read_newest(self, name: str, *, is_site: bool) -> NewestCode:
        """Return a name's row, or an empty one if it has none."""
        sort = row_keys.dynamo_newest_code(name, is_site=is_site)
        return self._rows.get(row_keys.DYNAMO_NEWEST_CODES, sort, NewestCode) or NewestCode()

    def _claimed(self, newest: NewestCode, digest: str, row: EnrolmentRow, device: str, now: float) -> NewestCode:
        """Return a name's row after a device has used one of its codes, or raise `CodeRefused`."""
        if digest != newest.digest:
            raise CodeRefused(CANCELLED)
        if row.site is not None:
            return newest
        if (obstacle := self._describe_holder(newest, row.name, device, now)) is not None:
            raise CodeRefused(obstacle)
        return newest.model_copy(update={"device": device, "claimed_at": now})

    def _describe_holder(self, newest: NewestCode, name: str, device: str, now: float) -> str | None:
        """Return why `device` cannot have a name, or None if it can.

        Another device's claim holds while that device has the name and is not revoked, or while its request may still
        be running.
        """
        if newest.device is None or newest.device == device:
            return None
        other = self._rows.get(row_keys.DYNAMO_DEVICES, newest.device, DeviceRow)
        if other is not None and other.revoked_at is not None:
            return None
        if other is not None and other.name == name:
            return f"another device has enrolled as {name}"
        # The other request may still be about to write its device's row. After the function's time-out it cannot.
        if now <= newest.claimed_at + limits.API_FUNCTION_SECONDS:
            return f"another device is enrolling as {name}: try again in a minute"
        return None

    def _change(self, name: str, is_site: bool, change: Callable[[NewestCode], NewestCode]) -> None:
        """Change a name's row by compare-and-swap. `change` may be called more than once, and may raise."""
        sort = row_keys.dynamo_newest_code(name, is_site=is_site)
        self._rows.change(row_keys.DYNAMO_NEWEST_CODES, sort, NewestCode, lambda stored: change(stored or NewestCode()))


def compute_created_at(row: EnrolmentRow) -> float:
    """Return when a code was created, in seconds since 1970: its expiry less the fixed lifetime of its kind."""
    return row.expires_at - (limits.ENROLMENT_SECONDS if row.site is None else limits.INVITATION_DAYS * 86_400)


def _replaced(newest: NewestCode, digest: str | None, at: float) -> NewestCode:
    """Return a name's row with `digest` as its only valid code. None cancels all codes.

    Its time never decreases, so that a slow clock revives no code.
    """
    return newest.model_copy(update={"digest": digest, "at": max(at, newest.at)})
