"""The HTTP APIs of this cloud. moto stores them, and attributes on moto's objects hold what moto lacks.

These are the deployments of an API (`localcloud_deployments`: id -> `Deployment`) and, for a stage, its current
deployment (`localcloud_deployment_id`) and how often its authorizers' cache was reset (`localcloud_resets`).
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final
from urllib.parse import unquote

from localcloud import limits
from localcloud.http_api.definition import (
    DEFAULT,
    Authorizer,
    Cors,
    Definition,
    Integration,
    LambdaAuthorizer,
    Route,
    Stage,
    Throttle,
    route_key,
)
from localcloud.http_api.events import utc_now
from localcloud.place import ACCOUNT, REGION

#: `arn:aws:apigateway:REGION:lambda:path/2015-03-31/functions/ARN/invocations`, which contains the function's ARN.
INVOCATIONS: Final = re.compile(r"arn:[^:]+:apigateway:[^:]+:lambda:path/[^/]+/functions/(?P<function>.+)/invocations")
LOG_GROUP: Final = re.compile(r"arn:[^:]+:logs:[^:]*:[^:]*:log-group:(?P<group>[^:]+)(?::\*)?")


@dataclass(frozen=True, kw_only=True)
class Deployment:
    """A snapshot of an API."""

    deployment_id: str
    definition: Definition
    description: str = ""
    created: datetime = field(default_factory=utc_now)


def backend() -> Any:
    """Return moto's back end."""
    from localcloud.moto_internals import apigatewayv2_backends

    return apigatewayv2_backends[ACCOUNT][REGION]


def find_api(api_id: str) -> Any:
    """Return moto's record of an HTTP API, or None."""
    api = backend().apis.get(api_id)
    return None if api is None or api.protocol_type != "HTTP" else api


def name_api(api: Any, api_id: str) -> None:
    """Change an API's id. moto's ids are random, but the URL of a deployed API must stay the same after a restart."""
    apis = backend()
    tags = apis.get_tags(api.arn)
    del apis.apis[api.api_id]
    for text in ("arn", "api_endpoint"):
        setattr(api, text, getattr(api, text).replace(api.api_id, api_id))
    api.api_id = api_id
    apis.apis[api_id] = api
    apis.tag_resource(api.arn, tags)


#: Parts with random ids -> the API's attribute that has them by id, and the part's own attribute for its id.
PART_IDS: Final = {
    "authorizer": ("authorizers", "id"),
    "integration": ("integrations", "id"),
    "route": ("routes", "route_id"),
}


def name_part(api: Any, kind: str, part_id: str, wanted: str) -> str:
    """Give a part (`route`, ...) the wanted id, unless another part has it. Return its resulting id."""
    if kind not in PART_IDS:  # a stage's id is its name
        return part_id
    collection, attribute = PART_IDS[kind]
    parts = getattr(api, collection)
    if wanted in parts:
        return part_id
    part = parts[wanted] = parts.pop(part_id)
    setattr(part, attribute, wanted)
    return wanted


def deployments(api: Any) -> dict[str, Deployment]:
    """Return an API's deployments by id. The mapping can be modified."""
    kept: dict[str, Deployment] = api.__dict__.setdefault("localcloud_deployments", {})
    return kept


def find_stage(api_id: str, path: str) -> tuple[Stage, str] | None:
    """Return the stage for a path and the remaining path.

    The first part selects a stage, else `$default` serves the whole path.

    The path is percent-encoded. Returns None if there is no such API or stage, or if the stage has no deployment.
    """
    api = find_api(api_id)
    if api is None or api.disable_execute_api_endpoint:
        return None
    # `$default` has no prefix in URLs, so a first part with that text is an ordinary part of the path.
    name, _, rest = path[1:].partition("/")
    stage = api.stages.get(unquote(name)) if unquote(name) != DEFAULT else None
    if stage is not None:
        path = f"/{rest}"
    else:
        stage = api.stages.get(DEFAULT)
    described = None if stage is None else describe_stage(api, stage)
    return None if described is None else (described, path)


def describe_stage(api: Any, stage: Any) -> Stage | None:
    """Convert moto's record of a stage to a `Stage`, or None if it has no deployment."""
    # Such a stage always serves the API as it is now. Any other serves the snapshot of its deployment.
    if stage.auto_deploy:
        definition = define(api)
    else:
        deployed = deployments(api).get(getattr(stage, "localcloud_deployment_id", None) or "")
        if deployed is None:
            return None
        definition = deployed.definition
    log = stage.access_log_settings or {}
    group = LOG_GROUP.fullmatch(log.get("destinationArn", ""))
    return Stage(
        name=stage.name,
        definition=definition,
        variables=stage.stage_variables or {},
        default_throttle=_throttle(stage.default_route_settings or {}),
        throttles={key: _throttle(settings) for key, settings in (stage.route_settings or {}).items()},
        log_group=group["group"] if group else "",
        log_format=log.get("format", ""),
        resets=getattr(stage, "localcloud_resets", 0),
    )


def define(api: Any) -> Definition:
    """Convert moto's record of an API to its current definition."""
    # `list` takes a snapshot of each of moto's dicts, which another request's thread may change meanwhile.
    integrations = {
        integration.id: Integration(
            function=_function(integration.integration_uri or ""),
            timeout_seconds=min(
                (integration.timeout_in_millis or limits.HTTP_API_TIMEOUT_SECONDS * 1000) / 1000,
                limits.HTTP_API_TIMEOUT_SECONDS,
            ),
        )
        for integration in list(api.integrations.values())
    }
    return Definition(
        routes=tuple(map(_route, list(api.routes.values()))),
        integrations=integrations,
        authorizers={authorizer.id: _authorizer(authorizer) for authorizer in list(api.authorizers.values())},
        cors=_cors(api.cors_configuration),
    )


def _route(route: Any) -> Route:
    return Route(
        key=route_key(route.route_key),
        integration_id=(route.target or "").removeprefix("integrations/"),
        authorization=route.authorization_type or "NONE",
        authorizer_id=route.authorizer_id,
        scopes=tuple(route.authorization_scopes or ()),
    )


def _authorizer(authorizer: Any) -> Authorizer | LambdaAuthorizer:
    token = authorizer.jwt_config or {}
    source = authorizer.identity_source or []
    sources = (source,) if isinstance(source, str) else tuple(source)
    if authorizer.authorizer_type == "REQUEST":
        return LambdaAuthorizer(
            authorizer_id=authorizer.id,
            function=_function(authorizer.authorizer_uri or ""),
            sources=sources,
            is_simple=bool(authorizer.enable_simple_response),
            ttl_seconds=int(authorizer.auth_result_ttl or 0),
            role_arn=authorizer.auth_creds_arn or "",
        )
    return Authorizer(
        issuer=token.get("issuer", ""),
        audience=frozenset(token.get("audience") or ()),
        identity_source=next(iter(sources), ""),
    )


def _cors(settings: Mapping[str, Any] | None) -> Cors | None:
    if not settings:
        return None
    age = settings.get("maxAge")
    return Cors(
        origins=tuple(settings.get("allowOrigins") or ()),
        methods=tuple(settings.get("allowMethods") or ()),
        headers=tuple(settings.get("allowHeaders") or ()),
        exposed=tuple(settings.get("exposeHeaders") or ()),
        max_age=None if age is None else int(age),
        credentials=bool(settings.get("allowCredentials")),
    )


def _throttle(settings: Mapping[str, Any]) -> Throttle:
    rate = settings.get("throttlingRateLimit")
    burst = settings.get("throttlingBurstLimit")
    return Throttle(None if rate is None else float(rate), None if burst is None else int(burst))


def _function(uri: str) -> str:
    match = INVOCATIONS.fullmatch(uri)
    return match["function"] if match else uri
