"""Step Functions in the embedded cloud: an interpreter of the Amazon States Language (JSONPath).

`localcloud/cloud.py` creates the `Engine`, and `StepFunctionsApi` answers the service's API with it. The engine reaches
other services, such as Lambda, only through the interfaces in `ports`. It saves executions and their events in the
*journal*, an SQLite database.

Supported features behave as on AWS. `check_definition` rejects unsupported ones, and names the state. The modules
`reading_...` compile a definition, `engine` runs executions as tasks of one event loop, and `flow` is the interpreter's
main loop. These terms are used throughout:

- A *flow* is a graph of states: the whole state machine, a branch of a Parallel, or the processor of a Map.
- A `Run` is one execution, and a `Step` is one state of it that has been entered.
- A `Lane` is one running flow's sequence of events in the history.
- A `Place` is a lane's saved position. Its *notes* record the progress within the current state, so that an execution
  continues where it was after the cloud is restarted.
"""

from localcloud.stepfunctions.api import StepFunctionsApi
from localcloud.stepfunctions.engine import Engine, check_definition
from localcloud.stepfunctions.failures import InvalidDefinition, JournalUnreadable
from localcloud.stepfunctions.ports import (
    FunctionResult,
    Integrations,
    MachineRole,
    ServiceError,
    StateMachine,
    Unreachable,
)

__all__ = [
    "Engine",
    "FunctionResult",
    "Integrations",
    "InvalidDefinition",
    "JournalUnreadable",
    "MachineRole",
    "ServiceError",
    "StateMachine",
    "StepFunctionsApi",
    "Unreachable",
    "check_definition",
]
