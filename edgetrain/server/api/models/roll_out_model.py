"""`POST /models/{task}/rollout` and `POST /models/{task}/rollback`: choose the version that devices run.

Devices accept only orders that are signed with the publisher's key. Of all functions, only this one and RunSchedules
may sign with it. A deployment can forbid that too (`-c api_rollouts=no`), and `rollouts` is then None.
"""

from edgetrain.errors import DataInvalid, ModelNotFound, RequestRefused, RolloutChanged, UsageError
from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.http import Request, Response, fresh, parameters, read_body
from edgetrain.server.api.models.catalogue import Catalogue, checked_task
from edgetrain.server.api.models.messages import RollbackRequest, RolloutRequest
from edgetrain.server.state.fleet.rollouts import Rollouts


def roll_out_model(rollouts: Rollouts | None, catalogue: Catalogue, request: Request) -> Response:
    """Roll a version out, as `edgetrain models rollout` does.

    Raises:
        RequestRefused: the caller is not an operator, the API may not sign, or the version is missing,
            unfit or damaged.
    """
    allowed = _allowed(rollouts, request)
    wanted = read_body(request, RolloutRequest)
    manifest = catalogue.manifest(request.path["task"], wanted.version)
    catalogue.refuse_deleted(manifest.task, manifest.version)
    try:
        return fresh(allowed.roll_out(manifest, wanted.percent, plan=wanted.stages, at_least_one=wanted.at_least_one))
    except ModelNotFound as error:
        raise RequestRefused(str(error), code="not_a_detector") from error
    except DataInvalid as error:
        raise RequestRefused(str(error), code="version_damaged") from error


def roll_back_model(rollouts: Rollouts | None, request: Request) -> Response:
    """Return all devices to the previous version, as `edgetrain models rollback` does.

    Raises:
        RequestRefused: the caller is not an operator, the API may not sign,
            or the roll-out is another one or has no previous version.
    """
    allowed = _allowed(rollouts, request)
    wanted = read_body(request, RollbackRequest)
    try:
        return fresh(allowed.roll_back(checked_task(request.path["task"]), wanted.sequence))
    except RolloutChanged as error:
        raise RequestRefused(str(error), code="rollout_changed") from error
    except UsageError as error:
        raise RequestRefused(str(error), code="nothing_to_roll_back") from error


def _allowed(rollouts: Rollouts | None, request: Request) -> Rollouts:
    check_operator(request, "release")
    parameters(request)
    if rollouts is None:
        raise RequestRefused(
            "this deployment does not let the API sign roll-outs (api_rollouts=no): "
            "use `edgetrain models rollout` and `rollback`",
            code="signing_disabled",
        )
    return rollouts
