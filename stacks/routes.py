"""The specification of a route of the API, wherever it is declared."""

from dataclasses import dataclass, field
from typing import Final

from edgetrain import limits
from edgetrain.cdk.access import Access, ExecutionAction

#: One whole vCPU: a picture is decoded, scaled and encoded again while the caller waits.
DETECT_MB: Final = limits.LAMBDA_VCPU_MB
SMALL_MB: Final = 512


@dataclass(frozen=True, kw_only=True)
class RouteSpec:
    """The function of a route in `edgetrain.api.routes`, with its grants and its rate limit."""

    access: Access = field(default_factory=Access)
    rate: int = limits.API_RATE
    burst: int = limits.API_BURST
    memory_mb: int = SMALL_MB
    reads_pictures: bool = False
    asks_endpoints: bool = False
    #: The function's actions on the executions of federated training.
    executions: tuple[ExecutionAction, ...] = ()
    answers_rounds: bool = False
    checks_signatures: bool = False
