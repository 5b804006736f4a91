"""Record the settings of a deployment in its outputs, from which the next one repeats them (docs/adr/0011)."""

from aws_cdk import Stack

from edgetrain.deployment.constructs.outputs import add_outputs
from edgetrain.deployment.naming import SETTING_OUTPUT
from stacks.settings import KEYS


def record_settings(stack: Stack) -> None:
    """Publish a value for each setting that is given, and one with their number.

    The number distinguishes a deployment without settings from one that has not recorded them.
    """
    count = 0
    for name in sorted(KEYS - {"prefix", "target"}):  # these two choose the deployment
        value = stack.node.try_get_context(name)
        if value or str(value) == "0":  # cdk.json may have the number
            add_outputs(stack, {SETTING_OUTPUT + name.title().replace("_", ""): f"{name}={value}"})
            count += 1
    add_outputs(stack, {f"{SETTING_OUTPUT}Count": str(count)})
