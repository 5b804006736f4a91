"""Sites in a round: organisations, such as hospitals, that train on their own servers.

Unlike devices, sites are named in the run's input, and each gets a job and is woken in every round. So a site that
sends no update is refused by name. Sites also measure the run's models on their own test sets.

`base.py` says which step calls each method, and `site_rounds.py` has the helpers. The terms in this file:

- The *work* is to `train` in a round, or to `evaluate` the final model after the last round (`request.is_last`). A run
  with `is_evaluation` has no rounds, and only evaluates an existing version.
- `SiteTerms` describe the work for all sites. A site's *job* has them with its ticket, and its *outcome* records how
  the job has ended. To *wake* a site is to notify it of its job.
- The *verdict* on a site's update is a receipt if it counts, and otherwise a refusal.
- *Peers* are sites that mask their updates against each other, so that the masks cancel only in the sum of all.
- A site's *own metrics* are finished figures from only its data, whereas its tally is added to those of the others.
"""

from dataclasses import replace

from edgetrain import keys
from edgetrain.contracts import (
    Cohort,
    InviteDevicesRequest,
    LastEvaluation,
    PeerMasks,
    RoundRequest,
    SealedRound,
    SealRoundRequest,
    SiteTerms,
)
from edgetrain.inputs.tables.grouping import plan_grouping
from edgetrain.server.rounds.participants.base import CollectedUpdates, InvitationResult, MetricReports, Participants
from edgetrain.server.rounds.participants.measuring import TOO_OLD
from edgetrain.server.rounds.participants.remote import (
    build_open_round,
    collect_tickets,
    describe_stored_file,
    find_final_round,
)
from edgetrain.server.rounds.participants.site_rounds import (
    build_site_terms,
    invite_sites,
    plan_local_work,
    refuse_missing_updates,
    require_same_column_order,
)
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.server.state.fleet.site_work import outcomes_of, tallies_in
from edgetrain.server.state.fleet.sites import Wake
from edgetrain.server.state.run_context import site_store
from edgetrain.server.state.run_history import last_updates
from edgetrain.storage.base import read_record


class Sites(Participants):
    """The sites that a run names. When a round is sealed, each has either a receipt or a refusal."""

    def invite(
        self, stores: RoundStores, request: InviteDevicesRequest, now: float, wake: Wake | None
    ) -> InvitationResult:
        """Give the sites a round's training, or the evaluation of the last round's model."""
        assert wake is not None, "InviteDevices can wake sites"  # noqa: S101
        run = self.run
        number = request.round
        count = len(self.run.input.sites)
        # If the record that follows this work exists, a resumed run need not ask the sites again.
        final_key = keys.reported_round if request.is_last else keys.sealed_round
        if stores.runs.find(final_key(run.run_id, number)) is not None:
            return InvitationResult(count, is_done=True)
        # `opened` has the round's files and deadline. Each site's job gets a copy, and devices never see it. The 0 is
        # the number of available devices.
        opened = build_open_round(stores, run, request, 0, now)
        # A site continues from the strategy's state of its last counted update: up to the previous round for training,
        # and up to this round for the final evaluation.
        latest_updates = last_updates(stores.runs, run, number if request.is_last else number - 1)
        initial_weights = None
        terms = self._build_terms(stores, request)
        # After a training run, a site may also train `alone`: a baseline from the initial weights, which shows what
        # federating was worth, or a personal model.
        if request.is_last and not run.input.is_evaluation:
            initial_weights = describe_stored_file(stores.runs, keys.global_model(run.run_id, 0), run.initial_sha256)
            alone = plan_local_work(stores, run, find_final_round(stores, run, number))
            terms = terms.model_copy(update={"alone": alone})
        return InvitationResult(
            count, is_done=invite_sites(stores, wake, terms, opened, initial_weights, latest_updates)
        )

    def _build_terms(self, stores: RoundStores, request: RoundRequest) -> SiteTerms:
        """Return the terms of the work. Sites are not asked to measure an earlier round's model a second time."""
        terms = build_site_terms(self.run, request.round, request.work)
        if (by := self.run.input.by) is not None:
            spec = read_spec(stores, self.run.task, self.run.program_id)
            terms = terms.model_copy(update={"groups": plan_grouping(spec, by)})
        if request.is_last and find_final_round(stores, self.run, request.round) != request.round:
            return terms.model_copy(update={"wants_metrics": False})
        return terms

    def collect(self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest) -> CollectedUpdates:
        """Judge the sites' updates, and refuse each site that has sent none.

        Raises:
            ColumnsDiffer: the sites read their tables in different orders.
        """
        # The empty mapping means that no receipt has been checked before.
        sent = collect_tickets(stores, cohort, {})
        terms = build_site_terms(self.run, cohort.round, "train")
        outcomes = outcomes_of(site_store(stores), terms)
        require_same_column_order(self.run.task, outcomes)
        silent = refuse_missing_updates(terms, outcomes, sent.verdicts, are_peers=isinstance(self.run.masks, PeerMasks))
        return replace(sent, verdicts=(*sent.verdicts, *silent), outcomes=outcomes)

    def close(
        self, stores: RoundStores, cohort: Cohort, request: SealRoundRequest, first: CollectedUpdates
    ) -> CollectedUpdates:
        """Return the result of `collect` unchanged: the sites' deadline has already passed."""
        return first

    def describe_absence(self, collected: CollectedUpdates) -> str:
        """Explain that secure aggregation among peers needs every site, or return "" if the sites are not peers."""
        if not isinstance(self.run.masks, PeerMasks):
            return ""
        return (
            "the sites mask against each other, so there is no sum without all of them: "
            f"`edgetrain runs resume {self.run.run_id}` goes on when they are back"
        )

    def compute_total_weight(self, weight: int) -> int | None:
        """Return the total weight of all sites of the run, or None if it is unknown.

        With uniform weighting, that is their number. With weighting by examples, only the `weight` of this round's
        updates is known, which is the total if the quorum requires every site.
        """
        run_input = self.run.input
        if run_input.strategy.weighting == "uniform":
            return len(run_input.sites)
        return weight if run_input.quorum == len(run_input.sites) else None

    @property
    def silence_seconds(self) -> int:
        """Return how long a round waits without a sign of a site: the whole wait, because sites send no heartbeat."""
        return self.run.input.device_wait_seconds

    def plan_last_evaluation(self, rounds_done: int) -> LastEvaluation | None:
        """Return the round and the time limit for the sites' evaluation of the final model, which is always planned."""
        return LastEvaluation(round=rounds_done, seconds=self.run.input.device_wait_seconds)

    def read_reports(self, stores: RoundStores, request: RoundRequest) -> MetricReports:
        """Return the sites' tallies and own metrics from a sealed round, or from the final evaluation."""
        terms = self._build_terms(stores, request)
        if not terms.wants_metrics:
            return MetricReports(terms, {}, "the sites got the earlier round's model that is published", {})
        if request.is_last:
            outcomes = outcomes_of(site_store(stores), terms)
        else:
            outcomes = read_record(stores.runs, keys.sealed_round(request.run_id, request.round), SealedRound).sites
        own_metrics = {
            outcome.site: outcome.result.own
            for outcome in outcomes
            if outcome.result is not None and outcome.result.own is not None
        }
        tallies = tallies_in(outcomes)
        # By site: why it has no tally.
        left_out = {}
        if self.run.input.is_evaluation:  # otherwise the rounds' refusals name these sites
            # A `failure` is a pair of an error's name and its message, of which only the message is used.
            silent = ("", "it shares no metrics: its policy does not allow them, or its test set is too small")
            left_out = {
                outcome.site: (outcome.failure or silent)[1] for outcome in outcomes if outcome.site not in tallies
            }
        # A site whose Edgetrain cannot apply the model's decision thresholds was not asked for metrics.
        left_out |= {
            outcome.site: TOO_OLD for outcome in outcomes if outcome.lacks_thresholds and outcome.site not in tallies
        }
        return MetricReports(terms, tallies, "no site has test examples whose metrics it shares", left_out, own_metrics)
