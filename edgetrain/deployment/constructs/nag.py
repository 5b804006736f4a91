"""Record the reason for each exception to cdk-nag's rules, for applications that check them.

cdk-nag checks a CDK application against AWS's recommended rules, and fails the synthesis for each finding that is not
acknowledged. `stacks/nag.py` switches it on for ours.
"""

from collections.abc import Iterable, Mapping

from aws_cdk import Acknowledgment, Validations
from constructs import IConstruct


def acknowledge(construct: IConstruct, reasons: Mapping[str, str]) -> None:
    """Accept findings (rule, or `rule[finding]`) on one construct, each with a reason."""
    for finding, reason in reasons.items():
        Validations.of(construct).acknowledge(Acknowledgment(id=finding, reason=reason))


def acknowledge_resources(construct: IConstruct, resources: Iterable[str], reason: str) -> None:
    """Accept cdk-nag's wildcard findings (IAM5) for those `resources` that contain a `*`.

    A `${name}` in them is written as `<name>`.
    """
    findings = sorted({resource.replace("${", "<").replace("}", ">") for resource in resources if "*" in resource})
    acknowledge(construct, {f"AwsSolutions-IAM5[Resource::{resource}]": reason for resource in findings})
