"""The rounds of federated training: a function for each state with its grants, and the state machine.

Most of this file is the table `STATES`. For each state it lists the objects and rows that its function may touch, and
its memory and time limit. The key patterns are explained in `edgetrain.aws.key_patterns`. If a step of
`edgetrain.server.rounds` begins to read or write something new, it needs a grant here.

The construct `Rounds` creates the functions from that table, and passes them to `training_workflow`, which defines
their order. Both `stacks/federated.py` and the public construct `FederatedTraining` use it.

A `StateSpec` is one entry of the table. `runs_models` adds the layers for inference and images, and `counts_privacy`
that for privacy accounting. `writes_model_files` makes /tmp as large as the memory, and `reads_quota` allows reading
the account's quota of concurrent executions.

Its `Access` has `Objects` for each bucket (`data`, `runs`, `models`), and `Rows` for the state table. In `Objects`, the
fields that end in `_versions` apply to particular S3 versions, and `writes_parts` allows multipart uploads. What a
function writes once it must also be able to read, because a repeated step reads the result of its first attempt.
"""

from dataclasses import replace
from pathlib import Path
from typing import Final

from aws_cdk import aws_kms as kms
from constructs import Construct

from edgetrain import __version__, keys, limits
from edgetrain.aws import row_keys
from edgetrain.aws.function_memory import FunctionMemory
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.key_patterns import (
    BASE_VERSIONS,
    BATCHES,
    BUDGET_COPIES,
    BUDGET_EVIDENCE,
    CHECK_INS,
    CLIENT_ROWS,
    CLOSED,
    COHORT,
    COMPARISONS,
    COUNTED,
    DATA_INDEX,
    DATA_POINTER,
    DELETED_VERSIONS,
    DELETIONS,
    DETECTORS,
    EVALUATED,
    EVALUATIONS,
    FROZEN_MODELS,
    GLOBALS,
    INITIAL,
    LAPSES,
    MANIFESTS,
    MODELS,
    OPEN_ROUNDS,
    PARTIALS,
    PRIVACY,
    PROGRAMS,
    QUALITY,
    REPORTED,
    REPORTS,
    RUN,
    RUN_REFERENCES,
    SEALED,
    SEALS,
    SERVED,
    SITE_WORK,
    STATE,
    STATISTICS,
    STRATEGIES,
    TALLIES,
    TEST_DATA,
    TICKETS,
    TRAINING_COUNTS,
    UPDATE_PARTS,
    UPDATES,
    VALIDATION_DATA,
    VERSION_ROWS,
    VERSION_SPECS,
    YARDSTICKS,
)
from edgetrain.aws.shared_grants import READS_TASK_DEVICES
from edgetrain.deployment.constructs.client_role import CLIENT, ClientRole
from edgetrain.deployment.constructs.client_role import RUN as RUN_OF_SESSION
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import to_folder_name
from edgetrain.deployment.constructs.masked_rounds import MaskedRounds
from edgetrain.deployment.constructs.migration import Migration
from edgetrain.deployment.constructs.network import Network
from edgetrain.deployment.constructs.noise_role import NoiseRole
from edgetrain.deployment.constructs.state_functions import StateSpec, create_state_functions
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.constructs.training_workflow import StateFunctions, TrainingWorkflow
from edgetrain.deployment.constructs.update_expiry import UpdateExpiry
from edgetrain.deployment.naming import FORMAT_OUTPUTS, RELEASE_OUTPUT
from edgetrain.deployment.packaging.layers import LayerArchives
from edgetrain.deployment.targets import Target
from edgetrain.migrations.deployment.catalogue import FORMAT
from edgetrain.server.api.routes.base import RECORDS_CHANGES

#: Lambda's CPU share is proportional to the memory. This much gives one whole vCPU.
ONE_VCPU_MB: Final = limits.LAMBDA_VCPU_MB
DEFAULT_MEMORY: Final = FunctionMemory()

#: One client's examples and stored state. IAM fills in the client and the run from a session's tags (client_role.py).
OWN_EXAMPLES: Final = f"datasets/*/clients/{CLIENT}.safetensors"
OWN_STATE: Final = keys.client_states(CLIENT, RUN_OF_SESSION) + "*"
# `Rows` grants actions on the state table's rows with the given partition keys. The partition "RUNS" has a row for each
# run, and "PRIVACY" the privacy budgets. The imported `PRIVACY` is something else: the pattern of a round's
# `privacy.json`.
RUN_ROWS: Final = Rows(actions=("GetItem", "PutItem"), partitions=("RUNS",))
BUDGETS: Final = "PRIVACY"
READS_BUDGETS: Final = Rows(actions=("GetItem",), partitions=(BUDGETS,))
READS_SITES: Final = Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_SITES,))
READS_ROLLOUTS: Final = Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_ROLLOUTS,))
#: To record an evaluation, and to flag a worse result if devices or the endpoint run the evaluated version.
SIGNALS_EVALUATIONS: Final = (
    Rows(actions=("Query", "PutItem"), partitions=(EVALUATIONS,)),
    Rows(actions=("GetItem", "PutItem", "DeleteItem"), partitions=(row_keys.DYNAMO_ATTENTION,)),
    READS_ROLLOUTS,
)
#: The sample of the clients that poll the API, from which the size of the fleet is estimated.
READS_POLLERS: Final = Rows(actions=("Query",), partitions=(row_keys.DYNAMO_POLLERS,))
#: The work that sites have been given.
READS_SITE_WORK: Final = Rows(actions=("BatchGetItem",), partitions=(SITE_WORK,))
#: To record which devices were absent from a round, and to look up their names.
MARKS_ABSENCES: Final = (
    Rows(actions=("Query", "GetItem", "PutItem"), partitions=(CHECK_INS,)),
    Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_DEVICES,)),
)
#: To close a round that is open for devices and browsers, so that they get no more tickets.
CLOSES_ROUNDS: Final = Rows(actions=("GetItem", "UpdateItem"), partitions=(OPEN_ROUNDS,))


#: What EvaluateModel stores for PublishModel.
EVALUATION_RESULTS: Final = (STATISTICS, QUALITY, RUN_REFERENCES)

STATES: Final[dict[str, StateSpec]] = {
    "StartRun": StateSpec(
        reads_quota=True,
        access=Access(
            data=Objects(reads=(DATA_POINTER, DATA_INDEX)),
            models=Objects(
                reads=(PROGRAMS, STRATEGIES, *BASE_VERSIONS, DELETED_VERSIONS, SERVED, BUDGET_COPIES), writes=(LAPSES,)
            ),
            runs=Objects(
                reads=(RUN, INITIAL, EVALUATED, REPORTED),
                writes=(RUN, INITIAL),
                writes_parts=(INITIAL,),
                lists=(DELETIONS,),
            ),
            state_table=(
                RUN_ROWS,
                # It numbers the run in the index of runs.
                Rows(actions=("GetItem", "PutItem", "Query"), partitions=(row_keys.DYNAMO_RUN_INDEX,)),
                Rows(actions=("GetItem",), partitions=(BUDGETS, row_keys.DYNAMO_ROLLOUTS)),
                READS_SITES,
                *READS_TASK_DEVICES,
                READS_POLLERS,
            ),
        ),
        # It copies the initial weights, and compares the frozen layers of a base version with those of the task.
        runs_models=True,
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
    ),
    "ReservePrivacy": StateSpec(
        access=Access(
            data=Objects(reads=(DATA_INDEX,)),
            models=Objects(reads=(BUDGET_EVIDENCE,), writes=(BUDGET_COPIES,)),
            runs=Objects(reads=(RUN, CLOSED, PRIVACY), writes=(PRIVACY,)),
            state_table=(
                Rows(actions=("GetItem", "PutItem"), partitions=(BUDGETS,)),
                Rows(actions=("GetItem",), partitions=("RUNS",)),
                Rows(actions=("Query",), partitions=(CHECK_INS,)),
            ),
        ),
        # SciPy needs two seconds of a whole processor to load.
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=300,
        counts_privacy=True,
    ),
    "SelectClients": StateSpec(
        access=Access(
            data=Objects(reads=(DATA_INDEX,)),
            runs=Objects(reads=(RUN, CLOSED, COUNTED, PRIVACY, COHORT, BATCHES), writes=(COHORT, BATCHES)),
            state_table=(READS_BUDGETS, READS_POLLERS),
        ),
    ),
    "InviteDevices": StateSpec(
        access=Access(
            models=Objects(reads=(PROGRAMS, STRATEGIES)),
            runs=Objects(reads=(RUN, COHORT, GLOBALS, SEALED, CLOSED, COUNTED, EVALUATED, REPORTED)),
            state_table=(
                Rows(actions=("GetItem",), partitions=(SEALS, "RUNS")),
                Rows(actions=("Query",), partitions=(row_keys.DYNAMO_POLLERS, TICKETS, CHECK_INS)),
                Rows(actions=("GetItem", "PutItem", "UpdateItem"), partitions=(OPEN_ROUNDS,)),
                Rows(actions=("GetItem", "PutItem"), partitions=(SITE_WORK,)),
                Rows(actions=("BatchGetItem",), partitions=(row_keys.DYNAMO_SITES, SITE_WORK, CHECK_INS)),
            ),
        ),
    ),
    # Its own role has no grants. For each client, it assumes a role with the access in `CLIENT_ROLES`.
    "TrainClient": StateSpec(
        access=Access(),
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
        runs_models=True,
    ),
    "SealRound": StateSpec(
        access=Access(
            runs=Objects(
                reads=(RUN, COHORT, SEALED),
                reads_versions=(UPDATES,),
                writes=(SEALED,),
                lists_versions=(UPDATE_PARTS,),
                deletes_versions=(UPDATE_PARTS,),
            ),
            state_table=(
                Rows(actions=("PutItem",), partitions=(SEALS, CLIENT_ROWS)),
                Rows(actions=("BatchGetItem",), partitions=(CLIENT_ROWS,)),
                Rows(actions=("Query",), partitions=(TICKETS,)),
                CLOSES_ROUNDS,
                *MARKS_ABSENCES,
                READS_SITE_WORK,
            ),
        ),
        timeout_seconds=300,
    ),
    "AggregateTile": StateSpec(
        access=Access(
            runs=Objects(
                reads=(RUN, COHORT, SEALED, PARTIALS),
                reads_versions=(UPDATES,),
                writes=(PARTIALS,),
                writes_parts=(PARTIALS,),
            ),
            models=Objects(reads=(PROGRAMS, STRATEGIES)),
            state_table=(Rows(actions=("PutItem",), partitions=(CLIENT_ROWS,)),),
        ),
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
    ),
    "CloseRound": StateSpec(
        access=Access(
            runs=Objects(
                reads=(RUN, COHORT, SEALED, PARTIALS, GLOBALS, STATE, CLOSED, COUNTED, TRAINING_COUNTS),
                reads_versions=(PARTIALS, GLOBALS, STATE),
                writes=(GLOBALS, STATE, CLOSED, COUNTED, TRAINING_COUNTS),
                writes_parts=(GLOBALS, STATE),
            ),
            models=Objects(reads=(PROGRAMS, STRATEGIES)),
            state_table=(Rows(actions=("GetItem", "PutItem"), partitions=(CHECK_INS,)), RECORDS_CHANGES),
        ),
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
    ),
    "EvaluateModel": StateSpec(
        access=Access(
            data=Objects(reads=(DATA_INDEX, TEST_DATA, VALIDATION_DATA)),
            # A detector may keep the threshold of the version from which its run has started. A run without rounds
            # measures a version's own `model.tflite` (`FROZEN_MODELS`) if the task has changed since that was trained.
            models=Objects(reads=(PROGRAMS, STRATEGIES, MANIFESTS, DETECTORS, VERSION_SPECS, FROZEN_MODELS, SERVED)),
            runs=Objects(
                reads=(
                    *(RUN, GLOBALS, SEALED, TALLIES, CLOSED, COUNTED, TRAINING_COUNTS),
                    *(EVALUATED, REPORTED, *EVALUATION_RESULTS),
                ),
                writes=(EVALUATED, REPORTED, *EVALUATION_RESULTS),
            ),
            state_table=(
                RUN_ROWS,
                READS_SITE_WORK,
                READS_POLLERS,
                Rows(actions=("Query",), partitions=(TICKETS,)),
                CLOSES_ROUNDS,
                *MARKS_ABSENCES,
                *SIGNALS_EVALUATIONS,
            ),
        ),
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
        runs_models=True,
        writes_model_files=True,
    ),
    "PublishModel": StateSpec(
        access=Access(
            models=Objects(reads=(PROGRAMS, MODELS), writes=(MODELS,), writes_parts=(MODELS,)),
            runs=Objects(reads=(RUN, GLOBALS, EVALUATED, REPORTED, *EVALUATION_RESULTS)),
            state_table=(
                RUN_ROWS,
                READS_BUDGETS,
                READS_ROLLOUTS,
                Rows(actions=("PutItem", "Query"), partitions=(VERSION_ROWS,)),
            ),
        ),
        # The weights are in memory several times: as they were read, in LiteRT's order, and in the frozen model.
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
        runs_models=True,
    ),
    "PromoteResult": StateSpec(
        access=Access(
            data=Objects(reads=(DATA_INDEX, TEST_DATA)),
            models=Objects(reads=(MODELS,), writes=(SERVED, COMPARISONS, YARDSTICKS)),
            runs=Objects(reads=(RUN, EVALUATED, REPORTED)),
            state_table=(RUN_ROWS, READS_ROLLOUTS),
        ),
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
        runs_models=True,
        writes_model_files=True,
    ),
    "FailRun": StateSpec(access=Access(state_table=(RUN_ROWS,))),
    "WriteReport": StateSpec(
        access=Access(
            data=Objects(reads=(DATA_INDEX,)),
            models=Objects(reads=(PROGRAMS,)),
            runs=Objects(reads=(RUN, COHORT, SEALED, CLOSED, EVALUATED, REPORTED, QUALITY, REPORTS), writes=(REPORTS,)),
            state_table=(
                Rows(actions=("GetItem",), partitions=("RUNS",)),
                Rows(actions=("BatchGetItem",), partitions=(CLIENT_ROWS,)),
                Rows(actions=("Query",), partitions=(TICKETS,)),
            ),
        ),
        memory_mb=ONE_VCPU_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
    ),
}

#: States other than TrainClient whose functions have the whole model in memory.
STATES_HOLDING_MODELS: Final = ("StartRun", "EvaluateModel", "PublishModel", "PromoteResult")

#: States whose functions need the secret of a private run (edgetrain/deployment/constructs/noise_role.py).
STATES_READING_SEEDS: Final = ("ReservePrivacy", "CloseRound")

#: State -> the name of the role that its function assumes for a client, and the rights of a session for that client.
CLIENT_ROLES: Final[dict[str, tuple[str, Access]]] = {
    "TrainClient": (
        "ClientData",
        Access(
            data=Objects(
                reads=(OWN_EXAMPLES, OWN_STATE),
                writes=(OWN_STATE,),
                lists_versions=(OWN_STATE,),
                deletes_versions=(OWN_STATE,),
            ),
            models=Objects(reads=(PROGRAMS, STRATEGIES)),
            runs=Objects(
                reads=(
                    f"runs/{RUN_OF_SESSION}/run.json",
                    f"runs/{RUN_OF_SESSION}/rounds/*/cohort.json",
                    f"runs/{RUN_OF_SESSION}/globals/*.safetensors",
                    f"runs/{RUN_OF_SESSION}/rounds/*/updates/{CLIENT}.safetensors",
                ),
                writes=(f"runs/{RUN_OF_SESSION}/rounds/*/updates/{CLIENT}.safetensors",),
            ),
            state_table=(Rows(actions=("GetItem", "PutItem"), partitions=(f"RUN#{RUN_OF_SESSION}#CLIENT#{CLIENT}",)),),
        ),
    ),
    "EvaluateModel": (
        "EvaluationData",
        # Besides a client's own test set, it needs the training examples: a run's last detector is also measured on
        # some training images, and clients that a run has held out for testing on their examples.
        Access(data=Objects(reads=(f"datasets/*/client-tests/{CLIENT}.safetensors", OWN_EXAMPLES, OWN_STATE))),
    ),
}


def _build_state_specs(memory: FunctionMemory) -> dict[str, StateSpec]:
    """Return `STATES` with the deployment's memory sizes.

    Two functions also get the sizes as environment variables: StartRun to refuse a model that does not fit, and
    SealRound to record them.
    """
    sizes = {"TrainClient": memory.client_mb, **dict.fromkeys(STATES_HOLDING_MODELS, memory.server_mb)}
    states = {state: replace(spec, memory_mb=sizes.get(state, spec.memory_mb)) for state, spec in STATES.items()}
    variables = {"CLIENT_MEMORY_MB": str(memory.client_mb), "SERVER_MEMORY_MB": str(memory.server_mb)}
    return states | {state: replace(states[state], environment=variables) for state in ("StartRun", "SealRound")}


class Rounds(Construct):
    """Functions, layers and the state machine `FederatedTraining`."""

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        storage: Storage,
        target: Target,
        archives: LayerArchives,
        mask_keeper: str | None = None,
        lambdas: Path,
        network: Network | None = None,
        memory: FunctionMemory = DEFAULT_MEMORY,
        keep_updates_days: int | None = None,
        publisher: kms.IKey | None = None,
    ) -> None:
        """Create the resources.

        Args:
            scope: The parent construct.
            construct_id: The id in this scope.
            storage: The buckets and the state table.
            target: The functions' Python runtime and processor architecture.
            archives: The zip files of the layers.
            mask_keeper: The ARN of the mask keeper's function, which secure aggregation needs.
            lambdas: The folder that contains the groups of handlers.
            network: The VPC of the functions, if any.
            memory: The memory of the function that trains clients, and of `STATES_HOLDING_MODELS`.
            keep_updates_days: Delete the updates that clients have sent without noise after this many days. None keeps
                them.
            publisher: The key that signs versions for devices, if the deployment has one and its functions may sign.
        """
        super().__init__(scope, construct_id)
        # "runtime" is the optional layer for the functions that run models. The constructs below whose objects are not
        # kept add their resources and grants to this one when they are created.
        layers = Layers(self, "Layers", target=target, archives=archives, extra="runtime")
        self.functions = create_state_functions(
            self,
            _build_state_specs(memory),
            target=target,
            layers=layers,
            storage=storage,
            lambdas=lambdas,
            network=network,
        )
        for state, (name, access) in CLIENT_ROLES.items():
            ClientRole(self, name, function=self.functions[state], access=access, storage=storage)
        noise = NoiseRole(
            self, "Noise", functions=[self.functions[state] for state in STATES_READING_SEEDS], storage=storage
        )
        if mask_keeper is not None:
            MaskedRounds(self, "Masks", keeper=mask_keeper, functions=self.functions, layers=layers, storage=storage)
        if keep_updates_days is not None:
            UpdateExpiry(
                self,
                "Expiry",
                days=keep_updates_days,
                storage=storage,
                target=target,
                layers=layers,
                lambdas=lambdas,
                network=network,
            )
        # `StateFunctions` has a field for each state, named like the handler's folder: `TrainClient` -> `train_client`.
        functions = StateFunctions(**{to_folder_name(state): function for state, function in self.functions.items()})
        workflow = TrainingWorkflow(self, "Training", functions=functions, storage=storage)
        self.state_machine = workflow.state_machine
        self.migration = Migration(
            self,
            "Migration",
            storage=storage,
            publisher=publisher,
            target=target,
            layers=layers,
            lambdas=lambdas,
            network=network,
        )
        self.migration.run_after(self, self.functions.values(), self.state_machine, self.migration.policy)
        self.noise_role = noise.role
        self._architecture = target.architecture
        self._keeper = mask_keeper
        self._memory = memory

    def outputs(self) -> dict[str, str]:
        """Return the stack outputs by which commands find the state machine and learn how it was deployed."""
        return {
            "StateMachineArn": self.state_machine.state_machine_arn,
            "NoiseRoleArn": self.noise_role.role_arn,
            "Architecture": self._architecture,
            "ClientMemorySize": str(self._memory.client_mb),
            "ServerMemorySize": str(self._memory.server_mb),
            RELEASE_OUTPUT: __version__,
            FORMAT_OUTPUTS["rounds"]: str(FORMAT),
            **({} if self._keeper is None else {"MaskKeeper": self._keeper}),
        }
