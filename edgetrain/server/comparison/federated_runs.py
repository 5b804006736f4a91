"""Ask the gate about the version of a run with `promote`: on its imported test set, on devices or at sites.

The state PromoteResult (`server/rounds/promote_result.py`) calls one of the two functions, and acts on the `Decision`.
This module only collects the evidence. The terms:

- The *gate* (`decide_going_live`) has the rules for whether a new version may replace the live one. It takes `Scores`,
  or `Unmeasured` with the reason for which there are none.
- The *owners* are the devices or sites that hold the data, and the *place* says which of the two.
- An `Evaluation` is a run without rounds, in which the owners measure one version.
- A *caveat* is a sentence on why a comparison may be unfair. It is shown, and decides nothing.
- A *change* of interface is a difference between the two versions' inputs or answers.
- A *protected* run has differential privacy, for clients or for examples.
"""

from dataclasses import replace
from functools import partial

from edgetrain.contracts import DataIndex, Manifest, RunRecord
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.verdicts import MeasuredPair
from edgetrain.models.evaluation.threshold_changes import list_promotion_remarks
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.evidence import EvidenceStores, read_live_terms, read_track_record
from edgetrain.server.comparison.facts import Scores, Unmeasured
from edgetrain.server.comparison.gate import check_conclusive
from edgetrain.server.comparison.judging import judge_pair, judge_version, read_pair_record
from edgetrain.server.comparison.measuring import Evaluation, find_finished_result, measure_pair, pair_versions
from edgetrain.server.comparison.on_test_set import make_scores, measure_both
from edgetrain.server.state.comparisons import record_comparison
from edgetrain.server.state.version_interfaces import find_change, read_version_spec
from edgetrain.server.validation.places import explain_missing_place


def judge_run_in_cloud(
    stores: EvidenceStores,
    run: RunRecord,
    new: Manifest,
    live: Manifest | None,
    *,
    index: DataIndex,
    test_set: bytes,
    deadline: float,
) -> Decision:
    """Measure both versions on the run's imported test set, and return the gate's decision.

    Args:
        stores: Where the versions and their runs are.
        run: The run that has trained the new version.
        new: The run's version.
        live: The version that it would replace, if there is one.
        index: The index of the run's imported data.
        test_set: The file of that index's test set.
        deadline: The time of `time.monotonic` at which the measurement of the live version is given up.
    """
    models = stores.models
    spec = read_version_spec(models, run.task, new.version)
    # The number of new examples and the stored results come from the data, and a protected run publishes neither.
    of_new, of_live = measure_both(models, new, live, test_set, index, deadline, counts_new=not run.is_protected)
    change = find_change(models.get, new, live)
    remarks = list_promotion_remarks(new.lineage.thresholds, new.version, live, change)
    # The fresh metrics take precedence. Only the published ones have a detector's baseline, the constant box.
    scores = make_scores(spec, replace(of_new, metrics=new.metrics | of_new.metrics), live, of_live, change, remarks)
    scores = replace(scores, is_count_private=run.is_protected)
    if not run.is_protected and live is not None and of_live.metrics and check_conclusive(scores) is None:
        # Both versions' results are stored with the task's models, as a `MeasuredPair`.
        both = {new.version: of_new.metrics, live.version: of_live.metrics}
        record_comparison(models, run.task, MeasuredPair(metrics=both, caveats=of_live.caveats, margin=of_live.margin))
    is_change_accepted = run.input.accept_interface_change
    record = read_track_record(stores, new, read_live_terms(stores, live), is_change_accepted=is_change_accepted)
    record = replace(record, finds=of_new.finds, live_finds=of_live.finds)
    return judge_version(models, new, scores, record, is_change_accepted=is_change_accepted)


def judge_run_at_owners(
    stores: EvidenceStores, run: RunRecord, new: Manifest, live: Manifest | None, *, has_failed: bool
) -> Decision | Evaluation:
    """Return the gate's decision after a comparison on devices or at sites, or the evaluation that has to run first.

    Args:
        stores: Where the versions and their runs are.
        run: The run that has trained the new version. Its `compared_at` names the place.
        new: The run's version.
        live: The version that it would replace, if there is one.
        has_failed: Whether the last evaluation has failed. Then no other is asked for.
    """
    is_change_accepted = run.input.accept_interface_change
    # The *terms* have what the gate needs besides today's scores, such as what the live version has reached.
    terms = read_live_terms(stores, live)
    if live is None:
        record = read_track_record(stores, new, terms, is_change_accepted=is_change_accepted)
        today = _get_own_results(run, new)
        return judge_version(stores.models, new, today, record, is_change_accepted=is_change_accepted)
    place = None if run.compared_at == "nowhere" else run.compared_at
    pair = pair_versions(run, new, live.version, place)
    # This gives both versions' results, or the evaluation that is still needed, or a text on why there are no results.
    results = measure_pair(stores, pair, partial(find_finished_result, stores))
    if isinstance(results, Evaluation):
        if not has_failed:
            return results
        results = f"the {place} have not measured version {results.input['base_version']}"
    # Every caller of the API may read a run's decision, so it names no client.
    record = read_pair_record(
        stores, pair, results, terms, is_change_accepted=is_change_accepted, may_name_clients=False
    )
    return judge_pair(stores, pair, results, record, is_change_accepted=is_change_accepted)


def _get_own_results(run: RunRecord, new: Manifest) -> Scores | Unmeasured:
    """Return what the run itself has measured, for a version that replaces none.

    There is nothing to compare it with, so the owners are asked for no evaluation.
    """
    if new.metrics:
        return Scores(main_metric(new.metrics), new.metrics)
    if run.compared_at == "nowhere":
        return Unmeasured(live_version=None, cause=explain_missing_place(run.input))
    return Unmeasured(live_version=None, cause=f"the {run.compared_at} have shared no metrics")
