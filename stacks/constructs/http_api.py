"""The HTTP API: one stage, and the routes with their functions, authorisation and rate limits."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, cast

from aws_cdk import Duration, Stack
from aws_cdk import aws_apigatewayv2 as apigateway
from aws_cdk import aws_apigatewayv2_authorizers as authorizers
from aws_cdk import aws_apigatewayv2_integrations as integrations
from aws_cdk import aws_kms as kms
from aws_cdk import aws_lambda as lambda_
from constructs import Construct

from edgetrain import limits
from edgetrain.deployment.constructs.delivered_logs import create_vended_log_group
from edgetrain.deployment.constructs.nag import acknowledge

#: The stage, and so the first part of every path: CloudFront passes on `/api/...` unchanged.
STAGE: Final = "api"
PUBLIC_ROUTE_REASON: Final = (
    "used before the caller has a token: the OpenAPI document, which contains no data, and the enrolment of devices, "
    "whose single-use code the function checks"
)

#: One line for each request. It has no query, no token and nothing of the body, because these may hold the sender's
#: own data, such as file names.
ACCESS_LOG: Final = {
    "time": "$context.requestTime",
    "requestId": "$context.requestId",
    "ip": "$context.identity.sourceIp",
    "routeKey": "$context.routeKey",
    "status": "$context.status",
    "protocol": "$context.protocol",
    "responseLength": "$context.responseLength",
    "latencyMs": "$context.responseLatency",
    "integrationMs": "$context.integrationLatency",
    "error": "$context.error.message",
    "integrationError": "$context.integrationErrorMessage",
    "authorizerError": "$context.authorizer.error",
    "client": "$context.authorizer.claims.client_id",
}

#: Headers that pages of other origins may send, and those that they may read. `x-picture-id` names a stored image.
CORS_HEADERS: Final = ("authorization", "content-type", "idempotency-key", "if-none-match")
CORS_EXPOSED: Final = ("etag", "retry-after", "x-model-version", "x-picture-id")
CORS_MAX_AGE: Final = Duration.hours(1)


@dataclass(frozen=True, kw_only=True)
class Route:
    """One route. A person's token must have one of `scopes`.
    If that is empty, the route is for devices (`for_devices`) or public.
    """

    method: apigateway.HttpMethod
    path: str
    function: lambda_.Function
    scopes: tuple[str, ...]
    # API Gateway's throttling of this route: requests per second, and the size of a burst.
    rate: int
    burst: int
    for_devices: bool = False

    @property
    def key(self) -> str:
        """Return the route as API Gateway writes it: `GET /labels/{task}`."""
        return f"{self.method.name} {self.path}"


class HttpApi(Construct):
    """The API with its stage. Routes are added when the authoriser exists, which needs the API's URL."""

    def __init__(
        self, scope: Construct, construct_id: str, *, cors_origins: Sequence[str], key: kms.IKey | None
    ) -> None:
        """Create the API. `key` encrypts the access log; the default is AWS's own key."""
        super().__init__(scope, construct_id)
        methods = [apigateway.CorsHttpMethod.GET, apigateway.CorsHttpMethod.POST]
        cors = apigateway.CorsPreflightOptions(
            allow_origins=list(cors_origins),
            allow_methods=methods,
            allow_headers=list(CORS_HEADERS),
            expose_headers=list(CORS_EXPOSED),
            max_age=CORS_MAX_AGE,
        )
        self.api = apigateway.HttpApi(
            self,
            "Api",
            description="Edgetrain: detection, models, feedback and runs",
            create_default_stage=False,
            cors_preflight=cors if cors_origins else None,
        )
        log_group = create_vended_log_group(self, "AccessLogs", service="http-api", key=key)
        self.stage = apigateway.HttpStage(self, "Stage", http_api=self.api, stage_name=STAGE, auto_deploy=True)
        # The access log and the throttling are set on the stage's underlying CloudFormation resource.
        settings = cast("apigateway.CfnStage", self.stage.node.default_child)
        settings.access_log_settings = apigateway.CfnStage.AccessLogSettingsProperty(
            destination_arn=log_group.log_group_arn, format=json.dumps(ACCESS_LOG)
        )
        settings.default_route_settings = apigateway.CfnStage.RouteSettingsProperty(
            throttling_rate_limit=limits.API_RATE, throttling_burst_limit=limits.API_BURST
        )
        self._settings = settings
        #: By the path of a function's construct.
        self._integrations: dict[str, integrations.HttpLambdaIntegration] = {}
        #: The API's own host, without a scheme.
        self.host = f"{self.api.api_id}.execute-api.{Stack.of(self).region}.amazonaws.com"
        self.url = f"https://{self.host}/{STAGE}"

    def add_routes(
        self, routes: Mapping[str, Route], *, issuer: str, audience: Sequence[str], devices: lambda_.Function
    ) -> authorizers.HttpJwtAuthorizer:
        """Add the routes by name, and return the authoriser of people's tokens.

        People's tokens must be from `issuer` and for one of `audience`; the function `devices` checks those of devices.
        Call this only once, because it replaces the stage's throttling of all routes.
        """
        authorizer = authorizers.HttpJwtAuthorizer("SignIn", issuer, jwt_audience=list(audience))
        by_device = authorizers.HttpLambdaAuthorizer(
            "Device",
            devices,
            response_types=[authorizers.HttpLambdaResponseType.SIMPLE],
            identity_source=["$request.header.Authorization"],
            results_cache_ttl=Duration.seconds(limits.DEVICE_AUTHORISED_SECONDS),
        )
        throttles = {}
        for name, route in routes.items():
            added = self._add_route(f"{name}Route", route, by_device if route.for_devices else authorizer)
            throttles[route.key] = {"ThrottlingRateLimit": route.rate, "ThrottlingBurstLimit": route.burst}
            # A stage's settings may only name existing routes.
            self.stage.node.add_dependency(added)
        self._settings.route_settings = throttles
        return authorizer

    def _add_route(
        self, construct_id: str, route: Route, authorizer: apigateway.IHttpRouteAuthorizer
    ) -> apigateway.HttpRoute:
        """Add a route to its Lambda function.

        It is behind `authorizer` if it has scopes or is for devices, and public otherwise.
        """
        protected = bool(route.scopes) or route.for_devices
        path = route.function.node.path
        is_first = path not in self._integrations
        if is_first:
            self._integrations[path] = integrations.HttpLambdaIntegration(
                "Integration",
                route.function,
                payload_format_version=apigateway.PayloadFormatVersion.VERSION_2_0,
                # The CDK allows at most 29 seconds, one less than API Gateway's limit.
                timeout=Duration.seconds(limits.HTTP_API_TIMEOUT_SECONDS - 1),
                # One permission covers all routes of this API. The function answers only its own.
                scope_permission_to_route=False,
            )
        added = apigateway.HttpRoute(
            self,
            construct_id,
            http_api=self.api,
            route_key=apigateway.HttpRouteKey.with_(route.path, route.method),
            integration=self._integrations[path],
            authorizer=authorizer if protected else apigateway.HttpNoneAuthorizer(),
            authorization_scopes=list(route.scopes) or None,
        )
        if is_first:
            # The CDK has put the integration and the permission below the function's first route. In an update,
            # requests must not be led to a function before API Gateway may invoke it.
            (permission,) = (child for child in added.node.children if isinstance(child, lambda_.CfnPermission))
            added.node.find_child("Integration").node.add_dependency(permission)
        if not protected:
            # This accepts cdk-nag's finding that the route has no authorisation.
            acknowledge(added, {"AwsSolutions-APIG4": PUBLIC_ROUTE_REASON})
        return added
