"""The memory of the deployed functions that hold a whole model."""

from dataclasses import dataclass

from edgetrain import limits


@dataclass(frozen=True)
class FunctionMemory:
    """The memory of the functions that hold a whole model, in megabytes.

    Attributes:
        client_mb: That of the function that trains clients.
        server_mb: That of the functions that start a run, evaluate its model and publish it.
    """

    client_mb: int = limits.LAMBDA_VCPU_MB
    server_mb: int = limits.LAMBDA_VCPU_MB
