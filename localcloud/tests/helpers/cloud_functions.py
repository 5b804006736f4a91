"""Deploy a function to an embedded cloud."""

import json
import platform
import sys
from typing import Any

from botocore.exceptions import ClientError

from localcloud.tests.helpers.empty_cloud import Client

CODE = """
import json, os, urllib.request
import boto3

def handler(event, context):
    print("event", json.dumps(event))
    if event.get("fails"):
        raise LookupError("as asked")
    who = boto3.client("sts").get_caller_identity()["Arn"] if event.get("who") else None
    return {"answer": os.environ["ANSWER"], "event": event, "who": who, "name": context.function_name}
"""

#: Permissions to write logs. Without them, a function's log is lost.
GRANTS = [
    {
        "Effect": "Allow",
        "Action": ["logs:CreateLogStream", "logs:PutLogEvents"],
        "Resource": {"Fn::GetAtt": ["Group", "Arn"]},
    }
]


def resources(code: str = CODE, answer: str = "42") -> dict[str, Any]:
    trust = {
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}
        ],
    }
    architecture = "arm64" if platform.machine() in {"aarch64", "arm64"} else "x86_64"
    return {
        "Role": {
            "Type": "AWS::IAM::Role",
            "Properties": {
                "AssumeRolePolicyDocument": trust,
                "Policies": [{"PolicyName": "Grants", "PolicyDocument": {**trust, "Statement": GRANTS}}],
            },
        },
        "Group": {"Type": "AWS::Logs::LogGroup"},
        "Function": {
            "Type": "AWS::Lambda::Function",
            "Properties": {
                "Code": {"ZipFile": code},
                "Handler": "index.handler",
                "Runtime": f"python{sys.version_info.major}.{sys.version_info.minor}",
                "Architectures": [architecture],
                "Role": {"Fn::GetAtt": ["Role", "Arn"]},
                "Environment": {"Variables": {"ANSWER": answer}},
                "LoggingConfig": {"LogGroup": {"Ref": "Group"}},
                "Timeout": 30,
            },
        },
    }


def deploy_function(client: Client, stack: str, **changes: str) -> str:
    """Create or update a stack with one function, and return the function's name."""
    formation = client("cloudformation")
    body = json.dumps({"Resources": resources(**changes), "Outputs": {"Function": {"Value": {"Ref": "Function"}}}})
    try:
        formation.update_stack(StackName=stack, TemplateBody=body)
    except ClientError as error:
        if "does not exist" not in str(error):
            raise
        formation.create_stack(StackName=stack, TemplateBody=body)
    described = formation.describe_stacks(StackName=stack)["Stacks"][0]
    assert described["StackStatus"] in {"CREATE_COMPLETE", "UPDATE_COMPLETE"}
    return described["Outputs"][0]["OutputValue"]
