"""Shows the progress of a run: a live table on a terminal, one line per round elsewhere."""

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.application import give_up
from edgetrain.cli.display import scores
from edgetrain.cli.display.verdicts import note_verdict, show_evaluation
from edgetrain.common.text.brevity import Detail, is_round_shown
from edgetrain.common.text.turnout import describe_missing, describe_wait
from edgetrain.errors import Interrupted, RunNotFound

if TYPE_CHECKING:
    from rich.console import Console, RenderableType
    from rich.progress import Progress, TaskID
    from rich.table import Table

    from edgetrain.federated.refusal_groups import Refused
    from edgetrain.sdk.runs.documents import RoundDocument, RunDocument
    from edgetrain.sdk.runs.following import RunProgress
    from edgetrain.sdk.runs.public import Run

#: Terminal lines that are not available for finished rounds: headings, the current round, progress bar, prompt.
LINES_BESIDE = 8
#: The different reasons for refused updates and missing metrics that are shown without `--verbose`.
MAX_CAUSES = 10


def follow_started(run: "Run", *, as_json: bool) -> None:
    """Follow a run until it ends, and print the result. For a complete run, only print the result.

    Raises:
        Interrupted: Ctrl-C; the run continues.
        EdgetrainError: the run failed; the class is that of the run's error.
    """
    if run.how == "complete":
        console.note(f"Run {run.run_id} is already complete.")
        _tell(_document(run, succeeded=True), as_json=as_json)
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
    document = _document(run, succeeded=succeeded)
    if succeeded:
        _tell(document, as_json=as_json)
        return
    failed = run.error()
    if as_json and document is not None:
        console.emit(document)
        raise give_up(failed)
    raise failed


def _tell(document: "RunDocument | None", *, as_json: bool) -> None:
    """Print the result of a successful run."""
    if document is None:
        return
    if as_json:
        console.emit(document)
        return
    if document.evaluation is not None:
        show_evaluation(document.evaluation)
        return
    console.result(closing_words(document))
    note_privacy(document)
    for remark in filter(
        None,
        (
            measured_words(document),
            advise_measuring(document),
            few_devices(document),
            describe_capped_updates(document),
        ),
    ):
        console.note(remark)
    model = document.model
    note_verdict(model.verdict)
    if (promotion := model.promotion) is not None:
        console.result(promotion.words(model.version))
        said = () if model.verdict is None else model.verdict.sentences()
        for remark in filter(None, (promotion.warning, promotion.audience)):
            if remark not in said:
                console.note(remark)
        command = f"`edgetrain models promote {model.task} --version {model.version}`"
        if not promotion.is_promoted and command not in promotion.why:
            console.note(f"To promote it anyway: {command}.")
    console.note(f"Download the model with `edgetrain models download {model.task} --version {model.version}`.")
    has_trainer = document.trainer_settings is not None and "learner" not in document.trainer_settings
    # A trainer's version needs its file, and one that has lost a comparison is not recommended.
    if document.input.devices and not has_trainer and (promotion is None or promotion.is_promoted):
        console.note(f"Next: `edgetrain models rollout {model.task} {model.version}`")


def watch(run: "Run", where: "Console") -> "RunProgress":
    """Show the run on `where` until it ends, and return its last state."""
    where.print(f"run {run.run_id}", soft_wrap=True)
    looks = run.follow()
    return show_live(looks, where) if where.is_interactive else show_lines(looks, where)


def watch_to_success(run: "Run", where: "Console") -> None:
    """Show the run on `where` until it succeeds.

    Raises:
        EdgetrainError: the run failed; the class is that of the run's error.
    """
    if watch(run, where).status != "SUCCEEDED":
        raise run.error()


def show_lines(looks: "Iterable[RunProgress]", where: "Console") -> "RunProgress":
    """Print a line for the rounds of `shows_round`, and once the reasons for refused updates and missing metrics to
    standard error.
    """
    from edgetrain.federated.refusal_groups import group_by_cause

    printed = 0
    last = None
    said = set[str]()
    has_noted_wait = False
    for look in looks:
        for round_ in look.done[printed:]:
            if shows_round(round_.round, look.rounds):
                where.print(line_of(round_, look.rounds), soft_wrap=True)
            for cause in map(
                str, (*group_by_cause(round_.refused), *absence_remarks([round_]), *metrics_remarks([round_]))
            ):
                note = f"round {round_.round}: {cause}"
                is_new = cause not in said
                said.add(cause)
                console.note(note if is_new and len(said) <= MAX_CAUSES else Detail(note))
        if not has_noted_wait and (wait := describe_long_wait(look)):
            console.note(wait)
            has_noted_wait = True
        printed = len(look.done)
        last = look
    if len(said) > MAX_CAUSES and not console.IS_VERBOSE.get():
        console.note(f"--verbose and the report have {len(said) - MAX_CAUSES:,} more remarks on rounds.")
    return _known(last)


def describe_long_wait(look: "RunProgress") -> str | None:
    """Return a sentence if the current round has been waiting long for devices or sites."""
    from edgetrain.sdk.runs.following import LONG_WAIT_SECONDS

    live = look.live
    if live is None or not look.devices or look.seconds < LONG_WAIT_SECONDS:
        return None
    wanted = live.functions + look.devices
    if len(live.receipts) + len(live.refused) >= wanted:
        return None
    return f"Round {live.number} has {len(live.receipts)} of {wanted} updates, and {describe_wait(look.awaited)}"


def shows_round(number: int, rounds: int | None) -> bool:
    """Return whether a round gets a line: each with `--verbose`, and otherwise at most ten."""
    return console.IS_VERBOSE.get() or is_round_shown(number, rounds)


def show_live(looks: "Iterable[RunProgress]", where: "Console") -> "RunProgress":
    """Show a live table of the rounds, including the current one, and a progress bar."""
    from rich.live import Live

    bar, task = _bar(where)
    last = None
    with Live(console=where, auto_refresh=False, vertical_overflow="visible") as live:
        for look in looks:
            bar.update(task, completed=len(look.done), total=look.rounds)
            live.update(
                render_progress(look, bar, lines=None if look.ended else where.height - LINES_BESIDE), refresh=True
            )
            last = look
    return _known(last)


def render_progress(look: "RunProgress", bar: "Progress", *, lines: int | None = None) -> "RenderableType":
    """Return the live display: the newest `lines` finished rounds, the reasons for refused updates,
    and the progress bar.
    """
    from rich.console import Group
    from rich.text import Text

    from edgetrain.federated.refusal_groups import group_by_cause

    refused: list[Refused] = [one for round_ in look.done for one in round_.refused]
    refused += look.live.refused if look.live else ()
    remarks = (*means_remarks(look.done), *group_by_cause(refused), *metrics_remarks(look.done[-1:]))
    causes = [Text(str(cause), "dim") for cause in (*remarks, *absence_remarks(look.done[-1:]))]
    if look.awaited and (wait := describe_long_wait(look)):
        causes.append(Text(wait, "dim"))
    return Group(rounds_table(look, lines=lines), *causes, bar.get_renderable())


def absence_remarks(rounds: "Sequence[RoundDocument]") -> list[str]:
    """Return a line that names the devices which have missed any of these rounds, if there are some."""
    names = sorted({name for round_ in rounds for name in round_.missing_devices})
    return [describe_missing(names)] if names else []


def count_wanted(round_: "RoundDocument") -> int:
    """Return the number of a round's clients, including the devices that it has wanted in vain."""
    from edgetrain.contracts.rounds import is_remote

    kinds = [one.kind for one in round_.updates] + [one.kind for one in round_.refused]
    return len(kinds) + max(0, round_.devices_wanted - sum(map(is_remote, kinds)))


def metrics_remarks(rounds: "Sequence[RoundDocument]") -> list[str]:
    """Return what is missing from the metrics that sites or devices have reported for these rounds."""
    return [remark for round_ in rounds if round_.reported is not None for remark in round_.reported.remarks()]


def measured_words(document: "RunDocument") -> str | None:
    """Return on what devices have measured the run's last model, or why nobody has;
    None if the cloud's test set was used.
    """
    last = document.rounds[-1] if document.rounds else None
    if last is None or last.reported is None:
        return None
    if not last.metrics:
        return last.reported.why and f"The model of round {last.round} has no metrics: {last.reported.why}."
    if last.metrics != last.reported.metrics or not last.reported.devices:
        return None
    count = len(last.reported.devices)
    devices = "1 device has" if count == 1 else f"{count:,} devices have"
    return f"The metrics are of {last.reported.examples:,} examples that {devices} held out."


def rounds_table(look: "RunProgress", *, lines: int | None = None) -> "Table":
    """Return a table of the finished rounds and, below them, the current one."""
    from rich import box
    from rich.table import Table

    table = Table(box=box.SIMPLE_HEAD, pad_edge=False)
    done = [one for one in look.done if shows_round(one.round, look.rounds) or one is look.done[-1]]
    if lines is not None:
        done = done[-max(1, lines) :]
    columns = columns_of(done)
    for column in columns:
        table.add_column(column, justify="right", overflow="fold")
    for round_ in done:
        table.add_row(*cells_of(round_, columns))
    live = look.live
    if live is not None:
        trained = f"{len(live.receipts)}/{live.functions + look.devices}"
        examples = sum(receipt.num_examples for receipt in live.receipts)
        counts = (str(live.number), trained, str(len(live.refused)), f"{examples:,}")
        table.add_row(*counts, *[""] * (len(columns) - len(counts) - 1), f"{look.seconds:.0f}", style="dim")
    return console.fit_numbers(table)


def columns_of(rounds: "Sequence[RoundDocument]") -> tuple[str, ...]:
    """Return the headings of a table of finished rounds, with the name of the task's score if any round has one."""
    names = [score[0] for round_ in rounds if (score := score_of(round_))]
    return ("round", "trained", "refused", "examples", "loss", *names[:1], "seconds")


def means_remarks(rounds: "Sequence[RoundDocument]") -> list[str]:
    """Return the line below a table of finished rounds that says which of its columns are means over
    clients, if any are.
    """
    from edgetrain.contracts.metrics import means_words

    means = [name for name in columns_of(rounds) if any(name in round_.client_means for round_ in rounds)]
    return [", ".join(means) + means_words(means, means)] if means else []


def cells_of(round_: "RoundDocument", columns: "Sequence[str]") -> tuple[str, ...]:
    """Return the cells of a finished round, for a table with the headings of `columns_of`."""
    score = score_of(round_)
    cells = (
        str(round_.round),
        f"{len(round_.updates)}/{count_wanted(round_)}",
        str(len(round_.refused)),
        f"{round_.examples:,}",
        "" if round_.loss is None else scores.decimal(round_.loss),
        scores.shown(*score, round_.metrics_deviation) if score else "",
    )
    return (*cells[: len(columns) - 1], f"{round_.seconds:.1f}")


def score_of(round_: "RoundDocument") -> tuple[str, float] | None:
    """Return the task's score, such as accuracy or mean absolute error.

    If that is the loss, return its first metric.
    """
    from edgetrain.contracts.metrics import main_metric

    names = [name for name in round_.metrics if name != "loss"]
    if not names:
        return None
    name = main_metric(names)
    return name, round_.metrics[name]


def personal_score(round_: "RoundDocument") -> tuple[str, float, float] | None:
    """Return the score of a personalised round, with its means for the clients' own models and for the global one."""
    from edgetrain.contracts.metrics import main_metric

    names = [name for name in round_.personal_metrics if name in round_.client_metrics]
    name = main_metric(names) if names else None
    return None if name is None else (name, round_.personal_metrics[name].mean, round_.client_metrics[name].mean)


def personal_words(document: "RunDocument", *, is_simulated: bool = False) -> str | None:
    """Return what a personalised run has measured about the clients' own models, or why it has not;
    None for other runs.
    """
    if not document.rounds:
        return None
    if not document.client.is_personal:
        return _locate_personal_models(document, is_simulated=is_simulated) if document.input.personal else None
    if (score := personal_score(document.rounds[-1])) is not None:
        name, own, shared = score
        both = f"{scores.shown(name, own)} with their own models and {scores.shown(name, shared)} with the global one"
        return f"on the clients' own test sets, {name} {both}"
    if document.input.privacy is not None:
        return "the clients' own models are not measured, because no noise would hide them"
    if document.input.sites:
        return "no site shares own_metrics: each finds those of its own model in `edgetrain site log`"
    return (
        "the clients' own models are not measured, because no client has a test set here (`edgetrain data hold-out`, "
        "or --test-share)"
    )


def _locate_personal_models(document: "RunDocument", *, is_simulated: bool) -> str:
    """Return where the clients of a run with `personal` get their models."""
    if document.input.sites:
        return f"each site saves its personal model with `edgetrain site model {document.run_id}`"
    if not document.input.functions:
        return "a device makes its personal model with `edgetrain device run --personal`"
    if is_simulated:
        return "a saved simulation has the personal models in clients/"
    version = "" if document.model.version is None else f" --version {document.model.version}"
    return f"`edgetrain models download {document.model.task}{version} --client NAME` makes a client's personal model"


def line_of(round_: "RoundDocument", rounds: int | None) -> str:
    """Describe a finished round in one line."""
    from edgetrain.contracts.metrics import means_words

    is_short = count_wanted(round_) > len(round_.updates) + len(round_.refused)
    parts = [
        f"round {round_.round}" + ("" if rounds is None else f"/{rounds}") + ":",
        f"{len(round_.updates)} of {count_wanted(round_)} trained," if is_short else f"{len(round_.updates)} trained,",
        f"{len(round_.refused)} refused,",
        f"{round_.examples:,} examples,",
    ]
    parts += [] if round_.loss is None else [f"loss {scores.decimal(round_.loss)},"]
    score = score_of(round_)
    parts += [f"{score[0]} {scores.shown(*score, round_.metrics_deviation)},"] if score else []
    shown = [] if round_.loss is None else ["loss"]
    if score:
        shown.append(score[0])
    parts[-1] = f"{parts[-1].removesuffix(',')}{means_words(shown, round_.client_means)},"
    own = personal_score(round_)
    parts += [f"own models {scores.shown(own[0], own[1])},"] if own else []
    return " ".join([*parts, f"{round_.seconds:.1f} s"])


def closing_words(document: "RunDocument", *, is_simulated: bool = False) -> str:
    """Describe the result of a successful run in one sentence."""
    from edgetrain.models.detection.baselines import worse_than_constant
    from edgetrain.models.evaluation.assessments import name_main_score

    count = len(document.rounds)
    rounds = f"{count} round{'' if count == 1 else 's'}"
    if count < document.input.rounds:
        target = document.input.target
        reached = target is not None and any(target.reached_by(round_.metrics) for round_ in document.rounds[-2:])
        has_budget = document.input.budget_dollars is not None
        why = "another round would exceed the budget" if has_budget and not reached else "target reached"
        rounds += f" of {document.input.rounds} ({document.model.stopped_because or why})"
    deviation = document.rounds[-1].metrics_deviation if count else None
    scored = scores.listed(document.model.metrics or {}, deviation, document.model.client_means or ())
    if (verdict := document.model.verdict) is not None and (new := verdict.new_clients) is not None:
        name = name_main_score(new)
        scored = f"new clients: {scores.listed({name: new.scores[name]}, None, ())}; known clients: {scored}"
    model = f"model {document.model.task} version {document.model.version}"
    private = spent_privacy(document)
    result = f"run {document.run_id}: {rounds}, {model}" + (f" ({scored})" if scored else "")
    result = f"{result}, {private}" if private else result
    personal = personal_words(document, is_simulated=is_simulated)
    return "; ".join(filter(None, [result, personal, worse_than_constant(document.model.metrics or {})]))


def few_devices(document: "RunDocument") -> str | None:
    """Return a sentence about the rounds to which fewer devices came than they have waited for, or None."""
    from edgetrain.contracts.rounds import is_remote

    came = {round_.round: sum(is_remote(update.kind) for update in round_.updates) for round_ in document.rounds}
    short = [round_ for round_ in document.rounds if came[round_.round] < round_.devices_wanted]
    if not short:
        return None
    worst = min(short, key=lambda round_: came[round_.round])
    names = "".join(f", and {remark}" for remark in absence_remarks(short))
    return (
        f"Fewer devices came than wanted in {len(short)} of {len(came)} rounds: {came[worst.round]} of "
        f"{worst.devices_wanted} in round {worst.round}{names}. With --min-devices, such a round ends the run."
    )


def advise_measuring(document: "RunDocument") -> str | None:
    """Return how to measure the model of a private run on devices, if it has no metrics."""
    given = document.input
    model = document.model
    is_private = given.privacy is not None or given.example_privacy is not None
    if model.metrics or given.sites or not (given.devices and is_private):
        return None
    return (
        "A private run asks devices for no metrics. Measure the model on labelled files that you may see: "
        f"`edgetrain evaluate {model.task} --version {model.version} --data DIR`."
    )


def describe_capped_updates(document: "RunDocument") -> str | None:
    """Return a sentence if a device of the last round has reached the limit on the examples that count."""
    most = document.input.max_device_examples
    updates = document.rounds[-1].updates if document.rounds else ()
    if not any(update.kind == "device" and update.num_examples == most for update in updates):
        return None
    return f"A device counts for at most {most:,} examples (use --max-device-examples to change it)."


def spent_privacy(document: "RunDocument") -> str | None:
    """Return the epsilon of a private run's last model. For other runs, return None."""
    from edgetrain.federated.privacy.conditions import DECLARED, describe_example_epsilon, describe_privacy_loss

    if document.input.example_privacy is not None and document.rounds:
        epsilon = document.rounds[-1].example_epsilon
        delta = document.input.example_privacy.delta
        return describe_example_epsilon(epsilon, delta, is_declared=DECLARED in document.privacy)
    settings = document.input.privacy
    if settings is None or not document.rounds:
        return None
    last = document.rounds[-1]
    if last.privacy_loss is None:
        is_earlier = any(one.name == "counts" and one.state != "holds" for one in document.privacy)
        return f"epsilon {last.epsilon or 0:.3g} at delta {settings.delta:g}" if is_earlier else "no epsilon"
    is_more = last.privacy_loss.epsilon > (last.epsilon or 0)
    return describe_privacy_loss(last.privacy_loss) + (f"; this run alone has {last.epsilon:.3g}" if is_more else "")


def note_privacy(document: "RunDocument") -> None:
    """Say what a private run has left out or added noise to, and what its epsilon does not cover."""
    from edgetrain.federated.privacy.conditions import list_caveats

    for remark in list_caveats(document.privacy):
        console.note(remark)


def _bar(where: "Console") -> "tuple[Progress, TaskID]":
    from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

    bar = Progress(TextColumn("rounds"), BarColumn(), MofNCompleteColumn(), TimeElapsedColumn(), console=where)
    return bar, bar.add_task("rounds", total=None)


def _known(last: "RunProgress | None") -> "RunProgress":
    if last is None:
        raise RunNotFound("the run was not found")
    return last


def _document(run: "Run", *, succeeded: bool) -> "RunDocument | None":
    """Return the run's document, or None if the execution was rejected and never took part in the run."""
    try:
        document = run.read()
    except RunNotFound:
        return None
    return document if succeeded or document.execution_arn == run.execution_arn else None
