"""Find what AWS would refuse in the synthesised templates, before anything is deployed. Each finding is one sentence.

Values that are only known during the deployment (references) are skipped, or counted with a typical length.

`application.py` calls `check_assembly` after each synthesis. A *cloud assembly* is the folder that the CDK writes. Its
`manifest.json` lists *artifacts*: the stacks' templates, and the manifests of their *assets*, which are the files that
are uploaded, such as the code of functions. AWS's quotas are in `edgetrain/limits.py`.

To check another type of resource, add a function to `CHECKS` at the end.
"""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from edgetrain import limits
from edgetrain.deployment.packaging.archive import unpacked_bytes
from edgetrain.errors import UsageError

#: Length of a reference after its resolution: names that CloudFormation generates have up to 64 characters,
#: ARNs that contain them more.
REFERENCE_PLACEHOLDER: Final = "r" * 100
#: The types of the artifacts that are read: a stack, and a list of assets.
STACK: Final = "aws:cloudformation:stack"
ASSETS: Final = "cdk:asset-manifest"

Properties = Mapping[str, Any]


@dataclass(frozen=True)
class SynthesisedStack:
    """One stack of an assembly: its template, and the files to which it refers by hash."""

    name: str
    template: Mapping[str, Any]
    #: The size of the template's file in bytes.
    size: int
    files: Mapping[str, Path]


def check_assembly(folder: Path) -> None:
    """Check that AWS accepts every template of a cloud assembly.

    Raises:
        UsageError: one sentence for each finding.
    """
    problems = [sentence for stack in read_assembly(folder) for sentence in find_problems(stack)]
    if problems:
        raise UsageError("AWS would refuse this:\n  " + "\n  ".join(problems))


def read_assembly(folder: Path) -> Iterator[SynthesisedStack]:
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
            yield SynthesisedStack(file.name.removesuffix(".template.json"), json.loads(body), len(body), files)


def find_problems(stack: SynthesisedStack) -> Iterator[str]:
    """Yield one sentence for each thing in a stack's template that AWS would refuse."""
    for problem in _check_template(stack):
        yield f"{stack.name}: {problem}"
    for logical_id, resource in stack.template["Resources"].items():
        check = CHECKS.get(resource["Type"])
        if check is not None:
            for problem in check(stack, resource.get("Properties", {})):
                yield f"{stack.name}, {logical_id}: {problem}"


def estimate_json_length(value: Any) -> int:
    """Return the length of a value that may contain references, written as JSON without spaces."""
    return len(json.dumps(replace_references(value), separators=(",", ":")))


def replace_references(value: Any) -> Any:
    """Replace every reference in a value by text of a typical length."""
    match value:
        # The CDK writes a text with references, such as a state machine's definition, as a join of its pieces.
        case {"Fn::Join": [separator, list(parts)]}:
            return str(separator).join(str(replace_references(part)) for part in parts)
        case (
            {"Ref": _}
            | {"Fn::GetAtt": _}
            | {"Fn::ImportValue": _}
            | {"Fn::GetStackOutput": _}
            | {"Fn::Sub": _}
            | {"Fn::Select": _}
        ):
            return REFERENCE_PLACEHOLDER
        case dict():
            return {key: replace_references(item) for key, item in value.items()}
        case list():
            return [replace_references(item) for item in value]
        case _:
            return value


def _check_maximum(what: str, found: int, most: int, unit: str = "") -> Iterator[str]:
    """Yield a finding if `found` exceeds `most`. `what` names the quantity in the message."""
    if found > most:
        yield f"{what} is {found}{unit}: AWS takes at most {most}{unit}"


def _check_range(what: str, found: Any, least: int, most: int) -> Iterator[str]:
    """Yield a finding if `found` is a number outside `least` to `most`. References and missing values pass."""
    if isinstance(found, int) and not least <= found <= most:
        yield f"{what} is {found}: expected {least} to {most}"


def _check_template(stack: SynthesisedStack) -> Iterator[str]:
    """Yield the findings about the template as a whole: its name, its size, and the numbers of its parts."""
    if not (stack.name[:1].isalpha() and stack.name.replace("-", "").isalnum() and stack.name.isascii()):
        yield "the stack's name: expected letters, digits and hyphens, a letter first"
    yield from _check_maximum("the length of the stack's name", len(stack.name), limits.STACK_NAME_CHARACTERS)
    yield from _check_maximum("the template", stack.size, limits.TEMPLATE_BYTES, " bytes")
    if (count := json.dumps(stack.template).count('"Fn::GetStackOutput"')) > limits.STACK_LOOK_UPS:
        yield (
            f"it looks up other stacks' outputs {count} times, which AWS may throttle: "
            f"expected at most {limits.STACK_LOOK_UPS}; use stacks.references.look_up"
        )
    yield from _check_own_parameters(stack.template)
    for section, most in limits.TEMPLATE_SECTIONS.items():
        yield from _check_maximum(f"the number of {section}", len(stack.template.get(section, {})), most)
    for logical_id in stack.template["Resources"]:
        yield from _check_maximum(
            f"the length of the logical id {logical_id[:40]}...", len(logical_id), limits.LOGICAL_ID_CHARACTERS
        )


def _check_own_parameters(template: Mapping[str, Any]) -> Iterator[str]:
    """Yield a finding for each SSM parameter that a template both creates and reads.

    Such a read sometimes fails, because Systems Manager is eventually consistent.
    """
    text = json.dumps(template)
    for name, resource in template["Resources"].items():
        # The pattern finds the parameter's logical id after `Fn::GetAtt`, or in a placeholder `${...}` of `Fn::Sub`.
        if resource["Type"] == "AWS::SSM::Parameter" and re.search(rf'("Fn::GetAtt": \[?"|\$\{{){name}[".]', text):
            yield (
                f"it reads the SSM parameter {name} that it creates, which sometimes fails: "
                "use the parameter's value directly"
            )


def _check_function(stack: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a finding for each limit of Lambda that a function breaks, such as its memory or its unpacked size."""
    yield from _check_range(
        "MemorySize", properties.get("MemorySize"), limits.LAMBDA_MIN_MEMORY_MB, limits.LAMBDA_MEMORY_MB
    )
    yield from _check_range("Timeout", properties.get("Timeout"), 1, limits.LAMBDA_TIMEOUT_SECONDS)
    yield from _check_maximum(
        "the length of the description", len(properties.get("Description", "")), limits.LAMBDA_DESCRIPTION_CHARACTERS
    )
    variables = properties.get("Environment", {}).get("Variables", {})
    size = estimate_json_length(variables)  # Lambda measures the JSON, with its quotes and escapes
    yield from _check_maximum("the environment", size, limits.LAMBDA_ENVIRONMENT_BYTES, " bytes")
    for name in variables:
        if name.startswith(limits.LAMBDA_RESERVED_VARIABLES):
            yield (
                f"the variable {name}: "
                f"Lambda reserves names that begin with {' or '.join(limits.LAMBDA_RESERVED_VARIABLES)}"
            )
    layers = properties.get("Layers", [])
    yield from _check_maximum("the number of layers", len(layers), limits.LAMBDA_LAYERS)
    # Only layers of this template can be measured. Any other one counts as empty.
    layer_definitions = [
        stack.template["Resources"].get(layer.get("Ref"), {}).get("Properties", {}) for layer in layers
    ]
    content = [
        properties.get("Code", {}),
        *(layer_properties.get("Content", {}) for layer_properties in layer_definitions),
    ]
    size = sum(_measure_unpacked_bytes(stack, part) for part in content)
    yield from _check_maximum("the code with its layers, unpacked,", size, limits.LAMBDA_UNPACKED_BYTES, " bytes")


def _check_layer(stack: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a message if a Lambda layer, unpacked, exceeds AWS's limit."""
    size = _measure_unpacked_bytes(stack, properties.get("Content", {}))
    yield from _check_maximum("the layer, unpacked,", size, limits.LAMBDA_UNPACKED_BYTES, " bytes")


def _measure_unpacked_bytes(stack: SynthesisedStack, content: Properties) -> int:
    """Return the size of a folder's or a zip file's content, or 0 for files that are not in the assembly."""
    # The CDK names an asset's object `<hash>.zip`, and the assets' manifest lists its file under that hash.
    path = stack.files.get(str(content.get("S3Key", "")).split(".")[0])
    if path is None:
        return 0
    if path.is_file():
        return unpacked_bytes(path)
    return sum(file.stat().st_size for file in path.rglob("*") if file.is_file())


def _check_role(stack: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a finding if a role's policies are too large for IAM, or if it has too many managed ones."""
    resources = stack.template["Resources"]
    # Separate `AWS::IAM::Policy` resources are inline policies, too. They name their role by its logical id.
    # A check gets only the properties, so the role's own logical id is found by their identity.
    role = next({"Ref": name} for name, resource in resources.items() if resource.get("Properties") is properties)
    separate = (resource["Properties"] for resource in resources.values() if resource["Type"] == "AWS::IAM::Policy")
    inline = [*properties.get("Policies", []), *(policy for policy in separate if role in policy.get("Roles", []))]
    size = sum(estimate_json_length(policy["PolicyDocument"]) for policy in inline)
    yield from _check_maximum("the inline policies together", size, limits.ROLE_POLICIES_CHARACTERS, " characters")
    trusted = estimate_json_length(properties.get("AssumeRolePolicyDocument", {}))
    yield from _check_maximum("the trust policy", trusted, limits.ROLE_TRUST_CHARACTERS, " characters")
    yield from _check_maximum(
        "the number of managed policies", len(properties.get("ManagedPolicyArns", [])), limits.ROLE_MANAGED_POLICIES
    )


def _check_bucket_policy(_: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a message if a bucket's policy is larger than S3 allows."""
    size = estimate_json_length(properties["PolicyDocument"])
    yield from _check_maximum("the policy", size, limits.BUCKET_POLICY_BYTES, " bytes")


def _check_state_machine(_: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a finding if a definition's size, or a state's name, payload or concurrency, exceeds AWS's limit."""
    text = str(replace_references(properties.get("DefinitionString", "{}")))
    yield from _check_maximum("the definition", len(text.encode()), limits.STATE_MACHINE_DEFINITION_BYTES, " bytes")
    for name, state in _walk_states(json.loads(text)):
        yield from _check_maximum(
            f"the length of the state's name {name[:40]}...", len(name), limits.STATE_NAME_CHARACTERS
        )
        for field in ("Parameters", "ItemSelector", "Result"):
            size = len(json.dumps(state.get(field, {})))
            yield from _check_maximum(f"{field} of {name}", size, limits.STATE_PAYLOAD_BYTES, " bytes")
        mode = state.get("ItemProcessor", {}).get("ProcessorConfig", {}).get("Mode", "INLINE")
        most = limits.DISTRIBUTED_MAP_CONCURRENCY if mode == "DISTRIBUTED" else limits.INLINE_MAP_CONCURRENCY
        yield from _check_maximum(f"MaxConcurrency of {name}", state.get("MaxConcurrency", 0), most)


def _walk_states(machine: Properties) -> Iterator[tuple[str, Properties]]:
    """Yield the name and definition of every state, including those nested in maps and parallel branches."""
    for name, state in machine.get("States", {}).items():
        yield name, state
        yield from _walk_states(state.get("ItemProcessor", {}))
        for branch in state.get("Branches", []):
            yield from _walk_states(branch)


def _check_alarm(_: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a finding if an alarm's description, its number of metrics, or its time span exceeds AWS's limit."""
    about = str(replace_references(properties.get("AlarmDescription", "")))
    yield from _check_maximum("the length of the description", len(about), limits.ALARM_DESCRIPTION_CHARACTERS)
    # The other entries are expressions, which do not count towards this limit.
    metrics = [entry for entry in properties.get("Metrics", []) if "MetricStat" in entry]
    yield from _check_maximum("the number of metrics", len(metrics), limits.ALARM_METRICS)
    periods = [properties.get("Period", 0), *(metric["MetricStat"]["Period"] for metric in metrics)]
    seconds = max(periods) * properties.get("EvaluationPeriods", 1)
    yield from _check_maximum("the time that it looks back", seconds, limits.ALARM_SECONDS, " s")


def _check_dashboard(_: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a message if a dashboard has more widgets, or a widget more metrics, than CloudWatch allows."""
    body = json.loads(str(replace_references(properties.get("DashboardBody", "{}"))))
    widgets = body.get("widgets", [])
    yield from _check_maximum("the number of widgets", len(widgets), limits.DASHBOARD_WIDGETS)
    drawn = [len(widget.get("properties", {}).get("metrics", [])) for widget in widgets]
    yield from _check_maximum("the number of metrics in one widget", max(drawn, default=0), limits.WIDGET_METRICS)


def _check_integration(_: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a message if the timeout of an HTTP API's integration is outside the range that AWS allows."""
    # 50 ms is the least that API Gateway accepts.
    yield from _check_range(
        "TimeoutInMillis", properties.get("TimeoutInMillis"), 50, limits.HTTP_API_TIMEOUT_SECONDS * 1000
    )


def _check_authorizer(_: SynthesisedStack, properties: Properties) -> Iterator[str]:
    """Yield a message if a JWT authorizer has more audiences than AWS allows."""
    audience = properties.get("JwtConfiguration", {}).get("Audience", [])
    yield from _check_maximum("the number of audiences", len(audience), limits.HTTP_API_AUDIENCES)


#: A resource's type -> its check, which gets the stack and the resource's properties. Other types are not checked.
CHECKS: Final[dict[str, Callable[[SynthesisedStack, Properties], Iterator[str]]]] = {
    "AWS::ApiGatewayV2::Authorizer": _check_authorizer,
    "AWS::ApiGatewayV2::Integration": _check_integration,
    "AWS::CloudWatch::Alarm": _check_alarm,
    "AWS::CloudWatch::Dashboard": _check_dashboard,
    "AWS::IAM::Role": _check_role,
    "AWS::Lambda::Function": _check_function,
    "AWS::Lambda::LayerVersion": _check_layer,
    "AWS::S3::BucketPolicy": _check_bucket_policy,
    "AWS::StepFunctions::StateMachine": _check_state_machine,
}
