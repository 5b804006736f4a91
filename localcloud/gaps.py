"""List the resources of an application that have no effect in this cloud, for a warning at deployment.

"This cloud" is the embedded one, which imitates AWS on the user's machine. The *assembly* is the folder that the CDK
has synthesised, with the templates and the functions' code.
"""

import platform
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from localcloud.deployment import StackArtifact
from localcloud.runtimes import why_not_here

FUNCTION: Final = "AWS::Lambda::Function"
SUBSCRIPTION: Final = "AWS::SNS::Subscription"
#: Resource types that can be created and described here, but do nothing -> the missing effect.
RECORDS: Final = {
    "AWS::ApiGateway::RestApi": "REST APIs are not supported, only HTTP APIs",
    "AWS::EC2::VPC": "a VPC isolates nothing in this cloud, and its functions use this machine's network",
}
#: Python's name for a processor -> Lambda's name.
ARCHITECTURES: Final = {"x86_64": "x86_64", "aarch64": "arm64"}


def gaps(stacks: Iterable[StackArtifact], assembly: Path) -> Iterator[str]:
    """Return a message for each resource that can be deployed here but has no effect."""
    for stack in stacks:
        resources = stack.template.get("Resources", {})
        helpers = set(_helpers(resources))
        for name, resource in resources.items():
            if name in helpers:
                continue
            if reason := _reason(resource["Type"], resource.get("Properties", {}), assembly):
                yield f"{name} of stack {stack.name} will do nothing: {reason}"


def _helpers(resources: Mapping[str, Any]) -> Iterator[str]:
    """List the logical ids of the functions behind custom resources.

    They need no warning: the cloud runs such a function, does its work itself, or rejects the resource.
    """
    for resource in resources.values():
        token = resource.get("Properties", {}).get("ServiceToken")
        if isinstance(token, dict) and "Fn::GetAtt" in token:
            yield token["Fn::GetAtt"][0]


def _reason(kind: str, properties: Mapping[str, Any], assembly: Path) -> str | None:
    """Return why a resource of this type has no effect, or None if no reason is known."""
    if kind == FUNCTION:
        return _why_not_run(properties, assembly)
    if kind == SUBSCRIPTION and properties.get("Protocol") == "lambda":
        return "topics do not invoke functions in this cloud"
    return RECORDS.get(kind)


def _why_not_run(function: Mapping[str, Any], assembly: Path) -> str | None:
    if function.get("PackageType") == "Image":
        return "it is a container image, but this cloud only runs zip packages"
    # A value that is not text is an intrinsic function such as `Ref`, which cannot be judged before the deployment.
    runtime = function.get("Runtime")
    if isinstance(runtime, str) and (reason := why_not_here(runtime)):
        return reason
    (architecture,) = function.get("Architectures", ["x86_64"])
    here = ARCHITECTURES.get(platform.machine(), platform.machine())
    # Functions run as processes of this machine. Only compiled code depends on the processor that they declare.
    if architecture != here and _is_compiled(function.get("Code", {}), assembly):
        return f"it has packages for {architecture}, but this machine is {here}"
    return None


def _is_compiled(code: Mapping[str, Any], assembly: Path) -> bool:
    """Return whether a function's package is a folder of the assembly that contains compiled libraries."""
    key = code.get("S3Key")
    if not isinstance(key, str):
        return False
    # The CDK uploads the folder `asset.HASH` under the key `HASH.zip`.
    folder = assembly / f"asset.{Path(key).stem}"
    return next(folder.rglob("*.so"), None) is not None
