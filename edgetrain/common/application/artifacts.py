"""The sources of each artifact that is built from our files, as patterns for `edgetrain.common.application.sources`.

An *artifact* is something that is built and cached: a training program, the functions' code layer, a container image,
or the CDK's cloud assembly. A pattern is a file, a folder with everything below it, or a glob, relative to the root of
the repository. A module that an artifact imports has to be covered, except for the packages' `__init__.py`.

Name whole packages here. Their data files and new modules are then included without a change.
"""

from typing import Final

DOCKERFILE: Final = "training_jobs/Dockerfile"


def _packages(*names: str) -> tuple[str, ...]:
    return tuple(f"edgetrain/{name}" for name in names)


#: Running a model needs these, so every artifact has them.
_CORE: Final = (
    "edgetrain/*.py",
    *_packages("contracts", "common", "aws", "inputs", "federated", "models"),
    *_packages("migrations/*.py", "migrations/protocol", "migrations/records", "migrations/task_files"),
)
#: The code that builds a training program. A change to it invalidates the cached programs.
PROGRAM: Final = (*_CORE, *_packages("tasks"))
#: A site in Lambda enrols and calls the API as a device does, with these modules. No function needs the others.
_DEVICE_MODULES: Final = ("__init__", "api", "enrolling", "home", "http", "identity", "queue", "transfers")
#: The code layer of all Lambda functions. To read its data, a site needs `datasets` and the definition of a task,
#: but not its compiler.
FUNCTIONS: Final = (
    *_CORE,
    *_packages("storage", "tasks/*.py", "datasets", "server", "deployment/handlers"),
    *_packages("migrations/deployment", "migrations/folders"),
    *_packages("clients/*.py", "clients/shared", "clients/site"),
    *_packages(*(f"clients/device/{module}.py" for module in _DEVICE_MODULES)),
)
#: The build contexts of the Dockerfile's three targets.
SERVING_IMAGE: Final = (
    *_CORE,
    *_packages("storage", "server/state"),
    "training_jobs/*.py",
    "training_jobs/serve",
    DOCKERFILE,
    "requirements/serve.lock",
)
TRAINING_IMAGE: Final = (
    *PROGRAM,
    *_packages("datasets", "server/central/instances.py"),
    "training_jobs/*.py",
    DOCKERFILE,
    "requirements/train.lock",
    "requirements/train-gpu.lock",
    "LICENSE",
)
SITE_IMAGE: Final = (
    *FUNCTIONS,
    *_packages("clients/device"),
    "training_jobs/*.py",
    "training_jobs/site",
    DOCKERFILE,
    "requirements/site.lock",
)
#: What a notebook instance gets in addition to the CDK application, so that `make` installs there as in a clone.
NOTEBOOK_INSTANCE: Final = (
    "edgetrain",
    "localcloud",
    "requirements",
    "notebooks/*.ipynb",
    "notebooks/*.py",
    "notebooks/README.md",
    "Makefile",
    "README.md",
    "hatch_build.py",
    "pyproject.toml",
)
#: Everything that a synthesis reads. A change to it invalidates the cached cloud assemblies.
ASSEMBLY: Final = (
    "edgetrain",
    "stacks",
    "lambdas",
    "training_jobs",
    "requirements",
    "app.py",
    "cdk.json",
    "package.json",
    "package-lock.json",
    "LICENSE",
)
