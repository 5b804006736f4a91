"""Keep account of a device's spent privacy, even if it changes from one audit log to another.

Each update is charged in one log: that next to the policy's file, or else that in the device's folder. An owner may
move, replace or delete a policy, and none of this may renew the budget. So `ledger.json`, in the device's folder, names
the log that was charged last, and has a copy of the device's totals. A new log takes these over before its first
charge. If `ledger.json` is lost, the name that `device.json` has kept shows that, and nothing is charged until the
owner confirms what was spent.

A folder may also have an *opening balance* (`migrations/folders/devices.py`), which counts towards the totals.

The *policy* has the owner's limits. The *audit log* records all work, and its last record has the totals (`Spent`).
Their `cost` is the sum of (sensitivity / noise deviation)² over all updates, which converts into the epsilon of
`max_epsilon`. Their `example_steps` are the steps of DP-SGD, for `max_example_epsilon`. Their `sums` have, for each run
whose noise a mask keeper adds, the last round that was charged. Several devices may share a log, so each has a *part*:
its cost and its number of updates.

`Spent.including` and `including_steps` add only what the totals lack of a device's part, so both may be repeated.
`assigning_steps` gives a device the steps that belong to no device yet.
"""

import secrets
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import cached_property, partial
from pathlib import Path
from typing import Final

from pydantic import ValidationError

from edgetrain.clients.device.identity import IDENTITY_FILE, Identity, read_identity, write_identity
from edgetrain.clients.device.terms import Terms
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.shared.ledger import Ledger
from edgetrain.clients.shared.trusted_noise import compute_update_cost, hash_keeper_run
from edgetrain.common.locks import locked
from edgetrain.common.whole_files import replace_file
from edgetrain.contracts import (
    AuditRecord,
    Contract,
    RoundTerms,
    SiteOrder,
    SiteOutput,
    SitePolicy,
    Spent,
    TaskSpec,
)
from edgetrain.contracts.base import optional
from edgetrain.errors import DataInvalid, DeviceLedgerUnusable, UsageError
from edgetrain.federated.privacy.examples import compute_rdp_epsilon
from edgetrain.federated.privacy.gaussian import compute_gaussian_epsilon
from edgetrain.federated.privacy.spending import format_options, settle_spending
from edgetrain.migrations.folders.devices import BALANCE_FILE, OpeningBalance
from edgetrain.storage.folder import DurableFolder

PLACE_FILE = "ledger.json"
LOCK_FILE = "privacy.lock"
REMEDY: Final = "restore it, or remove {} and start again, to confirm what was spent"


class _Awaited(Contract):
    """The budgets whose totals the owner has to confirm, and their delta."""

    of_examples: bool
    of_client: bool
    delta: float


class _Place(Contract):
    """`ledger.json`: where this device was charged last, and how much it has spent.

    `name` is the key of the device's part in `Spent.parts`. `home` is the folder of the log that has all of that part;
    None means the device's own folder. `spent` is the part as of that log's last record, or of the one before it after
    a crash. Without that copy, only the log has the part.
    """

    name: str
    home: str | None
    spent: Spent | None = None
    awaited: _Awaited | None = optional()


def has_spent(folder: Path) -> bool:
    """Return whether the device in this folder was ever charged."""
    return (folder / BALANCE_FILE).exists() or (folder / PLACE_FILE).exists()


class DeviceLedger(Ledger):
    """The ledger of a device with a privacy budget. All tasks of the device share it, whichever logs they write.

    `folder` is the device's own, and `terms` are what its owner allows. The base class calls `_charge` to compute the
    totals after some work, and `_append` to store its record.
    """

    def __init__(self, folder: Path, terms: Terms) -> None:
        super().__init__(DurableFolder(terms.home or folder))
        self._folder = folder
        self._terms = terms
        # `terms.home` is the folder of the policy's file. Without such a file it is None, and every program may run.
        self.checks_programs = terms.home is not None
        self._home = None if terms.home is None else str(terms.home.resolve())
        # The device's key in `Spent.parts`. `_place` replaces it by the stored one, if there is one.
        self._name = secrets.token_hex(8)

    def spent(self) -> Spent:
        """Return this log's totals, plus what the device has spent elsewhere and the log has not taken over yet."""
        return self._add_earlier_spending(self._place(), self.log.spent())

    def require_known(self) -> None:
        """Raise `DeviceLedgerUnusable` if the device has lost its budget file, until `confirm_spending`."""
        place = self._place()
        identity = _read(self._folder / IDENTITY_FILE, Identity)
        if place is None and identity is not None and identity.budget_name is not None:
            policy = self._terms.policy
            awaited = _Awaited(
                of_examples=policy.max_example_epsilon is not None,
                of_client=policy.max_epsilon is not None,
                delta=policy.delta,
            )
            name = identity.budget_name
            place = _Place(name=name, home=self._home, spent=_select_part(self.log.spent(), name), awaited=awaited)
            _write_place(self._folder, place)
        if place is not None and place.awaited is not None:
            raise DeviceLedgerUnusable(
                f"this device has lost {self._folder / PLACE_FILE}, and may have forgotten spent privacy: restore it, "
                f"or confirm the total with `edgetrain device confirm {_propose(place, place.awaited)}`. "
                "That is what its audit log has; give the epsilon that was printed last if it is larger"
            )
        if place is not None and identity is not None and identity.budget_name != place.name:
            write_identity(self._folder, identity.model_copy(update={"budget_name": place.name}))

    def adopt_log(self) -> None:
        """Count the log's steps of DP-SGD as this device's at once, also if it gets no work.

        Without a copy in `ledger.json`, a new log would lose those that belong to no device yet.
        """
        if self.log.spent().example_steps:
            with self._lock():
                self._carry_over(self._terms.policy.sha256)

    def _append(self, record: AuditRecord, charge: Callable[[Spent], Spent]) -> AuditRecord:
        """Charge a record. The log first takes over the balance, so that a crash at any step loses nothing."""
        with self._lock():
            self._carry_over(record.policy)
            stored = super()._append(record, charge)
            self._save_place()
            return stored

    def _lock(self) -> AbstractContextManager[None]:
        """Return the lock that keeps the device's other processes from charging at the same time."""
        (lock := self._folder / LOCK_FILE).touch()
        return locked(lock)

    def _carry_over(self, policy_sha256: str) -> None:
        """Record in this log what it lacks of the device's totals, and make it the device's last one."""
        self.require_known()
        if self.spent() != self.log.spent():
            record = AuditRecord(event="opened", policy=policy_sha256, reason="with what this device has spent before")
            self.log.append(record, partial(self._add_earlier_spending, self._place()))
        self._save_place()

    def _save_place(self) -> None:
        """Write `ledger.json`, with this log as the last one and a copy of the device's totals."""
        # `_carry_over` has called `_place`, so this is the stored name if there is one.
        place = _Place(name=self._name, home=self._home, spent=_select_part(self.log.spent(), self._name))
        if place != self._place():
            _write_place(self._folder, place)
            # This notes the name in `device.json`.
            self.require_known()

    def summary(self) -> str:
        """Return a sentence about what is spent."""
        spent = self.spent()
        policy = self._terms.policy
        amounts = []
        if policy.max_epsilon is not None:
            # A part is a pair: the device's cost, and its number of updates.
            updates = (0 if self._balance is None else len(self._balance.releases)) + spent.parts[self._name][1]
            amounts.append(
                f"epsilon {compute_gaussian_epsilon(spent.cost, policy.delta):.3g} of {policy.max_epsilon:g} at delta "
                f"{policy.delta:g}, in {updates} update{'' if updates == 1 else 's'}"
            )
        if policy.max_example_epsilon is not None:
            epsilon = compute_rdp_epsilon(spent.example_steps, policy.delta)
            amounts.append(f"epsilon {epsilon:.3g} of {policy.max_example_epsilon:g} for each example")
        return f"this device has spent {', and '.join(amounts)}"

    def is_spent_for(self, terms: RoundTerms, spec: TaskSpec) -> bool:
        """Return whether `max_epsilon` has no room left for another update with these terms.

        An update that would exceed the limit on its own does not count: a run with more noise may still fit.
        """
        if self._terms.policy.max_epsilon is None:
            return False
        cost = compute_update_cost(terms, self._terms.rules.mask_keeper, spec.parameters)
        policy = self._terms.policy
        alone, total = (compute_gaussian_epsilon(cost + before, policy.delta) for before in (0, self.spent().cost))
        # `alone` is the epsilon of this update by itself, and `total` that of all spending with it.
        return alone <= (policy.max_epsilon or 0) < total

    def _charge(
        self, policy: SitePolicy, order: SiteOrder, spec: TaskSpec | None, output: SiteOutput | None, spent: Spent
    ) -> Spent:
        # Several devices may share a log. So what the base class adds to its totals is also added to this device's
        # part, and counts as an update if it has a cost.
        charged = super()._charge(policy, order, spec, output, spent)
        cost, updates = spent.parts[self._name]
        part = cost + (charged.cost - spent.cost), updates + (charged.cost > spent.cost)
        return charged.model_copy(update={"parts": {**spent.parts, self._name: part}}).assigning_steps(self._name)

    def _add_earlier_spending(self, place: _Place | None, spent: Spent) -> Spent:
        """Return this log's totals with what is only in the opening balance or in the device's last log."""
        if (balance := self._balance) is not None and balance.releases:
            rounds = [(hash_keeper_run(nonce, run), number) for nonce, run, number in balance.list_keeper_sums()]
            # It is a separate part. `including` adds only what the totals lack of a part, so this may be repeated.
            spent = spent.including(balance.name, balance.compute_part(self._logged), rounds)
        # Without `ledger.json` the device begins with an empty part. It takes the log's steps of DP-SGD that belong to
        # no device.
        if place is None:
            return spent.including(self._name, (0.0, 0), ()).assigning_steps(self._name)
        home = self._folder if place.home is None else Path(place.home)
        # Both copies of the totals count: the last log may be gone, and `ledger.json` may lack its last record.
        copies = []
        if home.is_dir():
            last = spent if place.home == self._home else AuditLog(DurableFolder(home)).spent()
            if place.name in last.parts:
                copies.append(last)
        if place.spent is not None:
            copies.append(place.spent)
        if not copies:
            raise DeviceLedgerUnusable(
                f"the audit log in {home}, in which this device was charged last, is missing: "
                f"{REMEDY.format(self._folder / PLACE_FILE)}"
            )
        for copy in copies:
            spent = spent.including(place.name, copy.parts[place.name], copy.sums.items())
            spent = spent.including_steps(place.name, copy.example_parts.get(place.name, ()))
        return spent.assigning_steps(place.name)

    def _place(self) -> _Place | None:
        """Read `ledger.json` if it exists, and adopt the name that it has for this device."""
        place = _read(self._folder / PLACE_FILE, _Place)
        self._name = self._name if place is None else place.name
        return place

    @cached_property
    def _balance(self) -> OpeningBalance | None:
        """Return the opening balance, if there is one, after checking its checksum."""
        balance = _read(self._folder / BALANCE_FILE, OpeningBalance)
        if balance is not None and not balance.is_intact:
            raise _make_damage_error(self._folder / BALANCE_FILE)
        return balance

    @cached_property
    def _logged(self) -> set[str]:
        """Return the SHA-256 of each update that this log had when the opening balance was first added."""
        return {one.output.update.sha256 for one in self.log.records() if one.output and one.output.update}


def confirm_spending(folder: Path, example_epsilon: float | None, epsilon: float | None) -> None:
    """Replace the totals of a device that has lost its budget file by the owner's. Its log takes them over later.

    Raises:
        UsageError: the device awaits no confirmation, a figure is missing, or `settle_spending` refuses one.
    """
    read_identity(folder)
    place = _read(folder / PLACE_FILE, _Place)
    if place is None or (awaited := place.awaited) is None:
        raise UsageError("this device awaits no confirmation: `edgetrain device train` asks for one if it needs it")
    if (example_epsilon is not None, epsilon is not None) != (awaited.of_examples, awaited.of_client):
        raise UsageError(f"expected all that was ever spent of each budget, at least {_propose(place, awaited)}")
    spent = place.spent or Spent()
    total = settle_spending(
        spent.spending, spent.spending, awaited.delta, example_epsilon=example_epsilon, epsilon=epsilon
    )
    updates = spent.parts[place.name][1]
    spent = spent.including(place.name, (total.cost, updates), ()).including_steps(place.name, total.example_steps)
    with usable(folder):
        _write_place(folder, place.model_copy(update={"spent": spent, "awaited": None}))


def _propose(place: _Place, awaited: _Awaited) -> str:
    return format_options((place.spent or Spent()).spending, **dict(awaited))


def _select_part(spent: Spent, name: str) -> Spent:
    """Return the totals of one device among those of a log."""
    totals = Spent().including(name, spent.parts.get(name, (0.0, 0)), spent.sums.items())
    return totals.including_steps(name, spent.example_parts.get(name, ()))


def _write_place(folder: Path, place: _Place) -> None:
    replace_file(folder / PLACE_FILE, place.model_dump_json().encode())


def _read[Stored: Contract](file: Path, kind: type[Stored]) -> Stored | None:
    try:
        return kind.model_validate_json(file.read_bytes())
    except FileNotFoundError:
        return None
    except ValidationError as error:
        raise _make_damage_error(file) from error


def _make_damage_error(file: Path) -> DeviceLedgerUnusable:
    return DeviceLedgerUnusable(
        f"{file} is damaged, so this device does not know what it has spent: {REMEDY.format('it')}"
    )


@contextmanager
def usable(home: Path) -> Iterator[None]:
    """Turn the errors of the ledger in the folder `home` into `DeviceLedgerUnusable`."""
    try:
        yield
    except OSError as error:
        raise DeviceLedgerUnusable(
            f"the audit log in {home} cannot be read or written ({error.strerror}), so nothing was sent: "
            "expected a writable folder with free space"
        ) from error
    except DataInvalid as error:
        raise DeviceLedgerUnusable(
            f"the audit log in {home} is damaged, so this device does not know what it has spent ({error}): "
            f"{REMEDY.format(f'its folder audit and {PLACE_FILE},')}"
        ) from error
