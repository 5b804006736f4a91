"""`POST /models/{task}/promotions` starts making a version live, and `GET .../promotions/{id}` follows that.

A cold endpoint may need longer than a request lasts, so an execution of the state machine `Promotion` does the work
(`edgetrain.server.central.serve_version`). The promotion's id is that execution's name, and its state is read from it.

`lambdas/api/control/` serves both routes. The `catalogue` reads the published versions from ModelsBucket, and a
*manifest* is a version's record of its files and metrics. `executions` starts and reads those of the state machine.
`check_operator` also admits a machine user with the scope `release`, `parameters(request)` refuses any query, and
`fresh` makes a response that must not be cached.
"""

import json
from collections.abc import Callable, Mapping
from datetime import datetime

from edgetrain.contracts import VersionPromotion
from edgetrain.errors import PromotionFailed, RequestRefused
from edgetrain.ids import is_id
from edgetrain.models.evaluation.comparison import warn_about
from edgetrain.server.api.actions import name_started_execution, refuse_changed
from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.http import Request, Response, fresh, parameters, read_body, shown
from edgetrain.server.api.models.catalogue import Catalogue, checked_task, require_passing
from edgetrain.server.api.models.messages import PromotionEntry, PromotionRequest
from edgetrain.server.comparison.gate import decide_choice
from edgetrain.server.state.central.endpoints import no_endpoint
from edgetrain.server.state.seen import check_live
from edgetrain.storage.executions import Execution, Executions, start_once


def start_promotion(
    catalogue: Catalogue,
    endpoints: Mapping[str, str],
    shared: str | None,
    read_previous: Callable[[str], int | None],
    executions: Executions,
    now: Callable[[], datetime],
    request: Request,
) -> Response:
    """Check the version, start its promotion, and return that as running.

    `endpoints` maps the tasks that have their own endpoint to its name. All others use the `shared` one, if any.
    `read_previous` returns the version that a task's last promotion has replaced.

    Raises:
        RequestRefused: the caller is not an operator, the version is missing or unfit, or the live version is not the
            one that was seen.
    """
    check_operator(request, "release")
    parameters(request)
    task = checked_task(request.path["task"])
    wanted = read_body(request, PromotionRequest)
    if (endpoint := endpoints.get(task, shared)) is None:
        raise no_endpoint(task)
    name = name_started_execution(request, task, now())
    # The first request with this key may have started the promotion, and died. The checks below would now refuse it.
    if request.action is not None and (earlier := executions.named(name)) is not None:
        return fresh(_running(name, VersionPromotion.model_validate_json(earlier.input or "")))
    manifest = catalogue.usable(task, wanted.version)
    # The content of the task's `served.json`, which names the live version. It is read before the comparison, so that
    # a version which goes live meanwhile is not replaced unseen.
    before = catalogue.served_pointer(task)
    # The mapping would name the versions that endpoints came with. It is empty, so only a promoted one counts as live.
    live = catalogue.live(task, {})
    comparison = None
    if live is not None and live != wanted.version:
        comparison = catalogue.compare(manifest, catalogue.manifest(task, live))
    # The promotion replaces the pointer only if that is still `before`, so this holds until then.
    with refuse_changed():
        check_live(wanted.seen, before)
    decision = decide_choice(manifest.metrics, comparison, previous_version=read_previous(task), force=wanted.force)
    require_passing(wanted.version, decision)
    promotion = VersionPromotion(
        id=name,
        task=task,
        version=wanted.version,
        endpoint=endpoint,
        before=before,
        warning=warn_about(manifest, comparison, catalogue.read_onnx_caveats(manifest)),
    )
    # A deleted version still has its records, so the checks above do not notice that its files are gone.
    catalogue.refuse_deleted(task, wanted.version)
    start_once(executions, name, promotion.model_dump_json())
    return fresh(_running(promotion.id, promotion))


def get_promotion(executions: Executions, request: Request) -> Response:
    """Return the state of a promotion.

    Raises:
        RequestRefused: the caller is not an operator, or the task has no such promotion.
    """
    check_operator(request, "release")
    parameters(request)
    task = request.path["task"]
    name = request.path["id"]
    execution = executions.named(name) if is_id(name) else None
    # The promotion is stored only as its execution's input.
    promotion = None if execution is None else VersionPromotion.model_validate_json(execution.input or "")
    if execution is None or promotion is None or promotion.task != task:
        raise RequestRefused(f"task {shown(task)} has no promotion {shown(name)}", code="promotion_not_found")
    entry = _running(name, promotion)
    if execution.status in ("RUNNING", "SUCCEEDED"):
        return fresh(entry.model_copy(update={"status": execution.status}))
    return fresh(entry.model_copy(update={"status": "FAILED", "error": _why(execution)}))


def _running(name: str, promotion: VersionPromotion) -> PromotionEntry:
    """Return a promotion's entry with the status RUNNING, which callers may replace."""
    return PromotionEntry(
        id=name, task=promotion.task, version=promotion.version, status="RUNNING", error=None, warning=promotion.warning
    )


def _why(execution: Execution) -> str:
    """Return the error message for an execution that has failed, timed out or been stopped."""
    # Step Functions gives a function's error as JSON in the execution's `cause`.
    if execution.error == PromotionFailed.__name__:
        return str(json.loads(execution.cause or "")["errorMessage"])
    return (
        f"the promotion did not finish ({execution.error or execution.status}): check the endpoint's log, "
        "and promote again"
    )
