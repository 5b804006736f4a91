"""PromoteResult: make a run's version the live version if it passes its self-test and is no worse than the current live version."""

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
    TaskSpec,
)
from edgetrain.errors import PromotionFailed, SelfTestFailed, TransientError
from edgetrain.federated.privacy.audience import describe_api_audience
from edgetrain.models.evaluation.comparison import decide_promotion, warn_beside_verdict
from edgetrain.models.inference.self_test import load_tested
from edgetrain.models.inference.versions import list_needed_files
from edgetrain.server.live_comparison import fetch_files, measure_both
from edgetrain.server.rounds.shared import RoundStores, read_run_index, read_test_set
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.version_interfaces import find_change, find_live
from edgetrain.storage.base import parse_record, read_record


def promote_result(stores: RoundStores, promotions: Promotions, request: PromoteResultRequest) -> PublishedModel:
    """Promote the version or not, and end the run with the reason in its row. A decision is made only once.

    If `request.error` is set, an earlier call has failed permanently, and this one only records that.

    Raises:
        TransientError: another version was promoted meanwhile; a retry compares with that one.
    """
    run, version = read_run_record(stores.runs, request.run_id), request.version
    key = keys.model_file(run.task, version, keys.MANIFEST_FILE)

    def is_undecided(row: RunRow) -> bool:
        return row.model_version == version and row.promotion is None

    if is_undecided(stores.state_table.run(run.run_id)):
        manifest = read_record(stores.models, key, Manifest)
        promotion = _promote_if_good_enough(stores, promotions, run, manifest, request.error)
        if promotion.is_promoted:
            remarks = {"audience": describe_api_audience(manifest), "warning": warn_beside_verdict(manifest)}
            promotion = promotion.model_copy(update=remarks)
        ended = {"status": "SUCCEEDED", "promotion": promotion, "error": None, "cause": None}
        stores.state_table.change_run(
            run.run_id, lambda row: row.model_copy(update=ended) if is_undecided(row) else row
        )
    return PublishedModel(run_id=run.run_id, task=run.task, version=version, manifest_key=key)


def _promote_if_good_enough(
    stores: RoundStores, promotions: Promotions, run: RunRecord, manifest: Manifest, error: str | None
) -> RunPromotion:
    """Promote the version if it is good enough and there was no earlier `error`. Return whether it is the live version now, and why."""
    before = promotions.standing(run.task)
    pointer = None if before is None else parse_record(before.encode(), keys.served_pointer(run.task), ServedPointer)
    if pointer is not None and pointer.version == manifest.version:
        return RunPromotion(is_promoted=True, why="it was already promoted")
    if error is not None:
        why = f"the promotion failed with {error}: see the log of the function PromoteResult"
        return RunPromotion(is_promoted=False, why=why, obstacle="failed")
    promotion = _judge_version(stores, run, manifest, find_live(stores.models, run.task))
    if promotion.is_promoted:
        try:
            promotions.point(manifest, stores.models, before)
        except PromotionFailed as failure:
            raise TransientError(str(failure)) from failure
    return promotion


def _judge_version(stores: RoundStores, run: RunRecord, manifest: Manifest, live: Manifest | None) -> RunPromotion:
    """Return whether the version may replace the live version, and why. If the two cannot be compared, a person has to decide."""
    deadline = time.monotonic() + limits.MAX_BATCH_SECONDS
    with fetch_files(stores.models, manifest, (*list_needed_files(manifest), keys.SPEC_FILE)) as folder:
        try:
            load_tested(folder, manifest.golden)
        except SelfTestFailed as error:
            return RunPromotion(is_promoted=False, why=str(error), obstacle="failed")
        spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
    index = read_run_index(stores, run)
    metrics, of_live = measure_both(stores.models, manifest, live, read_test_set(stores, index.test), index, deadline)
    in_verdict = index.list_caveats(run.input.base_version)
    caveats = of_live.caveats
    if not run.is_protected:
        caveats += tuple(one for one in index.earlier_caveats if one not in in_verdict)
    change = find_change(stores.models.get, manifest, live)
    decision = decide_promotion(
        spec.metrics[0],
        manifest.metrics | metrics,
        live,
        of_live.obstacle or of_live.metrics,
        0,
        caveats,
        change=change,
        is_accepted=run.input.accept_interface_change,
    )
    why = decision.explain(run.task, manifest.version)
    return RunPromotion(
        is_promoted=decision.is_good_enough,
        why=why,
        interface_change=change,
        obstacle="needs_person" if decision.needs_person else None,
    )
