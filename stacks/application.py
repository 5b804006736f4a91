"""The CDK application: stacks grouped by lifetime, which are passed to one another as objects.

app.py calls `synthesise`, which reads the settings from the CDK's context (`-c KEY=VALUE`), builds the layers and the
other assets, creates the stacks with `add_stacks`, and checks their templates. With a site's policy, the application is
only that site's stack.

The *target* is what the functions are packaged for: `aws`, or `host` for the embedded cloud. The *prefix* begins the
names of all stacks, so that an account can have several deployments. The *mask keeper* is the second party of secure
aggregation. *cdk-nag* checks the stacks against AWS's recommendations. docs/reference/settings.md lists all settings.

Importing this module starts the CDK's Node.js process.
"""

import os
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Self

from aws_cdk import App, Stack

from edgetrain import limits
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.deployment.constructs.outputs import add_outputs
from edgetrain.deployment.naming import (
    DEPLOYING_VARIABLE,
    DEPLOYMENT_TAG,
    NEXT_STEP,
    SITE_STACK,
    checked_prefix,
    make_setup_command,
    prefix_of,
)
from edgetrain.deployment.packaging.layers import LayerArchives, build_layers
from edgetrain.deployment.targets import TARGET_VARIABLE, Target, make_target
from edgetrain.errors import UsageError
from stacks import nag
from stacks.central import CentralStack
from stacks.central_settings import CentralSettings
from stacks.checks import check_assembly
from stacks.constructs.web_site import WebSettings
from stacks.edge import EdgeSettings, EdgeStack
from stacks.federated import FederatedStack
from stacks.identity import IdentityStack, read_domain_prefix, requires_second_factor
from stacks.inference import InferenceStack
from stacks.last_settings import keep_last_settings, refuse_deployment
from stacks.mask_keeper import KeeperSettings, MaskKeeperStack
from stacks.observability import ObservabilityStack
from stacks.packaging.serving import ServingArtifacts, build_serving
from stacks.packaging.setup import SetupArchives, build_setup_archives
from stacks.project import PROJECT
from stacks.recorded_settings import record_settings
from stacks.serving import Serving, read_serving_settings
from stacks.settings import check_settings, read_integer_setting, read_memory_setting, read_project_context
from stacks.setup_settings import SetupSettings
from stacks.site import SiteStack, read_site_policy
from stacks.storage import StorageStack

#: The context's key for the stacks whose assets are needed. The CDK's command line leaves that list empty for
#: `cdk list`, `bootstrap` and `destroy`, and the key is missing if plain Python runs the application.
BUNDLED_STACKS: Final = "aws:cdk:bundling-stacks"


def make_app(*, outdir: str | None = None, context: dict[str, Any] | None = None) -> App:
    """Return an empty application with the settings of cdk.json.

    The file is read here because only the CDK's command line passes it on, and plain Python may run app.py, too.
    """
    return App(
        analytics_reporting=False,
        tree_metadata=False,
        outdir=outdir,
        context={**read_project_context(), "aws:cdk:disable-stack-trace": True, **(context or {})},
    )


def read_target(app: App) -> Target:
    """Return the target of `-c target=aws|host` and `-c architecture=x86_64|arm64`; by default `aws` on x86_64."""
    name = app.node.try_get_context("target") or os.environ.get(TARGET_VARIABLE) or "aws"
    return make_target(name, app.node.try_get_context("architecture") or None)


def wants_customer_managed_key(app: App) -> bool:
    """Return True if the context asks for a customer-managed key (`-c encryption=kms`).

    The default, `aws`, uses AWS's keys.

    Raises:
        UsageError: it has any other value.
    """
    wanted = app.node.try_get_context("encryption") or "aws"
    if wanted not in ("aws", "kms"):
        raise UsageError(f"encryption is {wanted!r}: expected aws or kms")
    return bool(wanted == "kms")


def read_stack_prefix(app: App) -> str:
    """Return the prefix of the stacks' names from the context (`-c prefix=...`) or the environment; empty by default.

    Raises:
        UsageError: a stack's name cannot start with it.
    """
    chosen = app.node.try_get_context("prefix")
    return prefix_of() if chosen is None else checked_prefix(str(chosen), "prefix")


@dataclass(frozen=True, kw_only=True)
class ApplicationSettings:
    """The settings of all stacks.

    They are read before anything is built, so that a mistake ends a synthesis at once.

    Attributes:
        target: The platform for which functions and layers are packaged.
        prefix: The beginning of the stacks' names.
        own_key: Whether the data are encrypted with a customer-managed key.
        sign_in_domain: The prefix of Cognito's sign-in domain, if the user has chosen one.
        second_factor: Whether signing in requires a second factor.
        serving: The settings of the SageMaker endpoints, and whether any are deployed.
        central: The settings of central training.
        keeper: Whether and where there is a mask keeper.
        keep_updates_days: The days after which updates without noise are deleted; None keeps them.
        recovery_days: The days for which deleted and replaced data and models can be restored; None is the default.
        memory: The memory of the functions that hold a whole model.
        edge: The settings of the API and of the alarms.
        web: The settings of the web app's site.
        setup: What the deployment fills itself with, and its first operator.
    """

    target: Target
    prefix: str
    own_key: bool
    sign_in_domain: str | None
    second_factor: bool
    serving: Serving
    central: CentralSettings
    keeper: KeeperSettings
    keep_updates_days: int | None
    recovery_days: int | None
    memory: FunctionMemory
    edge: EdgeSettings
    web: WebSettings
    setup: SetupSettings

    @classmethod
    def of(cls, app: App) -> Self:
        """Read the context.

        Raises:
            UsageError: a value is invalid; the message names it and what is expected.
        """
        target = read_target(app)
        serving = read_serving_settings(app)
        return cls(
            target=target,
            prefix=read_stack_prefix(app),
            own_key=wants_customer_managed_key(app),
            sign_in_domain=read_domain_prefix(app.node),
            second_factor=requires_second_factor(app.node),
            serving=serving,
            central=CentralSettings.of(app.node),
            keeper=KeeperSettings.of(app.node),
            keep_updates_days=read_integer_setting(app.node, "keep_updates_days", 1, limits.MAX_KEEP_UPDATES_DAYS),
            recovery_days=read_integer_setting(app.node, "recovery_days", 0, limits.MAX_RECOVERY_DAYS),
            memory=FunctionMemory(
                client_mb=read_memory_setting(app.node, "client_memory_size"),
                server_mb=read_memory_setting(app.node, "server_memory_size"),
            ),
            edge=EdgeSettings.of(app.node),
            web=WebSettings.of(app.node),
            setup=SetupSettings.of(app.node, has_endpoints=serving.is_deployed),
        )


def add_stacks(
    app: App,
    settings: ApplicationSettings,
    *,
    archives: LayerArchives,
    artifacts: ServingArtifacts,
    setup_files: SetupArchives | None = None,
) -> None:
    """Create all stacks in the order of deployment, which begins with those that change least, and add cdk-nag.

    Args:
        app: The empty application.
        settings: The settings of all stacks.
        archives: The zip files of the Lambda layers.
        artifacts: The build contexts of the container images, and the endpoints' first models.
        setup_files: The web app, sample data and detectors with which the deployment fills itself. Without them, it
            stays empty until `edgetrain setup`.
    """
    prefix = settings.prefix
    target = settings.target
    deployment = f"{prefix}Edgetrain"
    storage_stack = StorageStack(
        app, f"{prefix}EdgetrainStorage", own_key=settings.own_key, recovery_days=settings.recovery_days
    )
    # The settings that were given become outputs of this stack, so that they can be read from a deployment.
    record_settings(storage_stack)
    storage = storage_stack.storage
    identity = IdentityStack(
        app,
        f"{prefix}EdgetrainIdentity",
        domain_prefix=settings.sign_in_domain,
        requires_second_factor=settings.second_factor,
    ).identity
    # `elsewhere` is the ARN of a keeper that another deployment has created, or None.
    mask_keeper = settings.keeper.elsewhere
    if settings.keeper.is_here:
        stack = MaskKeeperStack(
            app,
            f"{prefix}EdgetrainMaskKeeper",
            settings=settings.keeper,
            storage=storage,
            target=target,
            archives=archives,
        )
        # A keeper that is deployed for another account's application does not serve this one's runs.
        mask_keeper = None if settings.keeper.asked_by else stack.function_arn
    federated = FederatedStack(
        app,
        f"{prefix}EdgetrainFederated",
        storage=storage,
        target=target,
        archives=archives,
        mask_keeper=mask_keeper,
        keep_updates_days=settings.keep_updates_days,
        memory=settings.memory,
        publisher=storage_stack.publisher if settings.edge.api_rollouts else None,
    )
    endpoints = None
    if settings.serving.is_deployed:
        endpoints = InferenceStack(
            app, f"{prefix}EdgetrainInference", storage=storage, serving=settings.serving, artifacts=artifacts
        )
    central = CentralStack(
        app,
        f"{prefix}EdgetrainCentral",
        settings=settings.central,
        storage=storage,
        endpoints=endpoints,
        federated=federated.state_machine,
        migration=federated.migration,
        deployment=deployment,
        target=target,
        archives=archives,
        artifacts=artifacts,
    )
    edge = EdgeStack(
        app,
        f"{prefix}EdgetrainEdge",
        settings=settings.edge,
        web=settings.web,
        storage=storage,
        publisher=storage_stack.publisher,
        identity=identity,
        endpoints=endpoints,
        federated=federated,
        target=target,
        archives=archives,
        setup_files=setup_files,
        operator=settings.setup.operator,
        prefix=prefix,
    )
    observability = ObservabilityStack(
        app,
        f"{prefix}EdgetrainObservability",
        federated=federated,
        central=central,
        edge=edge,
        endpoints=endpoints,
    )
    # CloudFormation passes a stack's tags on to its resources.
    for child in app.node.children:
        Stack.of(child).add_stack_tag(DEPLOYMENT_TAG, deployment)
    # The CDK ends with the outputs of the last stack. The API's names a further command only if one is needed.
    command = f"{make_setup_command(prefix)}  # adds what is missing, and shows the page and a first run"
    if setup_files is None or settings.setup.operator is None:
        command = f"{make_setup_command(prefix, operator='NAME')}  # to sign in, you need an account"
        add_outputs(edge, {NEXT_STEP: command})
    add_outputs(observability, {NEXT_STEP: command})
    nag.check(app)


def synthesise() -> None:
    """Write the cloud assembly to the folder that the CDK's command line expects, or to cdk.out/."""
    app = make_app()
    target = read_target(app)
    # A policy makes this the application of a site, to which the operator's settings do not apply.
    policy = read_site_policy(app.node, target)
    # This adds the deployed settings to the context, so it must precede reading them.
    unknown = keep_last_settings(app.node, read_stack_prefix(app)) if policy is None else []
    check_settings(app.node.get_all_context())
    settings = ApplicationSettings.of(app)
    if policy is not None:
        SiteStack(
            app,
            settings.prefix + SITE_STACK,
            policy=policy,
            target=settings.target,
            recovery_days=settings.recovery_days,
        )
        nag.check(app)
    else:
        artifacts = build_serving(settings.serving.tasks)
        archives = build_layers(settings.target, PROJECT)
        setup_files = _build_setup_files(app, settings.setup)
        add_stacks(app, settings, archives=archives, artifacts=artifacts, setup_files=setup_files)
    if unknown:
        refuse_deployment(app, unknown)
    # This writes the templates, and refuses whatever AWS would refuse in them during the deployment.
    check_assembly(Path(app.synth().directory))
    if policy is None:
        _advise_on_stacks(app, settings.prefix)


def _build_setup_files(app: App, settings: SetupSettings) -> SetupArchives | None:
    """Return the archives with which the deployment fills itself, or None if the settings want none.

    For a command of the CDK that cannot deploy, such as `cdk list`, nothing is built or downloaded.
    """
    if not settings.parts:
        return None
    if app.node.try_get_context(BUNDLED_STACKS) == []:
        return SetupArchives(unbuilt=settings.parts)
    return build_setup_archives(settings.parts)


def _advise_on_stacks(app: App, prefix: str) -> None:
    """Print which stack to deploy, so that the advice appears above the CDK's refusal of a bare `cdk deploy`.

    It is printed for a named stack as well, because an application cannot see whether one was named.
    """
    may_deploy = bool(app.node.try_get_context(BUNDLED_STACKS))
    # `edgetrain deploy` sets this variable, and needs no advice.
    if may_deploy and DEPLOYING_VARIABLE not in os.environ:
        sys.stderr.write(
            f"edgetrain: `npx cdk deploy {prefix}EdgetrainEdge` deploys rounds, an endpoint, the API and the web app. "
            "`--all` adds an image of 1.7 GB for central training, and further alarms, which cost money. "
            "`edgetrain deploy` does all steps.\n"
        )
