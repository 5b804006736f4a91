"""The earlier names of moved modules, and the names that stored files depend on."""

import importlib
import re
import subprocess
import sys
from pathlib import Path

import pytest

from edgetrain.federated.strategies.custom import INTERFACES
from edgetrain.moved import DISSOLVED, MOVED, SPLIT, STAYED, find_current_name
from edgetrain.tasks.builtin.photographs import PhotographDetection
from tests.helpers.project import ROOT, tracked_files

#: The modules of release 0.6 that have moved since.
EARLIER_MODULES = Path(__file__).with_name("modules_0_6.txt").read_text().split()
#: A detector's `task.json` has this text, and sites approve its hash.
STORED_RESIZE = "edgetrain.detection.pictures.resize"
IMPORT_ALL = """
import sys
from importlib import import_module
from edgetrain.moved import DISSOLVED, find_current_name
current = {name: import_module(find_current_name(name) or name) for name in sys.argv[1:] if name not in DISSOLVED}
before = {module: dict(vars(module)) for module in current.values()}
for name, module in current.items():
    assert import_module(name) is module, name
for module, attributes in before.items():
    assert all(vars(module)[key] is value for key, value in attributes.items()), module
"""


def has_source(module):
    path = ROOT / module.replace(".", "/")
    return path.with_suffix(".py").is_file() or (path / "__init__.py").is_file()


def test_every_earlier_name_leads_to_a_module_and_hides_none():
    names = {*EARLIER_MODULES, *MOVED} - STAYED
    assert len(names) > 700
    assert [name for name in names if not has_source(find_current_name(name) or name) or has_source(name)] == []


def test_a_package_whose_modules_went_different_ways_is_dissolved():
    """As another name of one package, it would get the others' modules as attributes."""
    packages = {name.rpartition(".")[0] for name in MOVED}
    assert {package for package in packages if not has_source(package)} == DISSOLVED


@pytest.mark.tensorflow
def test_every_earlier_name_imports_and_changes_no_module():
    subprocess.run([sys.executable, "-c", IMPORT_ALL, *EARLIER_MODULES, *MOVED], cwd=ROOT, check=True)


@pytest.mark.parametrize(
    ("earlier", "current"),
    [
        ("edgetrain.rounds", "edgetrain.server.rounds"),
        ("edgetrain.stores.s3", "edgetrain.storage.s3"),
        ("edgetrain.stores.fleet.devices", "edgetrain.server.state.fleet.devices"),
        ("edgetrain.tables.columns", "edgetrain.inputs.tables.columns"),
        ("edgetrain.detection.pictures", "edgetrain.inputs.images.decoding"),
        ("edgetrain.datasets.tabular.source", "edgetrain.datasets.tables.rows"),
        ("benchmarks.round_reports", "benchmarks.round.reports"),
        ("benchmarks.step_figures", "benchmarks.speed.step_figures"),
        ("edgetrain.local.node", "edgetrain.common.application.node"),
        ("edgetrain.local.process", "edgetrain.deployment.process"),
    ],
)
def test_an_earlier_name_imports_the_same_module(earlier, current):
    module = importlib.import_module(earlier)
    assert module is importlib.import_module(current)
    assert module.__name__ == module.__spec__.name == current


def test_an_earlier_name_does_not_hide_a_package_of_today():
    from edgetrain.client import models

    assert models.__name__ == "edgetrain.sdk.models.sources"
    assert importlib.import_module("edgetrain.sdk").models.__name__ == "edgetrain.sdk.models"


def test_a_module_that_never_existed_is_missing():
    with pytest.raises(ModuleNotFoundError, match=r"edgetrain\.client\.nothing"):
        importlib.import_module("edgetrain.client.nothing")


def test_an_earlier_name_runs_as_a_program():
    program = ("node", "-e", "console.log(6 * 7); process.exit(3)")
    command = [sys.executable, "-m", "edgetrain.deployment.node", *program]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout, done.stderr) == (3, "42\n", "")


def test_our_own_files_use_no_earlier_name():
    about_earlier_names = {"moved.py", "test_moved.py", "write.py"}  # the last runs with an earlier commit
    found = set()
    for file in tracked_files():
        if file.suffix in {".py", ".md", ".ipynb", ".toml", ".sh", ".tsv", ""} and file.name not in about_earlier_names:
            text = (ROOT / file).read_text().replace("\\.", ".")  # also in regular expressions
            for name in re.findall(r"(?<![\w./])edgetrain(?:\.[a-z]\w*)+", text):
                if find_current_name(name) and name != STORED_RESIZE:
                    found.add(f"{file}: {name}")
    assert found == set()


def test_the_names_in_stored_programs_and_approved_strategies_stay():
    assert STORED_RESIZE in PhotographDetection.preprocessing.values()
    assert {f"edgetrain.federated.strategies.{name}" for name in ("base", "client", "rule")} <= INTERFACES
    assert all(map(has_source, INTERFACES))


@pytest.mark.tensorflow
def test_the_names_in_stored_tasks_job_archives_and_keras_files_stay():
    import keras

    from edgetrain.tasks.base import Task
    from edgetrain.tasks.keras_internals import layers_within
    from edgetrain.tasks.sound import AnswerSilence, MuteSilence

    assert all(map(callable, (Task, layers_within, AnswerSilence, MuteSilence)))
    assert keras.saving.get_registered_object("edgetrain>MuteSilence") is MuteSilence
    assert keras.saving.get_registered_object("edgetrain>AnswerSilence") is AnswerSilence


@pytest.mark.parametrize("name", SPLIT)
def test_a_split_module_still_offers_the_names_of_its_parts(name):
    module = importlib.import_module(name)
    for part in map(importlib.import_module, SPLIT[name]):
        own = {key: value for key, value in vars(part).items() if getattr(value, "__module__", None) == part.__name__}
        assert own
        assert [key for key, value in own.items() if key[0] != "_" and getattr(module, key) is not value] == []
    with pytest.raises(AttributeError, match=f"'{name}' has no attribute 'nothing'"):
        _ = module.nothing
