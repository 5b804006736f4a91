"""Devices and browsers in a round. They ask for work when they like, and may drop out.

`Devices` implements `Participants` (`base.py`). The step InviteDevices calls `invite`. SealRound calls `collect` to see
whether there are enough updates, and then `close`. EvaluateModel calls `read_reports`.

The server cannot call a device. So inviting means *opening* the round: storing a row (`OpenRound`) from which the API
gives tickets to the devices that ask. The row's *goal* is the number of updates that the round waits for, and its
*seats* limit the tickets that are in use at once. A device *declines* a round that it cannot or may not train. It is
marked *absent* if a round has waited for it in vain, so that later rounds need not wait for it.

Devices measure a model when they get it for training, and send a *tally* of counts. The final model is trained no
further, so it gets a *last evaluation*, which is opened and closed like a round. A run with `is_evaluation` trains
nothing, and has only that evaluation. `run.devices_report` says whether devices are asked for tallies at all, and
`run.masks` is set under secure aggregation.
"""

import time
from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from itertools import islice

from edgetrain import keys, limits
from edgetrain.common.at_once import map_at_once
from edgetrain.common.text.figures import counted
from edgetrain.contracts import (
    Cohort,
    InviteDevicesRequest,
    LastEvaluation,
    Receipt,
    RoundRequest,
    RunRecord,
    SealedRound,
    SealRoundRequest,
    Tally,
)
from edgetrain.contracts.declines import DECLINE_CAUSES
from edgetrain.contracts.privacy.masks import too_few_masked
from edgetrain.contracts.tickets import place_of
from edgetrain.errors import QuorumNotReached
from edgetrain.federated import invitations
from edgetrain.federated.fleet.pace import Census, Group
from edgetrain.federated.fleet.sleep import compute_waking_seconds
from edgetrain.federated.fleet.turnout import describe_missing
from edgetrain.federated.protocol.features import THRESHOLDS
from edgetrain.server.rounds.participants.absences import count_enough, mark_absent
from edgetrain.server.rounds.participants.base import (
    CollectedUpdates,
    InvitationResult,
    MetricReports,
    Participants,
    choose_concurrency,
)
from edgetrain.server.rounds.participants.measuring import TOO_OLD, build_measuring_request, select_measuring_receipts
from edgetrain.server.rounds.participants.remote import (
    build_open_round,
    collect_tickets,
    get_max_device_rounds,
    read_tickets,
)
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.server.state.fleet.missing_devices import name_missing, read_awaited_clients
from edgetrain.server.state.fleet.reachable import is_handwriting, needed_devices
from edgetrain.server.state.fleet.sites import Wake
from edgetrain.server.state.run_history import list_measuring_devices
from edgetrain.storage.base import find_record, read_record


class Devices(Participants):
    """Devices and browsers, which get a ticket for a round. One that drops out gets no refusal: it is only missing."""

    # The run's records do not list each device's last counted update. The device's own row has it.
    are_known_to_run = False

    def invite(
        self, stores: RoundStores, request: InviteDevicesRequest, now: float, wake: Wake | None
    ) -> InvitationResult:
        """Open the round unless it is sealed, and return how many devices are available, and whether the wait is over.

        With `request.is_last`, open the last evaluation instead, if enough devices can take part. `wake` is only for
        sites.
        """
        run = self.run
        number = request.round
        # The census estimates how many clients poll the API for each task, from a sample of them.
        census = Census(stores.tickets.pollers.current(now))
        available = _estimate_available_devices(stores, run, number, census.group(run.task))
        # A round of training has None here, and keeps the goal that the run's input sets.
        goal = self._count_expected_tallies(stores, number) if request.is_last else None
        if goal == 0 or (goal is None and stores.state_table.is_sealed(run.run_id, number)):
            return InvitationResult(available, is_done=True)
        row = build_open_round(stores, run, request, available, now)
        row = row.model_copy(update={"is_for_fleet": _is_for_fleet(stores, run, census.group(run.task))})
        # From here on, the row is adapted: to ask for metrics, to be a last evaluation, or to admit only the devices
        # that measured in another run, so that two versions are compared on the same devices.
        if run.devices_report:
            is_last_round = goal is None and number >= stores.state_table.run(run.run_id).rounds
            measuring = build_measuring_request(run, number, request.work, is_last_round=is_last_round)
            row = row.model_copy(update={"measuring": measuring})
        if goal is not None:
            # After a training, the last evaluation gets only half of the run's wait for devices.
            deadline = row.deadline if run.input.is_evaluation else now + self.silence_seconds
            row = row.model_copy(update={"goal": goal, "deadline": deadline})
        if run.input.same_devices_as is not None:
            same_devices = list_measuring_devices(stores.runs, run.input.same_devices_as)
            if not same_devices:  # that run was deleted meanwhile
                return InvitationResult(available, is_done=True)
            # A `share` of 1 lets all of them join at once.
            row = row.model_copy(update={"only_devices": same_devices, "goal": len(same_devices), "share": 1.0})
        # Idle devices may have been told to pause. The deadline moves by the time until all of them ask again.
        deadline = row.deadline + compute_waking_seconds(census, run.task)
        # Only a small fleet ends a round early for absent devices. In a large one, others take their seats.
        is_small_fleet = available <= limits.MAX_AWAITED_CLIENTS
        # `enough` is the number of updates, below the goal, with which the round may end because devices are absent. It
        # is not computed for the last evaluation of a training, whose goal is only the devices that have just trained.
        enough = (
            count_enough(stores, run, row, now)
            if is_small_fleet and (goal is None or run.input.is_evaluation)
            else None
        )
        opened = stores.tickets.open(row.model_copy(update={"deadline": deadline, "enough": enough}))
        return InvitationResult(available, is_done=opened.closed or opened.is_complete)

    def _count_expected_tallies(self, stores: RoundStores, number: int) -> int:
        """Return how many devices the final evaluation waits for.

        That is 0 if it is done, or if they are too few for secure aggregation.
        """
        if stores.runs.find(keys.reported_round(self.run.run_id, number)) is not None:
            return 0
        if self.run.input.is_evaluation:
            return self.run.input.most_updates
        measuring_devices = len(self._read_measuring_receipts(stores, number))
        return measuring_devices if self.run.masks is None or measuring_devices >= self.run.masks.fewest else 0

    def _read_measuring_receipts(self, stores: RoundStores, number: int) -> list[Receipt]:
        """Return the receipts of the devices in sealed round `number` whose evaluations are summed."""
        sealed = read_record(stores.runs, keys.sealed_round(self.run.run_id, number), SealedRound)
        return select_measuring_receipts(sealed.accepted)

    def collect(self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest) -> CollectedUpdates:
        """Accept or refuse each update that devices and browsers have sent so far. The round stays open."""
        collected = collect_tickets(stores, cohort, {})
        if len(collected.accepted) >= needed_devices(self.run.input):
            return collected
        # There are too few updates, so the devices' reasons for declining this round are read for the error message.
        clients = islice(stores.tickets.all_checked_in(self.run.task), limits.MAX_AWAITED_CLIENTS)
        declines = (client.declines.get(cohort.run_id) for client in clients)
        return replace(
            collected,
            declines=tuple(decline.cause for decline in declines if decline and decline.round == cohort.round),
        )

    def record_missing(self, stores: RoundStores, collected: CollectedUpdates, now: float) -> tuple[str, ...]:
        """Mark the missing devices as absent if the round has fewer updates than it waited for, and return their names.

        A private run does not publish who has taken part, and returns no names.
        """
        run_input = self.run.input
        if len(collected.accepted) >= run_input.devices_wanted:
            return ()
        names = self._mark_absent(stores, now)
        return names if run_input.privacy is None else ()

    def _mark_absent(self, stores: RoundStores, now: float, among: Collection[str] | None = None) -> tuple[str, ...]:
        """Mark the devices that the run's latest round or evaluation lacks, and return their names.

        `among` restricts this to some devices, unless the round was already restricted to certain ones.
        """
        opened = stores.tickets.opened(self.run.task, self.run.run_id)
        if opened is None or opened.received >= opened.round.goal:
            return ()
        return mark_absent(stores, opened.round, now, opened.round.only_devices or among)

    def describe_absence(self, collected: CollectedUpdates) -> str:
        """Explain, for a quorum error, that devices declined, did not come, or sent no update in time; or return ""."""
        if collected.declines:
            return self._describe_declines(collected)
        run_input = self.run.input
        # `tickets` counts the tickets that were given out, and `verdicts` has a receipt or a refusal for each update.
        silent = collected.tickets - len(collected.verdicts)
        if not collected.tickets:
            turnout = "no device or browser came"
        elif silent:
            turnout = f"{silent} of the {collected.tickets} devices and browsers that came sent no update"
        # The difference is the number of updates that the round wanted from devices.
        elif collected.tickets < run_input.most_updates - run_input.functions:
            turnout = f"only {collected.tickets} of {run_input.devices} devices and browsers came"
        else:
            return ""
        return (
            f"{turnout} in time (device_wait_seconds is {run_input.device_wait_seconds}): "
            f"see what `edgetrain device train --task {self.run.task}` prints on the devices, "
            "and resume the run when they are ready"
        )

    def _describe_declines(self, collected: CollectedUpdates) -> str:
        """Return how many devices have declined for each cause, and what the operator can do."""
        causes = "; ".join(
            f"{counted(count, 'device')} refused, because {DECLINE_CAUSES[cause]}"
            for cause, count in Counter(collected.declines).most_common()
        )
        return (
            f"{causes}: see what `edgetrain device train --task {self.run.task}` prints on the devices. "
            "Then resume the run, or start one that they accept"
        )

    def require_quorum(self, collected: CollectedUpdates, number: int, missing: tuple[str, ...]) -> None:
        """Raise `QuorumNotReached` if round `number` has fewer than `min_devices` updates of devices and browsers."""
        accepted = len(collected.accepted)
        wanted = self.run.input.min_devices or 0
        if accepted < wanted:
            remedy = (
                self._describe_declines(collected)
                if collected.declines
                else "resume the run when more of them are online"
            )
            absence = f"; {describe_missing(missing)}" if missing else ""
            raise QuorumNotReached(
                f"round {number}: {accepted} updates of devices and browsers were accepted, "
                f"min_devices is {wanted}{absence}: {remedy}"
            )

    def close(
        self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest, first: CollectedUpdates
    ) -> CollectedUpdates:
        """Stop accepting updates from devices and browsers, and return the round's final receipts and refusals.

        `first` is the earlier result of `collect`.
        Its receipts are not checked again, and those that arrived since then still count.
        """
        received = stores.tickets.close(self.run.task, cohort.run_id, cohort.round)
        return collect_tickets(stores, cohort, {receipt.client: receipt for receipt in first.accepted}, received)

    def compute_total_weight(self, weight: int) -> int | None:
        """Return None: the whole population of devices is unknown."""
        return None

    def plan_last_evaluation(self, rounds_done: int) -> LastEvaluation | None:
        """Return the round and the time limit of the last evaluation, or None if devices report no metrics.

        The limit, `silence_seconds`, is half of the run's wait for devices. It is also a round's heartbeat timeout.
        """
        return LastEvaluation(round=rounds_done, seconds=self.silence_seconds) if self.run.devices_report else None

    def read_reports(self, stores: RoundStores, request: RoundRequest) -> MetricReports:
        """Read the tallies that devices sent in a sealed round, or in the last evaluation, which this call closes.

        Only devices with a receipt count. That makes the set of tallies final, as the mask keeper requires.
        """
        run = self.run
        number = request.round
        # `round_receipts` are those of the devices that could measure in the training round. In the last evaluation,
        # `receipts` become those of the devices that have answered it, and the others are marked absent.
        round_receipts = [] if run.input.is_evaluation else self._read_measuring_receipts(stores, number)
        receipts = round_receipts
        missing = tuple[str, ...]()
        if request.is_last:
            # A round and the evaluation of its model have the same number. `place_of` distinguishes their openings.
            received = stores.tickets.close(run.task, run.run_id, place_of(number, is_evaluation=True))
            receipts = select_measuring_receipts(
                row.receipt for row in read_tickets(stores, request, received) if row.receipt
            )
            if run.input.is_evaluation:
                missing = self._mark_absent(stores, time.time())
            elif len(receipts) < len(round_receipts):
                missing = self._mark_absent(stores, time.time(), [receipt.client for receipt in round_receipts])
        clients = [receipt.client for receipt in receipts]

        def read_tally(client: str) -> Tally | None:
            return find_record(stores.runs, keys.tally(run.run_id, number, request.work, client), Tally)

        tallies = dict(zip(clients, map_at_once(read_tally, clients, choose_concurrency(stores)), strict=True))
        left_out = {client: "it has sent no tally" for client, tally in tallies.items() if tally is None}
        # A device that would ignore the model's thresholds may train, but is not asked for metrics.
        if THRESHOLDS in run.program_features:
            left_out = {client: f"{reason}, perhaps because {TOO_OLD}" for client, reason in left_out.items()}
            left_out |= dict.fromkeys(self._list_too_old(stores) if request.is_last else (), TOO_OLD)
        return MetricReports(
            build_measuring_request(run, number, request.work),
            {client: tally for client, tally in tallies.items() if tally is not None},
            _explain_missing_tallies(run, len(round_receipts)),
            left_out,
            missing=missing,
        )

    def _list_too_old(self, stores: RoundStores) -> tuple[str, ...]:
        """Name the devices that have declined the run's evaluation because their Edgetrain needs an upgrade.

        A private run does not publish who has taken part, and returns no names.
        """
        opened = stores.tickets.opened(self.run.task, self.run.run_id)
        if opened is None or self.run.input.privacy is not None:
            return ()
        clients = read_awaited_clients(stores.tickets, opened.round, opened.round.only_devices)
        declined = [client for client in clients if self.run.run_id in client.declines]
        return name_missing(
            stores.devices, [client for client in declined if client.declines[self.run.run_id].cause == "upgrade"]
        )


def _explain_missing_tallies(run: RunRecord, able: int) -> str:
    """Explain why no device has sent an evaluation tally.

    `able` is the number of the round's devices that have test examples.
    """
    if run.input.is_evaluation:
        return (
            f"no device has measured it within --device-wait: `edgetrain device train --task {run.task}` has to run on "
            "devices with enough examples to hold some out, whose owners share metrics"
        )
    if not able:
        return (
            "no device has measured the model: a device needs enough examples to hold some out, "
            "an owner who shares metrics, and a version of Edgetrain that can measure"
        )
    if run.masks is not None and able < run.masks.fewest:
        return too_few_masked(able, run.masks.fewest)
    return "no device has answered the last evaluation within half of --device-wait"


def _is_for_fleet(stores: RoundStores, run: RunRecord, group: Group) -> bool:
    """Return whether enrolled devices train the task, and the web app cannot.

    A round's model shows as much of the devices' data as a closed version does, so other users must not get it.
    """
    if is_handwriting(read_spec(stores, run.task, run.program_id)):
        return False
    # The sample of the polling clients spares reading a large fleet. It lacks the devices that are offline.
    polling = stores.tickets.some_checked_in(run.task, (row.client for row in group.sample))
    if any(client.kind == "device" for client in polling):
        return True
    return any(client.kind == "device" for client in stores.tickets.all_checked_in(run.task))


def _estimate_available_devices(stores: RoundStores, run: RunRecord, number: int, group: Group) -> int:
    """Estimate how many of the polling devices could join round `number`, from the rows of a sample of them."""
    # A device is ready if it is not suspended, has no reason to wait, and has rounds left in a private run.
    ready = sum(
        client.set_aside_at is None
        and invitations.find_reason_to_wait(client.availability) is None
        and client.may_join(run.run_id, number, get_max_device_rounds(run))
        for client in stores.tickets.some_checked_in(run.task, (row.client for row in group.sample))
    )
    # `sampling` is the fraction of the polling devices that is in the sample.
    return round(ready / group.sampling)
