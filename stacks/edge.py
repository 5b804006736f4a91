"""The stack of everything that people, devices and sites reach from outside: the API and the web app.

The routes are declared in `edgetrain.server.api.routes`. This stack creates their functions, and puts them behind the
authorisers for people and for devices. It owns no data that cannot be recreated.

`stacks/application.py` creates the stack. The *context* is the CDK's set of settings, which are given as `-c
NAME=VALUE`. Here *site* means the web app's bucket with its CloudFront distribution, and not a federated client. The
*web client* is the web app's client in the Cognito user pool. An *authoriser* checks a request's token before API
Gateway calls the route's function.
"""

import json
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Literal, Self, get_args

from aws_cdk import Stack
from aws_cdk import aws_apigatewayv2 as apigateway
from aws_cdk import aws_kms as kms
from aws_cdk import aws_lambda as lambda_
from constructs import Construct, Node

from edgetrain import limits
from edgetrain.aws.telemetry import TICKS
from edgetrain.contracts import RunInput
from edgetrain.contracts.sample_inputs import sample_input
from edgetrain.contracts.scopes import written
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import PART, LeastPrivilegeFunction
from edgetrain.deployment.constructs.outputs import add_outputs
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.naming import FORMAT_OUTPUTS
from edgetrain.deployment.packaging.layers import LayerArchives
from edgetrain.deployment.targets import Target
from edgetrain.errors import UsageError
from edgetrain.migrations.deployment.catalogue import FORMAT
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.routes.base import ApiRoute
from edgetrain.server.api.routes.functions import FUNCTIONS
from stacks.constructs.alarm_topic import AlarmSettings, provide_alarm_topic
from stacks.constructs.alarms import Alarms, define_basic_alarms
from stacks.constructs.fleet_watch import create_fleet_watch
from stacks.constructs.http_api import HttpApi, Route
from stacks.constructs.metrics import ApiMetrics, FederationMetrics, MonitoredFunction
from stacks.constructs.promotion_workflow import PromotionWorkflow
from stacks.constructs.schedules import create_edge_schedules
from stacks.constructs.setup import Setup
from stacks.constructs.web_client import WebClient
from stacks.constructs.web_site import WebSettings, WebSite
from stacks.federated import FederatedStack
from stacks.identity import Identity
from stacks.inference import InferenceStack, look_up_endpoints
from stacks.packaging.setup import SetupArchives
from stacks.project import LAMBDAS
from stacks.routes.devices import AUTHORISER, create_device_authoriser
from stacks.routes.functions import RouteFunctions
from stacks.settings import read_integer_setting, read_matching_setting

KeepImages = Literal["day", "never"]
KEEP_IMAGES: Final[tuple[KeepImages, ...]] = get_args(KeepImages)

#: An origin as browsers send it, without a path or a final slash. Plain http is allowed only for the user's own
#: machine.
ORIGIN: Final = re.compile(r"https://[a-z0-9.-]+(?::\d{1,5})?|http://(?:localhost|127\.0\.0\.1)(?::\d{1,5})?")


@dataclass(frozen=True, kw_only=True)
class EdgeSettings:
    """The API's settings, each of which has the same name in the context (docs/reference/settings.md).

    Attributes:
        cors_origins: Other web pages that may call the API, given as `https://a.example,https://b.example`. The web app
            itself needs none, because it calls the API through its own origin.
        keep_images: How long the API keeps the images that are sent for detection: `day` or `never`.
        api_rollouts: Whether the API's functions may sign roll-outs, given as `yes` or `no`.
        idle_poll_seconds: The pause between two polls of an idle device. With None, it depends on the fleet's size.
        alarms: Whom the alarms notify.
    """

    cors_origins: tuple[str, ...] = ()
    keep_images: KeepImages = "day"
    api_rollouts: bool = True
    idle_poll_seconds: int | None = None
    alarms: AlarmSettings = field(default_factory=AlarmSettings)

    @classmethod
    def of(cls, node: Node) -> Self:
        """Read the context.

        Raises:
            UsageError: a value is invalid; the message names it and what is expected.
        """
        named = node.try_get_context("keep_images") or "day"
        # Unlike a test with `in`, this gives the value the type `KeepImages`.
        keep = next((option for option in KEEP_IMAGES if option == named), None)
        if keep is None:
            raise UsageError(f"keep_images is {named!r}: expected one of {', '.join(KEEP_IMAGES)}")
        return cls(
            cors_origins=_parse_origins(str(node.try_get_context("cors_origins") or "")),
            keep_images=keep,
            api_rollouts=read_matching_setting(node, "api_rollouts", re.compile("yes|no"), "yes or no") != "no",
            idle_poll_seconds=read_integer_setting(
                node, "idle_poll_seconds", limits.IDLE_PAUSE_SECONDS, limits.MAX_SLEEP_SECONDS
            ),
            alarms=AlarmSettings.of(node),
        )


class EdgeStack(Stack):
    """The routes' functions, the HTTP API, the state machine `Promotion`, the web client and the web site.

    They share a stack because they depend on each other: the distribution needs the API's URL, the web client needs the
    distribution's URL, and the API's authoriser needs the web client's id. The stack also has the functions WatchFleet
    and RunSchedules, and the basic alarms. `stacks/observability.py` monitors its `api` and its `functions`.

    Outputs: `ApiFormat`, `ApiId`, `ApiUrl`, `AuthorizerId`, `PromotionArn`, `StartRound`, `WebClientId`, `WebUrl`,
    `WebBucket`, `DistributionId` if there is a distribution, and the results of `Setup`.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        settings: EdgeSettings,
        web: WebSettings,
        storage: Storage,
        publisher: kms.IKey,
        identity: Identity,
        endpoints: InferenceStack | None,
        federated: FederatedStack,
        target: Target,
        archives: LayerArchives,
        setup_files: SetupArchives | None = None,
        operator: str | None = None,
        prefix: str = "",
        lambdas: Path = LAMBDAS,
    ) -> None:
        """Create the stack.

        Args:
            scope: The CDK application.
            construct_id: The stack's name.
            settings: The settings of the API.
            web: The settings of the web site.
            storage: The buckets and the state table.
            publisher: The KMS key that signs roll-outs to devices.
            identity: The Cognito user pool.
            endpoints: The stack with the SageMaker endpoints, or None in a deployment without any.
            federated: The stack with the state machine of federated runs.
            target: The platform for which functions are packaged: AWS or the embedded cloud.
            archives: The built files of the Lambda layers.
            setup_files: The web app, sample data and pretrained models with which `Setup` fills the deployment, or
                None.
            operator: The e-mail address of the person whom `Setup` invites, and whom alarms notify by default, or None.
            prefix: The prefix of the names of the deployment's stacks.
            lambdas: The folder with the functions' handlers.
        """
        super().__init__(scope, construct_id, description="Edgetrain: the API and the web app")
        self.node.set_context(PART, "api")
        # The order follows the dependencies: the API without routes, the functions, the site, the web client, and only
        # then the routes, whose authoriser needs the client's id. The functions that run each minute and `Setup` come
        # last.
        inference = look_up_endpoints(self, endpoints)
        sign_in_url = identity.domain.base_url()
        # The extra `pictures` is the layer with Pillow.
        layers = Layers(self, "Layers", target=target, archives=archives, extra="pictures")
        api = HttpApi(self, "Http", cors_origins=settings.cors_origins, key=storage.key)
        promotion = PromotionWorkflow(
            self, "Promotion", storage=storage, inference=inference, target=target, layers=layers, lambdas=lambdas
        )
        route_functions = RouteFunctions(
            stack=self,
            target=target,
            layers=layers,
            lambdas=lambdas,
            storage=storage,
            publisher=publisher,
            inference=inference,
            federated=federated,
            promotion=promotion,
            urls={"SIGN_IN_URL": sign_in_url, "API_URL": api.url},
            keeps_images=settings.keep_images == "day",
            idle_poll_seconds=settings.idle_poll_seconds,
            signs_rollouts=settings.api_rollouts,
        )
        functions: dict[str, LeastPrivilegeFunction] = {name: route_functions.create(name) for name in FUNCTIONS}
        # The authoriser verifies devices' signatures, so it needs the layer for that.
        signatures = layers.select_layers("signatures")
        authoriser = create_device_authoriser(
            self, target=target, layers=signatures, storage=storage, publisher=publisher, lambdas=lambdas
        )
        site = WebSite(
            self,
            "Site",
            settings=web,
            api_host=api.host,
            sign_in_url=sign_in_url,
            models=storage.models,
            runs=storage.runs,
            images=storage.data,
        )
        page = f"{site.url}/"
        client = WebClient(self, "WebClient", identity=identity, callback_urls=[page], logout_urls=[page])
        routes = {name: _build_route(route, functions[route.needs.function].function) for name, route in ROUTES.items()}
        authorizer = api.add_routes(
            routes,
            issuer=f"https://cognito-idp.{self.region}.amazonaws.com/{identity.pool.user_pool_id}",
            audience=[client.client_id],
            devices=authoriser.function,
        )
        self.api = api
        # By name: the routes' functions, the devices' authoriser, the steps of `Promotion`, and the two ticks.
        self.functions = {**functions, AUTHORISER: authoriser, **promotion.functions}
        self.functions["WatchFleet"] = create_fleet_watch(
            self, storage=storage, target=target, layers=layers, lambdas=lambdas
        )
        self.functions["RunSchedules"] = create_edge_schedules(route_functions)
        migrated = federated.migration.run_after(self, self.functions.values(), api, site)
        runs = FederationMetrics(
            namespace=federated.stack_name,
            functions={},
            state_machine_arn=route_functions.machines["FederatedTraining"][0],
        )
        self.alarms = self._create_alarms(runs, settings.alarms, operator)
        # `Setup` has the custom resources that fill the deployment and invite its operator during `cdk deploy`.
        if setup_files is not None or operator is not None:
            setup = Setup(
                self,
                "Setup",
                files=setup_files,
                operator=operator,
                prefix=prefix,
                storage=storage,
                identity=identity,
                inference=inference,
                site=site,
                client_id=client.client_id,
                after=(api, site, migrated),
                target=target,
                layers=layers,
                lambdas=lambdas,
            )
            add_outputs(self, setup.results)
        add_outputs(
            self,
            {
                FORMAT_OUTPUTS["api"]: str(FORMAT),
                "ApiId": api.api.api_id,
                "ApiUrl": api.url,
                "AuthorizerId": authorizer.authorizer_id,
                "PromotionArn": promotion.state_machine.state_machine_arn,
                # `[0]` is the state machine's ARN, and `[1]` the pattern of its executions.
                "StartRound": self._make_start_command(route_functions.machines["FederatedTraining"][0]),
                "WebClientId": client.client_id,
                "WebUrl": site.url,
                "WebBucket": site.bucket.bucket_name,
            },
        )
        if site.distribution is not None:
            add_outputs(self, {"DistributionId": site.distribution.distribution_id})

    def _create_alarms(self, runs: FederationMetrics, settings: AlarmSettings, operator: str | None) -> Alarms:
        """Create the alarms that every deployment has, and the topic of all alarms."""
        api = ApiMetrics(
            namespace=self.stack_name,
            functions={name: MonitoredFunction.of(self.functions[name]) for name in TICKS},
            api_id=self.api.api.api_id,
            stage=self.api.stage.stage_name,
        )
        topic = provide_alarm_topic(self, settings, operator)
        return Alarms(self, "Alarms", specs=define_basic_alarms(runs, api), topic=topic)

    def _make_start_command(self, state_machine_arn: str) -> str:
        """Return the command of AWS's command line that starts a short run on the sample digits."""
        run_input = json.dumps(sample_input(RunInput))
        options = f"--region {self.region} --state-machine-arn {state_machine_arn} --input '{run_input}'"
        return f"aws stepfunctions start-execution {options}"


def _build_route(route: ApiRoute, function: lambda_.Function) -> Route:
    """Convert a route's declaration into the form that `HttpApi` takes, with the function that serves it."""
    method, path = route.key.split()
    return Route(
        method=apigateway.HttpMethod[method],
        path=path,
        function=function,
        # `written` gives a scope's full name, as a token has it.
        scopes=tuple(written(scope) for scope in route.scopes),
        rate=route.needs.rate,
        burst=route.needs.burst,
        for_devices=route.for_devices,
    )


def _parse_origins(text: str) -> tuple[str, ...]:
    """Split the setting `cors_origins` at commas, without duplicates.

    Raise `UsageError` for an entry that is not a web origin.
    """
    origins = tuple(dict.fromkeys(part.strip() for part in text.split(",") if part.strip()))
    wrong = [origin for origin in origins if not ORIGIN.fullmatch(origin)]
    if wrong:
        raise UsageError(
            f"cors_origins names {', '.join(wrong)}: expected origins like https://app.example, comma separated, "
            "without path or wildcard (http only for localhost)"
        )
    return origins
