"""Find what AWS would refuse in the synthesised templates, before anything is deployed. Each finding is one sentence.

Values that are only known during the deployment (references) are skipped, or counted with a typical length.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from edgetrain import limits
from edgetrain.deployment.packaging.archive import unpacked_bytes
from edgetrain.errors import UsageError

#: Length of a reference after its resolution: names that CloudFormation generates have up to 64 characters, ARNs that contain them more.
REFERENCE: Final = "r" * 100
STACK: Final = "aws:cloudformation:stack"
ASSETS: Final = "cdk:asset-manifest"

Properties = Mapping[str, Any]


@dataclass(frozen=True)
class Synthesised:
    """One stack of an assembly: its template, and the files to which it refers by hash."""

    name: str
    template: Mapping[str, Any]
    size: int
    files: Mapping[str, Path]


def check_assembly(folder: Path) -> None:
    """Check that AWS accepts every template of a cloud assembly.

    Raises:
        UsageError: one sentence for each finding.
    """
    found = [sentence for stack in read_assembly(folder) for sentence in problems(stack)]
    if found:
        raise UsageError("AWS would refuse this:\n  " + "\n  ".join(found))


def read_assembly(folder: Path) -> Iterator[Synthesised]:
    """Yield the stacks of an assembly on disk."""
    artifacts = json.loads((folder / "manifest.json").read_text())["artifacts"].values()
    files: dict[str, Path] = {}
    for artifact in artifacts:
        if artifact["type"] == ASSETS:
            listed = json.loads((folder / artifact["properties"]["file"]).read_text()).get("files", {})
            files |= {name: folder / asset["source"]["path"] for name, asset in listed.items()}
    for artifact in artifacts:
        if artifact["type"] == STACK:
            file = folder / artifact["properties"]["templateFile"]
            body = file.read_bytes()
            yield Synthesised(file.name.removesuffix(".template.json"), json.loads(body), len(body), files)


def problems(stack: Synthesised) -> Iterator[str]:
    """Yield one sentence for each thing in a stack's template that AWS would refuse."""
    for problem in _of_template(stack):
        yield f"{stack.name}: {problem}"
    for logical_id, resource in stack.template["Resources"].items():
        check = CHECKS.get(resource["Type"])
        if check is not None:
            for problem in check(stack, resource.get("Properties", {})):
                yield f"{stack.name}, {logical_id}: {problem}"


def length(value: Any) -> int:
    """Return the length of a value that may contain references, written as JSON without spaces."""
    return len(json.dumps(resolved(value), separators=(",", ":")))


def resolved(value: Any) -> Any:
    """Replace every reference in a value by text of a typical length."""
    match value:
        case {"Fn::Join": [separator, list(parts)]}:
            return str(separator).join(str(resolved(part)) for part in parts)
        case (
            {"Ref": _}
            | {"Fn::GetAtt": _}
            | {"Fn::ImportValue": _}
            | {"Fn::GetStackOutput": _}
            | {"Fn::Sub": _}
            | {"Fn::Select": _}
        ):
            return REFERENCE
        case dict():
            return {key: resolved(item) for key, item in value.items()}
        case list():
            return [resolved(item) for item in value]
        case _:
            return value


def _most(what: str, found: int, most: int, unit: str = "") -> Iterator[str]:
    """Yield a finding if `found` exceeds `most`. `what` names the quantity in the message."""
    if found > most:
        yield f"{what} is {found}{unit}: AWS takes at most {most}{unit}"


def _between(what: str, found: Any, least: int, most: int) -> Iterator[str]:
    """Yield a finding if `found` is a number outside `least` to `most`. References and missing values pass."""
    if isinstance(found, int) and not least <= found <= most:
        yield f"{what} is {found}: expected {least} to {most}"


def _of_template(stack: Synthesised) -> Iterator[str]:
    """Yield the findings about the template as a whole: its name, its size, and the numbers of its parts."""
    if not (stack.name[:1].isalpha() and stack.name.replace("-", "").isalnum() and stack.name.isascii()):
        yield "the stack's name: expected letters, digits and hyphens, a letter first"
    yield from _most("the length of the stack's name", len(stack.name), limits.STACK_NAME_CHARACTERS)
    yield from _most("the template", stack.size, limits.TEMPLATE_BYTES, " bytes")
    if (count := json.dumps(stack.template).count('"Fn::GetStackOutput"')) > limits.STACK_LOOK_UPS:
        yield (
            f"it looks up other stacks' outputs {count} times, which AWS may throttle: expected at most {limits.STACK_LOOK_UPS}; "
            "use stacks.references.look_up"
        )
    for section, most in limits.TEMPLATE_SECTIONS.items():
        yield from _most(f"the number of {section}", len(stack.template.get(section, {})), most)
    for logical_id in stack.template["Resources"]:
        yield from _most(
            f"the length of the logical id {logical_id[:40]}...", len(logical_id), limits.LOGICAL_ID_CHARACTERS
        )


def _function(stack: Synthesised, properties: Properties) -> Iterator[str]:
    yield from _between(
        "MemorySize", properties.get("MemorySize"), limits.LAMBDA_LEAST_MEMORY_MB, limits.LAMBDA_MEMORY_MB
    )
    yield from _between("Timeout", properties.get("Timeout"), 1, limits.LAMBDA_TIMEOUT_SECONDS)
    yield from _most(
        "the length of the description", len(properties.get("Description", "")), limits.LAMBDA_DESCRIPTION_CHARACTERS
    )
    variables = properties.get("Environment", {}).get("Variables", {})
    size = sum(len(name) + len(str(resolved(value)).encode()) for name, value in variables.items())
    yield from _most("the environment", size, limits.LAMBDA_ENVIRONMENT_BYTES, " bytes")
    for name in variables:
        if name.startswith(limits.LAMBDA_RESERVED_VARIABLES):
            yield f"the variable {name}: Lambda reserves names that begin with {' or '.join(limits.LAMBDA_RESERVED_VARIABLES)}"
    layers = properties.get("Layers", [])
    yield from _most("the number of layers", len(layers), limits.LAMBDA_LAYERS)
    layer_definitions = [
        stack.template["Resources"].get(layer.get("Ref"), {}).get("Properties", {}) for layer in layers
    ]
    content = [
        properties.get("Code", {}),
        *(layer_properties.get("Content", {}) for layer_properties in layer_definitions),
    ]
    size = sum(_unpacked(stack, part) for part in content)
    yield from _most("the code with its layers, unpacked,", size, limits.LAMBDA_UNPACKED_BYTES, " bytes")


def _layer(stack: Synthesised, properties: Properties) -> Iterator[str]:
    size = _unpacked(stack, properties.get("Content", {}))
    yield from _most("the layer, unpacked,", size, limits.LAMBDA_UNPACKED_BYTES, " bytes")


def _unpacked(stack: Synthesised, content: Properties) -> int:
    """Return the size of a folder's or a zip file's content, or 0 for files that are not in the assembly."""
    path = stack.files.get(str(content.get("S3Key", "")).split(".")[0])
    if path is None:
        return 0
    if path.is_file():
        return unpacked_bytes(path)
    return sum(file.stat().st_size for file in path.rglob("*") if file.is_file())


def _role(_: Synthesised, properties: Properties) -> Iterator[str]:
    size = sum(length(policy["PolicyDocument"]) for policy in properties.get("Policies", []))
    yield from _most("the inline policies together", size, limits.ROLE_POLICIES_CHARACTERS, " characters")
    trusted = length(properties.get("AssumeRolePolicyDocument", {}))
    yield from _most("the trust policy", trusted, limits.ROLE_TRUST_CHARACTERS, " characters")
    yield from _most(
        "the number of managed policies", len(properties.get("ManagedPolicyArns", [])), limits.ROLE_MANAGED_POLICIES
    )


def _state_machine(_: Synthesised, properties: Properties) -> Iterator[str]:
    text = str(resolved(properties.get("DefinitionString", "{}")))
    yield from _most("the definition", len(text.encode()), limits.STATE_MACHINE_DEFINITION_BYTES, " bytes")
    for name, state in _states(json.loads(text)):
        yield from _most(f"the length of the state's name {name[:40]}...", len(name), limits.STATE_NAME_CHARACTERS)
        for field in ("Parameters", "ItemSelector", "Result"):
            size = len(json.dumps(state.get(field, {})))
            yield from _most(f"{field} of {name}", size, limits.STATE_PAYLOAD_BYTES, " bytes")
        mode = state.get("ItemProcessor", {}).get("ProcessorConfig", {}).get("Mode", "INLINE")
        most = limits.DISTRIBUTED_MAP_CONCURRENCY if mode == "DISTRIBUTED" else limits.INLINE_MAP_CONCURRENCY
        yield from _most(f"MaxConcurrency of {name}", state.get("MaxConcurrency", 0), most)


def _states(machine: Properties) -> Iterator[tuple[str, Properties]]:
    """Yield the name and definition of every state, including those nested in maps and parallel branches."""
    for name, state in machine.get("States", {}).items():
        yield name, state
        yield from _states(state.get("ItemProcessor", {}))
        for branch in state.get("Branches", []):
            yield from _states(branch)


def _alarm(_: Synthesised, properties: Properties) -> Iterator[str]:
    about = str(resolved(properties.get("AlarmDescription", "")))
    yield from _most("the length of the description", len(about), limits.ALARM_DESCRIPTION_CHARACTERS)
    metrics = [entry for entry in properties.get("Metrics", []) if "MetricStat" in entry]
    yield from _most("the number of metrics", len(metrics), limits.ALARM_METRICS)
    periods = [properties.get("Period", 0), *(metric["MetricStat"]["Period"] for metric in metrics)]
    seconds = max(periods) * properties.get("EvaluationPeriods", 1)
    yield from _most("the time that it looks back", seconds, limits.ALARM_SECONDS, " s")


def _dashboard(_: Synthesised, properties: Properties) -> Iterator[str]:
    body = json.loads(str(resolved(properties.get("DashboardBody", "{}"))))
    widgets = body.get("widgets", [])
    yield from _most("the number of widgets", len(widgets), limits.DASHBOARD_WIDGETS)
    drawn = [len(widget.get("properties", {}).get("metrics", [])) for widget in widgets]
    yield from _most("the number of metrics in one widget", max(drawn, default=0), limits.WIDGET_METRICS)


def _integration(_: Synthesised, properties: Properties) -> Iterator[str]:
    yield from _between(
        "TimeoutInMillis", properties.get("TimeoutInMillis"), 50, limits.HTTP_API_TIMEOUT_SECONDS * 1000
    )


def _authorizer(_: Synthesised, properties: Properties) -> Iterator[str]:
    audience = properties.get("JwtConfiguration", {}).get("Audience", [])
    yield from _most("the number of audiences", len(audience), limits.HTTP_API_AUDIENCES)


CHECKS: Final[dict[str, Callable[[Synthesised, Properties], Iterator[str]]]] = {
    "AWS::ApiGatewayV2::Authorizer": _authorizer,
    "AWS::ApiGatewayV2::Integration": _integration,
    "AWS::CloudWatch::Alarm": _alarm,
    "AWS::CloudWatch::Dashboard": _dashboard,
    "AWS::IAM::Role": _role,
    "AWS::Lambda::Function": _function,
    "AWS::Lambda::LayerVersion": _layer,
    "AWS::StepFunctions::StateMachine": _state_machine,
}
