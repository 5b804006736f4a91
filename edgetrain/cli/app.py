"""Assemble the program `edgetrain` from its commands.

`CONTENTS` is the table of contents that `edgetrain --help` prints, and the loop at the end registers the commands from
the same table. Every start imports all command modules, so these import heavy libraries only inside their functions.
"""

from typing import Annotated, Any

import typer

from edgetrain import __version__
from edgetrain.cli import console
from edgetrain.cli.application import Application
from edgetrain.cli.commands import app as app_folder
from edgetrain.cli.commands import (
    compare,
    data,
    demo,
    deploy,
    detect,
    device,
    device_run,
    devices,
    doctor,
    down,
    env,
    erase,
    evaluate,
    federate,
    feedback,
    hold_out,
    logs,
    models,
    outputs,
    plan,
    predict,
    privacy,
    prune,
    remove,
    report,
    rollout,
    runs,
    schedule,
    setup,
    simulate,
    site,
    sites,
    status,
    tasks,
    token,
    train,
    trainings,
    up,
    users,
    verify,
    web,
)
from edgetrain.cli.groups import CONTEXT, Commands, print_help_without_command

#: The title of a panel in the help -> a command's name -> its function or group, and its line in the help.
#: `edgetrain NAME` is edgetrain/cli/commands/NAME.py. That of `edgetrain app` is imported as `app_folder`, because
#: `app` is the program itself.
CONTENTS: dict[str, dict[str, tuple[Any, str]]] = {
    "Start here": {
        "simulate": (simulate.simulate, "Try a federated run on this machine, without a cloud."),
        "demo": (demo.group, "Watch a federation train in a cloud, or another demo."),
        "up": (up.up, "Start the embedded cloud, with a web console for the rest."),
        "tasks new": (tasks.new, "Write a task from a sample of your data."),
        "devices enrol": (devices.enrol, "Print a code that admits your devices."),
        "device enrol": (device.enrol, "On each device: join with that code."),
        "device run": (device_run.run, "On each device: train on its data, and answer."),
        "federate": (federate.federate, "Train the task on its clients, and follow the run."),
        "models rollout": (rollout.rollout, "Send the trained version to the devices."),
    },
    "For the operator: training and models": {
        "tasks": (tasks.group, "List, show, create and build tasks."),
        "data": (data.group, "Import data, hold out test sets, or erase a client."),
        "plan": (plan.plan, "Estimate the time, data transfer and AWS cost of a run."),
        "privacy": (privacy.group, "Plan, show and limit the privacy loss of private runs."),
        "runs": (runs.group, "List, show, follow, stop and resume runs."),
        "schedule": (schedule.schedule, "Retrain or measure a task unattended, within budgets."),
        "report": (report.report, "Write the HTML report of a run, or compare runs."),
        "evaluate": (evaluate.evaluate, "Measure a version on labelled data, without training."),
        "verify": (verify.verify, "Recompute a run from its updates, bit for bit."),
        "train": (train.train, "Train a task centrally, on all data in one place."),
        "trainings": (trainings.group, "List and show central trainings."),
        "compare": (compare.compare, "Compare federated and central training of one model."),
        "models": (models.group, "Download models, serve them, and roll them out to devices."),
        "predict": (predict.predict, "Apply a model to new rows, arrays or images."),
        "detect": (detect.detect, "Detect objects in an image with the deployed API."),
        "feedback": (feedback.group, "Review corrected images, and retrain on them."),
    },
    "For the owner of a device or a site": {
        "device": (device.group, "Use this machine as a device: run models, or train them."),
        "site": (site.group, "Take part with data that stay in your account or server."),
    },
    "For the operator: the deployment": {
        "deploy": (deploy.deploy, "Deploy to AWS or upgrade there, set up, and check."),
        "doctor": (doctor.doctor, "Check this machine, an AWS account or a deployment."),
        "app": (app_folder.app, "Write the CDK application into a folder, to change it."),
        "setup": (setup.setup, "Finish a deployment after `cdk deploy`."),
        "status": (status.status, "Show the cloud that commands use, and its stacks."),
        "env": (env.env, "Print shell settings for the embedded cloud."),
        "outputs": (outputs.outputs, "Print the names and URLs of the deployed resources."),
        "logs": (logs.logs, "Show the logs of the Lambda functions."),
        "web": (web.group, "Publish the web app, or share it with phones."),
        "users": (users.group, "Manage the console's users, their roles, and machine users."),
        "token": (token.token, "Print an API token for a machine user."),
        "devices": (devices.group, "Admit, list, suspend and revoke the owners' devices."),
        "sites": (sites.group, "Invite, list, suspend and remove the owners' sites."),
        "down": (down.down, "Stop the embedded cloud."),
        "prune": (prune.prune, "Delete old runs, versions and data sets."),
        "remove": (remove.remove, "Delete the application with all data. This cannot be undone."),
    },
}

# These two subcommands of `edgetrain data` have separate modules, and are added to their group here.
data.group.command("hold-out")(hold_out.hold_out)
data.group.command("erase")(erase.erase)

# `Commands` is a `typer.Typer` that adds the common options, such as `--json`, to the commands. `Application` turns
# every error into one sentence and an exit code, so Typer's own tracebacks are off. `CONTEXT` adds `-h` for `--help`.
app = Commands(
    cls=Application,
    context_settings=CONTEXT,
    pretty_exceptions_enable=False,
    rich_markup_mode="markdown",
    epilog="`edgetrain COMMAND --help` explains a command. Other options: --version, --verbose (details, tracebacks), "
    "--install-completion, --show-completion.",
)


def version(wanted: bool) -> None:
    """Print the version for `--version`."""
    if wanted:
        console.result(f"edgetrain {__version__}")
        raise typer.Exit


@app.callback(invoke_without_command=True)
def main(
    context: typer.Context,
    _version: Annotated[
        bool, typer.Option("--version", callback=version, is_eager=True, help="Print the version and exit.")
    ] = False,
    # Declared only for the help: `Application.main` takes this flag out of the command line before it is parsed.
    _verbose: Annotated[
        bool,
        typer.Option(
            "--verbose", help="Show all rounds and details, and the traceback of an error. Works at any position."
        ),
    ] = False,
) -> None:
    """Train one model across many devices or data owners.
    Commands other than `deploy` use the embedded cloud, or that of --cloud.
    """
    # The docstring above is printed by `--help`, which has to fit on two screens. So it has no blank line.
    print_help_without_command(context)


for _commands in CONTENTS.values():
    for _name, (_command, _line) in _commands.items():
        if isinstance(_command, typer.Typer):
            app.add_typer(_command, name=_name, short_help=_line)
        elif " " not in _name:  # a name such as `tasks new` is only listed here, and its group registers it
            app.command(_name, short_help=_line, context_settings=CONTEXT)(_command)
# `Application` prints this table as its help. Typer creates the instance, so the table is set on the class.
Application.contents = CONTENTS
Application.program = app
