"""Give a stack of the application the values by which people and commands find its resources (docs/adr/0011).

`cdk deploy` prints every output. So only the `PLAIN` values are outputs of their own, and all others of a stack share
one. `edgetrain.cloud.outputs` unpacks that, and its callers see no difference.
"""

import json
from collections.abc import Mapping
from typing import Final, cast

from aws_cdk import CfnOutput, Stack
from constructs import Construct

from edgetrain.deployment.naming import NEXT_STEP, PACKED_OUTPUT, RELEASE_OUTPUT

PLAIN: Final = frozenset(
    {
        # What a person needs after a deployment.
        *("ApiUrl", NEXT_STEP, "OperatorResult", "SetupResult", "StartRound", "WebUrl"),
        # By these, the commands of any release recognise a deployment, and refuse to take it back to their own.
        *("LedgerTable", RELEASE_OUTPUT, "StateMachineArn"),
    }
)


class _PackedOutput(CfnOutput):
    """An output whose value is a JSON object."""

    def __init__(self, stack: Stack) -> None:
        super().__init__(stack, PACKED_OUTPUT, value="{}")
        self._members: dict[str, str] = {}

    def add(self, name: str, value: str) -> None:
        """Add a member. A reference in it is not escaped, so it has to resolve to a name, an ARN or a URL."""
        self._members[name] = value
        self.value = json.dumps(self._members)


def add_outputs(scope: Construct, values: Mapping[str, str]) -> None:
    """Publish each value under exactly its name, in the stack of `scope`."""
    stack = Stack.of(scope)
    for name, value in values.items():
        if name in PLAIN:
            # The construct gets a suffix, because a resource such as the table may have that id.
            CfnOutput(stack, f"{name}Output", value=value).override_logical_id(name)
        else:
            packed = stack.node.try_find_child(PACKED_OUTPUT) or _PackedOutput(stack)
            cast("_PackedOutput", packed).add(name, value)
