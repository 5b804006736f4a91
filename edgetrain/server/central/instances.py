"""Classify SageMaker's instance types by the processors that a training uses."""

import re
from typing import Final

from edgetrain.errors import UsageError

#: Families with NVIDIA GPUs: ml.p3.2xlarge, ml.g4dn.xlarge, ml.g6e.xlarge.
WITH_GPUS: Final = re.compile(r"ml\.[gp]\d[a-z0-9-]*\..+")
#: Families with AWS's own accelerators, which need another compiler.
WITH_OTHER_CHIPS: Final = re.compile(r"ml\.(?:trn|inf)\d[a-z0-9-]*\..+")


def has_gpus(instance_type: str) -> bool:
    """Return whether an instance type has GPUs.

    Raises:
        UsageError: the type's accelerators cannot be used for training.
    """
    if WITH_OTHER_CHIPS.fullmatch(instance_type):
        raise UsageError(
            f"TensorFlow does not support the accelerators of {instance_type}: "
            "expected an instance type such as ml.g5.xlarge"
        )
    return WITH_GPUS.fullmatch(instance_type) is not None
