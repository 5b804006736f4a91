"""`POST /models/{task}/comparisons`: measure two versions on the same examples, as a run with `promote` does.

Measuring a version takes a run without rounds, which lasts longer than a request. So the caller drives the comparison:
each answer names the next run to start, and the caller asks again once it has succeeded. This function therefore needs
no permission to start runs.

The *place* of a comparison is where both versions are measured: on devices, at sites, or in the cloud. An *obstacle* is
a sentence that says why they cannot be compared. `fresh` makes a successful response that must not be cached.
"""

from functools import partial

from edgetrain import keys
from edgetrain.contracts import DataIndex, Manifest, RunRecord
from edgetrain.server.api.callers import check_admin
from edgetrain.server.api.http import Request, Response, fresh, parameters, read_body
from edgetrain.server.api.models.catalogue import Catalogue
from edgetrain.server.api.models.messages import ComparisonRequest, ComparisonStep
from edgetrain.server.comparison.evidence import EvidenceStores
from edgetrain.server.comparison.gate import check_conclusive
from edgetrain.server.comparison.judging import record_results
from edgetrain.server.comparison.measuring import (
    Evaluation,
    VersionPair,
    find_finished_result,
    measure_pair,
    pair_versions,
)
from edgetrain.server.state.current_task import find_index, read_program
from edgetrain.server.validation import places
from edgetrain.storage.base import find_record


def compare_versions(
    stores: EvidenceStores, catalogue: Catalogue, find_site: places.FindSite, request: Request
) -> Response:
    """Return the evaluation that has to run next. After the last one, store and return the comparison.

    `catalogue` reads the published versions, and `find_site` looks up a site's row by its name.

    Raises:
        RequestRefused: the caller is not an administrator, or a version is missing.
    """
    check_admin(request)
    parameters(request)  # refuses any query parameter, because this route has none
    task = request.path["task"]
    wanted = read_body(request, ComparisonRequest)
    new = catalogue.manifest(task, wanted.version)
    # `beside` is the version to compare with, usually the live one.
    old = catalogue.manifest(task, wanted.beside)
    by_published_metrics = catalogue.compare(new, old)
    # Both were measured on the same examples, or an earlier comparison has been stored. Nothing needs to run.
    if by_published_metrics.is_same_data:
        return fresh(ComparisonStep(comparison=by_published_metrics))
    # Each step returns a text in place of its result if the versions cannot be measured; it says why.
    if isinstance(pair := _make_pair(stores, new, old, find_site), str):
        return fresh(ComparisonStep(comparison=by_published_metrics, obstacle=pair))
    results = measure_pair(stores, pair, partial(find_finished_result, stores))
    if isinstance(results, str):
        return fresh(ComparisonStep(comparison=by_published_metrics, obstacle=results))
    # An `Evaluation` is a run without rounds that has no result yet, and that the caller has to start.
    if isinstance(results, Evaluation):
        return fresh(
            ComparisonStep(
                comparison=by_published_metrics, place=pair.place, run=results.input | {"run_id": results.run_id}
            )
        )
    doubt = check_conclusive(record_results(stores, pair, results))
    # The same call as above now finds the results, if they were conclusive.
    measured = catalogue.compare(new, old)
    return fresh(ComparisonStep(comparison=measured, obstacle=None if doubt is None else doubt.why))


def _make_pair(stores: EvidenceStores, new: Manifest, old: Manifest, find_site: places.FindSite) -> VersionPair | str:
    """Return the versions with the place in which they can be measured, or why there is none."""
    run_id = new.lineage.run_id
    run = None if run_id is None else find_record(stores.runs, keys.run_record(run_id), RunRecord)
    if run is None:
        return f"version {new.version} has no federated run whose clients could measure it"
    index = find_index(stores.data, new.task) or DataIndex.without_data(new.task)
    # Devices that were not asked for metrics have trained on their test examples, too, and so cannot measure the
    # version. `device_metrics` is therefore set to what the run really did.
    asked = run.input.model_copy(update={"device_metrics": run.devices_report})
    # The second result of `read_program` is the `task.json` of the task's current program.
    place = places.choose_place(asked, index, read_program(stores.models, index)[1], find_site)
    if place is None:
        return places.explain_missing_place(run.input)
    if why := places.explain_incomparable(old, run.input, place, index, find_site):
        return why
    return pair_versions(run, new, old.version, place)
