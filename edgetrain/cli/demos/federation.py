"""`edgetrain demo`: a complete federation on this machine, up to a published model, a plot and predictions.

`demo` is the command, and `demonstrate` has its steps. The other demonstrations in this package reuse `deployed_cloud`,
`fresh_cloud` and `spread`.

The *reference* is the result of a central training on the pooled data, with which the federated model is compared.
`Steps` prints the numbered steps, and each step's `say` prints a line below its title. A `Federation` has the stores of
a deployment: its buckets, its state table and its state machine.
"""

import shutil
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.application import give_up
from edgetrain.cli.cloud import deploy_application, start_cloud, stop_cloud
from edgetrain.cli.display.following import watch_to_success
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.steps import Say, Steps
from edgetrain.common.whole_files import save_file
from edgetrain.common.whole_folders import make_folder
from edgetrain.errors import AccuracyTooLow, CloudAlreadyRunning, Interrupted

if TYPE_CHECKING:
    from edgetrain.cloud.federation import Federation
    from edgetrain.cloud.session import Session
    from edgetrain.deployment.process import RunningCloud
    from edgetrain.documents.general import ImportDocument, TrainDocument
    from edgetrain.documents.runs import RunDocument

TASK: Final = "digits"
#: The stacks of a federation; their dependencies are deployed with them.
STACKS: Final = ("EdgetrainFederated",)
CLIENTS = 20
# The concentration of the Dirichlet split: the smaller it is, the more the clients' classes differ.
ALPHA = 0.3
SEED = 0
ROUNDS = 10
#: The accuracy on the test set that the demo has to reach.
AIM: Final = 0.90
#: Port 0 lets the operating system choose one that is free.
FREE_PORT: Final = 0
#: The number of digits that are drawn as text, and the characters for a pixel, from blank to full ink.
SHOWN = 5
INK = " .+#"
#: Files and folders in the output folder; CLOUD is deleted at the end.
SUMMARY = "summary.json"
REFERENCE = "reference.json"
MODEL = "model"
CLOUD = "cloud"

NEXT: Final = """\
Try next: a cloud that keeps running, with more clients, more different data and twice the rounds:
  edgetrain up --detach
  edgetrain data import --task digits --clients 50 --alpha 0.1
  edgetrain federate --task digits --rounds 20 --clients-per-round 15
  edgetrain models download digits
  edgetrain down"""

OUT: Final = Path("build/demo")
Out = Annotated[Path, typer.Option(help="Folder for the plot, the summary and the model.")]


def demo(*, out: Out = OUT, as_json: bool) -> None:
    """Run a complete federation on this machine, in about a minute.

    Starts a separate embedded cloud, deploys the application, splits handwritten digits unevenly over 20 clients,
    trains 10 rounds, plots the accuracy and uses the model. Does not affect a cloud that is already running.
    """
    make_folder(out)
    try:
        with signals_interrupt():
            imported, reference, run = demonstrate(out.absolute())
    except KeyboardInterrupt as error:
        raise Interrupted("interrupted: the demo's cloud is stopped") from error
    accuracy = (run.model.metrics or {}).get("accuracy", 0.0)
    missed = None
    if accuracy < AIM:
        missed = AccuracyTooLow(
            f"the federation reached an accuracy of {100 * accuracy:.1f} % on the test set: "
            f"expected at least {100 * AIM:.0f} %"
        )
    if as_json:
        console.emit(run)
    if missed is not None:
        # With `--json` the run has been printed already. `give_up` prints the error as text, and not as a second
        # document.
        raise give_up(missed) if as_json else missed
    say = console.note if as_json else console.result
    say(
        f"After {len(run.rounds)} rounds the federated model recognises {100 * accuracy:.1f} "
        f"% of {imported.test_examples} test digits; the same network, trained centrally on the pooled data, "
        f"{100 * reference.metrics['accuracy']:.1f} %."
    )
    say(f"Plot: {out}/rounds.png. Rounds with their S3 keys: {out}/summary.json. Model: {out}/model/.\n")
    say(NEXT)


def demonstrate(out: Path) -> "tuple[ImportDocument, TrainDocument, RunDocument]":
    """Run all steps, and write the results to `out`. All processes end with it, also after an error.

    Returns:
        The import, the central training that serves as the baseline, and the federated run.
    """
    from edgetrain.cli.demos.central_baseline import LOG, central_training
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.session import Session

    # `deployed_cloud` runs the first two steps, and five follow here.
    steps = Steps(7)
    with ExitStack() as running:
        # Central training uses the second core, which is idle until the rounds begin.
        central = running.enter_context(central_training(TASK, out / "central", out / LOG))
        cloud = deployed_cloud(running, steps, out, STACKS)
        session = Session(lambda: Connection.embedded(cloud.endpoint), console)
        federation = session.federation
        with steps.step(f"Split handwritten digits unevenly over {CLIENTS} clients") as say:
            imported = spread(federation, say)
        with steps.step("Train centrally on the pooled data, for comparison") as say:
            reference = central.result()
            say(f"accuracy {100 * reference.metrics['accuracy']:.1f} %, trained in parallel with the steps above")
        with steps.step(f"Train {ROUNDS} rounds with the deployed state machine", draws=True):
            run = train(session)
        with steps.step("Draw the plot and download the published model") as say:
            say(keep(out, federation, imported, reference, run))
        with steps.step("Use the model on digits that it has not seen") as say:
            for line in predicted_digits(out / MODEL):
                say(line)
    shutil.rmtree(out / CLOUD, ignore_errors=True)
    console.note("The demo's cloud is stopped.\n")
    return imported, reference, run


def deployed_cloud(
    running: ExitStack, steps: Steps, out: Path, stacks: Sequence[str], parts: str = "it"
) -> "RunningCloud":
    """Run the first two steps of a demo: start a separate cloud, and deploy the application into it.

    Args:
        running: The cloud is stopped when this stack closes.
        steps: Prints the steps.
        out: The demo's output folder, which gets the cloud's data directory.
        stacks: The stacks to deploy. Their dependencies are deployed too, and need not be named.
        parts: What the second step's title calls these stacks.
    """
    with steps.step("Start a separate embedded cloud") as say:
        cloud = running.enter_context(fresh_cloud(out / CLOUD))
        say(f"{cloud.endpoint}, state in {cloud.data_dir}")
    with steps.step(f"Synthesise the CDK application and deploy {parts}") as say:
        for name, status in deploy_application(cloud.endpoint, say, only=stacks).items():
            say(f"{name}: {status}")
    return cloud


@contextmanager
def fresh_cloud(folder: Path) -> "Iterator[RunningCloud]":
    """Start a cloud with an empty data directory on a free port, and stop it at the end of the block.

    Raises:
        CloudAlreadyRunning: another demo uses the folder. That demo is not disturbed.
    """
    from edgetrain.deployment import process

    running = process.status(folder)
    if running is not None:
        raise CloudAlreadyRunning(
            f"another demo is running in {folder} (process {running.pid}): wait for it, or choose another --out"
        )
    shutil.rmtree(folder, ignore_errors=True)
    cloud = start_cloud(folder, FREE_PORT)
    try:
        yield cloud
    finally:
        stop_cloud(folder)


def spread(federation: "Federation", say: Say) -> "ImportDocument":
    """Split the digits unevenly over the clients, and import them with the training program."""
    from edgetrain.importing.imports import import_task
    from edgetrain.tasks.partition import Split
    from edgetrain.tasks.registry import get_task

    split = Split(clients=CLIENTS, alpha=ALPHA, seed=SEED)
    document = import_task(federation, get_task(TASK), split, progress=say)
    sizes = document.examples_per_client.values()
    say(f"{document.examples:,} images, {min(sizes)} to {max(sizes)} each; {document.test_examples} in the test set")
    return document


def train(session: "Session") -> "RunDocument":
    """Run the federation with the task's default settings.

    Raises:
        EdgetrainError: the run failed; the class is that of the run's error.
    """
    from edgetrain.sdk.runs.public import Run
    from edgetrain.server.state.starting import start_or_resume

    run = Run(session, start_or_resume(session.federation, {"task": TASK, "rounds": ROUNDS}))
    watch_to_success(run, console.stderr())
    return run.read()


def keep(
    out: Path, federation: "Federation", imported: "ImportDocument", reference: "TrainDocument", run: "RunDocument"
) -> str:
    """Write the plot, the summary and the model to `out`, and return a sentence about the model."""
    from edgetrain.cli.display.plot import draw_rounds
    from edgetrain.cloud.registry import find_model
    from edgetrain.exporting.sources import download_model

    save_file(out / SUMMARY, console.as_json(run))
    save_file(out / REFERENCE, console.as_json(reference))
    draw_rounds(
        run.rounds,
        out,
        title=(
            f"Federated training of {TASK}: {CLIENTS} clients, Dirichlet {ALPHA}, {run.input.clients_per_round} a round"
        ),
        held_out=imported.test_examples,
        aim=AIM,
        central=reference.metrics,
    )
    manifest = find_model(federation, TASK, run.model.version)
    download_model(federation, manifest, out / MODEL)
    return f"{TASK} version {manifest.version} in {out / MODEL}"


def predicted_digits(model: Path) -> list[str]:
    """Return lines that show the first test digits side by side, each above the model's answer."""
    from edgetrain.sdk.models.predicting import predict
    from edgetrain.tasks.registry import get_task

    digits = get_task(TASK).load().test_x[:SHOWN]
    answers = predict(model, digits)
    columns = []
    for digit, label, values in zip(digits, answers.classes or (), answers.values, strict=True):
        # A digit is [height, width, 1], with values from 0 to 1. Each becomes one of the characters in `INK`.
        drawing = ["".join(INK[round(ink * (len(INK) - 1))] for ink in row) for row in digit[..., 0].tolist()]
        columns.append([*drawing, f"{label}: {100 * max(values):.0f} %"])
    return ["".join(f"{part:<12}" for part in parts).rstrip() for parts in zip(*columns, strict=True)]
