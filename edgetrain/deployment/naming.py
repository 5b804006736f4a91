"""Names of stacks, CloudFormation outputs and environment variables that the templates and their clients share.

The CDK code (`stacks/`, `edgetrain/deployment/constructs/`) writes these names, and the commands and the Python API
find a deployment by them. So this module does not import the CDK.

A *prefix* begins the name of each stack of a deployment. With different prefixes, one account can hold several
deployments. A *setting* is a value of the CDK's context, which is given as `-c NAME=VALUE`.
"""

import hashlib
import os
import re
import shlex
from collections.abc import Mapping
from typing import Final

from edgetrain.errors import UsageError

#: The variable with the prefix. Deploying reads it unless `-c prefix=...` is given, and clients read it too.
PREFIX_VARIABLE: Final = "EDGETRAIN_PREFIX"
#: A valid prefix, which may be empty. It has the characters that CloudFormation allows at the start of a stack's name,
#: and is short because resource names begin with the stack's name.
PREFIX: Final = re.compile(r"(?:[A-Za-z][A-Za-z0-9-]{0,11})?")
#: The tag by which costs are attributed. Its value is what the names of a deployment's stacks begin with, such as
#: `BlueEdgetrain`, or the name of a site's stack.
DEPLOYMENT_TAG: Final = "edgetrain:deployment"
#: Begins the names of the outputs that `edgetrain.cdk.FederatedTraining` adds to a user's own stack, which may have
#: other outputs too.
OUTPUT_PREFIX: Final = "Edgetrain"
#: The variable that names such a stack for clients, as the option `--stack` does.
STACK_VARIABLE: Final = "EDGETRAIN_STACK"
#: The output in which a stack of the application has the values that only commands read, as a JSON object.
PACKED_OUTPUT: Final = "ForCommands"
#: The output that names the command which finishes a deployment.
NEXT_STEP: Final = "NextStep"
#: Begins the storage stack's outputs that record the settings of the last deployment, each as `NAME=VALUE`.
SETTING_OUTPUT: Final = "Setting"
#: The output with the release of Edgetrain whose rounds are deployed.
RELEASE_OUTPUT: Final = "Release"
#: A part of the deployment -> the output with the format to which its stack has migrated the stored data.
FORMAT_OUTPUTS: Final = {"rounds": "RoundsFormat", "api": "ApiFormat", "central": "CentralFormat"}
#: Is set by a command that passes all settings to the synthesis. That then reads none from the deployment, and gives no
#: advice on the CDK's commands.
DEPLOYING_VARIABLE: Final = "EDGETRAIN_DEPLOYING"
#: The variables with the defaults of the settings `setup` (add the web app, sample data and detectors) and `coco` (add
#: the pretrained detector DETR). The second is also the default of the option `--coco`.
SETUP_VARIABLE: Final = "EDGETRAIN_SETUP"
COCO_VARIABLE: Final = "EDGETRAIN_COCO"
#: Begins the web app's URL in a deployment without CloudFront; the port follows. Cognito allows a redirect without TLS
#: to this host.
LOCAL_SITE: Final = "http://localhost:"
#: The stack of a site, and the beginning of the outputs that `edgetrain.cdk.Site` adds to any stack.
SITE_STACK = SITE_OUTPUT_PREFIX = "EdgetrainSite"
#: The id of the endpoint for all tasks without their own. An endpoint's id begins its logical ids and outputs:
#: `SharedEndpoint`.
SHARED_ENDPOINT: Final = "Shared"
#: The remedy for a deployment without endpoints.
DEPLOY_ENDPOINTS: Final = "run `edgetrain deploy -c endpoints=shared`"
#: Ids that a task's endpoint must not get: the endpoints' stack already uses them, or the CDK leaves them out of
#: logical ids.
TAKEN_IDS: Final = (SHARED_ENDPOINT, "Image", "Default", "Resource")


def endpoint_id(task: str) -> str:
    """Return the construct id of a task's own endpoint, such as `Objects` for the task `objects`.

    Logical ids have only letters and digits, so hyphens and underscores are dropped. A hash of the task's name keeps
    the id unique if the id in lower case is not that name, or if it is one of `TAKEN_IDS`.
    """
    # For example, the tasks `a-b` and `a_b` both give `AB`.
    words = re.sub(r"[_-]", "", task.title())
    if words.lower() == task and words not in TAKEN_IDS:
        return words
    return words + hashlib.sha256(task.encode()).hexdigest()[:8].upper()


def make_setup_command(prefix: str, *, operator: str | None = None, has_coco: bool = True) -> str:
    """Return the `edgetrain setup` command that adds what the deployment with this prefix lacks on AWS.

    `operator` is the e-mail address of the person who becomes an operator. Without `has_coco`, DETR is left out.
    """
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
