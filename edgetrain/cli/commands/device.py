"""`edgetrain device`: run this machine as a device. Needs the core install and no AWS permissions."""

import os
import sys
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, NamedTuple, cast

import typer

from edgetrain import limits
from edgetrain.cli import console
from edgetrain.cli.display import scores
from edgetrain.cli.groups import new_group
from edgetrain.cli.interrupts import signals_call, signals_interrupt
from edgetrain.cli.option_tables import with_notation_options
from edgetrain.cli.options import Cores
from edgetrain.clients.device.conditions import Condition
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from io import BufferedIOBase

    from edgetrain.clients.device.sharing import Sharing
    from edgetrain.clients.device.terms import Terms
    from edgetrain.clients.device.training import Contribution

group = new_group("Use this machine as a device: enrol it, run the newest model, or train in a federation.")

FOLDER = ".edgetrain-device"
Folder = Annotated[
    Path | None,
    typer.Option(
        "--folder",
        envvar="EDGETRAIN_DEVICE_DIR",
        help="Folder for the device's key, models and images (default: ~/.edgetrain-device).",
        show_default=False,
    ),
]
Api = Annotated[
    str | None,
    typer.Option(
        "--api", metavar="URL", help="URL of the API, if it has changed since the enrolment.", show_default=False
    ),
]
# The options of training, for `train` and for `run --train`.
Rounds = Annotated[
    int | None,
    typer.Option(min=1, help="End the training after this many rounds (default: no limit).", show_default=False),
]
OnlyWhen = Annotated[
    list[Condition] | None,
    typer.Option(
        "--only-when",
        help="Train only while the machine is charging or idle. Repeat the option to require both.",
        show_default=False,
    ),
]
MaskKeeper = Annotated[
    str | None,
    typer.Option(
        metavar="KEY",
        help="Only train in runs with secure aggregation whose mask keeper has this public key.",
        show_default=False,
    ),
]
MaxEpsilon = Annotated[
    float | None,
    typer.Option(
        metavar="EPSILON",
        help="Only train with noise that this device or the keeper of --mask-keeper adds, and stop before all its updates together "
        "exceed this epsilon.",
        show_default=False,
    ),
]
Delta = Annotated[float | None, typer.Option(help="The delta of --max-epsilon.", show_default="1e-5")]
AllowCode = Annotated[
    list[str] | None,
    typer.Option(
        metavar="FILE|SHA256",
        help="A Python file of the operator that may run here, such as a strategy or a trainer. It gets all your rights: read it "
        "first. Repeat the option for several files.",
        show_default=False,
    ),
]
Policy = Annotated[
    Path | None,
    typer.Option(
        metavar="FILE",
        help="Only train and share counts within a site's policy, and keep its audit log (docs/site_policy.md).",
        show_default=False,
    ),
]
TestRecent = Annotated[
    int | None,
    typer.Option(metavar="N", help="Measure models only on the newest N test examples.", show_default=False),
]
NoMetrics = Annotated[
    bool,
    typer.Option(
        "--no-metrics", help="Send no counts and sums about a model's answers, and so hold out no test examples."
    ),
]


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
    from edgetrain.clients.device.disk import Disk
    from edgetrain.clients.device.enrolling import join
    from edgetrain.clients.device.http import UrllibHttp

    identity = join(_folder(folder), api, code, UrllibHttp(), Disk())
    console.result_with_advice(
        f"This machine is enrolled as device {identity.name} ({identity.device}). Start it with `edgetrain device run`."
    )


@group.command()
@with_notation_options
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
            help="A folder that receives images, an image file, the URL of a camera's snapshot or MJPEG stream, or - for MJPEG on "
            "standard input. Of a stream, the newest frame is answered.",
            show_default=False,
        ),
    ] = None,
    fps: Annotated[
        float | None,
        typer.Option(
            metavar="N",
            help="Answer at most this many of a camera's frames a second, such as 5 or 0.1 (default: as many as the model can).",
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
            help="Run this folder of `models download`, such as an int8 detector, in place of the version that is rolled out.",
            show_default=False,
        ),
    ] = None,
    delegate: Annotated[
        str | None,
        typer.Option(
            metavar="LIBRARY",
            help="Run --model on an accelerator, with this LiteRT delegate, such as libedgetpu.so.1. No accelerator was tried.",
            show_default=False,
        ),
    ] = None,
    api: Api = None,
    send: Annotated[
        str | None,
        typer.Option(
            help="A detector's images to upload: doubtful (uncertain detections), all, none, or a number n for every n-th image.",
            show_default="doubtful; with --keep, none",
        ),
    ] = None,
    keep: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            help="Store doubtful images, clips of sound or windows of a log in this folder, with the model's answers, for you to correct.",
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
            help="Send histograms of the input and the answers, so that the operator notices a change. Otherwise it only warns you.",
        ),
    ] = False,
    count_every: Annotated[
        str, typer.Option(metavar="DURATION", help="The period whose counts are compared with the usual ones.")
    ] = "1d",
    every: Annotated[
        float | None,
        typer.Option(
            min=1,
            help="Polling interval for new versions, in seconds. With it, the device never sleeps, but a very large fleet is still "
            "slowed down.",
            show_default=f"{limits.DEVICE_POLL_SECONDS}; up to {limits.MAX_SLEEP_SECONDS} in an idle fleet",
        ),
    ] = None,
    once: Annotated[
        bool, typer.Option("--once", help="Check once for a new version, process the available input, and exit.")
    ] = False,
    folder: Folder = None,
    data: Annotated[
        Path | None,
        typer.Option(
            "--train",
            metavar="DIR",
            help="Also train the task on the examples in this folder, as `device train --data` does, with a lower priority. The "
            "following options are for this.",
            show_default=False,
        ),
    ] = None,
    rounds: Rounds = None,
    only_when: OnlyWhen = None,
    cores: Cores = None,
    mask_keeper: MaskKeeper = None,
    max_epsilon: MaxEpsilon = None,
    delta: Delta = None,
    allow_code: AllowCode = None,
    policy: Policy = None,
    no_metrics: NoMetrics = False,
    test_recent: TestRecent = None,
    options: DataOptions,
) -> None:
    """Run the newest model version, and print a line of JSON for each row, array, image or window. Continues to work offline."""
    from edgetrain.clients.device.background import Background
    from edgetrain.clients.device.http import UrllibHttp
    from edgetrain.clients.device.keeping import KeepOptions
    from edgetrain.clients.device.own_model import OwnModel
    from edgetrain.clients.device.running import Pauses, Runner
    from edgetrain.clients.device.sources import choose_source
    from edgetrain.clients.device.starting import open_device, open_training
    from edgetrain.common.text.durations import parse_duration
    from edgetrain.datasets.from_options import parse_table_options

    if delegate is not None and model is None:
        raise UsageError(
            "--delegate is for a downloaded model: add --model DIR, the folder of `models download --format int8`"
        )
    own = None if model is None else OwnModel(model, task, delegate)
    home, say = _folder(folder), console.note
    source = choose_source(
        camera=camera,
        input_=input_,
        fps=fps,
        resume=resume,
        once=once,
        own=home / "tasks" / task,
        stream=_standard_input,
        say=say,
        reading=parse_table_options(options),
        options={name: value for name, value in (("rate", rate), ("time_column", time_column)) if value is not None},
        excluded=[home, *([] if keep is None else [keep.expanduser()])],
    )
    kept = KeepOptions.parse(keep, keep_mb, camera or input_)
    allowed = _Allowed(policy, mask_keeper, max_epsilon, delta, allow_code, no_metrics, test_recent)
    day_seconds, sharing = round(parse_duration(count_every, "--count-every", at_least=1)), None
    if share_counts:
        sharing = _choose_sharing(task, allowed)
        if data is None and sharing.terms.rules.data is None:  # a policy may be only for counts
            allowed = allowed._replace(policy=None)
        if not resume and any(given and os.path.isdir(given) for given in (input_, camera)):  # noqa: PTH112 (may be a long URL)
            raise UsageError(
                "with --share-counts, each start would count the folder anew, and two such counts reveal what was added "
                "between them: add --resume"
            )
    with ExitStack() as opened:
        take_part = None
        if data is None and allowed.policy is None:
            _refuse_without_training(rounds=rounds, only_when=only_when, cores=cores, **allowed._asdict())
        elif source is not None and source.ends_by_itself and not once:
            raise UsageError("--input is a file, whose end would end the training at once: add --once, or use a folder")
        else:
            training = open_training(
                home,
                *_terms(task, data, allowed, "--train"),
                api=api,
                only_when=only_when or (),
                cores=cores,
                every=every and min(every, limits.IDLE_PAUSE_SECONDS),
                rounds=rounds,
                once=once,
                http=UrllibHttp(),
                tell=lambda done: say(_line_of(done)),
                say=say,
            )
            take_part = opened.enter_context(training)
        with open_device(
            home,
            task,
            send=send,
            api=api,
            http=UrllibHttp(),
            say=say,
            keep=kept,
            model=own,
            sharing=sharing,
            day_seconds=day_seconds,
        ) as device:
            runner = Runner(
                device,
                source,
                pauses=Pauses(every) if every else Pauses(may_sleep=True),
                tell=console.emit_line,
                say=say,
            )
            if once:
                with signals_interrupt():
                    runner.once()
            else:
                opened.enter_context(signals_call(runner.stop))
                if take_part is not None:
                    opened.enter_context(Background(take_part, say))
                runner.run()
        if once and take_part is not None:
            with signals_interrupt():
                take_part()
    runner.check_answered(once=once)


@group.command()
def train(
    *,
    data: Annotated[
        Path | None,
        typer.Option(
            "--data",
            metavar="DIR",
            help="Folder with your examples: .npz files with arrays x and y, tables or logs with the task's columns, images or sound "
            "in one folder per class, images with boxes, or whatever a trainer's own `read` takes. "
            "They stay on this machine.",
            show_default=False,
        ),
    ] = None,
    task: Annotated[str, typer.Option("--task", help="The task to train.")] = "digits",
    rounds: Rounds = None,
    once: Annotated[bool, typer.Option("--once", help="Ask for work once, train if there is any, and exit.")] = False,
    every: Annotated[
        float | None,
        typer.Option(
            min=1,
            help="Seconds between two requests for work while no run is in progress.",
            show_default=f"{limits.IDLE_PAUSE_SECONDS}; up to {limits.MAX_SLEEP_SECONDS} in an idle fleet",
        ),
    ] = None,
    only_when: OnlyWhen = None,
    cores: Cores = None,
    mask_keeper: MaskKeeper = None,
    max_epsilon: MaxEpsilon = None,
    delta: Delta = None,
    allow_code: AllowCode = None,
    policy: Policy = None,
    no_metrics: NoMetrics = False,
    test_recent: TestRecent = None,
    api: Api = None,
    folder: Folder = None,
) -> None:
    """Take part in a federation: train its model on your own examples, which stay on this machine."""
    from edgetrain.clients.device.http import UrllibHttp
    from edgetrain.clients.device.starting import open_participant

    if once and every is not None:
        raise UsageError("--once asks for work only once: leave out --every")
    data, terms = _terms(
        task, data, _Allowed(policy, mask_keeper, max_epsilon, delta, allow_code, no_metrics, test_recent), "--data"
    )
    with (
        signals_interrupt(),
        suppress(KeyboardInterrupt),  # a device may leave at any time: the round continues without it
        open_participant(
            _folder(folder),
            task,
            data,
            api=api,
            only_when=only_when or (),
            cores=cores,
            every=every,
            terms=terms,
            http=UrllibHttp(),
            tell=lambda done: console.result(_line_of(done)),
            say=console.note,
        ) as participant,
    ):
        if once:
            participant.once()
        else:
            participant.run(rounds)


class _Allowed(NamedTuple):
    """The options that say what the device's owner allows."""

    policy: Path | None
    mask_keeper: str | None
    max_epsilon: float | None
    delta: float | None
    allow_code: list[str] | None
    no_metrics: bool
    test_recent: int | None


def _choose_sharing(task: str, allowed: _Allowed) -> "Sharing":
    """Return the terms on which counts leave, or raise `UsageError` if the other options or the policy forbid them."""
    from edgetrain.clients.device.sharing import Sharing
    from edgetrain.clients.device.terms import terms_of_options

    if allowed.policy is None:
        return Sharing(terms_of_options(task, max_epsilon=allowed.max_epsilon, no_metrics=allowed.no_metrics))
    from edgetrain.sdk.sites.device_policy import read_device_terms

    return Sharing(read_device_terms(allowed.policy, task, no_metrics=allowed.no_metrics))


def _refuse_without_training(**options: object) -> None:
    for name, value in options.items():
        if value is not None and value is not False and value != []:
            raise UsageError(f"--{name.replace('_', '-')} is for training: expected --train DIR, too")


def _terms(task: str, data: Path | None, allowed: _Allowed, option: str) -> tuple[Path, "Terms"]:
    """Return the folder with the examples, and what the options for training allow. `option` is the one that gives `data`."""
    from edgetrain.clients.device.allowed_code import identify_code
    from edgetrain.clients.device.terms import terms_of_options

    policy, mask_keeper, max_epsilon, delta, allow_code, no_metrics, test_recent = allowed
    codes = [identify_code(given) for given in allow_code or ()]
    terms = terms_of_options(
        task,
        mask_keeper=mask_keeper,
        max_epsilon=max_epsilon,
        delta=delta,
        codes=tuple(code.sha256 for code in codes),
        no_metrics=no_metrics,
        test_recent=test_recent,
        takes_arrays=not any(code.may_read for code in codes),
    )
    if policy is not None:
        from edgetrain.sdk.sites.device_policy import terms_of_policy

        if mask_keeper is not None or max_epsilon is not None or codes:
            raise UsageError(
                "--policy is given with --mask-keeper, --max-epsilon or --allow-code: expected these settings in the policy"
            )
        if test_recent is not None:
            raise UsageError("--policy is given with --test-recent: expected test_recent in the policy")
        return terms_of_policy(policy, task, data, no_metrics=no_metrics, option=option)
    if data is None:
        raise UsageError(f"{option} is missing: expected the folder with your examples")
    return data, terms


def _line_of(done: "Contribution") -> str:
    tested = f"{done.tested:,} test examples, " if done.tested else ""
    examples = f"{done.num_examples:,} examples, " if done.num_examples else ""
    loss = "" if done.loss is None else f"loss {scores.decimal(done.loss)}, "
    outcome = done.state if done.state == "counted" else f"{done.state}: {done.reason}"
    if done.is_evaluation:
        return f"last model of {done.run_id}: {tested}{outcome}"
    return f"round {done.round} of {done.run_id}: {examples}{tested}{loss}{done.sent:,} bytes sent, {outcome}"


def _standard_input() -> "BufferedIOBase":
    if sys.stdin is None:
        raise UsageError("- is given, but standard input is closed: expected a pipe or a file there")
    return cast("BufferedIOBase", sys.stdin.buffer)


def _folder(option: Path | None) -> Path:
    return (option or Path.home() / FOLDER).absolute()
