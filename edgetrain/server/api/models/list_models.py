"""`GET /models`: list the tasks that have versions, with those that their endpoints and devices run."""

from collections.abc import Mapping

from edgetrain.contracts.devices import RolloutDocument
from edgetrain.models.inference.versions import is_detector
from edgetrain.server.api.http import Request, Response, fresh, parameters
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.models.messages import ModelEntry, ModelList, ServedVersion
from edgetrain.server.state.fleet.devices import DeviceStore


def list_models(
    catalogue: Catalogue,
    first_versions: Mapping[str, int | None],
    devices: DeviceStore,
    request: Request,
    *,
    can_roll_out: bool,
    has_endpoints: bool,
) -> Response:
    """Return all of them. `first_versions` is as in `Catalogue.labelled`.

    Raises:
        RequestRefused: the query has parameters.
    """
    parameters(request)
    entries = []
    for task, versions in sorted(catalogue.published().items()):
        rollout = devices.rollout(task)
        entries.append(
            ModelEntry(
                task=task,
                versions=len(versions),
                newest=versions[0],
                is_detector=is_detector(catalogue.manifest(task, versions[0])),
                endpoint=ServedVersion(
                    version=catalogue.live(task, first_versions), is_changing=False, is_deployed=has_endpoints
                ),
                rollout=None if rollout is None else RolloutDocument.of(rollout),
            )
        )
    return fresh(ModelList(models=tuple(entries), can_roll_out=can_roll_out))
