"""Read values of other stacks without an export, which would tie the two stacks together (docs/adr/0011).

The source stack stores its values in Systems Manager. The reading stack declares them as parameters of its template,
which CloudFormation fetches once, before it changes any resource.

CloudFormation refuses to change or delete an exported value while another stack imports it. The *values* here are CDK
tokens for resources' names and ARNs. `source.resolve` turns them into the template's expressions, such as a `Ref`, so a
hash of those depends on which resources are meant, and not on their physical names.
"""

import hashlib
import json
from collections.abc import Iterable
from typing import Final

from aws_cdk import CfnParameter, Fn, Stack
from aws_cdk import aws_ssm as ssm

#: With ARNs of 120 characters, the joined values of one parameter stay below 1,024 characters.
VALUES_PER_PARAMETER: Final = 8
SEPARATOR: Final = ","


def look_up(reader: Stack, source: Stack, values: Iterable[str]) -> dict[str, str]:
    """Return, for each name or ARN of the stack `source`, the value that the stack `reader` uses in its place.

    Call it only once for each pair of stacks. The source may replace these resources, or be deleted.
    """
    reader.add_stack_dependency(source, "its parameters are read by name")
    wanted = list(dict.fromkeys(values))
    references = dict[str, str]()
    for start in range(0, len(wanted), VALUES_PER_PARAMETER):
        group = wanted[start : start + VALUES_PER_PARAMETER]
        # Another list of resources gets another name, so that no template selects from a list that it does not know.
        digest = hashlib.sha256(json.dumps(source.resolve(group)).encode()).hexdigest()[:8].upper()
        name = f"/edgetrain/{source.stack_name}/{digest}"
        # Another reading stack may already have asked for the same group.
        if source.node.try_find_child(f"Names{digest}") is None:
            joined = Fn.join(SEPARATOR, group)
            description = "Edgetrain: names of this stack's resources, for the templates of other stacks"
            ssm.CfnParameter(source, f"Names{digest}", name=name, type="String", value=joined, description=description)
        # The id has the hash, too: `cdk deploy` keeps an existing parameter's previous name, and ignores a new default.
        parameter = CfnParameter(
            reader, f"From{type(source).__name__}{digest}", type="AWS::SSM::Parameter::Value<String>", default=name
        )
        # The value is known only during the deployment, so `Fn.split` is told the number of its parts.
        references |= dict(zip(group, Fn.split(SEPARATOR, parameter.value_as_string, len(group)), strict=True))
    return references
