"""Decide by the results of `measure_pair`, and by what both versions were published with,
whether the new one goes live.
"""

from dataclasses import replace
from math import hypot
from typing import Final

from edgetrain import keys
from edgetrain.common.text.figures import format_decimal
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.metrics import choose_shared_score
from edgetrain.contracts.probabilities import THRESHOLDS
from edgetrain.contracts.verdicts import MeasuredPair
from edgetrain.contracts.yardsticks import ReleaseTerms, Yardstick
from edgetrain.models.evaluation.comparison import Decision, decide_promotion, explain_missing_score
from edgetrain.models.evaluation.omissions import list_omission_advice, list_omission_caveats
from edgetrain.models.evaluation.threshold_changes import list_promotion_remarks
from edgetrain.models.evaluation.trust import Candidate, decide_release
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.server.comparison.evidence import Stores, count_reported_finds, read_client_results, read_yardstick
from edgetrain.server.comparison.measuring import Results, VersionPair, is_forecaster
from edgetrain.server.state.comparisons import record_comparison
from edgetrain.server.state.live_version import read_manifest
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.version_interfaces import find_change
from edgetrain.server.validation.places import WORDS
from edgetrain.storage.base import read_record

MIN_COMPARED_EXAMPLES: Final = 20
#: A smaller difference, in standard deviations of its noise, decides nothing.
MIN_NOISY_DIFFERENCE: Final = 2


def judge_pair(
    stores: Stores,
    pair: VersionPair,
    results: Results | str,
    terms: ReleaseTerms,
    *,
    is_accepted: bool | None,
    may_name_clients: bool,
) -> tuple[Decision, Yardstick]:
    """Return the decision, and what the new version has reached.

    `results` is the reason if nothing was measured. `is_accepted` is the user's answer to a change of interface.
    """
    new = pair.new
    if isinstance(results, str):
        candidate = Candidate(read_yardstick(stores, new), decide_unmeasured(pair.live_version, results))
    else:
        by_client = None
        if may_name_clients and pair.live_version is not None:
            live = read_manifest(stores.models, new.task, pair.live_version)
            cloud_run_id = results.live_run_id if pair.place == "cloud" else None
            by_client = read_client_results(stores, pair.run, live, results.live, cloud_run_id)
        candidate = Candidate(
            read_yardstick(stores, new, results.new),
            compare_results(stores, pair, results, is_accepted=is_accepted),
            finds=count_reported_finds(results.new),
            live_finds=count_reported_finds(results.live),
            by_client=by_client,
        )
    candidate = replace(candidate, verdict=verdict_on(new), is_forecast=is_forecaster(stores, new))
    if is_accepted:
        spec = read_record(stores.models, keys.model_file(new.task, new.version, keys.SPEC_FILE), TaskSpec)
        candidate = replace(candidate, accepted_classes=spec.labels)
    return decide_release(candidate, terms), candidate.own


def compare_results(stores: Stores, pair: VersionPair, results: Results, *, is_accepted: bool | None) -> Decision:
    """Decide by the two results only, and store them if they say enough."""
    new = results.new
    old = results.live
    if (metric := choose_shared_score(new.metrics, old.metrics)) is None:
        return _leave_to_person(explain_missing_score(new.metrics, old.metrics))
    live = None
    caveats = [f"Both were measured {WORDS[pair.place or 'cloud']}, with {new.examples:,} examples"]
    if pair.live_version is not None:
        live = read_manifest(stores.models, pair.new.task, pair.live_version)
        if (measured_as := read_run_record(stores.runs, results.live_run_id).measured_as) is not None:
            caveats += measured_as.caveats
        caveats += [one for one in old.caveats if one not in caveats]
        value = new.metrics[metric]
        other = old.metrics[metric]
        scores = f"{metric} {format_decimal(value)} and {format_decimal(other)}"
        if new.examples < MIN_COMPARED_EXAMPLES:
            return _leave_to_person(f"{scores} rest on {new.examples} examples, fewer than {MIN_COMPARED_EXAMPLES}")
        if abs(value - other) < MIN_NOISY_DIFFERENCE * hypot(new.deviation or 0, old.deviation or 0):
            return _leave_to_person(f"the sites' noise hides the difference between {scores}")
        sentences = tuple(f"{one.removesuffix('.')}." for one in caveats)
        both = {pair.new.version: new.metrics, live.version: old.metrics}
        record_comparison(stores.models, live.task, MeasuredPair(metrics=both, caveats=sentences))
        caveats += list_omission_caveats(new.omissions, pair.place or "cloud")
        caveats += list_omission_advice(new.omissions, live.task)
    change = find_change(stores.models.get, pair.new, live)
    caveats += list_promotion_remarks(pair.new.lineage.get(THRESHOLDS, {}), pair.new.version, live, change)
    return decide_promotion(
        metric,
        new.metrics,
        live,
        old.metrics,
        0,
        caveats,
        change=change,
        is_accepted=is_accepted,
    )


def _leave_to_person(cause: str) -> Decision:
    return Decision(is_good_enough=False, why=f"it could not be judged, because {cause}", needs_person=True)


def decide_unmeasured(live_version: int | None, cause: str) -> Decision:
    """Leave a version to a person, unless it would replace none."""
    if live_version is not None:
        return _leave_to_person(cause)
    return Decision(is_good_enough=True, why=f"there was no live version. It was not measured, because {cause}")
