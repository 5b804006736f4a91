"""The parts of a round that concern sites: their terms, their work, and the reasons why an update is missing.

It does not import NumPy.

A *site* is an organisation that trains on its own data. Its *job* is the round's terms with a ticket for that site, and
its *outcome* records how the job has ended, if it has. `Alone` holds the settings for what a site trains by itself
after the run: a *baseline* from only its own data, or a *personal* model that is fine-tuned from the run's.
"""

import secrets
from collections.abc import Collection, Iterable, Mapping

from edgetrain.contracts import (
    Alone,
    CountedUpdate,
    OpenRound,
    Receipt,
    Refusal,
    RunRecord,
    SiteJob,
    SiteOutcome,
    SiteTerms,
    SiteWork,
    StoredFile,
)
from edgetrain.errors import ColumnsDiffer
from edgetrain.server.rounds.participants.measuring import derive_tally_masks, wants_metrics
from edgetrain.server.rounds.shared import RoundStores, read_spec
from edgetrain.server.state.fleet.site_work import hand_out, is_over, outcomes_of
from edgetrain.server.state.fleet.sites import Wake
from edgetrain.server.state.run_context import site_store
from edgetrain.server.validation.personal import choose_personal_settings


def build_site_terms(run: RunRecord, number: int, work: SiteWork) -> SiteTerms:
    """Return the terms that all sites get in round `number`, for training or for the evaluation of its model."""
    return SiteTerms(
        work=work,
        task=run.task,
        run_id=run.run_id,
        round=number,
        sites=run.input.sites,
        wants_metrics=wants_metrics(run, number, work),
        masks=derive_tally_masks(run, work),
    )


def plan_local_work(stores: RoundStores, run: RunRecord, rounds: int) -> Alone | None:
    """Return what each site does for itself after the run, if anything.

    It may train alone, to show what federating was worth, and it may fine-tune a personal model.
    """
    alone = choose_local_baseline(stores, run, rounds)
    if not run.input.personal:
        return alone
    settings = choose_personal_settings(run, read_spec(stores, run.task, run.program_id))
    # Without a fair baseline, `is_comparable=False` makes the site train only its personal model.
    alone = alone or Alone(rounds=rounds, settings=settings, is_comparable=False)
    return alone.model_copy(update={"personal": settings})


def choose_local_baseline(stores: RoundStores, run: RunRecord, rounds: int) -> Alone | None:
    """Return how each site trains alone after the run, or None if no known settings make that a fair comparison."""
    # The run's client settings are a fair baseline only if they need no server, which otherwise sets the size of each
    # step or scales the columns. The task's own settings are the alternative.
    if not run.input.strategy.has_server_optimizer and run.client.scaling is None:
        return Alone(rounds=rounds, settings=run.client)
    spec = read_spec(stores, run.task, run.program_id)
    if spec.learner is not None:  # `Linear`, which a site solves for itself without noise
        return Alone(rounds=spec.learner.rounds, settings=spec.client)
    # A generated network for tables has settings that train well without a server. For others that is unknown.
    return Alone(rounds=rounds, settings=spec.client) if spec.has_table_defaults else None


def invite_sites(
    stores: RoundStores,
    wake: Wake,
    terms: SiteTerms,
    opened: OpenRound,
    first: StoredFile | None,
    counted: Mapping[str, CountedUpdate],
) -> bool:
    """Give each site its job, and wake it. Returns True if there is no site left to wait for.

    Args:
        stores: the step's stores.
        wake: notifies a site that it has work.
        terms: the work, and the sites that are to do it.
        opened: the round's files and deadline.
        first: in the final evaluation, the run's initial weights, from which a site can train a local baseline.
        counted: each site's last accepted update, which identifies the state from which the site continues.
    """

    def build_job(site: str) -> SiteJob:
        return SiteJob(
            terms=terms,
            outcome=SiteOutcome(site=site),
            ticket=secrets.token_urlsafe(32),
            opened_at=opened.opened_at,
            deadline=opened.deadline,
            task_token=opened.task_token,
            training=opened,
            first=first,
            last_update=counted.get(site),
        )

    jobs = {site: build_job(site) for site in terms.sites}
    # `hand_out` returns True if all sites are at work, and the last answer then ends the wait. Otherwise some have
    # answered before or cannot be reached, and there may be no answer left to come. Any job serves for the check,
    # because all have the same terms.
    if hand_out(site_store(stores), wake, jobs):
        return False
    return is_over(jobs[terms.sites[0]], outcomes_of(site_store(stores), terms))


def require_same_column_order(task: str, outcomes: Iterable[SiteOutcome]) -> None:
    """Check that all sites whose files determine the model's input columns have the same columns in the same order.

    Raises:
        ColumnsDiffer: the columns' names or order differ between sites.
    """
    # The sites by `input_order`, a checksum of the columns' names in order. A site sends it only if the task does not
    # name the columns.
    orders: dict[str, list[str]] = {}
    for outcome in outcomes:
        if outcome.result is not None and outcome.result.input_order is not None:
            orders.setdefault(outcome.result.input_order, []).append(outcome.site)
    if len(orders) > 1:
        first, *others = (", ".join(sites) for sites in orders.values())
        raise ColumnsDiffer(
            f"the columns at {first} have other names or another order than at {' and at '.join(others)}, "
            f"and task {task} does not "
            'name them: add `columns = Columns(Number("age"), ...)` to its file (docs/tables.md), '
            "and start a new run"
        )


def refuse_missing_updates(
    terms: SiteTerms, outcomes: Collection[SiteOutcome], judged: Collection[Receipt | Refusal], *, are_peers: bool
) -> list[Refusal]:
    """Return a refusal for each site that has neither a receipt nor a refusal in `judged`.

    `are_peers` is True if the sites mask against each other, so that the round ends as soon as one of them is gone.
    """
    known = {verdict.client for verdict in judged}
    refusals = []
    was_cut_short = are_peers and any(outcome.is_gone for outcome in outcomes)
    for outcome in outcomes:
        if outcome.site not in known:
            error, message = outcome.failure or ("UpdateMissing", "it has answered without an update")
            if was_cut_short and not outcome.has_ended:
                error = "UpdateMissing"
                message = "the round has not waited for it, because a peer is gone"
            refusals.append(
                Refusal(
                    run_id=terms.run_id,
                    round=terms.round,
                    client=outcome.site,
                    error=error,
                    message=message,
                    kind="site",
                )
            )
    return refusals
