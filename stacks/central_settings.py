"""Settings of central training in the context."""

from dataclasses import dataclass
from typing import Final, Self

from constructs import Node

from edgetrain.deployment.constructs.container_image import IMAGE_URI
from edgetrain.server.central.instances import has_gpus
from stacks.packaging.notebooks import check_notebooks
from stacks.serving import INSTANCE_TYPE
from stacks.settings import read_matching_setting

DEFAULT_INSTANCE: Final = "ml.m5.xlarge"


@dataclass(frozen=True, kw_only=True)
class CentralSettings:
    """Settings of central training, each `-c KEY=VALUE`.

    `training_instance_type=ml.g5.xlarge`: the instance type of jobs whose input names no other.
    With GPUs, the container image contains TensorFlow for them. `training_image_uri=...`: a ready container image.
    `notebook_instance_type=ml.t3.medium`: a notebook instance, which costs money while it exists.
    """

    instance_type: str = DEFAULT_INSTANCE
    image_uri: str | None = None
    notebook_instance_type: str | None = None

    @classmethod
    def of(cls, node: Node) -> Self:
        """Read the context.

        Raises:
            UsageError: a value is invalid; the message names it and what is expected.
        """
        instance_type = (
            read_matching_setting(node, "training_instance_type", INSTANCE_TYPE, "one like ml.g5.xlarge")
            or DEFAULT_INSTANCE
        )
        has_gpus(instance_type)  # only for its check of the instance type
        notebook = read_matching_setting(node, "notebook_instance_type", INSTANCE_TYPE, "one like ml.t3.medium")
        if notebook is not None:
            # The instance gets a clone of the project, so this refuses a deployment that is not made from a checkout.
            check_notebooks()
        return cls(
            instance_type=instance_type,
            image_uri=read_matching_setting(
                node, "training_image_uri", IMAGE_URI, "ACCOUNT.dkr.ecr.REGION.amazonaws.com/REPOSITORY:TAG"
            ),
            notebook_instance_type=notebook,
        )

    @property
    def trains_on_gpus(self) -> bool:
        """Return whether jobs may use GPUs.

        Our own container image supports them if the default instance type has GPUs. A user's image is assumed to.
        """
        return self.image_uri is not None or has_gpus(self.instance_type)
