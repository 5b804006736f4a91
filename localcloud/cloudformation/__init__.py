"""CloudFormation: deploys templates through the services' own APIs,
with rollback and physical names that survive a restart.
"""

from localcloud.cloudformation.api import CloudFormationApi
from localcloud.cloudformation.keeping import DataKind, StackKeeper
from localcloud.cloudformation.names import Incarnations

__all__ = ["CloudFormationApi", "DataKind", "Incarnations", "StackKeeper"]
