"""Grants that functions of several stacks need for the same job."""

from typing import Final

from edgetrain.aws import key_patterns, row_keys
from edgetrain.aws.grants import Rows

#: The grants of a function that reads the record of a task's devices (edgetrain/server/state/fleet/task_devices.py).
READS_TASK_DEVICES: Final = (
    Rows(actions=("Query",), partitions=(key_patterns.REPORTERS, key_patterns.CHECK_INS)),
    Rows(
        actions=("BatchGetItem",),
        partitions=(key_patterns.CHECK_INS, row_keys.DYNAMO_REPORTS, row_keys.DYNAMO_DEVICES),
    ),
    Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_FLEET_SUMMARIES,)),
)
#: With these and the roll-outs, a function finds the devices that share counts.
READS_SHARING: Final = Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_SOURCES,))
#: Those of a function that calls `TaskDevices.summary`, which also judges the devices' health.
READS_FLEET_SUMMARY: Final = (
    *READS_TASK_DEVICES,
    Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ROLLOUTS,)),
    READS_SHARING,
)
#: Those of a function that shows schedules, with their attempts and what these have spent.
READS_SCHEDULES: Final = (
    Rows(actions=("Query",), partitions=(row_keys.DYNAMO_SCHEDULES,)),
    Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ATTEMPT_TOTALS,)),
    Rows(actions=("BatchGetItem",), partitions=(row_keys.dynamo_attempts("*"),)),
)
#: Those of a function that sets, pauses and resumes schedules. It cannot change what they have spent.
CHANGES_SCHEDULES: Final = (
    *READS_SCHEDULES,
    Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_SCHEDULES,)),
    Rows(
        actions=("PutItem",),
        partitions=(row_keys.DYNAMO_SCHEDULES, row_keys.DYNAMO_APPOINTMENTS, row_keys.DYNAMO_ATTENTION),
    ),
    Rows(actions=("DeleteItem",), partitions=(row_keys.DYNAMO_ATTENTION,)),
)
