"""Resolve a template's parameters: defaults, types, and values in Systems Manager.

`rollout.py` calls `resolve_parameters` before it deploys a stack. The errors have CloudFormation's code
`ValidationError`. Of a parameter's constraints, only `AllowedValues` is checked.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from localcloud.cloudformation.errors import invalid
from localcloud.cloudformation.template import Template

#: The beginning of a type such as `AWS::SSM::Parameter::Value<String>`, whose value is read from Systems Manager.
FROM_SSM: Final = "AWS::SSM::Parameter::Value<"


def resolve_parameters(
    template: Template, given: Mapping[str, str], find_parameter: Callable[[str], str]
) -> dict[str, Any]:
    """Return the value of every parameter that the template declares: a string, a number or a list.

    `given` has the request's values, which override the defaults. `find_parameter` takes the name of a parameter in
    Systems Manager, and returns its value.

    Raises:
        StackError: a parameter is missing, unknown, or has the wrong type.
    """
    declared = template.section("Parameters")
    if unknown := sorted(set(given) - set(declared)):
        raise invalid(f"Parameters: [{', '.join(unknown)}] do not exist in the template")
    missing = sorted(
        name for name, declaration in declared.items() if name not in given and "Default" not in declaration
    )
    if missing:
        raise invalid(f"Parameters: [{', '.join(missing)}] must have values")
    return {
        name: _typed(name, declaration, given.get(name, declaration.get("Default")), find_parameter)
        for name, declaration in declared.items()
    }


def _typed(name: str, declaration: Mapping[str, Any], value: Any, find_parameter: Callable[[str], str]) -> Any:
    """Return a parameter's value as its declared type. For an SSM type, `value` is the name of the SSM parameter."""
    kind = declaration.get("Type", "String")
    if kind.startswith(FROM_SSM):
        value = find_parameter(str(value))
        kind = kind.removeprefix(FROM_SSM).removesuffix(">")
    allowed = declaration.get("AllowedValues")
    if allowed is not None and str(value) not in {str(choice) for choice in allowed}:
        raise invalid(f"Parameter '{name}' must be one of AllowedValues")
    if kind == "CommaDelimitedList" or kind.startswith("List<"):
        return [part.strip() for part in str(value).split(",")] if not isinstance(value, list) else value
    if kind == "Number":
        return _number(name, value)
    return str(value)


def _number(name: str, value: Any) -> int | float:
    try:
        return int(str(value))  # without `str`, `int` would cut off the fraction of a default such as 0.5
    except ValueError:
        pass
    try:
        return float(value)
    except ValueError:
        raise invalid(f"Parameter '{name}' must be a number") from None
