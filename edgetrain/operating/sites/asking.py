"""Ask sites about their tables, for `Sites.describe`.

A question is handed out like a round's work, but the caller waits for the answers itself. The first question asks for
the columns. The later ones ask for *tallies*: counts and sums as integers, of which only the total over all sites is
needed. They are masked, against the sites' peers or with the deployment's mask keeper, unless the caller declines.
"""

import secrets
import time
from collections.abc import Callable, Collection, Sequence
from datetime import UTC, datetime
from typing import Final

from edgetrain.common.array_types import Int64
from edgetrain.common.text.option_words import option
from edgetrain.contracts import (
    KeeperTerms,
    Masks,
    PeerMasks,
    SiteColumns,
    SiteJob,
    SiteOutcome,
    SiteTerms,
    SiteWork,
    TallyQuestion,
)
from edgetrain.contracts.sites.answers import by_cause
from edgetrain.errors import SiteInvalid, SitesFailed
from edgetrain.federated.masking.asking import MaskKeeper
from edgetrain.federated.sums.tallies import sum_tallies
from edgetrain.server.state.fleet.site_work import hand_out, outcomes_of, tallies_in
from edgetrain.server.state.fleet.sites import SiteStore, Wake
from edgetrain.server.validation.default_masks import NO_KEEPER, OPT_OUT, describe_few_clients
from edgetrain.server.validation.peers import group_of
from edgetrain.storage.executions import fresh_run_id

FROM_BOUNDS: Final = (
    "Sites with a privacy budget describe nothing. Write the task from public values, which the owners can tell you: "
    "`edgetrain tasks new {task} --label-column outcome --classes no,yes --bounds age=18:90 --categories sex=f,m`, "
    "or from a few made-up rows, with `edgetrain tasks new {task} --sample FILE --public`"
)


def choose_sites(
    store: SiteStore, task: str, named: Sequence[str] | None, note: Callable[[str], None] = lambda _: None
) -> tuple[str, ...]:
    """Return the named sites, or all that were invited for a task, have it in their policies, and are not suspended.

    Raises:
        SiteInvalid: there is none, or a named one does not have the task.
    """
    joined = {row.name: row for row in store.sites() if row.left_at is None and task in row.tasks}
    if not joined:
        raise SiteInvalid(f"no site has joined for task {task}: see `edgetrain sites list`, or invite one")
    if unknown := [name for name in named or () if name not in joined]:
        raise SiteInvalid(f"site {unknown[0]!r} has not joined for task {task}: expected some of {', '.join(joined)}")
    members = [name for name, row in joined.items() if row.is_member_of(task)]
    if not named and not members:
        raise SiteInvalid(
            f"the sites that offer task {task} were not invited for it: "
            f"name them with {option('sites', ','.join(joined))}, or invite them"
        )
    if not named and (offering := [name for name in joined if name not in members]):
        note(
            f"Not asked, because they offer task {task} without an invitation: {', '.join(offering)}. "
            f"Use {option('sites')}."
        )
    # If all sites are suspended, all are chosen, so that the error below names the cause.
    chosen = named or [name for name in members if joined[name].suspended_at is None] or members
    if suspended := [name for name in chosen if joined[name].suspended_at is not None]:
        raise SiteInvalid(f"site {suspended[0]} is suspended: lift that with `edgetrain sites restore {suspended[0]}`")
    return tuple(dict.fromkeys(chosen))


class Questions:
    """Questions to the same sites about one task. Each raises `SitesFailed` unless all of them answer within `seconds`.

    `wake` wakes a site for its work, and `pause` waits between two looks at the answers. Tallies leave without masks
    only with `is_masked=False`.

    Raises:
        SiteInvalid: a site has other peers than these sites, or the tallies cannot be masked as asked.
    """

    def __init__(
        self,
        store: SiteStore,
        wake: Wake,
        keeper: MaskKeeper | None,
        task: str,
        sites: Sequence[str],
        *,
        seconds: float,
        pause: Callable[[], None],
        is_masked: bool = True,
    ) -> None:
        self._store = store
        self._wake = wake
        self._task = task
        self._sites = tuple(sites)
        self._seconds = seconds
        self._pause = pause
        # Peers are sites whose owners have pinned each other's keys, and which mask without a keeper. This is the hash
        # of their group, or None. The keeper is used only without peers.
        self._peers = group_of(sorted(store.named(sites), key=lambda row: row.name), SiteInvalid)
        self._keeper = keeper if is_masked and self._peers is None else None
        if self._peers is not None and not is_masked:
            raise SiteInvalid(f"these sites are peers, which answer only with masks: leave out {OPT_OUT}")
        if self._peers is None and is_masked:
            self._ask_keeper()  # refuses before any site is asked

    def _ask_keeper(self) -> KeeperTerms:
        """Return the keeper's terms, or raise `SiteInvalid` if it cannot mask the tallies of these sites."""
        if self._keeper is None:
            raise SiteInvalid(NO_KEEPER.explain("sites"))
        terms = self._keeper.terms()
        if terms.fewest > len(self._sites):
            raise SiteInvalid(describe_few_clients(len(self._sites), terms.fewest).explain("sites"))
        return terms

    @property
    def visibility(self) -> str:
        """Return in words whether only sums over all sites can be read."""
        if self._peers is not None:
            return "with masks against each other"
        return "without masks" if self._keeper is None else "with masks"

    def columns(self) -> list[SiteColumns]:
        """Return each site's columns.

        Sites with too few rows are left out of later tallies, unless their peers' masks need them.
        """
        outcomes = self._answers(self._make_terms("columns"))
        by_site = {
            one.site: one.result.columns
            for one in outcomes
            if one.result is not None and one.result.columns is not None
        }
        self._require(by_site)
        large = tuple(site for site in self._sites if by_site[site].can_tally)
        if self._peers is None and large != self._sites:
            self._sites = large
            # Whether a site can pool depends on the other sites of the sum.
            if any(columns.can_pool for columns in by_site.values()) and large:
                by_site |= zip(large, self.columns(), strict=True)
        if self._peers is None and self._keeper is None:
            return [columns.model_copy(update={"can_pool": False}) for columns in by_site.values()]
        return list(by_site.values())

    def tally(self, question: TallyQuestion) -> Int64:
        """Return the sum of all sites' answers."""
        # `fewest` is the number of all sites, so that no sum of only some of them can be unmasked. Each question has a
        # new id, and so a new nonce and new masks.
        terms = self._make_terms("tally", question)
        nonce = terms.question_nonce
        masks: Masks | PeerMasks | None = None
        if self._peers is not None:
            masks = PeerMasks(peers=self._peers, nonce=nonce, fewest=len(self._sites), weighting="uniform")
        elif self._keeper is not None:
            keeper = self._ask_keeper()
            masks = Masks(
                keeper=keeper.key, nonce=nonce, fewest=len(self._sites), weighting="uniform", version=keeper.version
            )
        terms = terms.model_copy(update={"masks": masks})
        outcomes = self._answers(terms)
        summed = sum_tallies(tallies_in(outcomes), question.size, terms, self._keeper)
        self._require(summed.clients)
        if summed.total is None:
            raise SitesFailed(f"the answers have no sum: {summed.why}")
        return summed.total

    def _make_terms(self, work: SiteWork, question: TallyQuestion | None = None) -> SiteTerms:
        # Sites take work only as a round of a run, so the question poses as the first round of a new one.
        name = fresh_run_id("describe", datetime.now(UTC))
        return SiteTerms(work=work, task=self._task, run_id=name, round=1, sites=self._sites, question=question)

    def _answers(self, terms: SiteTerms) -> Sequence[SiteOutcome]:
        """Give all sites one question, wait for them, and return their outcomes."""
        now = time.time()
        jobs = {
            site: SiteJob(
                terms=terms,
                outcome=SiteOutcome(site=site),
                ticket=secrets.token_urlsafe(32),
                opened_at=now,
                deadline=now + self._seconds,
            )
            for site in self._sites
        }
        hand_out(self._store, self._wake, jobs)
        while not all(one.has_ended for one in outcomes_of(self._store, terms)) and time.time() < now + self._seconds:
            self._pause()
        outcomes = outcomes_of(self._store, terms)
        # `failure` is an error's name and its sentence. The sentence is written for runs, whose option has another
        # name.
        if failed := by_cause(
            (one.site, one.failure[1].replace("--device-wait", option("wait")))
            for one in outcomes
            if one.failure is not None
        ):
            # With this refusal, a site's policy does not let it share statistics.
            if any(one.result is not None and one.result.refusal == "shares" for one in outcomes):
                raise SitesFailed(f"not all sites have answered: {failed}. {FROM_BOUNDS.format(task=self._task)}")
            # Asking again, or asking fewer sites, does not help against the guard of earlier descriptions.
            if any(one.result is not None and one.result.refusal in ("subset", "difference") for one in outcomes):
                raise SitesFailed(f"not all sites have answered: {failed}")
            others = (
                f", or name the others with {option('sites')}"
                if self._peers is None
                else ": peers have no sum without all of them"
            )
            raise SitesFailed(f"not all sites have answered: {failed}. Try again{others}")
        return outcomes

    def _require(self, answered: Collection[str]) -> None:
        if invalid := [site for site in self._sites if site not in answered]:
            raise SitesFailed(
                f"the answer of {', '.join(invalid)} is invalid: name the other sites with {option('sites')}"
            )
