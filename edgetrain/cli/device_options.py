"""The options that `edgetrain device train` and `edgetrain device run` share, and the limits that they set on training.

Each `Annotated` alias is a Typer option, which `commands/device.py` and `commands/device_run.py` use as the type of a
parameter. Both commands get the options of training as `TrainingOptions`, and pass them to `choose_terms`.

*Terms* here are what the device's owner allows, not the terms of a round. A *policy* is a file with such limits, in the
same format as a site's (docs/site_policy.md).
"""

import inspect
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from edgetrain.cli.option_tables import Command, replace_parameter
from edgetrain.cli.options import Cores
from edgetrain.clients.device.conditions import Condition
from edgetrain.clients.device.home import FOLDER_VARIABLE
from edgetrain.common.text.paths import parse_place
from edgetrain.errors import UsageError

if TYPE_CHECKING:
    from edgetrain.clients.device.terms import Terms

Folder = Annotated[
    Path | None,
    typer.Option(
        "--folder",
        envvar=FOLDER_VARIABLE,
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


@dataclass(frozen=True, kw_only=True)
class TrainingOptions:
    """The options of training, for `device train` and for `device run --train`. Each field is one option."""

    rounds: Annotated[
        int | None,
        typer.Option(min=1, help="End the training after this many rounds (default: no limit).", show_default=False),
    ] = None
    only_when: Annotated[
        list[Condition] | None,
        typer.Option(
            "--only-when",
            help="Train only while the machine is charging or idle. Repeat the option to require both.",
            show_default=False,
        ),
    ] = None
    cores: Cores = None
    mask_keeper: Annotated[
        str | None,
        typer.Option(
            metavar="KEY",
            help="Only train in runs with secure aggregation whose mask keeper has this public key.",
            show_default=False,
        ),
    ] = None
    max_epsilon: Annotated[
        float | None,
        typer.Option(
            metavar="EPSILON",
            help=(
                "Only train with noise that this device or the keeper of --mask-keeper adds, "
                "and stop before all its updates together exceed this epsilon."
            ),
            show_default=False,
        ),
    ] = None
    delta: Annotated[float | None, typer.Option(help="The delta of --max-epsilon.", show_default="1e-5")] = None
    allow_code: Annotated[
        list[str] | None,
        typer.Option(
            metavar="FILE|SHA256",
            help=(
                "A Python file of the operator that may run here, such as a strategy or a trainer. "
                "It gets all your rights: read it first. Repeat the option for several files."
            ),
            show_default=False,
        ),
    ] = None
    policy: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="Only train and share counts within a site's policy, and keep its audit log (docs/site_policy.md).",
            show_default=False,
        ),
    ] = None
    no_metrics: Annotated[
        bool,
        typer.Option(
            "--no-metrics", help="Send no counts and sums about a model's answers, and so hold out no test examples."
        ),
    ] = False
    test_recent: Annotated[
        int | None,
        typer.Option(metavar="N", help="Measure models only on the newest N test examples.", show_default=False),
    ] = None
    sources: Annotated[
        str | None,
        typer.Option(
            metavar="COLUMN|none",
            help="The column that says whose each row is, so that none of them trains if one is tested; "
            "or `none` to test on single examples.",
            show_default="ids, order and similar images are recognised",
        ),
    ] = None


def with_training_options(command: Command) -> Command:
    """Replace a command's parameter `training` with the fields of `TrainingOptions`."""
    options = inspect.signature(TrainingOptions).parameters.values()
    return replace_parameter(command, "training", options, TrainingOptions)


def choose_terms(task: str, data: str | None, allowed: TrainingOptions, option: str) -> tuple[Path | str, "Terms"]:
    """Turn the options into a device's *terms*: what its owner allows a run to do with the examples.

    The terms come either from single options, or from the file of `--policy`.

    Args:
        task: The name of the task to train.
        data: The folder or the address with the examples. A policy may name it instead.
        allowed: The owner's options.
        option: The name of the command's option for `data`, for messages.

    Returns:
        That folder or address, and the terms.

    Raises:
        UsageError: an option is invalid, the folder is missing, or a setting that belongs in the policy is given as an
            option.
        SiteInvalid: the policy is invalid, lacks the task, or does not agree with `data`.
    """
    from edgetrain.clients.device.allowed_code import identify_code
    from edgetrain.clients.device.terms import terms_of_options

    place = None if data is None else parse_place(data)
    # Each of `codes` has the hash of an allowed file, which is not executed here.
    codes = [identify_code(file_or_hash) for file_or_hash in allowed.allow_code or ()]
    # This call also validates the options. With a policy, its result is not used.
    terms = terms_of_options(
        task,
        mask_keeper=allowed.mask_keeper,
        max_epsilon=allowed.max_epsilon,
        delta=allowed.delta,
        codes=tuple(code.sha256 for code in codes),
        no_metrics=allowed.no_metrics,
        test_recent=allowed.test_recent,
        sources=allowed.sources,
        # `may_read`: the file may be a trainer that reads the data folder itself, instead of getting arrays.
        takes_arrays=not any(code.may_read for code in codes),
    )
    if allowed.policy is not None:
        from edgetrain.owners.site.device_policy import terms_of_policy

        if allowed.mask_keeper is not None or allowed.max_epsilon is not None or codes:
            raise UsageError(
                "--policy is given with --mask-keeper, --max-epsilon or --allow-code: "
                "expected these settings in the policy"
            )
        if allowed.test_recent is not None:
            raise UsageError("--policy is given with --test-recent: expected test_recent in the policy")
        if allowed.sources is not None:
            raise UsageError("--policy is given with --sources: expected person_column in the policy")
        return terms_of_policy(allowed.policy, task, place, no_metrics=allowed.no_metrics, option=option)
    if place is None:
        raise UsageError(f"{option} is missing: expected the folder with your examples")
    return place, terms
