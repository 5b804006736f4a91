"""Run the steps for one part of a deployment, with their progress in that part's row of the state table.

A *request* is one order to migrate, usually CloudFormation's. It takes the row over with `begin`. `advance` then runs
the steps, and may be repeated after an interruption, or run twice at once.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from edgetrain import __version__
from edgetrain.aws.row_keys import DYNAMO_MIGRATION
from edgetrain.contracts.migration import DeploymentPart, MigrationRow
from edgetrain.errors import DataInvalid
from edgetrain.migrations.deployment.stores import Stores
from edgetrain.migrations.steps import Progress, Step, find_due, migrate
from edgetrain.storage.rows import TableRows

NAME: Final = "this deployment"
#: So many warnings fit into a row.
MAX_WARNINGS: Final = 100


def to_progress(row: MigrationRow) -> Progress:
    """Return a row as the steps take it."""
    return Progress(row.step, row.position, row.release)


def begin(
    rows: TableRows, part: DeploymentPart, steps: Sequence[Step[Stores]], request: str, *, is_afresh: bool
) -> None:
    """Let a request take over a part's row, unless it has it. With `is_afresh`, finished steps are repeated.

    Raises:
        DataInvalid: a later release has migrated any of the parts.
    """
    for other in rows.all(DYNAMO_MIGRATION, MigrationRow):
        find_due(steps, to_progress(other), NAME)

    def take(stored: MigrationRow | None) -> MigrationRow:
        if stored is None:
            return MigrationRow(release=__version__, request=request)
        if stored.request == request:
            return stored
        before = stored.upgraded_from if stored.release == __version__ else stored.release
        taken = MigrationRow(release=__version__, upgraded_from=before, request=request)
        if is_afresh:
            return taken
        return taken.model_copy(update={"step": stored.step, "position": stored.position, "warnings": stored.warnings})

    rows.change(DYNAMO_MIGRATION, part, MigrationRow, take)


def advance(stores: Stores, part: DeploymentPart, steps: Sequence[Step[Stores]], request: str) -> bool:
    """Run the steps that are left, and return True. Return False as soon as the row is no longer the request's.

    Raises:
        DataInvalid: a step cannot read a record. Leaving it out could lose a charge, or free a name.
    """
    while (row := stores.rows.get(DYNAMO_MIGRATION, part, MigrationRow)) is not None and row.request == request:
        if row.is_finished:
            return True
        _continue(stores, part, steps, row)
    return False


def _continue(stores: Stores, part: DeploymentPart, steps: Sequence[Step[Stores]], row: MigrationRow) -> None:
    """Run the steps after `row`, until they end or another process has changed the row."""
    warnings = [*row.warnings]

    def save(**fields: object) -> bool:
        nonlocal row
        known = row
        row = row.model_copy(update={**fields, "warnings": (*dict.fromkeys(warnings),)[:MAX_WARNINGS]})
        # The progress of the quicker process stays, so that it never moves back.
        saved = stores.rows.change(
            DYNAMO_MIGRATION, part, MigrationRow, lambda stored: row if stored == known else stored or row
        )
        return saved == row

    try:
        for progress in migrate(replace(stores, warn=warnings.append), steps, to_progress(row), NAME):
            if not save(step=progress.step, position=progress.position):
                return
    except (ValueError, LookupError) as error:
        step = next(step for step in steps if step.number > row.step)
        raise DataInvalid(f"step {step.number} ({step.summary}) has met a damaged record: {error!r}") from error
    save(is_finished=True)


def retry_warnings(stores: Stores, parts: Sequence[DeploymentPart], steps: Sequence[Step[Stores]]) -> list[str]:
    """Repeat the steps while the functions go on working. Store and return the warnings that remain."""
    warnings: list[str] = []
    list(migrate(replace(stores, warn=warnings.append), steps, Progress(), NAME))
    kept = {"warnings": (*dict.fromkeys(warnings),)[:MAX_WARNINGS]}
    for part in parts:
        stores.rows.change(
            DYNAMO_MIGRATION,
            part,
            MigrationRow,
            lambda row: (row or MigrationRow(release=__version__)).model_copy(update=kept),
        )
    return [*kept["warnings"]]


def retire(rows: TableRows, part: DeploymentPart) -> None:
    """Record that a part's functions are gone, or replaced by those of a release that does not wait for the row."""
    if (row := rows.get(DYNAMO_MIGRATION, part, MigrationRow)) is not None:
        rows.put(DYNAMO_MIGRATION, part, row.model_copy(update={"is_finished": False, "request": ""}))


def roll_back(rows: TableRows, part: DeploymentPart, step: int) -> bool:
    """Give up an unfinished migration beyond `step`, so that the next one repeats it. Return False if there is none."""
    row = rows.get(DYNAMO_MIGRATION, part, MigrationRow)
    if row is None or row.is_finished:
        return False
    release = row.upgraded_from or row.release
    rows.put(DYNAMO_MIGRATION, part, MigrationRow(step=step, is_finished=True, release=release, warnings=row.warnings))
    return True
