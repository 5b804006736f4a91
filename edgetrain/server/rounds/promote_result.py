"""PromoteResult: make a run's version the live one, if it passes its self-test and the gate.

The *self-test* loads the version, and also checks known answers (`golden`) if its manifest has any. The *gate* decides
whether it is good enough to replace the live version. *Owners* are the devices or sites that hold the data. The
*pointer* is the object in S3 that names a task's live version.
"""

import time

from edgetrain import keys, limits
from edgetrain.contracts import (
    Manifest,
    PromoteResultRequest,
    PublishedModel,
    RunPromotion,
    RunRecord,
    RunRow,
    ServedPointer,
)
from edgetrain.errors import PromotionFailed, SelfTestFailed, TransientError
from edgetrain.federated.privacy.audience import describe_api_audience
from edgetrain.models.evaluation.comparison import warn_beside_verdict
from edgetrain.models.inference.self_test import load_tested
from edgetrain.models.inference.versions import list_needed_files
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.federated_runs import judge_run_at_owners, judge_run_in_cloud
from edgetrain.server.comparison.measuring import Evaluation
from edgetrain.server.comparison.on_test_set import fetch_files
from edgetrain.server.rounds.shared import RoundStores, read_test_set
from edgetrain.server.state.causes import failure_of
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.change_entries import caused_by
from edgetrain.server.state.live_version import find_live_version, read_manifest
from edgetrain.server.state.run_history import read_index_of, read_run_record
from edgetrain.server.state.version_interfaces import find_change
from edgetrain.storage.base import parse_record, read_record


def promote_result(stores: RoundStores, promotions: Promotions, request: PromoteResultRequest) -> PublishedModel:
    """Promote the version or not, and end the run with the reason in its row. A decision is made only once.

    If devices or sites have to measure a version first, the reply has that `evaluation`,
    and the state machine calls again after it.
    If `request.error` is set, an earlier call has failed permanently, and this one only records that.

    Raises:
        TransientError: another version was promoted meanwhile; a retry compares with that one.
    """
    run = read_run_record(stores.runs, request.run_id)
    version = request.version
    key = keys.model_file(run.task, version, keys.MANIFEST_FILE)
    published = PublishedModel(run_id=run.run_id, task=run.task, version=version, manifest_key=key)

    def is_undecided(row: RunRow) -> bool:
        return row.model_version == version and row.promotion is None

    if is_undecided(stores.state_table.run(run.run_id)):
        manifest = read_record(stores.models, key, Manifest)
        promotion = _promote_if_good_enough(stores, promotions, run, manifest, request)
        if isinstance(promotion, Evaluation):
            return published.model_copy(update={"evaluation": {**promotion.input, "run_id": promotion.run_id}})
        if promotion.is_promoted:
            audience = describe_api_audience(manifest)
            # The same sentence about who can query the model, without the names of the sites.
            anonymous_audience = describe_api_audience(manifest, names_sites=False)
            remarks = {
                "audience": audience,
                "anonymous_audience": None if anonymous_audience == audience else anonymous_audience,
                "warning": warn_beside_verdict(manifest),
            }
            promotion = promotion.model_copy(update=remarks)
        ended = {"status": "SUCCEEDED", "promotion": promotion, "error": None, "cause": None}
        # A second call may have decided meanwhile, and the first decision stays.
        stores.state_table.change_run(
            run.run_id, lambda row: row.model_copy(update=ended) if is_undecided(row) else row
        )
    return published


def _promote_if_good_enough(
    stores: RoundStores, promotions: Promotions, run: RunRecord, manifest: Manifest, request: PromoteResultRequest
) -> RunPromotion | Evaluation:
    """Promote the version if it is good enough and there was no earlier error.

    Return the outcome, or the evaluation that it needs.
    """
    # The pointer is read before the comparison and replaced only if it is still the same, so that a version which
    # somebody promotes meanwhile is not replaced unseen.
    before = promotions.standing(run.task)
    pointer = None if before is None else parse_record(before.encode(), keys.served_pointer(run.task), ServedPointer)
    if pointer is not None and pointer.version == manifest.version:
        # An earlier call has stopped between the pointer and the run's row, or a person was faster.
        return RunPromotion(is_promoted=True, why="it was already promoted")
    if request.error is not None:
        why = f"the promotion failed with {request.error}: see the log of the function PromoteResult"
        return RunPromotion(is_promoted=False, why=why, obstacle="failed")
    promotion = _judge_version(stores, run, manifest, request.failed_evaluation)
    if isinstance(promotion, RunPromotion) and promotion.is_promoted:
        try:
            with caused_by("run", run=run.run_id):
                promotions.point(manifest, stores.models, before)
        except PromotionFailed as failure:
            # The pointer has changed since it was read. A retry compares the version with the new live one.
            raise TransientError(str(failure)) from failure
    return promotion


def _judge_version(
    stores: RoundStores, run: RunRecord, manifest: Manifest, failure: dict[str, str | None] | None
) -> RunPromotion | Evaluation:
    """Return whether the version may replace the live version, and why; or the evaluation that it needs first."""
    # The comparison has to end shortly before Lambda's longest time-out.
    deadline = time.monotonic() + limits.MAX_BATCH_SECONDS
    # If no version was ever promoted, the one that all devices run counts as live.
    live_version = find_live_version(stores.models, stores.devices, run.task)
    live = None if live_version is None else read_manifest(stores.models, run.task, live_version)
    with fetch_files(stores.models, manifest, (*list_needed_files(manifest), keys.SPEC_FILE)) as folder:
        try:
            load_tested(folder, manifest.golden)
        except SelfTestFailed as error:
            return RunPromotion(is_promoted=False, why=str(error), obstacle="failed")
    decision: Decision | Evaluation
    if run.compared_at is None:
        # Without `compared_at`, the versions are compared here on the imported test set, and not at devices or sites.
        index = read_index_of(stores.data, run)
        test_set = read_test_set(stores, index.test)
        decision = judge_run_in_cloud(stores, run, manifest, live, index=index, test_set=test_set, deadline=deadline)
    else:
        decision = judge_run_at_owners(stores, run, manifest, live, has_failed=failure is not None)
    if isinstance(decision, Evaluation):
        return decision
    # A failure may name a site, so it stays out of `why`: only administrators get `cause`.
    cause = None
    if failure is not None and decision.needs_person:
        name = failure.get("Error") or ""
        cause = failure_of(name, failure.get("Cause") or name).cause
    return RunPromotion(
        is_promoted=decision.is_good_enough,
        why=decision.explain(run.task, manifest.version),
        interface_change=find_change(stores.models.get, manifest, live),
        obstacle="needs_person" if decision.needs_person else None,
        cause=cause,
    )
