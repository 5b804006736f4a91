"""The stack of central training: the resources for SageMaker's jobs, and for the resulting models.

`STATES` lists the grants, the memory and the time limit of each state's function. Their order is defined in
`stacks/constructs/central_workflow.py`, and their logic is in `edgetrain.server.central`.

A central training starts a SageMaker job, scores its model against the live version, registers it as a version, and
then promotes or rejects it. `application.py` creates the stack. It owns no data and can be deleted at any time.

In an `Access`, `data`, `runs` and `models` are the grants on DataBucket, RunsBucket and ModelsBucket, and `state_table`
those on partitions of the table. The imported names in capitals are patterns of S3 keys. `TRAINING`, `SCORED`,
`PROMOTION` and `OUTCOME` are the records that a training writes when it starts, has scored its model, tries to promote
it, and ends. A *pointer* names a task's current data set or program, and `SERVED` its live version. A function that
writes an object once must also be allowed to read it, because a repeated write reads what is there.
"""

import json
from dataclasses import replace
from pathlib import Path
from typing import Final

from aws_cdk import CfnOutput, Stack
from aws_cdk import aws_iam as iam
from aws_cdk import aws_stepfunctions as sfn
from constructs import Construct

from edgetrain import limits
from edgetrain.aws import row_keys
from edgetrain.aws.grants import Access, Objects, Rows
from edgetrain.aws.key_patterns import (
    ANNOTATIONS,
    CHECKPOINTS,
    DATA_INDEX,
    DATA_POINTER,
    DATA_SETS,
    DELETED_VERSIONS,
    EVALUATED,
    FEEDBACK,
    IMAGE_LISTS,
    IMAGES,
    JOB_MODELS,
    JOBS,
    MANIFESTS,
    MODELS,
    OUTCOME,
    PROGRAM_POINTERS,
    PROGRAM_SPECS,
    PROMOTION,
    REPORTED,
    RUN,
    SCORED,
    SERVED,
    TASK_ARCHIVES,
    TEST_DATA,
    TRAINING,
    TRAINING_REPORT,
    VALIDATION_DATA,
    VERSION_PROGRAMS,
    VERSION_ROWS,
    VERSION_SPECS,
    VERSION_WEIGHTS,
)
from edgetrain.deployment.constructs.container_image import ContainerImage
from edgetrain.deployment.constructs.encryption_key import allow_output_encryption
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import PART, to_folder_name
from edgetrain.deployment.constructs.migration import Migration
from edgetrain.deployment.constructs.outputs import add_outputs
from edgetrain.deployment.constructs.rounds import READS_BUDGETS
from edgetrain.deployment.constructs.sagemaker_role import JOBS_LOG_GROUP, SageMakerRole
from edgetrain.deployment.constructs.state_functions import StateSpec, create_state_functions
from edgetrain.deployment.constructs.storage import Storage
from edgetrain.deployment.naming import DEPLOYMENT_TAG, FORMAT_OUTPUTS
from edgetrain.deployment.packaging.layers import LayerArchives
from edgetrain.deployment.targets import Target
from edgetrain.migrations.deployment.catalogue import FORMAT
from stacks.central_settings import CentralSettings
from stacks.constructs.central_workflow import CentralFunctions, CentralWorkflow
from stacks.constructs.notebook_instance import NotebookInstance
from stacks.constructs.schedules import create_central_schedules
from stacks.inference import InferenceStack, look_up_endpoints
from stacks.packaging.serving import ServingArtifacts
from stacks.project import LAMBDAS

#: The stage of the Dockerfile that builds the jobs' image. It is unrelated to the argument `target`.
TARGET: Final = "train"
#: The Dockerfile's argument for instances with GPUs: requirements/train-gpu.lock.
GPU_LOCK: Final = "train-gpu"
#: The most memory that a new account allows. A job's whole archive and its files are in memory and on disk at once.
LARGE_MB: Final = limits.LAMBDA_NEW_ACCOUNT_MEMORY_MB

#: The examples on which a trained model is measured.
EVALUATION_SETS: Final = (TEST_DATA, VALIDATION_DATA)
#: What a job needs to start from a published version, and what says which test examples that knows.
BASE_FILES: Final = (VERSION_WEIGHTS, VERSION_SPECS, VERSION_PROGRAMS, MANIFESTS)

STATES: Final[dict[str, StateSpec]] = {
    "StartTraining": StateSpec(
        access=Access(
            # Accepted feedback is added to the data: its images, and a new COCO file and index.
            data=Objects(
                reads=(DATA_POINTER, DATA_INDEX, ANNOTATIONS, IMAGE_LISTS, IMAGES, FEEDBACK),
                writes=(DATA_POINTER, DATA_INDEX, ANNOTATIONS, IMAGE_LISTS, IMAGES),
            ),
            models=Objects(
                reads=(*BASE_FILES, DELETED_VERSIONS, PROGRAM_POINTERS, PROGRAM_SPECS, TASK_ARCHIVES, SERVED)
            ),
            runs=Objects(reads=(TRAINING,), writes=(TRAINING,)),
            state_table=(
                Rows(actions=("GetItem",), partitions=(row_keys.DYNAMO_PRIVACY, row_keys.DYNAMO_ROLLOUTS)),
                Rows(actions=("Query",), partitions=(row_keys.dynamo_feedback("*"),)),
            ),
        ),
        memory_mb=LARGE_MB,
        timeout_seconds=300,
        # It needs the layer for images, to recognise feedback on test images.
        runs_models=True,
    ),
    "ScoreModel": StateSpec(
        access=Access(
            data=Objects(reads=(DATA_INDEX, *EVALUATION_SETS)),
            models=Objects(reads=(JOB_MODELS, MODELS)),
            # The records of a run show from how many clients and examples a federated live version has learned.
            runs=Objects(reads=(TRAINING, SCORED, RUN, EVALUATED, REPORTED), writes=(SCORED,)),
        ),
        memory_mb=LARGE_MB,
        timeout_seconds=limits.LAMBDA_TIMEOUT_SECONDS,
        # These two add the Lambda layers for inference, and make /tmp as large as the memory.
        runs_models=True,
        writes_model_files=True,
    ),
    "RegisterModel": StateSpec(
        access=Access(
            data=Objects(reads=(DATA_INDEX,)),
            models=Objects(reads=(JOB_MODELS, MODELS), writes=(MODELS,)),
            runs=Objects(reads=(TRAINING, SCORED)),
            state_table=(READS_BUDGETS, Rows(actions=("PutItem", "Query"), partitions=(VERSION_ROWS,))),
        ),
        memory_mb=LARGE_MB,
        timeout_seconds=300,
        writes_model_files=True,
    ),
    "PromoteModel": StateSpec(
        access=Access(
            models=Objects(reads=(MODELS,), writes=(SERVED,)),
            runs=Objects(reads=(PROMOTION, OUTCOME), writes=(PROMOTION, OUTCOME)),
        ),
        timeout_seconds=limits.PROMOTION_SECONDS,
    ),
    "RejectModel": StateSpec(access=Access(runs=Objects(reads=(PROMOTION, OUTCOME), writes=(OUTCOME,)))),
    "FailTraining": StateSpec(access=Access(runs=Objects(reads=(TRAINING, OUTCOME), writes=(OUTCOME,)))),
    "WriteTrainingReport": StateSpec(
        access=Access(
            # Some validation or test images are read by ranges.
            data=Objects(reads=(DATA_INDEX, *EVALUATION_SETS)),
            models=Objects(reads=(MANIFESTS, VERSION_SPECS)),
            runs=Objects(reads=(TRAINING, SCORED, OUTCOME, TRAINING_REPORT), writes=(TRAINING_REPORT,)),
            describes_jobs=True,
        )
    ),
}


class CentralStack(Stack):
    """The trainer's image, the jobs' role, the functions, and the state machine `CentralTraining`.

    The output `CentralTrainingArn` names the state machine.
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        storage: Storage,
        settings: CentralSettings,
        endpoints: InferenceStack | None,
        federated: sfn.StateMachine,
        migration: Migration,
        deployment: str,
        target: Target,
        archives: LayerArchives,
        artifacts: ServingArtifacts,
        lambdas: Path = LAMBDAS,
    ) -> None:
        """Create the stack.

        Args:
            scope: The CDK application.
            construct_id: The stack's name.
            storage: The buckets, the state table, and their KMS key if there is one.
            settings: The settings of central training, from the CDK context.
            endpoints: The stack with the endpoints, or None in a deployment without serving.
            federated: The state machine `FederatedTraining`, which only the optional notebook instance needs.
            migration: The function that migrates the stored data.
            deployment: The value of the tag for costs, which training jobs get, too.
            target: The Python runtime and the processor architecture of the functions.
            archives: The zip files of the functions' layers.
            artifacts: The folders from which container images are built.
            lambdas: The folder with the functions' handlers.
        """
        super().__init__(scope, construct_id, description="Edgetrain: central training")
        self.node.set_context(PART, "central")
        if settings.image_uri is None:
            lock = {"LOCK": GPU_LOCK} if settings.trains_on_gpus else {}
            image = ContainerImage.build(self, artifacts.training_image, TARGET, lock)
        else:
            image = ContainerImage.from_uri(self, settings.image_uri)
        job_role = self._create_job_role(storage, image)
        layers = Layers(self, "Layers", target=target, archives=archives, extra="runtime")
        # `inference` has the endpoints' names and ARNs. It has none if `endpoints` is None.
        inference = look_up_endpoints(self, endpoints)
        environments = {
            "StartTraining": {
                "TRAINING_IMAGE": image.uri,
                "TRAINING_ROLE_ARN": job_role.role_arn,
                "TRAINING_INSTANCE_TYPE": settings.instance_type,
                "TRAINING_TAGS": json.dumps({DEPLOYMENT_TAG: deployment}),
                "TRAINING_GPUS": "yes" if settings.trains_on_gpus else "no",
                **({} if storage.key is None else {"TRAINING_KEY_ARN": storage.key.key_arn}),
            },
            "PromoteModel": inference.make_environment(self),
        }
        # These values exist only in the stack, so they are added to `STATES` here. Only `PromoteModel` may use
        # endpoints.
        states = {
            state: replace(
                spec,
                access=replace(spec.access, endpoints=inference.arns) if state == "PromoteModel" else spec.access,
                environment=environments.get(state, {}),
            )
            for state, spec in STATES.items()
        }
        self.functions = create_state_functions(
            self, states, target=target, layers=layers, storage=storage, lambdas=lambdas
        )
        # The fields of `CentralFunctions` are the states' names in snake case, as are their folders.
        functions = CentralFunctions(**{to_folder_name(state): function for state, function in self.functions.items()})
        workflow = CentralWorkflow(self, "Training", functions=functions, job_role=job_role, storage=storage)
        self.state_machine = workflow.state_machine
        self.functions["RunSchedules"] = create_central_schedules(
            self, workflow.state_machine, settings, storage=storage, target=target, layers=layers, lambdas=lambdas
        )
        migration.run_after(self, self.functions.values(), workflow.state_machine)
        add_outputs(self, {FORMAT_OUTPUTS["central"]: str(FORMAT)})
        arn = workflow.state_machine.state_machine_arn
        # Commands find an output by its exact name, so the logical id that the CDK would generate is overridden.
        CfnOutput(self, "CentralTrainingOutput", value=arn).override_logical_id("CentralTrainingArn")
        if settings.notebook_instance_type is not None:
            notebook = NotebookInstance(
                self,
                "Notebook",
                instance_type=settings.notebook_instance_type,
                storage=storage,
                machines=(workflow.state_machine, federated),
            )
            CfnOutput(self, "NotebookOutput", value=notebook.name).override_logical_id("NotebookInstanceName")

    def _create_job_role(self, storage: Storage, image: ContainerImage) -> iam.Role:
        """Create the jobs' role.

        It may read data sets, base versions and tasks' files, write below jobs/, and delete checkpoints.
        """
        access = Access(
            data=Objects(reads=(DATA_SETS,)),
            models=Objects(
                reads=(JOBS, *BASE_FILES, TASK_ARCHIVES), writes=(JOBS,), writes_parts=(JOBS,), deletes=(CHECKPOINTS,)
            ),
        )
        return SageMakerRole(
            self,
            "Job",
            access=access,
            storage=storage,
            repository_arn=image.repository_arn,
            log_groups=f"{JOBS_LOG_GROUP}*",
            namespace=JOBS_LOG_GROUP,
            more=() if storage.key is None else [allow_output_encryption(storage.key)],
        ).role
