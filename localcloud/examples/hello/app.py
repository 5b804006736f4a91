"""A guest book: a state machine greets people, a table counts the greetings, and an HTTP API returns the counts.

This is an ordinary CDK application that imports nothing of Edgetrain or of the embedded cloud. It shows that the
embedded cloud runs other projects too, and README.md in this folder says how to try it. The state machine takes an
input such as `{"names": ["Ada"]}`, and `GET /greetings/Ada` then returns how often Ada was greeted.
"""

import sys
from pathlib import Path

import aws_cdk as cdk
from aws_cdk import aws_apigatewayv2 as apigatewayv2
from aws_cdk import aws_dynamodb as dynamodb
from aws_cdk import aws_lambda as lambda_
from aws_cdk import aws_stepfunctions as sfn
from aws_cdk import aws_stepfunctions_tasks as tasks
from aws_cdk.aws_apigatewayv2_integrations import HttpLambdaIntegration
from constructs import Construct

FUNCTIONS = Path(__file__).with_name("functions")
#: The Python version of this process, so that the functions also run on this machine.
RUNTIME = lambda_.Runtime(f"python3.{sys.version_info.minor}", lambda_.RuntimeFamily.PYTHON)


class HelloStack(cdk.Stack):
    """A table, functions, a state machine and an API."""

    def __init__(self, scope: Construct, construct_id: str) -> None:
        super().__init__(scope, construct_id)
        table = dynamodb.Table(
            self,
            "Greetings",
            partition_key=dynamodb.Attribute(name="name", type=dynamodb.AttributeType.STRING),
            billing_mode=dynamodb.BillingMode.PAY_PER_REQUEST,
            removal_policy=cdk.RemovalPolicy.DESTROY,
        )

        greet = self._function("greet", table)
        table.grant(greet, "dynamodb:UpdateItem")
        machine = sfn.StateMachine(
            self, "GreetEverybody", definition_body=sfn.DefinitionBody.from_chainable(self._greet_everybody(greet))
        )

        count = self._function("count", table)
        table.grant(count, "dynamodb:GetItem")
        api = apigatewayv2.HttpApi(self, "Api")
        api.add_routes(
            path="/greetings/{name}",
            methods=[apigatewayv2.HttpMethod.GET],
            integration=HttpLambdaIntegration("Count", count),
        )

        cdk.CfnOutput(self, "ApiUrl", value=api.api_endpoint)
        cdk.CfnOutput(self, "StateMachineArn", value=machine.state_machine_arn)

    def _function(self, name: str, table: dynamodb.Table) -> lambda_.Function:
        """Create a function from the folder `functions/<name>`, without any access to the table."""
        return lambda_.Function(
            self,
            name.capitalize(),
            runtime=RUNTIME,
            handler="handler.handler",
            code=lambda_.Code.from_asset(str(FUNCTIONS / name)),
            environment={"TABLE_NAME": table.table_name},
            timeout=cdk.Duration.seconds(10),
        )

    def _greet_everybody(self, greet: lambda_.Function) -> sfn.Map:
        """Call `greet` for each of the input's `names`, and return a list of the responses."""
        # A Map state runs once for each name. `$$.Map.Item.Value` is the current one, so `greet` gets `{"name": ...}`.
        everybody = sfn.Map(
            self,
            "Everybody",
            items_path="$.names",
            item_selector={"name": sfn.JsonPath.string_at("$$.Map.Item.Value")},
        )
        return everybody.item_processor(
            tasks.LambdaInvoke(self, "GreetOne", lambda_function=greet, payload_response_only=True)
        )


app = cdk.App()
HelloStack(app, "Hello")
app.synth()
