"""Run cdk-nag in every synthesis. `edgetrain.deployment.constructs.nag` records the exceptions."""

from aws_cdk import Validations
from cdk_nag import AwsSolutionsChecks
from constructs import IConstruct


def check(app: IConstruct) -> None:
    """Fail the synthesis on findings of AWS's solutions rules without a recorded reason."""
    Validations.of(app).add_plugins(AwsSolutionsChecks(app))
