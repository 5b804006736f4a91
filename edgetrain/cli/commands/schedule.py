"""`edgetrain schedule`: set, list, run, pause and remove schedules.

A *schedule* makes the cloud retrain or measure a task at an interval. An *attempt* is its work at one due time. The
function RunSchedules makes the attempts, and this command only calls `Deployment.schedules` and prints the result. A
task may have one schedule that retrains and one that only measures; `--rounds 0` means the second.

The options decide what the command does:

- Any setting, such as `--every` or a run's option, replaces the whole schedule.
- `--pause`, `--resume` and `--remove` are *actions*. An action can be combined only with `--rounds 0`.
- `--now` makes an attempt at once.
- Without any of these, the schedules are listed.

`with_run_options` adds an option for each field of `RunOptions`, and passes those that are set as `run_options`.
"""

from typing import TYPE_CHECKING, Annotated, Any, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.commands.rollout import CountsOption
from edgetrain.cli.confirming import InterfaceOption
from edgetrain.cli.layout import Layout
from edgetrain.cli.option_tables import InputFile, read_input, with_run_options
from edgetrain.common.text.printable import printable
from edgetrain.errors import RunFailed, UsageError
from edgetrain.server.validation.run_options import RUN_TOPICS, name_option

if TYPE_CHECKING:
    from edgetrain.contracts.schedules import Attempt, ScheduleEntry
    from edgetrain.sdk.deployment import Deployment

#: The parameters that the help shows in its first panel.
USUAL: Final = (
    "every",
    "at",
    "monthly_dollars",
    "total_epsilon",
    "stages",
    "rounds",
    "devices",
    "sites",
    "now",
    "pause",
    "resume",
    "remove",
)
#: The title of the panel with the command's other options. The run's options have their own panels, `RUN_TOPICS`.
MORE: Final = "Roll-outs and central training"


def _option(about: str, *names: str, metavar: str | None = None, default: str | None = None) -> Any:
    """Return an option for the help's panel `MORE`, from which the layout moves those in `USUAL` to the first panel."""
    return typer.Option(*names, help=about, metavar=metavar, show_default=default or False, rich_help_panel=MORE)


@Layout(usual=USUAL, topics=(MORE, *RUN_TOPICS), hidden=("run_id", "promote"))
@with_run_options()
def schedule(
    task: Annotated[
        str | None, typer.Argument(metavar="[TASK]", help="Name or file of the task.", show_default=False)
    ] = None,
    *,
    every: Annotated[str | None, _option("Time between attempts, such as 12h or 7d.", metavar="DURATION")] = None,
    at: Annotated[
        str | None,
        _option("Time of the first attempt, in UTC.", metavar="HH:MM", default="as before, or after one interval"),
    ] = None,
    monthly_dollars: Annotated[float | None, _option("The most that attempts may cost in a calendar month.")] = None,
    total_epsilon: Annotated[float | None, _option("The most that private attempts may ever spend together.")] = None,
    stages: Annotated[
        str | None, _option("Promote after a roll-out in these stages.", metavar="10,50,100", default="no roll-out")
    ] = None,
    wait: Annotated[str | None, _option("The shortest time of each stage.", metavar="DURATION", default="1d")] = None,
    with_counts: CountsOption = None,
    central: Annotated[bool, _option("Train centrally; --input then has a training's input.", "--central")] = False,
    min_feedback: Annotated[int | None, _option("With --central: train if this many accepted images are new.")] = None,
    now: Annotated[bool, _option("Make an attempt now, also if paused, and wait for its outcome.", "--now")] = False,
    pause: Annotated[bool, _option("Begin no further attempt.", "--pause")] = False,
    resume: Annotated[bool, _option("End a pause.", "--resume")] = False,
    remove: Annotated[bool, _option("Remove the schedule, and stop its run.", "--remove")] = False,
    run_options: dict[str, Any],
    input_file: InputFile = None,
    yes: InterfaceOption = False,
    deployment: "Deployment",
    as_json: bool,
) -> None:
    """Retrain a task unattended, or list the schedules with their outcomes.

    With --every and --monthly-dollars, the cloud trains from the live version,
    and promotes the result if it is no worse.

    With --rounds 0, a second schedule only measures the live version.
    """
    # `settings` are passed on to a new schedule. `typed` has all options that would set one, with None for each that
    # was not given.
    settings: dict[str, Any] = {"at": at, "total_epsilon": total_epsilon, "stages": stages, "wait": wait}
    settings |= {"central": central, "min_feedback": min_feedback, **run_options}
    typed = {"every": every, "monthly_dollars": monthly_dollars, "input": input_file, **settings}
    # A flag that was not given is False, and has to count as None.
    typed |= {"central": central or None, "yes": yes or None}
    typed |= {"with_counts": with_counts or None, "without_counts": with_counts is False or None}
    is_evaluation = run_options.get("rounds") == 0
    actions = [name for name, is_given in (("--remove", remove), ("--pause", pause), ("--resume", resume)) if is_given]
    # Together with an action or `--now`, `--rounds 0` only chooses between the two schedules, and is not a setting.
    if is_evaluation and (now or actions):
        del typed["rounds"]
    # The settings that were given, as the command line spells them, such as `--monthly-dollars`.
    given = [name_option(name) for name, value in typed.items() if value is not None]
    if actions and (given or now or actions[1:]):
        # The first other option that was given. If there is neither a setting nor a second action, it is `--now`.
        conflicting = (*given, *actions[1:], "--now")[0]
        raise UsageError(f"{actions[0]} and {conflicting}: expected only one of them")
    if task is None and (given or now or actions):
        raise UsageError("the task is missing: expected `edgetrain schedule TASK`")
    if task is not None and given:
        if every is None or monthly_dollars is None:
            raise UsageError(
                f"{given[0]} sets a whole schedule, which needs --every and --monthly-dollars, "
                "such as --every 7d --monthly-dollars 5"
            )
        # The input of each attempt's run or training. The cloud cannot ask, so `--yes` is stored in it: a result may
        # then go live although its inputs or outputs differ from those of the live version.
        document = read_input(input_file) | ({"accept_interface_change": True} if yes else {})
        entry = deployment.schedules.set(
            task, document, every=every, monthly_dollars=monthly_dollars, needs_counts=with_counts, **settings
        )
        # The document of `--input` can also make it a schedule that only measures, and `--now` has to run that one.
        is_evaluation = entry.schedule.purpose == "evaluate"
    if task is not None and pause:
        deployment.schedules.pause(task, evaluation=is_evaluation)
    if task is not None and resume:
        deployment.schedules.resume(task, evaluation=is_evaluation)
    if task is not None and remove:
        deployment.schedules.remove(task, evaluation=is_evaluation)
        console.note("The schedule is removed.")
    attempt = deployment.schedules.run(task, evaluation=is_evaluation) if task is not None and now else None
    if attempt is not None and attempt.outcome == "failed":
        raise RunFailed(f"attempt {attempt.id} has failed: {attempt.why}")
    if as_json:
        console.emit(deployment.schedules.list(task))
    elif attempt is not None:
        console.result(f"{attempt.task}: {_describe_outcome(attempt)}")
    elif not remove:
        _show(deployment.schedules.list(task).schedules)


def _describe_outcome(attempt: "Attempt") -> str:
    """Return an attempt's outcome with its version and its reason, or its phase if it has not ended."""
    words = (attempt.outcome or attempt.phase).replace("needs_person", "needs a person").replace("_", " ")
    version = "" if attempt.version is None else f" (version {attempt.version})"
    why = f": {printable(attempt.why)}." if attempt.outcome and attempt.why else ""
    rollout = " It goes live after the last stage of its roll-out." if attempt.outcome == "in_stages" else ""
    return f"{words}{version}{why}{rollout}"


def _show(entries: "tuple[ScheduleEntry, ...]") -> None:
    """Print each schedule with its timing, what it has spent, and its latest attempts."""
    from edgetrain.common.text.durations import format_duration
    from edgetrain.federated.fleet.stage_plans import format_stage_options
    from edgetrain.server.reports.numbers import dollars

    if not entries:
        console.note("There is no schedule: set one with `edgetrain schedule TASK --every 7d --monthly-dollars 5`.")
    for entry in entries:
        # The schedule's row in the state table.
        row = entry.schedule
        does = "measures" if row.purpose == "evaluate" else "retrains"
        if row.architecture == "central":
            does += " centrally"
        when = f"every {format_duration(row.every_seconds)}, next at {_format_minute(row.next_at)} UTC"
        rollout = "" if row.rollout is None else f", and rolls out with {format_stage_options(row.rollout)}"
        console.result(f"{row.task} {does} {when}{rollout}.")
        if entry.waiting is not None:
            console.result(printable(entry.waiting.sentence))
        epsilon = "" if row.total_epsilon is None else f"; epsilon {entry.epsilon:g} of {row.total_epsilon:g}"
        console.result(f"Spent: {dollars(entry.month_dollars)} of {dollars(row.monthly_dollars)} this month{epsilon}.")
        for attempt in entry.attempts:
            # The attempt's id is also that of its run. It is shown only for an attempt that has a cost.
            started = f" [{attempt.id}, {dollars(attempt.dollars)}]" if attempt.dollars else ""
            console.result(f"  {_format_minute(attempt.due_at)}  {_describe_outcome(attempt)}{started}")


def _format_minute(at: str) -> str:
    """Shorten a time in ISO 8601 to the form `2030-01-31 12:00`."""
    return at[:16].replace("T", " ")
