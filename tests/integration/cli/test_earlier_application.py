"""A copy of the application that an earlier version has written works with today's package."""

import ast
import inspect
import subprocess
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType

import numpy as np
import pytest

import edgetrain
from edgetrain.common.application.sources import read_application_patterns
from edgetrain.common.archives import unpack
from edgetrain.deployment.packaging.layers import CACHE
from tests.helpers.cloud.shell import Shell
from tests.helpers.project import ROOT
from tests.helpers.releases import COMMITS, read_released_file

#: The last release before the modules and the handlers moved.
RELEASE = "0.6"


@pytest.fixture
def application(tmp_path, request):
    """Return a folder with the files that `edgetrain app` wrote in a release, and with this checkout's caches."""
    release = getattr(request, "param", RELEASE)
    (tmp_path / "pyproject.toml").write_text(read_released_file(release, "pyproject.toml"))
    command = ["git", "archive", "--format=tar.gz", COMMITS[release], *read_application_patterns(tmp_path)]
    folder = tmp_path / "application"
    unpack(subprocess.check_output(command, cwd=ROOT), folder)
    for cache in (CACHE, "node_modules"):
        (ROOT / cache).mkdir(parents=True, exist_ok=True)
        (folder / cache).parent.mkdir(exist_ok=True)
        (folder / cache).symlink_to(ROOT / cache)
    return folder


def find_missing_names(source):
    """Return the names of the package that a source uses and that do not exist,
    and its calls whose arguments no longer fit.
    """
    nodes = list(ast.walk(ast.parse(source)))
    imported = {}
    missing = []
    for node in nodes:
        if not isinstance(node, ast.ImportFrom) or not (node.module or "").startswith(("edgetrain", "localcloud")):
            continue
        module = import_module(node.module)
        for alias in node.names:
            full_name = f"{node.module}.{alias.name}"
            if hasattr(module, alias.name):
                imported[alias.asname or alias.name] = getattr(module, alias.name)
            elif hasattr(module, "__path__") and find_spec(full_name):
                imported[alias.asname or alias.name] = import_module(full_name)
            else:
                missing.append(full_name)
    for node in nodes:
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
            owner = imported.get(node.value.id)
            if isinstance(owner, ModuleType) and not hasattr(owner, node.attr):
                missing.append(f"{owner.__name__}.{node.attr}")
    return missing + [ast.unparse(call) for call in list_calls(nodes) if not fits(call, imported)]


def list_calls(nodes):
    """Return the calls in a source. A handler's `partial(route, ...)` counts as a call with a request."""
    calls = [node for node in nodes if isinstance(node, ast.Call)]
    served = [call for call in calls if ast.unparse(call.func) in ("serve_route", "serve_routes")]
    routes = [route for call in served for route in (*call.args, *(keyword.value for keyword in call.keywords))]
    bound = [route for route in routes if isinstance(route, ast.Call) and ast.unparse(route.func) == "partial"]
    return calls + [ast.Call(one.args[0], [*one.args[1:], ast.Name("request")], one.keywords) for one in bound]


def fits(call, imported):
    """Return False for a call of one of the package's functions that would raise `TypeError`."""
    name, _, attribute = ast.unparse(call.func).partition(".")
    called = getattr(imported.get(name), attribute, None) if attribute else imported.get(name)
    is_unpacked = any(isinstance(one, ast.Starred) for one in call.args) or any(not one.arg for one in call.keywords)
    if is_unpacked or not inspect.isfunction(called):
        return True
    try:
        inspect.signature(called).bind(*call.args, **{keyword.arg: None for keyword in call.keywords})
    except TypeError:
        return False
    return True


@pytest.mark.parametrize("application", [RELEASE, "0.7"], indirect=True)
def test_the_package_has_every_name_that_it_uses(application):
    planted = "from edgetrain import limits\nfrom edgetrain.keys import lost\nlimits.GONE + limits.MIB"
    assert find_missing_names(planted) == ["edgetrain.keys.lost", "edgetrain.limits.GONE"]
    planted = "from edgetrain import keys\nkeys.model_file(1, 2, 3)\nserve_route(partial(keys.model_file, 1, 2, 3))"
    assert find_missing_names(planted) == ["keys.model_file(1, 2, 3, request)"]
    files = [file for folder in ("stacks", "lambdas", "training_jobs") for file in (application / folder).rglob("*.py")]
    assert len(files) > 50
    sources = [file.read_text() for file in (application / "app.py", *files)]
    assert [name for source in sources for name in find_missing_names(source)] == []


def test_it_deploys_and_trains_in_both_ways(application, tmp_path):
    assert (application / "lambdas" / "train_client" / "handler.py").is_file()
    shell = Shell(tmp_path / "cloud", application)
    try:
        shell.run("up", "--detach", "--no-web", "--port", "0")
        shell.run("data", "import", "--task", "digits", "--clients", "4", "--model", "mlp")
        run = shell.json("federate", "--task", "digits", "--rounds", "1", "--promote")
        assert (run["status"], run["model"]["version"]) == ("SUCCEEDED", 1)
        shell.run("train", "--task", "digits", "--epochs", "2")
        assert shell.json("models", "show", "digits")["version"] == 2
        deployment = edgetrain.connect(data_dir=shell.data_dir)
        x, y = deployment.examples("digits")
        assert (np.array(deployment.predict("digits", x).classes, int) == y).mean() > 0.5
    finally:
        shell.run("down")
    assert list(application.glob("build/serving/training-image/*/edgetrain/models")), "its own stacks were synthesised"
