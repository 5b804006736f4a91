"""`edgetrain app`: write the CDK application into a folder.

The installed package carries the application's files, such as `stacks/`, `lambdas/` and `web/`. This command gives the
user a copy to edit, and `write_application` does the copying. `cli/app.py` registers the command.
"""

from pathlib import Path
from typing import Annotated

import typer

from edgetrain.cli import console
from edgetrain.common.application.copies import write_application

#: The advice after the command.
NEXT = """\
Try next, in {folder}:
  edgetrain up                    # an embedded cloud with this application and your changes
  edgetrain deploy                # to AWS, in one step; or with the CDK's own commands:
  npm ci --omit=dev               # the CDK's command line
  npx cdk bootstrap               # once for each account and region
  edgetrain doctor --target aws   # what your AWS account and this machine lack
  npx cdk deploy EdgetrainEdge -c operator=YOU@example.org   # to AWS
The Lambda functions are in lambdas/, the stacks in stacks/, the web app in web/."""


def app(
    folder: Annotated[Path, typer.Argument(metavar="DIR", help="A new or empty folder.", show_default=False)],
) -> None:
    """Write the CDK application into a folder, to customise it or to deploy it to AWS.

    In that folder and below it, `edgetrain` deploys and runs this application. Run the command again after an upgrade:
    it updates an unmodified copy to the installed version.
    """
    write_application(folder)
    # Only the folder goes to standard output. `note` prints to standard error.
    console.result(str(folder))
    console.note(NEXT.format(folder=folder))
