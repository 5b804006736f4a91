"""`edgetrain device run`: answer this machine's input with the version that is rolled out.

One process does up to three things. It answers input and fetches new versions (`Runner`). With `--train` it takes part
in runs, and with `--personal` it adapts each version to its own examples; both happen in background threads, or with
`--once` in turn. This module only checks the options and connects these parts of `edgetrain.clients.device`.
"""

import os
import sys
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, cast

import typer

from edgetrain import limits
from edgetrain.cli import console
from edgetrain.cli.device_options import Api, Folder, TrainingOptions, choose_terms, with_training_options
from edgetrain.cli.interrupts import signals_call, signals_interrupt
from edgetrain.cli.option_tables import with_notation_options
from edgetrain.clients.device.home import choose_folder
from edgetrain.clients.device.outcomes import describe_contribution
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from io import BufferedIOBase

    from edgetrain.clients.device.sharing import Sharing


# The first decorator replaces the parameter `options` by the options that describe how a table's cells are written.
@with_notation_options
@with_training_options
def run(
    *,
    task: Annotated[str, typer.Option("--task", help="The task whose model to run.")] = "objects",
    input_: Annotated[
        str | None,
        typer.Option(
            "--input",
            metavar="DIR|FILE|-",
            help="Rows, arrays, images, logs or sound: a folder that is watched, a file, or - for standard input. "
            "Every frame of MJPEG is answered.",
            show_default=False,
        ),
    ] = None,
    camera: Annotated[
        str | None,
        typer.Option(
            "--camera",
            metavar="DIR|FILE|URL|-",
            help=(
                "A folder that receives images, an image file, the URL of a camera's snapshot or MJPEG stream, "
                "or - for MJPEG on standard input. Of a stream, the newest frame is answered."
            ),
            show_default=False,
        ),
    ] = None,
    fps: Annotated[
        float | None,
        typer.Option(
            metavar="N",
            help=(
                "Answer at most this many of a camera's frames a second, such as 5 or 0.1 (default: "
                "as many as the model can)."
            ),
            show_default=False,
        ),
    ] = None,
    rate: Annotated[
        str | None, typer.Option(metavar="HZ", help="The rows per second of a log without times.", show_default=False)
    ] = None,
    time_column: Annotated[
        str | None, typer.Option(metavar="NAME", help="The column with a log's times.", show_default="the task's")
    ] = None,
    resume: Annotated[
        bool, typer.Option("--resume", help="Skip what earlier starts with this option have answered in a folder.")
    ] = False,
    model: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help=(
                "Run this folder of `models download`, such as an int8 detector, "
                "in place of the version that is rolled out."
            ),
            show_default=False,
        ),
    ] = None,
    delegate: Annotated[
        str | None,
        typer.Option(
            metavar="LIBRARY",
            help=(
                "Run --model on an accelerator, with this LiteRT delegate, such as libedgetpu.so.1. "
                "No accelerator was tried."
            ),
            show_default=False,
        ),
    ] = None,
    api: Api = None,
    send: Annotated[
        str | None,
        typer.Option(
            help=(
                "Upload a detector's images for the operator to review: doubtful (uncertain detections), all, none, "
                "or a number n for every n-th image."
            ),
            show_default="none",
        ),
    ] = None,
    keep: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help=(
                "Store doubtful images, clips of sound or windows of a log in this folder, with the model's answers, "
                "for you to correct."
            ),
            show_default=False,
        ),
    ] = None,
    keep_mb: Annotated[
        float | None,
        typer.Option(
            metavar="MB",
            help="Store nothing more while the files in the folder of --keep have this size.",
            show_default=str(limits.DEVICE_KEEP_MEGABYTES),
        ),
    ] = None,
    share_counts: Annotated[
        bool,
        typer.Option(
            "--share-counts",
            help=(
                "Send histograms of the input and the answers, so that the operator notices a change. "
                "Otherwise it only warns you."
            ),
        ),
    ] = False,
    count_every: Annotated[
        str, typer.Option(metavar="DURATION", help="The period whose counts are compared with the usual ones.")
    ] = "1d",
    every: Annotated[
        float | None,
        typer.Option(
            min=1,
            help=(
                "Polling interval for new versions, in seconds. "
                "With it, the device never sleeps, but a very large fleet is still slowed down."
            ),
            show_default=f"{limits.DEVICE_POLL_SECONDS}; up to {limits.MAX_SLEEP_SECONDS} in an idle fleet",
        ),
    ] = None,
    once: Annotated[
        bool, typer.Option("--once", help="Check once for a new version, process the available input, and exit.")
    ] = False,
    folder: Folder = None,
    personal: Annotated[
        bool,
        typer.Option(
            "--personal",
            help=(
                "Continue each version on this device's labelled examples, "
                "and answer with the result if it is clearly better. "
                "That model never leaves the device."
            ),
        ),
    ] = False,
    examples: Annotated[
        str | None,
        typer.Option(
            metavar="DIR",
            help="The labelled examples for --personal, on a device that takes no part in runs.",
            show_default="the folder that it trains on",
        ),
    ] = None,
    data: Annotated[
        str | None,
        typer.Option(
            "--train",
            metavar="DIR",
            help=(
                "Also train the task on the examples in this folder, as `device train --data` does, "
                "with a lower priority. The following options are for this."
            ),
            show_default=False,
        ),
    ] = None,
    training: TrainingOptions,
    options: DataOptions,
) -> None:
    """Run the newest model version, and print a line of JSON for each row, array, image or window.
    Continues to work offline.
    """
    from edgetrain.clients.device.background import Background
    from edgetrain.clients.device.http import UrllibHttp
    from edgetrain.clients.device.keeping import KeepOptions
    from edgetrain.clients.device.own_model import OwnModel
    from edgetrain.clients.device.running import Pauses, Runner
    from edgetrain.clients.device.sources import choose_source
    from edgetrain.clients.device.starting import (
        choose_personal_options,
        create_personaliser,
        open_device,
        open_training,
    )
    from edgetrain.cloud.s3_copies import S3Copies
    from edgetrain.common.text.addresses import is_in_s3
    from edgetrain.common.text.durations import parse_duration
    from edgetrain.common.text.paths import parse_place
    from edgetrain.inputs.tables.reading import Reading

    if delegate is not None and model is None:
        raise UsageError(
            "--delegate is for a downloaded model: add --model DIR, the folder of `models download --format int8`"
        )
    if examples is not None and not personal:
        raise UsageError("--examples is for a personal model: add --personal, or use --train to take part in runs")
    if personal and model is not None:
        raise UsageError("--personal is given with --model: a personal model needs the version that is rolled out")
    # The phases: choose the source and the owner's terms, lock the training if there is any, open the device, and
    # answer. With `--once`, the training comes after the answers.
    own_model = None if model is None else OwnModel(model, task, delegate)
    home = choose_folder(folder)
    # The parts get two functions for output: `say` takes notes for people, and `tell` takes results.
    say = console.note
    excluded = [home]  # the device's own files are no input, even if they are in a watched folder
    if keep is not None:
        excluded.append(keep.expanduser())
    copies = S3Copies(console)
    camera, input_ = (
        str(copies.follow(text, is_examples=False)) if text and is_in_s3(text) else text for text in (camera, input_)
    )
    source = choose_source(
        camera=camera,
        input_=input_,
        fps=fps,
        resume=resume,
        once=once,
        own=home / "tasks" / task,
        stream=_standard_input,
        say=say,
        reading=Reading.from_options(options),
        options={name: value for name, value in (("rate", rate), ("time_column", time_column)) if value is not None},
        excluded=excluded,
    )
    keep_options = KeepOptions.parse(keep, keep_mb, camera or input_)
    day_seconds = round(parse_duration(count_every, "--count-every", at_least=1))
    sharing = None
    if share_counts:
        sharing = _choose_sharing(task, training)
        # A policy without a folder to train on is only for the counts. It is dropped, so that it starts no training.
        if data is None and sharing.terms.rules.data is None:
            training = replace(training, policy=None)
        if not resume and any(place and os.path.isdir(place) for place in (input_, camera)):  # noqa: PTH112 (may be a long URL)
            raise UsageError(
                "with --share-counts, each start would count the folder anew, "
                "and two such counts reveal what was added between them: add --resume"
            )
    with ExitStack() as opened:
        opened.callback(copies.close)
        take_part = None
        trained_on = None
        personal_options = None
        # A policy may name the folder to train on, so it starts a training even without `--train`.
        if data is None and training.policy is None:
            # These two options also apply to the training of a personal model.
            _refuse_without_training(replace(training, only_when=None, cores=None) if personal else training)
        elif source is not None and source.ends_by_itself and not once:
            raise UsageError("--input is a file, whose end would end the training at once: add --once, or use a folder")
        else:
            place, terms = choose_terms(task, data, training, "--train")
            trained_on = copies.follow(place, is_examples=True), terms
            participation = open_training(
                home,
                *trained_on,
                api=api,
                only_when=training.only_when or (),
                cores=training.cores,
                every=every,
                rounds=training.rounds,
                once=once,
                also_answers=True,
                http=UrllibHttp(),
                tell=lambda done: say(describe_contribution(done)),
                say=say,
            )
            take_part = opened.enter_context(participation)
        if personal:
            given = None if examples is None else copies.follow(parse_place(examples), is_examples=True)
            personal_options = choose_personal_options(
                home, task, trained_on, given, only_when=training.only_when or (), cores=training.cores, every=every
            )
        with (
            copies.keep_current(every),
            open_device(
                home,
                task,
                send=send,
                api=api,
                http=UrllibHttp(),
                say=say,
                keep=keep_options,
                model=own_model,
                sharing=sharing,
                day_seconds=day_seconds,
                is_personal=personal,
            ) as device,
            # This closes first, so that the thread of the personal model ends while the device is still open.
            ExitStack() as personalising,
        ):
            personaliser = None
            if personal_options is not None:
                personaliser = create_personaliser(home, device, personal_options, api=api, http=UrllibHttp(), say=say)
            runner = Runner(
                device,
                source,
                pauses=Pauses.choose(every),
                tell=console.emit_line,
                say=say,
            )
            if once:
                with signals_interrupt():
                    runner.once(None if personaliser is None else personaliser.look)
            else:
                opened.enter_context(signals_call(runner.stop))
                if take_part is not None:
                    opened.enter_context(Background(take_part, say, threads=runner.threads))
                if personaliser is not None:
                    personalising.enter_context(
                        Background(personaliser.run, say, threads=runner.threads, name="personalising")
                    )
                runner.run()
        if once and take_part is not None:
            with signals_interrupt():
                take_part()
    runner.check_answered(once=once)


def _choose_sharing(task: str, allowed: TrainingOptions) -> "Sharing":
    """Return the terms on which counts leave, or raise `UsageError` if the other options or the policy forbid them."""
    from edgetrain.clients.device.sharing import Sharing
    from edgetrain.clients.device.terms import terms_of_options

    if allowed.policy is None:
        return Sharing(terms_of_options(task, max_epsilon=allowed.max_epsilon, no_metrics=allowed.no_metrics))
    from edgetrain.owners.site.device_policy import read_device_terms

    return Sharing(read_device_terms(allowed.policy, task, no_metrics=allowed.no_metrics))


def _refuse_without_training(options: TrainingOptions) -> None:
    """Raise `UsageError` if one of these options, which only training uses, is set."""
    for name, value in vars(options).items():
        if value is not None and value is not False and value != []:
            raise UsageError(f"--{name.replace('_', '-')} is for training: expected --train DIR, too")


def _standard_input() -> "BufferedIOBase":
    if sys.stdin is None:
        raise UsageError("- is given, but standard input is closed: expected a pipe or a file there")
    return cast("BufferedIOBase", sys.stdin.buffer)
