"""A SageMaker endpoint for one task, or for all: its role, Model, EndpointConfig and Endpoint.

The template does not name the version that is served. The container reads each task's pointer to its live version from
ModelsBucket, so a promotion needs no deployment (docs/adr/0008). The *shared* endpoint serves all tasks that have no
endpoint of their own.
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Final

from aws_cdk import Aws
from aws_cdk import aws_iam as iam
from aws_cdk import aws_s3_assets as assets
from aws_cdk import aws_sagemaker as sagemaker
from constructs import Construct

from edgetrain import keys
from edgetrain.aws import key_patterns, row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.deployment.constructs.container_image import ContainerImage
from edgetrain.deployment.constructs.sagemaker_role import SageMakerRole
from edgetrain.deployment.constructs.storage import Storage

#: The prefix of the log group for the containers' output. The endpoint's name, which is generated later, follows it.
LOG_GROUPS: Final = "/aws/sagemaker/Endpoints/*"
#: The only CloudWatch namespace in which the container's role may publish metrics.
NAMESPACE: Final = "/aws/sagemaker/Endpoints"
#: The name of the endpoint's only production variant.
VARIANT: Final = "AllTraffic"
#: The stage of the Dockerfile from which callers build the serving image.
TARGET: Final = "serve"
#: Processor time is proportional to the memory. A detection needs some 150 MB.
DEFAULT_MEMORY_MB: Final = 3072
#: The loaded versions get a third of the memory.
#: The rest is for the program, for requests, and for versions that are being loaded.
LOADED_MEMORY_DIVISOR: Final = 3
#: The files of a version that the shared container may read. It runs the model file, and needs no `keys.WEIGHTS_FILE`.
READABLE_FILES: Final = (
    *(keys.MANIFEST_FILE, keys.MODEL_FILE, keys.SPEC_FILE, keys.DETECTOR_FILE),
    *(keys.SELF_TEST_FILE, keys.GOLDEN_FILE, keys.ONNX_FILE, keys.ONNX_SPEC_FILE, keys.REFERENCE_FILE),
)


@dataclass(frozen=True, kw_only=True)
class Capacity:
    """The resources of an endpoint: an instance, or if `instance_type` is None, serverless containers.

    `max_concurrency` applies only to serverless containers, and `memory_mb` is the memory of each. On an instance,
    `memory_mb` only sets how much the shared endpoint may use for loaded versions.
    """

    max_concurrency: int
    memory_mb: int = DEFAULT_MEMORY_MB
    instance_type: str | None = None

    @property
    def kind(self) -> str:
        """Return `Serverless` or `Instance`, which becomes part of the endpoint's logical ids.

        SageMaker cannot convert one kind into the other. With another logical id, CloudFormation creates a new endpoint
        instead of trying.
        """
        return "Serverless" if self.instance_type is None else "Instance"


class ServedEndpoint(Construct):
    """The endpoint of one task, or the shared one that serves all others. `name` and `arn` are for its callers."""

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        task: str | None,
        capacity: Capacity,
        storage: Storage,
        image: ContainerImage,
        first_model: Path | None = None,
        is_watched: bool = True,
    ) -> None:
        """Create the endpoint.

        Args:
            scope: The parent construct.
            construct_id: The id in this scope.
            task: The only task that it serves, or None for the shared endpoint.
            capacity: Its memory and concurrency, or its instance type.
            storage: The bucket of the models, and the state table.
            image: The container image that serves.
            first_model: A `model.tar.gz` that it serves until a version is promoted.
            is_watched: Whether it writes counts of its answers to the state table, where WatchFleet reads them.
        """
        super().__init__(scope, construct_id)
        asset = None if first_model is None else assets.Asset(self, "FirstModel", path=str(first_model))
        # This grant lets the container write only the partition of counts that WatchFleet has not added yet.
        rows = (Rows(actions=("PutItem",), partitions=(row_keys.DYNAMO_COUNTS,)),) if is_watched else ()
        role = self._create_role(task, storage, asset, image.repository_arn, rows)
        # The shared container loads the versions of many tasks, and so gets a limit for their memory. Any other
        # container is given its one task.
        variables = (
            {"LOADED_MODELS_MB": str(capacity.memory_mb // LOADED_MEMORY_DIVISOR)}
            if task is None
            else {"EDGETRAIN_TASK": task}
        )
        if is_watched:  # DynamoDB, unlike S3, needs a region, and boto3 reads only this name
            variables |= {"LEDGER_TABLE": storage.state_table.table_name, "AWS_DEFAULT_REGION": Aws.REGION}
        model = sagemaker.CfnModel(
            self,
            "Model",
            execution_role_arn=role.role_arn,
            primary_container=sagemaker.CfnModel.ContainerDefinitionProperty(
                image=image.uri,
                model_data_url=None if asset is None else asset.s3_object_url,
                environment={**variables, "MODELS_BUCKET": storage.models.bucket_name},
            ),
        )
        config = sagemaker.CfnEndpointConfig(
            self, f"{capacity.kind}Config", production_variants=[_build_production_variant(model, capacity)]
        )
        endpoint = sagemaker.CfnEndpoint(
            self, f"{capacity.kind}Endpoint", endpoint_config_name=config.attr_endpoint_config_name
        )
        # Callers use `resource` to order the creation of endpoints. CloudFormation's `Ref` of an endpoint is its ARN.
        self.resource = endpoint
        self.name = endpoint.attr_endpoint_name
        self.arn = endpoint.ref

    def _create_role(
        self,
        task: str | None,
        storage: Storage,
        asset: assets.Asset | None,
        repository_arn: str,
        rows: tuple[Rows, ...],
    ) -> iam.Role:
        """Create the container's role.

        A task's endpoint may read all of that task's models. The shared one may read `READABLE_FILES` of every task.
        Both may also read the first model in `asset`, and get the grants `rows` on the state table.
        """
        first_model_arns = [] if asset is None else [asset.bucket.arn_for_objects(asset.s3_object_key)]
        # `SERVED` matches each task's pointer to its live version.
        served_files = (key_patterns.SERVED, *(f"{key_patterns.MODELS}/{name}" for name in READABLE_FILES))
        return SageMakerRole(
            self,
            "Container",
            access=Access(
                models=Objects(reads=served_files if task is None else (f"models/{task}/*",)),
                state_table=rows,
            ),
            storage=storage,
            repository_arn=repository_arn,
            log_groups=LOG_GROUPS,
            namespace=NAMESPACE,
            more=[iam.PolicyStatement(actions=["s3:GetObject"], resources=[arn]) for arn in first_model_arns],
        ).role


def _build_production_variant(
    model: sagemaker.CfnModel, capacity: Capacity
) -> sagemaker.CfnEndpointConfig.ProductionVariantProperty:
    """Return the only variant of an endpoint."""
    if capacity.instance_type is not None:
        return sagemaker.CfnEndpointConfig.ProductionVariantProperty(
            variant_name=VARIANT,
            model_name=model.attr_model_name,
            initial_variant_weight=1,
            initial_instance_count=1,
            instance_type=capacity.instance_type,
        )
    return sagemaker.CfnEndpointConfig.ProductionVariantProperty(
        variant_name=VARIANT,
        model_name=model.attr_model_name,
        initial_variant_weight=1,
        serverless_config=sagemaker.CfnEndpointConfig.ServerlessConfigProperty(
            memory_size_in_mb=capacity.memory_mb, max_concurrency=capacity.max_concurrency
        ),
    )
