"""CloudFormation's resource types for Lambda functions and layer versions, as rows of `ResourceType`.

A `ResourceType` says which operations of boto3 create and change a resource. Each `Call` names an operation and the
template's properties that it takes; `write` converts them into its parameters. In an update, `defaults` reset the
properties that a template no longer sets, and `undo` is called if it sets none of them. Changing a property that no
entry of `changes` has replaces the resource. `ref` and `attributes` are the values of `Ref` and `Fn::GetAtt`, with
members of the response in braces.
"""

import io
import zipfile
from collections.abc import Mapping
from typing import Any, Final

from localcloud.cloudformation.providers.changes import Call, Tags
from localcloud.cloudformation.providers.resource_type import ResourceType, TypeProvider
from localcloud.cloudformation.resources import Resource

#: Settings that UpdateFunctionConfiguration takes.
CONFIGURATION: Final = (
    *("Role", "Handler", "Description", "Timeout", "MemorySize", "Environment", "Runtime", "TracingConfig", "Layers"),
    *("EphemeralStorage", "LoggingConfig", "DeadLetterConfig", "VpcConfig"),
)


def _with_code(properties: Mapping[str, Any]) -> dict[str, Any]:
    """Convert code that is inline in the template to a zip file with one module."""
    code = dict(properties["Code"])
    if "ZipFile" in code:
        buffer = io.BytesIO()
        with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
            info = zipfile.ZipInfo("index.py")
            # The upper 16 bits are the file's mode. The cloud refuses a package whose files not all users may read.
            info.external_attr = 0o644 << 16
            archive.writestr(info, code["ZipFile"])
        code["ZipFile"] = buffer.getvalue()
    return {**properties, "Code": code}


def _code(properties: Mapping[str, Any]) -> dict[str, Any]:
    """Move the members of `Code` to the top level, as UpdateFunctionCode expects them."""
    written = _with_code(properties)
    return {**written.pop("Code"), **written}


FUNCTION: Final = ResourceType(
    "AWS::Lambda::Function",
    Call(
        "create_function",
        ("FunctionName", "Code", "Architectures", "PackageType", "Tags", *CONFIGURATION),
        write=_with_code,
    ),
    named_by="FunctionName",
    attributes={"Arn": "{FunctionArn}"},
    changes=(
        Call("update_function_code", ("Code", "Architectures"), write=_code),
        Call(
            "update_function_configuration",
            CONFIGURATION,
            defaults={
                "Description": "",
                "Environment": {"Variables": {}},
                "Layers": [],
                "MemorySize": 128,
                "Timeout": 3,
                "VpcConfig": {"SubnetIds": [], "SecurityGroupIds": []},
            },
        ),
        Call("put_function_concurrency", ("ReservedConcurrentExecutions",), undo="delete_function_concurrency"),
        # Lambda's operations for tags take the function's ARN as `Resource`.
        Tags(parameter="Resource"),
    ),
)
# A layer version never changes, so any change publishes a new one.
LAYER_VERSION: Final = ResourceType(
    "AWS::Lambda::LayerVersion",
    Call(
        "publish_layer_version",
        ("LayerName", "Content", "Description", "CompatibleRuntimes", "CompatibleArchitectures", "LicenseInfo"),
    ),
    name_parameter="LayerName",
    ref="{LayerVersionArn}",
    attributes={"LayerVersionArn": "{LayerVersionArn}"},
)


class LayerVersionProvider(TypeProvider):
    """Layer versions. The ARN has the name and the number that identify a version."""

    def names(self, resource: Resource) -> dict[str, Any]:
        """Return the parameters that identify the version in calls such as its deletion."""
        # The ARN is `arn:aws:lambda:REGION:ACCOUNT:layer:NAME:VERSION`.
        name, version = resource.physical_id.split(":")[6:8]
        return {"LayerName": name, "VersionNumber": version}
