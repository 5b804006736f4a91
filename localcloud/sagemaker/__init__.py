"""SageMaker endpoints and training jobs: moto stores their configuration,
and programs of container images run as processes.
"""

from localcloud.sagemaker.api import SageMakerApi
from localcloud.sagemaker.endpoints import Endpoints
from localcloud.sagemaker.storage import RoleStorage
from localcloud.sagemaker.training import Surroundings, TrainingApi, TrainingJobs

__all__ = ["Endpoints", "RoleStorage", "SageMakerApi", "Surroundings", "TrainingApi", "TrainingJobs"]
