"""A container image: either built from this project at `cdk deploy`, or an existing one in ECR."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType
from typing import Final, Self

from aws_cdk import ArnFormat, Stack
from aws_cdk import aws_ecr_assets as ecr_assets
from constructs import Construct

from edgetrain.common.application.artifacts import DOCKERFILE
from edgetrain.deployment.image_builder import choose_build_outputs

#: A private ECR repository, by tag or by digest.
IMAGE_URI: Final = re.compile(
    r"(?P<account>\d{12})\.dkr\.ecr\.(?P<region>[a-z0-9-]+)\.amazonaws\.com(?:\.cn)?/"
    r"(?P<repository>[a-z0-9]+(?:[._/-][a-z0-9]+)*)(?::[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}|@sha256:[0-9a-f]{64})"
)


@dataclass(frozen=True, kw_only=True)
class ContainerImage:
    """A container image's URI, and the ARN of the ECR repository from which a role must be allowed to pull it."""

    uri: str
    repository_arn: str

    @classmethod
    def build(
        cls, scope: Construct, directory: Path, target: str, arguments: Mapping[str, str] = MappingProxyType({})
    ) -> Self:
        """Declare an image that `cdk deploy` builds from the Dockerfile's stage `target`.

        The synthesis does not need Docker.

        `directory` is the build context, and `arguments` are Docker's build arguments.
        """
        asset = ecr_assets.DockerImageAsset(
            scope,
            "Image",
            directory=str(directory),
            file=DOCKERFILE,
            target=target,
            build_args=dict(arguments) or None,
            # The image is for x86-64, whichever processor builds it.
            platform=ecr_assets.Platform.LINUX_AMD64,
            # This makes the builder write Docker's media types instead of OCI's.
            outputs=choose_build_outputs(),
        )
        return cls(uri=asset.image_uri, repository_arn=asset.repository.repository_arn)

    @classmethod
    def from_uri(cls, scope: Construct, uri: str) -> Self:
        """Use an existing image. The caller has checked that `uri` matches `IMAGE_URI`."""
        parts = IMAGE_URI.fullmatch(uri)
        assert parts is not None, "the settings are checked before"  # noqa: S101
        arn = Stack.of(scope).format_arn(
            service="ecr",
            account=parts["account"],
            region=parts["region"],
            resource="repository",
            resource_name=parts["repository"],
            arn_format=ArnFormat.SLASH_RESOURCE_NAME,
        )
        return cls(uri=uri, repository_arn=arn)
