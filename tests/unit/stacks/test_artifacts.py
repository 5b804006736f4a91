"""Each artifact is built, and what it then contains is compared with what its programs import and read."""

import subprocess
import sys
import zipfile
from fnmatch import fnmatchcase
from importlib.metadata import packages_distributions
from pathlib import Path

import grimp
import pytest
from packaging.utils import canonicalize_name

from edgetrain.common.application import artifacts
from edgetrain.common.application.sources import find_sources, read_application
from edgetrain.deployment.packaging import layers
from edgetrain.deployment.packaging.contexts import site_context
from edgetrain.deployment.targets import host_target
from edgetrain.inputs.registry import KINDS
from edgetrain.migrations.deployment.catalogue import STEP_MODULES
from stacks.packaging.notebooks import build_notebook_project
from stacks.packaging.serving import build_serving
from tests.helpers.locks import locked
from tests.helpers.project import OURS, ROOT, tracked_files

SUMMARIES = "edgetrain.inputs.*.summaries"
ENCODERS = ("edgetrain.inputs.*.encode", SUMMARIES)
READERS = tuple(f"edgetrain.datasets.{kind.name}.source" for kind in KINDS)
MIGRATIONS = tuple(f"edgetrain.migrations.deployment.{module}" for module in STEP_MODULES)
#: Artifact -> the modules that are started or loaded by name there. A task's file may use any of `tasks`.
ENTRY_POINTS = {
    "serve": ("training_jobs.__main__", "training_jobs.serve.*", *ENCODERS),
    "train": ("training_jobs.__main__", "training_jobs.train", "edgetrain.tasks.*", "edgetrain.tables", SUMMARIES),
    "site": ("training_jobs.site.*", *ENCODERS, *READERS),
    "functions": ("lambdas.*", "edgetrain.deployment.handlers.*", *ENCODERS, *READERS, *MIGRATIONS),
    "program": ("edgetrain.tasks.*",),
    "notebook": ("edgetrain.*", "stacks.*", "training_jobs.*"),
}
#: The libraries of tables with a log. A table is refused with the name of the one that it needs.
OF_LOGS = {"deltalake", "hudi", "pyiceberg"}
#: Image -> packages that its code imports only for work that it never gets.
NOT_USED = {
    # A request cannot have workbooks and Parquet files, and its JSON is parsed whole.
    "serve": {"pyarrow", "python_calamine", "ijson", *OF_LOGS},
    # A job reads imported arrays, finds its pretrained weights in its archive, runs no trainer, and writes no ONNX.
    "train": {
        "pyarrow",
        "python_calamine",
        "tokenizers",
        "transformers",
        "huggingface_hub",
        "onnx",
        "onnxruntime",
        *OF_LOGS,
    },
    # A site refuses Parquet files by name, unless its owner adds this package. It draws no progress bar.
    "site": {"pyarrow", "rich", "IPython", *OF_LOGS},
}


@pytest.fixture(scope="module")
def graph():
    return grimp.build_graph(*OURS, include_external_packages=True, exclude_type_checking_imports=True, cache_dir=None)


@pytest.fixture(scope="module")
def folders(tmp_path_factory):
    cache = tmp_path_factory.mktemp("artifacts")
    serving = build_serving([], cache)
    return {
        "serve": serving.image,
        "train": serving.training_image,
        "site": site_context(host_target(), ROOT),
        "notebook": build_notebook_project(cache),
    }


@pytest.fixture(scope="module")
def contents(folders):
    """Return artifact -> the names of its files."""
    found = {"program": set(find_sources(ROOT, artifacts.PROGRAM))}
    for artifact, folder in folders.items():
        found[artifact] = {path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()}
    with zipfile.ZipFile(layers._code_layer(ROOT, host_target(), ROOT / layers.CACHE)) as layer:
        found["functions"] = {name.removeprefix(layers.SITE) for name in layer.namelist()}
    return found


def list_imported(graph, artifact):
    """Return all modules that an artifact's entry points import, also indirectly and inside functions,
    with their packages.
    """
    waiting = set()
    for pattern in ENTRY_POINTS[artifact]:
        matches = {module for module in graph.modules if fnmatchcase(module, pattern)}
        assert matches, pattern
        waiting |= matches
    imported = set()
    while waiting:
        module = waiting.pop()
        imported.add(module)
        waiting |= {module.rsplit(".", 1)[0], *graph.find_modules_directly_imported_by(module)} - imported
    return imported


@pytest.mark.parametrize("artifact", ENTRY_POINTS)
def test_it_has_every_module_of_ours_that_it_imports(graph, contents, artifact):
    packages = set(OURS) - {"lambdas"}  # each handler has a zip file of its own
    paths = {name.replace(".", "/") for name in list_imported(graph, artifact) if name.partition(".")[0] in packages}
    assert {path for path in paths if contents[artifact].isdisjoint({f"{path}.py", f"{path}/__init__.py"})} == set()


@pytest.mark.parametrize("artifact", ENTRY_POINTS)
def test_its_packages_have_their_data_files(contents, artifact):
    data = [file for file in tracked_files() if file.parts[0] == "edgetrain" and file.suffix not in {".py", ".typed"}]
    expected = set()
    for file in data:
        package = next(folder for folder in file.parents if (ROOT / folder / "__init__.py").is_file())
        if f"{package}/__init__.py" in contents[artifact]:
            expected.add(file.as_posix())
    assert expected
    assert expected - contents[artifact] == set()


@pytest.mark.parametrize("image", NOT_USED)
def test_an_image_installs_every_other_package_that_it_imports(graph, folders, image):
    installed = locked(folders[image] / "requirements" / f"{image}.lock").keys()
    distributions = packages_distributions()
    imported = {name.partition(".")[0] for name in list_imported(graph, image)} - {*OURS, *sys.stdlib_module_names}
    missing = {
        name for name in imported if installed.isdisjoint(map(canonicalize_name, [name, *distributions.get(name, ())]))
    }
    assert missing == NOT_USED[image]


def test_a_sites_job_has_the_packages_of_its_function_and_no_tensorflow() -> None:
    """The embedded cloud runs a job with this environment's packages, so it cannot show what the image lacks."""
    image = locked(ROOT / "requirements" / "site.lock")
    for layer in ("dependencies", "runtime", "signatures", "site"):
        assert locked(ROOT / "requirements" / f"layer-{layer}.lock").items() <= image.items(), layer
    assert "boto3" in image  # which Lambda's runtime has
    assert [name for name in image if name.startswith(("tensorflow", "keras"))] == []


def test_the_notebook_instance_has_the_whole_package_and_the_application(contents):
    package = {file.as_posix() for file in tracked_files() if file.parts[0] == "edgetrain"}
    assert {*package, *read_application()} - contents["notebook"] == set()


@pytest.mark.tensorflow
def test_the_notebook_instance_loads_the_bundled_backbone(folders):
    program = "import edgetrain; assert edgetrain.backbones.letters().weights; print(edgetrain.backbones.FILE)"
    printed = subprocess.check_output([sys.executable, "-B", "-c", program], cwd=folders["notebook"], text=True)
    assert Path(printed.strip()).is_relative_to(folders["notebook"])
