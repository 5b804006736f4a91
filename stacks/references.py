"""Read values of other stacks without an export, which would tie the two stacks together (docs/adr/0011).

CloudFormation calls `DescribeStacks` for each use of `Fn::GetStackOutput`, and throttles a stack with many. So several values share one
output, which the reading stack looks up once and keeps in a parameter of Systems Manager.
"""

import hashlib
import json
from collections.abc import Iterable
from typing import Final

from aws_cdk import CfnOutput, Fn, Stack
from aws_cdk import aws_ssm as ssm

#: Values in one output. With ARNs of 120 characters it stays below 1,024.
VALUES_PER_OUTPUT: Final = 8
SEPARATOR: Final = ","


def look_up(reader: Stack, source: Stack, values: Iterable[str]) -> dict[str, str]:
    """Return, for each name or ARN of the stack `source`, the value that the stack `reader` uses in its place.

    Call it only once for each pair of stacks.

    The source may replace these resources, or be deleted. An output's name has a hash of its resources' logical ids, so that the reader's
    template changes with them.
    """
    reader.add_stack_dependency(source, "its outputs are read by name")
    wanted, found = list(dict.fromkeys(values)), dict[str, str]()
    for number, start in enumerate(range(0, len(wanted), VALUES_PER_OUTPUT)):
        group = wanted[start : start + VALUES_PER_OUTPUT]
        digest = hashlib.sha256(json.dumps(source.resolve(group)).encode()).hexdigest()
        name = f"PublishOutput{digest[:8].upper()}"
        if source.node.try_find_child(name) is None:
            CfnOutput(source, name, value=Fn.join(SEPARATOR, group))
        parameter = ssm.CfnParameter(
            reader,
            f"From{type(source).__name__}{number}",
            type="String",
            value=Fn.get_stack_output(source.stack_name, name),
            description="Edgetrain: names from another stack, for this stack's template",
        )
        found |= dict(zip(group, Fn.split(SEPARATOR, parameter.attr_value, len(group)), strict=True))
    return found
