"""`GET /device/site/model`: return the version that a run has published, to a site that has helped to train it.

A site has seen the model of each round in which it trained, but perhaps never the last one. It gets the files of the
published version, and nothing else of the run. So a private run releases only what it publishes.
"""

from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from itertools import batched
from typing import Final

from edgetrain import keys
from edgetrain.contracts import ClosedRound, Lineage, SharedModel, SiteRow, StoredFile
from edgetrain.errors import RequestRefused
from edgetrain.server.api.callers import site_of
from edgetrain.server.api.http import Request, Response, fresh, read_query
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.ports import Uploads
from edgetrain.server.api.queries import SiteModelQuery
from edgetrain.server.api.rounds.get_next_task import file_of
from edgetrain.server.state.fleet.sites import SiteStore
from edgetrain.server.state.run_history import find_row
from edgetrain.server.state.state_table import StateTable
from edgetrain.server.state.version_access import is_closed_by_operator
from edgetrain.server.state.version_interfaces import locate_architecture
from edgetrain.storage.base import ObjectStore, find_record

#: The number of rounds whose records are read concurrently.
ROUNDS_AT_ONCE: Final = 8


def get_site_model(
    models: Uploads, runs: ObjectStore, state_table: StateTable, sites: SiteStore, request: Request
) -> Response:
    """Return the manifest of the run's version, and URLs of the files that an operator's download has.

    Raises:
        RequestRefused: the caller is not a site or is suspended, no update of it is part of such a version, or an
            operator has closed or deleted the version.
    """
    name = site_of(request)
    run_id = read_query(request, SiteModelQuery).run
    if "suspended_at" in request.caller:
        raise RequestRefused(f"site {name} is suspended: ask the operator to restore it", code="client_set_aside")
    # All these cases have one answer, so that a site learns nothing about the runs of others.
    unknown = RequestRefused(
        f"run {run_id} has published no model with an update of site {name} since it joined: "
        "expected a run in `edgetrain site log` that has succeeded",
        code="run_not_found",
    )
    run = find_row(state_table, run_id)
    site = sites.find_joined(name)
    if site is None or run is None or run.model_version is None:
        raise unknown
    catalogue = Catalogue(models)  # not cached, because a version's number may be used again after a restore
    manifest = catalogue.with_attached(run.task, run.model_version)
    if not _has_trained(runs, site, manifest.lineage):
        raise unknown
    catalogue.refuse_deleted(run.task, manifest.version)
    if is_closed_by_operator(manifest, models.get):
        raise RequestRefused(
            f"the operator has closed version {manifest.version} of task {run.task}: ask the operator for it",
            code="version_closed",
        )
    files = {entry.name: StoredFile(key=entry.key, sha256=entry.sha256, size=entry.size) for entry in manifest.files}
    if (architecture := locate_architecture(models.find, manifest)) is not None:
        files[keys.ARCHITECTURE_FILE] = architecture
    return fresh(
        SharedModel(
            task=run.task,
            version=manifest.version,
            manifest=catalogue.manifest_bytes(run.task, manifest.version).decode(),
            files={name: file_of(models, file) for name, file in files.items()},
        )
    )


def _has_trained(runs: ObjectStore, site: SiteRow, lineage: Lineage) -> bool:
    """Return whether an update of the site has counted in a round up to the published one."""
    run_id = lineage.run_id
    if run_id is None or site.name not in lineage.sites:
        return False
    # Earlier rounds were those of another key, and perhaps of another organisation with this name.
    joined_at = datetime.fromisoformat(site.joined_at).timestamp()

    def has_counted(number: int) -> bool:
        closed = find_record(runs, keys.closed_round(run_id, number), ClosedRound)
        if closed is None or closed.started_at < joined_at:
            return False
        return any(update.kind == "site" and update.client == site.name for update in closed.updates)

    newest_first = range(lineage.round or 0, 0, -1)
    with ThreadPoolExecutor(ROUNDS_AT_ONCE) as pool:
        return any(any(pool.map(has_counted, some)) for some in batched(newest_first, ROUNDS_AT_ONCE, strict=False))
