"""Find the executions that were interrupted when the cloud's process ended, so that `engine.py` can continue them.

The *journal* is the SQLite database of all executions, in which these still have the status RUNNING. A *map run* is the
work of one Distributed Map state. Each of its *items* is a child execution, and its *parent* is the execution with that
state. Items whose parent has ended are aborted, and the others continue.

`around` has the objects that all executions share. A `Run` is one execution in memory, and its `places` are the saved
positions of its branches.
"""

from localcloud.stepfunctions.run import Run, Surroundings, run_of_row
from localcloud.stepfunctions.tables import ExecutionRow
from localcloud.stepfunctions.tokens import TOKEN


def take_up(around: Surroundings) -> list[Run]:
    """Return the interrupted executions that are not items of map runs, in order of start. The caller continues them.

    The items are added to `around.left`, where their map runs find them when their parents continue.
    """
    roots: list[Run] = []
    for row in _without_orphans(around):
        run = run_of_row(around, row)
        for place in run.places:
            # This state was waiting for a callback with a task token. The token is registered again now, so that a
            # callback is accepted even before the execution has continued.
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
    # `key` numbers the executions in order of start. So a parent is handled before its items, and is in `running` by
    # then unless it has ended.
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
