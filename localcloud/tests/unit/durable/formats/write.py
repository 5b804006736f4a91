"""Write the data directory `release-0.1.tar.xz`: `PYTHONPATH=CHECKOUT python write.py FOLDER`,
with a checkout of that release.

It uses the embedded cloud as that release has it, and ends like `kill -9` does.
"""

import json
import os
import sys
from pathlib import Path
from typing import Any

from boto3.session import Session
from edgetrain.local.cloud import EmbeddedCloud
from edgetrain.local.loopback import Loopback
from edgetrain.local.sagemaker.training.record import Record

SCHEDULE = {"Type": "AWS::Events::Rule", "Properties": {"ScheduleExpression": "rate(1 day)", "Targets": []}}
MACHINE = {"StartAt": "Done", "States": {"Done": {"Type": "Pass", "End": True}}}
JOB = {
    "TrainingJobName": "job",
    "RoleArn": "arn:aws:iam::123456789012:role/r",
    "AlgorithmSpecification": {"TrainingImage": "image", "TrainingInputMode": "File"},
    "OutputDataConfig": {"S3OutputPath": "s3://data/models"},
    "ResourceConfig": {"InstanceType": "ml.m5.large", "InstanceCount": 1, "VolumeSizeInGB": 1},
    "StoppingCondition": {"MaxRuntimeInSeconds": 60},
}
CODE = "def handler(event, context):\n    return event\n"


def role(service: str) -> dict[str, Any]:
    trusted = {"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"}
    allowed = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}
    policy = {"PolicyName": "all", "PolicyDocument": {"Version": "2012-10-17", "Statement": [allowed]}}
    properties = {"AssumeRolePolicyDocument": {"Version": "2012-10-17", "Statement": [trusted]}, "Policies": [policy]}
    return {"Type": "AWS::IAM::Role", "Properties": properties}


def template() -> str:
    issuer = {"Fn::Sub": "https://cognito-idp.${AWS::Region}.amazonaws.com/${Pool}"}
    token = {"Issuer": issuer, "Audience": [{"Ref": "Web"}]}
    authorizer = {
        "ApiId": {"Ref": "Api"},
        "Name": "people",
        "AuthorizerType": "JWT",
        "IdentitySource": ["$request.header.Authorization"],
        "JwtConfiguration": token,
    }
    function = {
        "Runtime": "python3.11",
        "Handler": "index.handler",
        "Role": {"Fn::GetAtt": ["FunctionRole", "Arn"]},
        "Code": {"ZipFile": CODE},
    }
    machine = {"RoleArn": {"Fn::GetAtt": ["MachineRole", "Arn"]}, "DefinitionString": json.dumps(MACHINE)}
    resources = {
        "Pool": {"Type": "AWS::Cognito::UserPool", "Properties": {"UserPoolName": "people"}},
        "Web": {"Type": "AWS::Cognito::UserPoolClient", "Properties": {"UserPoolId": {"Ref": "Pool"}}},
        "Api": {"Type": "AWS::ApiGatewayV2::Api", "Properties": {"Name": "api", "ProtocolType": "HTTP"}},
        "Authorizer": {"Type": "AWS::ApiGatewayV2::Authorizer", "Properties": authorizer},
        "FunctionRole": role("lambda.amazonaws.com"),
        "MachineRole": role("states.amazonaws.com"),
        "Function": {"Type": "AWS::Lambda::Function", "Properties": function},
        "Machine": {"Type": "AWS::StepFunctions::StateMachine", "Properties": machine},
        "Told": {"Type": "AWS::SSM::Parameter", "Properties": {"Type": "String", "Value": {"Ref": "Pool"}}},
        "Daily": SCHEDULE,
    }
    return json.dumps({"Resources": resources})


def fill(client: Any) -> dict[str, Any]:
    """Store data of every kind, and return what a later version must find."""
    s3 = client("s3")
    dynamodb = client("dynamodb")
    kms = client("kms")
    idp = client("cognito-idp")
    s3.create_bucket(Bucket="data")
    s3.put_bucket_versioning(Bucket="data", VersioningConfiguration={"Status": "Enabled"})
    versions = [s3.put_object(Bucket="data", Key="k", Body=body)["VersionId"] for body in (b"old", b"new")]
    dynamodb.create_table(
        TableName="t",
        KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "S"}],
        BillingMode="PAY_PER_REQUEST",
    )
    dynamodb.put_item(TableName="t", Item={"pk": {"S": "p"}, "n": {"N": "1"}})
    kms.create_alias(AliasName="alias/data", TargetKeyId=kms.create_key()["KeyMetadata"]["KeyId"])
    signing = kms.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")["KeyMetadata"]["KeyId"]
    signed = kms.sign(KeyId=signing, Message=b"model", SigningAlgorithm="ECDSA_SHA_256")["Signature"]

    formation = client("cloudformation")
    formation.create_stack(StackName="S", TemplateBody=template())
    listed = formation.list_stack_resources(StackName="S")["StackResourceSummaries"]
    ids = {resource["LogicalResourceId"]: resource["PhysicalResourceId"] for resource in listed}
    pool = ids["Pool"]
    idp.create_group(UserPoolId=pool, GroupName="admins")
    idp.admin_create_user(UserPoolId=pool, Username="ann", MessageAction="SUPPRESS")
    idp.admin_set_user_password(UserPoolId=pool, Username="ann", Password="Correct-horse-1", Permanent=True)
    idp.admin_add_user_to_group(UserPoolId=pool, Username="ann", GroupName="admins")
    scanner = idp.create_user_pool_client(UserPoolId=pool, ClientName="scanner", GenerateSecret=True)["UserPoolClient"]
    issuer = f"https://cognito-idp.us-east-1.amazonaws.com/{pool}"
    audience = [ids["Web"], scanner["ClientId"]]
    client("apigatewayv2").update_authorizer(
        ApiId=ids["Api"], AuthorizerId=ids["Authorizer"], JwtConfiguration={"Issuer": issuer, "Audience": audience}
    )
    states = client("stepfunctions")
    execution = states.start_execution(stateMachineArn=ids["Machine"], name="one", input="{}")["executionArn"]
    while states.describe_execution(executionArn=execution)["status"] == "RUNNING":
        pass
    return {
        "versions": versions,
        "encrypted": kms.encrypt(KeyId="alias/data", Plaintext=b"secret")["CiphertextBlob"].hex(),
        "signing key": signing,
        "signature": signed.hex(),
        "resources": ids,
        "scanner": [scanner["ClientId"], scanner["ClientSecret"]],
        "audience": audience,
        "execution": execution,
    }


def main(folder: Path) -> None:
    cloud = EmbeddedCloud(folder, "http://127.0.0.1:4566", "http://127.0.0.1:4567")
    cloud.restore_stacks(cloud.restore_data())
    clients = Loopback(cloud.application)
    clients._session = Session("somebody", "somebody", region_name="us-east-1")
    known = fill(clients.client)
    job = Record(asked=JOB, created=1.7e9).entering("Starting", "Starting", 1.7e9).at_its_end(None, 1.7e9 + 60)
    cloud._jobs._put(job)
    (folder / "known.json").write_text(json.dumps(known, indent=1) + "\n")
    os._exit(0)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
