"""Create the services of RunSchedules from its environment.

RunSchedules retrains, compares and promotes models on a schedule. It is deployed twice: in the stack Central for
central trainings, and in the stack Edge for federated runs and roll-outs. Only the first has the variable
`TRAINING_INSTANCE_TYPE`.
"""

from edgetrain.deployment.handlers.stores import Stores
from edgetrain.server.operations.schedules.services import CentralServices, EdgeServices, Services
from edgetrain.server.state.central.jobs import SageMakerJobs
from edgetrain.storage.executions import StepFunctionsExecutions


def connect_services(stores: Stores) -> Services:
    """Return the services of the function's stack; if a name is missing, the cold start fails."""
    if (instance_type := stores.environment.get("TRAINING_INSTANCE_TYPE")) is not None:
        return CentralServices(stores, SageMakerJobs(stores.client("sagemaker")), instance_type)
    # Imported here, because only the function in the stack Edge has the layer with `cryptography`.
    from edgetrain.deployment.handlers.publisher_entry import rollouts

    machine = stores.variable("PROMOTION_ARN")
    signer = rollouts(stores)
    promotions = StepFunctionsExecutions(stores.client("stepfunctions"), machine)
    return EdgeServices(stores, promotions, None if signer is None else signer.roll_out)
