"""`edgetrain device`: run this machine as a device. Needs the core install and no AWS permissions.

`run`, which answers with the newest model, is in `device_run.py`. The logic of all three commands is in
`edgetrain.clients.device`.

Every start of the command line imports this module, so the commands import most of that logic only when they run.
"""

import shlex
from contextlib import closing, suppress
from typing import Annotated

import typer

from edgetrain import limits
from edgetrain.cli import console
from edgetrain.cli.commands.device_run import run
from edgetrain.cli.device_options import Api, Folder, TrainingOptions, choose_terms, with_training_options
from edgetrain.cli.groups import new_group
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.clients.device.home import choose_folder
from edgetrain.clients.device.outcomes import describe_contribution
from edgetrain.errors import UsageError

group = new_group("Use this machine as a device: enrol it, run the newest model, or train in a federation.")


@group.command()
def enrol(
    *,
    api: Annotated[str, typer.Option("--api", metavar="URL", help="URL of the deployment's API.", show_default=False)],
    code: Annotated[
        str, typer.Option(help="The enrolment code from `edgetrain devices enrol NAME`.", show_default=False)
    ],
    folder: Folder = None,
) -> None:
    """Enrol this machine: create its key and register it with a deployment."""
    from edgetrain.clients.device.enrolling import join
    from edgetrain.clients.device.http import UrllibHttp

    # `join` creates the device's key, and registers it by the code.
    identity = join(choose_folder(folder), api, code, UrllibHttp())
    console.result(f"This machine is enrolled as device {identity.name} ({identity.device}).")
    place = "" if folder is None else f" --folder {shlex.quote(str(folder))}"
    console.note(
        f"Next: `edgetrain device run --task TASK --train DIR --input DIR{place}`. Without --train, it only answers."
    )


group.command()(run)


@group.command()
def confirm(
    *,
    example_epsilon: Annotated[
        float | None,
        typer.Option(help="The total for each example, against a policy's `max_example_epsilon`.", show_default=False),
    ] = None,
    epsilon: Annotated[
        float | None, typer.Option(help="The total for the whole device, against `--max-epsilon`.", show_default=False)
    ] = None,
    without_limit: Annotated[
        str | None,
        typer.Option(
            metavar="TASK",
            help="Let it train this task without a privacy limit, although it has had one.",
            show_default=False,
        ),
    ] = None,
    folder: Folder = None,
) -> None:
    """Confirm all the privacy that this device has spent, after it has lost its budget file; or lift its limit."""
    from edgetrain.sdk.device.confirming import confirm_device

    confirm_device(epsilon=epsilon, example_epsilon=example_epsilon, without_limit=without_limit, folder=folder)
    if without_limit is None:
        console.result("The device counts its privacy budget from there.")
    else:
        console.result(f"The device may train task {without_limit} without a limit, until you give it one again.")


@group.command("forget-training")
def forget_training(
    task: Annotated[str, typer.Argument(metavar="TASK", help="The task whose examples count as new.")],
    *,
    folder: Folder = None,
) -> None:
    """Start afresh with a whole test set.
    Figures are then too good for every model that has trained here before, or that continues one.
    """
    from edgetrain.sdk.device.confirming import forget_device_training

    forget_device_training(task, folder=folder)
    console.result(f"All examples of task {task} count as new.")


@group.command()
@with_training_options
def train(
    *,
    data: Annotated[
        str | None,
        typer.Option(
            "--data",
            metavar="DIR",
            help=(
                "Folder or `s3://` prefix with your examples: .npz files with arrays x and y, "
                "tables or logs with the task's columns, images or sound in one folder per class, images with boxes, "
                "or whatever a trainer's own `read` takes. "
                "They stay on this machine."
            ),
            show_default=False,
        ),
    ] = None,
    task: Annotated[str, typer.Option("--task", help="The task to train.")] = "digits",
    once: Annotated[bool, typer.Option("--once", help="Ask for work once, train if there is any, and exit.")] = False,
    every: Annotated[
        float | None,
        typer.Option(
            min=1,
            help="Seconds between two requests for work while no run is in progress.",
            show_default=f"{limits.IDLE_PAUSE_SECONDS}; up to {limits.MAX_SLEEP_SECONDS} in an idle fleet",
        ),
    ] = None,
    training: TrainingOptions,
    api: Api = None,
    folder: Folder = None,
) -> None:
    """Take part in a federation: train its model on your own examples, which stay on this machine."""
    from edgetrain.clients.device.http import UrllibHttp
    from edgetrain.clients.device.starting import open_training
    from edgetrain.cloud.s3_copies import S3Copies

    if once and every is not None:
        raise UsageError("--once asks for work only once: leave out --every")
    # The terms are what the device's owner allows a run to do with the examples. They come from the single options or
    # from the policy's file, which may also name the folder in place of `--data`.
    place, terms = choose_terms(task, data, training, "--data")
    copies = S3Copies(console)
    examples = copies.follow(place, is_examples=True)
    with (
        signals_interrupt(),
        suppress(KeyboardInterrupt),  # a device may leave at any time: the round continues without it
        closing(copies),
        copies.keep_current(every),
        open_training(
            choose_folder(folder),
            examples,
            terms,
            api=api,
            only_when=training.only_when or (),
            cores=training.cores,
            every=every,
            rounds=training.rounds,
            once=once,
            also_answers=False,
            http=UrllibHttp(),
            # `tell` receives the outcome of each round, and `say` all other messages.
            tell=lambda done: console.result(describe_contribution(done)),
            say=console.note,
        ) as take_part,
    ):
        take_part()
