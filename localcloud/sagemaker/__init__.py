"""SageMaker's endpoints and training jobs, without Docker.

moto stores their configuration. No image is built: the program that the image's Dockerfile names runs as a process on
this machine.
"""

from localcloud.sagemaker.api import SageMakerApi
from localcloud.sagemaker.endpoints import Endpoints
from localcloud.sagemaker.storage import RoleStorage
from localcloud.sagemaker.training import Surroundings, TrainingApi, TrainingJobs

__all__ = ["Endpoints", "RoleStorage", "SageMakerApi", "Surroundings", "TrainingApi", "TrainingJobs"]
