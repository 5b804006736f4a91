"""CloudFormation's resource types for Lambda functions and layer versions, as rows of `ResourceType`."""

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
        Tags(parameter="Resource"),
    ),
)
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
        # The ARN is `arn:aws:lambda:REGION:ACCOUNT:layer:NAME:VERSION`.
        name, version = resource.physical_id.split(":")[6:8]
        return {"LayerName": name, "VersionNumber": version}
