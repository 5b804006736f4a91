"""The stack EdgetrainObservability: alarms, the dashboard, and the alarms' recipients.

`application.py` creates it after the stacks that it watches: `federated` with the state machine of runs, `central` with
that of central trainings, `edge` with the API, and `endpoints`, which is None in a deployment without SageMaker
endpoints. This file collects the names of their resources. `constructs/alarms.py` and `constructs/dashboard.py` decide
what is watched.

This stack can be deleted at any time.
"""

import re
from dataclasses import dataclass
from typing import Final, Self

from aws_cdk import ArnFormat, CfnOutput, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_sns as sns
from aws_cdk import aws_sns_subscriptions as subscriptions
from constructs import Construct, Node

from edgetrain.errors import UsageError
from stacks.central import CentralStack
from stacks.constructs.alarms import Alarms
from stacks.constructs.dashboard import Dashboard
from stacks.constructs.metrics import (
    ApiMetrics,
    EndpointMetrics,
    FederationMetrics,
    MonitoredFunction,
    MonitoredResources,
    WorkflowMetrics,
)
from stacks.edge import EdgeStack
from stacks.federated import FederatedStack
from stacks.inference import InferenceStack, look_up_endpoints
from stacks.references import look_up

TOPIC_ARN: Final = re.compile(r"arn:aws[a-z-]*:sns:[a-z0-9-]+:\d{12}:[A-Za-z0-9_-]{1,256}")
EMAIL: Final = re.compile(r"[^@\s,]{1,64}@[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)+")


@dataclass(frozen=True, kw_only=True)
class ObservabilitySettings:
    """The alarms' recipients: `-c alarm_topic_arn=ARN`, or `-c alarm_email=ADDRESS` (with a new SNS topic).

    By default there are none.
    """

    alarm_topic_arn: str | None = None
    alarm_email: str | None = None

    @classmethod
    def of(cls, node: Node) -> Self:
        """Read the settings from the CDK context, which has the values of `-c`.

        Raises:
            UsageError: a value is invalid; the message names it and what is expected.
        """
        topic, email = (node.try_get_context(name) or None for name in ("alarm_topic_arn", "alarm_email"))
        if topic is not None and not TOPIC_ARN.fullmatch(str(topic)):
            raise UsageError(f"alarm_topic_arn is {topic!r}: expected arn:aws:sns:REGION:ACCOUNT:NAME")
        if email is not None and not EMAIL.fullmatch(str(email)):
            raise UsageError(f"alarm_email is {email!r}: expected one address like alarms@example.org")
        if topic and email:
            raise UsageError("alarm_topic_arn and alarm_email are both given: expected one of them")
        return cls(alarm_topic_arn=topic, alarm_email=email)


class ObservabilityStack(Stack):
    """Alarms and a dashboard for the other stacks.

    It reads the names of their resources from Systems Manager parameters (`references.py`). CloudFormation's exports
    would keep those stacks from replacing a resource while this one uses it.

    Outputs: `Dashboard`, its name; `AlarmTopicArn`, if an email address was given.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        settings: ObservabilitySettings,
        federated: FederatedStack,
        central: CentralStack,
        edge: EdgeStack,
        endpoints: InferenceStack | None,
    ) -> None:
        super().__init__(scope, construct_id, description="Edgetrain: alarms and the dashboard")
        inference = look_up_endpoints(self, endpoints)
        run_functions, runs_arn = self._look_up(federated, federated.state_machine.state_machine_arn)
        training_functions, trainings_arn = self._look_up(central, central.state_machine.state_machine_arn)
        route_functions, api_id = self._look_up(edge, edge.api.api.api_id)
        # Each stack's functions write their custom metrics to a namespace with the stack's name.
        watched = MonitoredResources(
            federation=FederationMetrics(
                namespace=federated.stack_name, functions=run_functions, state_machine_arn=runs_arn
            ),
            central=WorkflowMetrics(
                namespace=central.stack_name, functions=training_functions, state_machine_arn=trainings_arn
            ),
            api=ApiMetrics(
                namespace=edge.stack_name, functions=route_functions, api_id=api_id, stage=edge.api.stage.stage_name
            ),
            endpoints={task: EndpointMetrics(name=endpoint.name) for task, endpoint in inference.endpoints.items()},
            shared_endpoint=None if inference.shared is None else EndpointMetrics(name=inference.shared.name),
        )
        alarms = Alarms(self, "Alarms", watched=watched, topic=self._resolve_topic(settings))
        dashboard = Dashboard(self, "Overview", watched=watched, alarms=alarms.all)
        CfnOutput(self, "DashboardName", value=dashboard.dashboard.dashboard_name).override_logical_id("Dashboard")

    def _look_up(
        self, source: FederatedStack | CentralStack | EdgeStack, caller: str
    ) -> tuple[dict[str, MonitoredFunction], str]:
        """Return references to another stack's Lambda functions, and to what calls them, for use in this stack.

        `caller` is the ARN of that stack's state machine, or the id of its API. It is looked up together with the
        functions, because `look_up` may be called only once for each pair of stacks.

        Returns:
            The functions by state or route, and the value that this stack uses in place of `caller`.
        """
        names = {name: function.function.function_name for name, function in source.functions.items()}
        references = look_up(self, source, (caller, *names.values()))
        functions = {
            name: MonitoredFunction(name=references[names[name]], timeout_seconds=function.timeout.to_seconds())
            for name, function in source.functions.items()
        }
        return functions, references[caller]

    def _resolve_topic(self, settings: ObservabilitySettings) -> sns.ITopic | None:
        """Return the topic that alarms notify: the given one, a new one for an email address, or None."""
        if settings.alarm_topic_arn:
            return sns.Topic.from_topic_arn(self, "Topic", settings.alarm_topic_arn)
        if settings.alarm_email is None:
            return None
        # The topic is not encrypted, because CloudWatch cannot publish to one that is encrypted with the key aws/sns.
        # Messages contain little more than an alarm's name.
        topic = sns.Topic(self, "AlarmTopic", enforce_ssl=True)
        # `enforce_ssl` gives the topic a policy. That replaces SNS's default one, which lets the account's alarms
        # publish, so they have to be allowed again.
        alarms = self.format_arn(
            service="cloudwatch", resource="alarm", resource_name="*", arn_format=ArnFormat.COLON_RESOURCE_NAME
        )
        topic.add_to_resource_policy(
            iam.PolicyStatement(
                sid="Alarms",
                principals=[iam.ServicePrincipal("cloudwatch.amazonaws.com")],
                actions=["sns:Publish"],
                resources=[topic.topic_arn],
                conditions={"ArnLike": {"aws:SourceArn": alarms}, "StringEquals": {"aws:SourceAccount": self.account}},
            )
        )
        topic.add_subscription(subscriptions.EmailSubscription(settings.alarm_email))
        CfnOutput(self, "AlarmTopicArnOutput", value=topic.topic_arn).override_logical_id("AlarmTopicArn")
        return topic
