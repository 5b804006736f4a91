"""CloudFormation: deploy templates through the services' own APIs, with rollback and stable physical names.

A request passes through these modules:

- `api` parses it, and saves the result through `keeping`.
- `operations` moves the stack through its statuses, and rolls back after a failure.
- `rollout` makes one pass over the resources, in the order of their dependencies.
- `providers` create, change and delete the resources of each type.
"""

from localcloud.cloudformation.api import CloudFormationApi
from localcloud.cloudformation.keeping import DataKind, StackKeeper
from localcloud.cloudformation.names import Incarnations

__all__ = ["CloudFormationApi", "DataKind", "Incarnations", "StackKeeper"]
