"""CloudFormation's resource type `AWS::StepFunctions::StateMachine`, as a row of `ResourceType`."""

import json
import re
from collections.abc import Mapping
from typing import Any, Final

from localcloud.cloudformation.providers.changes import Call, Tags
from localcloud.cloudformation.providers.resource_type import ResourceType

#: `${name}` in a definition, replaced from DefinitionSubstitutions.
PLACEHOLDER: Final = re.compile(r"\$\{([A-Za-z0-9_]+)\}")
DEFINITION: Final = ("DefinitionString", "Definition", "DefinitionSubstitutions")
SETTINGS: Final = (*DEFINITION, "RoleArn", "LoggingConfiguration", "TracingConfiguration")


def _machine(properties: Mapping[str, Any]) -> dict[str, Any]:
    settings = {name: value for name, value in properties.items() if name not in DEFINITION}
    return {**settings, "definition": definition_of(properties)}


def definition_of(wanted: Mapping[str, Any]) -> str:
    """Return the definition with its substitutions.

    Raises:
        ValueError: the definition has a placeholder without a value.
    """
    text = wanted["DefinitionString"] if "DefinitionString" in wanted else json.dumps(wanted["Definition"])
    substitutions = wanted.get("DefinitionSubstitutions")
    if not substitutions:
        return str(text)

    def fill(match: "re.Match[str]") -> str:
        name = match.group(1)
        if name not in substitutions:
            raise ValueError(f"the definition's placeholder ${{{name}}} is not in DefinitionSubstitutions")
        return json.dumps(str(substitutions[name]))[1:-1]  # escaped for JSON, without the surrounding quotes

    return PLACEHOLDER.sub(fill, text)


STATE_MACHINE: Final = ResourceType(
    "AWS::StepFunctions::StateMachine",
    Call(
        "create_state_machine",
        ("StateMachineName", "StateMachineType", "Tags", *SETTINGS),
        defaults={"StateMachineType": "STANDARD"},
        write=_machine,
    ),
    named_by="StateMachineName",
    names=("stateMachineArn",),
    ref="{stateMachineArn}",
    attributes={"Arn": "{stateMachineArn}", "Name": "{name}"},
    changes=(
        Call(
            "update_state_machine",
            SETTINGS,
            defaults={"LoggingConfiguration": {"Level": "OFF"}, "TracingConfiguration": {"Enabled": False}},
            write=_machine,
        ),
        Tags(parameter="resourceArn"),
    ),
    renamed={"StateMachineName": "name", "StateMachineType": "type"},
)
