"""Names of stacks and outputs.

With different prefixes of the stacks' names, one account can hold several deployments.
"""

import hashlib
import os
import re
import shlex
from collections.abc import Mapping
from typing import Final

from edgetrain.errors import UsageError

#: Read when deploying (`-c prefix=...` has precedence) and by clients of the deployment.
PREFIX_VARIABLE: Final = "EDGETRAIN_PREFIX"
#: The characters that CloudFormation allows at the start of a stack's name;
#: short, because resource names begin with the stack's name.
PREFIX: Final = re.compile(r"(?:[A-Za-z][A-Za-z0-9-]{0,11})?")
#: Begins the names of the outputs that `edgetrain.cdk.FederatedTraining` adds to a stack, which may have others.
OUTPUT_PREFIX: Final = "Edgetrain"
#: Names the stack with that construct, for its clients.
STACK_VARIABLE: Final = "EDGETRAIN_STACK"
#: The output that names the command which finishes a deployment.
NEXT_STEP: Final = "NextStep"
#: Begins the storage stack's outputs that record the settings of the last deployment, each as `NAME=VALUE`.
SETTING_OUTPUT: Final = "Setting"
#: The output with the release of Edgetrain whose rounds are deployed.
RELEASE_OUTPUT: Final = "Release"
#: Is set while `edgetrain deploy` runs the synthesis, which then gives no advice on the CDK's commands.
DEPLOYING_VARIABLE: Final = "EDGETRAIN_DEPLOYING"
#: The defaults of the settings `setup` and `coco`. The second is that of the option `--coco`, too.
SETUP_VARIABLE: Final = "EDGETRAIN_SETUP"
COCO_VARIABLE: Final = "EDGETRAIN_COCO"
#: Begins the web app's URL in a deployment without CloudFront. Cognito returns to this host without TLS.
LOCAL_SITE: Final = "http://localhost:"
#: The stack of a site, and the beginning of the outputs that `edgetrain.cdk.Site` adds to any stack.
SITE_STACK = SITE_OUTPUT_PREFIX = "EdgetrainSite"
#: The id of the endpoint for all tasks without their own. An endpoint's id begins its logical ids and outputs:
#: `SharedEndpoint`.
SHARED_ENDPOINT: Final = "Shared"
#: The remedy for a deployment without endpoints.
DEPLOY_ENDPOINTS: Final = "run `edgetrain deploy -c endpoints=shared`"
#: Ids that the endpoints' stack uses otherwise, or that the CDK leaves out of logical ids.
TAKEN_IDS: Final = (SHARED_ENDPOINT, "Image", "Default", "Resource")


def endpoint_id(task: str) -> str:
    """Return the id of a task's own endpoint, such as `Objects`.

    Logical ids have only letters and digits. If the id in lower case would not be the task's name,
    a hash keeps it unique.
    """
    # For example, the tasks `a-b` and `a_b` both give `AB`.
    words = re.sub(r"[_-]", "", task.title())
    if words.lower() == task and words not in TAKEN_IDS:
        return words
    return words + hashlib.sha256(task.encode()).hexdigest()[:8].upper()


def make_setup_command(prefix: str, *, operator: str | None = None, has_coco: bool = True) -> str:
    """Return the command that adds what the deployment with this prefix lacks on AWS."""
    words = [f"{PREFIX_VARIABLE}={prefix}"] if prefix else []
    words += ["edgetrain", "setup"]
    if operator is not None:
        words += ["--operator", operator]
    if not has_coco:
        words.append("--no-coco")
    return shlex.join([*words, "--cloud", "aws"])


def prefix_of(environment: Mapping[str, str] = os.environ) -> str:
    """Return the prefix that the environment sets, or an empty string.

    Raises:
        UsageError: a stack's name cannot begin with it.
    """
    return checked_prefix(environment.get(PREFIX_VARIABLE, ""), PREFIX_VARIABLE)


def checked_prefix(prefix: str, what: str) -> str:
    """Return the prefix unchanged; `what` names its origin in the error.

    Raises:
        UsageError: a stack's name cannot begin with it.
    """
    if not PREFIX.fullmatch(prefix):
        raise UsageError(f"{what} is {prefix!r}: expected a letter, followed by at most 11 letters, digits and hyphens")
    return prefix
