"""Read templates: values of CloudFormation as short text, statements as lines."""

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any

from edgetrain.cloud.outputs import unpack_outputs
from tests.helpers.project import ROOT

SNAPSHOTS = ROOT / "tests" / "infrastructure" / "snapshots"
STORAGE = "EdgetrainStorage"
FEDERATED = "EdgetrainFederated"
IDENTITY = "EdgetrainIdentity"
INFERENCE = "EdgetrainInference"
EDGE = "EdgetrainEdge"
CENTRAL = "EdgetrainCentral"
OBSERVABILITY = "EdgetrainObservability"
KEEPER = "EdgetrainMaskKeeper"
STACKS = (STORAGE, IDENTITY, KEEPER, FEDERATED, INFERENCE, CENTRAL, EDGE, OBSERVABILITY)
#: Stacks of data owners: one that trains in its function, and one that trains in jobs.
SITE = "EdgetrainSite"
SITE_WITH_JOBS = "EdgetrainSiteWithJobs"
SITES = (SITE, SITE_WITH_JOBS)
#: CDK's logical ids end with eight hexadecimal digits, its exports name them and end with eight more.
EXPORT = re.compile(
    r"^Edgetrain(?:Storage|Identity|Federated|MaskKeeper):ExportsOutput(?:FnGetAtt|Ref)([A-Za-z]+?)[0-9A-F]{8}(Arn|EndpointName|Name)?[0-9A-F]{8}$"
)
LOGICAL = re.compile(r"^([A-Za-z0-9]+?)[0-9A-F]{8}$")
#: The one logical id that does not follow its construct's path (stacks/constructs/setup.py).
SETUP_FUNCTION = "SetupProviderframeworkonEvent09205E6E"


@dataclass(frozen=True)
class Assembly:
    """A cloud assembly on disk."""

    folder: Path
    _templates: dict[str, str] = field(default_factory=dict, init=False, compare=False, repr=False)

    def template(self, stack: str) -> dict[str, Any]:
        """Return a template, with the other stack's own value in place of each look-up."""
        if stack not in self._templates:
            self._templates[stack] = json.dumps(follow_look_ups(self.raw_template(stack), self.raw_template))
        return json.loads(self._templates[stack])  # a copy, which the caller may change

    def raw_template(self, stack: str) -> dict[str, Any]:
        return json.loads((self.folder / f"{stack}.template.json").read_text())

    def resources(self, stack: str, kind: str) -> dict[str, dict[str, Any]]:
        """Return short logical id -> resource."""
        found = self.template(stack)["Resources"]
        return {short(name): resource for name, resource in found.items() if resource["Type"] == kind}

    def outputs(self, stack: str) -> dict[str, str]:
        """Return a stack's values as commands see them, with references as `${...}`."""
        declared = self.template(stack)["Outputs"].items()
        return unpack_outputs({name: text(one["Value"]) for name, one in declared if "Export" not in one})

    def definition(self, stack: str = FEDERATED) -> dict[str, Any]:
        """Return the definition of the stack's state machine, with references as `${...}`."""
        (machine,) = self.resources(stack, "AWS::StepFunctions::StateMachine").values()
        return json.loads(text(machine["Properties"]["DefinitionString"]))


def follow_look_ups(template: dict[str, Any], read_template: Callable[[str], dict[str, Any]]) -> Any:
    """Replace each value of `stacks.references.look_up` by the reference in its own stack."""
    read_template = cache(read_template)

    def follow(node: Any) -> Any:
        match node:
            case {"Fn::Select": [index, {"Fn::Split": [",", {"Ref": parameter}]}]}:
                name = template["Parameters"][parameter]["Default"]
                source = (one["Properties"] for one in read_template(name.split("/")[2])["Resources"].values())
                (value,) = (one["Value"] for one in source if one.get("Name") == name)
                return value["Fn::Join"][1][index] if "Fn::Join" in value else value
            case dict():
                return {key: follow(value) for key, value in node.items()}
            case list():
                return [*map(follow, node)]
        return node

    return follow(template)


def short(logical_id: str) -> str:
    if logical_id == SETUP_FUNCTION:
        return "SetupFunction"
    match = LOGICAL.match(logical_id)
    return match.group(1) if match else logical_id


def text(value: Any) -> str:
    """Return a property as one string: `${RunsBucket.Arn}/runs/*`."""
    match value:
        case str() | int() | float():
            return str(value)
        case {"Ref": name}:
            return "${" + short(name) + "}"
        case {"Fn::GetAtt": [name, attribute]}:
            return "${" + short(name) + "." + attribute + "}"
        case {"Fn::Sub": str(template)}:
            return template
        case {"Fn::Join": [separator, parts]}:
            return separator.join(map(text, parts))
        case {"Fn::ImportValue": name}:
            found = EXPORT.match(name)
            assert found, f"not an export that we know: {name}"
            return "${" + found.group(1) + ("." + found.group(2) if found.group(2) else "") + "}"
        case _:
            raise AssertionError(f"not read yet: {value!r}")


def listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def statements(resource: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Return the statements of a role's inline policies, a policy or a bucket policy."""
    properties = resource["Properties"]
    documents = [policy["PolicyDocument"] for policy in properties.get("Policies", [])]
    if "PolicyDocument" in properties:
        documents.append(properties["PolicyDocument"])
    for document in documents:
        yield from document["Statement"]


def grants(resource: dict[str, Any]) -> set[str]:
    """Return every statement as lines `action resource`, with the prefixes or the state table's partitions that its
    condition names.
    """
    lines = set()
    for statement in statements(resource):
        assert statement["Effect"] == "Allow"
        named = [f" {pattern}" for pattern in _named(statement.get("Condition"))] or [""]
        for action in listed(statement["Action"]):
            for target in listed(statement["Resource"]):
                lines |= {f"{action} {text(target)}{pattern}" for pattern in named}
    return lines


def _named(condition: dict[str, Any] | None) -> list[str]:
    """Return the restrictions of a statement's condition. A condition in another form fails the test."""
    match condition:
        case None:
            return []
        case {"StringLike": {"s3:prefix": prefixes, **more}, **others} if not more and not others:
            return listed(prefixes)
        case {
            "ForAllValues:StringLike": {"dynamodb:LeadingKeys": partitions, **more},
            "Null": {"dynamodb:LeadingKeys": "false"},
            **others,
        } if not more and not others:
            return listed(partitions)
        case _:
            raise AssertionError(f"not read yet: {condition!r}")


def states(machine: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Return all states by name, including those in maps and branches."""
    for name, state in machine["States"].items():
        yield name, state
        for inner in (*state.get("Branches", ()), *([state["ItemProcessor"]] if "ItemProcessor" in state else ())):
            yield from states(inner)


def read_tags(assembly: Assembly) -> dict[str, dict[str, str]]:
    """Return the tags with which the CDK deploys each stack."""
    artifacts = json.loads((assembly.folder / "manifest.json").read_text())["artifacts"]
    stacks = {name: one for name, one in artifacts.items() if one["type"] == "aws:cloudformation:stack"}
    return {name: stack["properties"].get("tags", {}) for name, stack in stacks.items()}
