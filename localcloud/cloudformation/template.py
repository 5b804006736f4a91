"""Parse CloudFormation templates, and sort their resources by dependency.

The embedded cloud's CloudFormation keeps a `Template` for each stack, and `rollout.py` deploys its resources in the
`order` given here. A *logical id* is a resource's name within the template. Intrinsic functions such as `Ref` are only
searched for names here; `resolving.py` evaluates them.
"""

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from graphlib import CycleError, TopologicalSorter
from typing import Any, Final

from localcloud.cloudformation.errors import invalid

#: `${Name}` or `${Name.Attribute}` in Fn::Sub; `${!Literal}` is text.
VARIABLE: Final = re.compile(r"\$\{([^!}][^}]*)\}")
#: The supported top-level keys. `Transform` is not among them, so macros are refused.
SECTIONS: Final = frozenset(
    {
        *("AWSTemplateFormatVersion", "Description", "Metadata", "Parameters", "Rules", "Mappings", "Conditions"),
        *("Resources", "Outputs"),
    }
)


@dataclass(frozen=True)
class Template:
    """A template: its original text and its parsed document."""

    body: str
    document: Mapping[str, Any]

    @classmethod
    def parse(cls, body: str) -> "Template":
        """Parse JSON or YAML.

        Raises:
            StackError: the text is neither, has no resources, or has an unsupported section (transforms, macros).
        """
        try:
            document = json.loads(body) if body.lstrip().startswith("{") else _yaml(body)
        except Exception as error:
            raise invalid(f"Template format error: {error}") from error
        if not isinstance(document, dict) or not document.get("Resources"):
            raise invalid("Template format error: At least one Resources member must be defined.")
        if unknown := sorted(set(document) - SECTIONS):
            raise invalid(
                f"Template format error: the embedded cloud does not support the section {', '.join(unknown)}"
            )
        for logical_id, declared in document["Resources"].items():
            if not isinstance(declared, dict) or not isinstance(declared.get("Type"), str):
                raise invalid(
                    "Template format error: "
                    f"[/Resources/{logical_id}] Every Resources object must contain a Type member."
                )
        return cls(body, document)

    def section(self, name: str) -> Mapping[str, Any]:
        """Return a section, empty if it is missing."""
        return self.document.get(name) or {}

    @property
    def resources(self) -> Mapping[str, Any]:
        return self.section("Resources")

    @property
    def description(self) -> str | None:
        return self.document.get("Description")

    def order(self, enabled: set[str]) -> list[str]:
        """Return the logical ids in `enabled`, each after those that it depends on.

        `enabled` has the resources that have no condition, or whose condition holds. Dependencies on other resources
        are ignored.

        Raises:
            StackError: the dependencies are circular.
        """
        sorter: TopologicalSorter[str] = TopologicalSorter()
        for logical_id in self.resources:
            if logical_id in enabled:
                sorter.add(logical_id, *sorted(self.needs(logical_id) & enabled))
        try:
            return list(sorter.static_order())
        except CycleError as error:
            raise invalid(
                f"Circular dependency between resources: [{', '.join(sorted(set(error.args[1])))}]"
            ) from error

    def needs(self, logical_id: str) -> set[str]:
        """Return the logical ids of the other resources that a resource's properties or its `DependsOn` name."""
        declared = self.resources[logical_id]
        explicit = declared.get("DependsOn", [])
        explicit = [explicit] if isinstance(explicit, str) else explicit
        names = {*references(declared.get("Properties", {})), *explicit}
        # A `Ref` may also name a parameter, which is not a dependency.
        return names & set(self.resources) - {logical_id}


def references(node: Any) -> Iterator[str]:
    """Yield the names that a part of a template uses in `Ref`, `Fn::GetAtt` and `Fn::Sub`, at any depth."""
    if isinstance(node, list):
        for element in node:
            yield from references(element)
    elif isinstance(node, dict):
        if set(node) == {"Ref"}:
            yield str(node["Ref"])
            return
        for name, value in node.items():
            # `Fn::GetAtt` has "Name.Attribute" or [Name, Attribute], and `Fn::Sub` has a text or [text, variables].
            if name == "Fn::GetAtt":
                yield (value if isinstance(value, str) else value[0]).split(".", 1)[0]
            elif name == "Fn::Sub":
                text, *own = [value] if isinstance(value, str) else value
                # The function's own variables hide resources of the same name.
                used = {variable.strip() for variable in VARIABLE.findall(text)}.difference(*own)
                yield from (variable.split(".", 1)[0] for variable in used)
            yield from references(value)


def _yaml(body: str) -> Any:
    """Parse YAML with CloudFormation's short forms (`!Ref`), as moto does."""
    import yaml

    from localcloud.moto_internals import yaml_tag_constructor

    class Loader(yaml.SafeLoader):  # type: ignore[misc] # untyped
        """A separate loader class, because PyYAML registers constructors on the class."""

    # The empty prefix matches every tag. moto's constructor turns a short form into the long one, such as {"Ref": ...}.
    Loader.add_multi_constructor("", yaml_tag_constructor)
    # Dates stay strings: the version of a template looks like a date.
    Loader.yaml_implicit_resolvers = {
        first: [(tag, pattern) for tag, pattern in resolvers if tag != "tag:yaml.org,2002:timestamp"]
        for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
    }
    return yaml.load(body, Loader=Loader)  # noqa: S506 (a safe loader)
