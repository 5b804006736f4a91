"""`edgetrain setup`: add what a deployment lacks, and print where to continue."""

import json
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.commands.status import show_not_deployed
from edgetrain.cli.options import CocoOption, OperatorOption
from edgetrain.deployment.naming import LOCAL_SITE

if TYPE_CHECKING:
    from edgetrain.documents.general import SetupDocument
    from edgetrain.sdk.deployment import Deployment


# `edgetrain.cli.groups` supplies `deployment` from options such as `--cloud`, and `as_json` from `--json`. The
# *operator* is the first account of the web app, and `coco` says whether to add the pretrained detector of that name.
def setup(
    *,
    operator: OperatorOption = None,
    coco: CocoOption = True,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Add what a deployment lacks: detectors, sample data, web app and operator.

    Prints the web app's URL, a link to the state machine, and an input for a first run.
    Leaves out what is not deployed. It never replaces your data, versions, passwords or own page, so you can repeat it;
    after an upgrade it publishes the new web app.
    """
    from edgetrain.operating.setup.first_detectors import CocoOutcome

    document = deployment.setup(operator, coco=coco)
    if as_json:
        console.emit(document)
        return
    for title, text in _lines(document).items():
        # A line may advise a command, which this completes before printing.
        console.result_with_advice(f"{title + ':':<15}{text}")
    if (document.web_url or "").startswith(LOCAL_SITE):
        console.note("Without CloudFront, the web app answers while `edgetrain web serve` runs on this machine.")
    # Only a deployment on AWS has a link to the AWS console.
    show_not_deployed(document.not_deployed, is_aws=document.console_url is not None)
    if document.run_input is None:
        console.note("Task digits is in use without imported data, so the sample data were left out.")
    else:
        if document.console_url is not None:
            console.note("To start a run, open the state machine, choose Start execution, and paste the input.")
        task = document.run_input["task"]
        rounds = document.run_input["rounds"]
        console.note(f"`edgetrain federate --task {task} --rounds {rounds}` starts that run from here.")
    # This may be a failure, which would be overlooked further up.
    console.note(CocoOutcome(document.coco, document.coco_failure).describe())


def _lines(document: "SetupDocument") -> dict[str, str]:
    """Return the lines of the result by their titles."""
    lines = {"Web app": "not deployed" if document.web_url is None else f"{document.web_url}/"}
    if document.password is not None:
        lines["Operator"] = f"{document.operator}, with the password {document.password}"
    elif document.mailed_password:
        lines["Operator"] = f"{document.operator}, to whom Cognito has mailed a temporary password"
    elif document.operator is not None:
        lines["Operator"] = f"{document.operator}, whose password is unchanged"
    elif document.web_url is not None:
        lines["Operator"] = "to invite one, run `edgetrain setup --operator NAME`"
    lines["State machine"] = document.console_url or document.state_machine_arn
    if document.run_input is not None:
        lines["Input"] = json.dumps(document.run_input)
    return lines
