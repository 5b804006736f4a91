"""Edgetrain: train one model on data that live at the edge, serverless on AWS or on this machine.

The names in `__all__`, and what they reach, are the Python API (docs/python.md). `edgetrain.cdk` has the constructs.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Final

from edgetrain.common.systems import refuse_other_systems
from edgetrain.common.usage_reports import disable_usage_reports

# A public name is listed three times: in these imports for type checkers, in `__all__`, and in `_MODULES` or
# `_SUBMODULES`, by which `__getattr__` imports it at run time.
if TYPE_CHECKING:
    from edgetrain import contracts, datasets, errors, inputs, tables
    from edgetrain.arguments.partitions import partition
    from edgetrain.contracts import ClientSettings, TensorSpec
    from edgetrain.contracts.learners import Linear, Regression, Trees
    from edgetrain.datasets.options import DataOptions
    from edgetrain.datasets.sources import ClientPart, ClientSource
    from edgetrain.models.runtime.trainers.flower import from_flower
    from edgetrain.predicting.predictions import Predictions
    from edgetrain.sdk.connecting import connect, down, up
    from edgetrain.sdk.deployment import Deployment
    from edgetrain.sdk.detection.public import LocalDetector, draw, generate_scene
    from edgetrain.sdk.device.confirming import confirm_device, forget_device_training
    from edgetrain.sdk.device.public import Device
    from edgetrain.sdk.models.coefficients import CoefficientTable, read_coefficients
    from edgetrain.sdk.models.converting import export
    from edgetrain.sdk.models.encoding import encode, encode_columns
    from edgetrain.sdk.models.evaluating import evaluate
    from edgetrain.sdk.models.predicting import predict
    from edgetrain.sdk.runs.public import Run, Training
    from edgetrain.sdk.runs.results import Result
    from edgetrain.sdk.simulation.simulate import simulate
    from edgetrain.sdk.sites.owner import Site, new_site, open_site
    from edgetrain.sdk.tasks.creating import new_task
    from edgetrain.sdk.tasks.updating import update_task
    from edgetrain.server.validation.run_options import RunOptions
    from edgetrain.tasks import backbones
    from edgetrain.tasks.base import Examples, Task
    from edgetrain.tasks.builtin.dinov2_photographs import Dinov2Detection
    from edgetrain.tasks.builtin.large_photographs import LargePhotographDetection
    from edgetrain.tasks.builtin.photographs import PhotographDetection
    from edgetrain.tasks.registry import get_task

#: The version is defined here only: a Lambda layer carries this file and no package metadata.
__version__: Final = "0.9.0.dev0"

__all__ = [
    "ClientPart",
    "ClientSettings",
    "ClientSource",
    "CoefficientTable",
    "DataOptions",
    "Deployment",
    "Device",
    "Dinov2Detection",
    "Examples",
    "LargePhotographDetection",
    "Linear",
    "LocalDetector",
    "PhotographDetection",
    "Predictions",
    "Regression",
    "Result",
    "Run",
    "RunOptions",
    "Site",
    "Task",
    "TensorSpec",
    "Training",
    "Trees",
    "backbones",
    "confirm_device",
    "connect",
    "contracts",
    "datasets",
    "down",
    "draw",
    "encode",
    "encode_columns",
    "errors",
    "evaluate",
    "export",
    "forget_device_training",
    "from_flower",
    "generate_scene",
    "get_task",
    "inputs",
    "new_site",
    "new_task",
    "open_site",
    "partition",
    "predict",
    "read_coefficients",
    "simulate",
    "tables",
    "up",
    "update_task",
]

#: Public name -> its module below `edgetrain`. Each is imported on first use, so that importing one part of the package
#: stays cheap.
_MODULES: Final = {
    "simulate": "sdk.simulation.simulate",
    "partition": "arguments.partitions",
    "predict": "sdk.models.predicting",
    "encode": "sdk.models.encoding",
    "encode_columns": "sdk.models.encoding",
    "evaluate": "sdk.models.evaluating",
    "export": "sdk.models.converting",
    "read_coefficients": "sdk.models.coefficients",
    "CoefficientTable": "sdk.models.coefficients",
    "Predictions": "predicting.predictions",
    "connect": "sdk.connecting",
    "up": "sdk.connecting",
    "down": "sdk.connecting",
    "Deployment": "sdk.deployment",
    "Run": "sdk.runs.public",
    "Training": "sdk.runs.public",
    "Device": "sdk.device.public",
    "Site": "sdk.sites.owner",
    "new_site": "sdk.sites.owner",
    "confirm_device": "sdk.device.confirming",
    "forget_device_training": "sdk.device.confirming",
    "open_site": "sdk.sites.owner",
    "Result": "sdk.runs.results",
    "DataOptions": "datasets.options",
    "RunOptions": "server.validation.run_options",
    "LocalDetector": "sdk.detection.public",
    "draw": "sdk.detection.public",
    "generate_scene": "sdk.detection.public",
    "Task": "tasks.base",
    "Examples": "tasks.base",
    "LargePhotographDetection": "tasks.builtin.large_photographs",
    "Dinov2Detection": "tasks.builtin.dinov2_photographs",
    "PhotographDetection": "tasks.builtin.photographs",
    "ClientSettings": "contracts",
    "TensorSpec": "contracts",
    "Linear": "contracts.learners",
    "Regression": "contracts.learners",
    "Trees": "contracts.learners",
    "ClientSource": "datasets.sources",
    "ClientPart": "datasets.sources",
    "new_task": "sdk.tasks.creating",
    "update_task": "sdk.tasks.updating",
    "get_task": "tasks.registry",
    "from_flower": "models.runtime.trainers.flower",
}
#: The same for the public names that are modules themselves.
_SUBMODULES: Final = {
    "backbones": "tasks.backbones",
    "contracts": "contracts",
    "datasets": "datasets",
    "errors": "errors",
    "inputs": "inputs",
    "tables": "tables",
}

# These run at every import of the package. They stop on an unsupported system, and
# switch off the usage reports of libraries, unless the user has set their variables.
refuse_other_systems()
disable_usage_reports()

if not TYPE_CHECKING:  # so that type checkers refuse other names

    def __getattr__(name: str) -> object:
        # Python calls this for a name that the module does not have (PEP 562).
        if name in _SUBMODULES:
            return import_module(f"edgetrain.{_SUBMODULES[name]}")
        if name in _MODULES:
            return getattr(import_module(f"edgetrain.{_MODULES[name]}"), name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return [*__all__, "__version__"]
