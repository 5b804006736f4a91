"""`edgetrain remove`: delete the application and its data.

The *application* is the set of CloudFormation stacks that `edgetrain deploy` creates. Some of their resources, such as
buckets, are retained when a stack is deleted, so this command deletes them separately.
"""

import sys
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.failures import FAILED
from edgetrain.cli.options import CloudName
from edgetrain.cloud.clouds import find_connection
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection

#: Resource type -> its name in the list that the user confirms.
WORDS = {
    "AWS::S3::Bucket": "bucket",
    "AWS::DynamoDB::Table": "table",
    "AWS::Cognito::UserPool": "user accounts",
    "AWS::KMS::Key": "key",
}
#: Types that are listed only as the leftovers of a stack that was deleted earlier, and not under an existing stack.
OF_DELETED = {"AWS::Logs::LogGroup": "log group", "AWS::SageMaker::Endpoint": "logs and configurations of endpoint"}


def remove(
    *,
    yes: Annotated[bool, typer.Option("--yes", help="Delete without asking for confirmation.")] = False,
    # `edgetrain.cli.groups` recognises these three by their names, and adds --cloud, --stack and --data-dir for them.
    cloud: CloudName,
    stack: str | None,
    data_dir: Path | None,
) -> None:
    """Delete the application with all data, models, accounts and keys. This cannot be undone.

    Lists the resources, also those that deleted stacks have left, and asks for the AWS account id as confirmation.
    """
    # Modules that only this command needs are imported when it runs, so that other commands start without them.
    from edgetrain.cloud import removal
    from edgetrain.deployment.backups import delete_backups, find_backups
    from edgetrain.deployment.naming import prefix_of

    connected = find_connection(cloud, data_dir, stack)
    # An environment variable may set a prefix for the stacks' names. By default it is empty.
    prefix = prefix_of()
    # A stack is named only if Edgetrain's construct is deployed within the user's own CDK application.
    if connected.stack is not None:
        raise UsageError(f"stack {connected.stack!r} belongs to your own application: delete it with `cdk destroy`")
    stacks = removal.list_deployed_stacks(connected, prefix)
    remains = removal.find_leftovers(connected, prefix)
    if not stacks and not remains:
        console.result(f"The application is not deployed in {connected.place()}.")
        return
    console.result(f"In {connected.account_and_region()}:")
    for stack in stacks:
        console.result(stack)
        for resource in removal.list_retained(connected, stack):
            if resource.kind in WORDS:
                console.result(f"  {WORDS[resource.kind]} {resource.name}")
    for stack, resource in remains:
        console.result(f"{(WORDS | OF_DELETED)[resource.kind]} {resource.name}, left by a deleted stack {stack}")
    if (backups := find_backups(connected.endpoint)) is not None:
        console.result(f"backups from before upgrades, in {backups}")
    if not yes:
        _ask(connected)
    if backups is not None:
        delete_backups(backups)
    # The result has a sentence for each stack or resource that could not be deleted.
    left = removal.remove(connected, prefix, console.note)
    for sentence in left:
        console.note(f"left: {sentence}")
    if left:
        console.note("Run the same command again to delete the rest.")
        raise typer.Exit(FAILED)
    console.result(
        "The application is deleted. The files that the CDK published remain in the bootstrap bucket and repository. "
        "After central trainings, so do SageMaker's records of the jobs, "
        "and their streams in the shared log group /aws/sagemaker/TrainingJobs."
    )


def _ask(connected: "Connection") -> None:
    """Ask the user to type the AWS account id.

    Raises:
        UsageError: the id is wrong, or standard input is not a terminal.
    """
    account = connected.account
    if not sys.stdin.isatty():
        raise UsageError("deleting needs a confirmation, and standard input is not a terminal: expected --yes")
    question = f"Type the account id to delete all of this in {connected.account_and_region()}"
    if typer.prompt(question, err=True).strip() != account:
        raise UsageError("the account id does not match: nothing was deleted")
