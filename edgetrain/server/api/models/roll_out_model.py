"""`POST /models/{task}/rollout` and `POST /models/{task}/rollback`: choose the version that devices run.

Devices accept only orders that are signed with the publisher's key. Of all functions, only this one and RunSchedules
may sign with it. A deployment can forbid that too (`-c api_rollouts=no`), and `rollouts` is then None.

An *order* tells a device which version to run, and the *publisher's key* is the deployment's signing key in KMS.
`Rollouts` (`server/state/fleet/rollouts.py`) does the work, as it does for the commands. These routes, which
`lambdas/api/roll_out_model/` calls, only check the caller and convert errors into the API's codes. `catalogue` reads
the published versions, and `fresh` makes a response that must not be cached.
"""

from edgetrain.errors import CountsNotShared, DataInvalid, ModelNotFound, RequestRefused, UsageError
from edgetrain.server.api.actions import acting, refuse_changed
from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.http import Request, Response, fresh, parameters, read_body
from edgetrain.server.api.models.catalogue import Catalogue, checked_task, require_passing
from edgetrain.server.api.models.messages import RollbackRequest, RolloutRequest
from edgetrain.server.comparison.rollout_choice import decide_rollout
from edgetrain.server.state.fleet.rollouts import Rollouts
from edgetrain.server.state.fleet.stage_checks import check_evidence
from edgetrain.server.state.seen import check_rollout


def roll_out_model(rollouts: Rollouts | None, catalogue: Catalogue, request: Request) -> Response:
    """Roll a version out, as `edgetrain models rollout` does.

    Raises:
        RequestRefused: the caller is not an operator, the API may not sign, or the version is missing,
            unfit, damaged, or worse than the one in use.
    """
    allowed = _allowed(rollouts, request)
    wanted = read_body(request, RolloutRequest)
    manifest = catalogue.manifest(request.path["task"], wanted.version)
    catalogue.refuse_deleted(manifest.task, manifest.version)
    comparison = allowed.compare_published(manifest, wanted.stages)
    current = allowed.devices.rollout(manifest.task)
    # The write checks this again. Here it keeps the caller from being asked to force a version past an unseen one.
    with refuse_changed():
        check_rollout(wanted.seen, current)
    require_passing(wanted.version, decide_rollout(allowed.models, current, manifest, comparison, force=wanted.force))
    try:
        check_evidence(allowed.devices.task_devices, manifest.task, wanted.stages, allowed.now().timestamp())
        with acting(request):
            done = allowed.roll_out(manifest, wanted.percent, comparison, plan=wanted.stages, seen=wanted.seen)
    except ModelNotFound as error:
        # Despite its name, this is the code for any version that devices cannot run.
        raise RequestRefused(str(error), code="not_a_detector") from error
    except CountsNotShared as error:
        raise RequestRefused(str(error), code="counts_not_shared") from error
    except DataInvalid as error:
        raise RequestRefused(str(error), code="version_damaged") from error
    return fresh(done)


def roll_back_model(rollouts: Rollouts | None, request: Request) -> Response:
    """Return all devices to the previous version, as `edgetrain models rollback` does.

    Raises:
        RequestRefused: the caller is not an operator, the API may not sign,
            or the roll-out is another one or has no previous version.
    """
    allowed = _allowed(rollouts, request)
    wanted = read_body(request, RollbackRequest)
    try:
        # `sequence` identifies the roll-out that the caller has seen, so that a later one is not undone by mistake.
        with acting(request):
            return fresh(allowed.roll_back(checked_task(request.path["task"]), wanted.sequence))
    except UsageError as error:
        raise RequestRefused(str(error), code="nothing_to_roll_back") from error


def _allowed(rollouts: Rollouts | None, request: Request) -> Rollouts:
    """Return `rollouts` if the request may use it, or else raise `RequestRefused`.

    The caller must be an operator, or a machine user with the scope `release`. The request must have no query
    parameters, and the deployment must let the API sign.
    """
    check_operator(request, "release")
    parameters(request)
    if rollouts is None:
        raise RequestRefused(
            "this deployment does not let the API sign roll-outs (api_rollouts=no): "
            "use `edgetrain models rollout` and `rollback`",
            code="signing_disabled",
        )
    return rollouts
