"""The steps of a deployment's migration, and the grants that they need.

A new step gets the next number. The stacks and every function import this module, so a step's own module is imported
only when it runs.
"""

from collections.abc import Iterable
from importlib import import_module
from typing import TYPE_CHECKING, Final

from edgetrain import keys
from edgetrain.aws import key_patterns as patterns
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.migrations.steps import Step

if TYPE_CHECKING:
    from edgetrain.migrations.deployment.stores import Stores


def _declare(number: int, function: str, summary: str) -> Step[Stores]:
    """Return a step whose `function` is `MODULE.NAME` in this package."""
    module, name = function.split(".")

    def run(stores: Stores, position: str | None) -> Iterable[str] | None:
        positions: Iterable[str] | None = getattr(import_module(f"{__package__}.{module}"), name)(stores, position)
        return positions

    return Step(number, summary, run)


_TABLE: Final = (
    (1, "run_index.run", "Number the runs"),
    (2, "device_indexes.index_names", "Index the devices by name and by fleet"),
    (3, "device_indexes.index_reports", "Index the devices by task"),
    (4, "device_indexes.index_private_rounds", "Index the devices' private rounds"),
    (5, "schedules.renew_schedules", "Store the schedules' yardsticks with their versions, and give each a budget"),
    (6, "schedules.add_up_attempts", "Add up what the schedules have spent"),
    (7, "fleet_rows.renew_rollouts", "Give each roll-out its number and its selection"),
    (8, "fleet_rows.name_codes", "Record the valid enrolment code of each name"),
    (9, "fleet_rows.renew_task_rows", "Name the device of each judgement of drift"),
    (10, "references.run", "Remove the smallest and largest test values from versions"),
    (11, "fleet_rows.sign_for_devices", "Sign the rolled-out versions without the names of their sites"),
)
STEPS: Final = tuple(_declare(*row) for row in _TABLE)
#: The modules that the function loads by name.
STEP_MODULES: Final = frozenset(function.partition(".")[0] for _, function, _ in _TABLE)
#: The format that this release reads and writes.
FORMAT: Final = STEPS[-1].number
#: The first and the last release whose stacks have no output with their number.
UNNUMBERED_RELEASES: Final = ("0.1", "0.6")

_VERSIONS: Final = f"{keys.models_prefix(None)}*"
_INDEXES: Final = (row_keys.DYNAMO_DEVICE_NAMES, row_keys.DYNAMO_FLEET_MEMBERS, patterns.REPORTERS)
_READ: Final = (
    *(row_keys.DYNAMO_RUNS, row_keys.DYNAMO_DEVICES, row_keys.DYNAMO_REPORTS, row_keys.DYNAMO_PRIVACY),
    *(row_keys.DYNAMO_ENROLMENTS, row_keys.DYNAMO_SITES, patterns.CHECK_INS),
)
_CHANGED: Final = (
    *(row_keys.DYNAMO_MIGRATION, row_keys.DYNAMO_RUN_INDEX, row_keys.DYNAMO_ROLLOUTS, row_keys.DYNAMO_NEWEST_CODES),
    *(row_keys.DYNAMO_SCHEDULES, row_keys.DYNAMO_ATTEMPT_TOTALS, row_keys.dynamo_attempts("*")),
    *(row_keys.dynamo_private_rounds("*"), patterns.DRIFT, row_keys.DYNAMO_ATTENTION),
)
#: The grants of the function that runs the steps. It can read no example and no update.
ACCESS: Final = Access(
    models=Objects(
        reads=(_VERSIONS,),
        lists=(patterns.PROGRAMS,),
        writes=(_VERSIONS,),
        lists_versions=(_VERSIONS,),
        deletes_versions=(_VERSIONS,),
    ),
    state_table=(
        Rows(actions=("GetItem", "BatchGetItem", "Query"), partitions=(*_READ, *_CHANGED, *_INDEXES)),
        Rows(actions=("PutItem",), partitions=_CHANGED),
        Rows(actions=("BatchWriteItem",), partitions=_INDEXES),
        Rows(
            actions=("DeleteItem",),
            partitions=(patterns.OPEN_ROUNDS, row_keys.DYNAMO_SCHEDULES, row_keys.DYNAMO_ATTENTION),
        ),
    ),
)
