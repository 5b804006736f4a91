"""CloudFormation's resource type `AWS::StepFunctions::StateMachine`, described as data for the embedded cloud.

The generic `TypeProvider` (`resource_type.py`) creates, changes and deletes state machines from `STATE_MACHINE`. A
`Call` is a boto3 operation with the template's properties that it takes, and its `write` converts these to parameters.
The only special work is the *definition*, the machine's states in JSON. A template gives it as text or as an object,
with optional substitutions, and the API takes one finished text.
"""

import json
import re
from collections.abc import Mapping
from typing import Any, Final

from localcloud.cloudformation.providers.changes import Call, Tags
from localcloud.cloudformation.providers.resource_type import ResourceType

#: `${name}` in a definition, replaced from DefinitionSubstitutions.
PLACEHOLDER: Final = re.compile(r"\$\{([A-Za-z0-9_]+)\}")
#: The properties that together make the parameter `definition`.
DEFINITION: Final = ("DefinitionString", "Definition", "DefinitionSubstitutions")
#: The properties that both the creation and an update take.
SETTINGS: Final = (*DEFINITION, "RoleArn", "LoggingConfiguration", "TracingConfiguration")


def _machine(properties: Mapping[str, Any]) -> dict[str, Any]:
    """Return the properties as the API's parameters, with one `definition` in place of those in `DEFINITION`."""
    settings = {name: value for name, value in properties.items() if name not in DEFINITION}
    return {**settings, "definition": definition_of(properties)}


def definition_of(wanted: Mapping[str, Any]) -> str:
    """Return the definition in a resource's properties as JSON text, with its placeholders filled in.

    Without `DefinitionSubstitutions`, the text is returned as it is.

    Raises:
        ValueError: there are substitutions, but none for one of the placeholders.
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
    # Later calls identify the machine by this member of the creation's response, which is also the value of `Ref`.
    names=("stateMachineArn",),
    ref="{stateMachineArn}",
    attributes={"Arn": "{stateMachineArn}", "Name": "{name}"},
    changes=(
        Call(
            "update_state_machine",
            SETTINGS,
            # These values switch logging and tracing off if a template no longer sets them.
            defaults={"LoggingConfiguration": {"Level": "OFF"}, "TracingConfiguration": {"Enabled": False}},
            write=_machine,
        ),
        Tags(parameter="resourceArn"),
    ),
    # A property's name in templates -> its name in the API.
    renamed={"StateMachineName": "name", "StateMachineType": "type"},
)
