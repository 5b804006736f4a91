"""A CDK application whose custom resource fills a bucket, by the CDK's `Provider`.

The context `text` is what it writes.
"""

import sys
from pathlib import Path

import aws_cdk as cdk
from aws_cdk import aws_iam as iam
from aws_cdk import aws_lambda as functions
from aws_cdk import aws_logs as logs
from aws_cdk import aws_s3 as s3
from aws_cdk import custom_resources

app = cdk.App()
stack = cdk.Stack(app, "Seeded")
journal = s3.Bucket(stack, "Journal")
emptied = s3.Bucket(stack, "Emptied", auto_delete_objects=True, removal_policy=cdk.RemovalPolicy.DESTROY)
handler = functions.Function(
    stack,
    "Handler",
    runtime=functions.Runtime(f"python3.{sys.version_info.minor}", functions.RuntimeFamily.PYTHON),
    code=functions.Code.from_asset(str(Path(__file__).with_name("function")), exclude=["__pycache__"]),
    handler="seed.on_event",
    timeout=cdk.Duration.minutes(5),
    memory_size=512,
)
journal.grant_put(handler)
emptied.grant_put(handler)
handler.add_to_role_policy(iam.PolicyStatement(actions=["cloudformation:DescribeStacks"], resources=[stack.stack_id]))
provider = custom_resources.Provider(
    stack,
    "Provider",
    on_event_handler=handler,
    log_group=logs.LogGroup(stack, "Log"),
    framework_on_event_role=iam.Role(stack, "Role", assumed_by=iam.ServicePrincipal("lambda.amazonaws.com")),
)
seed = cdk.CustomResource(
    stack,
    "Seed",
    resource_type="Custom::Seed",
    service_token=provider.service_token,
    service_timeout=cdk.Duration.minutes(2),
    properties={
        "Buckets": {"Journal": journal.bucket_name, "Emptied": emptied.bucket_name},
        "Text": app.node.try_get_context("text") or "first",
        "Copies": 2,
    },
)
cdk.CfnOutput(stack, "JournalName", value=journal.bucket_name)
cdk.CfnOutput(stack, "EmptiedName", value=emptied.bucket_name)
cdk.CfnOutput(stack, "Written", value=seed.get_att_string("Written"))
app.synth()
