"""Promotes a version and waits until it is served (see `edgetrain.server.state.central.promotions`).

The endpoint's containers serve the version that a task's *pointer*, a small object in ModelsBucket, names. A version's
*self-test* is a stored input with the answer that its model has to give.
"""

from collections.abc import Callable
from dataclasses import dataclass

from edgetrain.contracts import Manifest, ServedPointer
from edgetrain.contracts.seen import SeenLive
from edgetrain.server.state.central.endpoints import SageMakerEndpoints
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.deleted_versions import refuse_deleted_version
from edgetrain.server.state.seen import check_live
from edgetrain.storage.base import ObjectStore

Progress = Callable[[str], None]


@dataclass(frozen=True)
class Promoted:
    """The live version and the previous one (None for the first promotion)."""

    version: int
    previous: int | None


def promote(
    promotions: Promotions,
    endpoints: SageMakerEndpoints,
    manifest: Manifest,
    models: ObjectStore,
    progress: Progress,
    *,
    replace: bool = True,
    seen: SeenLive | None = None,
) -> Promoted:
    """Test a version at its endpoint, and make it the live one.

    Without `replace`, it must be the task's first promotion. With `seen`, it replaces only that version.

    Raises:
        ChangedMeanwhile: another version is live than the one that was seen.
        ModelNotFound: endpoints cannot run the version.
        PromotionFailed: it has failed its self-test, or another promotion is in progress;
            the previous version stays live.
        TransientError: the endpoint did not answer.
    """
    # `before` is the pointer's JSON. It is read before the test, and the pointer is replaced only if it is still the
    # same. None requires that there is no pointer.
    before = promotions.standing(manifest.task) if replace else None
    check_live(seen, before)
    progress(f"testing {manifest.task} version {manifest.version} at the endpoint")
    promotions.test(endpoints, manifest)
    refuse_deleted_version(models.get, manifest.task, manifest.version)  # the test may have taken minutes
    # This writes the pointer, and waits until the containers' cached copies of it have expired.
    promotions.point(manifest, models, before)
    previous = None if before is None else ServedPointer.model_validate_json(before).version
    note(previous_version=previous)
    return Promoted(manifest.version, previous)
