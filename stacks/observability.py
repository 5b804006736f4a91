"""The stack EdgetrainObservability: the dashboard, and the alarms beyond the basic ones of the stack Edge.

`application.py` creates it after the stacks that it watches: `federated` with the state machine of runs, `central` with
that of central trainings, `edge` with the API, and `endpoints`, which is None in a deployment without SageMaker
endpoints. This file collects the names of their resources. `constructs/alarms.py` and `constructs/dashboard.py` decide
what is watched.

This stack can be deleted at any time.
"""

from aws_cdk import CfnOutput, Stack
from aws_cdk import aws_cloudwatch as cloudwatch
from aws_cdk import aws_sns as sns
from constructs import Construct

from stacks.central import CentralStack
from stacks.constructs.alarms import Alarms, define_further_alarms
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


class ObservabilityStack(Stack):
    """Alarms and a dashboard for the other stacks.

    It reads the names of their resources from Systems Manager parameters (`references.py`). CloudFormation's exports
    would keep those stacks from replacing a resource while this one uses it.

    Its alarms notify the topic of the stack Edge. Output: `Dashboard`, its name.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        federated: FederatedStack,
        central: CentralStack,
        edge: EdgeStack,
        endpoints: InferenceStack | None,
    ) -> None:
        super().__init__(scope, construct_id, description="Edgetrain: alarms and the dashboard")
        inference = look_up_endpoints(self, endpoints)
        run_functions, (runs_arn,) = self._look_up(federated, federated.state_machine.state_machine_arn)
        training_functions, (trainings_arn,) = self._look_up(central, central.state_machine.state_machine_arn)
        route_functions, (api_id, topic_arn, *basic_names) = self._look_up(
            edge, edge.api.api.api_id, edge.alarms.topic.topic_arn, *(alarm.alarm_name for alarm in edge.alarms.all)
        )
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
        topic = sns.Topic.from_topic_arn(self, "Topic", topic_arn)
        alarms = Alarms(self, "Alarms", specs=define_further_alarms(watched), topic=topic)
        basic = [
            cloudwatch.Alarm.from_alarm_name(self, f"Basic{index}", name) for index, name in enumerate(basic_names)
        ]
        dashboard = Dashboard(self, "Overview", watched=watched, alarms=[*basic, *alarms.all])
        CfnOutput(self, "DashboardName", value=dashboard.dashboard.dashboard_name).override_logical_id("Dashboard")

    def _look_up(
        self, source: FederatedStack | CentralStack | EdgeStack, *others: str
    ) -> tuple[dict[str, MonitoredFunction], list[str]]:
        """Return references to another stack's Lambda functions, and to `others` of its values, for use in this stack.

        They are looked up together, because `look_up` may be called only once for each pair of stacks.

        Returns:
            The functions by state or route, and the values that this stack uses in place of `others`.
        """
        names = {name: function.function.function_name for name, function in source.functions.items()}
        references = look_up(self, source, (*others, *names.values()))
        functions = {
            name: MonitoredFunction.of(function, references[names[name]]) for name, function in source.functions.items()
        }
        return functions, [references[value] for value in others]
