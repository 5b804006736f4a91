"""`GET /models`: list the tasks that have published versions, and which version their endpoints and devices run.

`routes.py` in this folder declares the route. The query may name one `task`, and may ask for the quicker
`view=overview`. A `Catalogue` reads the versions' manifests and each task's live version from ModelsBucket. Roll-outs
come from the state table, through `devices`.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from edgetrain.common.at_once import map_at_once
from edgetrain.contracts.devices import RolloutDocument
from edgetrain.errors import RequestRefused
from edgetrain.models.inference.versions import is_detector
from edgetrain.server.api.http import Request, Response, fresh, read_query
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.models.messages import ModelEntry, ModelList, ServedVersion
from edgetrain.server.api.models.summaries import summarise_version
from edgetrain.server.api.queries import ModelsQuery
from edgetrain.server.state.fleet.devices import DeviceStore

#: Tasks that are looked up concurrently.
AT_ONCE: Final = 8


def list_models(
    catalogue: Catalogue,
    first_versions: Mapping[str, int | None],
    devices: DeviceStore,
    request: Request,
    *,
    can_roll_out: bool,
    has_endpoints: bool,
) -> Response:
    """Return all of them, or the one that the query names. `first_versions` is as in `Catalogue.labelled`.

    Raises:
        RequestRefused: a parameter is wrong.
    """
    # `first_versions` has the version that a task's own endpoint serves before any promotion. `can_roll_out` and
    # `has_endpoints` describe the deployment, and are only passed on to the caller.
    query = read_query(request, ModelsQuery)
    is_overview = query.view is not None

    def describe(task: str) -> ModelEntry | None:
        """Return a task's entry, or None if it has no published version."""
        # Both lists begin with the newest version. The overview's is quicker to make, but may have deleted ones.
        versions = catalogue.list_up_to_newest(task) if is_overview else catalogue.published(task).get(task)
        if not versions:
            return None
        rollout = devices.rollout(task)
        live = catalogue.live(task, first_versions)
        # The entry summarises the newest version, and also the live one if that is another.
        manifests = [catalogue.manifest(task, versions[0])]
        if live is not None and live != versions[0]:
            with suppress(RequestRefused):  # a deployment may name a first version that is not installed yet
                manifests.append(catalogue.manifest(task, live))
        return ModelEntry(
            task=task,
            versions=len(versions),
            newest=versions[0],
            is_detector=is_detector(manifests[0]),
            # `is_changing` is always False, because a promotion replaces no containers.
            endpoint=ServedVersion(version=live, is_changing=False, is_deployed=has_endpoints),
            rollout=None if rollout is None else RolloutDocument.of(rollout),
            rolled_back=None if rollout is None else rollout.rolled_back,
            summaries=tuple(map(summarise_version, manifests)),
        )

    tasks = catalogue.list_tasks() if query.task is None else [query.task]
    entries = tuple(filter(None, map_at_once(describe, tasks, AT_ONCE)))
    # `fresh` forbids caching the response.
    return fresh(ModelList(models=entries, can_roll_out=can_roll_out))
