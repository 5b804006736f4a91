"""The stack with the SageMaker endpoints: one for each task of the setting `-c serve`, and a shared one for all others.

The endpoints reach the status InService even in an empty account: a first model comes with the template, or the
container waits for one. The template does not contain the *version* that an endpoint serves (docs/adr/0008): the
container looks it up.

`application.py` creates `InferenceStack`, unless the deployment has no endpoints. Other stacks get the endpoints' names
and ARNs from `look_up_endpoints`. That passes them through Systems Manager (`references.py`), because a CloudFormation
export could not change while it is in use.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from aws_cdk import CfnOutput, Stack
from constructs import Construct

from edgetrain.deployment.constructs.container_image import ContainerImage
from edgetrain.deployment.constructs.served_endpoint import TARGET, ServedEndpoint
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.endpoint_settings import is_shared_updated_first
from edgetrain.deployment.naming import SHARED_ENDPOINT, endpoint_id
from edgetrain.server.api.messages import Labels
from stacks.packaging.serving import ServingArtifacts
from stacks.references import look_up
from stacks.serving import Serving

#: The version under which a model that comes with the template is registered (training_jobs/serve/versions.py).
FIRST_VERSION: Final = 1


class Endpoint(NamedTuple):
    """An endpoint as its callers know it.

    `first` has the labels of the model that comes with the template and is served until a promotion, or is None.
    """

    name: str
    arn: str
    first: Labels | None


@dataclass(frozen=True, kw_only=True)
class Inference:
    """The endpoints as one stack knows them. By default there are none.

    `endpoints` maps a task to its own endpoint, and `shared` serves all other tasks.
    """

    endpoints: Mapping[str, Endpoint] = field(default_factory=dict)
    shared: Endpoint | None = None

    @property
    def arns(self) -> tuple[str, ...]:
        """The ARNs of all endpoints."""
        return tuple(endpoint.arn for endpoint in (*self.endpoints.values(), self.shared) if endpoint is not None)

    def make_environment(self, stack: Stack) -> dict[str, str]:
        """Return the environment variables that name the endpoints for a Lambda function of `stack`."""
        names = stack.to_json_string({task: endpoint.name for task, endpoint in self.endpoints.items()})
        return {"ENDPOINTS": names, **({} if self.shared is None else {"SHARED_ENDPOINT": self.shared.name})}


class InferenceStack(Stack):
    """An endpoint for each task of `serving`, and the shared one.

    `serving` has the tasks, the endpoints' capacities, and optionally the URI of a finished container image.
    `artifacts` has what the image is otherwise built from, and the first models.

    Each endpoint's name is in the output `<Id>Endpoint`, such as `ObjectsEndpoint` or `SharedEndpoint`. If the id in
    lower case is not the task's name, the output `<Id>Task` has that name.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        storage: Storage,
        serving: Serving,
        artifacts: ServingArtifacts,
    ) -> None:
        super().__init__(scope, construct_id, description="Edgetrain: endpoints that serve models")
        image = (
            ContainerImage.build(self, artifacts.image, TARGET)
            if serving.image_uri is None
            else ContainerImage.from_uri(self, serving.image_uri)
        )
        # An endpoint without a task is the shared one, whose requests name their task.
        shared = ServedEndpoint(self, SHARED_ENDPOINT, task=None, capacity=serving.shared, storage=storage, image=image)
        self._add_output(f"{SHARED_ENDPOINT}Endpoint", shared.name)
        endpoints = {}
        for task in serving.tasks:
            name = endpoint_id(task)
            first_model = artifacts.first_models.get(task)
            endpoint = ServedEndpoint(
                self,
                name,
                task=task,
                capacity=serving.own,
                storage=storage,
                image=image,
                first_model=None if first_model is None else first_model.archive,
            )
            first = None if first_model is None else Labels.of(task, FIRST_VERSION, first_model.detector)
            endpoints[task] = Endpoint(endpoint.name, endpoint.arn, first)
            # All endpoints share the account's quota of concurrency, so an update has to shrink existing endpoints
            # before it adds others. With many tasks, the shared endpoint makes room for theirs. With few, theirs go
            # first, because they may hold the whole quota until their shares are lowered.
            if is_shared_updated_first(len(serving.tasks)):
                endpoint.resource.node.add_dependency(shared.resource)
            else:
                shared.resource.node.add_dependency(endpoint.resource)
            self._add_output(f"{name}Endpoint", endpoint.name)
            if name.lower() != task:
                self._add_output(f"{name}Task", task)
        self.endpoints = endpoints
        self.shared = Endpoint(shared.name, shared.arn, None)

    def _add_output(self, name: str, value: str) -> None:
        """Add a CloudFormation output with exactly `name` as its logical id."""
        CfnOutput(self, f"{name}Name", value=value).override_logical_id(name)


def look_up_endpoints(reader: Stack, source: InferenceStack | None) -> Inference:
    """Return the endpoints of `source` as values that the stack `reader` can use.

    `source` is None in a deployment without endpoints.
    """
    if source is None:
        return Inference()
    # `look_up` maps each name and ARN of `source` to its reference in `reader`. The shared endpoint is last, which is
    # how it is separated again.
    every = (*source.endpoints.values(), source.shared)
    references = look_up(reader, source, (value for endpoint in every for value in (endpoint.name, endpoint.arn)))
    *task_endpoints, shared = (Endpoint(references[name], references[arn], first) for name, arn, first in every)
    return Inference(endpoints=dict(zip(source.endpoints, task_endpoints, strict=True)), shared=shared)
