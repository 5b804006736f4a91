"""Make the pretrained detectors of a new deployment live, so that it answers before anything is trained.

There are two: a small one for the task `objects`, and a larger one that is downloaded, for the task `coco`. Each step
can be repeated, and none replaces anything of the user's.

To *register* a detector is to store it as a version of its task, with a manifest that describes it. To *promote* a
version is to make it the *live* one, with which the endpoint answers. The *shared endpoint* serves all tasks that have
no endpoint of their own. `detector.is_version(manifest)` is true if a version is that pretrained detector.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace
from typing import Literal

from edgetrain import keys
from edgetrain.aws.cold_start import ColdStart
from edgetrain.contracts import Manifest
from edgetrain.contracts.detectors import COCO_TASK, PRETRAINED_TASK
from edgetrain.errors import ServiceBusy, TransientError, UsageError
from edgetrain.server.setup.pretrained import PretrainedDetector, register_next_version
from edgetrain.server.state.central.endpoints import STARTING, SageMakerEndpoints
from edgetrain.server.state.central.promoting import promote
from edgetrain.server.state.central.promotions import Promotions
from edgetrain.server.state.live_version import read_served_pointer
from edgetrain.server.state.published_versions import read_manifests
from edgetrain.server.state.state_table import StateTable
from edgetrain.server.state.version_interfaces import find_live
from edgetrain.storage.base import ObjectStore


@dataclass(frozen=True, kw_only=True)
class FirstDetectors:
    """Serves the pretrained detectors on the shared endpoint.

    `data` and `models` are DataBucket and ModelsBucket. `promotions` stores which version is live, and `endpoints`
    calls SageMaker. `own_endpoints` are the tasks that have an endpoint of their own. `say` shows progress to the user.
    """

    data: ObjectStore
    models: ObjectStore
    state_table: StateTable
    promotions: Promotions
    endpoints: SageMakerEndpoints
    own_endpoints: Collection[str]
    say: Callable[[str], None]

    def serve_small(self, detector: PretrainedDetector) -> None:
        """Promote the small detector, if it is registered and its task has no live version.

        The task's own endpoint comes with that detector, and needs no promotion.

        Raises:
            PromotionFailed, TransientError: see `promote`.
        """
        if PRETRAINED_TASK in self.own_endpoints or read_served_pointer(self.models, PRETRAINED_TASK) is not None:
            return
        for manifest in read_manifests(self.models, PRETRAINED_TASK):
            if detector.is_version(manifest):
                self._promote_first(manifest)

    def serve_coco(
        self, detector: PretrainedDetector, *, is_wanted: bool = True
    ) -> Literal["live", "name_taken", "skipped"]:
        """Register and promote a detector as task `coco`, unless the user has a task of this name.

        If `is_wanted` is False, nothing is downloaded or changed, and the result only reports the present state.

        Returns:
            "live" if the detector is live, "name_taken" if the task is the user's, and otherwise "skipped".

        Raises:
            UsageError: the user has taken the name while the detector was loaded.
            PromotionFailed, TransientError: see `promote`.
        """
        live = find_live(self.models, COCO_TASK)
        if live is not None and detector.is_version(live):
            return "live"
        if self._has_own_coco(detector):
            return "name_taken"
        if not is_wanted:
            return "skipped"

        def load() -> Mapping[str, bytes]:
            files = detector.load()
            if self._has_own_coco(detector):
                raise UsageError(f"your own task {COCO_TASK} was created during the download")
            self.say(f"uploading {sum(map(len, files.values())) / 1e6:.0f} MB as task {COCO_TASK}")
            return files

        # The wrapped `load` checks the name again after the download, before anything is stored.
        registered = register_next_version(self.models, self.state_table, COCO_TASK, replace(detector, load=load))
        self._promote_first(registered.manifest)
        return "live"

    def _has_own_coco(self, detector: PretrainedDetector) -> bool:
        """Return whether task `coco` has data, a program or a version of the user's, even a deleted one."""
        return (
            self.data.find(keys.dataset_pointer(COCO_TASK)) is not None
            or self.models.find(keys.program_pointer(COCO_TASK)) is not None
            or not all(map(detector.is_version, read_manifests(self.models, COCO_TASK, with_deleted=True)))
        )

    def _promote_first(self, manifest: Manifest) -> None:
        """Promote a version, and retry while the endpoint is still starting.

        Raises:
            PromotionFailed: another version has been promoted meanwhile, which stays live.
        """
        cold_start = ColdStart(self.say)  # this is the first request to a new endpoint
        while True:
            try:
                # With `replace=False`, the promotion succeeds only if no other version is live.
                promote(self.promotions, self.endpoints, manifest, self.models, self.say, replace=False)
            except TransientError as error:
                # Only the codes in `STARTING` mean that the endpoint may still be starting. Other errors are raised.
                cause = error.__cause__
                if not isinstance(cause, ServiceBusy) or cause.code not in STARTING:
                    raise
                # `pause` waits before the next attempt, and returns False when the time for a cold start is over.
                if not cold_start.pause(cause.retry_after):
                    raise
            else:
                return
