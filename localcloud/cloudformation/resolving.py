"""Evaluate the intrinsic functions of a template, such as `Ref`, `Fn::GetAtt` and `Fn::Sub`, and its conditions.

A `Rollout` is one pass over a stack. It resolves each resource's properties just before it creates the resource. The
resolver's `resources` is a mapping that grows during that pass, so the order of dependencies makes sure that every
reference can be resolved.
"""

import base64
import json
from collections.abc import Callable, Mapping
from typing import Any, Final

from localcloud.cloudformation.custom.kinds import has_handler
from localcloud.cloudformation.errors import invalid
from localcloud.cloudformation.resources import Resource
from localcloud.cloudformation.template import VARIABLE
from localcloud.place import ACCOUNT, PARTITION, REGION

#: `AWS::NoValue`: the property that has it is left out.
NO_VALUE: Final = object()


class Resolver:
    """Evaluates expressions with a stack's parameters and the resources created so far."""

    def __init__(
        self,
        *,
        stack_id: str,
        stack_name: str,
        parameters: Mapping[str, Any],
        resources: Mapping[str, Resource],
        mappings: Mapping[str, Any],
        conditions: Mapping[str, Any],
        imported: Callable[[str], str],
        output_of: Callable[[str, str], str],
        localise: Callable[[Any], Any],
    ) -> None:
        # `imported` returns an export by its name, and `output_of` an output by its stack and key. `localise` replaces
        # AWS's public hosts in a value. `_values` has everything that `Ref` can name except resources.
        self._values: dict[str, Any] = {
            "AWS::AccountId": ACCOUNT,
            "AWS::Region": REGION,
            "AWS::Partition": PARTITION,
            "AWS::URLSuffix": "amazonaws.com",
            "AWS::StackId": stack_id,
            "AWS::StackName": stack_name,
            "AWS::NotificationARNs": [],
            "AWS::NoValue": NO_VALUE,
            **parameters,
        }
        self._resources = resources
        self._mappings = mappings
        self._conditions = conditions
        self._imported = imported
        self._output_of = output_of
        self._localise = localise
        self._decided: dict[str, bool] = {}
        self._functions: dict[str, Callable[[Any], Any]] = {
            "Ref": self._ref,
            "Fn::GetAtt": self._get_att,
            "Fn::Sub": self._sub,
            "Fn::Join": self._join,
            "Fn::Split": self._split,
            "Fn::Select": self._select,
            "Fn::If": self._if,
            "Fn::FindInMap": self._find_in_map,
            "Fn::ImportValue": lambda name: self._imported(str(self.resolve(name))),
            "Fn::GetStackOutput": self._stack_output,
            "Fn::Base64": lambda text: base64.b64encode(str(self.resolve(text)).encode()).decode(),
            "Fn::GetAZs": lambda _: [f"{REGION}{zone}" for zone in "abc"],
            "Fn::ToJsonString": lambda node: json.dumps(self.resolve(node)),
            "Fn::Length": lambda node: len(self.resolve(node)),
        }

    def value(self, node: Any) -> Any:
        """Return a property or an output as `resolve` does, with AWS's public hosts replaced by those of this cloud.

        Only the complete value is rewritten, so expressions that take a URL apart see AWS's URL.
        """
        return self._localise(self.resolve(node))

    def resolve(self, node: Any) -> Any:
        """Return the value of a part of a template.

        Raises:
            StackError: it refers to something that does not exist, or uses an unknown function.
        """
        if isinstance(node, list):
            return [value for value in map(self.resolve, node) if value is not NO_VALUE]
        if not isinstance(node, dict):
            return node
        if len(node) == 1:
            name, argument = next(iter(node.items()))
            if name in self._functions:
                return self._functions[name](argument)
            if name.startswith("Fn::"):
                raise invalid(f"Template error: the embedded cloud does not know the function {name}")
        resolved = ((name, self.resolve(value)) for name, value in node.items())
        return {name: value for name, value in resolved if value is not NO_VALUE}

    def holds(self, name: str) -> bool:
        """Return whether a condition of the template is true."""
        if name not in self._decided:
            if name not in self._conditions:
                raise invalid(f"Template error: unresolved condition dependency {name}")
            self._decided[name] = self._decide(self._conditions[name])
        return self._decided[name]

    def check_rules(self, rules: Mapping[str, Any]) -> None:
        """Raise `StackError` if an assertion of the template's rules fails."""
        for rule in rules.values():
            if "RuleCondition" in rule and not self._decide(rule["RuleCondition"]):
                continue
            for assertion in rule.get("Assertions", []):
                if not self._decide(assertion["Assert"]):
                    raise invalid(f"Template error: {assertion.get('AssertDescription', 'an assertion does not hold')}")

    def _decide(self, node: Any) -> bool:
        """Evaluate the expression of a condition or a rule. Values are compared as text, so 1 equals "1"."""
        if not isinstance(node, dict) or len(node) != 1:
            return str(self.resolve(node)).lower() == "true"
        operator, value = next(iter(node.items()))
        if operator == "Condition":
            return self.holds(value)
        if operator == "Fn::Equals":
            left, right = (self.resolve(element) for element in value)
            return _plain(left) == _plain(right)
        if operator == "Fn::Contains":
            listed, value = (self.resolve(element) for element in value)
            return _plain(value) in {_plain(option) for option in listed}
        if operator == "Fn::Not":
            return not self._decide(value[0])
        if operator in {"Fn::And", "Fn::Or"}:
            return (all if operator == "Fn::And" else any)(self._decide(element) for element in value)
        return str(self.resolve(node)).lower() == "true"

    def _ref(self, name: str) -> Any:
        if name in self._values:
            return self._values[name]
        return self._resource(name).physical_id

    def _resource(self, name: str) -> Resource:
        if name not in self._resources:
            raise invalid(f"Template format error: Unresolved resource dependencies [{name}]")
        return self._resources[name]

    def _get_att(self, argument: str | list[Any]) -> Any:
        name, attribute = argument.split(".", 1) if isinstance(argument, str) else argument
        attributes = self._resource(name).attributes
        attribute = self.resolve(attribute)
        if attribute not in attributes:
            kind = self._resource(name).kind
            # This is a custom resource, whose attributes come from the application's own function.
            if has_handler(kind):
                raise invalid(f"CustomResource attribute error: Vendor response doesn't contain {attribute} attribute")
            raise invalid(
                f"Template error: resource {name} ({kind}) does not support attribute {attribute} in Fn::GetAtt"
            )
        return attributes[attribute]

    def _stack_output(self, argument: Mapping[str, Any]) -> str:
        """Return the current value of another stack's output. Unlike an import, this does not lock the output."""
        named = {name: str(self.resolve(value)) for name, value in argument.items()}
        # Any stack and output are allowed, but only this region, and no further argument.
        supported = {"StackName": named.get("StackName"), "OutputName": named.get("OutputName"), "Region": REGION}
        unknown = ", ".join(f"{name} is {value}" for name, value in named.items() if supported.get(name) != value)
        if unknown:
            raise invalid(
                f"Template error: Fn::GetStackOutput: the embedded cloud has one region and one account: {unknown}"
            )
        return self._output_of(named["StackName"], named["OutputName"])

    def _sub(self, argument: str | list[Any]) -> str:
        text, variables = (argument, {}) if isinstance(argument, str) else argument
        local_values = {name: self.resolve(value) for name, value in variables.items()}

        # A variable is one of the function's own, `Resource.Attribute`, or a name as for `Ref`.
        def value_of(name: str) -> str:
            if name in local_values:
                return _plain(local_values[name])
            return _plain(self._get_att(name) if "." in name and name not in self._values else self._ref(name))

        filled = VARIABLE.sub(lambda match: value_of(match.group(1).strip()), text)
        return filled.replace("${!", "${")  # `${!Name}` is the escape for the text `${Name}`

    def _join(self, argument: list[Any]) -> str:
        delimiter, parts = argument
        return str(delimiter).join(_plain(part) for part in self.resolve(parts))

    def _split(self, argument: list[Any]) -> list[str]:
        delimiter, text = argument
        return str(self.resolve(text)).split(str(delimiter))

    def _select(self, argument: list[Any]) -> Any:
        index = int(self.resolve(argument[0]))
        values = self.resolve(argument[1])
        if not 0 <= index < len(values):
            raise invalid(f"Template error: Fn::Select cannot select nonexistent value at index {index}")
        return values[index]

    def _if(self, argument: list[Any]) -> Any:
        condition, then, otherwise = argument
        return self.resolve(then if self.holds(condition) else otherwise)

    def _find_in_map(self, argument: list[Any]) -> Any:
        entry: Any = self._mappings
        # The three parts are the mapping's name and two keys. A fourth, with a default value, is ignored.
        for argument_part in argument[:3]:
            key = _plain(self.resolve(argument_part))
            if key not in entry:
                raise invalid(f"Template error: Unable to get mapping for {'::'.join(map(str, argument[:3]))}")
            entry = entry[key]
        return entry


def _plain(value: Any) -> str:
    """Return a value as CloudFormation writes it in text, where booleans are in lower case."""
    return str(value).lower() if isinstance(value, bool) else str(value)
