"""VPCs and their parts. They exist only in their stacks, and isolate nothing: all processes use this machine's network.

moto's EC2 takes seconds to load, cannot be saved, and would give them other ids after each restart.
"""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar, Final

from localcloud.cloudformation.resources import Declared, Made, Resource


@dataclass(frozen=True)
class NetworkProvider:
    """Makes up an id for each resource of one type. It implements the protocol `Provider` of `resources.py`.

    Attributes:
        kind: The CloudFormation type.
        prefix: The beginning of its ids, such as `vpc`.
        id_attribute: The attribute under which `Fn::GetAtt` returns the id. All properties are attributes, too.
        named_by: The property by which a template may name the resource. It is empty, because there is none.
        immutable: The properties whose change replaces the resource. One set serves all types.
        properties: The supported properties. None accepts any.
    """

    kind: str
    prefix: str
    id_attribute: str = "Id"

    named_by: ClassVar[str] = ""
    immutable: ClassVar[frozenset[str]] = frozenset({"VpcId", "CidrBlock", "AvailabilityZone", "GroupDescription"})
    properties: ClassVar[None] = None

    def create(self, declared: Declared) -> Made:
        # `declared.name` is the name that was generated for a resource that its template does not name.
        return self._made(f"{self.prefix}-{_digits(declared.name)}", declared.properties)

    def update(self, resource: Resource, declared: Declared) -> Made:
        return self._made(resource.physical_id, declared.properties)

    def delete(self, resource: Resource) -> None:
        """Do nothing, because no service has the resource."""

    def _made(self, identity: str, properties: Mapping[str, object]) -> Made:
        """Return what a template can read of the resource: its id for `Ref`, and its attributes for `Fn::GetAtt`."""
        attributes = {**properties, self.id_attribute: identity}
        # On AWS, every VPC comes with a security group, to which a template may refer.
        if self.prefix == "vpc":
            attributes["DefaultSecurityGroup"] = f"sg-{_digits(identity)}"
        return Made(identity, attributes)


def _digits(name: str) -> str:
    # EC2's ids have 17 hexadecimal digits after their prefix.
    return hashlib.sha256(name.encode()).hexdigest()[:17]


PROVIDERS: Final = (
    NetworkProvider("AWS::EC2::EIP", "eipalloc", "AllocationId"),
    NetworkProvider("AWS::EC2::FlowLog", "fl"),
    NetworkProvider("AWS::EC2::InternetGateway", "igw", "InternetGatewayId"),
    NetworkProvider("AWS::EC2::NatGateway", "nat", "NatGatewayId"),
    NetworkProvider("AWS::EC2::Route", "route"),
    NetworkProvider("AWS::EC2::RouteTable", "rtb", "RouteTableId"),
    NetworkProvider("AWS::EC2::SecurityGroup", "sg", "GroupId"),
    NetworkProvider("AWS::EC2::SecurityGroupEgress", "sgr"),
    NetworkProvider("AWS::EC2::SecurityGroupIngress", "sgr"),
    NetworkProvider("AWS::EC2::Subnet", "subnet", "SubnetId"),
    NetworkProvider("AWS::EC2::SubnetRouteTableAssociation", "rtbassoc"),
    NetworkProvider("AWS::EC2::VPC", "vpc", "VpcId"),
    NetworkProvider("AWS::EC2::VPCEndpoint", "vpce"),
    NetworkProvider("AWS::EC2::VPCGatewayAttachment", "attachment"),
)
