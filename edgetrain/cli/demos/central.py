"""`edgetrain demo central`: a detector that learns from corrected images of a device, through one full cycle.

The steps are in `loop/stages.py`. This module has the command, which fails if the second version is no better.
"""

from pathlib import Path
from typing import Annotated

import typer

from edgetrain.cli import console
from edgetrain.cli.application import give_up
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.common.whole_folders import make_folder
from edgetrain.errors import Interrupted, NotLearned


def demo_central(
    *,
    out: Annotated[Path, typer.Option(help="Folder for images and results.")] = Path("build/demo-central"),
    scenes: Annotated[int, typer.Option(min=100, help="Number of images in the first training set.")] = 1500,
    epochs: Annotated[int, typer.Option(min=1, help="Epochs of each training.")] = 10,
    batch_size: Annotated[
        int, typer.Option(min=1, help="Images per training step; small batches suit small training sets.")
    ] = 32,
    as_json: bool,
) -> None:
    """Train a detector, run it on a device, retrain it on corrected images, and update the device over the air.

    Starts a separate embedded cloud. Does not affect a cloud that is already running.
    """
    from edgetrain.cli.demos.loop.stages import demonstrate

    make_folder(out)
    try:
        with signals_interrupt():
            document = demonstrate(out.absolute(), scenes, epochs, batch_size)
    except KeyboardInterrupt as error:
        raise Interrupted("interrupted: the demo's cloud is stopped") from error
    if as_json:
        console.emit(document)
    if document.after <= document.before:
        failed = NotLearned(
            f"AP50 on the device camera's images changed from {document.before:.3f} to {document.after:.3f}: "
            "expected an improvement"
        )
        # The JSON document is already printed. `give_up` prints the error as text only, whereas raising it would print
        # a second document.
        raise give_up(failed) if as_json else failed
    say = console.note if as_json else console.result
    say(
        f"On new images of the night camera, the device's AP50 changed from {100 * document.before:.1f} % to "
        f"{100 * document.after:.1f} % after training on {document.corrected} corrected images that it had sent.\n"
        f"Before (top) and after (bottom): {out}/before-and-after.png"
    )
