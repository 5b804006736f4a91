"""The custom resources that fill a deployment and invite its operator, with their function (docs/adr/0011).

A *custom resource* makes CloudFormation call our code while it deploys. With these two, `cdk deploy` alone gives a
deployment its *parts*: the web app, the sample digits and two pretrained detectors. `stacks/edge.py` adds the
construct. `edgetrain/deployment/handlers/setup_resources.py` has the function's logic, and reads the `properties` that
are set here. In this file, *site* means the web app's bucket and distribution, and not a federated client.

Nothing here may refer to a value that another stack would export only for it. CloudFormation cannot remove an export
while it is in use, so a later deployment without these resources would fail.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final, cast

from aws_cdk import CfnResource, CustomResource, Duration, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_s3_assets as assets
from constructs import Construct, IDependable

from edgetrain import keys, limits
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.setup_parts import OPERATOR_TYPE, RESULT, SETUP_TYPE
from edgetrain.contracts.detectors import COCO_TASK, PRETRAINED_TASK
from edgetrain.contracts.sample_inputs import SAMPLE_TASK
from edgetrain.deployment.constructs.access import acknowledge_objects
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.naming import make_setup_command
from edgetrain.deployment.targets import Target
from stacks.constructs.web_site import WebSite
from stacks.identity import Identity
from stacks.inference import Inference
from stacks.packaging.setup import SetupArchives

#: The function's time-out, which is enough for two cold starts of an endpoint.
TIMEOUT: Final = Duration.minutes(12)
#: How long CloudFormation waits for a response. By default it would wait for an hour.
SERVICE_TIMEOUT: Final = Duration.minutes(16)
#: The function's logical id, which must never change: its ARN is the resources' `ServiceToken`, and CloudFormation
#: refuses to modify that. New resources in their place would invite an operator again who has been removed.
FUNCTION_ID: Final = "SetupProviderframeworkonEvent09205E6E"
# The grants below cover only the tasks that `Setup` brings: the sample digits and the two detectors.
DETECTOR_TASKS: Final = (PRETRAINED_TASK, COCO_TASK)
SAMPLE_DATA: Final = f"{keys.datasets_prefix(SAMPLE_TASK)}*"
WRITTEN_MODELS: Final = (
    f"{keys.programs_prefix(SAMPLE_TASK)}*",
    f"{keys.job_archives(SAMPLE_TASK)}*",
    *(f"{keys.models_prefix(task)}*" for task in DETECTOR_TASKS),
)
#: The key patterns that the function may read and write in DataBucket and ModelsBucket. It only reads the pointers of
#: the task `coco`, which show whether the user has a task of that name.
DATA: Final = Objects(reads=(SAMPLE_DATA, keys.dataset_pointer(COCO_TASK)), writes=(SAMPLE_DATA,))
MODELS: Final = Objects(
    reads=(*WRITTEN_MODELS, f"{keys.models_prefix(SAMPLE_TASK)}*", keys.program_pointer(COCO_TASK)),
    writes=WRITTEN_MODELS,
)
# The rows with which the detectors' versions get their numbers.
VERSION_NUMBERS: Final = Rows(
    actions=("Query", "PutItem"), partitions=tuple(map(row_keys.dynamo_model, DETECTOR_TASKS))
)
SITE_ACTIONS: Final = ("s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:GetObjectTagging", "s3:PutObjectTagging")
INVITATION_ACTIONS: Final = (
    *("cognito-idp:ListUsers", "cognito-idp:ListUserPoolClients", "cognito-idp:AdminGetUser"),
    *("cognito-idp:AdminCreateUser", "cognito-idp:AdminAddUserToGroup"),
    *("cognito-idp:DescribeUserPool", "cognito-idp:UpdateUserPool", "cognito-idp:TagResource"),
)


class Setup(Construct):
    """The custom resources `Setup`, if there are `files`, and `Operator`, if there is an `operator`.

    `Setup` publishes the web app, and adds the sample data and the detectors. `Operator` invites the first person. Both
    are created after the resources in `after`, which the web app needs, so that an update that fails there has not
    replaced the page yet.

    Attributes:
        results: The sentence with which each reports its result, by the name of the stack's output for it.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        files: SetupArchives | None,
        operator: str | None,
        prefix: str,
        storage: Storage,
        identity: Identity,
        inference: Inference,
        site: WebSite,
        client_id: str,
        after: Sequence[IDependable],
        target: Target,
        layers: Layers,
        lambdas: Path,
    ) -> None:
        """Create the function with only the grants that its resources need, and then the resources.

        Args:
            scope: The stack.
            construct_id: The construct's id.
            files: The archives of the parts, or None to add no parts.
            operator: The e-mail address of the person to invite, or None.
            prefix: The prefix of the deployment's stacks, for the command that finishes a failed setup.
            storage: The buckets and the state table.
            identity: The Cognito user pool.
            inference: The endpoints, on which the detectors are promoted.
            site: Where the web app is published.
            client_id: The id of the web app's client in the user pool.
            after: The resources that have to be deployed first.
            target: Whether the templates are for AWS or for the embedded cloud.
            layers: The Lambda layers.
            lambdas: The folder with the functions' code.
        """
        super().__init__(scope, construct_id)
        self._stack = Stack.of(self)
        self.results: dict[str, str] = {}
        archives = {} if files is None else {part: self._add_asset(part, file) for part, file in files.built.items()}
        access = None
        grants = []
        if files is not None:
            access = Access(data=DATA, models=MODELS, state_table=(VERSION_NUMBERS,), endpoints=inference.arns)
            grants += self._list_site_grants(site) + _list_asset_grants(archives)
        if operator is not None:
            pool = self._stack.format_arn(service="cognito-idp", resource=f"userpool/{identity.pool.user_pool_id}")
            grants.append(iam.PolicyStatement(actions=list(INVITATION_ACTIONS), resources=[pool]))
        function = LeastPrivilegeFunction(
            self,
            "Function",
            kind="custom resource",
            name="Setup",
            target=target,
            layers=layers.plain,
            access=access,
            storage=storage,
            environment={},
            memory_mb=limits.LAMBDA_VCPU_MB,
            timeout=TIMEOUT,
            lambdas=lambdas,
            grants=grants,
        )
        cast("CfnResource", function.function.node.default_child).override_logical_id(FUNCTION_ID)
        self._service_token = function.function.function_arn
        if files is not None:
            # This gives cdk-nag, which checks the templates, the reason for the wildcard in the web app's grant.
            acknowledge_objects(Objects(writes=("*",)), function.role, site.bucket)
            properties = {
                "data_bucket": storage.data.bucket_name,
                "models_bucket": storage.models.bucket_name,
                "state_table": storage.state_table.table_name,
                "endpoints": {task: endpoint.name for task, endpoint in inference.endpoints.items()},
                "shared_endpoint": None if inference.shared is None else inference.shared.name,
                "web_url": site.url,
                "web_bucket": site.bucket.bucket_name,
                "distribution": None if site.distribution is None else site.distribution.distribution_id,
                "sign_in_url": identity.domain.base_url(),
                "client_id": client_id,
                "archives": {
                    part: {"bucket": asset.s3_bucket_name, "key": asset.s3_object_key}
                    for part, asset in archives.items()
                },
                # The parts whose archives could not be built during the synthesis.
                "unbuilt": list(files.unbuilt),
                # The command that finishes a failed setup. The function includes it in its result.
                "remedy": make_setup_command(prefix, has_coco="coco" in (*files.built, *files.unbuilt)),
            }
            # `Operator` then waits for `Setup`, so that the invitation is sent only when the page is there.
            after = [self._create_resource("Setup", SETUP_TYPE, properties, after)]
        if operator is not None:
            remedy = make_setup_command(prefix, operator=operator, has_coco=False)
            properties = {
                "address": operator,
                "user_pool": identity.pool.user_pool_id,
                "web_url": site.url,
                "remedy": remedy,
            }
            self._create_resource("Operator", OPERATOR_TYPE, properties, after)

    def _add_asset(self, part: str, archive: Path) -> assets.Asset:
        """Add a part's archive as an asset, which the CDK uploads to its own bucket.

        The file's name has the hash of its content, so the CDK need not read the file to compute one.
        """
        return assets.Asset(self, f"{part.title()}Archive", path=str(archive), asset_hash=archive.stem)

    def _list_site_grants(self, site: WebSite) -> list[iam.PolicyStatement]:
        """Return the grants to publish the web app, and to delete it together with the stack."""
        stack = self._stack
        grants = [
            iam.PolicyStatement(actions=list(SITE_ACTIONS), resources=[site.bucket.arn_for_objects("*")]),
            iam.PolicyStatement(actions=["s3:ListBucket"], resources=[site.bucket.bucket_arn]),
            iam.PolicyStatement(actions=["cloudformation:DescribeStacks"], resources=[stack.stack_id]),
        ]
        if site.distribution is not None:
            arn = site.distribution.distribution_arn
            grants.append(iam.PolicyStatement(actions=["cloudfront:CreateInvalidation"], resources=[arn]))
        return grants

    def _create_resource(
        self, name: str, kind: str, properties: Mapping[str, Any], after: Sequence[IDependable]
    ) -> CustomResource:
        """Create a custom resource of the type `kind` that waits for `after`, and add its result to `results`."""
        resource = CustomResource(
            self,
            name,
            service_token=self._service_token,
            resource_type=kind,
            service_timeout=SERVICE_TIMEOUT,
            # Properties that are None or empty are left out.
            properties={key: value for key, value in properties.items() if value},
        )
        resource.node.add_dependency(*after)
        self.results[f"{name}{RESULT}"] = resource.get_att_string(RESULT)
        return resource


def _list_asset_grants(archives: Mapping[Any, assets.Asset]) -> list[iam.PolicyStatement]:
    """Return the grant to read these archives, and no other files of the CDK's bucket."""
    objects = [asset.bucket.arn_for_objects(asset.s3_object_key) for asset in archives.values()]
    return [iam.PolicyStatement(actions=["s3:GetObject"], resources=objects)] if objects else []
