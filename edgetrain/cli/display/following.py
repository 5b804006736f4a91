"""Follow a run in a deployment, and show its progress: a live table on a terminal, or lines in a pipe or a file.

`Run.follow` polls the deployment and yields *snapshots* (`RunProgress`). Each has all finished rounds, and what has
arrived so far in the current one. This module decides what to print when. The text of a round is in `rounds.py`, and
that of the run's result in `run_result.py`.

An *execution* is one start of the state machine. A resumed run has several, and a `Run` stands for one of them. A
*remark* or *cause* is a sentence about a round: why updates were refused, which devices were absent, or what is missing
from its metrics.

Commands import this module at their start. To keep that fast, Rich and the Python API are imported inside functions.
"""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.application import give_up
from edgetrain.cli.display.rounds import (
    absence_remarks,
    cells_of,
    columns_of,
    line_of,
    means_remarks,
    metrics_remarks,
    shows_round,
)
from edgetrain.cli.display.run_result import show_result
from edgetrain.common.text.brevity import Detail
from edgetrain.errors import Interrupted, RunNotFound
from edgetrain.federated.fleet.turnout import describe_wait

if TYPE_CHECKING:
    from rich.console import Console, RenderableType
    from rich.progress import Progress
    from rich.table import Table

    from edgetrain.documents.runs import RunDocument
    from edgetrain.federated.refusal_groups import Refused
    from edgetrain.runs.following import RunProgress
    from edgetrain.sdk.runs.public import Run

#: Terminal lines that are not available for finished rounds: headings, the current round, progress bar, prompt.
LINES_BESIDE = 8
#: How many different remarks `show_lines` prints without `--verbose`.
MAX_CAUSES = 10


def follow_started(run: "Run", *, as_json: bool) -> None:
    """Follow a run until it ends, and print the result. For a complete run, only print the result.

    Args:
        run: A run that was started, resumed or looked up.
        as_json: Print the run's JSON document. The progress then goes to standard error.

    Raises:
        Interrupted: Ctrl-C; the run continues.
        EdgetrainError: the run failed; the class is that of the run's error.
    """
    # `how` says what `federate` or `resume` has found: a complete run, a running one ("attached"), or one to start.
    if run.how == "complete":
        console.note(f"Run {run.run_id} is already complete.")
        show_result(_read_document(run, succeeded=True), as_json=as_json)
        return
    if run.how == "attached":
        console.note(f"Run {run.run_id} is already running.")
    try:
        progress = watch(run, console.stderr() if as_json else console.stdout())
    except KeyboardInterrupt as error:
        raise Interrupted(
            f"run {run.run_id} continues: follow it with `edgetrain runs follow {run.run_id}`, stop it with "
            f"`edgetrain runs stop {run.run_id}`"
        ) from error
    succeeded = progress.status == "SUCCEEDED"
    document = _read_document(run, succeeded=succeeded)
    if succeeded:
        show_result(document, as_json=as_json)
        return
    failed = run.error()
    if as_json and document is not None:
        console.emit(document)
        raise give_up(failed)  # prints the error as text; raising `failed` would print a second JSON document
    raise failed


def watch(run: "Run", where: "Console") -> "RunProgress":
    """Show the run on `where` until it ends, and return its last state."""
    where.print(f"run {run.run_id}", soft_wrap=True)
    snapshots = run.follow()
    return show_live(snapshots, where) if where.is_interactive else show_lines(snapshots, where)


def watch_to_success(run: "Run", where: "Console") -> None:
    """Show the run on `where` until it succeeds.

    Raises:
        EdgetrainError: the run failed; the class is that of the run's error.
    """
    if watch(run, where).status != "SUCCEEDED":
        raise run.error()


def show_lines(snapshots: "Iterable[RunProgress]", where: "Console") -> "RunProgress":
    """Print the progress as plain lines, for a pipe or a file, and return the last snapshot.

    Remarks on rounds, such as the reasons for refused updates, go to standard error. Without `--verbose`, each
    different remark is printed only once, and only the first `MAX_CAUSES` are.
    """
    from edgetrain.federated.refusal_groups import group_by_cause

    printed = 0
    last = None
    seen_causes = set[str]()
    has_noted_wait = False
    for snapshot in snapshots:
        for round_ in snapshot.done[printed:]:
            # Without `--verbose`, only a selection of a long run's rounds gets a line. Remarks are printed for any
            # round.
            if shows_round(round_.round, snapshot.rounds):
                where.print(line_of(round_, snapshot.rounds), soft_wrap=True)
            causes = (*group_by_cause(round_.refused), *absence_remarks([round_]), *metrics_remarks([round_]))
            for cause in map(str, causes):
                note = f"round {round_.round}: {cause}"
                is_new = cause not in seen_causes
                seen_causes.add(cause)
                # A `Detail` is a note that only `--verbose` shows.
                console.note(note if is_new and len(seen_causes) <= MAX_CAUSES else Detail(note))
        if not has_noted_wait and (wait := describe_long_wait(snapshot)):
            console.note(wait)
            has_noted_wait = True
        printed = len(snapshot.done)
        last = snapshot
    if len(seen_causes) > MAX_CAUSES and not console.IS_VERBOSE.get():
        console.note(f"--verbose and the report have {len(seen_causes) - MAX_CAUSES:,} more remarks on rounds.")
    return _require_snapshot(last)


def describe_long_wait(snapshot: "RunProgress") -> str | None:
    """Return a sentence if the current round has been waiting long for devices or sites."""
    from edgetrain.runs.following import LONG_WAIT_SECONDS

    live = snapshot.live
    # `devices` is the number of devices or sites that a round asks for, and `seconds` is how long the current round has
    # lasted. `awaited`, below, has the names of the devices that have not come.
    if live is None or not snapshot.devices or snapshot.seconds < LONG_WAIT_SECONDS:
        return None
    # The clients that Lambda functions train in this round, and the requested number of remote ones.
    wanted = live.functions + snapshot.devices
    if len(live.receipts) + len(live.refused) >= wanted:
        return None
    return f"Round {live.number} has {len(live.receipts)} of {wanted} updates, and {describe_wait(snapshot.awaited)}"


def show_live(snapshots: "Iterable[RunProgress]", where: "Console") -> "RunProgress":
    """Show a live table of the rounds, including the current one, and a progress bar."""
    from rich.live import Live

    from edgetrain.common.progress_bars import make_bar

    bar = make_bar("rounds", where)
    last = None
    with Live(console=where, auto_refresh=False, vertical_overflow="visible") as live:
        for snapshot in snapshots:
            bar.update(bar.task_ids[0], completed=len(snapshot.done), total=snapshot.rounds)
            # While the run lasts, the table has to fit on the screen. The last one stays, and may be longer.
            lines = None if snapshot.ended else where.height - LINES_BESIDE
            live.update(render_progress(snapshot, bar, lines=lines), refresh=True)
            last = snapshot
    return _require_snapshot(last)


def render_progress(snapshot: "RunProgress", bar: "Progress", *, lines: int | None = None) -> "RenderableType":
    """Return the live display: the table of rounds, the remarks on them, and the progress bar.

    If `lines` is given, the table has only that many of the newest finished rounds.
    """
    from rich.console import Group
    from rich.text import Text

    from edgetrain.federated.refusal_groups import group_by_cause

    refused: list[Refused] = [refusal for round_ in snapshot.done for refusal in round_.refused]
    refused += snapshot.live.refused if snapshot.live else ()
    # Refusals are shown for all rounds, but missing metrics and absent devices only for the latest finished one.
    # `means_remarks` names the columns that are means over clients.
    remarks = (*means_remarks(snapshot.done), *group_by_cause(refused), *metrics_remarks(snapshot.done[-1:]))
    causes = [Text(str(cause), "dim") for cause in (*remarks, *absence_remarks(snapshot.done[-1:]))]
    # The table already shows how many updates have arrived, so the sentence is added only if it names devices.
    if snapshot.awaited and (wait := describe_long_wait(snapshot)):
        causes.append(Text(wait, "dim"))
    return Group(rounds_table(snapshot, lines=lines), *causes, bar.get_renderable())


def rounds_table(snapshot: "RunProgress", *, lines: int | None = None) -> "Table":
    """Return a table of the finished rounds and, below them, the current one.

    Without `--verbose`, it has only a selection of a long run's rounds, which always includes the latest finished one.
    `lines` limits them to that many of the newest.
    """
    from rich import box
    from rich.table import Table

    table = Table(box=box.SIMPLE_HEAD, pad_edge=False)
    done = [
        round_ for round_ in snapshot.done if shows_round(round_.round, snapshot.rounds) or round_ is snapshot.done[-1]
    ]
    if lines is not None:
        done = done[-max(1, lines) :]
    columns = columns_of(done)
    for column in columns:
        table.add_column(column, justify="right", overflow="fold")
    for round_ in done:
        table.add_row(*cells_of(round_, columns))
    live = snapshot.live
    if live is not None:
        trained = f"{len(live.receipts)}/{live.functions + snapshot.devices}"
        examples = sum(receipt.num_examples for receipt in live.receipts)
        counts = (str(live.number), trained, str(len(live.refused)), f"{examples:,}")
        # The current round has no loss and no score yet. The last column has its seconds.
        without_scores = [""] * (len(columns) - len(counts) - 1)
        table.add_row(*counts, *without_scores, f"{snapshot.seconds:.0f}", style="dim")
    # This keeps a narrow terminal from folding the numbers.
    return console.fit_numbers(table)


def _require_snapshot(last: "RunProgress | None") -> "RunProgress":
    """Return the last snapshot, or raise `RunNotFound` if following has not given any."""
    if last is None:
        raise RunNotFound("the run was not found")
    return last


def _read_document(run: "Run", *, succeeded: bool) -> "RunDocument | None":
    """Return the run's document, or None if the execution was rejected and never took part in the run.

    StartRun may reject an execution before the run exists. Or the run's id may belong to another execution, whose
    document must not be shown as the result of this one.
    """
    try:
        document = run.read()
    except RunNotFound:
        return None
    return document if succeeded or document.execution_arn == run.execution_arn else None
