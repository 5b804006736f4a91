"""Keep imports from earlier releases working after modules and names have moved.

Users' programs, and the applications that `edgetrain app` has written for them, import such names. Importing
`edgetrain` installs a finder for them, which follows the tables below. An earlier name of a module gives the very same
module object as today's name, so there is only one copy of each class.
"""

import sys
from collections.abc import Mapping, Sequence
from functools import partial
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import find_spec
from types import CodeType, ModuleType
from typing import Final

#: Earlier name -> today's name. A package's row covers those of its modules that have no row of their own.
MOVED: Final = {
    "edgetrain.api": "edgetrain.server.api",
    "edgetrain.carrying": "edgetrain.models.warm_start",
    "edgetrain.cdk": "edgetrain.deployment.constructs",
    "edgetrain.central_steps": "edgetrain.server.central",
    "edgetrain.checks": "edgetrain.server.validation",
    "edgetrain.checks.sentences": "edgetrain.common.text.validation_errors",
    "edgetrain.cli.display.contributions": "edgetrain.clients.device.outcomes",
    "edgetrain.cli.drawing": "edgetrain.models.detection.drawing",
    "edgetrain.client.boxes": "edgetrain.sdk.detection.boxes",
    "edgetrain.client.connection": "edgetrain.sdk.cloud.connection",
    "edgetrain.client.federation": "edgetrain.sdk.cloud.federation",
    "edgetrain.client.following": "edgetrain.sdk.runs.following",
    "edgetrain.client.importing": "edgetrain.sdk.data.importing",
    "edgetrain.client.models": "edgetrain.sdk.models.sources",
    "edgetrain.client.runs": "edgetrain.sdk.runs.records",
    "edgetrain.client.schemas": "edgetrain.sdk.schemas",
    "edgetrain.client.trainings": "edgetrain.sdk.runs.trainings",
    "edgetrain.datasets.client_files": "edgetrain.datasets.arrays.client_files",
    "edgetrain.datasets.generated": "edgetrain.datasets.synthetic.writers",
    "edgetrain.datasets.image_sides": "edgetrain.datasets.holdout.image_sides",
    "edgetrain.datasets.known_sides": "edgetrain.datasets.holdout.known_sides",
    "edgetrain.datasets.neighbours": "edgetrain.datasets.holdout.neighbours",
    "edgetrain.datasets.new_clients": "edgetrain.datasets.holdout.new_clients",
    "edgetrain.datasets.overlap": "edgetrain.datasets.holdout.overlap",
    "edgetrain.datasets.pictures": "edgetrain.datasets.boxes.images",
    "edgetrain.datasets.scenes": "edgetrain.datasets.synthetic.scenes",
    "edgetrain.datasets.sides": "edgetrain.datasets.holdout.sides",
    "edgetrain.datasets.tabular": "edgetrain.datasets.tables",
    "edgetrain.datasets.tabular.source": "edgetrain.datasets.tables.rows",
    "edgetrain.datasets.train_test_split": "edgetrain.datasets.holdout.train_test_split",
    "edgetrain.datasets.whole_clients": "edgetrain.datasets.holdout.whole_clients",
    "edgetrain.deployment.copies": "edgetrain.common.application.copies",
    "edgetrain.deployment.files": "edgetrain.common.application.files",
    "edgetrain.deployment.node": "edgetrain.common.application.node",
    "edgetrain.deployment.npm": "edgetrain.common.application.npm",
    "edgetrain.deployment.places": "edgetrain.common.application.places",
    "edgetrain.deployment.sources": "edgetrain.common.application.sources",
    "edgetrain.detection": "edgetrain.models.detection",
    "edgetrain.detection.examples": "edgetrain.inputs.images.resizing",
    "edgetrain.detection.images": "edgetrain.inputs.images.decoding",
    "edgetrain.detection.photographs": "edgetrain.inputs.images.photographs",
    "edgetrain.detection.pictures": "edgetrain.inputs.images.decoding",
    "edgetrain.detection.structure": "edgetrain.inputs.images.structure",
    "edgetrain.detection.verdicts": "edgetrain.models.evaluation.detectors",
    "edgetrain.device": "edgetrain.clients.device",
    "edgetrain.fleet": "edgetrain.federated.fleet",
    "edgetrain.history": "edgetrain.server.history",
    "edgetrain.inputs.arrays.source": "edgetrain.datasets.arrays.source",
    "edgetrain.inputs.audio.augmenting": "edgetrain.datasets.audio.augmenting",
    "edgetrain.inputs.audio.propose": "edgetrain.datasets.audio.propose",
    "edgetrain.inputs.audio.source": "edgetrain.datasets.audio.source",
    "edgetrain.inputs.audio.survey": "edgetrain.datasets.audio.survey",
    "edgetrain.inputs.images.class_folders": "edgetrain.datasets.images.class_folders",
    "edgetrain.inputs.images.propose": "edgetrain.datasets.images.propose",
    "edgetrain.inputs.images.source": "edgetrain.datasets.images.source",
    "edgetrain.inputs.images.task_files": "edgetrain.datasets.images.task_files",
    "edgetrain.inputs.logs.labelled": "edgetrain.datasets.logs.labelled",
    "edgetrain.inputs.logs.propose": "edgetrain.datasets.logs.propose",
    "edgetrain.inputs.logs.source": "edgetrain.datasets.logs.source",
    "edgetrain.inputs.logs.survey": "edgetrain.datasets.logs.survey",
    "edgetrain.inputs.tables.propose": "edgetrain.datasets.tables.propose",
    "edgetrain.inputs.tables.source": "edgetrain.datasets.tables.source",
    "edgetrain.inputs.training": "edgetrain.datasets.kinds",
    "edgetrain.judging": "edgetrain.models.evaluation",
    "edgetrain.lambda_entry": "edgetrain.deployment.handlers",
    "edgetrain.local": "edgetrain.deployment",
    "edgetrain.operations": "edgetrain.server.operations",
    "edgetrain.owner": "edgetrain.clients.shared",
    "edgetrain.prediction": "edgetrain.models.inference",
    "edgetrain.prediction.bounds": "edgetrain.inputs.bounds",
    "edgetrain.prediction.encoders": "edgetrain.inputs.encoders",
    "edgetrain.prediction.refusals": "edgetrain.inputs.refusals",
    "edgetrain.reporting": "edgetrain.server.reports",
    "edgetrain.rounds": "edgetrain.server.rounds",
    "edgetrain.runtime": "edgetrain.models.runtime",
    "edgetrain.runtime.examples": "edgetrain.inputs.arrays.examples",
    "edgetrain.runtime.label_arrays": "edgetrain.inputs.arrays.label_arrays",
    "edgetrain.sdk.data.builtin_data": "edgetrain.datasets.builtin_data",
    "edgetrain.sdk.data.formats": "edgetrain.datasets.formats",
    "edgetrain.sdk.data.options": "edgetrain.datasets.options",
    "edgetrain.sdk.data.public_values": "edgetrain.datasets.public_values",
    "edgetrain.sdk.data.sources": "edgetrain.datasets.from_options",
    "edgetrain.sdk.detection.cold_start": "edgetrain.common.cold_start",
    "edgetrain.sdk.models.promoting": "edgetrain.server.state.central.promoting",
    "edgetrain.sdk.public.devices": "edgetrain.sdk.fleet.public",
    "edgetrain.sdk.public.models": "edgetrain.sdk.models.public",
    "edgetrain.sdk.public.privacy": "edgetrain.sdk.privacy.public",
    "edgetrain.sdk.public.sites": "edgetrain.sdk.sites.public",
    "edgetrain.sdk.reporter": "edgetrain.common.reporter",
    "edgetrain.sdk.tasks.editing": "edgetrain.datasets.task_editing",
    "edgetrain.sdk.tasks.with_trees": "edgetrain.datasets.tables.counterparts",
    "edgetrain.server.live_comparison": "edgetrain.server.comparison.on_test_set",
    "edgetrain.server.operations.schedules.places": "edgetrain.server.validation.places",
    "edgetrain.site": "edgetrain.clients.site",
    "edgetrain.stores": "edgetrain.server.state",
    "edgetrain.stores.aws_clients": "edgetrain.storage.aws_clients",
    "edgetrain.stores.base": "edgetrain.storage.base",
    "edgetrain.stores.client_states": "edgetrain.storage.client_states",
    "edgetrain.stores.executions": "edgetrain.storage.executions",
    "edgetrain.stores.failures": "edgetrain.storage.failures",
    "edgetrain.stores.folder": "edgetrain.storage.folder",
    "edgetrain.stores.live_comparison": "edgetrain.server.comparison.on_test_set",
    "edgetrain.stores.packed_folder": "edgetrain.storage.packed_folder",
    "edgetrain.stores.packed_lists": "edgetrain.storage.packed_lists",
    "edgetrain.stores.parts": "edgetrain.storage.parts",
    "edgetrain.stores.rows": "edgetrain.storage.rows",
    "edgetrain.stores.s3": "edgetrain.storage.s3",
    "edgetrain.support": "edgetrain.common",
    "edgetrain.tables": "edgetrain.inputs.tables",
    "edgetrain.tasks.backbone_table": "edgetrain.tasks.pretrained.table",
    "edgetrain.tasks.detection": "edgetrain.tasks.builtin.detection",
    "edgetrain.tasks.detr": "edgetrain.tasks.pretrained.detr",
    "edgetrain.tasks.digits": "edgetrain.tasks.builtin.digits",
    "edgetrain.tasks.dinov2": "edgetrain.tasks.pretrained.dinov2",
    "edgetrain.tasks.efficientnet": "edgetrain.tasks.pretrained.efficientnet",
    "edgetrain.tasks.femnist": "edgetrain.tasks.builtin.femnist",
    "edgetrain.tasks.half_exports": "edgetrain.tasks.export.half_exports",
    "edgetrain.tasks.hub": "edgetrain.tasks.pretrained.hub",
    "edgetrain.tasks.int8": "edgetrain.tasks.export.int8",
    "edgetrain.tasks.keras_files": "edgetrain.tasks.export.keras_files",
    "edgetrain.tasks.kernel_grids": "edgetrain.tasks.pretrained.kernel_grids",
    "edgetrain.tasks.mobilenet": "edgetrain.tasks.pretrained.mobilenet",
    "edgetrain.tasks.motion": "edgetrain.tasks.pretrained.motion",
    "edgetrain.tasks.onnx_files": "edgetrain.tasks.export.onnx_files",
    "edgetrain.tasks.phases": "edgetrain.common.phases",
    "edgetrain.tasks.photographs": "edgetrain.tasks.builtin.photographs",
    "edgetrain.tasks.pooled_features": "edgetrain.tasks.pretrained.pooled_features",
    "edgetrain.tasks.rounding": "edgetrain.tasks.pretrained.rounding",
    "edgetrain.tasks.shakespeare": "edgetrain.tasks.builtin.shakespeare",
    "edgetrain.tasks.silence": "edgetrain.common.quiet",
    "edgetrain.tasks.whisper": "edgetrain.tasks.pretrained.whisper",
    "edgetrain.text": "edgetrain.common.text",
}
#: Packages whose modules have moved to several others. Importing one gives an empty package and not an alias, even if
#: it has a row in `MOVED`. Its modules are still found through that table.
DISSOLVED: Final = frozenset(
    {
        "edgetrain.checks",
        "edgetrain.client",
        "edgetrain.datasets.tabular",
        "edgetrain.detection",
        "edgetrain.prediction",
        "edgetrain.runtime",
        "edgetrain.sdk.public",
        "edgetrain.stores",
    }
)
#: Public names that have stayed. Their rows in `MOVED` cover only the modules below them.
STAYED: Final = frozenset({"edgetrain.cdk", "edgetrain.tables"})
#: A module that was split -> the modules that have its other names now. They can still be imported from the first.
SPLIT: Final = {
    "edgetrain.cli.commands.device": (
        "edgetrain.cli.device_options",
        "edgetrain.clients.device.home",
        "edgetrain.clients.device.outcomes",
        "edgetrain.cli.commands.device_run",
    ),
    "edgetrain.contracts.quality": (
        "edgetrain.contracts.results",
        "edgetrain.contracts.verdicts",
        "edgetrain.contracts.assessment",
    ),
    "edgetrain.contracts.records": (
        "edgetrain.contracts.rounds",
        "edgetrain.contracts.round_metrics",
        "edgetrain.contracts.versions",
    ),
    "edgetrain.contracts.run_input": ("edgetrain.contracts.strategies",),
    "edgetrain.contracts.tasks": ("edgetrain.contracts.training_settings", "edgetrain.contracts.datasets"),
    "edgetrain.keys": ("edgetrain.ids", "edgetrain.common.row_keys"),
    "edgetrain.server.validation.combinations": (
        "edgetrain.server.validation.features",
        "edgetrain.server.validation.conflicts",
    ),
    "edgetrain.server.validation.run": (
        "edgetrain.server.validation.context",
        "edgetrain.server.validation.plan",
        "edgetrain.server.validation.data_needs",
    ),
}
#: A module -> earlier name -> today's name, for what the copies of an earlier release's application use.
RENAMED: Final = {
    "edgetrain.deployment.constructs.storage": {"Stores": "StorageResources"},
    "edgetrain.limits": {"LAMBDA_LEAST_MEMORY_MB": "LAMBDA_MIN_MEMORY_MB"},
}


def find_current_name(name: str, moved: Mapping[str, str] = MOVED) -> str | None:
    """Return today's name of a module, or None if it has not moved.

    The row of the module itself applies, or else that of its nearest package. If the name from that row has moved too,
    the further moves are followed.
    """
    if name in STAYED:
        return None
    earlier = name
    while earlier and earlier not in moved:
        earlier = earlier.rpartition(".")[0]
    if not earlier:
        return None
    current = moved[earlier] + name.removeprefix(earlier)
    return find_current_name(current, moved) or current


def _find_earlier_name(module: str, name: str) -> object:
    """Return a module's attribute that has been moved or renamed, or raise `AttributeError`."""
    if name in RENAMED.get(module, ()):
        return getattr(import_module(module), RENAMED[module][name])
    if not name.startswith("_"):
        for part in map(import_module, SPLIT.get(module, ())):
            if hasattr(part, name):
                return getattr(part, name)
    raise AttributeError(f"module {module!r} has no attribute {name!r}")


class _FallbackLoader(SourceFileLoader):
    """Loads a module, and gives it a `__getattr__` that finds its earlier names.

    Type checkers do not see that fallback, so our own code cannot come to depend on these names.
    """

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        vars(module)["__getattr__"] = partial(_find_earlier_name, module.__name__)


class _MovedModules(MetaPathFinder, Loader):
    """Imports a module by its earlier name."""

    def __init__(self, moved: Mapping[str, str]) -> None:
        self._moved = moved

    def find_spec(
        self, fullname: str, path: Sequence[str] | None = None, _target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        # Three cases: a module that still exists gets the fallback for its earlier names, a dissolved package is
        # created empty, and any other earlier name becomes an alias in `exec_module`.
        if fullname in SPLIT or fullname in RENAMED:
            spec = PathFinder.find_spec(fullname, path)
            if spec is not None and isinstance(spec.loader, SourceFileLoader):
                spec.loader = _FallbackLoader(fullname, spec.loader.path)
            return spec
        if fullname in DISSOLVED:
            return ModuleSpec(fullname, self, is_package=True)
        current = find_current_name(fullname, self._moved)
        if current is None or find_spec(current) is None:
            return None
        return ModuleSpec(fullname, self)

    def exec_module(self, module: ModuleType) -> None:
        if module.__name__ not in DISSOLVED:
            # `import` returns what `sys.modules` has after this call, so today's module replaces the empty one.
            sys.modules[module.__name__] = import_module(str(find_current_name(module.__name__, self._moved)))

    def get_code(self, fullname: str) -> CodeType:
        """Return the code that `python -m` executes for an earlier name: it runs today's module as the main program."""
        current = find_current_name(fullname, self._moved)
        source = f"import runpy; runpy.run_module({current!r}, run_name='__main__', alter_sys=True)"
        return compile(source, f"<{fullname}>", "exec")


def accept_earlier_names(moved: Mapping[str, str] = MOVED) -> None:
    """Let `import` and `python -m` find modules by their earlier names. The benchmarks pass a table of their own."""
    sys.meta_path.insert(0, _MovedModules(moved))
