"""The access to rows and objects that the code of the periodic functions (the *ticks*) needs.

Users copy the CDK application and then upgrade the package. If the grants were only in the stacks, newer code would
lack what it needs in such a copy. So they are declared here, and `add_needs` adds them to whatever a stack grants.
"""

from dataclasses import replace
from typing import Final

from edgetrain.common import key_patterns as patterns
from edgetrain.common import row_keys
from edgetrain.common.grants import Access, Objects, Rows
from edgetrain.common.shared_grants import READS_TASK_DEVICES

#: Partitions whose rows WatchFleet reads and replaces.
CHANGED: Final = (patterns.WATCHES, patterns.DRIFT, row_keys.DYNAMO_ROLLOUTS, row_keys.DYNAMO_ATTENTION)
QUEUES: Final = (row_keys.DYNAMO_COUNTS, row_keys.DYNAMO_DUE_JUDGEMENTS)
WATCHING: Final = (
    Rows(actions=("Query", "GetItem", "PutItem"), partitions=CHANGED),
    Rows(actions=("Query",), partitions=(*QUEUES, row_keys.DYNAMO_SOURCES)),
    *READS_TASK_DEVICES,
    Rows(actions=("GetItem", "PutItem"), partitions=(patterns.REPORTERS,)),
    Rows(actions=("PutItem",), partitions=(row_keys.DYNAMO_REPORTERS_PROGRESS[0],)),
    Rows(actions=("PutItem",), partitions=(row_keys.DYNAMO_SOURCES, row_keys.DYNAMO_DUE_JUDGEMENTS)),
    Rows(actions=("DeleteItem",), partitions=(*QUEUES, row_keys.DYNAMO_ATTENTION)),
    Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_SOURCES, patterns.WATCHES)),
    Rows(actions=("Query", "PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_DEVICE_FINDINGS,)),
    Rows(actions=("GetItem", "PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_WATCH_FLEET,)),
)
SCHEDULING: Final = (
    Rows(actions=("GetItem", "PutItem", "Query", "DeleteItem"), partitions=(row_keys.DYNAMO_SCHEDULES,)),
    Rows(actions=("GetItem", "BatchGetItem", "PutItem", "Query"), partitions=(row_keys.dynamo_attempts("*"),)),
    Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_ATTEMPT_TOTALS,)),
    Rows(actions=("PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_APPOINTMENTS, row_keys.DYNAMO_ATTENTION)),
    Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ROLLOUTS,)),
)
RUN_RECORDS: Final = (patterns.RUN, patterns.EVALUATED, patterns.REPORTED)
NEEDS: Final = {
    "WatchFleet": Access(state_table=WATCHING),
    "RunSchedules": Access(
        state_table=(*SCHEDULING, *READS_TASK_DEVICES),
        runs=Objects(reads=(*RUN_RECORDS, patterns.QUALITY)),
        models=Objects(writes=(patterns.COMPARISONS,)),
    ),
    "RunCentralSchedules": Access(state_table=SCHEDULING, runs=Objects(reads=RUN_RECORDS)),
}


def add_needs(tick: str, access: Access) -> Access:
    """Return what a stack grants to a tick, with what that tick needs in any stack."""
    needs = NEEDS.get(tick, Access())
    reads = tuple(dict.fromkeys((*needs.runs.reads, *access.runs.reads)))
    rows = tuple(dict.fromkeys((*needs.state_table, *access.state_table)))
    models = replace(access.models, writes=tuple(dict.fromkeys((*needs.models.writes, *access.models.writes))))
    return replace(access, runs=replace(access.runs, reads=reads), models=models, state_table=rows)
