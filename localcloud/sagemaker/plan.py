"""Convert an endpoint's configuration into the program that its containers run.

`read_variant` checks that the configuration is supported. `make_program` finds the image's command, unpacks the model
data, and gets the role's credentials.

This is part of the embedded cloud's SageMaker: `api.py` calls the first function, and `endpoints.py` the second. The
cloud runs no Docker. A *container* is a local process that runs the Python command of the image's Dockerfile, and a
`Program` has its arguments, its folder and its environment. A *production variant* is SageMaker's term for one model of
an endpoint, with the instances or the serverless capacity that serve it.
"""

import tarfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol
from urllib.parse import urlsplit

from localcloud.archives import unpack
from localcloud.ecr import Images
from localcloud.functions import Credentials
from localcloud.sagemaker.image import CannotRun, find_program
from localcloud.sagemaker.image_process import Program

#: The argument that SageMaker appends to `docker run IMAGE`.
SERVE: Final = "serve"

#: Reads an object with the permissions of a role. Parameters: the role's ARN, bucket, key.
ReadObject = Callable[[str, str, str], bytes]


class CannotServe(Exception):
    """An endpoint cannot start; the text is its failure reason."""


class Services(Protocol):
    """Services of the cloud for endpoints."""

    def credentials(self, role_arn: str, session_name: str) -> Credentials: ...


@dataclass(frozen=True, kw_only=True)
class Variant:
    """The only production variant of a configuration, with its model.

    `size` is the number of containers. `most` is a serverless endpoint's maximum concurrency, and `memory_mb` its
    memory; both are None for instances. `model_data` is the S3 URL of the model's archive, `variables` the container's
    environment, and `role_arn` the role with which the container runs.
    """

    name: str
    image: str
    model_data: str | None
    variables: Mapping[str, str]
    role_arn: str
    size: int
    most: int | None
    memory_mb: int | None = None

    @property
    def is_serverless(self) -> bool:
        return self.most is not None


def read_variant(config: Mapping[str, Any], find_model: Callable[[str], Any]) -> Variant:
    """Read the variant from the parameters of CreateEndpointConfig.

    `find_model` returns the record of a SageMaker model by its name, or None.

    Raises:
        ValueError: the embedded cloud does not support it; the message says what it supports.
    """
    variants = config["ProductionVariants"]
    if len(variants) != 1:
        raise ValueError(f"the embedded cloud supports only one production variant: expected 1, not {len(variants)}")
    (variant,) = variants
    model = find_model(variant["ModelName"])
    if model is None:
        raise ValueError(f"Could not find model {variant['ModelName']!r}.")
    # A model has either `PrimaryContainer` or the list `Containers`.
    container = model.primary_container or next(iter(model.containers), None)
    if container is None or len(model.containers) > 1 or "Image" not in container:
        raise ValueError("the embedded cloud supports only models with one container and an image")
    serverless = variant.get("ServerlessConfig")
    return Variant(
        name=variant["VariantName"],
        image=container["Image"],
        model_data=container.get("ModelDataUrl"),
        variables=container.get("Environment") or {},
        role_arn=model.execution_role_arn,
        size=1 if serverless else int(variant.get("InitialInstanceCount", 1)),
        most=int(serverless["MaxConcurrency"]) if serverless else None,
        memory_mb=int(serverless["MemorySizeInMB"]) if serverless else None,
    )


def make_program(
    variant: Variant,
    scratch: Path,
    *,
    images: Images,
    services: Services,
    read_object: ReadObject,
    endpoint_url: str,
) -> Program:
    """Unpack the model data, and return the program for the variant's containers.

    Args:
        variant: The endpoint's variant.
        scratch: The containers' own folder, in which `ml` stands for /opt/ml.
        images: The container images that the cloud knows.
        services: Provides the credentials of the model's role.
        read_object: Reads the model data with the permissions of that role.
        endpoint_url: The URL of the embedded cloud, at which the program calls AWS's services.

    Raises:
        CannotServe: the image is unknown or cannot be run, or the model data cannot be read.
    """
    try:
        program = find_program(variant.image, images)
        # A serverless container does not run as the owner of the image's files, so all users must be able to read them.
        if variant.is_serverless:
            program.check_readable()
    except CannotRun as error:
        raise CannotServe(str(error)) from error
    _unpack(variant.model_data, scratch / "ml" / "model", partial(read_object, variant.role_arn))
    credentials = services.credentials(variant.role_arn, "SageMaker")
    # This is the equivalent of `docker run IMAGE serve`.
    serving = program.with_word(SERVE, scratch, variant.variables, credentials=credentials, endpoint_url=endpoint_url)
    return replace(serving, memory_mb=variant.memory_mb)


def _unpack(url: str | None, folder: Path, read_object: Callable[[str, str], bytes]) -> None:
    """Extract the model data, a `model.tar.gz` in S3, into a folder."""
    folder.mkdir(parents=True)
    if url is None:
        return
    parts = urlsplit(url)
    try:
        body = read_object(parts.netloc, parts.path.lstrip("/"))
    except Exception as error:
        raise CannotServe(f"Could not find model data at {url}: {error}") from error
    try:
        unpack(body, folder)
    except (tarfile.TarError, OSError, EOFError) as error:
        raise CannotServe(f"the model data at {url} is not a gzip-compressed tar archive: {error}") from error
