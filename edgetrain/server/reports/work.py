"""Build the last sections of a run's report: time and bytes, cost, settings, origin, and how to reproduce it.

Each is a pure function from the run's redacted facts to markup, and `page.py` puts them together. The report of a
central training shares `cost_table`, `pairs` and `command`.

The facts (`RunFacts`) are read from the run's records. They are *redacted*: whatever a private run must not show has
been removed. A *trainer* is a task's own training code, and a *learner*, such as boosted trees, learns from the sums
that clients send. `facts_list` and `element` leave out what is None.
"""

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from statistics import median
from typing import Any

from edgetrain import __version__
from edgetrain.contracts import AT_SITES, PeerMasks
from edgetrain.server.history.facts import RoundFacts, RunFacts
from edgetrain.server.reports import numbers, prices
from edgetrain.server.reports.charts import Chart, Line, draw
from edgetrain.server.reports.costs import Cost, batches, bytes_out_of_clients
from edgetrain.server.reports.markup import Markup, element, facts_list, folded, table
from edgetrain.server.reports.reproduce import federate_command, flat, import_commands, simulate_command
from edgetrain.server.reports.sections import section


def steps(facts: RunFacts) -> Markup:
    """Build the section with seconds and bytes of each step of a round, from the times and sizes in the records."""
    columns = ["step", "median", "all rounds", "read", "written"]
    rounds = facts.rounds
    test_bytes = facts.data.test.size
    # This is the size of an update's numbers, which for a network is also that of the model that clients read.
    model_bytes = facts.model_bytes
    sum_bytes = 2 * facts.model_bytes  # eight bytes for each number, where a model has four
    if facts.spec.learner is not None:
        # A learner's clients send sums, so the size of what is summed is not the size of the model.
        model_bytes = facts.spec.model_bytes
    updates = bytes_out_of_clients(rounds)
    # Each tile writes one partial sum. A strategy's state, such as a momentum, has `state_arrays` arrays of that size.
    all_sums = sum(round_.tiles for round_ in rounds) * sum_bytes
    all_states = sum(round_.state_arrays for round_ in rounds) * sum_bytes
    rows = [
        [
            # Each batch of clients reads the model once, and each client its examples.
            "select and train",
            *_seconds(rounds, lambda round_: _between(round_.started_at, round_.sealed_at)),
            numbers.size(
                sum(batches(facts.record.input, round_) * model_bytes for round_ in rounds)
                + facts.example_bytes * sum(round_.examples for round_ in rounds)
            ),
            numbers.size(updates),
        ],
        [
            # The updates are read. Partial sums, the model and the strategy's state are both written and read.
            "seal, sum and close",
            *_seconds(rounds, lambda round_: _between(round_.sealed_at, round_.closed_at)),
            numbers.size(updates + all_sums + len(rounds) * model_bytes + all_states),
            numbers.size(all_sums + len(rounds) * model_bytes + all_states),
        ],
        [
            "evaluate",
            *_seconds(rounds, lambda round_: _between(round_.closed_at, round_.evaluated_at)),
            numbers.size(sum(model_bytes + test_bytes for round_ in rounds if round_.evaluated_at is not None)),
            numbers.size(0),
        ],
        ["whole round", *_seconds(rounds, lambda round_: round_.seconds), "", ""],
    ]
    chart = Chart(
        title="Seconds per round",
        description=(
            "Seconds from the selection of a round's clients to its evaluated model, "
            "and until its list of updates was sealed."
        ),
        lines=[
            Line("whole round", [(round_.number, round_.seconds) for round_ in rounds]),
            Line(
                "until sealed",
                [(round_.number, round_.sealed_at - round_.started_at) for round_ in rounds if round_.sealed_at],
            ),
        ],
        from_zero=True,
    )
    sizes = Chart(
        title="Megabytes from the clients",
        description=(
            f"Megabytes of updates that the clients have sent by the end of each round, {numbers.size(updates)} in all."
        ),
        lines=[Line("updates, all rounds so far", _growing(rounds))],
        from_zero=True,
    )
    training = numbers.duration(sum(round_.client_seconds for round_ in rounds))
    sent = numbers.size(updates)
    work = f"; the clients trained for {training} in total. They sent {sent} of updates, and no other data."
    if facts.record.input.sites:
        work = f". The sites sent {sent} of updates, and do not say how long they trained."
    return section(
        "steps",
        "Time and data transfer",
        element(
            "p",
            f"{numbers.counted(len(rounds), 'round')} took {numbers.duration(facts.seconds)}{work}",
            class_="lead",
        ),
        element("div", draw(chart, "chart-seconds"), draw(sizes, "chart-bytes"), class_="charts"),
        table("Steps of a round", columns, rows, numbers=range(1, 5)),
        # A *standalone* model is a learner's own, and unless it is a regression, it grows from round to round.
        element("p", "The model is counted with its first size.", class_="note")
        if facts.spec.is_standalone and not facts.spec.is_regression
        else None,
        element(
            "p",
            "The sizes are those of models, updates, sums and examples, computed from their shapes. "
            "The records add some kilobytes. Clients read their own data directly, without a copy.",
            class_="note",
        ),
    )


def _growing(rounds: Sequence[RoundFacts]) -> list[tuple[float, float]]:
    """Return, for each round, the megabytes of all updates up to it."""
    points = []
    total = 0
    for round_ in rounds:
        total += round_.update_bytes or 0
        points.append((float(round_.number), total / 1e6))
    return points


def _between(start: float | None, end: float | None) -> float | None:
    return None if start is None or end is None else max(0.0, end - start)


def _seconds(rounds: Iterable[RoundFacts], of: Callable[[RoundFacts], float | None]) -> tuple[str, str]:
    """Return the median and the total of a duration over the rounds that have it, formatted."""
    known = [seconds for round_ in rounds if (seconds := of(round_)) is not None]
    return (numbers.duration(median(known)), numbers.duration(sum(known))) if known else ("-", "-")


def money(cost: Cost) -> Markup:
    """Build the section about the cost on AWS, each line with its calculation."""
    return section(
        "cost",
        "Cost",
        element(
            "p",
            f"{numbers.dollars(cost.dollars)} on AWS by the list prices of {prices.REGION} on {prices.DATE}: "
            "an estimate from the run's records. The embedded cloud is free.",
            class_="lead",
        ),
        folded("How it is calculated", cost_table(cost)),
        element(
            "p",
            f"The run's objects ({numbers.size(cost.kept_bytes)}) cost {numbers.dollars(cost.dollars_a_month)} "
            "per month in S3 Standard. Not included: the free tier, cold starts, failed attempts, clients that were "
            "refused during their training, logs and traces, and what sites pay in their own accounts.",
            class_="note",
        ),
    )


def cost_table(cost: Cost) -> Markup:
    """Build the table of an estimate's lines with their sum."""
    columns = ["item", "dollars", "amount", "price", "calculation"]
    rows: list[list[object]] = [
        [
            line.what,
            numbers.dollars(line.dollars),
            numbers.plain(round(line.amount, 2), 4),
            f"{numbers.price(line.price.dollars)} for {numbers.counted(line.price.per, line.price.unit)}",
            line.arithmetic,
        ]
        for line in cost.lines
    ]
    rows.append([element("strong", "total"), element("strong", numbers.dollars(cost.dollars)), "", "", ""])
    return table("Cost by item", columns, rows, numbers=range(1, 3))


def settings(facts: RunFacts) -> Markup:
    """Build the section with the run's input, all defaults, and the clients' training settings."""
    run_input = facts.record.input.model_dump(mode="json")
    # For a trainer or a learner, these are the settings that have an effect. For a Keras model it is None.
    used = facts.spec.select_trainer_settings(facts.record.client)
    trained = facts.record.client.model_dump(mode="json") if used is None else used
    # The input has only the client settings that the user gave. The complete ones are listed instead, at the end.
    del run_input["client"]
    if facts.spec.learner is not None:
        # A learner does not use these settings, and `pairs` leaves out what is None.
        run_input |= {"strategy": None, "max_abs_delta": None, "norm_statistics": None, **trained}
        trained = {}
    return section(
        "settings",
        "Settings",
        facts_list(pairs({**run_input, "client": trained})),
        [element("p", note) for note in filter(None, [facts.record.masks_note])],
    )


def describe_trainer_settings(used: Mapping[str, Any] | None) -> str | None:
    """List a trainer's settings in one line, such as `dropout=0.2, epochs=3`; None if there are none.

    The settings that the trainer declares itself are named as `--set` takes them.
    """
    return ", ".join(f"{name.removeprefix('tunable.')}={value}" for name, value in pairs(used or {})) or None


def pairs(document: Mapping[str, Any]) -> Iterable[tuple[str, str]]:
    """Return the fields with dotted names, except empty ones."""
    return ((name, _spelled(value)) for name, value in flat(document).items() if value is not None)


def _spelled(value: Any) -> str:
    """Return a setting's value as text. Numbers keep all their digits."""
    if isinstance(value, str):
        return value
    if isinstance(value, int | float) and not isinstance(value, bool):
        return numbers.exact(value)
    return json.dumps(value, ensure_ascii=False)


def lineage(facts: RunFacts) -> Markup:
    """Build the section about the run's sources and its results."""
    record = facts.record
    row = facts.row
    size = "" if facts.spec.is_standalone else f", {facts.spec.parameters:,} parameters"
    # `AT_SITES` replaces the data set's id if the operator has no data.
    has_data = record.dataset_id != AT_SITES
    source = facts.data.source if has_data else {}
    version = None if row.model_version is None else f"version {row.model_version} of {row.task} ({facts.manifest_key})"
    return section(
        "lineage",
        "Origin",
        facts_list(
            [
                ("data", f"{record.dataset_id}: {_kind(facts)}" if has_data and not facts.is_private else _kind(facts)),
                ("clients", _describe_clients(facts)),
                ("test set", _describe_test_set(facts)),
                ("masks", _masks(facts)),
                ("program", f"{record.program_id}: {facts.spec.model}{size}"),
                ("initial weights", element("code", f"SHA-256 {record.initial_sha256}")),
                ("published as", version),
                ("promotion", row.promotion and row.promotion.words(row.model_version)),
                ("who can query it", row.promotion and row.promotion.audience),
                ("code", f"edgetrain {record.code_version}"),
                ("execution", element("code", row.execution_arn)),
                (
                    "head of the hash chain",
                    None if facts.head_sha256 is None else element("code", f"SHA-256 {facts.head_sha256}"),
                ),
            ]
        ),
        folded("Source of the data set", facts_list(pairs(_short(source)))) if source else None,
    )


def _describe_clients(facts: RunFacts) -> str:
    data = facts.data
    if facts.record.input.sites:
        return ", ".join(facts.record.input.sites)
    # No clients were imported, so all examples were on devices or in browsers.
    if not data.clients:
        return "devices and browsers"
    if facts.is_private:
        return f"{len(data.clients):,}"
    return f"{len(data.clients):,}, {len(data.client_tests):,} with their own test set"


def _describe_test_set(facts: RunFacts) -> str | None:
    """Return the size of the test set; None if it is private or empty, or if only a trainer counts the examples."""
    if facts.is_private or not facts.data.test_examples or not facts.data.is_counted:
        return None
    return numbers.counted(facts.data.test_examples, "example")


def _masks(facts: RunFacts) -> str | None:
    """Describe the run's secure aggregation, or return None if it had none.

    Sites that are *peers* mask their updates among themselves. Otherwise the *mask keeper* helps to unmask a sum, but
    only one of at least `fewest` updates.
    """
    masks = facts.record.masks
    if isinstance(masks, PeerMasks):
        return f"among all {masks.fewest} sites, with keys that their owners have pinned, and without a keeper"
    return None if masks is None else f"for the mask keeper, in sums of at least {masks.fewest} clients"


def _kind(facts: RunFacts) -> str:
    """Say where the run's data came from."""
    if facts.is_generated:
        return "generated"
    if facts.record.dataset_id == AT_SITES:
        return "the operator has none"
    kind = facts.data.source.get("kind")
    if kind == "public":
        return f"the public data set {facts.data.source['dataset']}"
    return f"from {kind} files" if kind else "the task's own data, split over the clients"


def _short(source: Mapping[str, Any]) -> dict[str, Any]:
    """Shorten a data set's source: of many files give only the number."""
    files = source.get("files")
    if isinstance(files, Mapping | list) and len(files) > 10:
        return {**source, "files": f"{len(files)} files, each with its SHA-256 in the index"}
    return dict(source)


def again(facts: RunFacts) -> Markup:
    """Build the section about reproducing and verifying the run."""
    record = facts.record
    trainer = facts.spec.trainer
    where = "in a cloud without this run"
    # A trainer that reads the clients' folders itself is repeated by a simulation on those folders.
    if trainer is not None and trainer.reads and facts.data.clients:
        where = "on the same folders"
        commands = [simulate_command(record.input, record.defaults, facts.data, trainer.file)]
    else:
        defaults = record.defaults if record.learner is None else None  # a learner has no strategy to name
        start = federate_command(record.input, defaults)
        commands = [*import_commands(facts.data, facts.spec.model), start]
    return section(
        "again",
        "Reproduce and verify",
        element("p", f"With edgetrain {record.code_version}, {where}:"),
        [command(arguments) for arguments in commands],
        element("p", _describe_repeatability(facts), class_="note"),
        element("p", "Recompute every round from its updates, and check that no object has changed:"),
        command(f"edgetrain verify {record.run_id}"),
        element(
            "p",
            f"This page was written by edgetrain {__version__}. To write it again from the run's records:",
            class_="note",
        ),
        command(f"edgetrain report {record.run_id}"),
    )


def _describe_repeatability(facts: RunFacts) -> str:
    """Say whether repeating the run gives the same model."""
    if facts.is_private:
        return "A private run draws new noise and new clients, so it gives another model."
    if facts.record.client.example_privacy is not None:
        return "Clients draw new noise and new batches, so another run gives another model."
    return (
        "The same processor and versions give identical bytes; "
        "on another type of processor, the last bits differ. The run's id does not affect the model: "
        "in the cloud with the original run, choose another id."
    )


def command(text: str) -> Markup:
    """Build a code block with a command."""
    # `tabindex` lets keyboard users scroll a long line.
    return element("pre", element("code", text), tabindex=0)
