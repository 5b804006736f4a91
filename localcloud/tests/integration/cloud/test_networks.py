"""A function in a VPC without internet deploys, runs, and is restored with its network."""

import json
from pathlib import Path
from typing import Any

from localcloud import process
from localcloud.tests.helpers.cloud_functions import resources
from localcloud.tests.helpers.empty_cloud import make_client

STACK = "Isolated"
VPC = {"VpcId": {"Ref": "Vpc"}}
TAGS = {"Tags": [{"Key": "Name", "Value": STACK}]}


def template(bucket: str, *, in_vpc: bool = True) -> str:
    """Return the resources that the CDK makes of an isolated subnet with an endpoint for this bucket."""
    reads = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    network = {
        "Vpc": ("VPC", {"CidrBlock": "10.0.0.0/24", "EnableDnsHostnames": True, "InstanceTenancy": "default", **TAGS}),
        "Subnet": (
            "Subnet",
            {**VPC, "CidrBlock": "10.0.0.0/26", "AvailabilityZone": {"Fn::Select": [0, {"Fn::GetAZs": ""}]}, **TAGS},
        ),
        "Routes": ("RouteTable", {**VPC, **TAGS}),
        "Routed": ("SubnetRouteTableAssociation", {"RouteTableId": {"Ref": "Routes"}, "SubnetId": {"Ref": "Subnet"}}),
        "Firewall": (
            "SecurityGroup",
            {
                **VPC,
                "GroupDescription": "the function",
                "SecurityGroupEgress": [{"CidrIp": "0.0.0.0/0", "IpProtocol": "tcp", "FromPort": 443, "ToPort": 443}],
            },
        ),
        "Endpoint": (
            "VPCEndpoint",
            {
                **VPC,
                "ServiceName": {"Fn::Sub": "com.amazonaws.${AWS::Region}.s3"},
                "VpcEndpointType": "Gateway",
                "RouteTableIds": [{"Ref": "Routes"}],
                "PolicyDocument": {"Version": "2012-10-17", "Statement": [reads]},
            },
        ),
    }
    declared = resources() | {
        name: {"Type": f"AWS::EC2::{kind}", "Properties": properties} for name, (kind, properties) in network.items()
    }
    placed = {"SubnetIds": [{"Ref": "Subnet"}], "SecurityGroupIds": [{"Fn::GetAtt": ["Firewall", "GroupId"]}]}
    declared["Function"]["Properties"] |= {"FunctionName": "isolated", "EphemeralStorage": {"Size": 2048}}
    declared["Function"]["Properties"] |= {"VpcConfig": placed} if in_vpc else {}
    return json.dumps({"Resources": declared})


def physical_ids(endpoint: str, status: str) -> dict[str, str]:
    stacks = make_client(endpoint, "cloudformation")
    events = stacks.describe_stack_events(StackName=STACK)["StackEvents"]
    assert stacks.describe_stacks(StackName=STACK)["Stacks"][0]["StackStatus"] == status, [
        event["ResourceStatusReason"] for event in events if event["ResourceStatus"].endswith("FAILED")
    ]
    listed = stacks.describe_stack_resources(StackName=STACK)["StackResources"]
    return {resource["LogicalResourceId"]: resource["PhysicalResourceId"] for resource in listed}


def configuration(endpoint: str) -> Any:
    return make_client(endpoint, "lambda").get_function_configuration(FunctionName="isolated")


def test_a_function_in_a_vpc_is_deployed_restored_changed_and_deleted(tmp_path: Path) -> None:
    stack = {"StackName": STACK, "Capabilities": ["CAPABILITY_IAM"]}
    try:
        endpoint = process.start(tmp_path, port=0).endpoint
        make_client(endpoint, "cloudformation").create_stack(TemplateBody=template("one"), **stack)
        made = physical_ids(endpoint, "CREATE_COMPLETE")
        process.stop(tmp_path)
        again = process.start(tmp_path, port=0)
        endpoint = again.endpoint
        stacks = make_client(again.endpoint, "cloudformation")
        assert (again.failures, physical_ids(endpoint, "CREATE_COMPLETE")) == ((), made)
        function = configuration(endpoint)
        assert function["VpcConfig"]["SubnetIds"] == [made["Subnet"]]
        assert function["VpcConfig"]["SecurityGroupIds"] == [made["Firewall"]]
        assert function["EphemeralStorage"] == {"Size": 2048}
        answer = make_client(endpoint, "lambda").invoke(FunctionName="isolated", Payload=b"{}")
        assert json.load(answer["Payload"])["answer"] == "42"
        stacks.update_stack(TemplateBody=template("another", in_vpc=False), **stack)
        assert physical_ids(endpoint, "UPDATE_COMPLETE") == made
        assert configuration(endpoint)["VpcConfig"]["SubnetIds"] == []
        stacks.delete_stack(StackName=STACK)
        assert stacks.describe_stacks()["Stacks"] == []
    finally:
        process.stop(tmp_path)
