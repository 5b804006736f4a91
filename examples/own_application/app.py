"""A CDK application of your own with a federation in it (docs/deploying.md#the-cdk-construct)."""

import aws_cdk as cdk
from aws_cdk import aws_iam as iam
from aws_cdk import aws_s3 as s3

from edgetrain.cdk import FederatedTraining

app = cdk.App()
stack = cdk.Stack(app, "Shop")
data = s3.Bucket(stack, "Data", enforce_ssl=True)

federation = FederatedTraining(stack, "Federation", data_bucket=data, client_memory_size=3008)
federation.add_serving()

analysts = iam.Role(stack, "Analysts", assumed_by=iam.AccountRootPrincipal())
federation.grant_start(analysts)
federation.grant_predict(analysts)
federation.models_bucket.grant_read(analysts)
cdk.CfnOutput(stack, "AnalystsRole", value=analysts.role_arn)
app.synth()
