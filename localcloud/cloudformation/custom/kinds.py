"""Recognise the resource types whose requests go to a function of the application."""

import re
from typing import Final

CUSTOM: Final = re.compile(r"AWS::CloudFormation::CustomResource|Custom::[A-Za-z0-9_@-]{1,52}")
#: The CDK's own types, whose work the cloud does in place of their Node.js functions (`providers/cdk.py`).
EMULATED: Final = frozenset({"Custom::LogRetention", "Custom::S3AutoDeleteObjects"})


def has_handler(kind: str) -> bool:
    """Return whether a function of the application creates, changes and deletes the resources of a type."""
    return kind not in EMULATED and CUSTOM.fullmatch(kind) is not None
