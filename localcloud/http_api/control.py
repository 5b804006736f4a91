"""The control plane of API Gateway: moto's, with the operations for HTTP APIs that moto lacks.

These are deployments, updates of stages, and resetting the authorizers' cache. This module also refuses requests that
moto would accept and AWS does not, and saves changes to authorizers that are made outside their stack.

A *part* of an API is one of its routes, stages, integrations, authorizers or deployments; its *kind* is that word in
the request's path. What moto does not store is added to its objects as attributes named `localcloud_...`, which
`catalogue.py` reads to serve the API.
"""

import json
import re
import secrets
import string
from collections.abc import Callable
from typing import Any, Final

from localcloud.durable import KeptRequests, Store
from localcloud.http_api.authorizer_rules import authorizer_problem
from localcloud.http_api.catalogue import Deployment, define, deployments, find_api
from localcloud.http_api.definition import route_key
from localcloud.identity import access_key_of
from localcloud.json_api import JSON, Refused, json_reply
from localcloud.loopback import KEY
from localcloud.wsgi import Application, Reply, Request, call

#: The kind of the store's rows that hold the saved requests.
AUTHORIZER: Final = "authorizer"
#: ResetAuthorizersCache.
RESET: Final = re.compile(r"/v2/apis/(?P<api>[^/]+)/stages/(?P<stage>[^/]+)/cache/authorizers/?")
PATH: Final = re.compile(r"/v2/apis/(?P<api>[^/]+)(?:/(?P<kind>[a-z]+)(?:/(?P<id>[^/]+))?)?/?")
#: Settings of a stage: name in requests -> attribute of moto's object.
STAGE_SETTINGS: Final = {
    "accessLogSettings": "access_log_settings",
    "autoDeploy": "auto_deploy",
    "clientCertificateId": "client_certificate_id",
    "defaultRouteSettings": "default_route_settings",
    "description": "description",
    "routeSettings": "route_settings",
    "stageVariables": "stage_variables",
}
#: Settings of a route that moto cannot reset to an empty value: name in requests -> attribute of moto's object.
ROUTE_SETTINGS: Final = {"authorizationScopes": "authorization_scopes", "requestParameters": "request_parameters"}
#: Kinds of parts -> the attribute of moto's API that has them, and their name in error messages.
PARTS: Final = {
    "authorizers": ("authorizers", "authorizer"),
    "deployments": ("localcloud_deployments", "deployment"),
    "integrations": ("integrations", "integration"),
    "routes": ("routes", "route"),
    "stages": ("stages", "stage"),
}
ID_CHARACTERS: Final = string.ascii_lowercase + string.digits


class HttpApiControl:
    """Answers signed requests to API Gateway."""

    def __init__(self, moto: Application, store: Store) -> None:
        """Changes to authorizers that were made outside their stacks are saved in `store`; see `restore`."""
        self._moto = moto
        self._store = store
        self._changes = KeptRequests(store, AUTHORIZER, "apigateway")
        # (Method, kind of part) -> a function of moto's API, the part's id (empty if there is none), and the body.
        self._own_operations: dict[tuple[str, str], Callable[[Any, str, dict[str, Any]], Reply]] = {
            ("GET", "authorizers"): _list_authorizers,
            ("GET", "deployments"): _read_deployments,
            ("POST", "deployments"): _create_deployment,
            ("DELETE", "deployments"): _delete_deployment,
            ("PATCH", "stages"): _update_stage,
        }

    def answer(self, request: Request) -> Reply:
        """Answer a request here, or check it, pass it to moto, and complete what moto has done."""
        # The body stays readable for moto.
        body = request.body()
        if reset := RESET.fullmatch(request.path):
            return _reset_authorizers(reset["api"], reset["stage"])
        match = PATH.fullmatch(request.path)
        api = None if match is None else find_api(match["api"])
        kind = ""
        part = ""
        if match:
            kind = match["kind"] or ""
            part = match["id"] or ""
        if api is None and kind == "deployments":
            return Refused("NotFoundException", "Invalid API identifier specified", 404).reply(JSON)
        if api is None:
            return call(self._moto, request.environ)
        if part and kind in PARTS and part not in getattr(api, PARTS[kind][0], {}):
            message = f"Invalid {PARTS[kind][1]} identifier specified {part}"
            return Refused("NotFoundException", message, 404).reply(JSON)
        parameters = json.loads(body) if body else {}
        own_operation = self._own_operations.get((request.method, kind))
        # moto can return one authorizer, and lacks only the list.
        if own_operation is not None and not (kind == "authorizers" and part):
            return own_operation(api, part, parameters)
        if refused := _refusal(api, kind, request.method, part, parameters):
            return refused
        reply = call(self._moto, request.environ)
        if reply.succeeded and kind == "routes" and request.method == "PATCH":
            return _complete_route(api.routes[part], parameters)
        if reply.succeeded and kind == "stages" and request.method == "POST":
            return _complete_stage(api, parameters)
        if reply.succeeded and kind == "authorizers" and request.method in {"PATCH", "DELETE"}:
            self._keep_authorizer(request, body, f"{match['api']}/{part}" if match else part)
        return reply

    def _keep_authorizer(self, request: Request, body: bytes, authorizer: str) -> None:
        """Save the latest update of an authorizer from outside its stack, so that `restore` can repeat it.

        This preserves its audience, which grows by app clients that no template contains. Each saved request replaces
        the one before. `authorizer` is the API's id and the authorizer's, with a slash between them.
        """
        # `KEY` is the cloud's own key, with which CloudFormation calls. A stack's update or a deletion therefore ends
        # the saved change.
        if request.method == "PATCH" and access_key_of(request) != KEY:
            self._changes.keep(authorizer, "", request, body)
        else:
            self._changes.drop(authorizer)
        # This waits until the change is on disk.
        self._store.settle()

    def restore(self) -> None:
        """Restore the saved changes to authorizers, after their stacks. Changes to missing authorizers are deleted."""
        for kept in list(self._changes.all()):
            if not call(self._moto, kept.environ).succeeded:
                self._changes.drop(kept.owner)


def _refusal(api: Any, kind: str, method: str, part: str, parameters: dict[str, Any]) -> Reply | None:
    """Return the error for a request that API Gateway rejects and moto accepts."""
    if kind == "stages" and method == "POST" and parameters.get("stageName") in api.stages:
        return Refused("ConflictException", "Stage already exists", 409).reply(JSON)
    if kind == "authorizers" and method in {"POST", "PATCH"}:
        before = api.authorizers[part].to_json() if part else {}
        problem = authorizer_problem({**before, **parameters})
        return None if problem is None else Refused("BadRequestException", problem).reply(JSON)
    if kind == "integrations" and method == "DELETE":
        users = ", ".join(route.route_id for route in api.routes.values() if route.target == f"integrations/{part}")
        message = f"Cannot delete Integration because it is referenced by the following Routes with Ids: [{users}]"
        return Refused("ConflictException", message, 409).reply(JSON) if users else None
    if kind != "routes" or "routeKey" not in parameters:
        return None
    key = parameters["routeKey"]
    try:
        route_key(key)
    except ValueError as error:
        return Refused("BadRequestException", str(error)).reply(JSON)
    if any(route.route_key == key and route.route_id != part for route in api.routes.values()):
        return Refused("ConflictException", f"Route with key {key} already exists for this API", 409).reply(JSON)
    return None


def _list_authorizers(api: Any, _: str, __: dict[str, Any]) -> Reply:
    return _json({"items": [authorizer.to_json() for authorizer in api.authorizers.values()]})


def _read_deployments(api: Any, deployment_id: str, _: dict[str, Any]) -> Reply:
    known = deployments(api)
    if deployment_id:
        return _json(_described(known[deployment_id]))
    return _json({"items": [_described(resource) for resource in known.values()]})


def _create_deployment(api: Any, _: str, parameters: dict[str, Any]) -> Reply:
    name = parameters.get("stageName")
    if name is not None and name not in api.stages:
        return Refused("NotFoundException", f"Invalid stage identifier specified {name}", 404).reply(JSON)
    deployment = Deployment(
        deployment_id="".join(secrets.choice(ID_CHARACTERS) for _ in range(6)),
        # A deployment is a snapshot of the API's routes, integrations and authorizers.
        definition=define(api),
        description=parameters.get("description", ""),
    )
    deployments(api)[deployment.deployment_id] = deployment
    if name is not None:
        api.stages[name].localcloud_deployment_id = deployment.deployment_id
    return _json(_described(deployment), 201)


def _delete_deployment(api: Any, deployment_id: str, _: dict[str, Any]) -> Reply:
    serving = [s.name for s in api.stages.values() if getattr(s, "localcloud_deployment_id", None) == deployment_id]
    if serving:
        return Refused(
            "BadRequestException", "Active stages pointing to this deployment must be moved or deleted"
        ).reply(JSON)
    del deployments(api)[deployment_id]
    return Reply(204)


def _update_stage(api: Any, name: str, parameters: dict[str, Any]) -> Reply:
    stage = api.stages[name]
    if refused := _unknown_deployment(api, parameters):
        return refused
    for setting, attribute in STAGE_SETTINGS.items():
        if setting in parameters:
            setattr(stage, attribute, parameters[setting])
    if "deploymentId" in parameters:
        stage.localcloud_deployment_id = parameters["deploymentId"]
    stage.updated = type(stage.updated).now()
    return _json(_described_stage(stage))


def _reset_authorizers(api_id: str, name: str) -> Reply:
    api = find_api(api_id)
    if api is None or name not in api.stages:
        return Refused("NotFoundException", f"Invalid stage identifier specified {name}", 404).reply(JSON)
    stage = api.stages[name]
    # The cache is not here. The code that serves the API reads this count to notice a reset.
    stage.localcloud_resets = getattr(stage, "localcloud_resets", 0) + 1
    return Reply(204)


def _complete_stage(api: Any, parameters: dict[str, Any]) -> Reply:
    """Give a stage that moto has just created its deployment. Remove the stage again if that does not exist."""
    stage = api.stages[parameters["stageName"]]
    if refused := _unknown_deployment(api, parameters):
        del api.stages[stage.name]
        return refused
    stage.localcloud_deployment_id = parameters.get("deploymentId")
    return _json(_described_stage(stage), 201)


def _unknown_deployment(api: Any, parameters: dict[str, Any]) -> Reply | None:
    wanted = parameters.get("deploymentId")
    if wanted is None or wanted in deployments(api):
        return None
    return Refused("NotFoundException", f"Invalid deployment identifier specified {wanted}", 404).reply(JSON)


def _complete_route(route: Any, parameters: dict[str, Any]) -> Reply:
    """Apply the `ROUTE_SETTINGS` of an update that moto has handled, and return the route as it is then."""
    for setting, attribute in ROUTE_SETTINGS.items():
        if setting in parameters:
            setattr(route, attribute, parameters[setting])
    return _json(route.to_json())


def _described(deployment: Deployment) -> dict[str, Any]:
    return {
        "deploymentId": deployment.deployment_id,
        "deploymentStatus": "DEPLOYED",
        "description": deployment.description,
        "createdDate": f"{deployment.created:%Y-%m-%dT%H:%M:%SZ}",
        "autoDeployed": False,
    }


def _described_stage(stage: Any) -> dict[str, Any]:
    described: dict[str, Any] = stage.to_json()
    if deployment := getattr(stage, "localcloud_deployment_id", None):
        described["deploymentId"] = deployment
    return described


def _json(answer: dict[str, Any], status: int = 200) -> Reply:
    return json_reply(answer, JSON, status)
