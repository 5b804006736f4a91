"""Ask the gate about two versions that runs without rounds have measured, and store what later decisions need.

The *gate* (`gate.py`) decides whether a new version may replace the live one. A *run without rounds* trains nothing,
and only evaluates a version; `measuring.py` has one for each version of the pair. A *track record* lets the gate also
compare the new version with what earlier versions have reached, so that small losses cannot add up. A version's
*interface* is its inputs and its classes. *Caveats* are sentences that are shown with a decision, and decide nothing.
"""

from collections.abc import Sequence
from dataclasses import replace
from math import hypot

from edgetrain.contracts import Manifest
from edgetrain.contracts.metrics import choose_shared_score
from edgetrain.contracts.verdicts import MeasuredPair
from edgetrain.contracts.yardsticks import ReleaseTerms
from edgetrain.models.evaluation.chance import estimate_margin
from edgetrain.models.evaluation.comparison import explain_chance
from edgetrain.models.evaluation.omissions import list_omission_advice, list_omission_caveats
from edgetrain.models.evaluation.threshold_changes import list_promotion_remarks
from edgetrain.models.evaluation.yardsticks import raise_yardstick
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.evidence import (
    EvidenceStores,
    count_reported_finds,
    find_reported_effective,
    read_client_results,
    read_track_record,
    record_yardstick,
)
from edgetrain.server.comparison.facts import Scores, TrackRecord, Unmeasured
from edgetrain.server.comparison.gate import check_conclusive, decide_going_live
from edgetrain.server.comparison.measuring import Results, VersionPair
from edgetrain.server.state.comparisons import record_comparison
from edgetrain.server.state.live_version import read_manifest
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.version_interfaces import find_change
from edgetrain.server.validation.places import WORDS
from edgetrain.storage.base import ObjectStore


def judge_pair(
    stores: EvidenceStores,
    pair: VersionPair,
    results: Results | str,
    track_record: TrackRecord,
    *,
    is_change_accepted: bool | None,
) -> Decision:
    """Return the gate's decision on the new version of a pair. Conclusive results are stored.

    Args:
        stores: Where the versions and their runs are.
        pair: The new version, and the one that it would replace.
        results: What `measure_pair` has measured, or why nothing was measured.
        track_record: The result of `read_pair_record`.
        is_change_accepted: The user's answer to a change of interface, if there is one.
    """
    today: Scores | Unmeasured
    if isinstance(results, str):
        today = Unmeasured(pair.live_version, results)
    else:
        today = record_results(stores, pair, results)
    return judge_version(stores.models, pair.new, today, track_record, is_change_accepted=is_change_accepted)


def judge_version(
    models: ObjectStore,
    new: Manifest,
    today: Scores | Unmeasured,
    track_record: TrackRecord,
    *,
    is_change_accepted: bool | None,
) -> Decision:
    """Return `decide_going_live` for a published version. If it passes, the yardstick of its successors is stored."""
    decision = decide_going_live(today, track_record, is_change_accepted=is_change_accepted)
    if decision.is_good_enough:
        record_yardstick(models, new.task, new.version, raise_yardstick(track_record.terms, track_record.own))
    return decision


def record_results(stores: EvidenceStores, pair: VersionPair, results: Results) -> Scores:
    """Store a pair's results if they are conclusive, and return them as the gate takes them."""
    caveats = _list_measuring_caveats(stores, pair, results)
    scores = _read_scores(stores, pair, results, caveats)
    # Later promotions and roll-outs show stored results as facts, so those that the gate cannot judge are not stored.
    if pair.live_version is not None and check_conclusive(scores) is None:
        # Both versions' metrics, by version number.
        both = {pair.new.version: results.new.metrics, pair.live_version: results.live.metrics}
        sentences = tuple(f"{caveat.removesuffix('.')}." for caveat in caveats)
        intervals = {} if results.new.assessment is None else results.new.assessment.intervals
        details = results.new.assessment or results.new.findings
        margin = estimate_margin(details, results.new.metrics, results.live.metrics)
        if chance := explain_chance(pair.new.version, results.new.metrics, intervals, results.live.metrics, margin):
            sentences = (chance, *sentences)
        record_comparison(stores.models, pair.new.task, MeasuredPair(metrics=both, caveats=sentences, margin=margin))
    return scores


def read_pair_record(
    stores: EvidenceStores,
    pair: VersionPair,
    results: Results | str,
    terms: ReleaseTerms,
    *,
    is_change_accepted: bool | None,
    may_name_clients: bool,
) -> TrackRecord:
    """Return the track record of the new version of a pair.

    Args:
        stores: Where the versions and their runs are.
        pair: The new version, and the one that it would replace.
        results: What `measure_pair` has measured, or why nothing was measured.
        terms: What earlier versions have reached.
        is_change_accepted: The user's answer to a change of interface. With a yes, a removed class is not missed.
        may_name_clients: Whether all readers of the decision may learn which client has the worst results.
    """
    new = pair.new
    measured = None if isinstance(results, str) else results.new
    record = read_track_record(stores, new, terms, measured, is_change_accepted=is_change_accepted)
    if isinstance(results, str):
        return record
    if may_name_clients and pair.live_version is not None:
        # The live version has not learned today's labels, so its results show whose labels have changed.
        live = read_manifest(stores.models, new.task, pair.live_version)
        # An evaluation in the cloud keeps its results by client in a separate record, which is found by the run's id.
        cloud_run_id = results.live_run_id if pair.place == "cloud" else None
        record = replace(record, by_client=read_client_results(stores, pair.run, live, results.live, cloud_run_id))
    # The finds say, for each class, how many of its test examples a version has recognised.
    return replace(record, finds=count_reported_finds(results.new), live_finds=count_reported_finds(results.live))


def _list_measuring_caveats(stores: EvidenceStores, pair: VersionPair, results: Results) -> list[str]:
    """Return where both versions were measured, and why that may be unfair to the live one."""
    if pair.live_version is None:
        return []
    # `WORDS` has a phrase for each place of measuring: the cloud, the sites or the devices.
    caveats = [f"Both were measured {WORDS[pair.place or 'cloud']}, with {results.new.examples:,} examples"]
    # `measured_as` is set if the live version does not fit the task's current program, as after a change of classes.
    if (measured_as := read_run_record(stores.runs, results.live_run_id).measured_as) is not None:
        caveats += measured_as.caveats
    caveats += [caveat for caveat in results.live.caveats if caveat not in caveats]
    return caveats


def _read_scores(stores: EvidenceStores, pair: VersionPair, results: Results, caveats: Sequence[str]) -> Scores:
    """Return the results as the gate takes them. Their `caveats` get the remarks on the new version, too."""
    new = results.new
    metric = choose_shared_score(new.metrics, results.live.metrics)
    scores = Scores(metric, new.metrics, live_metrics=results.live.metrics)
    if pair.live_version is None:
        return scores
    live = read_manifest(stores.models, pair.new.task, pair.live_version)
    # `change` is the difference between the interfaces. `omissions` count the data that the measurement has left out.
    change = find_change(stores.models.get, pair.new, live)
    remarks = (
        *list_omission_caveats(new.omissions, pair.place or "cloud"),
        *list_omission_advice(new.omissions, live.task),
        *list_promotion_remarks(pair.new.lineage.thresholds, pair.new.version, live, change),
    )
    return replace(
        scores,
        live_version=live.version,
        examples=new.examples,
        effective_examples=min(filter(None, map(find_reported_effective, (new, results.live))), default=None),
        # `deviation` is the standard deviation of the noise that sites may add to metrics for privacy. The two noises
        # are independent, so their variances add up.
        deviation=hypot(new.deviation or 0, results.live.deviation or 0),
        caveats=(*caveats, *remarks),
        change=change,
    )
