"""PromoteModel: test a central training's version at its endpoint, and make it the live one.

This is a step of the central training's state machine, and `lambdas/central/promote_model/` calls it. An *endpoint* is
the SageMaker endpoint that answers predictions for a task. A task's *pointer* names its live version, and endpoints
follow it. The pointer is moved only after the version has passed its self-test at the endpoint.

If the version fails its self-test, or the task has no endpoint, a rejection is returned, and the state machine passes
it to RejectModel. A version that endpoints cannot run at all raises an error instead, which leads to FailTraining. A
success ends the training here, by writing its outcome.
"""

import time

from edgetrain import keys
from edgetrain.contracts import Manifest, PromoteModelRequest, Promotion, TrainingOutcome
from edgetrain.contracts.verdicts import Verdict
from edgetrain.errors import PromotionFailed
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.server.central.ending import end_training
from edgetrain.server.rounds.shared import Clock, RoundStores
from edgetrain.server.state.central.endpoints import SageMakerEndpoints, no_endpoint
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.change_entries import caused_by
from edgetrain.storage.base import find_record, read_record, write_record


def promote_model(
    stores: RoundStores,
    promotions: Promotions,
    endpoints: SageMakerEndpoints,
    request: PromoteModelRequest,
    *,
    clock: Clock = time.time,
) -> Promotion:
    """Make the version live, or reject it if it fails its self-test.

    The previous pointer is recorded first, so that a retry overwrites no later promotion.
    If the training has ended, the promotion is not started again: another version may be live by now.

    Args:
        stores: The deployment's buckets and metrics.
        promotions: Reads and moves the pointers.
        endpoints: Finds and calls a task's endpoint.
        request: The training, with its task and the version that it has published.
        clock: Returns the time, in seconds since 1970.

    Raises:
        ModelNotFound: endpoints cannot run the version, for example because it lacks a file that they need.
        PromotionFailed: another promotion is in progress.
        TransientError: the endpoint or S3 did not answer; a retry may succeed.
    """
    manifest = read_record(stores.models, keys.model_file(request.task, request.version, keys.MANIFEST_FILE), Manifest)
    # The record is written only once. A retry gets that of the first attempt back, and with it `before`, the pointer's
    # content at that time (`standing`).
    began = write_record(
        stores.runs,
        keys.training_file(request.training_id, keys.PROMOTION_FILE),
        Promotion(
            training_id=request.training_id,
            task=request.task,
            version=request.version,
            endpoint=endpoints.name_of(request.task),
            before=promotions.standing(request.task),
        ),
    )
    if (ended := _ended(stores, began)) is not None:
        return ended
    if endpoints.name_of(request.task) is None:
        return began.model_copy(update={"state": "REJECTED", "why": str(no_endpoint(request.task))})
    try:
        promotions.test(endpoints, manifest)
    except PromotionFailed as error:
        return began.model_copy(update={"state": "REJECTED", "why": str(error)})
    # The pointer is moved only if its content is still `before`. A retry that finds this version live succeeds.
    with caused_by("training", training=request.training_id):
        promotions.point(manifest, stores.models, began.before)
    return _promoted(stores, began, clock, verdict_on(manifest))


def _ended(stores: RoundStores, promotion: Promotion) -> Promotion | None:
    """Return the promotion's final state if its training has ended, otherwise None."""
    key = keys.training_file(promotion.training_id, keys.OUTCOME_FILE)
    outcome = find_record(stores.runs, key, TrainingOutcome)
    if outcome is None:
        return None
    if outcome.status == "PROMOTED":
        return promotion.model_copy(update={"state": "PROMOTED"})
    return promotion.model_copy(update={"state": "REJECTED", "why": outcome.why})


def _promoted(stores: RoundStores, promotion: Promotion, clock: Clock, verdict: Verdict | None) -> Promotion:
    """End the training as promoted, count that in a CloudWatch metric, and return the promotion's final state."""
    what = f"endpoint {promotion.endpoint} serves it"
    if verdict is not None and verdict.is_poor:
        # A verdict without an `assessment` is taken for a detector's.
        what += f", although it is a poor {'detector' if verdict.assessment is None else 'model'}"
    end_training(stores, promotion.training_id, "PROMOTED", what, clock, version=promotion.version)
    stores.measures.add("PromoteModelPromoted")
    return promotion.model_copy(update={"state": "PROMOTED"})
