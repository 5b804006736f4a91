"""Settings for what `cdk deploy` adds to a deployment besides its resources: the content, and a first operator.

`application.py` reads them from the CDK context. The custom resources `Setup` and `Operator` carry them out
(`edgetrain/aws/setup_parts.py`).

-c operator=ada@example.org    Cognito mails this person a password, and makes them an operator
-c coco=no                     leave out DETR, and its download; default: EDGETRAIN_COCO
-c setup=no                    leave out the web app, the sample digits and both detectors; default: EDGETRAIN_SETUP
"""

import os
import re
from dataclasses import dataclass
from typing import Final, Self

from constructs import Node

from edgetrain.aws.accounts import MAILBOX
from edgetrain.aws.setup_parts import Part
from edgetrain.deployment.naming import COCO_VARIABLE, SETUP_VARIABLE
from edgetrain.errors import UsageError
from stacks.settings import read_matching_setting

#: The spellings of yes and no in an environment variable. They are those that the commands' options accept.
YES: Final = frozenset({"yes", "y", "true", "t", "on", "1"})
NO: Final = frozenset({"no", "n", "false", "f", "off", "0"})


@dataclass(frozen=True, kw_only=True)
class SetupSettings:
    """The parts that the deployment gets, and the operator's e-mail address.

    The parts are the web app (`web`), the sample data (`digits`), the small detector (`objects`) and DETR (`coco`).
    """

    parts: tuple[Part, ...] = ()
    operator: str | None = None

    @classmethod
    def of(cls, node: Node, *, has_endpoints: bool) -> Self:
        """Read the settings from the CDK context of `node`. `has_endpoints` is false with `-c endpoints=no`.

        Raises:
            UsageError: a value is invalid, or has no effect.
        """
        expected = "an e-mail address like ada@example.org, to which Cognito mails the password"
        operator = read_matching_setting(node, "operator", MAILBOX, expected)
        has_setup = _read_switch(node, "setup", SETUP_VARIABLE)
        has_coco = _read_switch(node, "coco", COCO_VARIABLE)
        # Only explicit settings conflict. Defaults from the environment are not refused.
        if node.try_get_context("coco") == "yes" and (not has_endpoints or node.try_get_context("setup") == "no"):
            raise UsageError("coco=yes has no effect with endpoints=no or setup=no: unset it with -c coco=")
        parts: list[Part] = []
        if has_setup:
            parts += ["web", "digits"]
        # The two detectors are brought only if there are endpoints to serve them.
        if has_setup and has_endpoints:
            parts += ["objects", "coco"] if has_coco else ["objects"]
        return cls(parts=tuple(parts), operator=operator)


def _read_switch(node: Node, name: str, variable: str) -> bool:
    """Return the setting `name`, which is `yes` or `no`. Its default is the environment's `variable`, or else True.

    Raises:
        UsageError: the setting or the variable has another value.
    """
    if (setting := read_matching_setting(node, name, re.compile("yes|no"), "yes or no")) is not None:
        return setting == "yes"
    value = os.environ.get(variable, "").strip().lower() or "yes"
    if value not in YES | NO:
        raise UsageError(f"{variable} is {os.environ[variable]!r}: expected yes or no")
    return value in YES
