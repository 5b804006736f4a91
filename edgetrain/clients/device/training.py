"""Take part in one round as a device.

`Participant` (in `joining.py`) gets a ticket from the API, and gives it to `Trainer.take_part`, which does this:

1. It checks the ticket against what the device can do and what its owner allows.
2. It downloads the program and the global model, and reads the examples.
3. It measures and trains the model, with the same code as a site (`clients/shared/turn.py`).
4. It stores the result, charges it to the privacy ledger if there is one, and only then sends it.

Meanwhile, heartbeats tell the API that the device is still working.

A ticket's work is to train, or in an *evaluation* only to measure a model. The *owner* runs the device, and may
restrict its work by a *policy*, from a policy's file or from options. The *ledger* is the owner's audit log, and counts
the spent privacy if there is a budget. A *tally* has the counts and sums from the device's test set. *Masked* numbers
can be read only as a sum over many devices (secure aggregation). The shared code takes work in the form that a site
gets, as `SiteTerms` and a `SiteOrder`, so a ticket is converted into these.

The class `Trainer` is this module's. A task's *trainer*, in lower case, is a user's own training code, which may read
and count the data itself. A *learner*, such as boosted trees, learns from sums over the examples.
"""

import hashlib
import math
import secrets
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Literal

from edgetrain import limits
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.files import KeptFiles
from edgetrain.clients.device.heartbeats import Heartbeats
from edgetrain.clients.device.ledger import DeviceLedger, usable
from edgetrain.clients.device.personal_store import PersonalStore
from edgetrain.clients.device.running import Pauses
from edgetrain.clients.device.terms import Terms
from edgetrain.clients.device.trained_examples import mark_round, open_sides, parse_time
from edgetrain.clients.shared import layout, rules
from edgetrain.clients.shared.handing_over import (
    describe_work,
    find_output,
    hash_program,
    make_model_order,
    make_order,
    write_output,
)
from edgetrain.clients.shared.ledger import Ledger
from edgetrain.clients.shared.results import bind_to_data, bind_to_policy
from edgetrain.clients.shared.turn import Turns
from edgetrain.common.cores import usable_cores
from edgetrain.contracts import (
    AuditedWork,
    AuditRecord,
    ModelOrder,
    SiteOrder,
    SiteOutput,
    SiteTerms,
    StoredFile,
    TaskFile,
    TaskSpec,
    Ticket,
    UpdateOffer,
)
from edgetrain.contracts.declines import DECLINE_CAUSES, OTHER_CAUSE
from edgetrain.contracts.personal_choice import find_personal_obstacle
from edgetrain.errors import (
    ApiRefused,
    ApiUnavailable,
    DataInvalid,
    DeviceRefused,
    ProgramInvalid,
    StrategyInvalid,
    TicketDeclined,
    UpdateLate,
    UpdateRefused,
    WorkRefused,
)
from edgetrain.federated import weights
from edgetrain.federated.protocol.features import find_reason_to_decline
from edgetrain.models.delivery import Delivery, undelivered
from edgetrain.models.runtime.programs import Load
from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
from edgetrain.models.runtime.updates import Tensors
from edgetrain.storage.folder import DurableFolder

#: Pause before the first retry while the network is down; it doubles.
RETRY_SECONDS: Final = 1.0
#: The longest pause, in seconds, between retries of an upload: a round is waiting for it.
MAX_PAUSE: Final = 60
#: The API's code for an update that arrives after its round has ended.
LATE: Final = "update_late"
PLAIN_SUMS: Final = (
    "this run's sums are not masked, so its operator can read single examples from them: "
    "--mask-keeper, or mask_keeper in a policy, refuses such runs"
)
PLAIN_TALLY: Final = (
    "this run's counts about the model's answers are not masked, so its operator reads those of this device: "
    "--no-metrics sends none"
)


@dataclass
class Contribution:
    """The outcome of a round on this device. `reason` is empty if the update counts."""

    run_id: str
    round: int
    state: Literal["counted", "late", "refused"] = "counted"
    reason: str = ""
    #: The numbers of examples that it has trained on, and of test examples whose metrics it has sent.
    num_examples: int = 0
    tested: int = 0
    loss: float | None = None
    #: Uploaded bytes.
    sent: int = 0
    seconds: float = 0.0
    #: Sentences for the device's owner, and whether its privacy limit is reached.
    notes: list[str] = field(default_factory=list)
    is_last: bool = False
    #: Whether the work was to measure a run's last model, and whether such work follows.
    is_evaluation: bool = False
    awaits_evaluation: bool = False
    #: The device reports this code to the operator if it refuses the round.
    cause: str = OTHER_CAUSE


class Trainer:
    """Does the work of tickets, within the owner's terms.

    With a policy's file or a privacy limit, nothing is sent before the audit log has it. A result stays on the disk
    until the API has answered, so that a restarted device sends the same bytes, unless its policy or its data have
    changed.
    """

    def __init__(
        self,
        api: DeviceApi,
        data: DataFolder,
        terms: Terms,
        load: Load,
        *,
        folder: Path,
        cores: int | None = None,
        clock: Callable[[], float] = time.monotonic,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        """Open the task's training folder, and the ledger if the terms need one.

        Args:
            api: the device's client of the API.
            data: the examples.
            terms: what the owner allows.
            load: loads a training program from its bytes.
            folder: the device's folder.
            cores: the most cores that training may use.
            clock: returns seconds, and must be monotonic.
            sleep: waits between retries.
        """
        self._api = api
        self._data = data
        self.terms = terms
        self._clock = clock
        self._sleep = sleep
        self._cores = cores
        #: The last run of whose unmasked sums the owner was told.
        self._warned_of = ""
        self._folder = folder / "training" / terms.task
        # The folder of the audit log. `terms.home` is that of the policy's file, and None if there is no such file.
        self._home = terms.home or folder
        self._store = DurableFolder(self._folder)
        self._files = KeptFiles(self._folder / "files", api.transfers.download)
        # A personal model is one that the device has adapted to its own data. This only asks whether the device uses
        # such models, so the store's messages are dropped.
        self._personal = PersonalStore(folder / "tasks" / terms.task, lambda _: None)
        self._sides = open_sides(self._folder)
        #: The files of the current ticket, by their SHA-256.
        self._named: dict[str, TaskFile] = {}
        # The shared code asks for files by their hash: `delivery` for those that a trainer names, and the first
        # function of `Turns` for the others. Both are served from the current ticket's files.
        delivery = Delivery(
            lambda sha256: self._files.pieces(self._named.get(sha256) or undelivered(sha256)),
            self._folder / layout.RUNNING,
        )
        self._turns = Turns(
            self._store,
            lambda file: self._files.read(self._named[file.sha256]),
            load,
            lambda _: delivery,
            # A device's tally for a detector also has the counts of its baseline, which the service expects.
            constant_box=True,
        )
        has_budget = terms.policy.max_epsilon is not None or terms.policy.max_example_epsilon is not None
        self._budgets = DeviceLedger(folder, terms) if has_budget else None
        # With a policy's file, all work is recorded even if there is no budget.
        self._ledger = self._budgets or (None if terms.home is None else Ledger(DurableFolder(terms.home)))
        if self._budgets is not None:
            with usable(self._home):
                self._budgets.require_known()
        if self._budgets is not None and terms.policy.max_example_epsilon is not None:
            with usable(self._home):
                self._budgets.adopt_log()

    def describe_spending(self) -> str | None:
        """Return a sentence about the spent privacy, if there is a limit.

        Raises `DeviceLedgerUnusable` if the ledger is damaged.
        """
        with usable(self._home):
            return None if self._budgets is None else self._budgets.summary()

    def take_part(self, ticket: Ticket) -> Contribution:
        """Do a ticket's work. A long network failure, or a round that ended early, is not an error.

        Failed work is handed back.

        Raises:
            DataFileInvalid: the folder's examples belong to another task.
            DeviceRefused: the API no longer accepts this device.
            DeviceLedgerUnusable: the ledger is damaged, or cannot be written.
            ThreadDied: the thread of the heartbeats has died.
        """
        try:
            done = self._take_part(ticket)
        except BaseException:  # also an interruption
            self.hand_back(ticket)
            raise
        # For a refused evaluation, `_take_part` has already sent an answer without a tally.
        if done.state == "refused" and not done.is_evaluation:
            self.hand_back(ticket)
        return done

    def hand_back(self, ticket: Ticket) -> None:
        """Tell the API that another device may have this ticket's place in the round.

        If the request fails, the API soon concludes the same from the missing heartbeats.
        """
        with suppress(ApiUnavailable, ApiRefused, DeviceRefused):
            self._api.heartbeat(ticket, has_stopped=True)

    def _take_part(self, ticket: Ticket) -> Contribution:
        """Do a ticket's work, and turn the expected errors into the state and reason of its outcome."""
        done = Contribution(ticket.run_id, ticket.round, is_evaluation=ticket.is_evaluation)
        terms = self._convert_ticket(ticket)
        # The description for the audit log. The random id tells this attempt from others with the same ticket.
        about = describe_work(secrets.token_hex(16), terms, ticket, None)
        try:
            self._check(ticket, terms)
            with (
                Heartbeats(lambda: self._api.heartbeat(ticket), ticket.heartbeat_seconds) as beats,
                # This holds a file lock, by which other threads and processes see that a round is running.
                mark_round(self._folder),
                libraries_limited_to(usable_cores(self._cores, self.terms.policy.cores)),
            ):
                self._work(ticket, terms, about, beats, done)
        except ApiRefused as error:
            done.state = "late" if error.code == LATE else "refused"
            done.reason = str(error)
        except (ApiUnavailable, UpdateLate) as error:
            done.state = "late"
            done.reason = str(error)
        except (TicketDeclined, UpdateRefused, ProgramInvalid, DataInvalid, StrategyInvalid) as error:
            done.state = "refused"
            done.reason = str(error)
        except WorkRefused as refusal:
            done.state = "refused"
            done.reason = self.terms.explain_refusal(refusal)
            if refusal.code in DECLINE_CAUSES:
                done.cause = refusal.code
            if self._ledger is not None:
                with usable(self._home):
                    self._ledger.refuse(self.terms.policy, about, done.reason, None)
        except OSError as error:
            done.state = "refused"
            remedy = "the device needs its files, and a writable folder with free space"
            done.reason = (
                f"{error.filename or self._folder} cannot be used ({error.strerror}), so nothing was sent: {remedy}"
            )
        # An answer without a tally lets the run continue without this device.
        if done.is_evaluation and done.state == "refused":
            with suppress(ApiUnavailable, ApiRefused):  # if this fails, the run waits until its deadline
                self._api.send_evaluation(ticket, None)
        # A late result is kept: the network may have failed, and the same ticket may come again.
        if done.state != "late":
            self._store.forget(layout.OUTBOX)
        if spending := self.describe_spending():
            done.notes.append(spending)
        return done

    def _convert_ticket(self, ticket: Ticket) -> SiteTerms:
        """Return a ticket's work as a site would get it, without the request for metrics if the owner shares none."""
        asked = ticket.measuring if self.terms.shares_metrics else None
        # Iterating over a pydantic model gives the names and values of its fields.
        terms = {name: value for name, value in asked or () if name in SiteTerms.model_fields}
        work = "evaluate" if ticket.is_evaluation else "train"
        return SiteTerms.model_validate(
            terms | {"work": work, "task": ticket.task, "run_id": ticket.run_id, "round": ticket.round, "sites": ()}
        )

    def _check(self, ticket: Ticket, terms: SiteTerms) -> None:
        """Check a ticket before anything is downloaded.

        Raises:
            TicketDeclined: it requires something that this device lacks.
            WorkRefused: it lacks something that the owner requires.
        """
        if (lack := find_reason_to_decline(ticket.requires)) is not None:
            raise TicketDeclined(lack)
        if self.terms.home is None:
            # Without a policy's file, no program needs approval, and there are no control files that could pause the
            # work.
            rules.check_work(self.terms.policy, terms, ticket, None, ())
        else:
            control = set(DurableFolder(self.terms.home).keys(layout.CONTROL))
            rules.check_work(self.terms.policy, terms, ticket, hash_program(ticket), control)
        rules.check_strategy_file(ticket, None if ticket.strategy is None else ticket.strategy.sha256)

    def _work(
        self, ticket: Ticket, terms: SiteTerms, about: AuditedWork, beats: Heartbeats, done: Contribution
    ) -> None:
        """Make the ticket's result unless it is stored, charge it, and send it.

        In order, it chooses the owner's rules for this work, downloads the files, reads the examples with a test set if
        one is needed, gets the result through `_release_result`, and sends it. `done` is filled in along the way.

        `terms` is the work as a site would get it, whereas `self.terms` is what the owner allows. `about` describes
        the work for the audit log.
        """
        began = self._clock()
        model = make_model_order(ticket, _by_hash)
        # A learner's update consists of sums over the examples. It counts as masked only if those sums are, and also
        # the metrics, if any are wanted.
        is_masked = terms.masks is not None
        if ticket.learner is not None and not ticket.is_evaluation:
            is_masked = ticket.masks is not None and (is_masked or not terms.wants_metrics)
            if ticket.masks is None:
                self._warn_once(done, PLAIN_SUMS)
        until = began + ticket.seconds
        allowed = self.terms.make_rules(is_masked=is_masked)
        # The files' URLs expire after this time; a later request with the same ticket returns new ones.
        spec, base = self._retry_until(
            min(until, began + limits.DOWNLOAD_SECONDS), lambda: self._download(ticket, model)
        )
        asked = ticket.measuring if self.terms.shares_metrics else None
        self._data.refresh()  # the download may have taken long
        # This refuses a trainer that makes its own batches, if the policy has rules about their order or number.
        rules.check_own_order(allowed, spec)
        # The smallest test set that is worth holding out, or None if none is needed. `min_group` is the fewest examples
        # about which the owner shares a figure. `find_personal_obstacle` returns why the task cannot have personal
        # models, or None.
        least_tests = None if asked is None else max(asked.least_examples, allowed.min_group)
        if least_tests is None and self._personal.is_in_use and find_personal_obstacle(spec) is None:
            least_tests = 0  # the test set chooses the personal model, so it is held out without metrics, too
        divided = self._data.divide(
            spec,
            self._sides,
            least_tests,
            is_private=rules.protects_examples(self.terms.policy, ticket),
            trainer=(self._turns.program_of(model), ticket.client) if spec.reads_own_data else None,
        )
        examples = divided.examples
        if asked is not None and allowed.test_recent is not None:
            examples = examples.keep_recent_tests(allowed.test_recent, allowed.min_group)
        # `test_group` counts the test examples, or their persons if any are known. If the trainer counts its
        # own data, their number is known only afterwards, so any test set is worth a try.
        can_measure = asked is not None and examples.test_group >= (1 if spec.counts_own_data else allowed.min_group)
        # What the record leaves of a drawn test set may be less than the run accepts.
        can_measure &= divided.is_as_drawn or examples.test_group >= (least_tests or 0)
        if ticket.is_evaluation and not can_measure:
            raise TicketDeclined("this device has no test set whose metrics it shares")
        terms = terms.model_copy(update={"wants_metrics": terms.wants_metrics and can_measure})
        order = make_order(ticket.ticket, ticket.client, terms, model, until)
        # The name of the stored result then changes with the policy and the files, so an outdated one is never reused.
        order = bind_to_data(bind_to_policy(order, self.terms.policy), self._data.sha256)

        def take_turn() -> tuple[SiteOutput, bytes]:
            # The owner sees this number if the turn fails. Otherwise the turn's own count replaces it.
            if ticket.is_evaluation or spec.counts_own_data:
                done.num_examples = 0
            else:
                done.num_examples = min(len(examples.x), ticket.max_examples)
            if not ticket.is_evaluation:
                # The time at which the ticket was received.
                divided.record_training(parse_time(ticket.deadline) - ticket.seconds)
            output, update, state, done.num_examples, done.tested = self._turns.take(
                order,
                model,
                base,
                examples,
                allowed,
                # A failure would reveal something about the data, so with a budget it gives an update of only noise.
                hides_failures=self.terms.policy.max_epsilon is not None,
                deadline=until,
                # Once the heartbeats have stopped, the deadline counts as passed, which ends the training.
                clock=lambda: math.inf if beats.have_stopped else self._clock(),
                note=done.notes.append,
                has_budget=self._budgets is not None,
            )
            # If clients keep some of the weights to themselves, the model with these is saved for the owner.
            state_files = self._turns.state_of(order, model)
            if (personal := state_files.own_model(spec, base, state)) is not None:
                file = self._folder / state_files.save(personal)
                if ticket.last_update is None:  # the path is the same in later rounds
                    done.notes.append(f"this device's own model is {file}")
            return output, update

        try:
            output, update = self._release_result(order, spec, about, take_turn, done)
        except UpdateLate as error:
            # If a refused heartbeat has ended the training, that refusal is the real reason.
            raise beats.refused or error from None
        finally:
            with usable(self._home):
                done.is_last = self._budgets is not None and self._budgets.is_spent_for(ticket, spec)
        # `take_turn` has not run if the result was stored, so the number of tested examples is derived from the result.
        # For a trainer that counts its own data, only a missing tally shows that it could not measure.
        if not spec.counts_own_data:
            done.tested = 0 if output.result.tally is None else len(examples.test_x)
        elif terms.wants_metrics and output.result.tally is None:
            can_measure = False
            done.tested = 0
        if output.result.tally is not None and terms.masks is None:
            self._warn_once(done, PLAIN_TALLY)
        done.awaits_evaluation = can_measure and asked is not None and asked.is_last_round and not ticket.is_evaluation
        done.seconds = self._clock() - began
        self._retry_until(until, lambda: self._send(ticket, output, update, can_measure, done))

    def _warn_once(self, done: Contribution, warning: str) -> None:
        """Tell the owner what leaves without masks, once for each run."""
        if self._warned_of != done.run_id:
            self._warned_of = done.run_id
            done.notes.append(warning)

    def _release_result(
        self,
        order: SiteOrder,
        spec: TaskSpec,
        about: AuditedWork,
        make: Callable[[], tuple[SiteOutput, bytes]],
        done: Contribution,
    ) -> tuple[SiteOutput, bytes]:
        """Return an order's result, the stored one or else a new one, after the ledger has recorded it.

        With a policy's file, the ledger also records and charges work that ends without one.
        """
        result = self._recover_result(order)
        policy = self.terms.policy
        if self._ledger is not None:
            with usable(self._home):
                # This only checks that the budgets have room, before any work is done. `release` below charges them.
                self._ledger.admit(policy, order, spec, self._store)
        try:
            if result is None:
                result = make()
                with suppress(OSError):  # if the disk is full, a restarted device trains again
                    write_output(self._store, order.result, *result)
            else:
                done.notes.append("this ticket's result was made before, and was offered again without training")
            self._data.check_current()
            if self._ledger is not None:
                with usable(self._home):
                    self._ledger.release(policy, order, spec, about, result[0])
        except (WorkRefused, UpdateRefused, StrategyInvalid, DataInvalid) as error:
            if self._ledger is None or self.terms.home is None:
                raise
            refusal = self.terms.explain_refusal(error) if isinstance(error, WorkRefused) else None
            reason = refusal or "failed: the training has ended without an update"
            record = AuditRecord(event="refused", policy=policy.sha256, about=about, reason=reason)
            with usable(self._home):
                # A failure may depend on the data, so it is charged, as is a result that is held back. A refusal by the
                # rules before there is a result does not count as begun.
                has_begun = refusal is None or result is not None
                self._ledger.withhold(policy, order, spec, record, has_begun=has_begun, result=result and result[0])
            if refusal is None:
                raise
            raise TicketDeclined(refusal) from error
        return result

    def _download(self, ticket: Ticket, model: ModelOrder) -> tuple[TaskSpec, Tensors]:
        """Get a ticket's files, and return the description of its program and its global model."""
        files = [file for file in (ticket.program, ticket.spec, ticket.weights, ticket.strategy) if file is not None]
        files += ticket.files
        self._named = {file.sha256: file for file in files}
        # This deletes the cached files that the ticket does not name. The others are downloaded when they are first
        # read.
        self._files.sweep(files)
        spec = self._turns.program_of(model).spec
        base = weights.decode_as_views(self._files.read(ticket.weights))
        if ticket.strategy is not None:
            # Only to cache it now, while a failed download is still retried.
            self._files.read(ticket.strategy)
        return spec, base

    def _recover_result(self, order: SiteOrder) -> tuple[SiteOutput, bytes] | None:
        """Return an order's result if it is intact. Otherwise remove all earlier results."""
        with suppress(DataInvalid):
            stored = find_output(self._store, order.result)
            sent = None if stored is None else stored[0].update
            if stored is not None and (sent is None or sent.sha256 == hashlib.sha256(stored[1]).hexdigest()):
                return stored
        self._store.forget(layout.OUTBOX)
        return None

    def _send(self, ticket: Ticket, output: SiteOutput, update: bytes, can_measure: bool, done: Contribution) -> None:
        """Send a result. After a lost answer all steps are repeated: the API knows which are done."""
        # The result of an evaluation has only a tally.
        if output.update is None:
            self._api.send_evaluation(ticket, output.result.tally)
            return
        # No noise covers the duration, so it is sent neither in a private run nor under a policy's file.
        is_timed = self.terms.home is None and not ticket.privacy and not ticket.settings.example_privacy
        done.loss = output.update.loss
        offer = UpdateOffer(
            ticket=ticket.ticket,
            num_examples=output.update.examples,
            size=output.update.size,
            sha256=output.update.sha256,
            loss=done.loss,
            train_metrics=output.update.train_metrics,
            seconds=round(done.seconds, 3) if is_timed else None,
            can_measure=can_measure,
            tally=output.result.tally,
        )
        before = self._api.transfers.uploaded_bytes
        try:
            self._api.send_update(ticket, offer, update)
        finally:
            done.sent += self._api.transfers.uploaded_bytes - before

    def _retry_until[Result](self, until: float, ask: Callable[[], Result]) -> Result:
        """Return the result of `ask`; retry while the network is down, and one last time at the end."""
        pauses = Pauses(RETRY_SECONDS, MAX_PAUSE)
        while True:
            try:
                return ask()
            except ApiUnavailable:
                left = until - self._clock()
                if left <= 0:
                    raise
                self._sleep(min(pauses.after(answered=False), left))


def _by_hash(file: TaskFile) -> StoredFile:
    """Refer to a file by its SHA-256, which is how `Trainer` finds it among the ticket's files."""
    return StoredFile(key=file.sha256, sha256=file.sha256, size=file.size)
