"""SageMaker notebook instances and their lifecycle configurations. Only their records exist; no notebook runs.

Each `ResourceType` here describes one CloudFormation type as data (`resource_type.py`). Its `Call` is the boto3
operation that creates a resource, with the properties that it takes. `named_by` is the property with the resource's
name. `ref` and `attributes` are format strings for `Ref` and `Fn::GetAtt`. `others` are the properties that the
provider's own `update` changes. `__init__.py` pairs each type with its provider class below.
"""

from dataclasses import replace
from typing import Final

from localcloud.cloudformation.providers.changes import Call
from localcloud.cloudformation.providers.resource_type import ResourceType, TypeProvider
from localcloud.cloudformation.resources import Declared, Made, Resource

#: The properties that can change without CloudFormation replacing the instance.
CHANGEABLE: Final = (
    *("AdditionalCodeRepositories", "DefaultCodeRepository", "InstanceMetadataServiceConfiguration", "InstanceType"),
    *("LifecycleConfigName", "PlatformIdentifier", "RoleArn", "RootAccess", "Tags", "VolumeSizeInGB"),
)
INSTANCE: Final = ResourceType(
    "AWS::SageMaker::NotebookInstance",
    Call(
        "create_notebook_instance",
        (
            *("NotebookInstanceName", "SubnetId", "SecurityGroupIds", "KmsKeyId", "DirectInternetAccess"),
            *CHANGEABLE,
        ),
    ),
    named_by="NotebookInstanceName",
    ref="{NotebookInstanceArn}",
    attributes={"NotebookInstanceName": "{name}"},
    others=CHANGEABLE,
)
LIFECYCLE: Final = ResourceType(
    "AWS::SageMaker::NotebookInstanceLifecycleConfig",
    Call("create_notebook_instance_lifecycle_config", ("NotebookInstanceLifecycleConfigName", "OnCreate", "OnStart")),
    named_by="NotebookInstanceLifecycleConfigName",
    ref="{NotebookInstanceLifecycleConfigArn}",
    attributes={"NotebookInstanceLifecycleConfigName": "{name}"},
    others=("OnCreate", "OnStart"),
)


class RecordProvider(TypeProvider):
    """Updates a resource by deleting its record and creating it again under the same name.

    Nothing is lost by that, because no notebook runs, and so there is no volume to keep.
    """

    def update(self, resource: Resource, declared: Declared) -> Made:
        self.delete(resource)
        return self.create(replace(declared, name=resource.attributes[self.named_by]))


class NotebookInstanceProvider(RecordProvider):
    """Notebook instances. SageMaker deletes only stopped instances, so `delete` stops the instance first."""

    def delete(self, resource: Resource) -> None:
        self.service.remove("stop_notebook_instance", self.names(resource))
        super().delete(resource)
