"""Each package only imports what its part of an installation provides. Devices have the core installation only."""

import ast
import sys
import tomllib
from importlib.metadata import packages_distributions
from pathlib import Path

import grimp
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.helpers.project import OURS, ROOT

#: Package or module -> extras that it may use (pyproject.toml). All others may use the core installation only.
EXTRAS = {
    "edgetrain.deployment.constructs": {"deploy"},
    "edgetrain.cli": {"plots", "see"},
    "edgetrain.models.inference.onnx_model": {"serve"},
    "edgetrain.operating.setup.local_site": {"local"},
    "edgetrain.exporting.exported_onnx": {"tasks"},
    "edgetrain.runs.history_plot": {"plots"},
    "edgetrain.simulation.processes": {"tasks"},
    "edgetrain.operating.sites.description_files": {"plots"},
    "edgetrain.datasets": {"tasks"},
    "edgetrain.models.detection": {"tasks"},
    "edgetrain.federated": {"privacy"},
    "edgetrain.deployment.handlers": {"local"},
    "edgetrain.federated.model_writer": {"tasks"},
    "edgetrain.inputs.tables.arrow_cells": {"tasks"},
    "edgetrain.inputs.tables.arrow_text": {"tasks"},
    "edgetrain.inputs.tables.parquet": {"tasks"},
    "edgetrain.inputs.tables.table_logs": {"tasks"},
    "edgetrain.common.text": {"tasks"},
    "edgetrain.tasks": {"tasks"},
    "edgetrain.tasks.files.text_input": set(),
    "lambdas": {"local"},
    "localcloud": {"local"},
    "stacks": {"deploy"},
    "training_jobs": {"serve", "tasks"},
}
#: These are installed with boto3, TensorFlow and pydantic, in the same release.
BROUGHT = {"botocore", "keras", "pydantic_core"}
#: A table with a log is refused with the name of its library, which the user then installs.
ON_REQUEST = {("edgetrain.inputs.tables.table_logs", name) for name in ("deltalake", "hudi", "pyiceberg")}
#: So is a trainer's tokenizer that only Transformers can load.
ON_REQUEST |= {("edgetrain.tasks.files.text_input", "transformers")}
#: IPython is imported only in a notebook, which has it.
ON_REQUEST |= {("edgetrain.common.progress_bars", "IPython")}
#: The core installation.
CORE = set((ROOT / "requirements" / "device.in").read_text().split())


def owner_of(module: str) -> str:
    """Return the entry of `EXTRAS` that covers a module; without one, the module itself."""
    return max((name for name in EXTRAS if f"{module}.".startswith(f"{name}.")), key=len, default=module)


def declared(owner: str) -> set[str]:
    """Return the distributions of the core installation, and of the extras that `owner` may use."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = [Requirement(text) for name in EXTRAS.get(owner, ()) for text in project["optional-dependencies"][name]]
    return CORE | {canonicalize_name(one.name) for one in extras if one.marker is None or one.marker.evaluate()}


def undeclared(graph: grimp.ImportGraph) -> set[tuple[str, str]]:
    """Return (package of this project, third-party import) for imports without a declared requirement."""
    distributions = packages_distributions()
    known = set(OURS) | BROUGHT | set(sys.stdlib_module_names)
    found = {
        (owner_of(module), imported)
        for module in graph.modules
        if module.startswith(OURS) and ".tests" not in module
        for imported in graph.find_modules_directly_imported_by(module)
        if imported.split(".")[0] not in known
    }
    return {
        (owner, top)
        for owner, top in found - ON_REQUEST
        if not declared(owner) & {canonicalize_name(name) for name in distributions.get(top, [])}
    }


def test_imports_are_declared() -> None:
    graph = grimp.build_graph(*OURS, include_external_packages=True, exclude_type_checking_imports=True, cache_dir=None)
    assert undeclared(graph) == set()
    graph.add_import(importer="edgetrain.clients.device.api", imported="moto")
    graph.add_module("nobody_installed_it", is_squashed=True)
    graph.add_import(importer="edgetrain.cli.app", imported="nobody_installed_it")
    assert undeclared(graph) == {("edgetrain.clients.device.api", "moto"), ("edgetrain.cli", "nobody_installed_it")}


def cdk_modules(path: Path) -> set[str]:
    """Return the CDK's modules that a file imports. Their names are in lower case, unlike those of its classes."""
    names = []
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            names += [f"{node.module}.{alias.name}" for alias in node.names]
    modules = {".".join(name.split(".")[:2]) for name in names if name.startswith("aws_cdk.")}
    return {module for module in modules if module.islower()}


def test_mypy_reads_the_cdk_modules_that_are_imported() -> None:
    """mypy skips the CDK's other modules, and would accept any use of them."""
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["mypy"]
    (read,) = [override["module"] for override in settings["overrides"] if "aws_cdk" in override["module"]]
    checked = [
        ROOT / "app.py",
        *(ROOT / "stacks").rglob("*.py"),
        *(ROOT / "edgetrain/deployment/constructs").rglob("*.py"),
        *(ROOT / "localcloud" / "examples").glob("*/*.py"),
    ]
    imported = {module for path in checked for module in cdk_modules(path)}
    assert "aws_cdk.aws_s3" in imported
    assert imported - set(read) == set(), "add them to pyproject.toml"
