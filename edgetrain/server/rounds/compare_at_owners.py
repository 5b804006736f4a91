"""Judge the version of a run with `promote` on its devices or at its sites, as a schedule does."""

from functools import partial

from edgetrain.contracts import Manifest, RunRecord
from edgetrain.contracts.metrics import main_metric
from edgetrain.models.evaluation.comparison import Decision, decide_promotion
from edgetrain.server.comparison.evidence import read_live_terms
from edgetrain.server.comparison.judging import decide_unmeasured, judge_pair
from edgetrain.server.comparison.measuring import Evaluation, find_finished_result, measure_pair, pair_versions
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.validation.places import explain_missing_place


def compare_at_owners(
    stores: RoundStores, run: RunRecord, new: Manifest, live: Manifest | None, *, has_failed: bool
) -> Decision | Evaluation:
    """Return the decision, or the evaluation that has to run first.

    If the last one `has_failed`, no other is asked for.

    The decision names no client, because every caller of the API may read it.
    """
    if live is None:
        return _decide_first(run, new)
    place = None if run.compared_at == "nowhere" else run.compared_at
    pair = pair_versions(run, new, live.version, place)
    results = measure_pair(stores, pair, partial(find_finished_result, stores))
    if isinstance(results, Evaluation):
        if not has_failed:
            return results
        results = f"the {place} have not measured version {results.input['base_version']}"
    terms = read_live_terms(stores, live)
    is_accepted = run.input.accept_interface_change
    decision, _ = judge_pair(stores, pair, results, terms, is_accepted=is_accepted, may_name_clients=False)
    return decision


def _decide_first(run: RunRecord, new: Manifest) -> Decision:
    """Judge a version that replaces none by its run's own metrics, so that the owners are asked for nothing more."""
    if new.metrics:
        return decide_promotion(main_metric(new.metrics), new.metrics, None, {}, 0)
    if run.compared_at == "nowhere":
        return decide_unmeasured(None, explain_missing_place(run.input))
    return decide_unmeasured(None, f"the {run.compared_at} have shared no metrics")
