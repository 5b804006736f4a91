"""The imported clients in a round. Their data are in the cloud, and Lambda functions train them.

The state machine invokes these functions itself, so there is nothing to invite. What is left is to give every client of
the cohort a verdict: its receipt, or a refusal with the reason why it has none.

A round's *cohort* is the clients that were drawn for it. `Participants` is the interface through which the steps of a
round treat each kind of client. SealRound calls `collect`, and then `close` with that result as `first`.
"""

from typing import Final

from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import (
    ClientBatch,
    ClientData,
    Cohort,
    InviteDevicesRequest,
    Receipt,
    Refusal,
    RunRecord,
    SealRoundRequest,
)
from edgetrain.errors import ClientThrottled, UpdateLate, UpdateMissing
from edgetrain.federated import sampling
from edgetrain.federated.batches import count_batches
from edgetrain.server.rounds.participants.base import (
    CollectedUpdates,
    InvitationResult,
    Participants,
    choose_concurrency,
    judge_receipt,
)
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.fleet.sites import Wake

THROTTLED_MESSAGE: Final = (
    "Lambda throttled its function until it was too late for the round's deadline: raise the account's quota of "
    "concurrent executions (`edgetrain doctor --target aws` shows it), or lower max_concurrency"
)


class Functions(Participants):
    """The imported clients in a round's cohort, which Lambda functions train. Each ends with a receipt or a refusal."""

    def invite(
        self, stores: RoundStores, request: InviteDevicesRequest, now: float, wake: Wake | None
    ) -> InvitationResult:
        """Invite no client: the state machine itself invokes a function for each batch from `split_into_batches`."""
        return InvitationResult(available=0, is_done=True)

    def collect(self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest) -> CollectedUpdates:
        """Return a receipt or a refusal for each client of the cohort, also for those that sent nothing.

        The round stays open.
        """
        return self._judge_cohort(stores, cohort, request, {})

    def close(
        self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest, first: CollectedUpdates
    ) -> CollectedUpdates:
        """Seal the round in the state table, which blocks the missing receipts.

        Receipts that arrived since `collect` still count.
        """
        checked = {receipt.client: receipt for receipt in first.accepted}
        stores.state_table.seal(
            cohort.run_id, cohort.round, sorted({one.client for one in cohort.clients} - checked.keys())
        )
        return self._judge_cohort(stores, cohort, request, checked)

    def compute_total_weight(self, weight: int) -> int | None:
        """Return the weight of all the run's clients: their number if they count alike, or else that of their examples.

        The run's record has these totals, or None, so the `weight` of a round's updates is not needed.
        """
        return self.run.clients if self.run.input.strategy.weighting == "uniform" else self.run.examples

    def _judge_cohort(
        self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest, checked: dict[str, Receipt]
    ) -> CollectedUpdates:
        """Return a receipt or a refusal for each client, in the cohort's order.

        `judge_receipt` compares a receipt with the stored update, unless it is among those already `checked`. A client
        whose batch Lambda has throttled is refused with `ClientThrottled` if its update is missing or late, because
        that message names the remedy.
        """
        names = [member.client for member in cohort.clients]
        throttled = self._find_throttled_clients(cohort, request)
        receipts = {
            receipt.client: receipt for receipt in stores.state_table.receipts(cohort.run_id, cohort.round, names)
        }
        # A receipt takes precedence over a refusal. Refusals are read only for clients without a receipt,
        # so in most rounds for none.
        without_receipt = [name for name in names if name not in receipts]
        refusals = {
            refusal.client: refusal
            for refusal in stores.state_table.refusals(cohort.run_id, cohort.round, without_receipt)
        }

        def judge(member: ClientData) -> Receipt | Refusal:
            if (receipt := receipts.get(member.client)) is not None:
                return judge_receipt(stores, cohort, member, receipt, checked)
            recorded = refusals.get(member.client)
            if member.client in throttled and (recorded is None or recorded.error == UpdateLate.__name__):
                return Refusal.of(cohort.run_id, cohort.round, ClientThrottled(THROTTLED_MESSAGE, client=member.client))
            missing = UpdateMissing("no receipt arrived before the round was sealed", client=member.client)
            return recorded or Refusal.of(cohort.run_id, cohort.round, missing)

        return CollectedUpdates(tuple(map_at_once(judge, cohort.clients, choose_concurrency(stores))))

    def _find_throttled_clients(self, cohort: Cohort, request: SealRoundRequest) -> set[str]:
        """Return the clients whose batches had to wait for Lambda's capacity."""
        indexes = {outcome.index for outcome in request.batches if outcome.throttled}
        # The map reports only the batches' indexes. Splitting the cohort again gives the same batches.
        batches = split_into_batches(self.run, cohort) if indexes else ()
        return {client for batch in batches if batch.index in indexes for client in batch.clients}


def split_into_batches(run: RunRecord, cohort: Cohort) -> tuple[ClientBatch, ...]:
    """Split a cohort into batches of clients. The state machine's Map state invokes one function for each batch."""
    return sampling.assign_to_batches(cohort.clients, count_batches(run.input, len(cohort.clients)))
