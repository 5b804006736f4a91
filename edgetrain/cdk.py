"""Constructs for your own application of the AWS CDK (docs/deploying.md#the-cdk-construct).

Only the names in `__all__` are public.
"""

from edgetrain.deployment.constructs.federated_training import FederatedTraining
from edgetrain.deployment.constructs.sites.construct import Site

__all__ = ["FederatedTraining", "Site"]
