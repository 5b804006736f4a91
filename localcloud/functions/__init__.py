"""Lambda functions: run deployed packages in processes, with AWS's own runtime client.

Start with `executor`, which implements Invoke. It takes a warm process from the `pool`, or starts a new one (`process`,
`forking`). The process runs `bootstrap`, fetches its events from the `runtime_api`, and prints to `logs`. `interface`
has the types through which this package sees the rest of the cloud.
"""

from localcloud.functions.concurrency import Concurrency, Throttled
from localcloud.functions.executor import Executor
from localcloud.functions.interface import (
    Credentials,
    FunctionConfiguration,
    FunctionServices,
    InvocationError,
    LayerContent,
    Result,
)

__all__ = [
    "Concurrency",
    "Credentials",
    "Executor",
    "FunctionConfiguration",
    "FunctionServices",
    "InvocationError",
    "LayerContent",
    "Result",
    "Throttled",
]
