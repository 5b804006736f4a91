"""The access to rows and objects that the code of the periodic functions (the *ticks*) needs.

WatchFleet judges the *counts* that devices and endpoints (the *sources*) report about their predictions, and advances
roll-outs. RunSchedules and RunCentralSchedules retrain tasks on a schedule, by federated runs and by central trainings.
Each such retraining is an *attempt*.

The stacks turn these lists into IAM statements. `Rows` allows DynamoDB actions on the partitions of the state table
that match some patterns. If a tick's code begins to use another partition, add it here.
"""

from typing import Final

from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Rows
from edgetrain.aws.shared_grants import READS_TASK_DEVICES

#: Partitions whose rows WatchFleet reads and replaces: each version's counts and its judgements of drift, each task's
#: roll-out, and the list of what an operator should look at.
CHANGED: Final = (patterns.WATCHES, patterns.DRIFT, row_keys.DYNAMO_ROLLOUTS, row_keys.DYNAMO_ATTENTION)
#: Partitions whose rows WatchFleet deletes after it has worked on them: counts that have arrived, and versions that
#: wait to be judged.
QUEUES: Final = (row_keys.DYNAMO_COUNTS, row_keys.DYNAMO_DUE_JUDGEMENTS)
#: All rows that WatchFleet needs.
WATCHING: Final = (
    Rows(actions=("Query", "GetItem", "PutItem"), partitions=CHANGED),
    Rows(actions=("Query",), partitions=(*QUEUES, row_keys.DYNAMO_SOURCES, row_keys.DYNAMO_REPORTS)),
    *READS_TASK_DEVICES,
    # The tasks whose clients ask for work. Their fleets are summarised even without a roll-out.
    Rows(actions=("Query",), partitions=(row_keys.DYNAMO_POLLERS,)),
    Rows(actions=("PutItem",), partitions=(row_keys.DYNAMO_FLEET_SUMMARIES,)),
    Rows(
        actions=("PutItem",),
        partitions=(row_keys.DYNAMO_SOURCES, row_keys.DYNAMO_DUE_JUDGEMENTS, row_keys.DYNAMO_CHANGES),
    ),
    Rows(actions=("DeleteItem",), partitions=(*QUEUES, row_keys.DYNAMO_ATTENTION)),
    Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_SOURCES, patterns.WATCHES)),
    # The findings that WatchFleet has announced already, and the progress of its pass over all devices.
    Rows(actions=("Query", "PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_DEVICE_FINDINGS,)),
    Rows(actions=("GetItem", "PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_WATCH_FLEET,)),
)
#: The rows that both ticks of schedules need: the schedules, their ended attempts and what these have spent, the
#: periods in which devices should be awake (`APPOINTMENTS`), the operator's list, and the roll-outs.
SCHEDULING: Final = (
    Rows(actions=("GetItem", "PutItem", "Query", "DeleteItem"), partitions=(row_keys.DYNAMO_SCHEDULES,)),
    Rows(actions=("GetItem", "BatchGetItem", "PutItem"), partitions=(row_keys.dynamo_attempts("*"),)),
    Rows(actions=("GetItem", "PutItem"), partitions=(row_keys.DYNAMO_ATTEMPT_TOTALS,)),
    Rows(actions=("PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_APPOINTMENTS, row_keys.DYNAMO_ATTENTION)),
    Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ROLLOUTS,)),
    Rows(actions=("PutItem",), partitions=(row_keys.DYNAMO_CHANGES,)),
)
#: A run's first record, and the metrics of its rounds: those measured in the cloud, and those that clients reported.
RUN_RECORDS: Final = (patterns.RUN, patterns.EVALUATED, patterns.REPORTED)
