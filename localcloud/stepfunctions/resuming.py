"""Find the interrupted executions in the journal. Items whose parent has ended are aborted, and the others continue."""

from localcloud.stepfunctions.run import Run, Surroundings, run_of_row
from localcloud.stepfunctions.tables import ExecutionRow
from localcloud.stepfunctions.tokens import TOKEN


def take_up(around: Surroundings) -> list[Run]:
    """Return the executions that the journal has as RUNNING, in order of start, except for items of map runs.

    Those are added to `around.left` for their map runs. Task tokens are valid again immediately.
    """
    roots: list[Run] = []
    for row in _without_orphans(around):
        run = run_of_row(around, row)
        for place in run.places:
            if TOKEN in place.notes:
                around.tokens.wait(place, run.history)
        if row.map_run_arn is None:
            roots.append(run)
        else:
            around.left[row.key] = run
    return roots


def _without_orphans(around: Surroundings) -> list[ExecutionRow]:
    """Return the executions to continue, in order of start.

    Items and map runs whose execution ended just before the process did are recorded as ABORTED.
    """
    journal = around.journal
    parent_by_map_run = {row.arn: row.execution_arn for row in journal.map_runs("status = 'RUNNING'")}
    running: dict[str, ExecutionRow] = {}
    # An item's key is larger than its parent's, so parents are handled first.
    for row in journal.executions("status = 'RUNNING' order by key"):
        if row.map_run_arn is None or parent_by_map_run.get(row.map_run_arn) in running:
            running[row.arn] = row
        else:
            run_of_row(around, row).end("ABORTED")
    for arn, execution in parent_by_map_run.items():
        if execution not in running:
            journal.end_map_run(arn, "ABORTED", around.clock())
    journal.flush()
    return list(running.values())
