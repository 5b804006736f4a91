"""ServeVersion: make a version live.

It is the only step of the state machine `Promotion`. Running it there means that a promotion finishes even if the
command or request that started it has gone. A task's *live* version is the one that its pointer `served.json` in
ModelsBucket (`models`) names. The containers of the SageMaker endpoint follow that pointer.
"""

from edgetrain import keys
from edgetrain.contracts import Manifest, VersionPromotion
from edgetrain.models.inference.versions import add_attached_onnx
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.change_entries import caused_by
from edgetrain.storage.base import ObjectStore, read_record


def serve_version(
    models: ObjectStore, promotions: Promotions, endpoints: SageMakerEndpoints, request: VersionPromotion
) -> VersionPromotion:
    """Test the version at its endpoint, and make it the live one.

    The test is skipped if the task has no endpoint, as when a schedule promotes a version that only devices run.

    Raises:
        PromotionFailed: it has failed its self-test, or another promotion is in progress; the previous version stays
            live.
    """
    manifest = read_record(models, keys.model_file(request.task, request.version, keys.MANIFEST_FILE), Manifest)
    if endpoints.name_of(request.task) is not None:
        # A version of a task with its own training code is served from ONNX files. They may have been attached after it
        # was published, and are then missing from its manifest.
        promotions.test(endpoints, add_attached_onnx(manifest, models.get))
    # This writes the pointer only if its content is still `before`, as at the start of the promotion. It then waits
    # until the containers' cached copies have expired. Only a schedule names no endpoint.
    with caused_by("request" if request.endpoint else "schedule"):
        promotions.point(manifest, models, request.before)
    return request.model_copy(update={"is_live": True})
