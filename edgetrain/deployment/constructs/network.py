"""The VPC settings of Lambda functions and SageMaker jobs, and the IAM actions that they need in a VPC."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from aws_cdk import aws_ec2 as ec2

#: What Lambda needs to connect a function to a VPC. IAM defines no resources that could narrow it.
FUNCTION_VPC_ACTIONS: Final = (
    *("ec2:CreateNetworkInterface", "ec2:DescribeNetworkInterfaces", "ec2:DescribeSubnets"),
    *("ec2:DeleteNetworkInterface", "ec2:AssignPrivateIpAddresses", "ec2:UnassignPrivateIpAddresses"),
)
#: What SageMaker needs to connect a training job to a VPC.
JOB_VPC_ACTIONS: Final = (
    *("ec2:CreateNetworkInterface", "ec2:CreateNetworkInterfacePermission"),
    *("ec2:DeleteNetworkInterface", "ec2:DeleteNetworkInterfacePermission", "ec2:DescribeNetworkInterfaces"),
    *("ec2:DescribeDhcpOptions", "ec2:DescribeSecurityGroups", "ec2:DescribeSubnets", "ec2:DescribeVpcs"),
)


@dataclass(frozen=True)
class Network:
    """A VPC, the functions' subnets (None: the CDK's default), and the security group that they share."""

    vpc: "ec2.IVpc"
    subnets: "ec2.SubnetSelection | None"
    security_group: "ec2.ISecurityGroup"
