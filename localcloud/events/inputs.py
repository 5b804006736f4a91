"""Build the input of an EventBridge rule's target: the event, a part of it, a constant, or a filled-in template.

https://docs.aws.amazon.com/eventbridge/latest/userguide/eb-transform-target-input.html
"""

import json
import re
from collections.abc import Mapping
from typing import Any, Final

#: `$.detail.instance-id`, `$.resources[0]`, `$['a b']`.
PATH: Final = re.compile(r"\$(?:\.[\w-]+|\[\d+\]|\['[^']+'\])*")
STEP: Final = re.compile(r"\.([\w-]+)|\[(\d+)\]|\['([^']+)'\]")
PLACEHOLDER: Final = re.compile(r"<([\w.-]+)>")
#: Predefined variables, which need no path.
RULE_ARN: Final = "aws.events.rule-arn"
RULE_NAME: Final = "aws.events.rule-name"
EVENT: Final = "aws.events.event"
RESERVED: Final = frozenset({RULE_ARN, RULE_NAME, EVENT})
#: Settings that exclude each other.
SETTINGS: Final = ("Input", "InputPath", "InputTransformer")


def input_problem(target: Mapping[str, Any]) -> str | None:
    """Return the problem with a target's `Input`, `InputPath` or `InputTransformer`, or None."""
    settings = [name for name in SETTINGS if target.get(name)]
    if len(settings) > 1:
        return f"only one of {' and '.join(settings)} can be given"
    if target.get("Input"):
        try:
            json.loads(target["Input"])
        except ValueError:
            return "Input is not JSON"
    transformer = target.get("InputTransformer") or {}
    paths = dict(transformer.get("InputPathsMap") or {})
    for path in (*paths.values(), target.get("InputPath") or "$"):
        if not PATH.fullmatch(path):
            return (
                f"the path {path!r} is not supported: expected names and places in lists, "
                "such as $.detail.name or $.resources[0]"
            )
    names = set(PLACEHOLDER.findall(transformer.get("InputTemplate") or ""))
    unknown = sorted(name for name in names - RESERVED if name.startswith("aws."))
    return f"the variable <{unknown[0]}> is not supported" if unknown else None


def input_of(target: Mapping[str, Any], event: Mapping[str, Any], rule_arn: str) -> str:
    """Return a target's input for an event. It is JSON, unless the template of an `InputTransformer` is not."""
    if target.get("Input"):
        return str(target["Input"])
    if target.get("InputPath"):
        return _written(at_path(event, target["InputPath"]))
    transformer = target.get("InputTransformer")
    if not transformer:
        return _written(event)
    variables = {name: at_path(event, path) for name, path in (transformer.get("InputPathsMap") or {}).items()}
    known = {RULE_ARN: rule_arn, RULE_NAME: rule_arn.rpartition("/")[2], EVENT: event}
    return _filled(transformer["InputTemplate"], variables | known)


def at_path(event: Any, path: str) -> Any:
    """Return the value at a path in an event, or None."""
    value = event
    # Each step matches one of three forms, `.name`, `[0]` or `['name']`, and the other two groups are empty.
    for name, place, quoted in STEP.findall(path):
        if place:
            value = value[int(place)] if isinstance(value, list) and int(place) < len(value) else None
        else:
            value = value.get(name or quoted) if isinstance(value, Mapping) else None
    return value


def _filled(template: str, variables: Mapping[str, Any]) -> str:
    """Fill in a template's variables: verbatim within quotation marks, as JSON elsewhere.

    A missing variable is empty.
    """
    pieces = []
    end = 0
    is_quoted = False
    for match in PLACEHOLDER.finditer(template):
        before = template[end : match.start()]
        # An odd number of unescaped quotation marks before the placeholder opens or closes a string.
        is_quoted ^= len(re.findall(r'(?<!\\)"', before)) % 2 == 1
        value = variables.get(match[1])
        value = "" if value is None else value
        pieces += [before, _within_text(value) if is_quoted else _written(value)]
        end = match.end()
    return "".join([*pieces, template[end:]])


def _within_text(value: Any) -> str:
    # The quotation marks of an object or a list would end the surrounding string, so they are removed.
    return value if isinstance(value, str) else _written(value).replace('"', "")


def _written(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))
