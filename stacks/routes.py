"""The specification of a route of the API, wherever it is declared."""

from dataclasses import dataclass, field
from typing import Final

from aws_cdk import aws_apigatewayv2 as apigateway

from edgetrain import limits
from edgetrain.cdk.access import Access, ExecutionAction

GET: Final = apigateway.HttpMethod.GET
POST: Final = apigateway.HttpMethod.POST
#: One whole vCPU: a picture is decoded, scaled and encoded again while the caller waits.
DETECT_MB: Final = limits.LAMBDA_VCPU_MB
SMALL_MB: Final = 512


@dataclass(frozen=True, kw_only=True)
class RouteSpec:
    """One route: its name, its authorisation, and its function's grants.

    `scopes`: people's tokens must have one of them. If empty, the route is only for devices (`for_devices`) or public. `device_path` is the
    path for devices that corresponds to `path` for people.
    """

    method: apigateway.HttpMethod
    path: str
    access: Access = field(default_factory=Access)
    scopes: tuple[str, ...] = ("detect", "admin")
    rate: int = limits.API_RATE
    burst: int = limits.API_BURST
    memory_mb: int = SMALL_MB
    reads_pictures: bool = False
    asks_endpoints: bool = False
    #: The function's actions on the executions of federated training.
    executions: tuple[ExecutionAction, ...] = ()
    for_devices: bool = False
    device_path: str = ""
    answers_rounds: bool = False
    checks_signatures: bool = False
